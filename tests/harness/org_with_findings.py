# SPDX-License-Identifier: Apache-2.0
"""An ``InMemoryOrg`` whose members attach findings and reasons to their statements, as real agents do."""

from typing import Any

from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import Finding, write_findings
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, make_record
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.statements.attachments import SALT_BYTES, Attachment
from quorumseal.statements.notes import DecisionNotes, RequestNotes
from tests.harness.documents import DAY
from tests.harness.in_memory_org import ROLES, InMemoryOrg

SCRIPT = Finding(
    code="script", severity=Severity.CRITICAL, message="A new script runs", details=("node setup.js",)
)
BUILT = Finding(code="built", severity=Severity.PROVED, message="Built from commit 9c41e7a")


class OrgWithFindings(InMemoryOrg):
    """An organization in which every approval refers to a list of findings, which is empty by default."""

    def __init__(self, **changes: Any) -> None:
        super().__init__(**changes)
        self.attachments: dict[str, Attachment] = {}

    def attach(self, content: str | bytes) -> str:
        """Store the content as an attachment, and return the attachment's digest."""
        made = Attachment.of(
            content.encode() if isinstance(content, str) else content, salt=bytes(SALT_BYTES)
        )
        self.attachments[made.digest] = made
        return made.digest

    def request_notes(self, why: str, **more: Any) -> dict[str, Any]:
        """Return the ``notes`` field for a request that gives this reason."""
        return dict(RequestNotes(deadline=self.now + 3 * DAY, reason=self.attach(why), **more).to_json())

    def decision_notes(self, *findings: Finding, why: str | None = None) -> dict[str, Any]:
        """Return the ``notes`` field for a decision with these findings and an optional reason."""
        reason = None if why is None else self.attach(why)
        return dict(DecisionNotes(findings=self.attach(write_findings(findings)), reason=reason).to_json())

    def approve(
        self, asked: Request, by: str = "alice carol", roles: str = ROLES, checks: str = "", **changes: Any
    ) -> Request:
        return super().approve(asked, by, roles, checks, **{"notes": self.decision_notes(), **changes})

    def record(self, version: str = "1.0") -> ReleaseRecord:
        """Return the release record for this version of widget."""
        cases = ceremonies_of(self.store, "widget", version)
        at_hand = {
            digest: self.attachments[digest] for digest in digests_to_read(cases) & self.attachments.keys()
        }
        return make_record(cases, self.state, self.store, at_hand, at=self.now)
