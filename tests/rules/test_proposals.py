# SPDX-License-Identifier: Apache-2.0
"""Enrolments, and what makes a proposal the next policy."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, heads_of
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.rules.ceremony_state import EndReason
from quorumseal.rules.log_store import MemoryStore
from quorumseal.rules.policy_settings import AgentKey
from quorumseal.rules.proposals import (
    Enrollment,
    awaited_signers,
    check_follows,
    merge_proposals,
    open_enrolment,
    sign_proposal,
    signed_policy_of,
)
from quorumseal.rules.state_machine import CoordinatorStateMachine
from tests.harness.documents import START, need, revoked_keys, sign, signer
from tests.harness.in_memory_org import POLICY, ROOT, TERMS, InMemoryOrg, founding, witnessed_log
from tests.harness.keys import key, key_ids, secret
from tests.harness.table_tests import for_each_row
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer, reread
from tests.rules.submission_helpers import attempt

NEW_LOG = witnessed_log(origin="log.acme.example/2")


def seats(count: int) -> dict[str, Any]:
    quorum = (*(need(f"role{each}", 50) for each in range(9)), need("last", count - 450))
    return {"rules": (replace(POLICY.rules[0], quorum=quorum),)}


def agent(label: str) -> dict[str, Any]:
    return {"notes": replace(TERMS, agents=(*TERMS.agents, AgentKey(name="erin", key=key(label)))).to_json()}


@for_each_row(
    "keys, by, expected",
    [
        ("erin agent code", "erin agent code", OK),
        ("- agent code", "agent code", OK),
        ("erin agent erin", "erin agent", OK),
        ("erin/phone - code", "erin/phone code", OK),
        ("erin - code", "erin code", "enrolment.signature"),
        ("alice agent code", "agent code", "enrolment.signature"),
        ("alice agent code", "thief agent code", "enrolment.signature"),
        ("erin agent code", "erin agent code thief", "enrolment.signature"),
        ("erin agent bob/phone", "erin agent bob/phone", "enrolment.signature"),
        ("erin erin code", "erin code", "enrolment.agent_key"),
        ("erin agent/p256 code", "erin agent/p256 code", "enrolment.agent_key"),
    ],
)
def test_all_keys_of_an_enrolment_sign_it(keys: str, by: str, expected: str) -> None:
    own, agents, voucher = keys.split()
    enrolment = Enrollment(
        organisation="acme",
        name="erin",
        key=None if own == "-" else key(own),
        agent_key=None if agents == "-" else key(agents),
        voucher=key(voucher),
    )
    assert answer(open_enrolment, sign(enrolment, by)) == expected


@for_each_row("size, expected", [(4096, "format.unknown"), (4097, "statement.too_large")])
def test_only_four_kibibytes_of_an_enrolment_are_read(size: int, expected: str) -> None:
    assert answer(open_enrolment, sign_payload(b"{}".ljust(size), secret("erin"))) == expected


@pytest.mark.slow
@for_each_row(
    "changes, expected",
    [
        ({}, OK),
        ({"root": ROOT}, OK),
        ({"notes": None}, OK),
        ({"history": ()}, "proposal.stale"),
        ({"history": (FOREIGN,), "log": NEW_LOG}, "proposal.stale"),
        ({"seen": FOREIGN}, "proposal.seen"),
        ({"seen": FOREIGN, "log": NEW_LOG}, "proposal.inherited"),
        ({"revoked_keys": revoked_keys("old", FOREIGN)}, "proposal.seen"),
        ({"root": replace(ROOT, organisation="evil")}, "proposal.organisation"),
        ({"root": replace(ROOT, quorum=(need("root", 4),))}, "proposal.root"),
        (
            {
                "root": replace(
                    ROOT,
                    signers=(
                        ROOT.signers[0],
                        signer("bob/phone", "root"),
                        signer("ci", "root", machine=True),
                    ),
                )
            },
            "proposal.root",
        ),
        (
            {
                "root": replace(ROOT, signers=(*ROOT.signers, signer("old", "root"))),
                "revoked_keys": revoked_keys("old"),
            },
            "policy.invalid",
        ),
        (
            {"root": replace(ROOT, signers=(*ROOT.signers, *(signer(f"x{n}", "root") for n in range(62))))},
            "proposal.members",
        ),
        (seats(500), OK),
        (seats(501), "proposal.seats"),
        ({"log": witnessed_log(threshold=4)}, "proposal.witnesses"),
        ({"log": witnessed_log(by="log/p256")}, "proposal.witnesses"),
        (agent("alice"), "proposal.agents"),
        (agent("alice/witness"), "proposal.agents"),
        (agent("old") | {"revoked_keys": revoked_keys("old")}, "proposal.agents"),
        ({"notes": TERMS.to_json() | {"unknown": 1}}, "proposal.unreadable"),
        ({"notes": {"long": "x" * (1 << 20)}}, "proposal.too_large"),
        ({"expires": START}, "proposal.expired"),
        ({"by": "alice dan"}, "proposal.unsigned"),
    ],
)
def test_a_proposal_is_adopted_only_if_work_can_go_on_under_it(
    changes: dict[str, Any], expected: str
) -> None:
    office = InMemoryOrg()
    assert attempt(office, office.change, **changes) == expected


def test_a_founding_has_a_first_root_and_all_its_members_sign() -> None:
    step = CoordinatorStateMachine(None, MemoryStore(), at=START)
    assert awaited_signers(founding(by="alice bob dan"), None) == ("carol",)
    assert answer(step.adopt, founding(by="alice bob")) == "proposal.unsigned"
    assert answer(step.adopt, replace(founding(), root_payload=None)) == "proposal.root"
    assert answer(step.adopt, founding(replace(ROOT, previous=FOREIGN))) == "proposal.stale"
    assert answer(signed_policy_of, founding(replace(ROOT, quorum=(need("root", 4),))), None) == "root.quorum"


def test_the_old_root_signs_a_new_one_and_the_new_one_signs_the_policy() -> None:
    office = InMemoryOrg()
    proposal = office.propose("", replace(ROOT, signers=(ROOT.signers[0], signer("dan", "root"))))
    for label, awaited in ("alice", ("bob", "carol", "dan")), ("dan", ("bob", "carol")), ("carol", ()):
        proposal = sign_proposal(proposal, secret(label), office.state)
        assert awaited_signers(proposal, office.state) == awaited
    assert attempt(office, office.adopt, replace(proposal, root_payload=None)) == "proposal.stale"
    assert attempt(office, office.adopt, proposal) == OK


def test_nobody_spoils_or_pads_the_signatures_of_others() -> None:
    office = InMemoryOrg()
    kept = office.propose("alice")
    false = sign(POLICY, "alice bob dan").signatures
    assert (
        merge_proposals(kept, replace(kept, policy_signatures=false, root_signatures=false), office.state)
        == kept
    )
    assert merge_proposals(None, replace(kept, policy_signatures=false), office.state) == office.propose("")
    assert merge_proposals(kept, office.propose("bob"), office.state) == office.propose("alice bob")
    assert reread(kept) == kept
    assert answer(reread, replace(kept, policy_signatures=false * 2)) == MALFORMED


def test_a_blocked_key_still_counts_for_the_root() -> None:
    office = InMemoryOrg()
    proposal = office.propose("alice carol")
    office.block("carol", "dan rita")
    assert awaited_signers(proposal, office.state) == ()
    assert attempt(office, office.adopt, proposal) == OK


@pytest.mark.parametrize(
    ("resolution", "expected"),
    [
        ({}, "proposal.unsigned"),
        ({"revoked_keys": revoked_keys("carol")}, "proposal.unsigned"),
        ({"notes": replace(TERMS, unblocks=key_ids("carol carol/witness")).to_json()}, OK),
    ],
    ids=["ignored", "revoked", "unblocked"],
)
def test_a_blocked_key_cannot_complete_its_own_rotation_unless_the_policy_unblocks_it(
    resolution: dict[str, Any], expected: str
) -> None:
    """Alice signed a rotation that a thief had proposed, and the stolen key was blocked afterward."""
    office = InMemoryOrg()
    root = replace(ROOT, signers=tuple(signer(label, "root") for label in ("alice", "bob", "carol/2")))
    signers = tuple(signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers)
    rotation = office.propose("alice carol carol/2", root, signers=signers, **resolution)
    office.block("carol", "dan rita")
    assert attempt(office, office.adopt, rotation) == expected


@pytest.mark.parametrize(
    ("dans_keys", "revoked", "expected"),
    [
        ("dan/2", "dan dan/spare", "proposal.unsigned"),
        ("dan", "", "proposal.unsigned"),
        ("dan", "dan/spare", OK),
    ],
    ids=["adds a key", "drops a blocked key", "only revokes"],
)
def test_a_blocked_key_cannot_help_another_signer_to_escape_a_block(
    dans_keys: str, revoked: str, expected: str
) -> None:
    office = InMemoryOrg()
    signers = tuple(signer(dans_keys, "security") if old.name == "dan" else old for old in POLICY.signers)
    proposal = office.propose("alice carol", signers=signers, revoked_keys=revoked_keys(revoked))
    office.block("carol", "alice bob")
    office.block("dan", "alice bob")
    assert attempt(office, office.adopt, proposal) == expected


@pytest.mark.parametrize(("revoked", "expected"), [("carol carol/witness", OK), ("", "proposal.unsigned")])
def test_a_root_that_requires_everyone_replaces_a_blocked_key_only_by_revoking_it(
    revoked: str, expected: str
) -> None:
    unanimous = replace(ROOT, quorum=(need("root", 3),))
    office = InMemoryOrg(unanimous)
    office.block("carol", "alice bob")
    proposal = office.propose(
        "alice bob carol carol/2",
        replace(unanimous, signers=tuple(signer(label, "root") for label in ("alice", "bob", "carol/2"))),
        signers=tuple(
            signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers
        ),
        log=witnessed_log("alice bob"),
        notes=replace(TERMS, agents=tuple(old for old in TERMS.agents if old.name != "carol")).to_json(),
        revoked_keys=revoked_keys(revoked),
    )
    assert attempt(office, office.adopt, proposal) == expected


def test_a_block_ends_only_with_a_policy_that_unblocks_the_key() -> None:
    office = InMemoryOrg()
    office.block("carol", "dan rita")
    office.change()
    assert office.state.blocked == {key("carol").id, key("carol/witness").id}
    office.change(notes=replace(TERMS, unblocks=frozenset({key("carol").id})).to_json())
    assert office.state.blocked == {key("carol/witness").id}


def test_a_policy_cannot_unblock_a_key_before_it_is_blocked() -> None:
    office = InMemoryOrg()
    notes = replace(TERMS, unblocks=frozenset({key("carol").id})).to_json()
    assert attempt(office, office.change, notes=notes) == "proposal.unblocks"


def test_a_draft_may_be_older_than_the_last_release_and_not_than_the_last_policy() -> None:
    office = InMemoryOrg()
    office.release()
    assert attempt(office, office.change, seen=FIRST_HEAD) == OK
    assert attempt(office, office.change, seen=FIRST_HEAD) == "proposal.seen"
    assert (
        attempt(office, office.adopt, replace(office.propose(), inherited=(Outcome(commit=FOREIGN),)))
        == "proposal.seen"
    )


@for_each_row(
    "kept, expected",
    [
        (slice(3), OK),
        (slice(1, 3), OK),
        (slice(2), "proposal.inherited"),
        (slice(2, 3), "proposal.inherited"),
    ],
)
def test_a_new_log_inherits_each_revocation_and_all_since_the_last_policy(kept: slice, expected: str) -> None:
    office = InMemoryOrg()
    office.release()
    office.release(action="revoke")
    office.change()
    office.release("2.0")
    inherited = office.propose(log=NEW_LOG).inherited[kept]
    proposal = replace(office.propose(log=NEW_LOG, seen=heads_of(inherited)[-1]), inherited=inherited)
    assert (
        answer(check_follows, proposal, office.state, office.store)
        == attempt(office, office.adopt, proposal)
        == expected
    )


@pytest.mark.parametrize("changes", [{}, {"signers": POLICY.signers[:-1]}, {"log": NEW_LOG}])
def test_a_signed_policy_is_adopted_at_once_and_ends_open_requests(changes: dict[str, Any]) -> None:
    office = InMemoryOrg()
    asked = office.ask()
    assert attempt(office, office.change, **changes) == OK
    assert office.case(asked).ending is EndReason.VOID


def test_a_signed_policy_does_not_wait_for_a_witness_who_can_still_cosign_afterward() -> None:
    office = InMemoryOrg()
    asked = office.release(witness="")
    assert attempt(office, office.change) == OK
    office.look("alice")
    assert office.bundle(asked)
