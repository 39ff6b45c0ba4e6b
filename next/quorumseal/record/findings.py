# SPDX-License-Identifier: Apache-2.0
"""What an approver's machine found and showed.  Their decision signs it, as an attachment."""

from collections.abc import Sequence

from quorumseal.proofs.strict_json.objects import JsonObject, Name
from quorumseal.record.marks import Mark


class Finding(JsonObject):
    """One thing that one machine found out.  To everybody else, its words are foreign text."""

    code: Name
    mark: Mark
    says: str
    quotes: tuple[str, ...] = ()

    @property
    def is_warning(self) -> bool:
        """Whether an approval is given despite it."""
        return self.mark in (Mark.ALARM, Mark.WARNING)


def write_findings(findings: Sequence[Finding]) -> bytes:
    """Return the content of the attachment."""
    raise NotImplementedError


def read_findings(content: bytes) -> tuple[Finding, ...]:
    raise NotImplementedError
