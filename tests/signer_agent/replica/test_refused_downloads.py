# SPDX-License-Identifier: Apache-2.0
"""A download that is late, too long, or impossible to verify ends with an error that names the cause."""

import pytest

from quorumseal.errors import ProofError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.rpc.transfer_files import SplitViewProof
from quorumseal.rpc.transport import CoordinatorTimeBudget, LogPage
from signer_agent.replica import sync
from signer_agent.replica.download import LogDownload
from tests.harness.agents import AgentFactory, branch_of, code_of


@pytest.mark.parametrize("is_down", [False, True], ids=["the page arrives", "the call fails"])
def test_a_download_that_runs_out_of_time_between_pages_says_so(
    agent_factory: AgentFactory, is_down: bool
) -> None:
    agent_factory.org.release()
    time_budget = CoordinatorTimeBudget(60)
    download = LogDownload(agent_factory.open("dan").replica, agent_factory.link, 0, time_budget, None)
    first = download.fetch(None, 0)
    time_budget.add(-60)
    agent_factory.link.is_down = is_down

    with pytest.raises(UserFacingError) as raised:
        download.fetch(first.origin, first.end)

    assert "Reading the log timed out" in raised.value.reason


def test_another_history_is_read_only_as_far_as_a_proof_can_reach(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    other = branch_of(agent_factory.org)
    for _ in range(20):
        other.force("note")
    agent_factory.org.submit_request()
    dan = agent_factory.synced("dan")
    before = dan.state
    monkeypatch.setattr(sync, "MAX_SPLIT_VIEW_LEAVES", 2)
    agent_factory.link.org = other
    agent_factory.link.calls.clear()

    assert code_of(dan.sync) == "log.proof"
    assert agent_factory.link.calls == ["read"]
    assert dan.refresh() == before


def test_an_empty_replica_accepts_no_proof_of_a_split_view(agent_factory: AgentFactory) -> None:
    replica = agent_factory.open("dan").replica
    checkpoint = agent_factory.org.checkpoint()
    proof = SplitViewProof(smaller=checkpoint, larger=checkpoint, frontier=(), leaves=())

    with pytest.raises(ProofError):
        sync.record_split_view(replica, proof)

    assert not replica.has_split_view


def test_a_log_whose_key_this_version_cannot_load_is_not_stored(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sync, "load_key", lambda _key: None)
    dan = agent_factory.open("dan")

    assert code_of(dan.sync) == "log.proof"
    assert dan.refresh() is None


@pytest.mark.parametrize("new_entries", [0, 1])
def test_a_download_ends_at_the_first_page_that_continues_nothing(
    agent_factory: AgentFactory, new_entries: int
) -> None:
    dan = agent_factory.synced("dan")
    before = dan.state
    for _ in range(new_entries):
        agent_factory.org.force("note")
    agent_factory.link.calls.clear()

    def promise_more(page: LogPage) -> LogPage:
        assert len(agent_factory.link.calls) <= 2
        return replace(page, is_last=False)

    agent_factory.link.change_page = promise_more

    assert code_of(dan.sync) == "log.proof"
    assert dan.refresh() == before


def test_valid_entries_are_refused_under_the_name_of_another_log(agent_factory: AgentFactory) -> None:
    agent_factory.link.change_page = lambda page: replace(page, origin="other")
    dan = agent_factory.open("dan")

    assert code_of(dan.sync) == "log.proof"
    assert dan.refresh() is None


@pytest.mark.parametrize("limit", ["MAX_DOWNLOAD_BYTES", "MAX_DOWNLOAD_ENTRIES"])
def test_valid_entries_are_refused_beyond_the_download_limit(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    dan = agent_factory.synced("dan")
    before = dan.state
    for _ in range(2):
        agent_factory.org.force("note")
    agent_factory.link.page_entries = 1
    monkeypatch.setattr(f"signer_agent.replica.download.{limit}", 1)

    assert code_of(dan.sync) == "log.proof"
    assert dan.refresh() == before


def test_a_download_that_is_too_slow_is_abandoned(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    agent_factory.link.page_entries = 1
    monkeypatch.setattr("signer_agent.replica.download.MAX_SLOW_SECONDS", -100)
    dan = agent_factory.open("dan")

    assert code_of(dan.sync) == "coordinator.unreachable"
    assert dan.refresh() is None


def test_a_download_does_not_fill_the_disk(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    agent_factory.link.page_entries = 1
    monkeypatch.setattr("signer_agent.replica.download._MIN_FREE_BYTES", 1 << 60)
    dan = agent_factory.open("dan")

    assert code_of(dan.sync) == "home.cannot_write"
    assert dan.refresh() is None


def test_a_transaction_passes_on_the_error_that_ended_it(agent_factory: AgentFactory) -> None:
    replica = agent_factory.open("dan").replica

    with pytest.raises(ProofError), replica.write_transaction():
        raise ProofError("the page is forged")
