# SPDX-License-Identifier: Apache-2.0
"""Tests air-gapped signing: carol's computer has no network, and dan carries the transfer files."""

from pathlib import Path

import pytest

from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rpc.transfer_files import SignedItem, SplitViewProof, read_transfer_file, write_transfer_file
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes
from signer_agent.agent import Agent
from signer_agent.air_gap.transfer import submit_transfer, write_log_export
from signer_agent.air_gap.transport import OfflineTransport
from tests.harness.agents import AgentFactory, branch_of, code_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, approval, sign
from tests.harness.in_memory_org import ROLES

pytestmark = pytest.mark.slow

REASON = Attachment.of(b"looks good", salt=bytes(16))
NOTES = DecisionNotes(reason=REASON.digest).to_json()


@pytest.fixture(autouse=True)
def small_pages_in_a_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("quorumseal.rpc.transport._FULL_PAGE_BYTES", 2000)


def carried(agent_factory: AgentFactory, out: str | None = "signed") -> Agent:
    write_log_export(agent_factory.open("dan"), "log")
    carol = agent_factory.open("carol", OfflineTransport("log", out))
    carol.sync()
    return carol


def submit(agent_factory: AgentFactory) -> list[tuple[str, str | None]]:
    results = submit_transfer(agent_factory.open("dan"), "signed")
    return [
        (result.what, result.error.code if result.error else None) for result in results if result.statement
    ]


def test_an_air_gapped_signer_reads_approves_and_witnesses(agent_factory: AgentFactory) -> None:
    org = agent_factory.org
    asked = org.approve(org.submit_request(), "alice", notes=NOTES)
    agent_factory.link.attachments = {REASON.digest: REASON}
    agent_factory.link.proposals = [org.propose("alice")]
    carol = carried(agent_factory)
    assert carol.state == org.state
    assert carol.attachments([REASON.digest]) == {REASON.digest: REASON}
    assert [*carol.transport.get_pending().proposals] == agent_factory.link.proposals

    carol.send(approval("carol", asked, org.now, ROLES), ())
    carol.sync()
    assert submit(agent_factory) == submit(agent_factory) == [("carol's approval of widget 1.0", None)]
    assert not org.ceremony_state_of(asked).is_witnessed
    assert carried(agent_factory).outbox.unlogged() == []
    submit(agent_factory)
    assert org.ceremony_state_of(asked).is_witnessed


def test_a_new_transfer_file_leaves_out_an_earlier_request_and_approval_and_names_them(
    agent_factory: AgentFactory, capsys: pytest.CaptureFixture[str]
) -> None:
    org = agent_factory.org
    org.release()
    carol = carried(agent_factory)
    asked = org.draft("carol", "hold")
    carol.send(sign(asked, "carol"), ())
    carol.send(approval("carol", asked, org.now, ROLES, notes=NOTES), [REASON])
    carol.sync()
    assert "left out" not in capsys.readouterr().err

    Path("signed").unlink()
    carol.sync()

    warnings = " ".join(capsys.readouterr().err.split())
    assert "Your earlier request for the hold on widget 1.0 is not in the log, and is left out" in warnings
    assert "Your earlier approval of the hold on widget 1.0 is not in the log, and is left out" in warnings
    assert not Path("signed").exists()


@pytest.mark.parametrize("is_deleted", [True, False])
def test_a_veto_takes_effect_although_its_signer_had_given_the_last_approval(
    agent_factory: AgentFactory, is_deleted: bool
) -> None:
    org = agent_factory.org
    asked = org.approve(org.submit_request(), "alice")
    carol = carried(agent_factory)
    carol.send(approval("carol", asked, org.now, ROLES), ())
    if is_deleted:
        Path("signed").unlink()
    carol.sync()
    carol.send(org.signed_veto("carol"), ())

    results = submit(agent_factory)

    assert results[0] == ("carol's veto of widget 1.0", None)
    assert len(results) == (1 if is_deleted else 2)
    assert not org.ceremony_state_of(asked).is_committed


def test_submit_sends_a_veto_before_a_colleagues_approval(agent_factory: AgentFactory) -> None:
    org = agent_factory.org
    asked = org.approve(org.submit_request(), "alice")
    envelopes = approval("dan", asked, org.now, ROLES), org.signed_veto("carol")
    write_transfer_file("signed", [SignedItem(envelope=envelope) for envelope in envelopes])

    assert submit(agent_factory)[0] == ("carol's veto of widget 1.0", None)
    assert not org.ceremony_state_of(asked).is_committed


def test_a_cancellation_of_a_request_in_another_transfer_file_is_written_at_once(people: CliOrg) -> None:
    people.run("dan", "fetch --log log")
    people.run("rita", f"request widget@1.0 {ARTIFACT} --from log --out first --yes")
    people.run("rita", "cancel widget@1.0 --from log --out lost --yes", exit_code=3)
    repeated = people.run("rita", "cancel widget@1.0 --from log --out second --yes", exit_code=3)
    assert "quorumseal submit second" in repeated.text

    people.run("dan", "submit first")
    people.run("dan", "submit second")

    assert people.ceremony_states()[-1].ending is EndReason.CANCELED


def test_a_veto_whose_transfer_file_was_lost_is_written_again(agent_factory: AgentFactory) -> None:
    agent_factory.org.submit_request()
    carol = carried(agent_factory)
    carol.send(agent_factory.org.signed_veto("carol"), ())
    Path("signed").unlink()

    carol.sync()

    assert submit(agent_factory) == [("carol's veto of widget 1.0", None)]


@pytest.mark.parametrize(("signers", "code"), [("alice", None), ("alice bob", "proposal.not_adopted")])
def test_submit_fails_for_a_fully_signed_policy_that_the_log_lacks(
    agent_factory: AgentFactory, signers: str, code: str | None
) -> None:
    write_transfer_file("signed", [agent_factory.org.propose(signers)])

    (result,) = submit_transfer(agent_factory.open("dan"), "signed")

    assert (result.error.code if result.error else None) == code


def test_offline_sync_accepts_an_outdated_log_export_and_one_that_spans_a_new_log(
    agent_factory: AgentFactory,
) -> None:
    write_log_export(agent_factory.open("dan"), "old")
    agent_factory.org.release()
    carried(agent_factory, None)
    agent_factory.org.release("2.0")
    agent_factory.link.start_new_log()
    assert carried(agent_factory, None).state == agent_factory.org.state
    assert agent_factory.open("carol", OfflineTransport("old", None)).sync() == agent_factory.org.state
    assert agent_factory.open("bob", OfflineTransport("log", None)).sync() == agent_factory.org.state


@pytest.mark.parametrize("requests", [1, 9])
def test_a_log_export_with_a_conflicting_history_produces_a_split_view_proof(
    agent_factory: AgentFactory, requests: int
) -> None:
    other = branch_of(agent_factory.org)
    agent_factory.org.release()
    agent_factory.synced("rita")
    for number in range(requests):
        other.submit_request(version=f"2.{number}")
    agent_factory.link.org = other
    write_log_export(agent_factory.open("dan"), "log")
    assert code_of(agent_factory.open("rita", OfflineTransport("log", None)).sync) == "log.fork"

    agent_factory.link.is_down = True
    write_log_export(agent_factory.open("rita"), "proof")
    assert any(isinstance(item, SplitViewProof) for item in read_transfer_file("proof"))


@pytest.mark.parametrize(
    ("out", "code"),
    [(None, "usage.arguments"), ("log", "usage.arguments"), ("notes", "transfer.unreadable format")],
)
def test_the_signing_key_is_not_opened_offline_without_a_usable_output_file(
    agent_factory: AgentFactory, out: str | None, code: str
) -> None:
    Path("notes").write_text("mine")
    write_log_export(agent_factory.open("dan"), "log")
    assert code_of(agent_factory.open("carol", OfflineTransport("log", out)).open_signing_key) == code


def test_submit_reports_a_withheld_statement_and_refuses_a_truncated_transfer_file(
    agent_factory: AgentFactory,
) -> None:
    org = agent_factory.org
    asked = org.submit_request()
    carried(agent_factory).send(approval("carol", asked, org.now, ROLES), ())
    agent_factory.link.take = lambda _: None
    assert submit(agent_factory) == [("carol's approval of widget 1.0", "log.withheld")]

    assert isinstance([*read_transfer_file("signed")][-1], SignedItem)
    Path("signed").write_bytes(Path("signed").read_bytes()[:-3])
    assert code_of(lambda: submit(agent_factory)) == "transfer.unreadable damaged"
    assert agent_factory.link.calls.count("submit") == 1
