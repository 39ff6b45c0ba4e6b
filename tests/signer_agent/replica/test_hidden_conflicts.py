# SPDX-License-Identifier: Apache-2.0
"""Neither a hostile coordinator nor a recovery can make an agent overlook that two histories exist."""

from pathlib import Path

import pytest

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.rpc.transfer_files import write_transfer_file
from quorumseal.rpc.transport import LogPage
from signer_agent.air_gap.transport import OfflineTransport
from signer_agent.organization.proposals import name_of
from tests.harness.agents import AgentFactory, FakeTransport, branch_of, code_of
from tests.harness.cli_org import CliOrg
from tests.kernel.results import OK, answer


def fork(agent_factory: AgentFactory) -> FakeTransport:
    """Return a link to another history of the same size."""
    other = FakeTransport(branch_of(agent_factory.org))
    other.page_entries = agent_factory.link.page_entries = 100
    other.org.submit_request(version="6.6")
    agent_factory.org.submit_request(version="0.9")
    return other


def test_a_split_view_is_reported_although_an_invalid_page_follows_it(agent_factory: AgentFactory) -> None:
    other = fork(agent_factory)
    agent_factory.synced("dan")

    def send_empty_page_next(page: LogPage) -> LogPage:
        other.change_page = lambda _: LogPage(origin="", start=0, entries=(), is_last=True)
        return replace(page, is_last=False)

    other.change_page = send_empty_page_next
    assert code_of(agent_factory.open("dan", other).sync) == "log.fork"


def test_a_proven_split_view_is_reported_while_the_coordinator_is_down(agent_factory: AgentFactory) -> None:
    other = fork(agent_factory)
    agent_factory.synced("dan")
    assert code_of(agent_factory.open("dan", other).sync) == "log.fork"
    other.is_down = True
    assert code_of(agent_factory.open("dan", other).sync) == "log.fork"


def test_a_process_notices_that_a_recovery_installed_a_history_of_the_same_size(
    agent_factory: AgentFactory,
) -> None:
    other = fork(agent_factory)
    waiting = agent_factory.synced("dan")
    restored = agent_factory.open("rita", other)
    restored.read_unconfirmed()
    assert restored.state.size == waiting.state.size
    joiner = agent_factory.open("dan")
    joiner.refresh()
    with joiner.replica.replacing_history(restored.replica):
        joiner.home.closed_logs_file.write_text(waiting.state.policy.log.origin)
    agent_factory.org.submit_request(version="1.1")
    assert code_of(waiting.sync) == "log.fork"
    assert agent_factory.open("dan").replica.refresh() is not None
    assert waiting.state.checkpoint == other.org.state.checkpoint


def test_a_split_view_is_reported_although_an_invented_new_log_follows_it(
    agent_factory: AgentFactory,
) -> None:
    other = fork(agent_factory)
    agent_factory.synced("dan")
    unsigned = Entry(type=EntryType.NOTE, at=agent_factory.org.now, policy=f"sha256:{'0' * 64}", body={}).data

    def send_new_log_next(page: LogPage) -> LogPage:
        other.change_page = lambda _: LogPage(origin="acme/new", start=0, entries=(unsigned,), is_last=True)
        return replace(page, is_last=False)

    other.change_page = send_new_log_next
    with pytest.raises(UserFacingError) as raised:
        agent_factory.open("dan", other).sync()
    assert raised.value.code == "log.fork"
    assert "To see what you would lose, and to decide: quorumseal join" in raised.value.warnings[0]


@pytest.mark.parametrize("longer", ["neither", "slower", "faster"])
def test_the_slower_of_two_processes_saves_the_proof(agent_factory: AgentFactory, longer: str) -> None:
    agent_factory.synced("dan")
    other = fork(agent_factory)
    if longer == "slower":
        other.org.submit_request(version="6.7")
    elif longer == "faster":
        agent_factory.org.submit_request(version="1.1")

    def overtake(page: LogPage) -> LogPage:
        agent_factory.synced("dan")
        other.org = agent_factory.org  # The coordinator never shows the other history again.
        return page

    other.change_page = overtake
    assert answer(agent_factory.open("dan", other).sync) == "log.fork"
    assert agent_factory.open("dan").replica.split_view_proofs()


@pytest.mark.parametrize(("is_genuine", "code"), [(True, "log.fork"), (False, OK)])
def test_an_air_gapped_agent_stops_signing_for_a_genuine_proof_in_an_export(
    agent_factory: AgentFactory, tmp_path: Path, code: str, *, is_genuine: bool
) -> None:
    other = fork(agent_factory)
    dan = agent_factory.synced("dan")
    assert code_of(agent_factory.open("dan", other).sync) == "log.fork"
    (proof,) = dan.replica.split_view_proofs()
    if not is_genuine:
        proof = replace(proof, smaller=proof.larger)
    export = str(tmp_path / "export")
    write_transfer_file(export, [*dan.replica.pages(), proof])

    carol = agent_factory.open("carol", OfflineTransport(export, str(tmp_path / "signed")))
    assert answer(carol.sync) == code
    assert answer(carol.open_signing_key) == code


def test_an_agent_with_a_proof_signs_no_policy_for_the_same_log(people: CliOrg) -> None:
    agent_factory = people.agent_factory
    other = fork(agent_factory)
    people.run("alice", "policy edit --renew --yes")
    (proposal,) = agent_factory.link.proposals
    agent_factory.synced("bob")
    assert code_of(agent_factory.open("bob", other).sync) == "log.fork"

    refused = people.run("bob", f"policy sign {name_of(proposal)} --yes", exit_code=None)

    assert agent_factory.link.proposals == [proposal]
    assert refused.code == "log.fork"
