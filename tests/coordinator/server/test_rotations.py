# SPDX-License-Identifier: Apache-2.0
"""Keys rotate and people leave on a real log, and a consumer needs nothing but version 1 to follow it."""

from contextlib import closing
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from coordinator.errors import LogKeyError
from coordinator.log.policies import LogKeys, write_first_policy
from coordinator.recovery.rebuilt_log import rebuild_log
from coordinator.storage import Storage
from coordinator.writer.commands import LogDeclaration, MoveCeremony, OpenCeremony
from coordinator.writer.intake import Intake
from quorumseal.proofs.log.merkle import hash_text
from quorumseal.proofs.log.note import Checkpoint, open_checkpoint, sign_checkpoint
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import CeremonyError
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.ceremony.commands import RecordDecision
from quorumseal.rules.entries.entries import read_entry, read_policy_entry
from quorumseal.rules.policy_change.succession import renew_policy
from quorumseal.rules.statements.declarations import KeyRevocation, RevocationReason
from quorumseal.rules.statements.signed import authenticate
from quorumseal.rules.statements.statements import PolicyReference, SeenCheckpoint
from quorumseal.value import replace
from quorumseal.verifier.bundle import Bundle, read_bundle, write_bundle
from quorumseal.verifier.policy_chain import Trust
from quorumseal.verifier.status_file import Status, parse_status, write_status
from quorumseal.verifier.validity import VerifyOptions
from quorumseal.verifier.verification import VerifiedRelease, verify
from tests.stage.burning import revocation
from tests.stage.changing import policy_decision, policy_request
from tests.stage.forging import verdict
from tests.stage.organisation import ARTIFACT, Organisation, ceremony_number, key_of
from tests.stage.refusing import refuses
from tests.stage.rotating import Rotating
from tests.stage.simulated_log import SimulatedLog
from tests.stage.workshop import Desk, Workshop

ONE = Rotating(founders=("alice", "carol"))
SECOND_LOG_KEY = key_of("the second log key")
TRUST = Trust(organisation=ONE.name, policy=ONE.policy.digest, minimum_version=1)
ARTIFACTS = {"widget.tar.gz": digest_of(ARTIFACT)}
QUORUM = ("alice", "bob", "carol", "rita")
DECIDING = ("alice", "carol", "bob", "rita")
DAY = timedelta(days=1)


@dataclass
class Story:
    """An organisation's log, and the version of its policy that is in force."""

    workshop: Workshop
    desk: Desk
    acme: Rotating = ONE
    number: int = 0

    @property
    def now(self) -> datetime:
        return self.workshop.time.now

    def seen(self) -> SeenCheckpoint:
        """Return the log's head, as an agent that verified it names it."""
        head = self.desk.storage.log.head()
        return SeenCheckpoint(size=head.size, root=hash_text(head.root))

    def start(self, version: str, acme: Rotating | None = None) -> OpenCeremony:
        """Ask for a release."""
        acme, self.number = acme or self.acme, self.number + 1
        request = acme.request(number=self.number, version=version, at=self.now)
        start = OpenCeremony(policy=acme.policy, request=acme.sign_request(request))
        self.desk.written(start)
        return start

    def approve(self, start: OpenCeremony, *people: str, acme: Rotating | None = None) -> None:
        """Approve a release, each with the key that they hold in a version."""
        acme = acme or self.acme
        for person in people:
            decision = acme.decision(person, start.request, at=self.now, seen=self.seen())
            record = RecordDecision(acme.sign_decision(decision))
            self.desk.written(MoveCeremony(ceremony=start.request.statement.ceremony, command=record))

    def release(self, version: str, *people: str) -> bytes:
        """Release something; return its bundle."""
        start = self.start(version)
        self.approve(start, *people or QUORUM)
        return self.bundle(start)

    def bundle(self, start: OpenCeremony) -> bytes:
        return self.desk.reader.bundle(start.request.statement.ceremony)

    def propose(self, new: Rotating) -> OpenCeremony:
        """Ask for a change."""
        self.number += 1
        request = policy_request(self.acme, new, number=self.number, at=self.now)
        request = replace(request, context=replace(request.context, checkpoint=self.seen()))
        signed = self.acme.sign_request(request)
        start = OpenCeremony(policy=self.acme.policy, request=signed, proposed=new.policy.payload)
        self.desk.written(start)
        return start

    def change(self, new: Rotating) -> None:
        """Bring a change to its end; alice and carol are enough where it weakens no rule."""
        start = self.propose(new)
        for person in DECIDING:
            if self.desk.policies.newest.digest == new.policy.digest:
                break
            record = RecordDecision(policy_decision(self.acme, person, start.request, at=self.now))
            self.desk.written(MoveCeremony(ceremony=start.request.statement.ceremony, command=record))
        assert self.desk.policies.newest.digest == new.policy.digest
        self.acme = new
        self.workshop.time.pass_by(timedelta(minutes=5))


def accepted(bundle: bytes, minimum: Rotating = ONE, terms: VerifyOptions | None = None) -> VerifiedRelease:
    return verify(bundle, TRUST.raised_to(minimum.policy), ARTIFACTS, options=terms)


def judged(bundle: bytes, minimum: Rotating = ONE, terms: VerifyOptions | None = None) -> str:
    return verdict(lambda: accepted(bundle, minimum, terms))


@pytest.fixture
def organisation() -> Organisation:
    return ONE


@pytest.fixture
def story(workshop: Workshop) -> Story:
    return Story(workshop, workshop.desk(log_keys=[SECOND_LOG_KEY]))


@pytest.mark.slow
def test_a_consumer_of_version_1_follows_three_changes_two_rotations_and_a_departure(story: Story) -> None:
    """And refuses what the departed keys make, once the trust file was updated."""
    before = story.release("1.0")
    story.change(ONE.rotated("alice", at=story.now))
    story.change(story.acme.with_log_key(SECOND_LOG_KEY, story.seen()))
    story.change(story.acme.left_by("erin", at=story.now, engineering="dan"))
    assert (story.acme.version, "erin" in story.acme.policy.policy.signers) == (4, False)

    after = story.release("2.0")
    verified = accepted(after)
    assert (verified.policy.policy.version, verified.validity) == (4, "approved")
    assert verified.seats["engineering"] == ("alice", "bob")
    note = read_bundle(after).parts[0].checkpoint
    assert open_checkpoint(note, ONE.origin, [SECOND_LOG_KEY.public]) == verified.checkpoint
    assert accepted(after, minimum=story.acme).policy == verified.policy

    forged = forged_by_the_departed()
    chain = read_bundle(after).policies
    with_the_chain = write_bundle(Bundle(policies=chain, parts=read_bundle(forged).parts))
    for bundle in (before, forged, with_the_chain):
        assert judged(bundle, minimum=story.acme) == "policy_chain.below_minimum"
    assert judged(forged) == "accepted", "who never updates a trust file goes by the first people for ever"


def forged_by_the_departed() -> bytes:
    """Return what old keys of people, and the old key of the log, still make together elsewhere."""
    log = SimulatedLog(ONE)
    _, entries = ONE.run("alice", "erin", "carol", "rita")
    log.append(entries)
    return log.bundle(entries)


@pytest.mark.slow
def test_two_rotations_in_a_row_leave_the_newest_key_the_one_that_signs(story: Story) -> None:
    first = ONE.rotated("alice", at=story.now)
    story.change(first)
    story.change(first.rotated("alice", at=story.now))
    third = accepted(story.release("1.0"))
    assert third.ceremony.decisions["alice"].key.key == story.acme.key("alice").public
    start = story.start("1.1")
    story.approve(start, "alice", acme=replace(story.acme, held=first.held))  # within the overlap
    story.workshop.time.pass_by(15 * DAY)
    late = story.start("1.2")
    with pytest.raises(CeremonyError) as refused:
        story.approve(late, "alice", acme=replace(story.acme, held=first.held))
    assert refused.value.code == "key.not_valid"


def test_an_open_ceremony_goes_by_the_old_key_while_a_key_rotates(story: Story) -> None:
    start = story.start("1.0")
    story.change(ONE.rotated("alice", at=story.now))
    early = ONE.seal(ONE.decision("alice", start.request, at=story.now), key=story.acme.key("alice"))
    assert verdict(lambda: authenticate(early, ONE.policy)) == "statement.signature"
    story.approve(start, *QUORUM, acme=ONE)
    assert accepted(story.bundle(start)).policy.policy.version == 1


def test_two_who_govern_do_not_replace_all_keys_of_a_role(story: Story) -> None:
    """Their own quorum agrees, or is silent for three days."""
    new = ONE
    for person in ("alice", "bob", "erin"):
        new = new.rotated(person, at=story.now)
    policy = new.policy.policy
    signers = {name: replace(signer, keys=signer.keys[-1:]) for name, signer in policy.signers.items()}
    cut = ONE.follow(replace(policy, signers=signers, version=2, previous=ONE.policy.digest), **new.held)
    start = story.propose(cut)
    for person in ("alice", "carol"):
        record = RecordDecision(policy_decision(ONE, person, start.request, at=story.now))
        story.desk.written(MoveCeremony(ceremony=start.request.statement.ceremony, command=record))
    assert story.desk.policies.newest.digest == ONE.policy.digest


# Three years


def renewed(story: Story) -> None:
    story.change(story.acme.follow(renew_policy(story.acme.policy, at=story.now)))


@pytest.mark.deep
def test_three_years_with_a_month_of_absence_and_a_renewal_that_was_missed(
    story: Story, monkeypatch: pytest.MonkeyPatch
) -> None:
    founded, bundles, refused = story.now, list[bytes](), dict[int, str]()
    without_bob = ("alice", "erin", "carol", "rita")

    def on(day: int) -> None:
        story.workshop.time.pass_by(founded + day * DAY - story.now)

    def release(day: int, *people: str) -> None:
        on(day)
        try:
            bundles.append(story.release(f"1.{day}", *people))
        except CeremonyError as refusal:
            refused[day] = refusal.code

    for day in (10, 100, 190, 280):
        release(day)
    on(330)  # warned since day 305
    renewed(story)
    release(370)
    release(460, *without_bob)  # who is away for a month
    release(550)
    release(690, *without_bob)  # it could go on past the end, day 696
    release(700)
    on(740)  # noticed six weeks later
    renewed(story)
    for day in (741, 830, 920, 1010):
        release(day)
    on(1080)
    renewed(story)
    release(1110)

    assert refused == {700: "key.not_valid"}
    versions = [accepted(bundle).policy.policy.version for bundle in bundles]
    assert versions == [1] * 4 + [2] * 4 + [3] * 4 + [4]

    for rule in (
        "quorumseal.rules.ceremony.opening._check_times",
        "quorumseal.rules.ceremony.opening.check_key",
        "quorumseal.rules.ceremony.checks.check_key",
    ):
        monkeypatch.setattr(rule, lambda *_, **__: None)
    log, late = SimulatedLog(ONE), founded + 400 * DAY
    _, entries = ONE.run(*QUORUM, request=ONE.sign_request(ONE.request(at=late)), at=late)
    log.append(entries)
    forged = log.bundle(entries)
    assert judged(forged) == "accepted", "by those who forget the rule"
    monkeypatch.undo()
    assert judged(forged) == "key.not_valid"


# The log's key


def rotated(story: Story) -> Rotating:
    new = story.acme.with_log_key(SECOND_LOG_KEY, story.seen())
    story.change(new)
    return new


def signed_by(note: bytes, key: PrivateKey) -> bool:
    return verdict(lambda: open_checkpoint(note, ONE.origin, [key.public])) == "accepted"


def signers_of(story: Story) -> dict[int, str]:
    """Return which of the two keys signed each checkpoint."""
    keys = {"first": ONE.log_key, "second": SECOND_LOG_KEY}
    log = story.desk.storage.log
    rows = [row for size in range(1, log.size() + 1) if (row := log.checkpoint(size))]
    return {row.size: name for row in rows for name, key in keys.items() if signed_by(row.note, key)}


@pytest.mark.slow
def test_the_new_log_key_signs_from_the_entry_on_that_brings_it(story: Story) -> None:
    story.release("1.0")
    rotated(story)
    story.release("2.0")
    adopted = [i for i, kind in enumerate(story.desk.types()) if kind == "policy"][1]
    assert story.acme.policy.policy.log.keys[1].from_size < adopted
    for size, name in signers_of(story).items():
        assert name == ("first" if size <= adopted else "second"), size


def test_a_log_that_is_rebuilt_across_a_rotation_needs_the_old_key(story: Story, tmp_path: Path) -> None:
    rotated(story)
    log, backup = story.desk.storage.log, f"sqlite:///{tmp_path / 'backup.db'}"
    rows = log.entries(1, log.size())
    first = read_entry(log.entries(0, 1)[0].payload)  # other tests have other founders sign this policy
    write_first_policy(backup, ONE.log_key, read_policy_entry(first), at=first.at)
    with closing(Storage(backup)) as storage:
        head = storage.log.head()
        rebuilt = rebuild_log(storage, LogKeys(ONE.log_key, SECOND_LOG_KEY), head, rows, destinations=())
        assert [*rebuilt.append.checkpoints[-2:]] == [
            log.checkpoint(log.size() - 1),
            log.checkpoint(log.size()),
        ]
        with pytest.raises(LogKeyError):
            rebuild_log(storage, LogKeys(SECOND_LOG_KEY), head, rows, destinations=())


def test_a_ceremony_that_ends_after_the_log_key_rotated_brings_the_version_that_says_so(story: Story) -> None:
    start = story.start("1.0")
    story.approve(start, "alice", acme=ONE)
    rotated(story)
    story.approve(start, *QUORUM[1:], acme=ONE)
    bundle = story.bundle(start)
    assert accepted(bundle).policy.policy.version == 1
    assert len(read_bundle(bundle).policies) == 2
    alone = Bundle(policies=read_bundle(bundle).policies[:1], parts=read_bundle(bundle).parts)
    assert judged(write_bundle(alone)) == "log.note_signature"


@pytest.mark.slow
def test_the_old_log_key_proves_nothing_under_the_new_version_nor_the_new_one_what_was_before(
    story: Story,
) -> None:
    before = story.release("1.0")
    story.release("1.1")
    rotated(story)
    after = story.release("2.0")
    for bundle, key in ((after, ONE.log_key), (before, SECOND_LOG_KEY)):
        parsed = read_bundle(bundle)
        (part,) = parsed.parts
        note = sign_checkpoint(accepted(bundle).checkpoint, key)  # type: ignore[arg-type] # it is logged
        forged = Bundle(policies=read_bundle(after).policies, parts=(replace(part, checkpoint=note),))
        assert judged(write_bundle(forged)) == "log.note_signature"


def test_a_coordinator_without_the_new_key_stops_writing_and_does_not_start_again(story: Story) -> None:
    behind = story.workshop.desk()
    rotated(story)
    with pytest.raises(LogKeyError):
        behind.written(OpenCeremony(policy=story.acme.policy, request=story.acme.sign_request()))
    with pytest.raises(LogKeyError):
        story.workshop.desk()


def test_a_policy_with_an_unknown_log_key_or_another_past_is_refused(story: Story) -> None:
    story.release("1.0")
    seen = story.seen()
    untrue = replace(seen, root=digest_of(b"?"))
    wrong: list[tuple[Rotating, SeenCheckpoint, str]] = [
        (ONE.with_log_key(key_of("a third log key"), seen), seen, "coordinator.log_key"),
        (ONE.with_log_key(SECOND_LOG_KEY, untrue), seen, "policy.log_succession"),
        (ONE.with_log_key(SECOND_LOG_KEY, untrue), untrue, "statement.checkpoint"),
        (ONE.with_log_key(SECOND_LOG_KEY, replace(seen, size=2)), seen, "statement.checkpoint"),
    ]
    keys = LogKeys(ONE.log_key, SECOND_LOG_KEY)
    intake = Intake(story.desk.storage, story.desk.policies, keys, now=lambda: story.now)
    for new, named, refusal in wrong:
        request = policy_request(ONE, new, number=9, at=story.now)
        request = replace(request, context=replace(request.context, checkpoint=named))
        with refuses(refusal):
            intake.read_request(ONE.seal(request), (), new.policy.payload, "alice")


def test_a_thief_of_the_old_log_key_cannot_stop_the_coordinator(story: Story) -> None:
    before = story.desk.reader.newest_checkpoint().note
    story.change(story.acme.with_log_key(SECOND_LOG_KEY, story.seen()))
    for size in (1, 999):
        forged = sign_checkpoint(Checkpoint(ONE.origin, size, b"\7" * 32), ONE.log_key)
        assert story.desk.high_water.check_checkpoint(forged, shown_by="mallory") is None
    assert story.desk.high_water.check_checkpoint(before, shown_by="alice") is not None, "the log has it"
    story.start("2.0")
    story.desk.high_water.check_checkpoint(
        sign_checkpoint(Checkpoint(ONE.origin, 999, b"\7" * 32), SECOND_LOG_KEY), shown_by="alice"
    )
    assert story.desk.high_water.refusal is not None


def test_a_status_file_of_the_new_key_brings_the_chain_that_names_it(story: Story) -> None:
    before = story.release("1.0")
    rotated(story)
    status = Status(organisation=ONE.name, log=ONE.origin, at=story.now)
    with_chain = replace(status, policies=story.desk.reader.versions())
    for given, key, code in (
        (with_chain, SECOND_LOG_KEY, "accepted"),
        (with_chain, ONE.log_key, "status.format"),
        (status, SECOND_LOG_KEY, "status.format"),
    ):
        terms = VerifyOptions(now=story.now, status=write_status(given, key))
        assert judged(before, terms=terms) == code


@pytest.mark.slow
def test_a_status_file_brings_only_the_policies_without_which_it_could_not_be_judged(story: Story) -> None:
    taken_back, other = story.start("1.0"), story.start("2.0")
    story.approve(taken_back, *QUORUM)
    story.approve(other, *QUORUM)

    def brought(expected: str = "accepted") -> int:
        """Judge both releases, which only know policy version 1; return how many versions the file has."""
        data = story.desk.status.sign()
        for start, code in ((taken_back, expected), (other, "accepted")):
            assert judged(story.bundle(start), terms=VerifyOptions(now=story.now, status=data)) == code
        status, whole = (parse_status(each)[0] for each in (data, story.desk.status.sign(all_policies=True)))
        newest = PolicyReference(version=story.acme.version, digest=story.acme.policy.digest)
        assert status.newest == whole.newest == (None if newest.version == 1 else newest)
        assert len(whole.policies) == (0 if newest.version == 1 else newest.version)
        return len(status.policies)

    assert brought() == 0
    story.change(ONE.rotated("alice", at=story.now))
    assert brought() == 0
    assert len(story.desk.status.sign()) < 1000
    old_key = ONE.key("alice").public.key_id
    act = KeyRevocation(
        context=story.acme.context("alice", at=story.now, seen=story.seen()),
        number=1,
        key=old_key,
        since=story.now,
        reason=RevocationReason.LOST,
    )
    story.desk.written(LogDeclaration(policy=story.acme.policy, act=story.acme.sign(act)))
    story.change(story.acme.rotated("bob", at=story.now))
    assert brought() == 2, "the key was revoked under version 2"
    asked = revocation(taken_back.request.digest, story.acme, number=90, at=story.now)
    taking = OpenCeremony(policy=story.acme.policy, request=story.acme.sign_request(asked))
    story.desk.written(taking)
    story.approve(taking, *QUORUM)
    story.change(story.acme.rotated("carol", at=story.now))
    assert brought("revoked.release") == 3, "the release was taken back under version 3"
    rotated(story)
    story.change(story.acme.rotated("dan", at=story.now))
    assert brought("revoked.release") == 5, "version 5 names the log's key"


# Leaving


def test_a_member_who_left_decides_no_more_in_open_ceremonies(story: Story) -> None:
    asked = story.start("1.0")
    story.approve(asked, "erin", acme=ONE)
    story.change(ONE.left_by("erin", at=story.now, engineering="dan"))
    story.approve(asked, "alice", "carol", "rita", acme=ONE)
    assert story.desk.chain(ceremony_number(1)).ceremony.state is State.APPROVED, "erin approved before"
    other = story.start("2.0")
    with pytest.raises(CeremonyError) as refused:
        story.approve(other, "erin", acme=ONE)
    assert refused.value.code == "statement.policy"
