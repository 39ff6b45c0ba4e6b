# SPDX-License-Identifier: Apache-2.0
"""Neither a hostile coordinator nor a recovery can make an agent overlook that two histories exist."""

import pytest

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.rpc.transport import LogPage
from tests.harness.agents import AgentFactory, FakeTransport, branch_of, code_of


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
    waiting, restored = agent_factory.synced("dan"), agent_factory.open("rita", other)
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
