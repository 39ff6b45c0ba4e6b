# SPDX-License-Identifier: Apache-2.0
"""Tests that no screen takes a key's signature for its owner's act, or says "the keys" about some of them."""

import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from quorumseal.errors import CoordinatorError
from quorumseal.frozen import replace
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import Proposal, open_enrollment, sign_proposal
from signer_agent.organization.proposals import name_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, signer
from tests.harness.grpc_org import enrollment_of
from tests.harness.keys import key, secret
from tests.harness.process_org import ProcessOrg
from tests.policy.harness import context_of, draft_edit, replies, with_signatures

pytestmark = pytest.mark.slow
DAN = [fingerprint(key(label)) for label in ("dan", "dan/spare", "dan/witness")]
SPARE = DAN[1]


def renewal_by_thief(people: CliOrg) -> Proposal:
    proposal = sign_proposal(draft_edit(people.org, renew=True), secret("alice"), people.org.state)
    people.link.put_proposal(proposal)
    return proposal


@pytest.mark.parametrize("options", ["", "--yes", "--yes --json"])
def test_policy_sign_does_not_recommend_a_proposal_that_a_thief_signed(people: CliOrg, options: str) -> None:
    proposal = renewal_by_thief(people)

    screen = people.run("alice", f"policy sign {options}", exit_code=3).text

    assert "Your key has already signed this proposal on another computer" in screen
    assert "Change the policy's expiry" in screen
    assert "quorumseal key block alice --reason TEXT" in screen
    assert name_of(proposal) not in screen


def test_the_computer_that_signed_a_proposal_repeats_its_changes_and_its_name(people: CliOrg) -> None:
    name = people.run("alice", "policy edit --renew --yes --json").json["proposal"]

    screen = people.run("alice", "policy sign").text

    assert "Change the policy's expiry" in screen
    assert screen.endswith(f"quorumseal policy sign {name}")


def test_a_signature_on_a_root_does_not_make_another_proposal_with_that_root_ones_own(people: CliOrg) -> None:
    org = people.org
    people.run("bob", "team remove alice --successor dan --yes")
    people.run("alice", f"policy sign {name_of(people.link.proposals[-1])} --yes")
    signed = people.link.proposals[-1]
    other = draft_edit(org, renew=True).policy
    payload = org.propose(
        "",
        signed.root,
        signers=signed.policy.signers,
        notes=signed.policy.notes,
        log=signed.policy.log,
        expires=other.expires,
    ).policy_payload
    moved = sign_proposal(
        replace(signed, policy_payload=payload, policy_signatures=()), secret("bob"), org.state
    )
    people.link.proposals[:] = [moved]

    screen = people.run("alice", "policy sign", exit_code=3).text

    assert "already signed a part of this proposal" in screen
    assert name_of(moved) not in screen


def test_only_the_computer_that_signed_prints_the_name_even_if_another_one_submits(team: ProcessOrg) -> None:
    team.create_organization()
    shutil.copytree(team.computer("alice"), team.computer("offline"), dirs_exist_ok=True)
    transfers = f"--from {team.carry_log('alice', 'offline')} --out signed.transfer"
    signed = team.run("offline", f"policy edit --renew {transfers} --yes").text
    name = signed.split()[-1]
    team.run("alice", f"submit {team.computer('offline')}/signed.transfer")

    refused = team.run("alice", "policy sign", exit_code=3).text

    assert "on another computer" in refused
    assert name not in refused
    assert team.run("bob", f"policy sign {name} --yes --json").json["adopted"] is True


@pytest.mark.parametrize(("approvers", "stop"), [("alice", "reject"), ("alice carol", "hold")])
@pytest.mark.parametrize("files", ["", ARTIFACT])
def test_approve_compares_the_files_although_the_key_has_already_approved(
    people: CliOrg, approvers: str, stop: str, files: str
) -> None:
    people.org.approve(people.org.submit_request(), approvers)
    approve = f"approve widget@1.0 {files} --yes"
    assert people.refused("alice", approve, exit_code=0).out.startswith("· Your key has already approved")

    people.build(b"Alice's own build")
    refused = people.refused("alice", approve)

    assert refused.code == "artifact.other"
    assert refused.err.endswith(f"quorumseal {stop} widget@1.0 --reason TEXT\n")


@pytest.mark.parametrize("has_other_copy", [False, True])
def test_a_repeated_approve_fails_if_the_directory_has_none_of_the_approved_files(
    people: CliOrg, has_other_copy: bool
) -> None:
    people.org.approve(people.org.submit_request(), "alice")
    Path("dist").mkdir()
    shutil.copy(ARTIFACT, "dist")
    assert "already approved" in people.refused("alice", "approve widget@1.0 ./dist/", exit_code=0).text

    Path("dist", ARTIFACT).rename("dist/another-name")
    if not has_other_copy:
        Path(ARTIFACT).unlink()
    refused = people.refused("alice", "approve widget@1.0 dist")

    assert refused.code == "artifact.other"
    assert "None of the approved files is in dist" in refused.text
    assert refused.err.endswith("quorumseal reject widget@1.0 --reason TEXT\n")


def test_the_signer_of_a_new_agent_key_is_told_of_a_signing_key_that_stays_valid(people: CliOrg) -> None:
    enrolled = enrollment_of("dan/2", secret("dan/invitation"))
    pending = PendingPolicyChanges(proposals=(), enrollments=(enrolled,), invited=())
    people.link.get_pending = lambda: pending  # type: ignore[method-assign]
    (reply,) = replies("dan", *open_enrollment(enrolled).keys)

    screen = people.run(
        "alice", f"policy edit --revoke-key {DAN[2]} --since 2027-01-01 --key {reply} --yes"
    ).text

    assert f"stays valid. Sign only if dan wants to keep this key: {DAN[0]}" in screen


@pytest.mark.parametrize("is_refused", [False, True])
def test_a_signature_for_one_release_gives_the_next_no_check_mark(people: CliOrg, is_refused: bool) -> None:
    org = people.org
    first = org.submit_request(version="1.0")
    second = org.submit_request(version="1.1", artifacts=first.artifacts)

    def thief_approves() -> str:
        if is_refused:
            org.reject(first, "alice")
        org.approve(second, "alice")
        return "yes"

    screen = people.run("alice", "approve", thief_approves, exit_code=None).text

    assert ("✓ You approved widget 1.0" in screen) is not is_refused
    assert "· Your key has already approved widget 1.1" in screen


def test_a_block_of_one_key_names_the_keys_that_still_work(people: CliOrg) -> None:
    people.run("alice", f"key block dan --key {SPARE} --yes")

    screen = people.run("bob", f"key block dan --key {SPARE} --yes").text
    answer = people.run("bob", f"key block dan --key {SPARE} --yes --json").json

    blocked, working = screen.split("✓ Only these keys of dan are blocked")[1].split(
        "! Other keys of dan still"
    )
    assert [digits for digits in DAN if digits in blocked] == [SPARE]
    assert [digits for digits in DAN if digits in working] == [DAN[0], DAN[2]]
    assert "block them: quorumseal key block dan " in working
    assert answer["blocked_keys"] == [SPARE]
    assert answer["working_keys"] == [DAN[0], DAN[2]]


def test_an_owner_with_a_spare_key_is_told_which_keys_need_a_second_person(people: CliOrg) -> None:
    screen = people.run("dan", "key block dan --yes").text
    answer = people.run("alice", "policy show --json").json

    waiting, blocked = screen.split("needs a second person")[1].split("✓ Only these keys of dan are blocked")
    assert answer["blocked"] == ["dan"]
    assert [digits for digits in DAN if digits in waiting] == DAN[1:]
    assert [digits for digits in DAN if digits in blocked] == DAN[:1]
    assert screen.endswith("Ask a colleague to run: quorumseal key block dan --reason TEXT")


def test_a_repeated_block_is_not_reported_as_a_new_signature(people: CliOrg) -> None:
    people.org.block("dan", "alice")
    assert people.run("alice", "key block dan --yes").text.startswith("○ Your key has already signed.")


def test_a_key_that_leaves_the_policy_during_its_block_is_not_reported_as_blocked(people: CliOrg) -> None:
    org = people.org

    def submit_and_rotate(envelope: Envelope) -> None:
        people.link.take_now(envelope)
        others = [listed for listed in org.state.policy.signers if listed.name != "rita"]
        org.change(signers=(*others, signer("rita/next", "managers")))

    people.link.take = submit_and_rotate
    answer = people.run("alice", f"key block rita --key {fingerprint(key('rita'))} --yes --json").json

    assert answer["blocked"] is False
    assert answer["blocked_keys"] == []


@pytest.mark.parametrize("earlier", ["nothing", "one vote", "spare blocked", "keys removed"])
def test_a_reset_with_since_revokes_all_everyday_keys(people: CliOrg, earlier: str) -> None:
    org = people.org
    if earlier == "one vote":
        org.block("dan", "alice")
    elif earlier == "spare blocked":
        org.block("dan", "alice bob", keys=frozenset({key("dan/spare").id}))
    elif earlier == "keys removed":
        config = replace(policy_config_of(org.state.root, org.state.policy), without_keys=frozenset({"dan"}))
        removal = draft_change(config, PolicyEditOptions(), [], context_of(org), at=org.now)
        org.adopt(with_signatures(org, removal))

    enrolled = enrollment_of("dan/2", secret("dan/invitation"))
    pending = PendingPolicyChanges(proposals=(), enrollments=(enrolled,), invited=())
    people.link.get_pending = lambda: pending  # type: ignore[method-assign]
    (reply,) = replies("dan", *open_enrollment(enrolled).keys)
    people.run("alice", f"team reset dan --since 2027-01-01 --key {reply} --yes")

    revoked = {listed.id for listed in people.link.proposals[-1].policy.revoked_keys}
    assert revoked == {key(label).id for label in ("dan", "dan/spare", "dan/witness")}


def test_a_reset_with_since_suggests_the_command_that_keeps_a_safe_spare(people: CliOrg) -> None:
    people.org.block("dan", "alice bob", keys=frozenset({key("dan").id}))
    enrolled = enrollment_of("dan/spare", secret("dan/invitation"))
    pending = PendingPolicyChanges(proposals=(), enrollments=(enrolled,), invited=())
    people.link.get_pending = lambda: pending  # type: ignore[method-assign]
    (reply,) = replies("dan", *open_enrollment(enrolled).keys)

    refused = people.run("alice", f"team reset dan --since 2027-01-01 --key {reply} --yes", exit_code=2)

    assert "dan joined with one of their current keys" in refused.text
    assert "someone has replaced" not in refused.text
    assert not people.link.proposals

    suggested = refused.text.rpartition("quorumseal ")[2]
    people.run("alice", suggested, str(reply), "yes")

    policy = people.link.proposals[-1].policy
    assert key("dan/spare") in policy.keys
    assert key("dan").id in {revoked.id for revoked in policy.revoked_keys}


def test_a_reset_of_a_phone_revokes_no_other_key_whatever_is_enrolled(people: CliOrg) -> None:
    enrolled = enrollment_of("dan/2", secret("dan/invitation"))
    pending = PendingPolicyChanges(proposals=(), enrollments=(enrolled,), invited=())
    people.link.get_pending = lambda: pending  # type: ignore[method-assign]
    (reply,) = replies("dan", *open_enrollment(enrolled).keys)

    reset = "team reset dan --phone https://approve.acme.example --since 2027-01-01"
    people.run("alice", f"{reset} --key {reply} --yes")

    assert people.link.proposals[-1].policy.revoked_keys == ()


def refuse_reads(people: CliOrg, code: str) -> None:
    people.link.read_log = Mock(side_effect=CoordinatorError(code))  # type: ignore[method-assign]


def test_json_reports_a_block_that_a_locked_out_agent_cannot_see_only_as_a_claim(people: CliOrg) -> None:
    people.link.take = lambda _: refuse_reads(people, "key.blocked")

    answer = people.run("rita", "key block rita --yes --json").json

    assert answer["locked_out"] is True
    assert answer["blocked"] is False
    assert answer["blocked_keys"] == []


def test_a_lockout_that_the_block_cannot_have_caused_is_an_error(people: CliOrg) -> None:
    """Dan's spare key keeps his agent key usable, so the refusal is no sign that the block was logged."""
    people.link.take = lambda _: refuse_reads(people, "key.blocked")

    refused = people.run("dan", "key block dan --yes", exit_code=3)

    assert refused.code == "key.blocked"
    assert not people.org.state.blocked


def test_json_reports_an_adoption_that_a_removed_agent_cannot_see_only_as_a_claim(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    name = people.run("bob", "team remove alice --successor dan --yes --json").json["proposal"]
    people.run("dan", f"policy sign {name} --yes")
    monkeypatch.setattr(people.link, "put_proposal", lambda _: refuse_reads(people, "caller.unknown"))

    answer = people.run("alice", f"policy sign {name} --yes --json").json

    assert answer["locked_out"] is True
    assert answer["adopted"] is False
