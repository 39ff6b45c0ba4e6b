# SPDX-License-Identifier: Apache-2.0
from concurrent.futures import ThreadPoolExecutor

from quorumseal.replay.ceremony_state import ceremonies_of
from signer_agent.context import AgentContext
from tests.harness.agents import AgentFactory
from tests.harness.documents import sign
from tests.harness.waiting import MAX_WAIT_SECONDS


def test_a_submission_by_one_thread_does_not_change_the_state_that_another_is_reading(
    agent_factory: AgentFactory,
) -> None:
    context = AgentContext(lambda: agent_factory.open("dan"))
    asked = agent_factory.org.draft("dan")
    state, history = context.synced_log()
    with ThreadPoolExecutor(1) as other:
        other.submit(lambda: context._agent.send(sign(asked, "dan"), ())).result(MAX_WAIT_SECONDS)
        assert state.open_ceremonies == {}
        assert ceremonies_of(history, "widget", "1.0") == []
    state, _ = context.synced_log()
    assert [*state.open_ceremonies] == [asked.digest]
