# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable

import pytest

from quorumseal.record.severity import Severity
from quorumseal.rpc import grpc_client
from signer_agent.service.doctor_checks import examine
from tests.harness.agents import AgentFactory, branch_of, code_of
from tests.harness.documents import DAY, rejection
from tests.harness.in_memory_org import ROLES


def swallow_a_veto(laptops: AgentFactory) -> None:
    asked, laptops.link.take = laptops.org.submit_request(), lambda _: None
    code_of(lambda: laptops.synced("dan").send(rejection("dan", asked, laptops.org.now, ROLES), ()))


def fork(laptops: AgentFactory) -> None:
    other = branch_of(laptops.org)
    laptops.org.submit_request()
    laptops.synced("dan")
    other.submit_request(version="2.0")
    laptops.link.org = other


FAULTS: dict[str, Callable[[AgentFactory], object]] = {
    "": lambda _: None,
    "other users of this computer": lambda laptops: (laptops.home("dan").directory / "signing.key").chmod(
        0o644
    ),
    "Other users can read or replace": lambda laptops: laptops.home("dan").directory.chmod(0o777),
    "Your key is blocked": lambda laptops: laptops.org.block("dan", "alice bob"),
    "The policy expires": lambda laptops: laptops.org.change(expires=laptops.org.now + DAY),
    "rejection of widget 1.0 is not in the log": swallow_a_veto,
    "two histories": fork,
}


@pytest.mark.parametrize("message", FAULTS)
def test_doctor_reports_each_fault_and_still_runs_the_remaining_checks(
    laptops: AgentFactory, monkeypatch: pytest.MonkeyPatch, message: str
) -> None:
    monkeypatch.setattr(grpc_client, "connect", lambda *_, **__: laptops.link)
    FAULTS[message](laptops)
    found = list(examine(laptops.home("dan").directory))
    faults = {result.message for result in found if result.severity is not Severity.FACT}
    assert [message in fault for fault in faults] == [True] * bool(message)
    assert found[-1].message.startswith("The policy")
