# SPDX-License-Identifier: Apache-2.0
"""Decides whether the signers' real decisions approve a request, by trying every assignment to roles."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import permutations


@dataclass(frozen=True)
class Role:
    name: str
    seats: int
    checks: frozenset[str]


@dataclass(frozen=True)
class ModelPolicy:
    """A policy with one rule."""

    roles_of: Mapping[str, frozenset[str]]
    machines: frozenset[str]
    action: str
    quorum: tuple[Role, ...]
    requesters: frozenset[str]
    requester_counts: bool
    veto: frozenset[str]
    waivable: frozenset[str]
    duration: timedelta | None
    witnesses: tuple[str, ...]
    threshold: int
    expires: datetime

    @property
    def persons(self) -> frozenset[str]:
        return frozenset(self.roles_of) - self.machines

    @property
    def seats(self) -> list[str]:
        return [role.name for role in self.quorum for _ in range(role.seats)]


@dataclass(frozen=True)
class ModelRequest:
    who: str
    by_passkey: bool
    on_behalf_of: str | None
    waivers: frozenset[str]
    lifts: bool
    dated: datetime
    expires: datetime


@dataclass(frozen=True)
class ModelDecision:
    """A decision that one of the signer's keys really signed for this request and these artifacts."""

    who: str
    by_passkey: bool
    approves: bool
    roles: frozenset[str]
    checks: frozenset[str]


def is_approved(settings: ModelPolicy, asked: ModelRequest, decisions: Sequence[ModelDecision]) -> bool:
    if not _may_ask(settings, asked) or any(ends_it(settings, asked, decision) for decision in decisions):
        return False

    offers = _list_offers(settings, asked, decisions)
    own = {
        (decision.who, role.name)
        for decision, role in offers
        if not decision.by_passkey and not role.checks - asked.waivers - decision.checks
    }
    on_page = {
        (decision.who, role.name)
        for decision, role in offers
        if decision.by_passkey and page_may_fill(settings, role, own)
    }
    return can_seat(settings, own | on_page)


def _list_offers(
    settings: ModelPolicy, asked: ModelRequest, decisions: Sequence[ModelDecision]
) -> list[tuple[ModelDecision, Role]]:
    """Pair each approval that counts with every role of the quorum that it claims and that its signer has."""
    rejecters = {decision.who for decision in decisions if not decision.approves}
    approvals = [
        decision
        for decision in decisions
        if decision.who not in rejecters and _may_sit(settings, asked, decision.who)
    ]
    return [
        (decision, role)
        for decision in approvals
        for role in settings.quorum
        if role.name in decision.roles and role.name in settings.roles_of[decision.who]
    ]


def ends_it(settings: ModelPolicy, asked: ModelRequest, said: ModelDecision) -> bool:
    """Return whether the decision ends the request, either as a cancellation or as a veto."""
    is_requester = said.who in (asked.who, asked.on_behalf_of)
    return not said.approves and (
        is_requester or bool(said.roles & settings.roles_of[said.who] & settings.veto)
    )


def page_may_fill(settings: ModelPolicy, role: Role, own: Collection[tuple[str, str]]) -> bool:
    """Return whether passkeys count for a role, given the approvals in ``own`` that use signers' own keys."""
    if settings.action == "break-glass":
        return False

    roles_of_persons = {name for who, name in own if who in settings.persons}
    if role.checks and role.name not in roles_of_persons:
        return False

    laptops = len({who for who, _ in own if who in settings.persons})
    needed_laptops = 2 if len(settings.seats) > 2 else 1
    return laptops >= needed_laptops


def can_seat(settings: ModelPolicy, offers: Collection[tuple[str, str]]) -> bool:
    seats = settings.seats
    orders = permutations({who for who, _ in offers}, len(seats))
    return any(all(pair in offers for pair in zip(order, seats, strict=True)) for order in orders)


def _may_ask(settings: ModelPolicy, asked: ModelRequest) -> bool:
    if asked.by_passkey or not settings.roles_of[asked.who] & settings.requesters:
        return False
    if asked.who in settings.machines:
        return asked.on_behalf_of in settings.persons and not asked.waivers and not asked.lifts
    return asked.on_behalf_of is None and not asked.waivers - settings.waivable


def _may_sit(settings: ModelPolicy, asked: ModelRequest, who: str) -> bool:
    if who in settings.machines and (
        settings.duration is not None or settings.roles_of[who] & settings.requesters
    ):
        return False
    return settings.requester_counts or who not in (asked.who, asked.on_behalf_of)
