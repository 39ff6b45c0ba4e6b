# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable

import pytest

from quorumseal.record.severity import Severity
from quorumseal.rpc import grpc_client
from signer_agent.service.doctor_checks import examine
from tests.harness.agents import AgentFactory, branch_of, code_of
from tests.harness.documents import DAY, rejection
from tests.harness.in_memory_org import ROLES


def swallow_a_veto(agent_factory: AgentFactory) -> None:
    asked = agent_factory.org.submit_request()
    agent_factory.link.take = lambda _: None
    code_of(
        lambda: agent_factory.synced("dan").send(rejection("dan", asked, agent_factory.org.now, ROLES), ())
    )


def fork(agent_factory: AgentFactory) -> None:
    other = branch_of(agent_factory.org)
    agent_factory.org.submit_request()
    agent_factory.synced("dan")
    other.submit_request(version="2.0")
    agent_factory.link.org = other


FAULTS: dict[str, Callable[[AgentFactory], object]] = {
    "": lambda _: None,
    "other users of this computer": lambda agent_factory: (
        agent_factory.home("dan").directory / "signing.key"
    ).chmod(0o644),
    "Other users can read or replace": lambda agent_factory: agent_factory.home("dan").directory.chmod(0o777),
    "Your key is blocked": lambda agent_factory: agent_factory.org.block("dan", "alice bob"),
    "The policy expires": lambda agent_factory: agent_factory.org.change(expires=agent_factory.org.now + DAY),
    "rejection of widget 1.0 is not in the log": swallow_a_veto,
    "two histories": fork,
}


@pytest.mark.parametrize("message", FAULTS)
def test_doctor_reports_each_fault_and_still_runs_the_remaining_checks(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch, message: str
) -> None:
    monkeypatch.setattr(grpc_client, "connect", lambda *_, **__: agent_factory.link)
    # Root would be refused an exposed home directory before the checks begin.
    monkeypatch.setattr("quorumseal.system.settings.find_foreign_part", lambda _: None)
    FAULTS[message](agent_factory)
    found = list(examine(agent_factory.home("dan").directory))
    faults = {result.message for result in found if result.severity is not Severity.FACT}
    if FAULTS[message] is swallow_a_veto:  # This fault also gives its signer a duty.
        faults.remove("Your objection never reached the log. widget 1.0 is still open")
    if message:
        [fault] = faults
        assert message in fault
    else:
        assert faults == set()
    assert found[-1].message.startswith("The policy")
