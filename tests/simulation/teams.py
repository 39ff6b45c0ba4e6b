# SPDX-License-Identifier: Apache-2.0
"""Generates a random team, rule, request, and decisions, both as model facts and as signed documents."""

from collections.abc import Iterator
from dataclasses import replace as replace_fact
from datetime import datetime
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Root
from tests.harness.documents import DAY, START, PolicyFixture, log, names, need, rule, signer
from tests.harness.example_org import FIRST
from tests.simulation.oracle.approval import ModelDecision, ModelPolicy, ModelRequest, Role, is_approved
from tests.simulation.scenario import RandomScenario, in_words

PERSONS: Final = ("alice", "bob", "carol", "dan", "erin")
MACHINES: Final = ("builder", "scanner")
SIGNERS: Final = (*PERSONS, *MACHINES)
ROLES: Final = ("engineering", "security", "release")
CHECKS: Final = ("scan", "rebuild")
ROOT_SEATS: Final = 2


class RandomCeremony(Frozen):
    settings: ModelPolicy
    asked: ModelRequest
    approvals: tuple[ModelDecision, ...]
    stolen: frozenset[str]

    @property
    def is_approved(self) -> bool:
        return is_approved(self.settings, self.asked, self.approvals)


def draw_case(
    story: RandomScenario, dated: datetime, *, flaws: float, has_passkeys: bool = True
) -> RandomCeremony:
    """Return a request that is barely approved or barely not approved, since bugs occur at that boundary."""
    action = story.choice(["release"] * 8 + ["break-glass"] * 3 + ["revoke", "hold"])
    is_raid = story.chance(0.2)

    def allowed(case: RandomCeremony) -> RandomCeremony:
        return case if has_passkeys else _without_passkeys(case)

    while not (case := allowed(_draw_any_case(story, action, dated, is_raid=is_raid))).is_approved:
        pass
    for spare in story.some(case.approvals, 0.9):
        fewer = replace(
            case, approvals=tuple(decision for decision in case.approvals if decision is not spare)
        )
        case = fewer if fewer.is_approved else case
    if not story.chance(flaws):
        return case
    # Most changes change nothing, so look for one that does.
    changed = [allowed(_change_one_fact(story, case)) for _ in range(2)]
    return next((ceremony for ceremony in changed if not ceremony.is_approved), changed[0])


def _without_passkeys(case: RandomCeremony) -> RandomCeremony:
    approvals = tuple(replace_fact(decision, by_passkey=False) for decision in case.approvals)
    return replace(case, asked=replace_fact(case.asked, by_passkey=False), approvals=approvals)


def _draw_any_case(story: RandomScenario, action: str, dated: datetime, *, is_raid: bool) -> RandomCeremony:
    """Return any case. In a raid, only attackers approve, and a modified page makes all passkeys sign."""
    settings = _draw_settings(story, action)
    stolen = story.sample(SIGNERS, story.choice((0, 1, 1, 2, 2, 3)))
    if is_raid:
        approvals = [replace_fact(draw_approval(story, who), by_passkey=False) for who in stolen]
        approvals += [replace_fact(draw_approval(story, who), by_passkey=True) for who in PERSONS]
    else:
        approvals = [draw_approval(story, who) for who in story.choices(SIGNERS, k=8)]
    asked = _draw_request(story, settings, dated)
    return RandomCeremony(
        settings=settings, asked=asked, approvals=tuple(approvals), stolen=frozenset(stolen)
    )


def _change_one_fact(story: RandomScenario, case: RandomCeremony) -> RandomCeremony:
    def mix[T: (ModelPolicy, ModelRequest, ModelDecision)](facts: T, other: T, fields: str) -> T:
        field = story.choice(fields.split())
        return replace_fact(facts, **{field: getattr(other, field)})

    if story.chance(0.2):
        settings = _draw_settings(story, case.settings.action)
        return replace(case, settings=mix(case.settings, settings, "roles_of requesters waivable"))
    if story.chance(0.4):
        other = _draw_request(story, case.settings, case.asked.dated)
        return replace(case, asked=mix(case.asked, other, "who by_passkey on_behalf_of waivers lifts"))
    first, *rest = story.sample(case.approvals, len(case.approvals))
    changed = mix(first, draw_approval(story, story.choice(SIGNERS)), "who who by_passkey roles checks")
    return replace(case, approvals=(changed, *rest))


def _draw_settings(story: RandomScenario, action: str) -> ModelPolicy:
    is_temporary = action in ("break-glass", "hold")
    requester_counts = story.chance(0.4)
    least = 2 if is_temporary or requester_counts else 1
    seats = story.choices(ROLES, k=max(least, story.choice((1, 2, 2, 3, 3, 3, 4, 4))))
    return ModelPolicy(
        roles_of={who: frozenset(story.some((*ROLES, "managers"), 0.65)) for who in SIGNERS},
        machines=frozenset(MACHINES),
        action=action,
        quorum=tuple(
            Role(name, seats.count(name), frozenset(story.some(CHECKS, 0.3))) for name in sorted(set(seats))
        ),
        requesters=frozenset({"managers", *story.some(ROLES, 0.2)}),
        requester_counts=requester_counts,
        veto=frozenset(story.some(ROLES)),
        waivable=frozenset(story.some(CHECKS, 0.7)),
        duration=3 * DAY if is_temporary else None,
        witnesses=PERSONS[:3],
        threshold=story.choice((1, 1, 2)),
        expires=START + story.choice((5, 365)) * DAY,
    )


def _draw_request(story: RandomScenario, settings: ModelPolicy, dated: datetime) -> ModelRequest:
    return ModelRequest(
        who=story.choice(SIGNERS),
        by_passkey=story.chance(0.2),
        on_behalf_of=story.choice(SIGNERS) if story.chance(0.7) else None,
        waivers=frozenset(story.some(CHECKS, 0.3)),
        lifts=settings.action == "release" and story.chance(0.4),
        dated=dated,
        expires=dated + story.choice((7, 7, 20)) * DAY,
    )


def draw_approval(story: RandomScenario, who: str) -> ModelDecision:
    """Return a random approval, which may be a self-approval, claim a role wrongly, or omit checks."""
    return ModelDecision(
        who=who,
        by_passkey=story.chance(0.4),
        approves=True,
        roles=frozenset(story.some(ROLES, 0.8)),
        checks=frozenset(story.some(CHECKS, 0.6)),
    )


def draw_rejection(
    story: RandomScenario, case: RandomCeremony, *, has_passkeys: bool = True
) -> ModelDecision:
    concerned = (case.asked.who, case.asked.on_behalf_of or case.asked.who, case.approvals[0].who)
    return ModelDecision(
        who=story.choice((*SIGNERS, *concerned)),
        by_passkey=story.chance(0.3) and has_passkeys,
        approves=False,
        roles=frozenset(story.some(ROLES)),
        checks=frozenset(),
    )


def describe(case: RandomCeremony) -> Iterator[str]:
    settings = case.settings
    asked = case.asked
    yield from (f"{who} holds {in_words(roles)}" for who, roles in settings.roles_of.items())
    needs = (f"{role.seats} of {role.name} (checks: {in_words(role.checks)})" for role in settings.quorum)
    yield f"a {settings.action} needs {' and '.join(needs)}; waivable: {in_words(settings.waivable)}"
    counts = "count" if settings.requester_counts else "do not count"
    yield f"{in_words(settings.requesters)} may make requests, and {counts}"
    witnesses = f"{settings.threshold} of {in_words(settings.witnesses)}"
    yield f"veto: {in_words(settings.veto)}; witnesses: {witnesses}"
    yield f"the policy expires on {settings.expires:%F}; stolen: {in_words(case.stolen)}"
    yield (
        f"{asked.who} asks{' by passkey' * asked.by_passkey} for {asked.on_behalf_of or 'nobody else'},"
        f" from {asked.dated:%F} to {asked.expires:%F}{', with lifts' * asked.lifts};"
        f" waivers: {in_words(asked.waivers)}"
    )


def draw_label(story: RandomScenario, who: str, *, by_passkey: bool) -> str:
    """Return the label of a key. Each signer has an Ed25519 key, a P-256 key, and a passkey."""
    return f"{who}/phone" if by_passkey else story.choice((who, f"{who}/p256"))


def write_policy(settings: ModelPolicy, signed_by: str) -> PolicyFixture:
    keys = {who: f"{who} {who}/p256 {who}/phone" for who in SIGNERS}
    root = Root(
        organization="acme",
        quorum=(need("root", ROOT_SEATS),),
        signers=tuple(signer(keys[who], "root", machine=who in MACHINES) for who in SIGNERS),
    )
    only_rule = rule(
        settings.action,
        [need(role.name, role.seats, " ".join(role.checks)) for role in settings.quorum],
        " ".join(settings.requesters),
        products=names("widget"),
        requester_counts=settings.requester_counts,
        veto=settings.veto,
        waivable=settings.waivable,
        duration=settings.duration,
    )
    policy = replace(
        FIRST.policy,
        expires=settings.expires,
        signers=tuple(
            signer(keys[who], " ".join(roles), machine=who in MACHINES)
            for who, roles in settings.roles_of.items()
        ),
        rules=(only_rule,),
        log=log(" ".join(settings.witnesses), settings.threshold),
    )
    return PolicyFixture.create_first(root, policy, signed_by)
