# SPDX-License-Identifier: Apache-2.0
"""A publisher delivers only under a policy that witnesses have cosigned, but withdraws under any policy."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.replay import index_keys
from quorumseal.statements.policy_settings import AgentKey
from quorumseal.terminal.delivery_text import describe_delivery
from tests.harness.agents import branch_of, open_agent_factory
from tests.harness.in_memory_org import SETTINGS, witnessed_log
from tests.harness.keys import key
from tests.kernel.results import OK
from tests.rules.delivery_helpers import SIGNERS, notes_with, publish, status
from tests.signer_agent.publisher.in_memory_publisher import TARGET, PublisherHarness

pytestmark = pytest.mark.slow


@pytest.fixture
def site(tmp_path: Path) -> Iterator[PublisherHarness]:
    with open_agent_factory(tmp_path, signers=SIGNERS, notes=notes_with(TARGET)) as agents:
        yield PublisherHarness(agents, tmp_path)


def test_a_delivery_says_that_it_waits_for_a_witness_and_then_resumes(site: PublisherHarness) -> None:
    request = site.release()
    site.org.change()
    assert publish(site.org, request) == OK
    assert site.work() == []

    [delivery] = site.org.record().deliveries
    _, text = describe_delivery(delivery)
    assert text == "pub has not reported an attempt yet, because a witness has yet to cosign the log"

    site.org.cosign_checkpoint()
    assert site.work() == ["deliver 1.0 good as latest"]


def test_a_withdrawal_runs_before_any_witness_has_cosigned_the_policy(site: PublisherHarness) -> None:
    request = site.release()
    assert len(site.work()) == 1
    site.release(action="revoke")
    site.org.change()
    assert site.work() == ["withdraw 1.0"]
    assert site.outcomes(request) == "started delivered withdrawn"


@pytest.mark.parametrize("witnesses", ["alice bob carol", "alice bob carol pub"])
def test_a_new_publisher_does_not_deliver_a_release_whose_revocation_is_confirmed(
    tmp_path: Path, witnesses: str
) -> None:
    signers = tuple(listed for listed in SIGNERS if listed.name != "pub")
    agent_keys = (*SETTINGS.agents, AgentKey(name="deployer", key=key("deployer/witness")))
    settings = replace(SETTINGS, agents=agent_keys, targets=(replace(TARGET, publisher="deployer"),))
    with open_agent_factory(tmp_path, signers=signers, notes=settings.to_json()) as agents:
        site = PublisherHarness(agents, tmp_path)
        request = site.release()
        withheld = site.org.propose(signers=SIGNERS, notes=notes_with(TARGET), log=witnessed_log(witnesses))
        hidden = branch_of(site.org)

        site.org.release(action="revoke", witness="alice bob carol deployer")
        assert site.org.state.is_confirmed(site.org.store.find(index_keys.STOPS)[-1])

        # Only the new publisher and one approver, who is not a witness, see the policy that moves the target.
        site.org = site.link.org = hidden
        hidden.adopt(withheld)
        assert publish(hidden, request, by="dan") == OK
        assert site.work() == []
        assert status(hidden, request) == "pending witness"
