# SPDX-License-Identifier: Apache-2.0
"""Simulates a request whose hostile coordinator has also broken one signature algorithm.

The attacker keeps all the tricks of ``ceremonies``. The organization is either all hybrid or mixed.
"""

from datetime import datetime
from enum import StrEnum
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.signers import Signer
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.documents import START, PolicyFixture, sign
from tests.harness.keys import owner
from tests.simulation import teams
from tests.simulation.ceremonies import HIDING_ATTACKS, Attack, HostileCeremony
from tests.simulation.hybrid_keys import (
    Forger,
    HybridLog,
    KeyMix,
    Substitute,
    finish_policy,
    hybrid_log,
    hybrid_signers,
)
from tests.simulation.oracle.approval import ModelDecision
from tests.simulation.oracle.ceremony import GroundTruth, ModelQuery
from tests.simulation.oracle.forged_ceremony import SignatureFacts, SignedDecision, judge_forged_ceremony
from tests.simulation.oracle.signatures import Algorithm, ModelSignature, Verdicts
from tests.simulation.scenario import RandomScenario, in_words


class Forgery(StrEnum):
    POLICY = "forges an administrator's signature"
    REQUEST = "forges the request"
    APPROVAL = "forges an approval"
    REJECTION = "forges a rejection, or damages a real one"
    HIDDEN_VETO = "forges cosignatures to hide a rejection"
    BACKDATED_COSIGNATURE = "backdates late cosignatures"


_OF_WITNESSES: Final = {Forgery.HIDDEN_VETO, Forgery.BACKDATED_COSIGNATURE}


def play(story: RandomScenario, algorithm: Algorithm, keys: KeyMix) -> None:
    ForgedCeremony(story, algorithm, keys).play()


class ForgedCeremony(HostileCeremony):
    """One simulated request. Most have one weak point, because a second one could hide a bug."""

    def __init__(self, story: RandomScenario, algorithm: Algorithm, keys: KeyMix) -> None:
        self.forger = Forger(algorithm=algorithm, substitute=story.in_turn(list(Substitute)))
        # Seven choices and six substitutes give every combination in 42 consecutive seeds.
        self.forgeries: list[Forgery] = story.in_turn([[], *([forgery] for forgery in Forgery)])
        if self.forgeries and story.chance(0.15):
            self.forgeries.append(story.choice(list(Forgery)))
        self.is_mixed = keys is not KeyMix.HYBRID
        self.has_passkeys = self.is_mixed and story.chance(0.25)
        self.forged_cosignatures: list[ModelSignature] = []
        story.tell(*(f"a forger of {algorithm} {forgery}" for forgery in self.forgeries))
        story.tell(*[f"it {self.forger.substitute}"] * bool(self.forgeries))
        story.reach(*self.forgeries)
        story.reach(*[self.forger.substitute] * bool(self.forgeries))
        super().__init__(story)

    def _draw_tricks(self) -> list[Attack]:
        tricks = super()._draw_tricks() if self.story.chance(0.2) else []
        if Forgery.HIDDEN_VETO in self.forgeries:
            tricks.append(self.story.choice((Attack.BYPASS, Attack.REOPEN)))
        if Forgery.BACKDATED_COSIGNATURE in self.forgeries:
            tricks.append(Attack.WITHHOLD)
        return tricks

    def _draw_case(self, dated: datetime) -> teams.RandomCeremony:
        # Only a release can reach a consumer, which is where forged cosignatures matter.
        other_actions = 0 if _OF_WITNESSES.intersection(self.forgeries) else 0.3
        while True:
            case = teams.draw_case(self.story, dated, flaws=0.05, has_passkeys=self.has_passkeys)
            if case.settings.action == "release" or self.story.chance(other_actions):
                return case if self.story.chance(0.25) else replace(case, stolen=frozenset())

    def _draw_classical_keys(self) -> None:
        """Choose the classical keys. Usually, these are the keys that the forger is going to attack."""
        story = self.story
        witnesses = self.settings.witnesses
        weak = set(self.forgeries) if story.chance(0.7) else set()
        if not weak:
            weak = {story.choice(list(Forgery))}
        weak = weak if self.is_mixed else set()
        self.victim = self.case.approvals[0].who
        self.classical_administrators = {owner(self.governors[0])} if Forgery.POLICY in weak else set()
        self.classical_signers = {self.asked.who} if Forgery.REQUEST in weak else set()
        if Forgery.APPROVAL in weak:
            self.classical_signers.add(self.victim)
        if Forgery.REJECTION in weak:
            self.classical_signers.update(story.some(teams.SIGNERS, 0.7))
        self.classical_witnesses = set(
            story.sample(witnesses, story.choice((1, 2, 2))) if weak & _OF_WITNESSES else ()
        )
        story.tell(
            f"classical administrators: {in_words(self.classical_administrators)};"
            f" signers: {in_words(self.classical_signers)}; witnesses: {in_words(self.classical_witnesses)}"
        )

    def _write_policy(self) -> PolicyFixture:
        self._draw_classical_keys()
        if self.story.chance(0.15):
            self.governors.append("carol")
            self.story.tell("carol signs the policy too")
        classical = super()._write_policy()
        root = replace(
            classical.root, signers=self._list(classical.root.signers, self.classical_administrators)
        )
        has_hybrid_log_key = not self.is_mixed or self.story.chance(0.5)
        hybrid = {*self.settings.witnesses, *["log"] * has_hybrid_log_key} - self.classical_witnesses
        policy = replace(
            classical.policy,
            signers=self._list(classical.policy.signers, self.classical_signers),
            log=hybrid_log(classical.policy.log, hybrid),
        )
        self.forged_governors = self.governors[:1] if Forgery.POLICY in self.forgeries else []
        fixture = PolicyFixture.create_first(root, policy, " ".join(self.governors))
        return finish_policy(fixture, fixture.root, self.forger.impersonating(self.forged_governors))

    def _list(self, signers: tuple[Signer, ...], classical: set[str]) -> tuple[Signer, ...]:
        if not self.has_passkeys:
            signers = tuple(
                replace(signer, keys=tuple(key for key in signer.keys if not key.is_passkey))
                for signer in signers
            )
        return hybrid_signers(signers, set(teams.SIGNERS) - classical)

    def _submit_request(self) -> None:
        is_forged = Forgery.REQUEST in self.forgeries
        self.request_signature = self._signature(self.label, self.classical_signers, is_forged=is_forged)
        self.log.forger = self.forger.impersonating([self.label] * is_forged)
        self.log.add(self.request, sign(self.request, self.label), self._date())
        self.log.forger = None

    def _draw_rejection(self) -> ModelDecision:
        return teams.draw_rejection(self.story, self.case, has_passkeys=self.has_passkeys)

    def _has_rejection(self) -> bool:
        return Forgery.REJECTION in self.forgeries or bool(HIDING_ATTACKS.intersection(self.tricks))

    def _submit(self, log: HybridLog, envelope: Envelope, label: str, said: ModelDecision) -> None:
        is_forged = Forgery.REJECTION in self.forgeries
        if said.approves:
            is_forged = Forgery.APPROVAL in self.forgeries and said.who == self.victim
        self.story.tell(*["  the forger made that signature"] * is_forged)
        signature = self._signature(label, self.classical_signers, is_forged=is_forged)
        log.forger = self.forger.impersonating([label] * is_forged)
        super()._submit(log, envelope, label, SignedDecision(**vars(said), signature=signature))
        log.forger = None

    def _wait_for(self, trick: Attack) -> None:
        if trick is Attack.WITHHOLD and Forgery.BACKDATED_COSIGNATURE in self.forgeries:
            self.now = max(self.now, self.asked.expires)
            self.story.tell(f"the request expires, and it is {self.now:%F}")
        else:
            super()._wait_for(trick)

    def _publish(self) -> None:
        """Publish the bundle. Cosignatures come last, so the forger can try every substitute on them."""
        if not _OF_WITNESSES.intersection(self.forgeries):
            super()._publish()
            return
        victims = [witness.laptop for witness in self.witnesses]
        if self.story.chance(0.8):  # One invalid line would spoil the forgeries that can succeed.
            victims = [who for who in victims if who in self.classical_witnesses] or victims
        self.forged_cosignatures = [
            self._signature(who, self.classical_witnesses, is_forged=True) for who in victims
        ]
        log = self.log
        forger = self.forger.impersonating(f"{who}/witness" for who in victims)
        for substitute in Substitute:
            self.story.tell(f"the forger cosigns as {in_words(victims)}, dated {START:%F}, and {substitute}")
            self.log = log.fork()
            self.log.forger = replace(forger, substitute=substitute)
            self.log.cosign(" ".join(victims), START)
            super()._publish()

    def _signature(self, label: str, classical: set[str], *, is_forged: bool) -> ModelSignature:
        is_hybrid = owner(label) not in classical and not label.endswith("/phone")
        return ModelSignature(owner(label), is_hybrid, self.forger.algorithm if is_forged else None)

    def _is_fair(self) -> bool:
        return super()._is_fair() and not self.forgeries

    def _consult_oracle(self, truth: GroundTruth, wish: ModelQuery, verdicts: Verdicts) -> None:
        facts = SignatureFacts(
            root_seats=teams.ROOT_SEATS,
            policy=[
                self._signature(
                    label, self.classical_administrators, is_forged=label in self.forged_governors
                )
                for label in self.governors
                if owner(label) in self.settings.persons and not label.endswith("/phone")
            ],
            request=self.request_signature,
            hybrid_witnesses=frozenset(self.settings.witnesses) - self.classical_witnesses,
            forged_cosignatures=self.forged_cosignatures,
        )
        self.story.reach(*judge_forged_ceremony(truth, facts, wish, verdicts))
