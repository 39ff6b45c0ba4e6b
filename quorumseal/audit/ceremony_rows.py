# SPDX-License-Identifier: Apache-2.0
"""Builds the row with which any query describes a ceremony, so that all queries have the same cells."""

from collections.abc import Iterable, Iterator
from datetime import datetime

from quorumseal.audit.rows import AuditRow, key_kinds_text, texts
from quorumseal.audit.scope import AuditScope
from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import SignedDecision
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval
from quorumseal.record.finding_types import git_commits
from quorumseal.record.key_kinds import KeyKind
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.statements.notes import find_ticket
from quorumseal.terminal.csv_output import Cell
from quorumseal.terminal.formatting import names_text


def describe_ceremony(
    ceremony: CeremonyState,
    audit: AuditScope,
    message: str,
    severity: Severity = Severity.WARNING,
    /,
    **cells: Cell,
) -> AuditRow:
    """Build a row about a ceremony, with the standard cells for its request and any additional ``cells``."""
    attached = audit.attached(ceremony)
    reason = attached.reason(ceremony.request)
    quoted_reason = f"{ceremony.request.signer}: {reason}" if reason else None
    ticket = find_ticket(ceremony.request) if audit.shows_excerpts else None

    key_kinds = [(signed.decision.signer, KeyKind.of(signed.key)) for signed in approvals_of(ceremony)]
    findings = (finding for signed in ceremony.decisions for finding in attached.findings(signed.decision))

    return AuditRow(
        at=date_of(ceremony),
        severity=severity,
        message=message,
        wrote=texts(quoted_reason, ticket),
        cells={
            "release": ceremony.release,
            "action": str(ceremony.request.action),
            "requester": requester_of(ceremony),
            **request_cells(ceremony),
            "approvers": approvers_of(ceremony),
            "key_kinds": key_kinds_text(key_kinds),
            "reason": reason,
            "ticket": ticket,
            "git_commit": git_commits(findings),
            **cells,
        },
    )


def request_cells(ceremony: CeremonyState) -> dict[str, Cell]:
    """Return the time of a request, and the quorum that the policy required at that time."""
    rule = ceremony.ceremony.rule
    quorum = rule.quorum if rule else ()
    return {
        "requested_at": ceremony.chain[0].entry.at,
        "quorum": tuple(f"{required.role}: {required.threshold}" for required in quorum),
    }


def end_reason_cell(ceremony: CeremonyState) -> str:
    """Return how a request ended, without the word "commit", which readers take for the Git commit."""
    if ceremony.is_interrupted:
        return "interrupted"
    if ceremony.is_committed:
        return "approved"
    return str(ceremony.ending or "open")


def date_of(ceremony: CeremonyState) -> datetime:
    """Return when a ceremony ended, or when it began if it is still open."""
    return ceremony.ended_at or ceremony.chain[0].entry.at


def requester_of(ceremony: CeremonyState) -> str:
    """Return the person who asked, even if a CI job signed the request on their behalf."""
    return ceremony.request.on_behalf_of or ceremony.request.signer


def approvals_of(ceremony: CeremonyState) -> list[SignedDecision]:
    """Return all approvals, including unneeded and superseded ones, because their findings still apply."""
    return [signed for signed in ceremony.ceremony.decisions if isinstance(signed.decision, Approval)]


def approvers_of(ceremony: CeremonyState) -> tuple[str, ...]:
    return tuple(sorted({signed.decision.signer for signed in approvals_of(ceremony)}))


def approvers_text(ceremony: CeremonyState) -> str:
    return names_text(approvers_of(ceremony))


def count_release_once(rows: Iterable[AuditRow], column: str) -> Iterator[AuditRow]:
    """Yield rows about requests, so that an emergency and its ratification are not the same exception twice.

    Both approve the same files, for example with the same waivers, and each has a row. The emergency's row is
    not an exception if the ratification's row is at least as severe, and has all of its items in ``column``.
    """
    all_rows = list(rows)
    regular = {row.cells["release"]: row for row in all_rows if row.cells["action"] == Action.RELEASE}

    for row in all_rows:
        is_break_glass = row.cells["action"] == Action.BREAK_GLASS
        ratification = regular.get(row.cells["release"]) if is_break_glass else None
        if ratification is not None and _covers(ratification, row, column):
            yield replace(row, severity=Severity.FACT)
        else:
            yield row


def _covers(row: AuditRow, other: AuditRow, column: str) -> bool:
    """Return whether a row is at least as severe as another, and has all of its items in a column."""
    is_as_severe = row.severity.rank <= other.severity.rank
    return is_as_severe and set(other.items(column)) <= set(row.items(column))
