# SPDX-License-Identifier: Apache-2.0
"""Rules for who may extend a deadline or file a break-glass report.

Every reader of the log applies these rules, so a declaration that breaks them has no effect even if the
coordinator logs it.
"""

from datetime import datetime
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.policy import Action, Policy
from quorumseal.replay.ceremony_state import CeremonyState, EndReason
from quorumseal.replay.receipts import check_deliverable_by, check_delivery_declaration
from quorumseal.statements.notes import Extension, GoAhead, Receipt, Report, RequestDeclaration, Unreadable
from quorumseal.statements.policy_settings import PolicySettings

MAX_REPORTS_PER_SIGNER: Final = 3


def check_declaration(
    declaration: RequestDeclaration,
    ceremony: CeremonyState,
    policy: Policy,
    settings: PolicySettings | Unreadable,
    *,
    at: datetime,
) -> None:
    """Check that a declaration about a request is allowed at ``at``."""
    match declaration:
        case Extension():
            _check_extension(declaration, ceremony, settings, at)
        case Report():
            _check_report(declaration, ceremony, policy)
        case Receipt() | GoAhead():
            check_delivery_declaration(declaration, ceremony, policy, settings, at=at)
        case _:
            raise QuorumsealError("statement.unreadable", detail="an unknown declaration")


def check_open(ceremony: CeremonyState) -> None:
    """Raise an error if the ceremony has ended. The error's code or cause says how it ended."""
    ending = ceremony.ending
    release = ceremony.release
    require(ending is not EndReason.REJECTED, "ceremony.vetoed", release=release)
    require(ending is not EndReason.CANCELED, "ceremony.cancelled", release=release)
    require(ending is not EndReason.EXPIRED, "ceremony.expired", release=release)
    require(ending is not EndReason.NO_ROOM, "status.full", cause="ceremony", release=release)
    require(ending is None, "ceremony.ended", cause=str(ending), release=release)


def who_may_extend(ceremony: CeremonyState) -> set[str]:
    """Return the request's requesters, and the people who were eligible to approve it when it was made."""
    approvers = {name for role_tally in ceremony.opening.value.seats for name in role_tally.awaited}
    return (approvers & ceremony.policy.persons) | ceremony.request.requesters


def _check_extension(
    extension: Extension, ceremony: CeremonyState, settings: PolicySettings | Unreadable, at: datetime
) -> None:
    request = ceremony.request
    release = ceremony.release
    signer = extension.signer

    check_open(ceremony)
    require(at < ceremony.deadline, "ceremony.expired", release=release)
    require(signer in who_may_extend(ceremony), "statement.not_allowed", cause="extension", release=release)

    # A replica that cannot read the limit follows the extensions that a newer coordinator has logged.
    # Otherwise it would show an open request as expired. ``check_readable`` refuses new extensions.
    if isinstance(settings, PolicySettings):
        # The limit is per signer, so that one stolen key cannot use up everybody's extensions.
        used = sum(earlier.signer == signer for earlier in ceremony.declarations(Extension))
        limit = settings.max_extensions
        require(used < limit, "statement.quota", cause="extensions", release=release, limit=limit)

    earliest = ceremony.deadline
    latest = request.expires
    is_in_range = earliest < extension.deadline <= latest
    require(
        is_in_range, "request.deadline", cause="extension", release=release, earliest=earliest, latest=latest
    )
    check_deliverable_by(extension.deadline, request, settings)


def _check_report(report: Report, ceremony: CeremonyState, policy: Policy) -> None:
    release = ceremony.release
    is_break_glass = ceremony.request.action is Action.BREAK_GLASS
    require(ceremony.is_committed and is_break_glass, "request.mismatch", cause="report", release=release)
    require(report.signer in policy.persons, "statement.not_allowed", cause="report", release=release)

    used = sum(declaration.signer == report.signer for declaration in ceremony.declarations(Report))
    is_within_quota = used < MAX_REPORTS_PER_SIGNER
    require(is_within_quota, "statement.quota", cause="reports", release=release, limit=used)
