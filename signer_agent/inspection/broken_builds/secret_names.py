# SPDX-License-Identifier: Apache-2.0
"""Notices a new file that is named like a secret. A secret cannot be taken back once it is uploaded."""

import re
from collections.abc import Iterator
from typing import Final

from quorumseal.record.finding_types import SECRET_NAME
from quorumseal.record.severity import Severity
from signer_agent.inspection.formats.build_clues import PEM_ENDINGS
from signer_agent.inspection.formats.plain_text import MAX_FILE_BYTES
from signer_agent.inspection.formats.source_code import is_test
from signer_agent.inspection.inventory import Inventory
from signer_agent.inspection.observations import Observation, observe

USUAL_SECRET: Final = re.compile(
    r"\.env(?:[.-].*)?|\.npmrc|\.pypirc|\.netrc|\.git-credentials|id_(?:rsa|ecdsa|ed25519)|.*\.(?:pem|key)"
)
"""Matches the last part of a path."""
_TEMPLATE_ENDINGS: Final = ("example", "sample", "template", ".dist", ".d.ts")


def check_secret_names(old: Inventory, new: Inventory) -> Iterator[Observation]:
    """Warn about the new files that may be secrets. The warning is signed, so it never quotes them."""
    names = sorted(name for name in new.files.keys() - old.files.keys() if _may_be_secret(name, new))
    if names:
        yield observe(Severity.WARNING, SECRET_NAME, "These new files are named like secrets", names)


def _may_be_secret(name: str, package: Inventory) -> bool:
    if not USUAL_SECRET.fullmatch(name.rpartition("/")[2]):
        return False
    if name.endswith(_TEMPLATE_ENDINGS) or is_test(name.lower()):
        return False

    size = package.files[name].size
    if name.endswith(PEM_ENDINGS) and size > MAX_FILE_BYTES:
        return False  # It was too large to scan, so it may hold only certificates.
    return size > 0 and name not in package.clues.certificates
