# SPDX-License-Identifier: Apache-2.0
"""Tests for enrollments, and for the conditions under which a proposal becomes the next policy."""

from typing import Any
from unittest.mock import Mock

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, heads_of
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.proofs.signatures.keys import HybridPrivateKey
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.salt import LOG_SALT_BYTES, is_salt
from quorumseal.rules.proposals import (
    MAX_POLICY_BYTES,
    Enrollment,
    awaited_signers,
    build_signed_policy,
    can_add_signature,
    check_valid_successor,
    merge_proposals,
    open_enrollment,
    sign_proposal,
)
from quorumseal.rules.state_machine import CoordinatorStateMachine
from quorumseal.statements.policy_settings import AgentKey
from tests.harness.documents import START, need, revoked_keys, sign, signer
from tests.harness.in_memory_org import POLICY, ROOT, SETTINGS, InMemoryOrg, first_proposal, witnessed_log
from tests.harness.keys import key, key_ids, second_secret, secret
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer, reread
from tests.rules.submission_helpers import attempt

NEW_LOG = witnessed_log(origin="log.acme.example/2")
HALF_OF_LIMIT: dict[str, Any] = {"long": "x" * (MAX_POLICY_BYTES // 2)}


def seats(count: int) -> dict[str, Any]:
    quorum = (*(need(f"role{number}", 50) for number in range(9)), need("last", count - 450))
    return {"rules": (replace(POLICY.rules[0], quorum=quorum),)}


def agent(label: str) -> dict[str, Any]:
    return {
        "notes": replace(SETTINGS, agents=(*SETTINGS.agents, AgentKey(name="erin", key=key(label)))).to_json()
    }


@pytest.mark.parametrize(
    ("keys", "by", "expected"),
    [
        ("erin agent code", "erin agent code", OK),
        ("- agent code", "agent code", OK),
        ("erin agent erin", "erin agent", OK),
        ("erin/phone - code", "erin/phone code", OK),
        ("erin/hybrid/phone - code", "erin/hybrid/phone code", "enrollment.signature"),
        ("erin - code", "erin code", "enrollment.signature"),
        ("alice agent code", "agent code", "enrollment.signature"),
        ("alice agent code", "thief agent code", "enrollment.signature"),
        ("erin agent code", "erin agent code thief", "enrollment.signature"),
        ("erin agent bob/phone", "erin agent bob/phone", "enrollment.signature"),
        ("erin/hybrid agent/hybrid erin", "erin/hybrid agent/hybrid", OK),  # Her key gains a second key.
        ("erin/hybrid agent/hybrid erin", "erin agent/hybrid", "enrollment.signature"),
        ("erin agent erin/hybrid", "erin agent", "enrollment.signature"),
        ("erin/hybrid erin code", "erin/hybrid code", "enrollment.keys agent_key"),
        ("erin erin code", "erin code", "enrollment.keys agent_key"),
        ("erin agent/p256 code", "erin agent/p256 code", "enrollment.keys agent_key"),
    ],
)
def test_an_enrollment_must_be_signed_by_every_key_that_it_lists(keys: str, by: str, expected: str) -> None:
    own, agents, voucher = keys.split()
    enrollment = Enrollment(
        organization="acme",
        name="erin",
        key=None if own == "-" else key(own),
        agent_key=None if agents == "-" else key(agents),
        voucher=key(voucher),
    )
    assert answer(open_enrollment, sign(enrollment, by)) == expected


@pytest.mark.parametrize(
    ("second", "expected"), [("agent/hybrid", OK), ("erin/hybrid", "enrollment.keys agent_key")]
)
def test_an_agent_key_cannot_share_its_second_key_with_the_signing_key(second: str, expected: str) -> None:
    agent_key = HybridPrivateKey(secret("agent"), second_secret(second))
    enrollment = Enrollment(
        organization="acme",
        name="erin",
        key=key("erin/hybrid"),
        agent_key=Key.of(agent_key.public),
        voucher=key("code"),
    )
    by_agent = sign_payload(write_payload(enrollment), agent_key)
    envelope = join_envelopes([sign(enrollment, "erin/hybrid code"), by_agent])

    assert answer(open_enrollment, envelope) == expected


@pytest.mark.parametrize(("size", "expected"), [(4096, "format.unknown"), (4097, "statement.too_large")])
def test_an_enrollment_over_4_kib_is_refused_before_it_is_parsed(size: int, expected: str) -> None:
    assert answer(open_enrollment, sign_payload(b"{}".ljust(size), secret("erin"))) == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, OK),
        ({"root": ROOT}, OK),
        ({"notes": None}, OK),
        ({"history": ()}, "proposal.stale"),
        ({"history": (FOREIGN,), "log": NEW_LOG}, "proposal.stale"),
        ({"seen": FOREIGN}, "proposal.stale releases"),
        ({"seen": FOREIGN, "log": NEW_LOG}, "proposal.incomplete releases"),
        ({"revoked_keys": revoked_keys("old", FOREIGN)}, "proposal.stale releases"),
        ({"root": replace(ROOT, organization="evil")}, "proposal.invalid organization"),
        ({"root": replace(ROOT, quorum=(need("root", 4),))}, "proposal.invalid root"),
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
            "proposal.invalid root",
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
            "proposal.invalid administrators",
        ),
        (seats(500), OK),
        (seats(501), "proposal.invalid approvals"),
        ({"log": witnessed_log(threshold=4)}, "proposal.invalid witnesses"),
        ({"log": witnessed_log(by="log/p256")}, "proposal.invalid witnesses"),
        (agent("alice"), "proposal.invalid agents"),
        (agent("alice/witness"), "proposal.invalid agents"),
        (agent("log"), "proposal.invalid agents"),
        (agent("old") | {"revoked_keys": revoked_keys("old")}, "proposal.invalid agents"),
        ({"notes": SETTINGS.to_json() | {"unknown": 1}}, "proposal.unreadable"),
        ({"notes": {"long": "x" * (1 << 20)}}, "proposal.too_large"),
        ({"root": replace(ROOT, notes=HALF_OF_LIMIT), "notes": HALF_OF_LIMIT}, "proposal.too_large"),
        ({"expires": START}, "proposal.stale expired"),
        ({"by": "alice dan"}, "proposal.unsigned"),
    ],
)
def test_a_valid_proposal_is_adopted_and_each_stale_or_unusable_one_gets_its_error_code(
    changes: dict[str, Any], expected: str
) -> None:
    org = InMemoryOrg()
    assert attempt(org, org.change, **changes) == expected


def test_the_first_policy_needs_a_valid_first_root_and_the_signatures_of_all_administrators() -> None:
    state_machine = CoordinatorStateMachine(None, MemoryStore(), at=START)
    assert awaited_signers(first_proposal(by="alice bob dan"), None) == ("carol",)
    assert answer(state_machine.adopt_policy, first_proposal(by="alice bob")) == "proposal.unsigned"
    assert (
        answer(state_machine.adopt_policy, replace(first_proposal(), root_payload=None))
        == "proposal.invalid root"
    )
    assert (
        answer(state_machine.adopt_policy, first_proposal(replace(ROOT, previous=FOREIGN)))
        == "proposal.stale"
    )
    assert (
        answer(build_signed_policy, first_proposal(replace(ROOT, quorum=(need("root", 4),))), None)
        == "root.quorum"
    )


def test_a_root_change_needs_a_quorum_of_both_the_old_and_the_new_administrators() -> None:
    org = InMemoryOrg()
    proposal = org.propose("", replace(ROOT, signers=(ROOT.signers[0], signer("dan", "root"))))
    for label, awaited in ("alice", ("bob", "carol", "dan")), ("dan", ("bob", "carol")), ("carol", ()):
        proposal = sign_proposal(proposal, secret(label), org.state)
        assert awaited_signers(proposal, org.state) == awaited
    assert attempt(org, org.adopt, replace(proposal, root_payload=None)) == "proposal.stale"
    assert attempt(org, org.adopt, proposal) == OK


def test_a_departing_administrator_can_add_a_signature_to_the_new_root() -> None:
    org = InMemoryOrg()
    proposal = org.propose("alice", replace(ROOT, signers=ROOT.signers[:2]))

    assert can_add_signature(proposal, key("carol").id, org.state)


def test_a_new_administrators_key_is_asked_to_sign_only_the_policy() -> None:
    """Each signature can cost its owner a touch of their security key."""
    org = InMemoryOrg()
    proposal = org.propose("", replace(ROOT, signers=(*ROOT.signers, signer("dan", "root"))))
    dans_key = Mock(public=secret("dan").public, sign=Mock(wraps=secret("dan").sign))

    signed = sign_proposal(proposal, dans_key, org.state)

    assert [signature.keyid for signature in signed.policy_signatures] == [key("dan").id]
    assert dans_key.sign.call_count == 1


def test_merging_proposals_keeps_valid_signatures_and_drops_invalid_ones() -> None:
    org = InMemoryOrg()
    kept = org.propose("alice")
    false = sign(POLICY, "alice bob dan").signatures
    assert (
        merge_proposals(kept, replace(kept, policy_signatures=false, root_signatures=false), org.state)
        == kept
    )
    assert merge_proposals(None, replace(kept, policy_signatures=false), org.state) == org.propose("")
    assert merge_proposals(kept, org.propose("bob"), org.state) == org.propose("alice bob")
    assert reread(kept) == kept
    assert answer(reread, replace(kept, policy_signatures=false * 2)) == MALFORMED
    assert answer(reread, replace(kept, root_signatures=false * 2)) == MALFORMED


def test_a_proposal_that_nobody_has_signed_yet_can_be_read() -> None:
    unsigned = InMemoryOrg().propose("")
    assert reread(unsigned) == unsigned


def test_a_blocked_key_still_counts_toward_the_administrator_quorum() -> None:
    org = InMemoryOrg()
    proposal = org.propose("alice carol")
    org.block("carol", "dan rita")
    assert awaited_signers(proposal, org.state) == ()
    assert attempt(org, org.adopt, proposal) == OK


@pytest.mark.parametrize(
    ("resolution", "expected"),
    [
        ({}, "proposal.unsigned"),
        ({"revoked_keys": revoked_keys("carol")}, "proposal.unsigned"),
        ({"notes": replace(SETTINGS, unblocks=key_ids("carol carol/witness")).to_json()}, OK),
    ],
    ids=["ignored", "revoked", "unblocked"],
)
def test_a_blocked_key_cannot_complete_its_own_rotation_unless_the_policy_unblocks_it(
    resolution: dict[str, Any], expected: str
) -> None:
    """Alice signed a rotation that a thief had proposed, and the stolen key was blocked afterward."""
    org = InMemoryOrg()
    root = replace(ROOT, signers=tuple(signer(label, "root") for label in ("alice", "bob", "carol/2")))
    signers = tuple(signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers)
    rotation = org.propose("alice carol carol/2", root, signers=signers, **resolution)
    org.block("carol", "dan rita")
    assert attempt(org, org.adopt, rotation) == expected


def test_a_revoked_key_cannot_complete_its_own_rotation_if_the_other_administrators_are_a_quorum() -> None:
    org = InMemoryOrg()
    root = replace(ROOT, signers=tuple(signer(label, "root") for label in ("alice", "bob", "carol/2")))
    signers = tuple(signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers)
    rotation = org.propose("alice carol carol/2", root, signers=signers, revoked_keys=revoked_keys("carol"))

    org.block("carol", "dan rita", keys=key_ids("carol"))

    assert attempt(org, org.adopt, rotation) == "proposal.unsigned"


def test_a_blocked_key_cannot_complete_the_rotation_of_an_administrator_who_has_no_other_role() -> None:
    root = replace(ROOT, signers=(*ROOT.signers[:2], signer("erin", "root")))
    org = InMemoryOrg(root, "alice bob erin")
    rotated = replace(root, signers=(*ROOT.signers[:2], signer("erin/2", "root")))
    rotation = org.propose("alice erin erin/2", rotated)

    org.block("erin", "alice bob")

    assert attempt(org, org.adopt, rotation) == "proposal.unsigned"


@pytest.mark.parametrize("victim", ["alice", "bob", "carol"])
def test_a_signature_by_a_blocked_key_does_not_keep_the_others_from_replacing_it(victim: str) -> None:
    org = InMemoryOrg()
    signers = tuple(
        replace(old, keys=(key(f"{victim}/2"),)) if old.name == victim else old for old in POLICY.signers
    )
    rotation = org.propose("alice bob carol", signers=signers)

    org.block(victim, "dan rita")

    assert attempt(org, org.adopt, rotation) == OK


def test_a_blocked_key_still_counts_for_a_policy_that_gives_an_unblocked_signer_a_new_key() -> None:
    org = InMemoryOrg()
    signers = tuple(signer("dan/2", "security") if old.name == "dan" else old for old in POLICY.signers)
    proposal = org.propose("alice carol", signers=signers)

    org.block("carol", "alice bob")

    assert attempt(org, org.adopt, proposal) == OK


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
    org = InMemoryOrg()
    signers = tuple(signer(dans_keys, "security") if old.name == "dan" else old for old in POLICY.signers)
    proposal = org.propose("alice carol", signers=signers, revoked_keys=revoked_keys(revoked))
    org.block("carol", "alice bob")
    org.block("dan", "alice bob")
    assert attempt(org, org.adopt, proposal) == expected


@pytest.mark.parametrize(("revoked", "expected"), [("carol carol/witness", OK), ("", "proposal.unsigned")])
def test_a_root_that_requires_everyone_replaces_a_blocked_key_only_by_revoking_it(
    revoked: str, expected: str
) -> None:
    unanimous = replace(ROOT, quorum=(need("root", 3),))
    org = InMemoryOrg(unanimous)
    org.block("carol", "alice bob")
    proposal = org.propose(
        "alice bob carol carol/2",
        replace(unanimous, signers=tuple(signer(label, "root") for label in ("alice", "bob", "carol/2"))),
        signers=tuple(
            signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers
        ),
        log=witnessed_log("alice bob"),
        notes=replace(
            SETTINGS, agents=tuple(old for old in SETTINGS.agents if old.name != "carol")
        ).to_json(),
        revoked_keys=revoked_keys(revoked),
    )
    assert attempt(org, org.adopt, proposal) == expected


def test_a_block_ends_only_with_a_policy_that_unblocks_the_key() -> None:
    org = InMemoryOrg()
    org.block("carol", "dan rita")
    org.change()
    assert org.state.blocked == {key("carol").id, key("carol/witness").id}
    org.change(notes=replace(SETTINGS, unblocks=frozenset({key("carol").id})).to_json())
    assert org.state.blocked == {key("carol/witness").id}


def test_a_policy_cannot_unblock_a_key_before_it_is_blocked() -> None:
    org = InMemoryOrg()
    notes = replace(SETTINGS, unblocks=frozenset({key("carol").id})).to_json()
    assert attempt(org, org.change, notes=notes) == "proposal.stale unblocks"


def test_a_proposal_may_predate_the_last_release_but_not_the_last_policy() -> None:
    org = InMemoryOrg()
    org.release()
    assert attempt(org, org.change, seen=FIRST_HEAD) == OK
    assert attempt(org, org.change, seen=FIRST_HEAD) == "proposal.stale releases"
    assert (
        attempt(org, org.adopt, replace(org.propose(), inherited=(Outcome(commit=FOREIGN),)))
        == "proposal.stale releases"
    )


@pytest.mark.parametrize(
    ("kept", "expected"),
    [
        (slice(3), OK),
        (slice(1, 3), OK),
        (slice(2), "proposal.incomplete releases"),
        (slice(2, 3), "proposal.incomplete releases"),
    ],
)
def test_a_new_log_must_inherit_all_revocations_and_all_outcomes_since_the_last_policy(
    kept: slice, expected: str
) -> None:
    org = InMemoryOrg()
    org.release()
    org.release(action="revoke")
    org.change()
    org.release("2.0")
    inherited = org.propose(log=NEW_LOG).inherited[kept]
    proposal = replace(org.propose(log=NEW_LOG, seen=heads_of(inherited)[-1]), inherited=inherited)
    assert (
        answer(check_valid_successor, proposal, org.state, org.store)
        == attempt(org, org.adopt, proposal)
        == expected
    )


@pytest.mark.parametrize("changes", [{}, {"signers": POLICY.signers[:-1]}, {"log": NEW_LOG}])
def test_a_signed_policy_is_adopted_at_once_and_ends_open_requests(changes: dict[str, Any]) -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    assert attempt(org, org.change, **changes) == OK
    assert org.ceremony_state_of(asked).ending is EndReason.VOID


def test_a_signed_policy_does_not_wait_for_a_witness_who_can_still_cosign_afterward() -> None:
    org = InMemoryOrg()
    asked = org.release(witness="")
    assert attempt(org, org.change) == OK
    org.cosign_checkpoint("alice")
    assert org.bundle(asked)


@pytest.mark.parametrize("order", ["alice alice/hybrid/2", "alice/hybrid/2 alice"])
def test_a_members_hybrid_signature_is_kept_instead_of_their_classical_one(order: str) -> None:
    org = InMemoryOrg()
    org.change(root=replace(ROOT, signers=(signer("alice alice/hybrid/2", "root"), *ROOT.signers[1:])))
    proposal = org.propose("")
    for label in order.split():
        proposal = sign_proposal(proposal, secret(label), org.state)
    assert [signature.keyid for signature in proposal.policy_signatures] == [key("alice/hybrid/2").id]


def test_a_key_adds_a_signature_only_if_it_counts_and_its_owner_has_not_signed() -> None:
    org = InMemoryOrg()
    signers = tuple(signer("carol/2", "security") if old.name == "carol" else old for old in POLICY.signers)
    proposal = org.propose("alice", signers=signers)

    def useful() -> list[str]:
        labels = "alice", "bob", "carol", "dan"
        return [label for label in labels if can_add_signature(proposal, key(label).id, org.state)]

    assert useful() == ["bob", "carol"]
    org.block("carol", "dan rita")
    assert useful() == ["bob"]


def test_a_salt_after_the_first_policy_is_one_that_readers_recognize() -> None:
    store = MemoryStore()
    state_machine = CoordinatorStateMachine(None, store, at=START)
    state_machine.adopt_policy(first_proposal())

    state_machine.add_salt(bytes(LOG_SALT_BYTES))

    assert is_salt(store.entries[2].entry, 2)
