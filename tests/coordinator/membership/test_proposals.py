# SPDX-License-Identifier: Apache-2.0
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from coordinator.log.rollback_detector import DISCARDED_KIND
from coordinator.log.tip import LogTip
from coordinator.membership.members import MemberDirectory
from coordinator.membership.membership import (
    MAX_PROPOSALS_PER_CALLER,
    PROPOSAL_LIFETIME,
    complete_proposals,
    maintain_proposals,
)
from coordinator.membership.operator_changes import put_drafted, store_bootstrap_config
from coordinator.membership.store import StoredProposal, load_membership, put
from coordinator.writer.batch import LogKeys
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import EntryType, Outcome, heads_of, read_body, read_entry
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.rpc.transport import Transport
from quorumseal.rules.proposals import Proposal, awaited_signers, sign_proposal
from quorumseal.statements.size_limits import MAX_STATUS_BYTES_FOR_POLICY, RELEASE_BYTES
from tests.harness.documents import DAY, signer
from tests.harness.grpc_org import GrpcOrg, enrollment_of, error_of, now
from tests.harness.in_memory_org import ROOT, first_proposal, proposal_of, witnessed_log
from tests.harness.keys import key, secret
from tests.harness.policy_files import suggest_policy_file

pytestmark = pytest.mark.slow


def kept(transport: Transport) -> list[str]:
    return [proposal.policy.digest for proposal in transport.get_pending().proposals]


def test_the_first_policy_is_drafted_once_all_have_enrolled_and_adopted_once_all_have_signed(
    tmp_path: Path,
) -> None:
    roles = {"alice": {"engineering"}, "bob": {"security"}, "carol": {"release"}}
    with GrpcOrg(str(tmp_path / "database"), founded=False) as grpc_org:
        with grpc_org.storage.writing() as transaction:
            policy_file = suggest_policy_file("acme", ["widget"], roles)
            store_bootstrap_config(transaction, policy_file, origin="acme/1", log_key=key("log"))
        invitations = {name: grpc_org.invite(name) for name in roles}
        transport = grpc_org.link("alice")
        for name, invitation in invitations.items():
            assert name == "alice" or kept(transport) == []
            grpc_org.link(invitation.key).enroll(enrollment_of(name, invitation.key))
        (first,) = transport.get_pending().proposals
        assert error_of(transport.put_proposal, first_proposal(at=now())).code_and_cause == "proposal.stale"
        assert error_of(transport.get_attachments, [key("log").id]).code == "coordinator.not_set_up"

        # carol loses her key before she has signed.
        again = grpc_org.invite("carol")
        transport.enroll(enrollment_of("carol/2", again.key))
        assert (
            error_of(transport.put_proposal, sign_proposal(first, secret("alice"), None)).code_and_cause
            == "proposal.stale"
        )
        (draft,) = transport.get_pending().proposals
        for label in "alice", "bob", "carol/2", "carol/2":
            transport.put_proposal(sign_proposal(draft, secret(label), None))
        assert grpc_org.state.policy.lineage == (draft.policy.digest,)
        pending = grpc_org.link("carol/2").get_pending()
        assert pending.proposals == ()
        assert pending.enrollments == ()
        assert pending.invited == ()


def test_proposal_signatures_accumulate_and_adoption_discards_competing_proposals(grpc_org: GrpcOrg) -> None:
    transport = grpc_org.link("dan")
    proposal = grpc_org.propose("alice", expires=now() + DAY)
    transport.put_proposal(proposal)
    transport.put_proposal(grpc_org.propose("carol", expires=now() + 2 * DAY))
    assert awaited_signers(transport.get_pending().proposals[0], grpc_org.state) == ("bob", "carol")
    transport.put_proposal(
        sign_proposal(replace(proposal, policy_signatures=()), secret("bob"), grpc_org.state)
    )
    assert grpc_org.state.policy.digest == proposal.policy.digest
    assert kept(transport) == []


def test_resubmitting_a_policy_with_a_different_root_does_not_alter_the_stored_proposal(
    grpc_org: GrpcOrg,
) -> None:
    transport = grpc_org.link("dan")
    proposal = grpc_org.propose("alice", expires=now() + DAY)
    transport.put_proposal(proposal)
    transport.put_proposal(Proposal(policy_payload=proposal.policy_payload, root_payload=write_payload(ROOT)))
    assert transport.get_pending().proposals == (proposal,)


def test_a_proposal_needs_a_current_administrators_signature_and_an_available_log_key(
    grpc_org: GrpcOrg,
) -> None:
    transport = grpc_org.link("dan")
    state = grpc_org.state
    own_root = replace(
        ROOT, previous=state.root.digest, signers=(signer("dan", "root"), signer("rita", "root"))
    )
    coup = proposal_of(grpc_org.propose("").policy, own_root, "dan rita", state)
    for proposal in grpc_org.propose(""), coup:
        assert error_of(transport.put_proposal, proposal).code_and_cause == "proposal.unsigned no_signature"
    elsewhere = grpc_org.propose(log=witnessed_log(by="mallory"))
    assert error_of(transport.put_proposal, elsewhere).code == "proposal.log_key"
    assert kept(transport) == []


def test_a_new_log_that_keeps_the_log_key_is_not_stored_once_that_key_is_replaced(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    transport = grpc_org.link("dan")
    retirement = grpc_org.propose(log=witnessed_log(origin="acme/2"))
    monkeypatch.setattr(grpc_org.writer, "keys", LogKeys(lambda: [secret("log/2")]))

    assert error_of(transport.put_proposal, retirement).code == "proposal.log_key"
    assert kept(transport) == []


def test_a_flood_of_proposals_displaces_only_its_senders_own(grpc_org: GrpcOrg) -> None:
    alices = grpc_org.propose("alice")
    bob = grpc_org.link("bob")
    grpc_org.link("alice").put_proposal(alices)
    flood = [grpc_org.propose("bob", expires=now() + days * DAY) for days in range(1, 6)]
    for flooding_proposal in flood:
        bob.put_proposal(flooding_proposal)
    assert {*kept(bob)} == {
        proposal.policy.digest for proposal in (alices, *flood[-MAX_PROPOSALS_PER_CALLER:])
    }


def test_a_proposal_survives_a_block_of_its_only_signer_and_is_removed_when_it_expires(
    grpc_org: GrpcOrg,
) -> None:
    transport = grpc_org.link("dan")
    proposal = grpc_org.propose("carol")
    transport.put_proposal(proposal)
    grpc_org.block("carol", "alice bob")
    for age, expected in (DAY, [proposal.policy.digest]), (PROPOSAL_LIFETIME, []):
        with grpc_org.storage.writing() as transaction:
            maintain_proposals(
                transaction, MemberDirectory(load_membership(transaction), grpc_org.state), at=now() + age
            )
        assert kept(transport) == expected


def test_a_fully_signed_proposal_is_adopted_at_once_although_a_request_is_open(grpc_org: GrpcOrg) -> None:
    transport = grpc_org.link("dan")
    _ = grpc_org.submit_request()
    proposal = grpc_org.propose()
    grpc_org.api._membership.close()  # The call itself must adopt the policy, without the background thread.
    transport.put_proposal(proposal)
    assert grpc_org.state.policy.digest == proposal.policy.digest
    assert kept(transport) == []


def test_a_coordinator_draft_is_stored_unsigned_and_replaces_the_previous_draft(grpc_org: GrpcOrg) -> None:
    transport = grpc_org.link("dan")
    draft = grpc_org.propose("", log=witnessed_log(by="log/2"))
    with grpc_org.storage.writing() as transaction:
        put_drafted(transaction, grpc_org.propose(""), at=now())
        put_drafted(transaction, draft, at=now())
    grpc_org.block("carol", "alice")
    assert kept(transport) == [draft.policy.digest]
    for name in "alice", "bob":
        transport.put_proposal(sign_proposal(draft, secret(name), grpc_org.state))
    assert grpc_org.state.policy.log.key == key("log/2")


def test_the_first_sender_cannot_evict_a_proposal_that_a_colleague_has_also_signed(grpc_org: GrpcOrg) -> None:
    alice = grpc_org.link("alice")
    state = grpc_org.state
    root = replace(ROOT, previous=state.root.digest, signers=ROOT.signers[1:])
    foreseen = proposal_of(grpc_org.propose("").policy, root, "alice", state)
    alice.put_proposal(foreseen)
    grpc_org.link("bob").put_proposal(sign_proposal(foreseen, secret("bob"), state))
    for days in range(1, 2 + MAX_PROPOSALS_PER_CALLER):
        alice.put_proposal(grpc_org.propose("alice", expires=now() + days * DAY))
    assert len(kept(alice)) == MAX_PROPOSALS_PER_CALLER + 1
    grpc_org.link("carol").put_proposal(sign_proposal(foreseen, secret("carol"), state))
    assert grpc_org.state.policy.digest == foreseen.policy.digest


def test_a_proposals_size_is_checked_before_its_signatures(grpc_org: GrpcOrg) -> None:
    large = grpc_org.propose("", notes={"long": "x" * (1 << 20)})
    assert error_of(grpc_org.link("rita").put_proposal, large).code == "proposal.too_large"


def test_an_initial_signer_stays_authenticated_while_the_first_policy_is_being_adopted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    roles = {"alice": {"engineering"}, "bob": {"security"}}
    known = list[bool]()
    with GrpcOrg(str(tmp_path / "database"), founded=False) as grpc_org:
        membership = grpc_org.api._membership
        follow = grpc_org.writer.reader.follow
        transport = grpc_org.link("alice")

        def call_then_follow(head: LogTip | None, added: Sequence[bytes]) -> None:
            membership.refresh()
            known.append(membership.find_caller(secret("alice/witness").public.raw) is not None)
            follow(head, added)

        with grpc_org.storage.writing() as transaction:
            policy_file = suggest_policy_file("acme", ["widget"], roles)
            store_bootstrap_config(transaction, policy_file, origin="acme/1", log_key=key("log"))
        for name in roles:
            invitation = grpc_org.invite(name)
            grpc_org.link(invitation.key).enroll(enrollment_of(name, invitation.key))
        (draft,) = transport.get_pending().proposals
        monkeypatch.setattr(grpc_org.writer.reader, "follow", call_then_follow)
        for name in roles:
            transport.put_proposal(sign_proposal(draft, secret(name), None))
        assert set(known) == {True}


def test_a_proposal_that_waits_is_not_verified_again(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    grpc_org.link("dan").put_proposal(grpc_org.propose("alice"))
    grpc_org.block("carol", "alice bob")
    with grpc_org.storage.writing() as transaction, monkeypatch.context() as patch:
        members = MemberDirectory(load_membership(transaction), grpc_org.state)
        costly = list[object]()
        for name in "check_valid_successor", "merge_proposals", "awaited_signers":
            patch.setattr(f"coordinator.membership.membership.{name}", lambda *given: costly.append(given))
        maintain_proposals(transaction, members, at=now())
        assert complete_proposals(members) == []
        assert costly == []
        assert len(load_membership(transaction).proposals) == 1


@pytest.mark.parametrize("is_stale", [False, True])
def test_a_stored_proposal_that_this_version_cannot_read_is_kept_until_it_is_stale(
    grpc_org: GrpcOrg, is_stale: bool
) -> None:
    """A proposal for a new log is checked again after every write, also by an older standby."""
    notes = {**(grpc_org.state.policy.notes or {}), "future_setting": True}
    proposal = grpc_org.propose("alice", notes=notes, log=witnessed_log(origin="log.acme.example/2"))
    digest = proposal.policy.digest
    at = now() + is_stale * (PROPOSAL_LIFETIME + DAY)
    with grpc_org.storage.writing() as transaction:
        put(transaction, digest, StoredProposal(proposal=proposal, at=now(), accounts=("alice",)))
        maintain_proposals(transaction, MemberDirectory(load_membership(transaction), grpc_org.state), at=at)
        assert (digest in load_membership(transaction).proposals) is not is_stale


def release_outcome(grpc_org: GrpcOrg) -> Outcome:
    """Release a version, and return the outcome that a new log can inherit."""
    grpc_org.approve(grpc_org.submit_request("1.0"))
    entries = map(read_entry, grpc_org.link("alice").read_log(None, 0).entries)
    return next(Outcome(commit=entry.digest) for entry in entries if entry.type is EntryType.COMMIT)


def test_a_caller_has_only_one_proposal_that_inherits_outcomes(grpc_org: GrpcOrg) -> None:
    inherited = (release_outcome(grpc_org),)
    ordinary = grpc_org.propose("alice", expires=now() + 9 * DAY)
    alice = grpc_org.link("alice")
    alice.put_proposal(ordinary)
    for origin in ("acme/2", "acme/3"):
        proposal = grpc_org.propose("alice", log=witnessed_log(origin=origin), seen=heads_of(inherited)[-1])
        alice.put_proposal(replace(proposal, inherited=inherited))
        assert set(kept(alice)) == {ordinary.policy.digest, proposal.policy.digest}


def test_a_new_log_that_inherits_a_full_status_file_passes_through_the_api_and_the_database(
    grpc_org: GrpcOrg,
) -> None:
    outcome = release_outcome(grpc_org)
    inherited = (outcome,) * (
        (MAX_STATUS_BYTES_FOR_POLICY - grpc_org.state.status_bytes - 1024) // RELEASE_BYTES
    )
    changes: dict[str, Any] = {"log": witnessed_log(origin="acme/2"), "seen": heads_of(inherited)[-1]}
    grpc_org.link("alice").put_proposal(replace(grpc_org.propose("alice", **changes), inherited=inherited))
    (pending,) = grpc_org.link("bob").get_pending().proposals
    grpc_org.link("bob").put_proposal(sign_proposal(pending, secret("bob"), grpc_org.state))
    first = grpc_org.link("carol").read_log("acme/2", 0, wait_seconds=0).entries[0]
    assert read_body(read_entry(first), PolicyEntryBody).inherited == inherited


@pytest.mark.parametrize(("setting", "mark"), [("discarded", "widget@1.0"), ("blocks", key("dan").id)])
def test_a_new_log_must_list_the_versions_and_blocks_that_a_restore_discarded(
    grpc_org: GrpcOrg, setting: str, mark: str
) -> None:
    policy = grpc_org.state.policy
    log = witnessed_log(origin="acme/2")
    alice = grpc_org.link("alice")
    with grpc_org.storage.writing() as transaction:
        transaction.kv_put(DISCARDED_KIND, mark, policy.log.origin.encode())
    assert error_of(alice.put_proposal, grpc_org.propose("alice", log=log)).code == "proposal.incomplete"

    complete = grpc_org.propose("alice", log=log, notes={**(policy.notes or {}), setting: [mark]})
    alice.put_proposal(complete)
    assert kept(alice) == [complete.policy.digest]
