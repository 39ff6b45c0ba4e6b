# SPDX-License-Identifier: Apache-2.0
"""An attacker who owns the coordinator, its log's key and every file gets no seal without a quorum."""

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.strict_json.document import read_json, write_json
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.published.seal import SealQuestion, SealSignatures, check_seal
from quorumseal.refusal import Refusal
from quorumseal.rules.ceremony.commands import PassTime, RecordDecision
from quorumseal.rules.entries.chain import Chain, extend_chain, open_chain
from quorumseal.rules.entries.entries import Entry
from quorumseal.rules.statements.statements import Choice, Evidence, PolicyReference, Request, Subject
from quorumseal.value import Value, replace
from quorumseal.verifier.bundle import make_bundle, write_bundle
from quorumseal.verifier.part import Part
from quorumseal.verifier.policy_chain import verify_policy_chain
from quorumseal.verifier.status_file import Status, write_status
from signer_agent.sealing.sealer import MAX_SEAL_REQUEST_BYTES, seal_release
from tests.stage.burning import delegation, joins, ratification, revocation, run_emergency
from tests.stage.changing import Change, next_version
from tests.stage.losing import LOSING, by_guardian, by_owner
from tests.stage.organisation import ARTIFACT, NOW, Organisation, changed, key_of
from tests.stage.refusing import refuses
from tests.stage.simulated_log import SimulatedLog

ACME = changed(LOSING, seals=frozenset({"seal"}))
QUORUM = ("alice", "bob", "carol", "dan")
HOUR, MINUTE = timedelta(hours=1), timedelta(minutes=1)
LATER = NOW + 6 * HOUR
Makers = tuple[Envelope, ...]


class Owned:
    """An attacker's coordinator, and the machine with the release key."""

    def __init__(self, folder: Path, acme: Organisation = ACME) -> None:
        self.acme, self.log = acme, SimulatedLog(acme)
        self.trust = self.log.trust
        self.record = folder / "record"

    def release(self, *signers: str, request: Request | None = None) -> bytes:
        return self.publish(self.acme.run(*(signers or QUORUM), request=self.acme.sign_request(request))[1])

    def publish(self, entries: list[Entry]) -> bytes:
        self.log.append(entries)
        return self.log.bundle(entries)

    def adopt(self, new: Organisation, *signers: str) -> None:
        self.log.adopt(Change(self.acme, new, *signers or ("alice", "carol")))

    def status(
        self, *keys: Makers, at: datetime = LATER, taken_back: Sequence[bytes] = (), versions: int = 9
    ) -> bytes:
        policies, newest = (
            tuple(self.log.versions[:versions]),
            verify_policy_chain(self.log.versions, self.trust).newest,
        )
        said = Status(
            organisation=self.acme.name,
            log=self.acme.origin,
            at=at,
            revocations=tuple(taken_back),
            keys=keys,
            newest=PolicyReference(version=newest.policy.version, digest=newest.digest),
            policies=policies if len(policies) > 1 else (),
        )
        return write_status(said, self.acme.log_key)

    def ask(
        self,
        bundle: bytes,
        status: bytes | None = None,
        *,
        key: PrivateKey | None = None,
        now: datetime = LATER,
        attached: Sequence[bytes] = (),
    ) -> SealSignatures:
        question = SealQuestion(bundle=bundle, status=status or self.status(at=now), attached=tuple(attached))
        said = seal_release(
            write_json(question.to_json()),
            trust=self.trust,
            key=key or self.acme.key("seal"),
            record=self.record,
            now=now,
        )
        return SealSignatures.read(Fields(read_json(said), "seal"))


@pytest.fixture
def owned(tmp_path: Path) -> Owned:
    return Owned(tmp_path)


class Token(Value):
    """A key that remembers what it signed."""

    key: PrivateKey
    signed: list[bytes]

    @property
    def public(self) -> PublicKey:
        return self.key.public

    def sign(self, message: bytes) -> bytes:
        self.signed.append(message)
        return self.key.sign(message)


def test_an_approved_release_always_gets_the_same_seal(owned: Owned) -> None:
    bundle, token = owned.release(), Token(key=owned.acme.key("seal"), signed=[])
    with ThreadPoolExecutor(4) as at_once:
        seals = list(at_once.map(lambda _: owned.ask(bundle, key=token), range(4)))
    assert [*seals, owned.ask(bundle, now=LATER + HOUR, key=token)] == [seals[0]] * 5
    assert len(token.signed) == len({*token.signed}) == len(seals[0].signatures), "no message twice"
    check_seal(seals[0], owned.acme.sign_request(), [token.public])


def test_an_attached_file_is_signed_whole_and_no_other_bytes_are(owned: Owned) -> None:
    index = Subject(name="Release", digest=digest_of(ARTIFACT))
    attached = Evidence(kind="other", name=index.name, media_type="text/plain", digest=index.digest)
    request = replace(owned.acme.request(subjects=(index,)), evidence=(attached,))
    bundle, key = owned.release(request=request), owned.acme.key("seal").public
    without = owned.ask(bundle, attached=[b"another file"])
    approved = owned.acme.sign_request(request)
    with refuses("seal.unsealed"):
        check_seal(without, approved, [key], [ARTIFACT])
    seal = check_seal(owned.ask(bundle, attached=[ARTIFACT]), approved, [key], [ARTIFACT])
    assert "Release.gpg" in seal.files, "the coordinator had not recovered it before"


def rejected(owned: Owned) -> list[Entry]:
    chain, entries = owned.acme.run("alice", "bob")
    no = owned.acme.decision("carol", chain.ceremony.request, Choice.REJECTION, at=NOW + 3 * MINUTE)
    return [
        *entries,
        *extend_chain(chain, RecordDecision(owned.acme.sign_decision(no)), at=NOW + 3 * MINUTE)[1],
    ]


def expired(owned: Owned) -> list[Entry]:
    chain, entries = owned.acme.run("alice", "bob")
    return [*entries, *extend_chain(chain, PassTime(), at=NOW + timedelta(days=1))[1]]


UNAPPROVED: dict[str, tuple[Callable[[Owned], list[Entry]], str]] = {
    "too few": (lambda owned: owned.acme.run("alice", "bob")[1], "quorum.short"),
    "rejected": (rejected, "ceremony.rejected"),
    "expired": (expired, "ceremony.unapproved"),
    "an emergency": (lambda _: run_emergency("alice", "carol", acme=ACME)[1], "provisional.not_allowed"),
}


@pytest.mark.parametrize(("made", "code"), UNAPPROVED.values(), ids=UNAPPROVED)
def test_a_release_without_its_whole_quorum_gets_no_seal(
    owned: Owned, made: Callable[[Owned], list[Entry]], code: str
) -> None:
    with refuses(code):
        owned.ask(owned.publish(made(owned)))
    assert not [*owned.record.glob("*.json")]


def test_an_emergency_that_lapsed_gets_no_seal(owned: Owned) -> None:
    bundle = owned.publish(run_emergency("alice", "carol", acme=ACME)[1])
    with refuses("provisional.lapsed"):
        owned.ask(bundle, now=NOW + timedelta(days=60))


def test_an_emergency_is_sealed_as_the_quorum_saw_it_that_ratified_it(owned: Owned) -> None:
    emergency, entries = run_emergency("alice", "carol", acme=ACME)
    owned.publish(entries)
    first = owned.log.part(entries)
    request = ratification(emergency, ACME)
    at = request.opened_at
    chain, opening = open_chain(ACME.policy, ACME.sign_request(request), at=at)
    again = [opening]
    for signer in ("bob", "erin", "carol", "dan"):
        chain, more = extend_chain(chain, joins(chain, signer, acme=ACME, at=at), at=at)
        again += more
    owned.publish(again)
    parts = first, owned.log.part(again, also={first.index + 1})
    answer = owned.ask(write_bundle(make_bundle([ACME.policy], *parts)))
    check_seal(answer, ACME.sign_request(request), [ACME.key("seal").public])


def test_an_unlogged_release_gets_no_seal(owned: Owned) -> None:
    payloads = tuple(entry.payload for entry in ACME.run(*QUORUM)[1])
    with refuses("unlogged.not_allowed"):
        owned.ask(write_bundle(make_bundle([ACME.policy], Part(entries=payloads))))


def test_a_drill_gets_no_seal(tmp_path: Path) -> None:
    drill = Owned(tmp_path, changed(ACME, drill=True))
    with refuses("drill.exercise"):
        drill.ask(drill.release())


def test_a_release_that_was_taken_back_gets_no_seal_and_neither_does_a_revocation(owned: Owned) -> None:
    released = ACME.run(*QUORUM)
    bundle = owned.publish(released[1])
    taking = revocation(released[0].ceremony.request.digest, ACME, at=NOW + HOUR)
    taken_back = owned.publish(ACME.run(*QUORUM, request=ACME.sign_request(taking), at=NOW + HOUR)[1])
    with refuses("revoked.release"):
        owned.ask(bundle, owned.status(taken_back=[taken_back]))
    with refuses("seal.hidden"):
        owned.ask(bundle)
    with refuses("bundle.kind"):
        owned.ask(taken_back, owned.status(taken_back=[taken_back]))


def revoked(owner: str, acme: Organisation = ACME) -> Makers:
    return tuple(by_guardian(name, owner, acme=acme, at=NOW + HOUR).envelope for name in ("bob", "carol"))


def test_the_release_key_signs_nothing_once_it_is_revoked_ended_or_not_named(tmp_path: Path) -> None:
    owned = Owned(tmp_path, changed(ACME, valid_until={"seal": NOW + timedelta(days=2)}))
    bundle = owned.release()
    with refuses("seal.key"):
        owned.ask(bundle, key=key_of("another"))
    with refuses("seal.key"):
        owned.ask(bundle, now=NOW + timedelta(days=2))
    owned.ask(bundle)
    with refuses("seal.key"):
        owned.ask(bundle, owned.status(revoked("seal", owned.acme)))
    with refuses("seal.hidden"):
        owned.ask(bundle)


def test_the_next_release_key_seals_again_only_what_a_revoked_one_had_sealed(tmp_path: Path) -> None:
    owned = Owned(tmp_path, changed(ACME, seals=frozenset({"seal", "next"})))
    bundle, following = owned.release(), owned.acme.key("next")
    first = owned.ask(bundle)
    assert owned.ask(bundle, key=following) == first
    again = owned.ask(bundle, owned.status(revoked("seal", owned.acme)), key=following)
    assert again.key == following.public.key_id


def test_approvals_by_revoked_or_expired_keys_do_not_count_for_a_seal(owned: Owned) -> None:
    bundle = owned.release()
    with refuses("revoked.key"):
        owned.ask(bundle, owned.status(revoked("alice")))
    alone = Owned(owned.record)
    with refuses("seal.outdated", match="engineering needs one more"):
        alone.ask(bundle, alone.status((by_owner("alice", acme=ACME, since=NOW + HOUR).envelope,)))
    ended = Owned(owned.record / "ended", changed(ACME, valid_until={"bob": NOW + HOUR}))
    with refuses("seal.outdated", match="engineering needs one more"):
        ended.ask(ended.release())


def test_approvals_by_people_who_left_do_not_count_for_a_seal(owned: Owned) -> None:
    bundle = owned.release()
    roles = {**ACME.roles, "engineering": ("erin", "bob")}
    owned.adopt(next_version(ACME, roles=roles), "alice", "carol", "bob")
    with refuses("policy_chain.incomplete"):
        owned.ask(bundle, owned.status(versions=1))
    with refuses("seal.outdated"):
        owned.ask(bundle)
    with refuses("seal.hidden"):
        owned.ask(bundle, owned.status(versions=1))


def test_a_quorum_of_today_is_one_whatever_the_policy_was_that_it_began_under(owned: Owned) -> None:
    bundle = owned.release()
    roles = {**ACME.roles, "engineering": ("alice", "bob", "erin", "gus")}
    owned.adopt(next_version(ACME, roles=roles), "alice", "carol", "bob", "dan")
    owned.ask(bundle)
    owned.trust = owned.trust.raised_to(verify_policy_chain(owned.log.versions, owned.trust).newest)
    with refuses("policy_chain.below_minimum"):
        owned.ask(bundle)


def test_fewer_than_the_newest_policy_asks_for_are_no_quorum(owned: Owned) -> None:
    bundle = owned.release()
    owned.adopt(next_version(ACME, quorum={"engineering": 2, "security": 2, "release": 1}))
    with refuses("seal.outdated", match="release needs one more"):
        owned.ask(bundle)


def test_nothing_is_sealed_once_the_newest_policy_has_expired(tmp_path: Path) -> None:
    years = dict.fromkeys(("seal", *QUORUM), NOW + timedelta(days=900))
    owned = Owned(tmp_path, changed(ACME, valid_until=years))
    with refuses("seal.outdated", match="policy version 1 expired"):
        owned.ask(owned.release(), now=NOW + timedelta(days=400))


def deputised(acme: Organisation) -> tuple[Chain, list[Entry]]:
    given = acme.sign(delegation("alice", "engineering", "frank", acme=acme))
    chain, entry = open_chain(acme.policy, acme.sign_request(), at=NOW, delegations=(given,))
    entries = [entry]
    for number, signer in enumerate(("frank", *QUORUM[1:]), start=1):
        at = NOW + number * MINUTE
        roles = ("engineering",) if signer == "frank" else None
        decision = acme.decision(signer, chain.ceremony.request, at=at, roles=roles)
        decision = replace(decision, delegation=given.digest) if signer == "frank" else decision
        chain, more = extend_chain(chain, RecordDecision(acme.sign_decision(decision)), at=at)
        entries += more
    return chain, entries


def test_a_deputy_counts_while_the_newest_policy_lists_them(owned: Owned) -> None:
    bundle = owned.publish(deputised(ACME)[1])
    owned.ask(bundle)
    another = Owned(owned.record)
    another.log = owned.log
    another.adopt(next_version(ACME, deputies={"security": ("frank",)}), "alice", "carol", "bob", "dan")
    with refuses("seal.outdated"):
        another.ask(bundle)
    owned.ask(bundle)  # what was sealed stays so: its seal is out


@pytest.mark.parametrize("at", [LATER - timedelta(hours=2, seconds=1), LATER + HOUR])
def test_a_status_file_is_of_now(owned: Owned, at: datetime) -> None:
    with refuses("status.stale"):
        owned.ask(owned.release(), owned.status(at=at))


def test_other_content_under_the_same_ceremony_and_version_gets_a_seal_of_its_own(owned: Owned) -> None:
    other = (Subject(name="widget.tar.gz", digest=digest_of(b"other")),)
    first, second = owned.release(), owned.release(request=ACME.request(subjects=other))
    assert owned.ask(first) != owned.ask(second)


def test_no_version_is_a_path_that_leads_out_of_the_record() -> None:
    with pytest.raises(Refusal):
        ACME.sign_request(ACME.request(version="../../key"))


@pytest.mark.parametrize(
    "question",
    [
        b"",
        b"{}",
        b'{"bundle":"","status":""}',
        b'{"bundle":"\\ud800","status":""}',
        b'{"attached":["?"],"bundle":"","status":""}',
        b" " * (MAX_SEAL_REQUEST_BYTES + 1),
    ],
    ids=["nothing", "an empty one", "empty files", "no text", "no base64", "too much"],
)
def test_malformed_sealing_requests_are_refused(owned: Owned, question: bytes) -> None:
    with refuses("json", "bundle", "value"):
        seal_release(question, trust=owned.trust, key=ACME.key("seal"), record=owned.record, now=LATER)
