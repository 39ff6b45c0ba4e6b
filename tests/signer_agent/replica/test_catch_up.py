# SPDX-License-Identifier: Apache-2.0
"""Tests that an interrupted update keeps its progress, and that nothing relies on that progress too early."""

from types import SimpleNamespace

import pytest

from quorumseal.frozen import replace
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.rpc.transport import CoordinatorTimeBudget, LogPage
from signer_agent.agent import Agent
from signer_agent.replica import download
from tests.harness.agents import AgentFactory, FakeTransport, branch_of, code_of, recent_org
from tests.harness.documents import need
from tests.harness.in_memory_org import ROOT
from tests.kernel.results import OK, answer


def interrupt(agent_factory: AgentFactory, name: str, pages: int, link: FakeTransport | None = None) -> None:
    """Run a command that checks ``pages`` pages of one entry each before the user presses Ctrl+C."""
    link = link or agent_factory.link
    allowed = iter(range(pages))

    def press_control_c(page: LogPage) -> LogPage:
        if next(allowed, None) is None:
            raise KeyboardInterrupt
        return page

    link.page_entries = 1
    link.change_page = press_control_c
    with pytest.raises(KeyboardInterrupt):
        agent_factory.open(name, link).sync()
    link.change_page = lambda page: page
    link.calls = []


def count_stored(agent: Agent) -> int:
    return len(agent.replica.database.run("SELECT position FROM entries"))


@pytest.mark.slow
def test_a_new_agent_reads_each_entry_of_two_logs_once_despite_interruptions(
    agent_factory: AgentFactory,
) -> None:
    agent_factory.org.release()
    agent_factory.link.start_new_log()
    agent_factory.org.release(version="2.0")
    for _ in range(agent_factory.org.state.size - 1):
        interrupt(agent_factory, "dan", 1)
        assert agent_factory.open("dan").refresh() is None
    dan = agent_factory.synced("dan")
    assert agent_factory.link.calls == ["read"]
    assert dan.state == agent_factory.org.state
    assert sum(log.size for log in dan.replica.logs()) == count_stored(dan) == dan.state.size


def test_a_sync_timeout_reports_saved_progress_and_leaves_the_verified_state_unchanged(
    agent_factory: AgentFactory,
) -> None:
    exported = list(agent_factory.synced("alice").copy())
    before = agent_factory.open("alice").state
    agent_factory.org.release()
    agent_factory.link.cosigned.clear()
    alice = agent_factory.open("alice")
    last = agent_factory.org.state.size - 1
    budget = alice.time_budget = CoordinatorTimeBudget(3600)

    def stall_at_the_end(page: LogPage) -> LogPage:
        budget.add(-3600 if page.is_last else 0)
        return page

    agent_factory.link.page_entries = 1
    agent_factory.link.change_page = stall_at_the_end
    assert alice.sync_if_possible() == before == agent_factory.open("alice").state
    assert alice.sync_error is not None
    assert f"Progress is saved up to entry {last}" in alice.sync_error.reason
    assert "agent run --once" in alice.sync_error.command
    assert ceremonies_of(alice.history, "widget", "1.0") == []
    assert list(alice.copy()) == exported
    assert agent_factory.link.cosigned == []


@pytest.mark.slow
def test_a_partial_download_of_a_forged_branch_does_not_block_the_real_log(
    agent_factory: AgentFactory,
) -> None:
    start = agent_factory.synced("dan").state.size
    forged = FakeTransport(branch_of(agent_factory.org))
    forged.org.release(version="6.6")
    forged.start_new_log()
    forged.org.submit_request(version="6.7")
    agent_factory.org.release()
    agent_factory.link.start_new_log()
    interrupt(agent_factory, "dan", forged.org.state.size - start - 1, forged)
    dan = agent_factory.synced("dan")
    assert dan.state == agent_factory.org.state
    assert ceremonies_of(dan.history, "widget", "6.6") == []
    assert dan.replica.logs()[-1].checkpoint == agent_factory.org.checkpoint()


@pytest.mark.slow
def test_a_partial_download_does_not_hide_a_split_view(agent_factory: AgentFactory) -> None:
    other = FakeTransport(branch_of(agent_factory.org))
    other.org.release(version="6.6")
    agent_factory.org.submit_request(version="0.9")
    agent_factory.synced("dan")
    agent_factory.org.release()
    interrupt(agent_factory, "dan", 2)
    assert code_of(agent_factory.open("dan", other).sync) == "log.fork"


@pytest.mark.slow
def test_a_partial_download_under_another_root_is_discarded(agent_factory: AgentFactory) -> None:
    foreign = FakeTransport(recent_org(root=replace(ROOT, quorum=(need("root", 3),))))
    foreign.org.release()
    interrupt(agent_factory, "dan", foreign.org.state.size - 1, foreign)
    dan = agent_factory.open("dan", foreign)
    assert code_of(dan.sync) == "root.not_pinned"
    assert count_stored(dan) == 0
    assert agent_factory.synced("dan").state == agent_factory.org.state


@pytest.mark.slow
def test_the_size_limit_counts_what_earlier_commands_stored(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    dan = agent_factory.synced("dan")
    agent_factory.org.release()
    monkeypatch.setattr(download, "MAX_DOWNLOAD_ENTRIES", agent_factory.org.state.size - dan.state.size - 1)
    interrupt(agent_factory, "dan", 2)
    assert code_of(dan.sync) == "log.proof"
    assert count_stored(dan) == dan.state.size


@pytest.mark.slow
def test_a_forged_draft_that_fills_the_disk_does_not_block_the_real_log(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    start = agent_factory.synced("dan").state.size
    forged = FakeTransport(branch_of(agent_factory.org))
    forged.org.release(version="6.6")
    forged.org.release(version="6.7")
    agent_factory.org.submit_request(version="0.9")
    interrupt(agent_factory, "dan", forged.org.state.size - start - 1, forged)
    query = "SELECT total(length(data)) FROM entries WHERE position >= ?"
    ((size,),) = agent_factory.open("dan").replica.database.run(query, start)
    usage = SimpleNamespace(free=download._MIN_FREE_BYTES + size - 1)
    monkeypatch.setattr("shutil.disk_usage", lambda _: usage)
    assert code_of(agent_factory.open("dan").sync) == "home.cannot_write"
    assert agent_factory.synced("dan").state == agent_factory.org.state


def test_the_limit_on_logs_applies_while_catching_up(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = agent_factory.synced("dan").state
    monkeypatch.setattr(download, "MAX_LOGS", 0)
    agent_factory.link.start_new_log()
    agent_factory.link.start_new_log()
    agent_factory.org.release()
    agent_factory.link.page_entries = 1
    assert code_of(agent_factory.open("dan").sync) == "log.proof"
    assert agent_factory.open("dan").state == before


@pytest.mark.slow
def test_a_bloated_log_does_not_keep_a_new_agent_out(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    for limit in ("MAX_DOWNLOAD_BYTES", "MAX_DOWNLOAD_ENTRIES", "MAX_LOGS"):
        monkeypatch.setattr(download, limit, 1)
    agent_factory.org.release()
    for _ in range(2):
        agent_factory.link.start_new_log()
    assert agent_factory.synced("dan").state == agent_factory.org.state


@pytest.mark.parametrize(("free_bytes", "code"), [(3_000_000_000, OK), (2_000_000_000, "home.cannot_write")])
def test_a_new_agent_says_how_much_disk_space_it_needs_before_it_stores_anything(
    agent_factory: AgentFactory,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    free_bytes: int,
    code: str,
) -> None:
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=free_bytes))
    agent_factory.link.page_entries = 1
    agent_factory.link.change_page = lambda page: replace(page, history_bytes=1_000_000_000)
    dan = agent_factory.open("dan")
    assert answer(dan.sync) == code
    assert (count_stored(dan) > 0) == (code == OK)
    assert capsys.readouterr().err.count("needs 2,500 MB of free disk space") == 1
