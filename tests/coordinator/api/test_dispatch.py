# SPDX-License-Identifier: Apache-2.0
"""Tests the limits on the resources that a hostile caller can consume."""

import gc
import logging
import random
import socket
import ssl
import threading
import tracemalloc
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import grpc
import pytest

from coordinator.api.servicer import MAX_MESSAGE_BYTES
from quorumseal.errors import QuorumsealError
from quorumseal.rpc.protobuf_conversion import SERVICE, write_duration, write_envelope
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import Evidence
from tests.harness.documents import sign
from tests.harness.grpc_org import METHODS, GrpcOrg, call_raw_rpc, error_of, open_silent_calls, token_of
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "message", "code"),
    [
        ("SubmitStatement", b"\xff", "message.malformed"),
        ("GetPolicy", b"\x78\x01", "message.unknown_field"),
        ("SubmitStatement", b"", "format.malformed"),
        ("SubmitCosignature", wire.SubmitCosignatureRequest(checkpoint=bytes(9000)), "limit.size"),
        ("GetRelease", wire.GetReleaseRequest(product="x" * (1 << 20)), "limit.size"),
        ("GetRelease", wire.GetReleaseRequest(product="\0"), "release.unknown"),
        ("ListReleases", wire.ListReleasesRequest(page_token="9" * 30), "message.malformed"),
        ("ListOpenRequests", wire.ListOpenRequestsRequest(page_token="-1"), "message.malformed"),
        ("ListReleases", wire.ListReleasesRequest(page_token="²"), "message.malformed"),
        ("ReadLog", wire.ReadLogRequest(max_wait=write_duration(61)), "message.malformed"),
        ("ReadLog", wire.ReadLogRequest(max_wait=write_duration(-0.5)), "message.malformed"),
        ("BatchGetAttachments", wire.BatchGetAttachmentsRequest(digests=["\0"]), "format.malformed"),
        (
            "BatchGetAttachments",
            wire.BatchGetAttachmentsRequest(digests=["sha256:" + 64 * "0"] * 65),
            "format.malformed",
        ),
        ("GetInvitation", b"", "invitation.unknown"),
        ("SubmitProposal", wire.SubmitProposalRequest(proposal=b"[" * 100_000), "format.malformed"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_malformed_message_is_refused(grpc_org: GrpcOrg, method: str, message: Any, code: str) -> None:
    data = message if isinstance(message, bytes) else message.SerializeToString()
    assert error_of(call_raw_rpc, grpc_org, method, data).code == code


@pytest.mark.slow
def test_oversized_and_compressed_messages_are_refused(grpc_org: GrpcOrg) -> None:
    padded = wire.SubmitStatementRequest(attachments=[bytes(MAX_MESSAGE_BYTES)]).SerializeToString()
    call: Any = grpc_org.channel().unary_unary(f"/{SERVICE}/SubmitStatement")
    assert call.future(padded, 30, token_of("dan")).code() is grpc.StatusCode.RESOURCE_EXHAUSTED
    swelling = call.future(padded[:-100], 30, token_of("dan"), compression=grpc.Compression.Gzip)
    assert swelling.code() is grpc.StatusCode.UNIMPLEMENTED


@pytest.mark.slow
def test_corrupted_messages_cause_no_internal_error_or_log_entry_in_any_rpc(grpc_org: GrpcOrg) -> None:
    chance = random.Random(1)
    size = grpc_org.state.size
    whole = wire.SubmitStatementRequest(
        statement=write_envelope(sign(grpc_org.draft(), "rita"))
    ).SerializeToString()
    for method in METHODS * 8:
        damaged = bytearray(whole)
        damaged[chance.randrange(len(whole))] ^= chance.randrange(1, 256)
        try:
            call_raw_rpc(grpc_org, method, bytes(damaged))
        except QuorumsealError as error:
            assert error.code not in ("", "coordinator.internal_error"), method  # noqa: PT017 - some are answered
    assert grpc_org.state.size == size


def test_internal_errors_reveal_no_details_and_the_application_log_omits_request_content(
    grpc_org: GrpcOrg, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    caplog.set_level(logging.INFO)
    error_of(
        call_raw_rpc,
        grpc_org,
        "BatchGetAttachments",
        wire.BatchGetAttachmentsRequest(digests=["hunter2"]).SerializeToString(),
    )
    error_of(grpc_org.link("mallory").get_pending)
    assert [record.getMessage() for record in caplog.records] == ["Rejected an RPC."]
    assert "hunter2" not in repr(vars(caplog.records[0]))
    monkeypatch.setattr(grpc_org.writer.reader, "find_page", lambda *_: Path("/secret/place").read_bytes())
    error = error_of(grpc_org.link("dan").read_log, None, 0)
    assert error.code == "coordinator.internal_error"
    assert error.facts == {}


@pytest.mark.slow
def test_a_member_who_sends_only_headers_exhausts_only_their_own_rpc_limit(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), calls=16 * 6) as grpc_org:
        silent = open_silent_calls(grpc_org, 6, token_of("dan"))
        eventually(lambda: grpc_org.api.calls_in_progress == 6)
        assert error_of(call_raw_rpc, grpc_org, "GetPolicy", b"").code == "coordinator.busy"
        grpc_org.approve(grpc_org.submit_request())
        for silent_call in silent:
            silent_call.cancel()
        eventually(lambda: grpc_org.api.calls_in_progress == 0)
        assert grpc_org.link("dan").read_log(None, 0).entries


def test_an_rpc_times_out_if_its_message_never_arrives(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), call_seconds=0.1) as grpc_org:
        (silent,) = open_silent_calls(grpc_org, 1, token_of("dan"))
        assert silent.details().startswith("coordinator.busy: ")


@pytest.mark.slow
def test_a_flood_of_unauthenticated_rpcs_does_not_lock_out_members(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), calls=16, auth_failure_seconds=600) as grpc_org:
        strangers: list[Any] = []
        for _ in range(5):
            strangers.extend(open_silent_calls(grpc_org, 8, ()))
            eventually(lambda: sum(not stranger.done() for stranger in strangers) == 8)
        grpc_org.approve(grpc_org.submit_request())
        assert sum(not stranger.done() for stranger in strangers) == 8, "those wait for their error"


@pytest.mark.slow
def test_unread_responses_are_limited_for_each_caller(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file = Attachment(data=bytes(2 << 20))
    made = []
    # Dan's calls must not time out before Bob has his answer, even on a loaded computer.
    with GrpcOrg(str(tmp_path / "database"), call_seconds=15) as grpc_org:
        draft = grpc_org.draft(evidence=(Evidence(name="large", attachment=file.digest),))
        grpc_org.link("rita").submit(sign(draft, "rita"), [file])
        reading = grpc_org.storage.reading
        monkeypatch.setattr(grpc_org.storage, "reading", lambda *size: (made.extend(size), reading(*size))[1])  # type: ignore[func-returns-value]
        asked = wire.BatchGetAttachmentsRequest(digests=[file.digest], allow_large=True).SerializeToString()
        call: Any = grpc_org.channel(("grpc.http2.bdp_probe", 0)).unary_stream(
            f"/{SERVICE}/BatchGetAttachments"
        )
        sloths = [call(asked, metadata=token_of("dan")) for _ in range(8)]
        eventually(lambda: grpc_org.api.calls_in_progress == len(sloths) and len(made) >= 4)
        assert grpc_org.link("bob").get_attachments([file.digest])
        assert len(made) == 4 + 2, "dan's turns, and bob's two calls"
        eventually(lambda: grpc_org.api.calls_in_progress == 0)


@pytest.mark.slow
def test_a_caller_who_disconnects_cannot_queue_more_work_than_their_concurrency_limit(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    is_free = threading.Event()
    grpc_org.callback(is_free.set)
    grpc_org.writer.run(lambda _: is_free.wait(MAX_WAIT_SECONDS))
    monkeypatch.setattr(grpc_org.writer, "run", queued := Mock(wraps=grpc_org.writer.run))
    asked = wire.SubmitStatementRequest(
        statement=write_envelope(sign(grpc_org.draft(), "rita"))
    ).SerializeToString()
    call: Any = grpc_org.channel().unary_unary(f"/{SERVICE}/SubmitStatement")
    for _ in range(12):
        assert call.future(asked, 0.05, token_of("dan")).code() is grpc.StatusCode.DEADLINE_EXCEEDED
    eventually(lambda: grpc_org.api.calls_in_progress == 0)
    is_free.set()
    grpc_org.writer.run(lambda _: None).result(MAX_WAIT_SECONDS)
    assert queued.call_count <= 4 + 2 + 3, "dan's, this test's, and membership's"


@pytest.mark.slow
def test_an_idle_connection_is_ended(tmp_path: Path) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    with GrpcOrg(str(tmp_path / "database"), idle_seconds=1) as grpc_org:
        host, _, port = grpc_org.address.partition(":")
        with context.wrap_socket(socket.create_connection((host, int(port)), timeout=60)) as idle:
            idle.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4" + bytes(5))
            while idle.recv(4096):
                pass


@pytest.mark.slow
def test_refused_requests_are_freed_without_a_garbage_collection(tmp_path: Path) -> None:
    message = wire.SubmitProposalRequest(proposal=bytes(4 << 20)).SerializeToString() + b"\x78\x01"
    with GrpcOrg(str(tmp_path / "database")) as org:
        gc.disable()
        tracemalloc.start()
        try:
            for _ in range(5):
                assert error_of(call_raw_rpc, org, "SubmitProposal", message).code == "message.unknown_field"
            eventually(lambda: tracemalloc.get_traced_memory()[0] < 2 * len(message), seconds=5)
        finally:
            tracemalloc.stop()
            gc.enable()
