# SPDX-License-Identifier: Apache-2.0
"""Timeouts: how long a request can collect approvals, and what happens when that time is over.

A request has two time limits, and the requester signs both. The *deadline* is the time by which the quorum
must approve. It comes from ``--deadline`` or from the policy, and the coordinator enforces it. The *expiry*
is the limit to which the deadline can be extended. It is part of the signed format, so witnesses and
verifiers enforce it too. A hostile coordinator can therefore ignore a deadline, but not an expiry.

1. The requester chooses both limits with ``plan_times``. When the request arrives, ``check_request_in_time``
   requires a deadline that is in the future and no later than the expiry.
2. ``check_approval_in_time`` accepts approvals until the deadline. ``check_not_expired`` accepts rejections
   for as long as the request is open, because a break-glass veto window can extend past the deadline.
3. Before the deadline, the requester or any approver can sign an extension. Every reader of the log must
   arrive at the same deadline, so ``quorumseal.replay.extensions_and_reports`` checks extensions, and
   ``CeremonyState.deadline`` includes them.
4. If the quorum approves before the deadline, the request is committed at ``commits_at``. That is
   immediately, unless a break-glass release has to wait for vetoes (see ``break_glass``).
5. Otherwise, ``find_timed_end`` ends the request as expired. That is final, and a new request needs new
   approvals. A timeout never approves a request that lacks its quorum.

No timer is stored. The coordinator's writer (``coordinator.writer.writer``) checks every second for the
earliest ``scheduled_end`` of the open requests, and then calls ``CoordinatorStateMachine.process_timers``.
Because that time is derived from the log, a restart or a failover cannot lose it. The audit runs the same
functions to detect a coordinator that ignored a deadline.

``tests/rules/test_break_glass.py`` tests how a blocked key affects the time of the quorum,
``tests/rules/test_admission.py`` and ``tests/rules/test_target_checks.py`` test the time limits of a new
request, and ``tests/replay/test_unreadable.py`` tests that a request with unreadable notes is never
committed.
"""

from datetime import datetime, timedelta
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.policy import Action, Rule
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.statements import MAX_OPEN_TIME, Approval
from quorumseal.kernel.tally import count
from quorumseal.replay.ceremony_state import CeremonyState, EndReason, release_name
from quorumseal.replay.log_state import LogState
from quorumseal.replay.receipts import MAX_REQUEST_AGE, check_deliverable_by, published_targets
from quorumseal.rules.break_glass import find_end_of_veto_window
from quorumseal.statements.notes import Unreadable
from quorumseal.statements.policy_settings import PolicySettings

KEEP_EXPIRED_FILES: Final = timedelta(days=7)
"""How long the coordinator keeps the files of an expired request, so that a new request can reuse them."""
_MIN_MARGIN: Final = timedelta(days=7)
"""The minimum time that a request's expiry reserves for each extension, and once more for witnesses."""


def plan_times(
    span: timedelta | None,
    product: str,
    rule: Rule | None,
    settings: PolicySettings | Unreadable,
    *,
    at: datetime,
) -> tuple[datetime, datetime]:
    """Return the deadline and the expiry of a new request.

    A dishonest coordinator can ignore the deadline, but not the expiry. The expiry is therefore set no later
    than is necessary to leave time for the permitted extensions and for a witness to cosign.

    Args:
        span: The time until the deadline, or None for the policy's default.
        product: The product. If it has a publisher, the default deadline leaves time for the delivery.
        rule: The rule for the request. A break-glass or hold rule limits the expiry to its duration.
        settings: The settings of the active policy.
        at: The time at which the request is signed.
    """
    latest = at + (rule.duration if rule and rule.duration else MAX_OPEN_TIME)

    # If the settings are unreadable, only a hold can be requested, and its rule limits its duration.
    if isinstance(settings, Unreadable):
        deadline = latest if span is None else at + span
        return deadline, latest

    if span is not None:
        deadline = at + span
    elif published_targets(settings, product):
        deadline = min(at + settings.deadline, at + MAX_REQUEST_AGE, latest)
    else:
        deadline = min(at + settings.deadline, latest)

    margin = max(deadline - at, _MIN_MARGIN)
    margin_count = min(settings.max_extensions + 1, MAX_OPEN_TIME.days)
    expiry = min(deadline + margin_count * margin, latest)
    return deadline, expiry


def check_request_in_time(ceremony: Ceremony, deadline: datetime, state: LogState, *, at: datetime) -> None:
    """Check that a new request has time left to be approved, and that its deadline is within its limits."""
    request = ceremony.request
    if request.action.releases:
        require(at < state.policy.expires, "policy.expired", expired=state.policy.expires)

    ends_at = min(deadline, commit_cutoff(ceremony))
    require(at < ends_at, "request.expired", release=release_name(request), expired=ends_at)

    require(deadline <= request.expires, "request.deadline", latest=request.expires)
    check_deliverable_by(deadline, request, state.settings)


def check_approval_in_time(ceremony_state: CeremonyState, *, at: datetime) -> None:
    """Refuse an approval if the deadline has passed, or if a commit would no longer have any effect."""
    closes_at = min(ceremony_state.deadline, commit_cutoff(ceremony_state.ceremony))
    require(at < closes_at, "ceremony.expired", release=ceremony_state.release)


def check_not_expired(ceremony_state: CeremonyState, *, at: datetime) -> None:
    """Refuse any decision, including a rejection, after the request's signed expiry."""
    require(at < ceremony_state.request.expires, "ceremony.expired", release=ceremony_state.release)


def find_timed_end(ceremony_state: CeremonyState, state: LogState, *, at: datetime) -> EndReason | None:
    """Return ``COMMITTED`` or ``EXPIRED`` if an open ceremony is due at ``at``, or else None."""
    commit_time = commits_at(ceremony_state, state)
    if at >= commit_cutoff(ceremony_state.ceremony):
        return EndReason.EXPIRED

    if commit_time:
        return EndReason.COMMITTED if at >= commit_time else None
    return EndReason.EXPIRED if at >= ceremony_state.deadline else None


def scheduled_end(ceremony_state: CeremonyState, state: LogState) -> datetime:
    """Return the time at which an open ceremony will end if no further statement arrives."""
    due = commits_at(ceremony_state, state) or ceremony_state.deadline
    return min(due, commit_cutoff(ceremony_state.ceremony))


def commits_at(ceremony_state: CeremonyState, state: LogState) -> datetime | None:
    """Return when a ceremony is due to be committed, or None if it has not reached its quorum in time.

    This is the time at which the quorum was reached, plus the veto window for a break-glass release that
    somebody could still veto.

    This version never commits a request with unreadable notes, or a break-glass release whose veto window and
    quota it cannot read. A request that this version cannot fully read stays open until its deadline, so that
    an upgrade can finish it.
    """
    quorum_time = _find_quorum_time(ceremony_state, state)
    if quorum_time is None or quorum_time >= ceremony_state.deadline:
        return None
    if isinstance(ceremony_state.notes, Unreadable):
        return None

    if ceremony_state.request.action is not Action.BREAK_GLASS:
        return quorum_time
    return find_end_of_veto_window(ceremony_state, state, quorum_time)


def _find_quorum_time(ceremony_state: CeremonyState, state: LogState) -> datetime | None:
    """Return when the approvals that still count first formed a quorum, or None if they do not form one."""
    ceremony = ceremony_state.ceremony
    seats = count_seats(ceremony.rule.quorum if ceremony.rule else ())

    # Remove approvals, newest first, until the quorum is lost. The last one removed had completed it.
    quorum_time = None
    decisions = list(ceremony.decisions)
    for index in reversed(range(len(decisions))):
        if not isinstance(decisions[index].decision, Approval):
            continue

        so_far = replace(ceremony, decisions=tuple(decisions))
        if len(decisions) < seats or not count(so_far, ceremony.policy, state.blocked).is_approved:
            break

        quorum_time = ceremony_state.chain[index + 1].entry.at  # The chain starts with the request.
        del decisions[index]
    return quorum_time


def commit_cutoff(ceremony: Ceremony) -> datetime:
    """Return the time from which committing the ceremony would have no effect.

    This is the earliest of the request's expiry, the end of a break-glass release or hold, and the policy's
    expiry. The policy's expiry applies only to releases, because an expired policy can still revoke and hold.
    """
    limits = [ceremony.request.expires]
    if until := ceremony.until:
        limits.append(until)
    if ceremony.request.action.releases:
        limits.append(ceremony.policy.expires)
    return min(limits)
