# SPDX-License-Identifier: Apache-2.0
"""An organization's log begins with a random salt, so that a stranger cannot reconstruct it (ADR 74).

``join`` trusts a new server because it has the log. However, bundles and status files reveal most entries,
and the first status file would reveal a complete log with a signed checkpoint. The salt is never published,
and it is written together with the first policy, so every history with a signed checkpoint contains it.
"""

import re
from typing import Final

from quorumseal.kernel.entries import Entry

LOG_SALT_BYTES: Final = 16
_POSITION: Final = 2
"""The salt follows the first policy and its status entry."""
_HEX_SALT: Final = re.compile(f"[0-9a-f]{{{2 * LOG_SALT_BYTES}}}")


def is_salt(note: Entry, position: int) -> bool:
    """Return whether a note entry is the log's salt, which has no effect on the state."""
    body = note.body or {}
    if position != _POSITION or note.ceremony or body.keys() != {"salt"}:
        return False

    salt = body["salt"]
    return isinstance(salt, str) and _HEX_SALT.fullmatch(salt) is not None
