# SPDX-License-Identifier: Apache-2.0
"""Simulates consumers of a team with hybrid keys, whose attackers have also broken one signature algorithm.

The attackers try everything that they try in ``consumers``, and forge the signatures of the laptops that they
have not stolen. They also tamper with status files, and offer their own root to ``trust update``.
"""

from pathlib import Path
from tempfile import TemporaryDirectory

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from quorumseal.verification.trust_update_command import update_trust
from tests.harness.documents import request
from tests.simulation.consumers import THIEVES, VerificationAttempt
from tests.simulation.hybrid_keys import Forger, HybridLog, KeyMix, Substitute
from tests.simulation.oracle.forged_lifetime import judge_tampered_status, judge_trust_update
from tests.simulation.oracle.history import SEATS, PolicyPeriod
from tests.simulation.oracle.signatures import Algorithm
from tests.simulation.org_lifetime import RandomLifetime, write_ceremony
from tests.simulation.scenario import RandomScenario, in_words


def play(story: RandomScenario, algorithm: Algorithm, keys: KeyMix) -> None:
    years = RandomLifetime(story, keys)
    for _ in range(story.randint(6, 10)):
        years.step()
        told = len(story.lines)
        for _ in range(6):
            ForgerAttempt(years, algorithm).play()
            del story.lines[told:]  # An attempt changes nothing, so only one that fails belongs to the story.


class ForgerAttempt(VerificationAttempt):
    """One consumer's verification or trust update, under attack by a forger."""

    def __init__(self, years: RandomLifetime, algorithm: Algorithm) -> None:
        super().__init__(years)
        self.broken = self.algorithm = algorithm
        self.substitute = self.story.choice(list(Substitute))
        self.is_selective = self.story.chance(0.7)
        if self.story.chance(0.6):
            self.stolen = []
            self.story.tell("those laptops were wiped in time")
        self.story.tell(f"a forger of {algorithm} {self.substitute}")

    def play(self) -> None:
        self.story.choices((super().play, self._tamper_with_status, self._offer_policy), (8, 1, 1))[0]()

    def _impersonate(self, era: PolicyPeriod) -> tuple[list[str], Forger]:
        victims = era.team.difference(self.stolen)
        if self.is_selective:  # One invalid signature can spoil the forgeries that would succeed.
            victims = victims - era.hybrid or victims
        self.story.tell(f"  the forger signs as {in_words(victims)}")
        labels = frozenset(label for who in victims for label in (who, f"{who}/witness"))
        return sorted(victims), Forger(algorithm=self.algorithm, substitute=self.substitute, victims=labels)

    def _tamper_with_status(self) -> None:
        """Sign a true status without the log's key, or add a forged hold to its recent ceremonies."""
        story = self.story
        snapshot = self.years.snapshots[-1]
        era = snapshot.era
        written = snapshot.log.fork()
        at = self.years.now
        has_log_key = adds_hold = story.chance(0.5)
        story.tell(f"they have the latest status, with a forged {'hold' if adds_hold else 'signature'}")
        victims, written.forger = self._impersonate(era)
        recent = []
        if adds_hold:
            signers = [*sorted(era.team.intersection(self.stolen)), *victims][: SEATS["hold"]]
            recent.append(request(signers[0], written.governance.policy, at, "hold"))
            write_ceremony(written, recent[0], signers, at)
        else:
            written.forger = written.forger.impersonating(["log"])
        if self._open(
            written.status_file(snapshot.entry, self.years.outcomes(snapshot.listed), at, recent=recent)
        ):
            story.reach(
                *judge_tampered_status(
                    era, set(self.stolen), self.algorithm, has_log_key=has_log_key, adds_hold=adds_hold
                )
            )
        else:
            story.reach("a tampered status is refused")

    def _offer_policy(self) -> None:
        """Offer a fresh status under the attacker's own policy to ``trust update``."""
        story = self.story
        at = self.years.now
        era = story.choice((self.consumer.pinned, self.years.era))
        story.tell(f"they update their trust file to a policy that was forged under root {era.root}")
        written = HybridLog(self._forge_policy(era), at)
        outcomes = self.years.outcomes(era.seen)
        entry = written.state(outcomes, at)
        written.cosign(THIEVES[0], at)
        status = written.status_file(entry, outcomes, at)
        for is_required in (False, True):
            with TemporaryDirectory() as directory:
                trust_path = Path(directory, "trust.json")
                status_path = Path(directory, "status.json")
                trust_path.write_bytes(write_file(replace(self.trust, post_quantum_required=is_required)))
                status_path.write_bytes(status)
                try:
                    update_trust(str(trust_path), str(status_path), at=at)
                except UserFacingError as error:
                    story.reach(f"trust update: {error.code}")
                    continue
            story.tell(f"the update succeeds {'with' if is_required else 'without'} post_quantum_required")
            story.reach(
                *judge_trust_update(
                    self.consumer, era, set(self.stolen), self.algorithm, requires_post_quantum=is_required
                )
            )
