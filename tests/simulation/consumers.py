# SPDX-License-Identifier: Apache-2.0
"""Simulates consumers who verify genuine and forged files of any age.

The attackers have the log key, all laptops that are no longer in use, and up to two other laptops.
"""

from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.status_file import VerifiedStatus, merge_statuses, open_status
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import VerificationInput, VerifiedRelease, verify
from tests.harness.documents import ARTIFACT, DAY, HOUR, PolicyFixture, request, subject
from tests.simulation.hybrid_keys import Forger, HybridLog, KeyMix, finish_policy
from tests.simulation.oracle.forged_lifetime import (
    judge_forgery_strength,
    judge_release_strength,
    judge_status_strength,
    usable_laptops,
)
from tests.simulation.oracle.history import (
    ROOT_SEATS,
    ApprovedAction,
    Consumer,
    Forgery,
    PolicyPeriod,
    Status,
)
from tests.simulation.oracle.org_lifetime import judge_forgery, judge_release, judge_status
from tests.simulation.oracle.signatures import Algorithm, Verdicts
from tests.simulation.org_lifetime import (
    RandomLifetime,
    Snapshot,
    numbers_of,
    root_of,
    staff,
    write_ceremony,
)
from tests.simulation.scenario import RandomScenario, in_words
from tests.simulation.verdicts import collect_verdicts

THIEVES: Final = ("mallory", "oscar", "trudy")


def play(story: RandomScenario) -> None:
    years = RandomLifetime(story)
    for _ in range(story.randint(8, 16)):
        years.step()
        told = len(story.lines)
        for _ in range(5):
            VerificationAttempt(years).play()
            del story.lines[told:]  # a visit changes nothing, so only one that fails belongs to the story


class VerificationAttempt:
    """One consumer's verification of one bundle, with up to two status files."""

    broken: Algorithm | None = None
    """The signature algorithm that the attackers can forge, if any."""

    def __init__(self, years: RandomLifetime) -> None:
        self.years = years
        self.story = years.story
        story = years.story
        eras = list(years.governance)
        self.stolen = sorted([*years.gone, *story.sample(sorted(years.era.team), story.choice((0, 1, 2, 2)))])
        self.consumer = consumer = Consumer(
            pinned=story.choice((eras[0], eras[0], story.choice(eras), eras[-1])),
            has_oldest_policy=story.chance(0.4),
            requires_status=story.chance(0.35),
            allows_break_glass=story.chance(0.85),
            at=years.now + story.choice((0, 0, 0, 0, 0, 0, 7, 8, 14, 30, 31, 400)) * DAY,
        )
        pinned = years.governance[consumer.pinned]
        self.trust = pinned.trust(
            status_required=consumer.requires_status,
            oldest_policy=pinned.policy.digest if consumer.has_oldest_policy else None,
        )
        self.opened: list[VerifiedStatus] = []
        story.tell(
            f"{consumer.at:%F %H:%M} a consumer pins root {consumer.pinned.root}"
            f"{f', and policy {consumer.pinned.number}' * consumer.has_oldest_policy}"
            f"{', requires a status' * consumer.requires_status}"
            f"{', allows break-glass' * consumer.allows_break_glass}; stolen: {in_words(self.stolen)}"
        )

    def play(self) -> None:
        releases = [action for action in self.years.records if not action.revokes]
        if releases and self.story.chance(0.65):
            self._ask_about_release(self.story.choice(self.story.choice((releases[-1:], releases))))
        else:
            self._ask_about_forgery()

    def _ask_about_release(self, act: ApprovedAction) -> None:
        self.story.tell(f"they have the bundle of act {act.number}")
        statuses = self._draw_statuses(act.era, [], forged=0.3)
        verdicts = self._verify(self.years.records[act].bundle, act.content or "")
        acts = list(self.years.records)
        self.story.reach(
            *judge_release(self.consumer, statuses, act, acts, is_accepted=verdicts.is_accepted),
            *judge_release_strength(self.consumer, statuses, act, verdicts),
        )

    def _impersonate(self, era: PolicyPeriod) -> tuple[list[str], Forger | None]:  # noqa: ARG002 - for subclasses
        """Return the members of a period whose signatures are forged, and the forger who signs for them."""
        return [], None

    def _ask_about_forgery(self) -> None:
        story = self.story
        forgery = self._draw_forgery()
        if forgery.has_own_policy:
            governance = self._forge_policy(forgery.era)
            signers = list(THIEVES)
            forger = None
        else:
            governance = self.years.governance[forgery.era]
            (victims, forger) = self._impersonate(forgery.era)
            signers = [*sorted(forgery.era.team.intersection(self.stolen)), *victims]
        at = min(self.consumer.at, forgery.era.expires - HOUR)
        written = HybridLog(governance, at)
        written.forger = forger
        asked = request(
            story.choice(signers or THIEVES),
            governance.policy,
            at,
            forgery.action,
            version="6.6",
            artifacts=(subject(content=b"evil"),),
        )
        invented = Outcome(commit=write_ceremony(written, asked, signers, at).digest)
        outcomes = [*self.years.outcomes(forgery.era.seen), invented]
        entry = written.state(outcomes, at)
        written.cosign(" ".join(signers), at)

        statuses = self._draw_statuses(forgery.era, [invented], forged=0.5)
        if forgery.has_own_status:
            self._open(written.status_file(entry, outcomes, at))
        verdicts = self._verify(written.bundle(asked), "evil")
        stolen = set(self.stolen)
        usable = usable_laptops(forgery.era, stolen, self.broken)
        story.reach(
            *judge_forgery(self.consumer, statuses, forgery, usable, is_accepted=verdicts.is_accepted),
            *judge_forgery_strength(self.consumer, statuses, forgery, stolen, verdicts),
        )

    def _draw_forgery(self) -> Forgery:
        """Forge a release, usually under the newest policy for which the attackers have enough laptops."""
        story = self.story
        eras = list(self.years.governance)
        usable = {period: usable_laptops(period, set(self.stolen), self.broken) for period in eras}
        best = max(reversed(eras), key=lambda period: min(ROOT_SEATS, len(period.team & usable[period])))
        has_own_policy = story.chance(0.35)
        forgery = Forgery(
            era=story.choice((best, best, story.choice(eras))),
            action=story.choice(("release", "release", "break-glass")),
            has_own_policy=has_own_policy,
            has_own_status=has_own_policy and story.chance(0.5),
        )
        story.tell(
            f"they have a {forgery.action} that thieves forged with the keys of policy {forgery.era.number}"
            f"{', under their own policy' * has_own_policy}{', with its status' * forgery.has_own_status}"
        )
        return forgery

    def _forge_policy(self, era: PolicyPeriod) -> PolicyFixture:
        former = self.years.governance[era]
        (victims, forger) = self._impersonate(era)
        hybrid = set() if self.years.keys is KeyMix.CLASSICAL else set(THIEVES)
        forged = former.next(
            " ".join([*self.stolen, *victims, *THIEVES]),
            root=root_of(THIEVES, hybrid) if self.story.chance(0.5) else None,
            history=self.years.governance[self.years.era].policy.lineage,  # it claims to be the newest
            revoked_keys=(),
            **staff(THIEVES, hybrid, 1, "log.thieves.example"),
        )
        return finish_policy(forged, former.root, forger)

    def _draw_statuses(self, era: PolicyPeriod, invented: list[Outcome], *, forged: float) -> list[Status]:
        """Choose genuine or forged status files, and return those that pass verification."""
        statuses = []
        for _ in range(self.story.choice((0, 1, 1, 1, 2, 2))):
            snapshot = self._draw_snapshot(era)
            is_forged = self.story.chance(forged)
            status, data = (
                self._forge_status(snapshot, invented) if is_forged else self._true_status(snapshot)
            )
            self.story.tell(f"  of policy {status.era.number}, as of {status.as_of:%F %H:%M}")
            is_opened = self._open(data)
            self.story.reach(*judge_status(self.consumer, status, is_opened=is_opened))
            if is_opened:
                statuses.append(status)
                is_post_quantum = self.opened[-1].is_post_quantum
                self.story.reach(
                    *judge_status_strength(self.consumer, status, is_post_quantum=is_post_quantum)
                )
        return statuses

    def _open(self, status_file: bytes) -> bool:
        try:
            self.opened.append(open_status(status_file, self.trust))
        except QuorumsealError as error:
            self.story.tell(f"  it is passed over: {error.code}")
            return False
        return True

    def _true_status(self, snapshot: Snapshot) -> tuple[Status, bytes]:
        """Return a genuine status file, as published or signed again today with the later revocations."""
        story = self.story
        records = self.years.records
        written = snapshot.log.fork()
        signed_at = story.choice((snapshot.entry.at, self.consumer.at))
        since = [
            act for act in records if act.era is snapshot.era and snapshot.entry.at < act.at <= signed_at
        ]
        recent = story.some([act for act in since if act.revokes], 0.7)
        written.ceremonies |= {records[act].request.digest: records[act].entries for act in recent}
        written.by = "mirror" if story.chance(0.04) else "log"
        story.tell(
            f"they have a true status, signed by the {written.by} on {signed_at:%F};"
            f" recent: {numbers_of(recent)}"
        )
        has_log_key = written.by == "log"
        status = Status(
            snapshot.era,
            snapshot.entry.at,
            signed_at,
            snapshot.listed,
            tuple(recent),
            has_log_key,
            cosigners=snapshot.cosigners,
        )
        outcomes = self.years.outcomes(snapshot.listed)
        requests = [records[act].request for act in recent]
        return status, written.status_file(snapshot.entry, outcomes, signed_at, recent=requests)

    def _forge_status(self, snapshot: Snapshot, invented: list[Outcome]) -> tuple[Status, bytes]:
        """Forge a status file that omits revocations and invents outcomes, with a real or forged entry."""
        story = self.story
        written = snapshot.log.fork()
        at = self.consumer.at
        spared = snapshot.era.seen if story.chance(0.7) else ()
        kept = [act for act in snapshot.listed if act in spared or not act.revokes or story.chance(0.2)]
        outcomes = self.years.outcomes(kept)
        place = story.choice((len(kept), len(kept), story.randint(0, len(kept))))
        outcomes[place:place] = invented
        story.tell(
            f"they have a forged status with the acts {numbers_of(kept)}"
            f"{f', and the forgery at place {place}' * bool(invented)}"
        )
        entry = snapshot.entry
        cosigners = frozenset[str]()
        forgers = frozenset[str]()
        if outcomes == self.years.outcomes(snapshot.listed) or story.chance(0.8):
            entry = written.state(outcomes, at)
            cosigners = frozenset(self.stolen)
            forgers = usable_laptops(snapshot.era, cosigners, self.broken)
            victims, written.forger = self._impersonate(snapshot.era)
            written.cosign(" ".join([*self.stolen, *victims]), at)
        listed = (*kept[:place], *[None] * len(invented), *kept[place:])
        status = Status(snapshot.era, entry.at, at, listed, forgers=forgers, cosigners=cosigners)
        return status, written.status_file(entry, outcomes, at)

    def _verify(self, bundle: bytes, content: str) -> Verdicts:
        inputs = VerificationInput(
            files=(ArtifactFile(path=ARTIFACT, sha256=subject(content=content.encode()).digest.sha256),),
            allow_break_glass=self.consumer.allows_break_glass,
        )

        def verify_with(trust: TrustFile) -> VerifiedRelease:
            status = merge_statuses(self.opened) if self.opened else None
            return verify(bundle, trust, inputs, status=status, at=self.consumer.at)

        return collect_verdicts(self.story, verify_with, self.trust)

    def _draw_snapshot(self, era: PolicyPeriod) -> Snapshot:
        """Choose one of the latest snapshots, one from this policy or the next two, or any snapshot."""
        snapshots = self.years.snapshots
        near = [snapshot for snapshot in snapshots if 0 <= snapshot.era.number - era.number <= 2]
        return self.story.choice(self.story.choice((snapshots[-1:], snapshots[-2:], near, near, snapshots)))
