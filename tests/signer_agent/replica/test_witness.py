# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.errors import QuorumsealError
from signer_agent.agent import Agent
from tests.harness.agents import AgentFactory, branch_of, code_of
from tests.harness.documents import approval
from tests.harness.in_memory_org import ROLES


def test_the_last_approval_is_submitted_and_witnessed_in_four_rpcs(laptops: AgentFactory) -> None:
    org = laptops.org
    asked = org.approve(org.submit_request(), "alice")
    carol = laptops.synced("carol")
    laptops.link.calls.clear()
    state = carol.send(approval("carol", asked, org.now, ROLES), ())
    assert laptops.link.calls == ["submit", "read", "cosign", "read"]
    assert state == org.state
    assert org.ceremony_state_of(asked).is_witnessed


def test_an_agent_cosigns_only_as_a_witness_and_only_when_a_cosignature_is_needed(
    laptops: AgentFactory,
) -> None:
    laptops.synced("dan")
    assert laptops.link.cosigned == []
    laptops.synced("alice")
    laptops.org.submit_request()
    laptops.synced("alice")
    assert len(laptops.link.cosigned) == 1


def test_a_refused_cosignature_stops_no_command(
    laptops: AgentFactory, capsys: pytest.CaptureFixture[str]
) -> None:
    def refuse(_note: bytes) -> None:
        raise QuorumsealError("coordinator.refused")

    laptops.link.cosign = refuse  # type: ignore[method-assign, assignment]
    assert laptops.open("alice").sync() == laptops.org.state
    assert "cosignature" in capsys.readouterr().err


def without_replica(laptops: AgentFactory, agent: Agent) -> Agent:
    agent.close()
    agent.home.replica_file.unlink()
    return laptops.open(agent.settings.name)


@pytest.mark.parametrize(("more_entries", "code"), [(0, "log.behind"), (9, "log.fork")])
def test_a_witness_that_lost_its_replica_cosigns_no_other_history(
    laptops: AgentFactory, more_entries: int, code: str
) -> None:
    org = laptops.org
    asked = org.submit_request()
    without_veto = branch_of(org)
    org.reject(asked, "dan")
    org.release("2.0", witness="")
    alice = without_replica(laptops, laptops.synced("alice"))

    without_veto.approve(asked)
    for _ in range(more_entries):
        without_veto.force("note")
    laptops.link.org = without_veto
    assert code_of(alice.sync) == code
    assert len(laptops.link.cosigned) == 1
    assert bool(alice.replica.split_view_proofs()) == (code == "log.fork")


def test_a_witness_that_lost_its_replica_still_cosigns_the_same_history_and_a_new_log(
    laptops: AgentFactory,
) -> None:
    alice = without_replica(laptops, laptops.synced("alice"))
    laptops.org.release(witness="")
    alice.sync()
    laptops.link.start_new_log()
    alice.sync()
    assert len(laptops.link.cosigned) == 3


def test_a_witness_with_a_damaged_record_of_its_last_cosignature_refuses_to_cosign(
    laptops: AgentFactory,
) -> None:
    laptops.home("alice").cosigned_file.write_bytes(b"")
    assert code_of(laptops.open("alice").sync) == "home.damaged"
    assert laptops.link.cosigned == []


def test_a_witness_that_saw_a_split_view_cosigns_neither_history(laptops: AgentFactory) -> None:
    one, other = laptops.org, branch_of(laptops.org)
    one.release(witness="")
    other.release("2.0", witness="")
    alice = laptops.open("alice")
    alice.read_unconfirmed()
    for laptops.link.org in other, one:
        assert code_of(alice.sync) == "log.fork"
    assert laptops.link.cosigned == []
