# SPDX-License-Identifier: Apache-2.0
"""Queries for the history of the organization's signers, policies, and logs."""

from collections.abc import Iterator
from datetime import datetime
from itertools import pairwise

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.policy_text.history import describe_policies, signers_of
from quorumseal.record.severity import Severity
from quorumseal.rules import index_keys
from quorumseal.rules.policy_lookup import LoggedPolicy, all_logs, is_planned_log
from quorumseal.rules.policy_settings import EVERYONE
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import day_text
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.formatting import find_request, request_text
from quorumseal_addons.audit.log_verification.replay import signed_by
from quorumseal_addons.audit.queries.rows import AuditRow


class RoleAssignment(Frozen):
    """The roles that one policy gives to one signer."""

    name: str
    is_machine: bool
    roles: tuple[str, ...]
    is_administrator: bool


def list_people(audit: AuditContext) -> Iterator[AuditRow]:
    """Yield a row for each period during which a signer's roles stayed the same."""
    since: dict[RoleAssignment, datetime] = {}
    spans: list[tuple[RoleAssignment, datetime, datetime | None]] = []
    for logged in audit.policies():
        assignments, at = _assignments_of(logged), logged.entry.at
        spans += [
            (assignment, start, at) for assignment, start in since.items() if assignment not in assignments
        ]
        since = {assignment: since.get(assignment, at) for assignment in assignments}
    spans += [(assignment, start, None) for assignment, start in since.items()]
    for assignment, start, end in sorted(spans, key=lambda span: (span[0].name, span[1])):
        if audit.period.overlaps(start, end):
            yield _describe(assignment, start, end, audit)


def _assignments_of(logged: LoggedPolicy) -> set[RoleAssignment]:
    administrators = {signer.name for signer in logged.root.signers}
    signers = {signer.name: (signer.machine, tuple(sorted(signer.roles))) for signer in logged.policy.signers}
    everybody = dict.fromkeys(administrators, (False, ())) | signers
    return {
        RoleAssignment(name=name, is_machine=is_machine, roles=roles, is_administrator=name in administrators)
        for name, (is_machine, roles) in everybody.items()
    }


def _describe(
    assignment: RoleAssignment, start: datetime, end: datetime | None, audit: AuditContext
) -> AuditRow:
    last = next((stored.entry.at for stored in audit.store.find(signed_by(assignment.name), newest=1)), None)
    roles = [role for role in assignment.roles if role != EVERYONE]
    roles += ["policy administrator"] if assignment.is_administrator else []
    who = f"The machine signer {assignment.name}" if assignment.is_machine else assignment.name
    what = f"the role{'s' * (len(roles) > 1)} {names_text(roles, limit=len(roles))}" if roles else "no role"
    signed = f"last signed on {day_text(last)}" if last else "has not signed any statements"
    return AuditRow(
        at=start,
        says=f"{who} has {what}; {signed}" if end is None else f"{who} had {what} until {day_text(end)}",
        cells={
            "name": assignment.name,
            "machine": assignment.is_machine,
            "roles": assignment.roles,
            "administrator": assignment.is_administrator,
            "until": end,
            "last_signed_at": last,
        },
    )


def list_policies(audit: AuditContext) -> Iterator[AuditRow]:
    """Yield a row for each policy, with its changes. A policy that relaxes a control is an exception."""
    for policy in describe_policies(audit.policies(), audit.owners):
        if audit.period.has(policy.at):
            yield AuditRow(
                at=policy.at,
                mark=Severity.WARNING if policy.relaxed else Severity.FACT,
                says=policy.message,
                details=policy.details,
                cells={
                    "signers": policy.signers,
                    "relaxed_controls": policy.relaxed,
                    "routine_changes": policy.routine,
                    "digest": policy.digest,
                },
            )


def list_new_logs(audit: AuditContext) -> Iterator[AuditRow]:
    """Yield a row for each new log that replaced an earlier log.

    A new log is the way to recover from data loss, and to retire old releases, but it could also be used to
    erase history. Recovery always changes the log's key, and never has a reason to omit anything. A planned
    log keeps the key, and is routine unless it inherits commits that the old log does not show.
    """
    for old, new in pairwise(all_logs(audit.store)):
        if not audit.period.has(new.entry.at):
            continue
        old_commits = {outcome.commit for outcome in read_body(old.entry, PolicyEntryBody).inherited}
        new_commits = {outcome.commit for outcome in read_body(new.entry, PolicyEntryBody).inherited}
        known, dropped = set[str](), list[str]()
        for logged in audit.store.scan(index_keys.COMMITS):
            if logged.position < new.position:
                known.add(commit := logged.entry.digest)
                is_dropped = commit not in new_commits and (
                    logged.position > old.position or commit in old_commits
                )
                if is_dropped and (request := find_request(logged.entry.ceremony, audit.store)):
                    dropped.append(request_text(request))
        unseen = len(new_commits - known - old_commits)
        previous = audit.store.find(index_keys.POLICIES, newest=1, before=new.position)[0]
        is_planned = is_planned_log(LoggedPolicy.of(previous).policy, new.policy)
        verb = "retires" if is_planned else "omits"
        details = [f"The new log {verb} {names_text(dropped)}"] if dropped else []
        if unseen:
            details.append(
                f"The new log inherits {count_text(unseen, 'commit')} that this copy does not have"
            )
        usual_mark = Severity.FACT if is_planned else Severity.WARNING
        what = "a planned new log" if is_planned else "a new log; the old log may have continued"
        yield AuditRow(
            at=new.entry.at,
            mark=Severity.CRITICAL if unseen or (dropped and not is_planned) else usual_mark,
            says=f"{names_text(signers_of(new))} started {what}",
            details=tuple(details),
            cells={
                "origin": new.policy.log.origin,
                "signers": signers_of(new),
                "omitted": tuple(dropped),
                "unverified_commits": unseen,
            },
        )
