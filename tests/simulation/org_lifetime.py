# SPDX-License-Identifier: Apache-2.0
"""Simulates an honest team of four that releases and revokes through departures, thefts, and lost logs."""

from collections.abc import Iterable, Sequence, Set
from copy import copy
from dataclasses import replace as replace_fact
from datetime import datetime
from typing import Any, Final

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.entries import Entry, Outcome, heads_of
from quorumseal.kernel.policy import Root
from quorumseal.kernel.statements import Request
from tests.harness.documents import (
    DAY,
    HOUR,
    START,
    PolicyFixture,
    approval,
    log,
    need,
    request,
    revoked_keys,
    rule,
    sign,
    signer,
    subject,
)
from tests.harness.example_org import FIRST
from tests.harness.unchecked_log import HonestWitness
from tests.simulation.hybrid_keys import HybridLog, KeyMix, finish_policy, hybrid_log, hybrid_signers
from tests.simulation.oracle.history import DURATION, ROOT_SEATS, SEATS, ApprovedAction, PolicyPeriod
from tests.simulation.oracle.org_lifetime import judge_draft
from tests.simulation.scenario import RandomScenario, in_words

DURATIONS: Final = {"break-glass": DURATION, "hold": DURATION}
RULES: Final = tuple(
    rule(action, [need("team", seats)], "team", requester_counts=True, duration=DURATIONS.get(action))
    for action, seats in SEATS.items()
)


class ActionArtifacts(Frozen):
    """The documents that an approved action produced."""

    request: Request
    entries: tuple[Entry, ...]
    outcome: Outcome
    bundle: bytes


class Snapshot(Frozen):
    """The state of the log at a status entry that witnesses have cosigned."""

    era: PolicyPeriod
    log: HybridLog
    entry: Entry
    listed: tuple[ApprovedAction, ...]
    cosigners: frozenset[str]


class RandomLifetime:
    """One team's history. A single witness checks the log, and honest laptops that are online cosign it."""

    def __init__(self, story: RandomScenario, keys: KeyMix = KeyMix.CLASSICAL) -> None:
        self.story = story
        self.keys = keys
        self.now = START
        team = frozenset(f"member{number}" for number in range(4))
        self.era = PolicyPeriod(0, 0, team, story.randint(1, 2), START + 365 * DAY, seen=(), revoked={})
        if keys in (KeyMix.HYBRID, KeyMix.MIXED):
            classical = story.sample(sorted(team), story.choice((1, 1, 2))) if keys is KeyMix.MIXED else []
            self.era = replace_fact(self.era, hybrid=team.difference(classical) | {"log"})
        self.gone: list[str] = []
        self.records: dict[ApprovedAction, ActionArtifacts] = {}
        self.listed: list[ApprovedAction] = []
        """The acts that the present log knows."""
        self.snapshots: list[Snapshot] = []
        policy = replace(FIRST.policy, rules=RULES, **self._fields(self.era, "log.acme.example/0", []))
        first = PolicyFixture.create_first(root_of(team, self.era.hybrid), policy, " ".join(team))
        self.governance = {self.era: finish_policy(first, first.root)}
        self.log = HybridLog(self.governance[self.era], START)
        self.witness = HonestWitness("reader", self.governance[self.era].root.digest)
        self._tell(f"policy 0: {self.era.threshold} of {in_words(team)} must witness")
        self._tell(f"hybrid keys: {in_words(self.era.hybrid)}")
        self._publish_status()

    def step(self) -> None:
        self.now += self.story.choice((HOUR, HOUR, DAY, 5 * DAY, 20 * DAY, 200 * DAY))
        changes = ("departure", "departure", "theft", "theft", "lost log", "lost log", "renewal")
        if self.keys is KeyMix.MIGRATING and not self.era.hybrid and self.records and self.story.chance(0.6):
            self._change("migration")
        elif self.now >= self.era.expires or self.story.chance(0.4):
            self._change(self.story.choice(changes))
        else:
            self._act(self.story.choice(("release", "release", "release", "break-glass", "revoke", "hold")))
        self._publish_status()

    def outcomes(self, acts: Iterable[ApprovedAction]) -> list[Outcome]:
        return [self.records[act].outcome for act in acts]

    def _act(self, action: str) -> None:
        story = self.story
        team = sorted(self.era.team)
        approvers = story.sample(team, SEATS[action] + story.chance(0.4))
        revocations = [
            approved_action
            for approved_action in self.listed
            if approved_action.revokes and action == "release"
        ]
        act = ApprovedAction(
            number=len(self.records),
            era=self.era,
            at=self.now,
            action=action,
            product=story.choice(("widget", "widget", "widget", "gadget")),
            version=story.choice(("1.0", "1.1", "1.2", "1.3")),
            content=None if action in ("revoke", "hold") and story.chance(0.3) else story.choice("abcd"),
            requester=story.choice(team),
            approvers=frozenset(approvers),
            witnesses=frozenset(story.sample(team, self.era.threshold + story.chance(0.2))),
            lifts=frozenset(story.some(revocations, 0.4)),
        )
        releases = [approved_action for approved_action in self.records if not approved_action.revokes]
        if act.revokes and releases:
            field = story.choice(("version", "content"))  # either is enough to revoke the last release
            act = replace_fact(act, **{field: getattr(releases[-1], field)})
        self._tell(
            f"act {act.number}: {action} of {act.product} {act.version} with the bytes {act.content},"
            f" asked by {act.requester}, approved by {in_words(approvers)},"
            f" witnessed by {in_words(act.witnesses)}; lifts: {numbers_of(act.lifts)}"
        )
        story.reach(action)
        asked = request(
            act.requester,
            self.log.governance.policy,
            self.now,
            action,
            product=act.product,
            version=act.version,
            artifacts=(subject(content=act.content.encode()),) if act.content else (),
            lifts=frozenset(outcome.commit for outcome in self.outcomes(act.lifts)),
        )
        write_ceremony(self.log, asked, approvers, self.now)
        outcome = self._read_outcomes()[-1]
        self.log.cosign(" ".join(act.witnesses), self.now)
        self.records[act] = ActionArtifacts(
            request=asked,
            entries=self.log.ceremonies[asked.digest],
            outcome=outcome,
            bundle=self.log.bundle(asked),
        )
        self.listed.append(act)

    def _change(self, kind: str) -> None:
        story = self.story
        old = self.era
        new = replace_fact(
            old,
            previous=old,
            number=old.number + 1,
            threshold=story.randint(1, 2),
            expires=self.now + 365 * DAY,
        )
        self._tell(f"a {kind}, so policy {new.number}, in which {new.threshold} must witness")
        story.reach(kind)
        if kind == "migration":
            new = replace_fact(new, root=old.root + 1, hybrid=old.team | {"log"})
            self._tell(f"root {new.root}: everyone adds a second key to the same first key")
        if kind in ("departure", "theft"):
            self.gone.append(who := story.choice(sorted(old.team)))
            successor = f"member{len(self.gone) + 3}"
            new = replace_fact(new, root=old.root + 1, team=old.team - {who} | {successor})
            self._tell(f"root {new.root}: {successor} replaces {who}")
            if old.hybrid and (self.keys is not KeyMix.MIXED or story.chance(0.75)):
                new = replace_fact(new, hybrid=old.hybrid | {successor})
                self._tell(f"{successor} has hybrid keys")
            if kind == "theft":
                # Mistakes live at the border: the last release that the laptop signed for, or the next act.
                signed = [
                    approved_action
                    for approved_action in self.records
                    if who in approved_action.approvers | approved_action.witnesses
                ]
                last = max(
                    (approved_action.number for approved_action in signed if not approved_action.revokes),
                    default=-1,
                )
                firsts = (max(last, 0), last + 1, 0)
                new = replace_fact(new, revoked={**old.revoked, who: story.choice(firsts)})
                self._tell(f"the keys of {who} are void from act {new.revoked[who]} on")

        # People sign what they knew some time ago, or could save.  If witnesses refuse that, they sign again.
        is_new_log = kind == "lost log"
        if is_new_log:
            known = story.some(self.listed, story.choice((0.5, 0.8)))
        else:
            known = self.listed[: story.randint(0, len(self.listed))]
        if story.chance(0.15) or not self._adopt(replace_fact(new, seen=tuple(known)), is_new_log=is_new_log):
            self._adopt(replace_fact(new, seen=tuple(self.listed)), is_new_log=is_new_log)

    def _adopt(self, draft: PolicyPeriod, *, is_new_log: bool) -> bool:
        old = self.log.governance
        listed = list(draft.seen if is_new_log else self.listed)
        origin = f"log.acme.example/{draft.number}" if is_new_log else old.policy.log.origin
        new = old.next(
            " ".join(draft.team & self.era.team),
            root=root_of(draft.team, draft.hybrid) if draft.root > self.era.root else None,
            **self._fields(draft, origin, listed),
        )
        new = finish_policy(new, old.root)
        if is_new_log:
            written = HybridLog(new, self.now, inherited=self.outcomes(listed))
        else:
            written = self.log.fork()
            written.adopt(new, self.now)
        is_cosigned = copy(self.witness).check_and_cosign(written.fork(), self.now)
        outcome = "adopted" if is_cosigned else "refused"
        self._tell(f"a draft has seen the acts {numbers_of(draft.seen)}: {outcome}")
        self.story.reach(
            *judge_draft(
                self.era, self.listed, draft, self.now, is_new_log=is_new_log, is_cosigned=is_cosigned
            )
        )
        if is_cosigned:
            self.era = draft
            self.governance[draft] = new
            self.log = written
            self.listed = listed
        return is_cosigned

    def _fields(self, era: PolicyPeriod, origin: str, listed: Sequence[ApprovedAction]) -> dict[str, Any]:
        """Return the policy fields for a period. A new log can omit actions, so each head is recomputed."""

        def head(acts: Iterable[ApprovedAction]) -> str:
            return heads_of(self.outcomes(acts))[-1]

        revoked = (
            revoked_keys(
                f"{who} {who}/witness",
                head(approved_action for approved_action in listed if approved_action.number < first),
            )
            for who, first in era.revoked.items()
        )
        return {
            **staff(era.team, era.hybrid, era.threshold, origin),
            "expires": era.expires,
            "seen": head(era.seen),
            "revoked_keys": tuple(key for keys in revoked for key in keys),
        }

    def _publish_status(self) -> None:
        entry = self.log.state(self.outcomes(self.listed), self.now)
        self._read_outcomes()
        cosigners = sorted(self.era.team)[: self.era.threshold]
        self.log.cosign(" ".join(cosigners), self.now)
        self.snapshots.append(
            Snapshot(
                era=self.era,
                log=self.log.fork(),
                entry=entry,
                listed=tuple(self.listed),
                cosigners=frozenset(cosigners),
            )
        )

    def _read_outcomes(self) -> tuple[Outcome, ...]:
        assert self.witness.check_and_cosign(self.log.fork(), self.now), (
            f"an honest log is refused: {self.witness.error}"
        )
        assert self.witness.ledger is not None
        return self.witness.ledger.outcomes

    def _tell(self, line: str) -> None:
        self.story.tell(f"{self.now:%F %H:%M} {line}")


def numbers_of(acts: Iterable[ApprovedAction]) -> str:
    return str(sorted(act.number for act in acts))


def root_of(team: Iterable[str], hybrid: Set[str]) -> Root:
    signers = hybrid_signers((signer(who, "root") for who in sorted(team)), hybrid)
    return Root(organization="acme", quorum=(need("root", ROOT_SEATS),), signers=signers)


def staff(team: Iterable[str], hybrid: Set[str], threshold: int, origin: str) -> dict[str, Any]:
    """Return the fields of a policy in which these people approve and witness."""
    members = sorted(team)
    signers = hybrid_signers((signer(who, "team") for who in members), hybrid)
    return {"signers": signers, "log": hybrid_log(log(" ".join(members), threshold, origin=origin), hybrid)}


def write_ceremony(written: HybridLog, asked: Request, approvers: Iterable[str], at: datetime) -> Entry:
    written.add(asked, sign(asked, asked.signer), at)
    for who in approvers:
        written.add(asked, approval(who, asked, at, "team"), at)
    return written.commit(asked, at)
