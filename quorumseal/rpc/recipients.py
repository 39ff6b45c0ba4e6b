# SPDX-License-Identifier: Apache-2.0
"""Email addresses, and the coordinator's report on whom it can notify."""

import re
from typing import Final

from quorumseal.frozen import Frozen

ADDRESS: Final = re.compile(
    r"(?!.*=\?)"  # Mail libraries decode what follows "=?" as an encoded word, and can fail on it.
    r"[A-Za-z0-9.!#$%&'*+/=?^_`{|}~-]{1,64}@[A-Za-z0-9](?:[A-Za-z0-9.-]{0,252}[A-Za-z0-9])?"
)


class NotificationStatus(Frozen):
    """The state of the coordinator's channels. It contains only names, and nobody can verify it."""

    reachable: frozenset[str] = frozenset()
    """The members who have a channel that is not known to fail for them."""
    refused: frozenset[str] = frozenset()
    """The members whose latest message was refused, for example because their address is wrong."""
    is_channel_down: bool = False
    """Whether a mail server or another receiver was unavailable at the latest attempt."""
