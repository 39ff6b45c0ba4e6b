# SPDX-License-Identifier: Apache-2.0
import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import grpc.aio._server
import pytest

from coordinator.api import dispatch
from coordinator.api.api_server import ApiServer
from coordinator.process.server_certificate import make_self_signed
from coordinator.publishing.bundle_writer import BundleWriter
from quorumseal.rpc.grpc_client import connect
from quorumseal.rpc.invitations import SERVER_NAME
from tests.harness.documents import sign
from tests.harness.grpc_org import TLS, GrpcOrg, error_of
from tests.harness.keys import secret
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually


@pytest.mark.slow
def test_a_standby_refuses_rpcs_until_the_writer_stops_and_then_serves_them(postgresql_url: str) -> None:
    with GrpcOrg(postgresql_url) as first, GrpcOrg(postgresql_url, founded=False) as standby:
        assert error_of(standby.link("dan").get_pending).facts["cause"] == "coordinator.standby"
        transport = standby.link("rita", address=f"{standby.address},{first.address}", patience=60)
        transport.submit(sign(first.draft(), "rita"), ())
        size = first.state.size
        with ThreadPoolExecutor() as pool:
            page = pool.submit(transport.read_log, first.state.policy.log.origin, size, wait_seconds=60)
            eventually(lambda: first.api.calls_in_progress)
            first.close()
            eventually(lambda: standby.api.calls_in_progress)
            transport.submit(sign(standby.draft("2.0"), "rita"), ())
            assert page.result(MAX_WAIT_SECONDS).start == size
            assert len(page.result(MAX_WAIT_SECONDS).entries) == 1


def test_shutdown_ends_waiting_rpcs_with_a_closing_error(grpc_org: GrpcOrg) -> None:
    transport = grpc_org.link("dan")
    state = grpc_org.state
    with ThreadPoolExecutor() as pool:
        page = pool.submit(transport.read_log, state.policy.log.origin, state.size, wait_seconds=60)
        eventually(lambda: grpc_org.api.calls_in_progress)
        grpc_org.api.close()
        assert error_of(page.result).facts["cause"] == "coordinator.closing"
    assert not grpc_org.api.is_alive


@pytest.mark.parametrize("loop_iterations", [0, 1])
def test_shutdown_logs_no_traceback_for_an_rpc_that_ends_just_after_the_server(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, loop_iterations: int
) -> None:
    has_stopped = asyncio.Event()
    has_ended = asyncio.Event()
    stop = grpc.aio._server.Server.stop
    serve = dispatch.CallDispatcher._serve

    async def stop_and_announce(*arguments: Any) -> None:
        await stop(*arguments)
        has_stopped.set()

    async def serve_and_linger(*arguments: Any, **options: Any) -> None:
        try:
            await serve(*arguments, **options)
        finally:
            await has_stopped.wait()
            for _ in range(loop_iterations):
                await asyncio.sleep(0)
            has_ended.set()

    monkeypatch.setattr(grpc.aio._server.Server, "stop", stop_and_announce)
    monkeypatch.setattr(dispatch.CallDispatcher, "_serve", serve_and_linger)
    with GrpcOrg(str(tmp_path / "database")) as grpc_org:
        error_of(grpc_org.link("stranger").get_pending)

    assert "Traceback" not in caplog.text
    assert has_ended.is_set()


def test_the_server_refuses_a_port_in_use_and_serves_a_renewed_certificate(grpc_org: GrpcOrg) -> None:
    shown = [TLS]

    def server(listen: str) -> ApiServer:
        published = BundleWriter(grpc_org.writer, ()).get_published
        return ApiServer(
            grpc_org.writer,
            published,
            artifacts=grpc_org.artifacts,
            listen=listen,
            address=listen,
            tls=lambda: (shown[0].certificate, shown[0].key),
        )

    assert f"cannot listen on {grpc_org.address}" in str(error_of(server(grpc_org.address).start))
    with closing(server("127.0.0.1:0")) as api:
        address = f"127.0.0.1:{api.start()}"
        shown[0] = make_self_signed([SERVER_NAME])
        with closing(connect(address, shown[0].certificate, "acme", secret("dan/witness"))) as link:
            assert link.read_log(None, 0).entries
        assert error_of(grpc_org.link("dan", address=address).get_pending).facts["cause"] == "certificate"
