# SPDX-License-Identifier: Apache-2.0
"""The query for who had which roles, and when."""

from collections.abc import Callable, Collection, Iterator, Set
from datetime import datetime
from typing import Final

from auditor.log_verification.context import AuditContext
from auditor.log_verification.replay import signed_by
from quorumseal.audit.formatting import signers_of
from quorumseal.audit.rows import AuditRow
from quorumseal.frozen import Frozen
from quorumseal.policy.root_roles import protected_roles
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.statements.policy_settings import EVERYONE, threshold_keys_of
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.times import day_text

type Span[T] = tuple[T, datetime, datetime | None]
"""A part of a policy with its start and its end, which is None if that part still applies."""

_HOLDER_LIMIT: Final = "The log does not record which releases this key share holder has signed."


class RoleAssignment(Frozen):
    """The roles that one policy gives to one signer."""

    name: str
    is_machine: bool
    roles: tuple[str, ...]
    is_administrator: bool
    protected_roles: tuple[str, ...]
    """The roles for which this administrator signs policy changes."""


def list_people(audit: AuditContext) -> Iterator[AuditRow]:
    """Yield a row for each period during which a signer's roles stayed the same."""
    signed_policy_at = {name: logged.entry.at for logged in audit.policies() for name in signers_of(logged)}
    holders = _list_holders(audit)

    for assignment, start, end in list_assignments(audit):
        if not audit.period.overlaps(start, end):
            continue

        statements = audit.store.find(signed_by(assignment.name), newest=1)
        signing_times = [stored.entry.at for stored in statements]
        if assignment.name in signed_policy_at:
            signing_times.append(signed_policy_at[assignment.name])
        yield _describe(assignment, start, end, max(signing_times, default=None), holders)


def list_assignments(audit: AuditContext) -> list[Span[RoleAssignment]]:
    """Return every role assignment in the log, sorted by name and then by time."""
    return sorted(list_spans(audit, _assignments_of), key=lambda span: (span[0].name, span[1]))


def list_spans[T](
    audit: AuditContext, items_of: Callable[[LoggedPolicy], Collection[T]]
) -> Iterator[Span[T]]:
    """Yield each item that a policy lists, once for each unbroken series of policies that list it."""
    since: dict[T, datetime] = {}
    for logged in audit.policies():
        items = items_of(logged)
        for item, start in since.items():
            if item not in items:
                yield item, start, logged.entry.at
        since = {item: since.get(item, logged.entry.at) for item in items}

    for item, start in since.items():
        yield item, start, None


def _list_holders(audit: AuditContext) -> set[str]:
    """Return everyone whom any policy has listed with a share of a threshold key."""
    holders = set[str]()
    for logged in audit.policies():
        for key in threshold_keys_of(logged.policy).values():
            holders |= key.holders
    return holders


def _assignments_of(logged: LoggedPolicy) -> set[RoleAssignment]:
    administrators = {signer.name for signer in logged.root.signers}
    signers = {signer.name: (signer.machine, tuple(sorted(signer.roles))) for signer in logged.policy.signers}
    everybody = dict.fromkeys(administrators, (False, ())) | signers
    seats = protected_roles(logged.root)
    return {
        RoleAssignment(
            name=name,
            is_machine=is_machine,
            roles=roles,
            is_administrator=name in administrators,
            protected_roles=tuple(role for role in seats if name in seats[role]),
        )
        for name, (is_machine, roles) in everybody.items()
    }


def _describe(
    assignment: RoleAssignment,
    start: datetime,
    end: datetime | None,
    last: datetime | None,
    holders: Set[str],
) -> AuditRow:
    roles = [role for role in assignment.roles if role != EVERYONE]
    if assignment.protected_roles:
        roles.append(f"policy administrator (for {', '.join(assignment.protected_roles)})")
    elif assignment.is_administrator:
        roles.append("policy administrator")

    who = f"The machine signer {assignment.name}" if assignment.is_machine else assignment.name
    noun = "roles" if len(roles) > 1 else "role"
    what = f"the {noun} {names_text(roles, limit=len(roles))}" if roles else "no role"

    if end is not None:
        message = f"{who} had {what} until {day_text(end)}"
    elif last:
        message = f"{who} has {what}; last signed a statement or policy on {day_text(last)}"
    else:
        # Cosignatures and threshold signatures are not statements, so a busy machine can have no date.
        message = f"{who} has {what}; signed no statement or policy in this log"

    return AuditRow(
        at=start,
        message=message,
        details=(_HOLDER_LIMIT,) if assignment.name in holders else (),
        cells={
            "name": assignment.name,
            "machine": assignment.is_machine,
            "roles": assignment.roles,
            "administrator": assignment.is_administrator,
            "protected_roles": assignment.protected_roles,
            "until": end,
            "last_signed_at": last,
        },
    )
