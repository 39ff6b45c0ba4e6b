# SPDX-License-Identifier: Apache-2.0
"""Tests that the coordinator authorizes each RPC when it arrives, and again after the RPC has waited."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import grpc
import pytest

from coordinator.api.dispatch import CallDispatcher
from coordinator.api.service_calls import ReleaseKeyCalls
from coordinator.api.servicer import MAX_ENVELOPE_BYTES
from coordinator.process.limits import Limits
from quorumseal.errors import QuorumsealError
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.rpc.protobuf_conversion import MAX_WAIT_SECONDS, SERVICE, write_duration, write_envelope
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.harness.documents import sign
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, enrollment_of, error_of, open_silent_calls, token_of
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import secret
from tests.harness.waiting import eventually


@pytest.fixture
def without_log(tmp_path: Path) -> Iterator[GrpcOrg]:
    """A coordinator that has no log yet."""
    with GrpcOrg(str(tmp_path / "database"), founded=False) as grpc_org:
        yield grpc_org


def wait_for_log(grpc_org: GrpcOrg) -> bytes:
    state = grpc_org.state
    return wire.ReadLogRequest(
        origin=state.policy.log.origin, start_index=state.size, max_wait=write_duration(MAX_WAIT_SECONDS)
    ).SerializeToString()


def test_an_oversized_statement_is_refused_before_it_reaches_the_writer(grpc_org: GrpcOrg) -> None:
    statement = write_envelope(sign_payload(bytes(MAX_ENVELOPE_BYTES), secret("rita")))
    message = wire.SubmitStatementRequest(statement=statement).SerializeToString()
    assert error_of(call_raw_rpc, grpc_org, "SubmitStatement", message).code == "limit.size"
    assert not grpc_org.state.open_ceremonies


def test_a_bundle_is_looked_up_only_by_a_well_formed_digest(grpc_org: GrpcOrg) -> None:
    message = wire.GetBundleRequest(request_digest="\0").SerializeToString()
    assert error_of(call_raw_rpc, grpc_org, "GetBundle", message).code == "format.malformed"


@pytest.mark.parametrize("seconds", [-1, MAX_WAIT_SECONDS + 1, -0.5])
def test_an_rpc_with_an_invalid_wait_time_is_refused(grpc_org: GrpcOrg, seconds: float) -> None:
    message = wire.ReadLogRequest(max_wait=write_duration(seconds)).SerializeToString()
    assert error_of(call_raw_rpc, grpc_org, "ReadLog", message).code == "message.malformed"


def test_a_call_without_a_message_is_refused_as_malformed(grpc_org: GrpcOrg) -> None:
    call: Any = grpc_org.channel().stream_unary(f"/{SERVICE}/SubmitStatement")
    assert call.future(iter(()), metadata=token_of("dan")).details().startswith("message.malformed: ")


@pytest.mark.parametrize(
    ("method", "code"), [("SubmitStatement", "coordinator.not_set_up"), ("SubmitCosignature", "log.proof")]
)
def test_an_initial_signer_cannot_write_to_the_log_before_the_organization_is_created(
    without_log: GrpcOrg, method: str, code: str
) -> None:
    invitation = without_log.invite("dan")
    org = InMemoryOrg()
    without_log.link(invitation.key).enroll(enrollment_of("dan", invitation.key))
    messages = {
        "SubmitStatement": wire.SubmitStatementRequest(
            statement=write_envelope(sign(org.draft("dan"), "dan"))
        ),
        "SubmitCosignature": wire.SubmitCosignatureRequest(checkpoint=org.cosignature("alice")),
    }
    assert error_of(call_raw_rpc, without_log, method, messages[method].SerializeToString()).code == code
    assert without_log.writer.tip is None


def test_no_ci_job_is_admitted_before_the_organization_is_created(without_log: GrpcOrg) -> None:
    admit = without_log.job_admission = AsyncMock()
    assert error_of(call_raw_rpc, without_log, "RequestReleaseForJob", b"").code == "job.disabled"
    admit.assert_not_called()


def test_a_ci_job_that_runs_an_outdated_quorumseal_version_is_refused(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    admit = grpc_org.job_admission = AsyncMock()
    monkeypatch.setattr("coordinator.api.callers.MIN_MAJOR_VERSION", 2)
    assert error_of(call_raw_rpc, grpc_org, "RequestReleaseForJob", b"").code == "caller.version"
    admit.assert_not_called()


def test_all_members_together_cannot_exceed_the_limit_on_calls(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), calls=2, drain_seconds=0) as grpc_org:
        silent = [open_silent_calls(grpc_org, 1, token_of(name)) for name in ("alice", "bob")]
        eventually(lambda: grpc_org.api.calls_in_progress == len(silent))
        assert error_of(call_raw_rpc, grpc_org, "GetPolicy", b"", token_of("dan")).code == "coordinator.busy"


@pytest.mark.parametrize("name", ["dan", "carol"], ids=["signer", "root member"])
def test_a_caller_who_is_blocked_while_their_call_waits_gets_no_answer(grpc_org: GrpcOrg, name: str) -> None:
    grpc_org.block(name, "alice")
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(call_raw_rpc, grpc_org, "ReadLog", wait_for_log(grpc_org), token_of(name))
        eventually(lambda: grpc_org.api._servicer.pages._waiting)
        grpc_org.block(name, "bob")  # This entry completes the block, and it also wakes the call.
        assert error_of(answer.result).code == "caller.unknown"


def test_a_coordinator_that_no_longer_writes_does_not_answer_from_its_memory(grpc_org: GrpcOrg) -> None:
    assert call_raw_rpc(grpc_org, "GetPolicy", b"")
    grpc_org.writer.close()
    assert error_of(call_raw_rpc, grpc_org, "GetPolicy", b"").code == "coordinator.standby"


@pytest.mark.slow
@pytest.mark.parametrize("method", ["ReadLog", "PollSigningTask"])
def test_a_waiting_call_is_refused_once_the_coordinator_no_longer_writes(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch, method: str
) -> None:
    monkeypatch.setattr("coordinator.api.servicer.POLL_SECONDS", MAX_WAIT_SECONDS)
    grpc_org.release_keys = ReleaseKeyCalls(poll=lambda *_: Future(), find_status=Mock())
    message = wait_for_log(grpc_org) if method == "ReadLog" else b""
    with ThreadPoolExecutor() as pool:
        answer = pool.submit(call_raw_rpc, grpc_org, method, message)
        eventually(lambda: grpc_org.api.calls_in_progress)
        grpc_org.writer.close()
        assert error_of(answer.result).code == "coordinator.standby"


def test_an_unknown_caller_is_told_to_retry_if_the_coordinator_stops_during_their_delay(
    tmp_path: Path,
) -> None:
    """The caller may be a new member whom the next coordinator knows, so the error must not be final."""
    with (
        GrpcOrg(str(tmp_path / "database"), auth_failure_seconds=600) as grpc_org,
        ThreadPoolExecutor() as pool,
    ):
        answer = pool.submit(call_raw_rpc, grpc_org, "GetPolicy", b"", token_of("erin"))
        eventually(lambda: grpc_org.api._dispatcher._delayed)
        grpc_org.api.close()
        assert error_of(answer.result).code == "coordinator.closing"


@pytest.mark.parametrize("error", [QuorumsealError("key.blocked"), grpc.aio.InternalError()])
def test_a_failed_call_does_not_end_as_a_success_if_its_error_cannot_be_sent(
    error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If the handler returned normally, gRPC would send the status OK."""
    context = Mock(abort=AsyncMock(side_effect=TimeoutError))
    respond = AsyncMock(side_effect=error)
    monkeypatch.setattr(CallDispatcher, "_admit", AsyncMock(return_value=Mock()))
    with pytest.raises(asyncio.CancelledError):
        asyncio.run(CallDispatcher(Mock(), Limits())._serve("SubmitStatement", context, respond))
    respond.assert_awaited_once()
