# SPDX-License-Identifier: Apache-2.0
"""Tests that a standby takes over the writer's callers. Run ``pytest -s`` to see how long that takes."""

import signal
import sys
import time

import pytest

from tests.coordinator.durability.cluster import CoordinatorCluster, is_acknowledged
from tests.harness.documents import approval, sign
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import ROLES
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow

FATES = {"killed": signal.SIGKILL, "stopped": signal.SIGTERM, "frozen": signal.SIGSTOP}


@pytest.mark.parametrize("database_url", ["postgresql"], indirect=True)
@pytest.mark.parametrize("fate", FATES)
def test_a_standby_continues_an_open_request_after_the_writer_fails(
    site: CoordinatorCluster, fate: str
) -> None:
    site.start()
    transport = site.link("alice")
    asked = site.draft("2.0")
    eventually(lambda: is_acknowledged(transport, sign(asked, "rita")))
    writer = site.processes[site.find_writer()]
    approved = approval("alice", asked, now(), ROLES, "")

    began = time.monotonic()
    writer.send_signal(FATES[fate])
    if fate == "stopped":
        site.team.finish(writer)  # Until it exits, the old writer could still answer.
    eventually(lambda: is_acknowledged(transport, approved))
    sys.stdout.write(f"\n{fate}: the caller has its answer after {time.monotonic() - began:.1f} s\n")

    with site.agent("dan") as agent:
        assert len(agent.sync().open_ceremonies[asked.digest].ceremony.decisions) == 1
