# SPDX-License-Identifier: Apache-2.0
from unittest.mock import Mock

import pytest

from quorumseal.errors import QuorumsealError
from signer_agent.agent import Agent
from signer_agent.organization.join_recovery import reading_whole_log
from tests.harness.agents import AgentFactory, branch_of, code_of
from tests.harness.documents import approval
from tests.harness.in_memory_org import ROLES


def test_the_last_approval_is_submitted_and_witnessed_in_four_rpcs(agent_factory: AgentFactory) -> None:
    org = agent_factory.org
    asked = org.approve(org.submit_request(), "alice")
    carol = agent_factory.synced("carol")
    agent_factory.link.calls.clear()
    state = carol.send(approval("carol", asked, org.now, ROLES), ())
    assert agent_factory.link.calls == ["submit", "read", "cosign", "read"]
    assert state == org.state
    assert org.ceremony_state_of(asked).is_witnessed


def test_an_agent_cosigns_only_as_a_witness_and_only_when_a_cosignature_is_needed(
    agent_factory: AgentFactory,
) -> None:
    agent_factory.synced("dan")
    assert agent_factory.link.cosigned == []
    agent_factory.synced("alice")
    agent_factory.org.submit_request()
    agent_factory.synced("alice")
    assert len(agent_factory.link.cosigned) == 1


def test_a_refused_cosignature_stops_no_command(
    agent_factory: AgentFactory, capsys: pytest.CaptureFixture[str]
) -> None:
    def refuse(_note: bytes) -> None:
        raise QuorumsealError("coordinator.refused")

    agent_factory.link.cosign = refuse  # type: ignore[method-assign, assignment]
    assert agent_factory.open("alice").sync() == agent_factory.org.state
    assert "cosignature" in capsys.readouterr().err


def without_replica(agent_factory: AgentFactory, agent: Agent) -> Agent:
    agent.close()
    agent.home.replica_file.unlink()
    return agent_factory.open(agent.settings.name)


@pytest.mark.parametrize("more_entries", [0, 9])
def test_a_witness_that_lost_its_replica_cosigns_no_other_history(
    agent_factory: AgentFactory, more_entries: int
) -> None:
    org = agent_factory.org
    asked = org.submit_request()
    without_veto = branch_of(org)
    org.reject(asked, "dan")
    org.release("2.0", witness="")
    alice = without_replica(agent_factory, agent_factory.synced("alice"))

    without_veto.approve(asked)
    for _ in range(more_entries):
        without_veto.force("note")
    agent_factory.link.org = without_veto
    assert code_of(alice.sync) == "log.behind cosigned"
    assert len(agent_factory.link.cosigned) == 1
    assert alice.refresh() is None


def test_a_witness_that_lost_its_replica_still_cosigns_the_same_history_and_a_new_log(
    agent_factory: AgentFactory,
) -> None:
    alice = without_replica(agent_factory, agent_factory.synced("alice"))
    agent_factory.org.release(witness="")
    alice.sync()
    agent_factory.link.start_new_log()
    alice.sync()
    assert len(agent_factory.link.cosigned) == 3


@pytest.mark.parametrize("has_replica", [True, False])
def test_every_read_by_a_witness_reports_the_newest_checkpoint_that_it_has_seen(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch, has_replica: bool
) -> None:
    agent_factory.org.release(witness="")
    cosigned = agent_factory.org.state.checkpoint
    alice = agent_factory.synced("alice")
    stored = alice.state.checkpoint
    assert stored.size > cosigned.size
    if not has_replica:
        alice = without_replica(agent_factory, alice)
    spy = Mock(wraps=agent_factory.link.read_log)
    monkeypatch.setattr(agent_factory.link, "read_log", spy)

    with reading_whole_log(alice):
        pass
    alice.read_unconfirmed()

    assert spy.call_count > 2
    assert {call.kwargs["seen"] for call in spy.call_args_list} == {stored if has_replica else cosigned}


def test_a_witness_with_a_damaged_record_of_its_last_cosignature_refuses_to_cosign(
    agent_factory: AgentFactory,
) -> None:
    agent_factory.home("alice").cosigned_file.write_bytes(b"")
    assert code_of(agent_factory.open("alice").sync) == "home.damaged"
    assert agent_factory.link.cosigned == []


def test_a_witness_that_saw_a_split_view_cosigns_neither_history(agent_factory: AgentFactory) -> None:
    one = agent_factory.org
    other = branch_of(agent_factory.org)
    one.release(witness="")
    other.release("2.0", witness="")
    alice = agent_factory.open("alice")
    alice.read_unconfirmed()
    for agent_factory.link.org in other, one:
        assert code_of(alice.sync) == "log.fork"
    assert agent_factory.link.cosigned == []
