# SPDX-License-Identifier: Apache-2.0
"""Chooses the one line with which ``list`` and ``show`` mention stops that are not confirmed.

A closed laptop is normal, and people ignore a warning that is always there. The line is therefore neutral
until a machine has lacked a stop for an hour. A hostile coordinator must not be able to postpone the warning,
so ages come only from this computer's clock, and the warning is about the old stops, whatever followed them.

A stop that the log lacks is a warning at once. The outbox prints that warning for statements.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from quorumseal.kernel.policy import Policy
from quorumseal.record.severity import Severity
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.policy_lookup import policy_with_digest
from quorumseal.replay.stops import cosigners_of, witness_owner
from quorumseal.terminal.formatting import names_text
from signer_agent.agent import Agent
from signer_agent.releases.confirmations import describe_blocked_keys, examine_stops, newest_stops
from signer_agent.releases.policy_cautions import host_text
from signer_agent.replica.own_stops import StopKind, find_effect, forget_command, read_stops
from signer_agent.signing.statements import now

MAX_MACHINE_DELAY: Final = timedelta(hours=1)


def remind_of_stops(agent: Agent, stops: Sequence[StoredEntry] | None = None) -> tuple[Severity, str] | None:
    """Return the line about some stops, or by default about the whole log, or None if they are confirmed.

    This also prints a warning if the coordinator withholds a policy.
    """
    _warn_of_withheld_policies(agent)
    if stops is None and not agent.is_current:
        return None  # An old copy of the log would name people who have since caught up.

    report = examine_stops(agent, newest_stops(agent) if stops is None else stops)
    if warning := _describe_overdue_machines(agent, stops, report.machines):
        return Severity.WARNING, warning
    if report.summary:
        causes = describe_blocked_keys(agent, report.people | report.machines)
        return Severity.FACT, " ".join([report.summary, *causes])
    return None


def _describe_overdue_machines(
    agent: Agent, stops: Sequence[StoredEntry] | None, machines: frozenset[str]
) -> str | None:
    """Return a warning if any of these machines has kept a stop unconfirmed for too long."""
    if not machines:
        return None

    cutoff = now() - MAX_MACHINE_DELAY
    overdue = machines & _find_lacking(agent, _known_before(agent, None, cutoff))
    if not overdue:
        return None

    # Those that lack the old stops do not matter if enough others have confirmed them.
    old_report = examine_stops(agent, _known_before(agent, stops, cutoff))
    if overdue.isdisjoint(old_report.machines):
        return None
    return (
        f"After more than an hour, there is no confirmation of {old_report.subject} from "
        f"{names_text(sorted(overdue))}. A compromised coordinator could ignore it, so check on "
        "them directly."
    )


def _warn_of_withheld_policies(agent: Agent) -> None:
    """Warn about each policy that got its last signature on this computer, and that the log lacks."""
    for digest, stop in read_stops(agent.home, agent.warn_about_error):
        if stop.completes_policy and find_effect(digest, agent.history) is None:
            agent.warn(
                f"Your {stop.describe()} is fully signed, but is NOT in this computer's copy of the log. "
                "Tell your colleagues directly. If another change has replaced it, run:",
                command=forget_command(agent.home, digest),
            )


def _known_before(agent: Agent, stops: Sequence[StoredEntry] | None, instant: datetime) -> list[StoredEntry]:
    """Return the stops that this computer had stored or signed before an instant."""
    size = agent.replica.count_stored_before(instant)
    known = newest_stops(agent, before=size) if stops is None else list(stops)
    known = [stop for stop in known if stop.position < size]

    # A stop that the coordinator logged late is as old as its signature, unless it needed other signatures.
    for digest, own_stop in read_stops(agent.home, agent.warn_about_error):
        is_complete = own_stop.completes_policy or own_stop.kind not in (StopKind.REQUEST, StopKind.POLICY)
        if not is_complete or own_stop.at >= instant:
            continue

        logged = find_effect(digest, agent.history)
        if logged is None or logged.position < size:
            continue
        if stops is None or logged in stops:
            known.append(logged)
    return known


def _find_lacking(agent: Agent, stops: Sequence[StoredEntry]) -> set[str]:
    """Return who lacks one of these stops, except for those who were added later and have had less time."""
    if not stops:
        return set()

    state = agent.state
    newest = max(stops, key=lambda stop: stop.position)
    policy = policy_with_digest(agent.history, newest.entry.policy)
    lagging = {behind.name for behind in state.stops.lagging if behind.position <= newest.position}

    lacking = set()
    listed_then_and_now = set(cosigners_of(policy).witnesses) & set(cosigners_of(state.policy).witnesses)
    for cosigner in listed_then_and_now:
        if cosigner.name in lagging or cosigner.key.id in state.blocked:
            lacking.add(witness_owner(cosigner.name))

    if not _has_seen_receipts(agent, policy):
        hosts = (listed for listed in state.policy.release_keys if listed.key in policy.keys)
        lacking.update(host_text(listed, state.policy) for listed in hosts)
    return lacking


def _has_seen_receipts(agent: Agent, policy: Policy) -> bool:
    """Return whether this computer has seen all signing hosts confirm a policy or one of its successors."""
    try:
        confirmed = agent.home.confirmed_policy_file.read_text(encoding="ascii")
    except OSError, ValueError:
        return False
    return confirmed in agent.state.policy.lineage and confirmed not in policy.history
