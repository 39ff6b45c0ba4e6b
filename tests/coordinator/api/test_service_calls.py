# SPDX-License-Identifier: Apache-2.0
"""A service learns who sent an RPC, and a waiting RPC does not block the caller's other RPCs."""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest

from coordinator.api.service_calls import ServiceCall
from tests.harness.grpc_org import GrpcOrg, error_of
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually


@pytest.fixture
def grpc_org(tmp_path: Path) -> Iterator[GrpcOrg]:
    with GrpcOrg(str(tmp_path / "log.sqlite"), slots_per_caller=1) as grpc_org:
        yield grpc_org


def test_only_members_reach_a_service_and_only_with_small_messages(grpc_org: GrpcOrg) -> None:
    grpc_org.handlers["echo"] = lambda call: call.caller.encode() + call.message
    assert grpc_org.link("bob").call_add_on("echo", b"!") == b"bob!"
    assert error_of(grpc_org.link("mallory").call_add_on, "echo", b"").code == "caller.unknown"
    assert error_of(grpc_org.link("bob").call_add_on, "other", b"").code == "service.unknown"
    assert error_of(grpc_org.link("bob").call_add_on, "echo", bytes(1 << 20)).code == "limit.size"


@pytest.mark.slow
def test_a_waiting_rpc_ends_on_a_response_a_timeout_or_a_coordinator_shutdown(grpc_org: GrpcOrg) -> None:
    answers: list[Future[bytes]] = []

    def wait(_: ServiceCall) -> Future[bytes]:
        answers.append(Future())
        return answers[-1]

    grpc_org.handlers["wait"], transport = wait, grpc_org.link("bob")
    with ThreadPoolExecutor() as threads:
        waiting = threads.submit(transport.call_add_on, "wait", b"", wait_seconds=60)
        eventually(lambda: answers)
        assert transport.call_add_on("wait", b"") == b""
        assert answers[1].cancelled()
        answers[0].set_result(b"now")
        assert waiting.result(MAX_WAIT_SECONDS) == b"now"
        waiting = threads.submit(transport.call_add_on, "wait", b"", wait_seconds=60)
        eventually(lambda: answers[2:])
        grpc_org.api.close()
        assert error_of(waiting.result).code == "coordinator.unreachable"  # It fails immediately.
        assert answers[2].cancelled()
