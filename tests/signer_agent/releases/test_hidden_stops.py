# SPDX-License-Identifier: Apache-2.0
"""Attacks in which a coordinator hides a veto, a revocation, or a policy while the signer sees a success."""

from pathlib import Path

import pytest

from quorumseal.errors import ProofError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.statements import Approval
from quorumseal.proofs.log.cosignature import Cosigner, cosigner_key_id, read_cosignatures
from quorumseal.proofs.log.signed_note import KEY_ID_SIZE, signature_line, split_note
from quorumseal.release_key.policy_receipts import sign_receipt
from quorumseal.replay.cosignatures import CosignatureNote
from quorumseal.replay.statement_checks import read_statement
from quorumseal.rpc.transfer_files import SignedItem, write_transfer_file
from quorumseal.rules.proposals import Proposal, awaited_signers
from quorumseal.statements.notes import RequestNotes
from signer_agent.release_key.signing_host import adopt_policy
from signer_agent.replica.own_stops import read_stops
from tests.harness.agents import branch_of, code_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, approval, sign, signer, subject
from tests.harness.in_memory_org import ROOT, InMemoryOrg, witnessed_log
from tests.harness.key_shares import with_threshold_keys
from tests.harness.keys import secret
from tests.harness.process_org import CommandResult
from tests.harness.publishers import PYPI, with_targets
from tests.release_key.harness import ReleaseKeyHarness, listing
from tests.signer_agent.releases.stop_commands import APPROVE, VETO, WAIT, has_valid_bundle

pytestmark = pytest.mark.slow

SERVER = witnessed_log("ci")
"""A log whose only witness is a machine."""


def renew_policy(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> CommandResult:
    """Have alice and bob renew the policy, and return the result of the command with the last signature."""

    def put_proposal(proposal: Proposal) -> None:
        people.link.proposals = [proposal] if awaited_signers(proposal, people.org.state) else []
        if not people.link.proposals:
            people.org.adopt(proposal)

    monkeypatch.setattr(people.link, "put_proposal", put_proposal)
    name = people.run("alice", "policy edit --renew --yes --json").json["proposal"]
    return people.run("bob", f"policy sign {name} --yes", exit_code=None)


@pytest.mark.parametrize(
    ("witness", "missing", "exit_code"),
    [
        ("alice", "alice and bob have", 0),
        pytest.param("ci", "ci has", 5, marks=pytest.mark.policy(log=SERVER)),
    ],
)
def test_a_veto_on_a_branch_of_its_own_is_reported_as_not_confirmed(
    people: CliOrg, witness: str, missing: str, exit_code: int
) -> None:
    request = people.org.submit_request()
    main = people.org
    own_branch = branch_of(people.org)
    people.link.org = own_branch
    vetoed = people.run("carol", VETO, exit_code=None)
    people.link.org = main
    for name in "dan", "alice":
        people.run(name, APPROVE)
    people.agent_factory.synced(witness)
    assert has_valid_bundle(main, request)

    assert f"Not confirmed yet: {missing} not received your veto." in vetoed.text
    assert "Confirmed" not in vetoed.text
    assert vetoed.exit == exit_code
    people.link.org = own_branch
    assert missing in people.run("carol", WAIT, exit_code=5).text


def test_a_veto_that_is_not_logged_fails_both_reject_and_wait(people: CliOrg) -> None:
    people.org.submit_request()
    people.link.take = lambda _: None
    for command in VETO, WAIT:
        result = people.run("carol", command, exit_code=3)
        assert result.code == "log.withheld"
        assert "Confirmed" not in result.text
        assert "Tell your colleagues directly." in result.text


def veto_and_fork(people: CliOrg) -> tuple[InMemoryOrg, InMemoryOrg]:
    """Return the log with carol's veto, which the witness has cosigned, and a branch without that veto."""
    first = people.org.submit_request()
    main = people.org
    side = branch_of(people.org)
    people.run("carol", VETO, exit_code=None)
    people.agent_factory.synced("ci")
    side.now = main.now
    side.force("abort", {"ending": "expired"}, first)
    return main, side


@pytest.mark.policy(log=SERVER)
def test_approvals_from_a_branch_cannot_be_moved_behind_a_confirmed_veto(people: CliOrg) -> None:
    main, side = veto_and_fork(people)
    start = side.state.size
    second = side.force_request()
    people.link.org = side
    for name in "dan", "alice":
        assert "rejected" not in people.run(name, APPROVE).text
    people.link.org = main
    main.now = side.now
    for stored in side.store.entries[start:]:
        if stored.entry.type == "statement":
            main.force("statement", stored.entry.body, second)

    def finish() -> None:
        main.force("commit", None, second)
        people.agent_factory.synced("ci")

    error = code_of(finish)
    assert error is not None or not has_valid_bundle(main, second)
    assert error == "request.vetoes"


@pytest.mark.policy(log=SERVER)
def test_approvers_on_a_branch_refuse_a_request_that_lists_the_veto(people: CliOrg) -> None:
    main, side = veto_and_fork(people)
    side.force_request(notes=main.draft().notes)
    people.link.org = side
    assert people.refused("dan", APPROVE).code == "request.vetoes"


def test_a_veto_ends_a_parallel_request_for_the_version(people: CliOrg) -> None:
    decoy = people.org.submit_request(artifacts=(subject(content=b"one byte differs"),))
    real = people.org.submit_request("bob")
    vetoed = people.run("carol", f"{VETO} --request {decoy.digest}")
    for name in "dan", "alice":
        people.run(name, APPROVE, exit_code=None)
    assert not people.org.ceremony_state_of(real).is_committed
    assert people.org.ceremony_state_of(real).ending == "rejected"
    assert "This ends the request for widget 1.0 by bob" in vetoed.text


def test_a_forged_job_request_in_the_vetoers_name_does_not_turn_the_veto_into_a_cancellation(
    people: CliOrg,
) -> None:
    people.force("ci", on_behalf_of="carol", notes=RequestNotes(deadline=people.org.now + DAY).to_json())
    people.run("carol", VETO)
    people.run(
        "rita", f"request widget@1.0 {ARTIFACT} --yes --accept-warnings rejected-before", exit_code=None
    )
    result = people.run("dan", APPROVE, exit_code=None)
    assert "dan" not in people.signers()
    assert "carol vetoed this version" in result.text


@pytest.mark.policy(**with_targets(PYPI), log=witnessed_log("bob"))
@pytest.mark.parametrize("stop", ["revoke", "hold", "policy"])
def test_a_stop_that_is_withheld_from_the_publisher_is_an_error(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, stop: str
) -> None:
    people.org.release(witness="bob")
    if stop == "policy":
        result = renew_policy(people, monkeypatch)
    else:
        people.org.submit_request(action=stop)
        people.run("carol", f"{stop} widget@1.0 --reason Bad. --yes")
        result = people.run("bob", f"{stop} widget@1.0 --reason Bad. --yes", exit_code=None)
    assert result.exit == 5
    assert "Not confirmed yet: pub has not received" in result.text
    people.run("pub", "agent run --once")
    assert "Confirmed:" in people.run("bob", WAIT).text


@pytest.mark.policy(**with_threshold_keys(widget="dan rita"), log=witnessed_log("bob"))
def test_a_revocation_that_is_withheld_from_all_holders_names_them(people: CliOrg) -> None:
    people.org.release(witness="bob")
    people.org.submit_request(action="revoke")
    people.run("carol", "revoke widget@1.0 --reason Bad. --yes")
    text = people.run("bob", "revoke widget@1.0 --reason Bad. --yes").text
    assert "Not confirmed yet: dan and rita have not received the revocation of widget 1.0." in text
    people.run("rita", "list")
    people.run("bob", WAIT, exit_code=5)
    people.run("dan", "list")
    people.run("bob", WAIT)


@pytest.mark.policy(log=witnessed_log("bob"), release_keys=listing())
def test_a_policy_that_is_withheld_from_the_signing_host_is_an_error(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def serve_receipt_for(policy: str) -> None:
        receipts = (sign_receipt(policy, secret("release")),)
        people.link.release_key_status = replace(people.link.release_key_status, receipts=receipts)

    serve_receipt_for(people.org.state.policy.digest)
    host = ReleaseKeyHarness(tmp_path)
    host.org = branch_of(people.org)
    result = renew_policy(people, monkeypatch)
    assert host.sign(host.question(host.org.release(witness="bob")))  # It still trusts the old keys.

    assert result.exit == 5
    missing = "Not confirmed yet: the signing host for widget has not received the new policy."
    assert f"{missing} If this is urgent, shut them down until they have." in result.text
    assert "the signing host for widget has not received" in people.run("alice", "list").text
    people.run("bob", WAIT, exit_code=5)
    serve_receipt_for(people.org.state.policy.digest)
    people.run("bob", WAIT)


@pytest.mark.policy(**with_targets(PYPI), release_keys=listing())
def test_after_a_confirmed_policy_a_retired_root_gets_nothing_signed_or_delivered(
    people: CliOrg, tmp_path: Path
) -> None:
    main = people.org
    forged = branch_of(people.org)
    host = ReleaseKeyHarness(tmp_path)
    main.change(
        "alice bob carol dan", replace(ROOT, signers=(signer("carol", "root"), signer("dan", "root")))
    )
    people.run("pub", "agent run --once")
    adopt_policy(main.state.signed, tmp_path)
    signers = (*forged.state.policy.signers, signer("mallory", "engineering"))
    forged.change(log=witnessed_log("mallory"), signers=signers)
    host.org = forged
    people.link.org = forged
    malware = forged.release(by="mallory carol", witness="mallory")

    assert code_of(lambda: host.sign(host.question(malware))) is not None
    assert people.run("pub", "agent run --once", exit_code=3).code == "log.fork"
    publisher = people.agent_factory.open("pub")
    assert publisher.state.policy.digest == main.state.policy.digest


def test_omitting_a_cosignature_does_not_end_the_wait_of_a_new_witness(people: CliOrg) -> None:
    main = people.org
    main.release()
    people.agent_factory.synced("rita")
    main.change(log=witnessed_log("alice bob carol dan"))
    hidden = branch_of(main)
    withheld = main.propose(log=witnessed_log("dan rita"))
    main.release("1.0", "revoke")
    for name in "alice", "bob", "carol", "dan":
        people.agent_factory.synced(name)
    assert "Confirmed" in people.run("carol", WAIT).text

    hidden.now = main.now
    hidden.adopt(withheld)
    people.link.org = hidden
    size = hidden.state.size
    rita = people.agent_factory.synced("rita")
    assert hidden.state.size == size
    assert rita.state.witnesses_awaited_by("acme/rita") == {"acme/dan"}


@pytest.mark.policy(log=witnessed_log("ci rita"))
def test_replaying_an_old_cosignature_does_not_end_the_wait_of_a_returning_witness(people: CliOrg) -> None:
    people.org.change()
    people.agent_factory.synced("rita")
    old_cosignature = people.org.store.entries[-1].entry.body
    people.org.change(log=SERVER)
    _, hidden = veto_and_fork(people)
    assert "Confirmed" in people.run("carol", WAIT).text

    hidden.change(log=witnessed_log("ci rita"))
    hidden.force("note", old_cosignature)
    people.link.org = hidden
    size = hidden.state.size
    rita = people.agent_factory.synced("rita")

    assert hidden.state.size == size
    assert rita.state.witnesses_awaited_by("acme/rita") == {"acme/ci"}


@pytest.mark.policy(**with_targets(PYPI), log=SERVER)
def test_a_publishers_confirmation_cannot_be_relabeled_as_the_cosignature_of_a_witness(
    people: CliOrg,
) -> None:
    people.org.change()
    checkpoint = people.org.checkpoint()
    people.agent_factory.synced("pub")
    assert not people.org.state.lagging_publishers

    _, lines = split_note(read_body(people.org.store.entries[-1].entry, CosignatureNote).cosigned)
    signature = dict(lines)["pub"][KEY_ID_SIZE:]
    witness = Cosigner("acme/pub", secret("pub/witness").public)
    relabeled = signature_line(witness.name, cosigner_key_id(witness) + signature)

    with pytest.raises(ProofError, match="acme/pub is invalid"):
        read_cosignatures(checkpoint + relabeled.encode(), [witness])


def test_a_forged_hold_in_the_signers_name_does_not_attract_a_cancellation(people: CliOrg) -> None:
    decoy = people.org.force_request("ci", "hold", on_behalf_of="alice")
    result = people.run("alice", "cancel widget@1.0 --reason Leak.", exit_code=None)
    assert "No release of widget 1.0 is waiting for approval." in result.text
    assert "quorumseal cancel" not in result.text
    assert not people.org.ceremony_state_of(decoy).ending


@pytest.mark.parametrize("command", [VETO, "revoke widget@1.0 --reason Malware. --yes"])
def test_a_forged_approval_in_a_transfer_file_erases_no_record_of_a_withheld_stop(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    request = people.org.submit_request() if command == VETO else people.org.release()
    monkeypatch.setattr(people.link, "take", lambda _: None)
    people.run("carol", command, exit_code=3)
    home = people.agent_factory.home("carol")
    ((digest, record),) = read_stops(home)

    genuine = read_statement(approval("dan", request, people.org.now, "security").payload)
    assert isinstance(genuine, Approval)
    forged = replace(genuine, request=digest)
    write_transfer_file("forged", [SignedItem(envelope=sign(forged, "stranger"))])
    people.run("carol", "submit forged", exit_code=None)

    assert list(read_stops(home)) == [(digest, record)]


def test_an_earlier_copy_of_a_proposal_does_not_end_the_warning_about_a_withheld_policy(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    copies = []

    def withhold_policy(proposal: Proposal) -> None:
        copies.append(proposal)
        people.link.proposals = [proposal] if awaited_signers(proposal, people.org.state) else []

    monkeypatch.setattr(people.link, "put_proposal", withhold_policy)
    name = people.run("alice", "policy edit --renew --yes --json").json["proposal"]
    people.run("bob", f"policy sign {name} --yes", exit_code=3)

    write_transfer_file("earlier", copies[:1])
    people.run("bob", "submit earlier", exit_code=None)
    assert "is fully signed, but is NOT in" in people.run("bob", "list", exit_code=None).text
