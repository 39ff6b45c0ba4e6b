# SPDX-License-Identifier: Apache-2.0
"""A policy change on a real log: it holds once all who must agree have; open ceremonies follow it."""

from datetime import timedelta

import pytest

from coordinator.writer.commands import MoveCeremony, OpenCeremony
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.ceremony.commands import RecordDecision
from quorumseal.rules.entries.chain import Chain
from quorumseal.rules.statements.signed import signed_as
from quorumseal.rules.statements.statements import Decision
from quorumseal.value import replace
from quorumseal.verifier.policy_chain import Trust
from quorumseal.verifier.validity import Validity
from quorumseal.verifier.verification import verify
from tests.stage.burning import reapproval
from tests.stage.changing import next_version, policy_decision, policy_request
from tests.stage.organisation import ARTIFACT, NOW, Organisation
from tests.stage.refusing import code_of, refuses
from tests.stage.workshop import Desk, Workshop

ACME = Organisation()
TWO = next_version(
    ACME, roles={**ACME.roles, "engineering": ("alice", "bob", "zoe"), "release": ("rita", "dan", "yann")}
)
OTHER_TWO = next_version(ACME, clock_skew=timedelta(minutes=4))
MINE = next_version(ACME, clock_skew=timedelta(minutes=6))
QUORUM = ("alice", "carol", "bob", "rita")
"""Who agrees to TWO: alice and carol govern, and all four release by the rule that gets new names."""
TRUST = Trust(organisation=ACME.name, policy=ACME.policy.digest, minimum_version=1)
ARTIFACTS = {"widget.tar.gz": digest_of(ARTIFACT)}


@pytest.fixture
def organisation() -> Organisation:
    return ACME


@pytest.fixture
def desk(workshop: Workshop) -> Desk:
    return workshop.desk()


def asked(
    new: Organisation, number: int = 50, requester: str = "alice", supersedes: OpenCeremony | None = None
) -> OpenCeremony:
    request = policy_request(ACME, new, number=number, requester=requester)
    if supersedes is not None:
        request = replace(request, supersedes=supersedes.request.digest)
    return OpenCeremony(policy=ACME.policy, request=ACME.sign_request(request), proposed=new.policy.payload)


def approve(start: OpenCeremony, signer: str) -> MoveCeremony:
    decision = policy_decision(ACME, signer, start.request)
    return MoveCeremony(ceremony=decision.statement.ceremony, command=RecordDecision(decision))


def approved(desk: Desk, start: OpenCeremony, *signers: str) -> None:
    for signer in signers:
        desk.written(approve(start, signer))


def change(desk: Desk) -> OpenCeremony:
    """Bring the change to TWO to its end."""
    start = asked(TWO)
    desk.written(start)
    approved(desk, start, *QUORUM)
    return start


def chain_of(desk: Desk, start: OpenCeremony) -> Chain:
    return desk.chain(start.request.statement.ceremony)


def test_a_policy_holds_from_the_last_approval_on(workshop: Workshop, desk: Desk) -> None:
    start = asked(TWO)
    desk.written(start)
    approved(desk, start, *QUORUM[:-1])
    assert desk.policies.newest.digest == ACME.policy.digest
    approved(desk, start, QUORUM[-1])
    assert desk.policies.newest.digest == TWO.policy.digest
    assert desk.types()[-2:] == ["approved", "policy"]
    (refused,) = desk.write(workshop.start())
    assert code_of(refused) == "request.policy_not_current"
    desk.policies.reload()  # from the log alone
    assert desk.policies.newest.digest == TWO.policy.digest
    assert desk.policies.newest.ceremony == chain_of(desk, start).id


def test_releases_after_a_policy_change_verify_from_version_1(desk: Desk) -> None:
    change(desk)
    release = OpenCeremony(policy=TWO.policy, request=TWO.sign_request(TWO.request()))
    desk.written(release)
    for signer in ("zoe", "alice", "carol", "yann"):
        decision = TWO.sign_decision(TWO.decision(signer, release.request))
        desk.written(
            MoveCeremony(ceremony=release.request.statement.ceremony, command=RecordDecision(decision))
        )
    bundle = desk.reader.bundle(release.request.statement.ceremony)
    verified = verify(bundle, TRUST, ARTIFACTS)
    assert verified.ceremony.policy.version == 2
    assert verified.ceremony.state is State.APPROVED


def decided(desk: Desk, under: Organisation, start: OpenCeremony, *signers: str) -> bytes:
    """Let people decide under a policy; return the bundle."""
    desk.written(start)
    for signer in signers:
        decision = under.sign_decision(under.decision(signer, start.request))
        desk.written(
            MoveCeremony(ceremony=start.request.statement.ceremony, command=RecordDecision(decision))
        )
    return desk.reader.bundle(start.request.statement.ceremony)


@pytest.mark.slow
def test_a_release_under_an_older_policy_is_approved_anew_by_the_people_of_the_newest(desk: Desk) -> None:
    release = OpenCeremony(policy=ACME.policy, request=ACME.sign_request(ACME.request()))
    before = decided(desk, ACME, release, "alice", "erin", "carol", "dan")
    change(desk)
    chain = chain_of(desk, release)
    under_the_old = ACME.sign_request(reapproval(chain, ACME, number=60, at=NOW))
    (refused,) = desk.write(OpenCeremony(policy=ACME.policy, request=under_the_old))
    assert code_of(refused) == "request.policy_not_current"
    again = OpenCeremony(
        policy=TWO.policy, request=TWO.sign_request(reapproval(chain, TWO, number=61, at=NOW))
    )
    after = decided(desk, TWO, again, "zoe", "alice", "carol", "yann")
    recent = TRUST.raised_to(TWO.policy)
    with refuses("policy_chain.below_minimum"):
        verify(before, recent, ARTIFACTS)
    verified = verify(after, recent, ARTIFACTS)
    assert (verified.validity, verified.policy.policy.version) == (Validity.REAPPROVED, 2)
    assert verified.ceremony.policy.version == 1
    assert verified.reapproval is not None
    assert verified.reapproval.policy.version == 2


def test_no_statement_counts_under_a_policy_that_is_only_proposed(desk: Desk) -> None:
    start = asked(TWO)
    desk.written(start)
    approved(desk, start, *QUORUM[:-1])
    for statement in (TWO.request(requester="rita"), TWO.decision("rita", start.request)):
        with refuses("statement.policy_unknown"):
            desk.policies.authenticate(TWO.seal(statement))


def test_new_governors_may_decide_only_after_the_present_ones_agreed(desk: Desk) -> None:
    new = next_version(ACME, roles={**ACME.roles, "founders": ("zoe",)}, governance={"founders": 1})
    start = asked(new)
    desk.written(start)
    statement = ACME.decision("zoe", start.request, roles=["founders"])
    with refuses("signer.unknown"):
        desk.policies.authenticate(ACME.seal(statement))
    approved(desk, start, "alice", "carol")
    assert desk.policies.newest.digest == ACME.policy.digest
    _, signed = desk.policies.authenticate(ACME.seal(statement))
    desk.written(
        MoveCeremony(ceremony=statement.ceremony, command=RecordDecision(signed_as(Decision, signed)))
    )
    assert desk.policies.newest.digest == new.policy.digest


def test_open_ceremonies_hear_who_was_removed_and_keep_their_policy(workshop: Workshop, desk: Desk) -> None:
    release = workshop.start()
    desk.written(release)
    desk.written(workshop.decide("alice", release))
    change(desk)
    narrowed = chain_of(desk, release).ceremony
    assert narrowed.policy.version == 1
    assert narrowed.removed_by_policy[2].members == {("engineering", "erin")}
    (refused,) = desk.write(workshop.decide("erin", release))
    assert code_of(refused) == "decision.removed_since"
    for signer in ("bob", "carol", "rita"):
        desk.written(workshop.decide(signer, release))
    assert chain_of(desk, release).ceremony.state is State.APPROVED
    verified = verify(desk.reader.bundle(release.request.statement.ceremony), TRUST, ARTIFACTS)
    assert verified.ceremony.removed_by_policy == narrowed.removed_by_policy


def test_a_proposal_that_waits_for_others_can_be_superseded(desk: Desk) -> None:
    first = asked(TWO)
    desk.written(first)
    approved(desk, first, "alice", "carol")
    second = asked(OTHER_TWO, 52, supersedes=first)
    desk.written(second)
    assert chain_of(desk, first).ceremony.state is State.SUPERSEDED
    approved(desk, second, "alice", "carol")
    assert desk.policies.newest.digest == OTHER_TWO.policy.digest


def test_two_proposals_of_one_person_are_not_open_at_once_unless_one_supersedes(desk: Desk) -> None:
    desk.written(asked(TWO))
    (refused,) = desk.write(asked(OTHER_TWO, 52))
    assert code_of(refused) == "request.open_exists"


def test_rival_proposals_delay_no_policy_and_end_with_its_approval(desk: Desk) -> None:
    """Each member of a role may propose: mallory does, again and again."""
    theirs = asked(MINE, 60, "mallory")
    desk.written(theirs)
    start = asked(OTHER_TWO)
    desk.written(start)
    for number, signer in enumerate(("alice", "carol"), start=61):
        newer = asked(next_version(ACME, clock_skew=number * timedelta(seconds=1)), number, "mallory", theirs)
        desk.written(newer)
        approved(desk, start, signer)
        theirs = newer
    assert desk.policies.newest.digest == OTHER_TWO.policy.digest
    assert chain_of(desk, theirs).ceremony.state is State.SUPERSEDED
