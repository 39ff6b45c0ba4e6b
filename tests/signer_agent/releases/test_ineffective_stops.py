# SPDX-License-Identifier: Apache-2.0
"""A stop that never took effect, or that came too late, must not be reported as confirmed."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transfer_files import SignedItem, write_transfer_file
from quorumseal.rpc.transport import LogPage
from quorumseal.rules.proposals import Proposal, awaited_signers
from signer_agent.signing.statements import now
from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, HOUR, approval, rejection, subject
from tests.harness.in_memory_org import ROLES, witnessed_log
from tests.harness.keys import key

pytestmark = [pytest.mark.slow, pytest.mark.policy(log=witnessed_log("carol"))]

VETO = "reject widget@1.0 --reason Malware. --yes"
WAIT = "wait --confirmed --timeout 0"


def test_a_dropped_veto_is_not_confirmed_after_its_request_is_aborted(people: CliOrg) -> None:
    request = people.org.submit_request()
    people.link.take = lambda _: None
    people.run("carol", VETO, exit_code=3)
    people.org.force("abort", {"ending": "expired"}, request)

    refused = people.run("carol", WAIT, exit_code=3)

    assert "Your veto of widget@1.0 has not taken effect" in refused.text
    (file,) = people.agent_factory.home("carol").stops_directory.iterdir()
    assert f"rm {file}" in refused.text
    file.unlink()
    people.run("carol", WAIT)


@pytest.mark.parametrize("is_aborted", [False, True])
def test_a_revocation_is_not_confirmed_without_its_commit_entry(people: CliOrg, is_aborted: bool) -> None:
    org = people.org
    org.release(witness="carol")
    revocation = org.submit_request(action="revoke")

    def log_without_commit(envelope: Envelope) -> None:
        org.now = now()
        org.force("statement", envelope.to_json(), revocation)

    people.link.take = log_without_commit
    for name in "alice", "carol":
        people.run(name, f"revoke widget@1.0 --reason Bad. --yes --request {revocation.digest}")
    org.force("abort" if is_aborted else "commit", {"ending": "expired"} if is_aborted else None, revocation)
    assert people.run("carol", WAIT, exit_code=None).exit == (3 if is_aborted else 0)


def test_a_signed_policy_that_is_withheld_is_not_confirmed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def drop_once_signed(proposal: Proposal) -> None:
        people.link.proposals = [proposal] if awaited_signers(proposal, people.org.state) else []

    monkeypatch.setattr(people.link, "put_proposal", drop_once_signed)
    name = people.run("alice", "policy edit --renew --yes --json").json["proposal"]
    people.run("bob", f"policy sign {name} --yes", exit_code=3)
    for signer in "alice", "bob":
        assert "Your policy change of" in people.run(signer, WAIT, exit_code=3).text


def test_a_veto_is_too_late_if_a_parallel_request_is_committed_just_before_it(people: CliOrg) -> None:
    org = people.org
    real = org.submit_request()
    decoy = org.force_request()

    def commit_the_other_request_first(veto: Envelope) -> None:
        org.now = now()
        for name in "alice", "dan":
            org.force("statement", approval(name, real, org.now, ROLES, "").to_json(), real)
        org.force("commit", None, real)
        org.force("note", veto.to_json())
        org.force("abort", {"ending": "rejected"}, decoy)

    people.link.take = commit_the_other_request_first
    shown = people.run("carol", f"{VETO} --request {decoy.digest}", exit_code=3).text
    assert "Confirmed" not in shown
    assert "Too late: widget 1.0 was approved first." in shown
    assert "quorumseal hold widget@1.0 --reason TEXT" in shown
    assert "An objection did not stop widget@1.0" in people.run("bob", WAIT).text
    for command in "show widget@1.0 --json", "list --json":
        assert people.run("carol", command).json["confirmed"] is False
    org.reject(org.submit_request(version="3.0"), "carol")
    assert "came too late" in people.run("carol", WAIT, exit_code=3).text


@pytest.mark.parametrize("is_newest_stop", [True, False])
def test_a_late_veto_fails_only_its_signers_wait_and_is_named_to_everyone_else(
    people: CliOrg, is_newest_stop: bool
) -> None:
    org = people.org
    org.release(action="break-glass", witness="carol")
    org.submit_request()
    people.run("carol", VETO, exit_code=3)
    if not is_newest_stop:
        org.submit_request(version="3.0")
        people.run("rita", "cancel widget@3.0 --yes")

    own = people.run("carol", WAIT, exit_code=3).text
    assert "came too late" in own
    assert "Confirmed" not in own

    shown = people.run("bob", WAIT).text
    assert shown.startswith("! An objection did not stop widget@1.0")
    assert "every rejection, hold, revocation, and policy in the current log." in shown
    assert shown.endswith("quorumseal show widget@1.0")
    assert "quorumseal revoke" not in shown
    assert people.run("bob", f"{WAIT} --json").json["too_late"] == ["widget@1.0"]

    org.release(action="revoke", witness="carol")
    assert "too_late" not in people.run("bob", f"{WAIT} --json").json


def test_a_veto_is_too_late_even_if_the_log_shows_no_cosignature_for_the_release(people: CliOrg) -> None:
    people.org.release(witness="", expires=people.org.now + HOUR, notes=None)
    people.org.wait(2 * HOUR)
    people.org.submit_request()
    shown = people.run("carol", VETO, exit_code=3).text
    assert "Too late: widget 1.0 was approved first." in shown


def test_rejecting_a_decoy_does_not_erase_a_dropped_veto(people: CliOrg) -> None:
    request = people.org.submit_request()
    dropped: list[Envelope] = []
    people.link.take = dropped.append
    people.run("carol", VETO, exit_code=3)
    people.org.force("abort", {"ending": "expired"}, request)
    people.link.take = lambda sent: None if sent in dropped else people.link.take_now(sent)
    people.org.submit_request(action="break-glass")
    people.run("carol", VETO)
    assert "has not taken effect" in people.run("carol", WAIT, exit_code=3).text


def test_wait_keeps_waiting_while_a_revocation_collects_its_approvals(people: CliOrg) -> None:
    people.org.release(witness="carol")
    revocation = people.org.submit_request(action="revoke")
    people.run("carol", "revoke widget@1.0 --reason Bad. --yes")

    def approve_meanwhile(page: LogPage) -> LogPage:
        if "wait" in people.link.calls and revocation.digest in people.org.state.open_ceremonies:
            people.org.approve(revocation, "alice")
        return page

    people.link.calls = []
    people.link.change_page = approve_meanwhile
    assert "Confirmed:" in people.run("carol", "wait --confirmed --timeout 60s").text


def test_a_veto_of_the_ratification_says_that_the_break_glass_release_stays_valid(people: CliOrg) -> None:
    people.org.release(action="break-glass", witness="carol")
    people.org.submit_request()
    result = people.run("carol", f"{VETO} --json", exit_code=3).json
    assert result["done"] is True
    assert result["confirmed"] is False
    people.org.release(action="hold", witness="carol")
    people.run("carol", WAIT, exit_code=3)  # The hold will expire.
    people.org.release(action="revoke", witness="carol")
    people.run("carol", WAIT)


def test_revoking_a_shared_file_of_another_version_does_not_hide_that_a_veto_is_too_late(
    people: CliOrg,
) -> None:
    org = people.org
    license_file = subject("LICENSE", b"license")
    org.release(witness="carol", artifacts=(license_file, subject()))
    org.release("0.9", witness="carol", artifacts=(license_file,))
    org.release("0.9", "revoke", witness="carol", artifacts=(license_file,))
    org.force_request()
    assert "Too late" in people.run("carol", VETO, exit_code=3).text


@pytest.mark.policy(log=witnessed_log("bob"))
def test_an_unconfirmed_revocation_does_not_make_a_late_veto_confirmed(people: CliOrg) -> None:
    org = people.org
    org.release(action="break-glass", witness="bob")
    vetoed = org.submit_request()
    people.run("carol", f"{VETO} --request {vetoed.digest}", exit_code=None)
    org.cosign_checkpoint("bob")
    org.release(action="revoke", witness="")
    result = people.run("carol", f"{VETO} --request {vetoed.digest} --json").json
    assert result["confirmed"] is False
    assert result["unconfirmed"] == ["bob"]


@pytest.mark.policy(log=witnessed_log())
def test_an_unconfirmed_higher_threshold_does_not_confirm_a_veto(people: CliOrg) -> None:
    people.org.change(log=witnessed_log(threshold=3))
    people.org.submit_request()
    assert people.run("carol", f"{VETO} --json").json["unconfirmed"] == ["alice", "bob"]


@pytest.mark.policy(log=witnessed_log())
def test_a_withheld_higher_threshold_that_follows_a_veto_does_not_confirm_it(people: CliOrg) -> None:
    withheld = people.org.propose(log=witnessed_log(threshold=3))
    people.org.submit_request()
    people.run("carol", VETO)
    people.org.adopt(withheld)
    assert people.run("carol", "show widget@1.0 --json").json["unconfirmed"] == ["alice", "bob"]


@pytest.mark.policy(log=witnessed_log())
def test_revoking_a_witness_key_does_not_hide_that_a_veto_is_too_late(people: CliOrg) -> None:
    """The coordinator may have withheld another witness's cosignature of the release."""
    org = people.org
    revoked = (RevokedKey(id=key("bob/witness").id, good_until=org.state.witness_state.head),)
    org.release(witness="bob")
    agents = tuple(agent for agent in org.settings.agents if agent.name != "bob")
    notes = replace(org.settings, agents=agents).to_json()
    org.change(log=witnessed_log("alice carol"), notes=notes, revoked_keys=revoked)
    org.cosign_checkpoint("alice carol")
    org.submit_request()
    assert "Too late" in people.run("carol", VETO, exit_code=3).text


@pytest.mark.policy(log=witnessed_log("carol"))
def test_a_submitted_veto_is_remembered_if_the_coordinator_is_down(people: CliOrg) -> None:
    veto = rejection("dan", people.org.submit_request(), now(), ROLES)
    write_transfer_file("in.transfer", [SignedItem(envelope=veto)])
    people.link.is_down = True
    people.run("carol", "submit in.transfer", exit_code=7)
    people.link.is_down = False
    assert "has not taken effect" in people.run("carol", WAIT, exit_code=3).text


@pytest.mark.policy(log=witnessed_log("carol"))
def test_a_submitted_approval_of_a_vetoed_release_is_not_a_stop(people: CliOrg) -> None:
    people.run("carol", "list")
    late = approval("alice", people.org.submit_request(), now(), ROLES, "")
    write_transfer_file("in.transfer", [SignedItem(envelope=late)])
    people.link.is_down = True
    people.run("carol", "submit in.transfer", exit_code=7)
    people.link.is_down = False
    people.run("carol", VETO)
    people.run("carol", "submit in.transfer", exit_code=None)
    assert "Confirmed:" in people.run("carol", WAIT).text


@pytest.mark.policy(log=witnessed_log())
def test_a_veto_names_the_witnesses_that_a_withheld_policy_then_removes(people: CliOrg) -> None:
    withheld = people.org.propose(log=witnessed_log("carol"))
    veto = f"{VETO} --request {people.org.submit_request().digest}"
    people.run("carol", veto)
    people.org.adopt(withheld)
    assert "still accept alice and bob as witnesses" in people.run("carol", WAIT).text


def test_a_submitted_approval_of_a_hidden_request_is_remembered(people: CliOrg) -> None:
    people.org.release(witness="carol")
    hidden = branch_of(people.org).submit_request(action="revoke")
    write_transfer_file("in.transfer", [SignedItem(envelope=approval("alice", hidden, now(), ROLES, ""))])
    people.run("bob", "submit in.transfer", exit_code=None)
    assert "has not taken effect" in people.run("bob", WAIT, exit_code=3).text


def test_a_veto_says_which_released_versions_have_the_same_files(people: CliOrg) -> None:
    people.org.release(witness="carol")
    people.org.submit_request(version="2.0", artifacts=(subject(), subject("NOTES.txt", b"padding")))
    shown = people.run("carol", VETO.replace("1.0", "2.0")).text
    assert "Some of these files are also in widget 1.0, which your veto spares." in shown


@pytest.mark.parametrize("kind", ["rejection", "policy"])
def test_a_submitted_stop_that_is_dropped_is_not_confirmed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, kind: str
) -> None:
    org = people.org
    veto = SignedItem(envelope=rejection("carol", org.submit_request(), org.now, ROLES))
    write_transfer_file("in.transfer", [veto if kind == "rejection" else org.propose()])
    people.link.take = lambda _: None
    monkeypatch.setattr(people.link, "put_proposal", lambda _: None)
    people.run("bob", "submit in.transfer", exit_code=None)
    assert f"{kind} " in people.run("bob", WAIT, exit_code=3).text


@pytest.mark.parametrize("version", ["v1.0", "1.0.0"])
def test_vetoed_files_get_a_warning_under_another_version(people: CliOrg, version: str) -> None:
    people.org.reject(people.org.submit_request(), "carol")
    people.org.submit_request(version=version, artifacts=(subject(),))
    people.build(GOOD)
    refused = people.refused("alice", f"approve widget@{version} {ARTIFACT} --yes")
    assert f"1 file was vetoed as widget 1.0 │ {ARTIFACT}" in refused.text


def test_a_released_file_gets_no_warning_because_a_vetoed_version_also_had_it(people: CliOrg) -> None:
    org = people.org
    org.release(witness="carol")
    org.reject(org.submit_request(version="2.0", artifacts=(subject(),)), "carol")
    org.submit_request(version="3.0", artifacts=(subject(),))
    people.build(GOOD)
    assert "vetoed" not in people.run("alice", f"review widget@3.0 {ARTIFACT}", exit_code=None).text


@pytest.mark.parametrize(("action", "state"), [("revoke", "revoked"), ("hold", "on hold")])
def test_screens_say_that_a_stop_of_a_shared_file_covers_only_part_of_another_version(
    people: CliOrg, action: str, state: str
) -> None:
    org = people.org
    license_file = subject("LICENSE", b"license")
    org.release(witness="carol", artifacts=(license_file, subject()))
    org.release("0.9", witness="carol", artifacts=(license_file,))
    org.release("0.9", action, witness="carol", artifacts=(license_file,))

    for command, exit_code in ("show", 0), ("fetch", 4), ("wait", 4), ("review", 0):
        shown = people.run("alice", f"{command} widget@1.0", exit_code=exit_code).text
        assert f"widget 1.0 is only partly {state}" in shown
        assert f"quorumseal {action} widget@1.0 --reason TEXT" in shown

    for name in "alice", "carol":
        people.run(name, f"{action} widget@1.0 --reason Bad. --yes")
    assert f"widget 1.0 is {state}" in people.run("alice", "show widget@1.0").text
