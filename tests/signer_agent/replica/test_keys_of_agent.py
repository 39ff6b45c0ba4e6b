# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.frozen import replace
from quorumseal.keys.key_loader import add_second_key
from quorumseal.statements.policy_settings import AgentKey
from signer_agent.service.doctor_checks import examine
from tests.harness.agents import AgentFactory, code_of, write_key
from tests.harness.documents import signer
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import key, secret


@pytest.mark.slow
def test_the_next_key_takes_over_once_the_policy_lists_it(agent_factory: AgentFactory) -> None:
    home = agent_factory.home("rita")
    org = agent_factory.org
    settings = replace(home.read_settings(), next_key=str(home.directory / "next.key"))
    home.write_settings(settings)
    assert agent_factory.synced("rita").listed_key() == key(
        "rita"
    )  # The file of the next key does not exist.

    others = [listed for listed in org.state.policy.signers if listed.name != "rita"]
    org.change(signers=(*others, signer("rita/next", "managers")))
    assert code_of(agent_factory.synced("rita").listed_key) == "usage.file"
    write_key(home.directory / "next.key", "rita/next")
    assert agent_factory.synced("rita").open_signing_key().public == secret("rita/next").public

    home.write_settings(replace(settings, next_key=None))
    assert code_of(agent_factory.synced("rita").listed_key) == "key.unlisted"


@pytest.mark.parametrize("is_swapped", [False, True])
@pytest.mark.slow
def test_a_key_that_lacks_the_listed_second_key_is_not_used(
    agent_factory: AgentFactory, *, is_swapped: bool
) -> None:
    home = agent_factory.home("rita")
    org = agent_factory.org
    others = [listed for listed in org.state.policy.signers if listed.name != "rita"]
    org.change(signers=(*others, signer("rita/hybrid", "managers")))
    settings = home.read_settings()
    if is_swapped:
        home.write_settings(replace(settings, key=add_second_key(str(settings.key), home.directory)))
    assert code_of(agent_factory.synced("rita").listed_key) == "key.second_key"

    home.write_settings(replace(settings, key=str(write_key(home.directory / "backup.key", "rita/hybrid"))))
    assert agent_factory.synced("rita").listed_key() == key("rita/hybrid")


def test_a_witness_cosigns_classically_until_the_policy_lists_its_second_key(
    agent_factory: AgentFactory,
) -> None:
    home = agent_factory.home("alice")
    org = agent_factory.org
    agent_key = write_key(home.directory / "hybrid.key", "alice/hybrid/witness")
    home.write_settings(replace(home.read_settings(), agent_key=agent_key))
    agent_factory.synced("alice")
    org.change(log=witnessed_log("alice/hybrid bob carol"))
    org.cosign_checkpoint("bob")  # A witness whose key has changed waits like a new one.
    agent_factory.synced("alice")
    assert [note.count(b" acme/alice ") for note in agent_factory.link.cosigned] == [1, 3]


@pytest.mark.slow
def test_a_witness_without_its_second_key_warns_and_does_not_cosign(
    agent_factory: AgentFactory, capsys: pytest.CaptureFixture[str]
) -> None:
    org = agent_factory.org
    others = [agent for agent in org.settings.agents if agent.name != "alice"]
    agents = (AgentKey(name="alice", key=key("alice/hybrid/witness")), *others)
    org.change(
        log=witnessed_log("alice/hybrid bob carol"), notes=replace(org.settings, agents=agents).to_json()
    )
    agent_factory.synced("alice")
    assert agent_factory.link.cosigned == []
    assert "so your agent cannot cosign the log" in " ".join(capsys.readouterr().err.split())
    assert any(
        "second (post-quantum) key" in repr(result)
        for result in examine(agent_factory.home("alice").directory)
    )
