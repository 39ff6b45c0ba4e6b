# SPDX-License-Identifier: Apache-2.0
"""Tests the health service and server reflection, including what strangers can do with them."""

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub
from grpc_reflection.v1alpha.reflection_pb2 import ServerReflectionRequest, ServerReflectionResponse

from coordinator.api.standard_services import (
    HEALTH_SERVICE,
    REFLECTION_SERVICES,
)
from coordinator.process.limits import Limits
from quorumseal.rpc.protobuf_conversion import SERVICE
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, token_of
from tests.harness.waiting import eventually, wait_for_event

SERVING = HealthCheckResponse.SERVING
NOT_SERVING = HealthCheckResponse.NOT_SERVING


def health_of(grpc_org: GrpcOrg) -> Any:
    return HealthStub(grpc_org.channel())


def silence(grpc_org: GrpcOrg, *first: bytes) -> Iterator[bytes]:
    """Return a request stream that stays open after the given messages."""
    over = threading.Event()
    grpc_org.callback(over.set)

    def messages() -> Iterator[bytes]:
        yield from first
        wait_for_event(over)

    return messages()


def reflect(
    grpc_org: GrpcOrg, requests: Iterator[bytes], token: Any, service: str = REFLECTION_SERVICES[0]
) -> Any:
    call: Any = grpc_org.channel().stream_stream(
        f"/{service}/ServerReflectionInfo", response_deserializer=ServerReflectionResponse.FromString
    )
    return call(requests, metadata=token)


def ask(**fields: Any) -> bytes:
    return ServerReflectionRequest(**fields).SerializeToString()


@pytest.mark.slow
def test_anyone_can_check_whether_the_coordinator_is_serving(grpc_org: GrpcOrg) -> None:
    health = health_of(grpc_org)
    assert health.Check(HealthCheckRequest()) == HealthCheckResponse(status=SERVING)
    grpc_org.writer.close()
    assert health.Check(HealthCheckRequest()) == HealthCheckResponse(status=NOT_SERVING)


@pytest.mark.slow
def test_a_standby_is_not_serving_until_it_takes_over(postgresql_url: str) -> None:
    with GrpcOrg(postgresql_url) as active, GrpcOrg(postgresql_url, founded=False) as standby:
        health = health_of(standby)
        assert health.Check(HealthCheckRequest()).status == NOT_SERVING
        active.close()
        eventually(lambda: health.Check(HealthCheckRequest()).status == SERVING)


def test_a_health_check_does_not_wait_for_an_unauthenticated_callers_message(grpc_org: GrpcOrg) -> None:
    call: Any = grpc_org.channel().stream_unary(f"/{HEALTH_SERVICE}/Check")
    assert HealthCheckResponse.FromString(call(silence(grpc_org), timeout=60)).status == SERVING


def test_a_stranger_cannot_hold_a_health_stream_open(grpc_org: GrpcOrg) -> None:
    assert health_of(grpc_org).Watch(HealthCheckRequest()).code() is grpc.StatusCode.UNIMPLEMENTED


@pytest.mark.parametrize("service", REFLECTION_SERVICES)
def test_reflection_describes_the_api_to_members_only(grpc_org: GrpcOrg, service: str) -> None:
    requests = [ask(list_services=""), ask(file_containing_symbol=SERVICE)]
    listed, described = reflect(grpc_org, iter(requests), token_of("dan"), service)
    assert [service.name for service in listed.list_services_response.service] == [HEALTH_SERVICE, SERVICE]
    file = FileDescriptorProto.FromString(described.file_descriptor_response.file_descriptor_proto[0])
    assert Path(__file__).parents[3].joinpath("protos", file.name).is_file()
    assert b"acme" not in described.SerializeToString()
    for token in (), token_of("mallory"):
        assert reflect(grpc_org, silence(grpc_org), token, service).code() is grpc.StatusCode.UNAUTHENTICATED


def test_malformed_reflection_requests_get_clear_errors(grpc_org: GrpcOrg) -> None:
    requests = [b"", ask(file_by_filename="../../coordinator.toml"), ask(file_containing_symbol="\0")]
    codes = [
        answer.error_response.error_code for answer in reflect(grpc_org, iter(requests), token_of("dan"))
    ]
    assert codes == [grpc.StatusCode.INVALID_ARGUMENT.value[0], *[grpc.StatusCode.NOT_FOUND.value[0]] * 2]
    assert reflect(grpc_org, iter([b"\xff"]), token_of("dan")).code() is grpc.StatusCode.INVALID_ARGUMENT


def test_open_reflection_streams_do_not_block_a_members_other_calls(grpc_org: GrpcOrg) -> None:
    streams = [
        reflect(grpc_org, silence(grpc_org, ask(list_services="")), token_of("dan"))
        for _ in range(Limits().slots_per_caller)
    ]
    assert all(next(stream).list_services_response.service for stream in streams)
    assert call_raw_rpc(grpc_org, "GetPolicy", b"")
    for stream in streams:
        stream.cancel()
