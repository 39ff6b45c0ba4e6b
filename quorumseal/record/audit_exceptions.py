# SPDX-License-Identifier: Apache-2.0
"""Identifies the audit exceptions in a release record.

An exception is a permitted departure from the normal process, which an auditor will ask about. This module
only classifies requests, and its callers choose the words.
"""

from enum import Enum, auto

from quorumseal.kernel.policy import Action
from quorumseal.record.finding_types import Finding
from quorumseal.record.release_record import ReleaseRecord, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import EndReason


class ExceptionKind(Enum):
    """A reason why an approved request is an exception."""

    BREAK_GLASS = auto()
    ACCEPTED_WARNINGS = auto()
    WAIVER_OR_LIFT = auto()
    EARLIER_REJECTION = auto()
    HOLD_OR_REVOCATION = auto()


def exception_kinds(record: ReleaseRecord, request: RequestRecord) -> list[ExceptionKind]:
    """Return the reasons why one of a record's requests is an exception, or none if it was not approved."""
    if request.end_reason is not EndReason.COMMITTED:
        return []
    approvers = {approval.signer for approval in request.approvals}
    accepted = (shared.finding for shared in request.findings if approvers.intersection(shared.signed_by))
    applies = {
        ExceptionKind.BREAK_GLASS: request.action is Action.BREAK_GLASS,
        ExceptionKind.ACCEPTED_WARNINGS: any(map(is_exceptional, accepted)),
        ExceptionKind.WAIVER_OR_LIFT: bool(request.waivers or request.lifted_entries),
        ExceptionKind.EARLIER_REJECTION: request.action.releases and bool(earlier_objectors(record, request)),
        ExceptionKind.HOLD_OR_REVOCATION: not request.action.releases,
    }
    return [kind for kind in ExceptionKind if applies[kind]]


def is_exceptional(finding: Finding) -> bool:
    """Return whether accepting a finding is an exception.

    Ordinary releases have warnings, so only a critical finding counts. The warning ``rejected`` counts too,
    because it means that the approver overruled a colleague, and says nothing about the release's files.
    """
    return finding.severity is Severity.CRITICAL or finding.code == "rejected"


def earlier_objectors(record: ReleaseRecord, request: RequestRecord) -> list[str]:
    """Return the signers who rejected an earlier request to release any of this request's files."""
    digests = {file.digest for file in request.files}
    earlier = record.requests[: record.requests.index(request)]
    same_files = (other for other in earlier if any(file.digest in digests for file in other.files))
    rejected = (
        other for other in same_files if other.end_reason is EndReason.REJECTED and other.action.releases
    )
    return sorted({name for other in rejected for name in other.ended_by})
