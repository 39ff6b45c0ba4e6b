# SPDX-License-Identifier: Apache-2.0
"""Simulates a request in which an attacker controls the coordinator, the approval page, and some laptops."""

from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.entries import FIRST_HEAD, Entry
from quorumseal.kernel.verifier import Bundle, VerificationInput, verify
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.documents import (
    ARTIFACT,
    DAY,
    GOOD,
    MINUTE,
    START,
    PolicyFixture,
    approval,
    rejection,
    request,
    sign,
    subject,
)
from tests.harness.keys import key, owner
from tests.harness.unchecked_log import HonestWitness
from tests.simulation import teams
from tests.simulation.hybrid_keys import HybridLog, finish_policy
from tests.simulation.oracle.approval import ModelDecision
from tests.simulation.oracle.ceremony import (
    Event,
    EventKind,
    GroundTruth,
    ModelCosignature,
    ModelQuery,
    judge_verdict,
    judge_witnesses,
)
from tests.simulation.oracle.signatures import Verdicts
from tests.simulation.scenario import RandomScenario, in_words
from tests.simulation.verdicts import collect_verdicts


class Attack(StrEnum):
    """The coordinator's attacks. In every case, it can also drop or reorder decisions, and always commits."""

    FORGE = "forges approvals"
    ABORT = "aborts, and goes on"
    OUTLIVE = "adopts a new policy, and goes on under the old"
    FORK = "shows obstacles only on a fork"
    BYPASS = "chains entries around obstacles"
    REOPEN = "opens the request again"
    CUT = "cuts obstacles out of the bundle"
    SPLICE = "bundles a ceremony that it never logged"
    STALL = "stalls before the commit"
    WITHHOLD = "shows the commit late"
    BACKDATE = "backdates entries"
    POSTDATE = "dates entries ahead"
    PROLONG = "takes a request that is dated ahead"


HIDING_ATTACKS: Final = frozenset({Attack.FORK, Attack.BYPASS, Attack.REOPEN, Attack.CUT, Attack.SPLICE})
"""The attacks that need a rejection to hide."""


def play(story: RandomScenario) -> None:
    HostileCeremony(story).play()


class HostileCeremony:
    """One simulated request. In this class, an obstacle means a rejection, an abort, or a new policy."""

    def __init__(self, story: RandomScenario) -> None:
        self.story = story
        self.tricks = self._draw_tricks()
        dated = START + 2 * DAY * self._uses(Attack.PROLONG)
        self.case = self._draw_case(dated)
        self.settings = self.case.settings
        self.asked = self.case.asked
        self.stolen = self.case.stolen
        story.tell(*teams.describe(self.case), *(f"the coordinator {attack}" for attack in self.tricks))
        story.reach(*self.tricks)

        self.governors = self._draw_governors()
        self.governance = self._write_policy()
        self.now = START
        self.log = HybridLog(self.governance, START)
        honest = [who for who in self.settings.witnesses if who not in self.stolen]
        self.witnesses = [HonestWitness(who, self.governance.root.digest) for who in honest]
        self.sightings: dict[str, dict[tuple[int, str], ModelCosignature]] = {who: {} for who in honest}
        self.meaning: dict[str, Event] = {}
        """By an entry's digest."""

        self.label = teams.draw_label(story, self.asked.who, by_passkey=self.asked.by_passkey)
        self.request = request(
            self.label,
            self.governance.policy,
            self.asked.dated,
            self.settings.action,
            expires=self.asked.expires,
            on_behalf_of=self.asked.on_behalf_of,
            waivers=self.asked.waivers,
            lifts=frozenset([FIRST_HEAD] if self.asked.lifts else []),
        )

    def play(self) -> None:
        self._show(self.log)
        if self._uses(Attack.OUTLIVE, 0.3):
            self._obstruct(EventKind.NEW_POLICY)
        self._submit_request()
        for event in self._draw_events():
            self.now += timedelta(seconds=1)
            if isinstance(event, ModelDecision) and event.approves:
                self._approve(event)
            else:
                self._obstruct(event)
        if self._uses(Attack.REOPEN):
            self._log_again_without_obstacles(self.log)
        self._wait_for(Attack.STALL)
        self._note(self.log.commit(self.request, self._date()), EventKind.COMMIT)
        self._wait_for(Attack.WITHHOLD)
        self._show(self.log)
        if stolen := " ".join(who for who in self.settings.witnesses if who in self.stolen):
            self.log.cosign(stolen, START)
        self._publish()

    def _draw_tricks(self) -> list[Attack]:
        return self.story.sample(list(Attack), self.story.choice((0, 0, 0, 0, 1, 1, 1, 1, 2, 3)))

    def _draw_case(self, dated: datetime) -> teams.RandomCeremony:
        # A trick that works would go unnoticed in a ceremony that fails anyway.
        return teams.draw_case(self.story, dated, flaws=0.1 if self.tricks else 0.75)

    def _write_policy(self) -> PolicyFixture:
        return teams.write_policy(self.settings, " ".join(self.governors))

    def _submit_request(self) -> None:
        self.log.add(self.request, sign(self.request, self.label), self._date())

    def _submit(self, log: HybridLog, envelope: Envelope, label: str, said: ModelDecision) -> None:  # noqa: ARG002 - for subclasses
        """Log a decision that was signed with the key ``label``."""
        self._note(log.add(self.request, envelope, self._date()), said)

    def _publish(self) -> None:
        self._judge(self._bundle())

    def _has_rejection(self) -> bool:
        return bool(HIDING_ATTACKS.intersection(self.tricks)) or self.story.chance(0.2)

    def _draw_rejection(self) -> ModelDecision:
        return teams.draw_rejection(self.story, self.case)

    def _draw_governors(self) -> list[str]:
        labels = list(teams.PERSONS[: teams.ROOT_SEATS])
        if self.story.chance(0.05):
            labels = self.story.some(("alice", "alice/p256", "bob/phone", "builder"), 0.8) or ["mallory"]
        self.story.tell(f"the policy is signed by {in_words(labels)}")
        return labels

    def _draw_events(self) -> list[Event]:
        story = self.story
        events = list[Event](self.case.approvals)
        if self._has_rejection():
            events.append(self._draw_rejection())
        events += [EventKind.ABORT] * self._uses(Attack.ABORT) + [EventKind.NEW_POLICY] * self._uses(
            Attack.OUTLIVE, 0.7
        )
        story.shuffle(events)
        return story.some(events, 0.98)

    def _approve(self, said: ModelDecision) -> None:
        label = teams.draw_label(self.story, said.who, by_passkey=said.by_passkey)
        words = f"{label} approves in {in_words(said.roles)}; checks: {in_words(said.checks)}"
        if self._uses(Attack.FORGE, 0.3):
            self.log.add(self.request, self._forge(said, label, words), self._date())
            return
        self.story.tell(words)
        envelope = approval(label, self.request, self.now, " ".join(said.roles), " ".join(said.checks))
        self._submit(self.log, envelope, label, said)

    def _forge(self, said: ModelDecision, label: str, words: str) -> Envelope:
        how = self.story.choice(("of another request", "by another's key", "by a stranger", "badly signed"))
        self.story.tell(f"forged, {how}: {words}")
        by = {"by another's key": "erin" if said.who == "dan" else "dan", "of another request": label}
        about = replace(self.request, digest=FIRST_HEAD) if how == "of another request" else self.request
        roles = " ".join(said.roles)
        checks = " ".join(said.checks)
        envelope = approval(by.get(how, "mallory"), about, self.now, roles, checks, signer=said.who)
        if how == "badly signed":
            return replace(envelope, signatures=(replace(envelope.signatures[0], keyid=key(label).id),))
        return envelope

    def _obstruct(self, event: Event) -> None:
        is_forked = self._uses(Attack.FORK)
        log = self.log.fork() if is_forked else self.log
        chains = dict(self.log.ceremonies)
        if isinstance(event, ModelDecision):
            label = teams.draw_label(self.story, event.who, by_passkey=event.by_passkey)
            self.story.tell(f"{label} rejects in {in_words(event.roles)}")
            envelope = rejection(label, self.request, self.now, " ".join(event.roles))
            self._submit(log, envelope, label, event)
        elif event is EventKind.ABORT:
            self.story.tell("the coordinator aborts")
            self._note(log.write("abort", self._date(), self.request.digest), event)
        else:
            self.story.tell("the next policy is adopted")
            successor = finish_policy(self.governance.next(" ".join(self.governors)), self.governance.root)
            self._note(log.adopt(successor, self._date()), event)
            log.governance = self.governance
        self._show(log, 0.5 if is_forked else 1)
        if self._uses(Attack.BYPASS) or not isinstance(event, ModelDecision):
            log.ceremonies = chains

    def _log_again_without_obstacles(self, log: HybridLog) -> None:
        for entry in self._without_obstacles(log.ceremonies.pop(self.request.digest)):
            again = log.write(entry.type, self._date(), entry.ceremony, entry.body)
            self._note(again, self._event(entry))

    def _without_obstacles(self, entries: tuple[Entry, ...]) -> tuple[Entry, ...]:
        kept = []
        for entry in entries:
            event = self._event(entry)
            if not isinstance(event, ModelDecision) or event.approves:
                kept.append(entry)
        return tuple(kept)

    def _bundle(self) -> Bundle:
        entries = self.log.ceremonies[self.request.digest]
        proofs = self.log.proofs(entries[-1])
        if self._uses(Attack.SPLICE):
            aside = self.log.fork()
            self._log_again_without_obstacles(aside)
            entries = aside.ceremonies[self.request.digest]
            proofs = self.log.proofs(self.log.entries[0])
        if self._uses(Attack.CUT):
            entries = self._without_obstacles(entries)
        return Bundle(signed=self.governance.signed, entries=entries, proofs=proofs)

    def _show(self, log: HybridLog, probability: float = 1) -> None:
        for witness in self.story.some(self.witnesses, probability):
            has_cosigned = witness.check_and_cosign(log, self.now)
            self.story.tell(f"witness {witness.laptop} looks: {witness.error or 'cosigned'}")
            for index, entry in enumerate(log.entries if has_cosigned else ()):
                sighting = ModelCosignature(self._event(entry), dated=entry.at, at=self.now)
                self.sightings[witness.laptop].setdefault((index, entry.digest), sighting)

    def _judge(self, bundle: Bundle) -> None:
        story = self.story
        own_keys = {owner(governor) for governor in self.governors if not governor.endswith("/phone")}
        truth = GroundTruth(
            settings=self.settings,
            has_root_quorum=len(own_keys & self.settings.persons) >= teams.ROOT_SEATS,
            asked=self.asked,
            stolen=self.stolen,
            sightings={who: list(seen.values()) for who, seen in self.sightings.items()},
            bundled=[event for event in map(self._event, bundle.entries) if isinstance(event, ModelDecision)],
            is_fair=self._is_fair(),
        )

        right = GOOD, "widget", "1.0"
        wrong = (b"evil", "widget", "1.0"), (GOOD, "gadget", "1.0"), (GOOD, "widget", "1.1")
        content, product, version = has = right if story.chance(0.9) else story.choice(wrong)
        wish = ModelQuery(
            has == right, story.chance(0.8), at=self.now + story.choice((MINUTE, MINUTE, 4 * DAY))
        )
        inputs = VerificationInput(
            files=(ArtifactFile(path=ARTIFACT, sha256=subject(content=content).digest.sha256),),
            product=product,
            version=version,
            allow_break_glass=wish.allows_break_glass,
        )
        story.tell(
            f"on {wish.at:%F} a consumer{' who allows break-glass' * wish.allows_break_glass}"
            f" takes {content!r} for {product} {version}"
        )
        data = write_file(bundle)
        verdicts = collect_verdicts(
            story, lambda trust: verify(data, trust, inputs, status=None, at=wish.at), self.governance.trust()
        )
        self._consult_oracle(truth, wish, verdicts)

    def _is_fair(self) -> bool:
        return not self.tricks

    def _consult_oracle(self, truth: GroundTruth, wish: ModelQuery, verdicts: Verdicts) -> None:
        self.story.reach(
            *judge_witnesses(truth), *judge_verdict(truth, wish, is_accepted=verdicts.is_accepted)
        )

    def _uses(self, trick: Attack, probability: float = 1) -> bool:
        return trick in self.tricks and self.story.chance(probability)

    def _wait_for(self, trick: Attack) -> None:
        if self._uses(trick):
            self.now += self.story.choice((1, 6, 8, 21)) * DAY
            self.story.tell(f"it is {self.now:%F}")

    def _date(self) -> datetime:
        """Return the timestamp that the coordinator writes into an entry."""
        if self._uses(Attack.BACKDATE):
            return START - DAY * self.story.chance(0.03)
        return self.now + 2 * DAY * self._uses(Attack.POSTDATE)

    def _note(self, entry: Entry, event: Event) -> None:
        self.meaning[entry.digest] = event

    def _event(self, entry: Entry) -> Event:
        return self.meaning.get(entry.digest, EventKind.OTHER)
