# SPDX-License-Identifier: Apache-2.0
"""Tests who has to revoke a blocked key, and how a record shows the decisions of a revoked key."""

from quorumseal.frozen import replace
from quorumseal.record.duties import find_key_duty
from quorumseal.record.next_steps import KeyDuty
from quorumseal.rules.proposals import Proposal
from tests.harness.documents import revoked_keys
from tests.harness.in_memory_org import InMemoryOrg

ADMINISTRATORS = ("alice", "bob", "carol")


def propose_to_unblock(org: InMemoryOrg, by: str) -> Proposal:
    return org.propose(by, notes=replace(org.settings, unblocks=org.state.blocked).to_json())


def test_the_administrators_owe_a_new_policy_from_the_block_until_its_adoption() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice")
    assert find_key_duty(org.state, ()) is None

    org.block("dan", "bob")
    assert find_key_duty(org.state, ()) == KeyDuty(owners=("dan",), signers=ADMINISTRATORS, is_proposed=False)

    proposal = propose_to_unblock(org, "alice")
    expected = KeyDuty(owners=("dan",), signers=("bob", "carol"), is_proposed=True)
    assert find_key_duty(org.state, [proposal]) == expected

    org.adopt(propose_to_unblock(org, "alice bob"))
    assert find_key_duty(org.state, ()) is None


def test_no_proposal_helps_that_ignores_the_block_or_that_a_blocked_key_has_signed() -> None:
    org = InMemoryOrg()
    org.block("carol", "alice bob")
    proposals = [org.propose("alice"), propose_to_unblock(org, "carol")]
    expected = KeyDuty(owners=("carol",), signers=("alice", "bob"), is_proposed=False)
    assert find_key_duty(org.state, proposals) == expected


def test_the_timeline_marks_only_the_decisions_of_revoked_keys() -> None:
    org = InMemoryOrg()
    org.release(by="alice dan")
    others = tuple(signer for signer in org.state.policy.signers if signer.name != "dan")
    org.change(signers=others, revoked_keys=revoked_keys("dan"))

    marked = [event for event in org.record().timeline if "revoked" in event.description]
    assert [(event.signer, event.description) for event in marked] == [
        ("dan", "approved (by a key that is now revoked)")
    ]
