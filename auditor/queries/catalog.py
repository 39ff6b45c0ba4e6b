# SPDX-License-Identifier: Apache-2.0
"""The list of audit queries, with their descriptions, columns, and implementations."""

from collections.abc import Callable, Iterator
from typing import Final

from auditor.log_verification.context import AuditContext
from auditor.queries import (
    deliveries_report,
    keys_report,
    organization_report,
    releases_report,
    warnings_report,
)
from auditor.queries import exceptions_report as exceptions
from auditor.queries.rows import AuditRow
from quorumseal.frozen import Frozen


class AuditQuery(Frozen, kw_only=False):
    """The help text, labels, and CSV columns of a query."""

    description: str
    noun: str
    """The name for one result row, such as ``waiver``."""
    plural: str
    columns: str
    """The names of the CSV columns, separated by spaces."""
    heading: str = ""
    """The section heading in ``audit check``, which runs only the queries that have a heading."""


_REQUEST: Final = "release action requester approvers key_kinds reason ticket"
_RELEASE: Final = (
    "release state action requester approvals key_kinds warnings waivers files reason ticket deliveries"
)

# fmt: off
QUERIES: Final[dict[str, tuple[AuditQuery, Callable[[AuditContext], Iterator[AuditRow]]]]] = {
    "releases": (
        AuditQuery("Requested releases and their status", "release", "releases", _RELEASE),
        releases_report.list_releases,
    ),
    "approvals": (
        AuditQuery("Who approved or rejected each request", "decision", "decisions",
              "release action signer decision roles checks accepted_warnings passkey key key_kind hybrid "
              "reason ticket renews"),
        releases_report.list_decisions,
    ),
    "people": (
        AuditQuery("Who had which roles, and when", "role assignment", "role assignments",
              "name machine roles administrator until last_signed_at"),
        organization_report.list_people,
    ),
    "violations": (
        AuditQuery("Rule violations by the coordinator", "rule violation", "rule violations", "code position",
              "Rule violations by the coordinator"),
        exceptions.list_violations,
    ),
    "keys": (
        AuditQuery("Lost or stolen keys, and the releases that depended on them", "lost key", "lost keys",
              "owner keys blocked_by blocked_at unblocked_at revoked_at valid_until affected_releases "
              "reapproved still_invalid reason",
              "Lost or stolen keys"),
        keys_report.list_lost_keys,
    ),
    "logs": (
        AuditQuery("New logs that were started, and what they omitted", "new log", "new logs",
              "origin signers omitted", "New logs"),
        organization_report.list_new_logs,
    ),
    "break-glass": (
        AuditQuery("Break-glass releases, their ratifications, and their reports", "break-glass request",
              "break-glass requests", f"{_REQUEST} end_reason ratified_at reported_at report",
              "Break-glass requests"),
        exceptions.list_break_glass,
    ),
    "policies": (
        AuditQuery("Changes to the policy", "policy", "policies",
              "signers relaxed_controls routine_changes digest", "Relaxed controls"),
        organization_report.list_policies,
    ),
    "warnings": (
        AuditQuery("Warnings that approvers accepted, and their reasons", "request with accepted warnings",
              "requests with accepted warnings",
              f"{_REQUEST} accepted_by accepted_warnings approver_reasons findings findings_missing_from",
              "Approved despite critical findings"),
        warnings_report.list_warnings,
    ),
    "disagreements": (
        AuditQuery("Requests for which agents reported different findings", "disagreement", "disagreements",
              f"{_REQUEST} differing_findings findings findings_missing_from",
              "Agents reported different findings"),
        warnings_report.list_disagreements,
    ),
    "waivers": (
        AuditQuery("Checks that were waived", "waiver", "waivers", f"{_REQUEST} checks", "Waivers"),
        exceptions.list_waivers,
    ),
    "retries": (
        AuditQuery("Releases that were approved after a rejection", "approval after a rejection",
              "approvals after a rejection", f"{_REQUEST} rejected_by same_files",
              "Approved after a rejection"),
        exceptions.list_retries,
    ),
    "revocations": (
        AuditQuery("Releases that were put on hold or revoked", "hold or revocation", "holds and revocations",
              f"{_REQUEST} until", "Holds and revocations"),
        exceptions.list_revocations,
    ),
    "deliveries": (
        AuditQuery("What publishers reported about each target", "delivery report", "delivery reports",
              "release target publisher outcome", "Revoked or held releases at targets"),
        deliveries_report.list_deliveries,
    ),
    "lifts": (
        AuditQuery("Holds and revocations that were lifted", "lift", "lifts", f"{_REQUEST} lifted",
              "Lifted holds and revocations"),
        exceptions.list_lifts,
    ),
    "extensions": (
        AuditQuery("Deadlines that were extended", "extension", "extensions", "release signer deadline"),
        exceptions.list_extensions,
    ),
    "missing": (
        AuditQuery("Findings and comments that are missing", "missing attachment", "missing attachments",
              "subject signer type digest", "Missing attachments"),
        exceptions.list_missing,
    ),
}
SIGNED: Final = AuditQuery("Everything that a signer or a key has signed", "signature", "signatures",
                      "signer type release needed_for_quorum key")
SAMPLE: Final = AuditQuery("A reproducible sample of approved releases", "sampled release",
                      "sampled releases", f"{_RELEASE} rank")
"""``SIGNED`` and ``SAMPLE`` are not in ``QUERIES`` because they take an argument."""
# fmt: on
