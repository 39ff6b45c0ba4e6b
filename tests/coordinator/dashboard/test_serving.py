# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard server's settings, request validation, and resource limits."""

import asyncio
import select
import socket
import stat
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse

from coordinator.dashboard import cpu_budget, server, service
from coordinator.dashboard.app import HEADERS
from coordinator.dashboard.render_pool import BUSY, RenderPool
from coordinator.dashboard.settings import DashboardSettings, read_dashboard_settings
from quorumseal.errors import QuorumsealError, UserFacingError
from tests.coordinator.dashboard.harness import DashboardHarness
from tests.coordinator.fake_context import FakeContext
from tests.harness.host import socket_directory
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

PROXY = 'url = "https://audit.acme.example"\n'
POST = b"POST / HTTP/1.1\r\nHost: localhost\r\n"
CHUNKED = b"Transfer-Encoding: chunked\r\n\r\n"


def settings_of(text: str, directory: Path) -> DashboardSettings | None:
    (file := directory / "coordinator.toml").write_text(text)
    return read_dashboard_settings(file)


@pytest.mark.parametrize(
    "table",
    [
        'listen = "0.0.0.0:7446"',
        'listen = "localhost:99999"',
        'url = "http://audit.acme.example"',
        'url = "https://acme.example/pages"',
        "behind_sign_in = true",
        f'{PROXY}approval_page = "https://audit.acme.example:444"',
        "port = 1",
    ],
)
def test_unsafe_or_invalid_dashboard_settings_are_refused(table: str, tmp_path: Path) -> None:
    with pytest.raises(UserFacingError):
        settings_of(f"[dashboard]\n{table}", tmp_path)


@pytest.mark.parametrize(
    ("table", "host"),
    [
        ("", "127.0.0.1"),
        ('listen = "127.0.0.2:80"', "127.0.0.2"),
        (f'{PROXY}listen = "[::]:80"', "audit.acme.example"),
    ],
)
def test_allowed_hosts_are_loopback_and_the_configured_host(table: str, host: str, tmp_path: Path) -> None:
    settings = settings_of(f"[dashboard]\n{table}", tmp_path)
    assert settings is not None
    assert settings.hosts == {"localhost", "127.0.0.1", "::1", host}


def test_the_dashboard_is_disabled_without_its_settings_table(tmp_path: Path) -> None:
    assert settings_of("", tmp_path) is None
    host: Any = SimpleNamespace(settings_file=tmp_path / "coordinator.toml")
    service.serve(host, threading.Event())


def test_a_request_with_an_unknown_host_header_is_refused(month: DashboardHarness) -> None:
    assert month.get("/releases", Host="evil.example", X_Forwarded_Host="localhost").status == 421
    assert month.get("/releases", Host="audit.acme.example").status == 200


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [
        ("GET", "/", 307),
        ("HEAD", "/people", 200),
        ("POST", "/releases", 405),
        ("DELETE", "/releases/widget/2.4", 405),
        ("GET", "/releases/%2e%2e/phone", 404),
        ("GET", "/static/../settings.py", 404),
        ("GET", "/releases/widget/%00%ff%3Cscript%3E", 404),
        ("GET", "/releases?since=9999-12", 404),
        pytest.param("GET", "/releases?" + "a&" * 2049, 400, id="long query"),
        ("GET", "/audit?since=2024-13", 404),
        ("GET", "/audit?until=2024-Q5", 404),
        ("GET", "/audit?since=2024-01-31T09:00Z", 404),
    ],
)
def test_only_read_methods_are_allowed_and_every_response_has_the_security_headers(
    month: DashboardHarness, method: str, path: str, status: int
) -> None:
    answer = month.get(path, method)
    assert answer.status == status
    assert "<script>" not in answer.html
    assert answer.headers["Server"] is None
    assert {name: answer.headers[name] for name in HEADERS} == HEADERS
    assert answer.headers["Cache-Control"] == "no-store"
    assert answer.headers["X-Content-Type-Options"] == "nosniff"
    policy = answer.headers["Content-Security-Policy"].split("; ")
    assert {"default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"} <= set(policy)


@pytest.mark.parametrize(
    "error", [OSError("/var/lib/secret"), QuorumsealError("storage.failed", path="/var/lib/secret")]
)
def test_an_internal_error_is_logged_and_its_details_are_not_shown(
    month: DashboardHarness,
    error: Exception,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    def fail(_: object) -> None:
        raise error

    monkeypatch.setattr(FakeContext, "log", fail)
    answer = month.get("/releases")
    assert answer.status == 500
    assert "secret" not in answer.html
    assert "Traceback" in caplog.text


def test_rendering_reports_busy_after_a_timeout_or_when_its_queue_is_full(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, value in {"MAX_WAITING_PAGES": 0, "MAX_PAGE_SECONDS": 0.01}.items():
        monkeypatch.setattr(f"coordinator.dashboard.render_pool.{name}", value)

    async def ask() -> list[str]:
        ends = threading.Event()
        codes = []
        with closing(RenderPool()) as threads:
            for work in (ends.wait, lambda: pytest.fail("it had no room")):
                with pytest.raises(QuorumsealError) as raised:
                    await threads.run(work)
                codes.append(raised.value.code)
            ends.set()
        return codes

    assert asyncio.run(ask()) == [BUSY, BUSY]


class FakeClocks:
    """Clocks that advance only when a test works or sleeps."""

    def __init__(self) -> None:
        self.cpu = self.wall = 0.0

    def thread_time(self) -> float:
        return self.cpu

    def monotonic(self) -> float:
        return self.wall

    def sleep(self, seconds: float) -> None:
        self.wall += seconds


@pytest.mark.parametrize("cost", [0.01, 2.0])
def test_a_flood_gets_a_fixed_share_of_the_cpu_whatever_each_request_costs(cost: float) -> None:
    clocks = FakeClocks()
    budget = cpu_budget.CpuBudget(clocks.thread_time, clocks.monotonic, clocks.sleep)
    clocks.sleep(86_400)  # A quiet day must not buy a longer burst.
    while clocks.cpu < 100:
        budget.wait()
        if clocks.cpu < cpu_budget.MAX_BURST_SECONDS:
            assert clocks.wall - 86_400 == pytest.approx(clocks.cpu, abs=1e-3)
        clocks.cpu += cost
        clocks.wall += cost
    budget.wait()
    allowed = cpu_budget.MAX_BURST_SECONDS + (clocks.wall - 86_400) * cpu_budget.MAX_CPU_SHARE
    assert clocks.cpu == pytest.approx(allowed)


@pytest.mark.slow
def test_every_thread_that_a_flood_reaches_is_budgeted_and_pages_share_one_connection(
    month: DashboardHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    budgeted = set[threading.Thread]()
    readers = set[threading.Thread]()
    log = FakeContext.log

    def read_log(host: FakeContext) -> Any:
        readers.add(threading.current_thread())
        return log(host)

    monkeypatch.setattr(cpu_budget.CpuBudget, "wait", lambda _: budgeted.add(threading.current_thread()))
    monkeypatch.setattr(FakeContext, "log", read_log)
    # On a busy computer, the last pages in the queue would otherwise time out.
    monkeypatch.setattr("coordinator.dashboard.render_pool.MAX_PAGE_SECONDS", MAX_WAIT_SECONDS)
    with ThreadPoolExecutor(8) as flood:
        assert {answer.status for answer in flood.map(month.get, ["/people"] * 16)} == {200}
    assert len(readers) == 1
    assert readers <= budgeted
    eventually(lambda: any(thread.name == "dashboard" for thread in set(budgeted)))  # The event loop.


def test_three_hundred_stalled_requests_do_not_block_the_dashboard(month: DashboardHarness) -> None:
    with ExitStack() as opened:
        for _ in range(300):
            opened.enter_context(socket.create_connection(("127.0.0.1", month.port))).sendall(
                b"GET / HTTP/1.1\r\n"
            )
        assert month.get("/size").status == 200


@pytest.mark.slow
@pytest.mark.parametrize("sent", [b"G", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"])
def test_a_client_that_trickles_bytes_or_never_reads_is_disconnected(
    sent: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def answer(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            await PlainTextResponse("x" * (1 << 20))(scope, receive, send)

    monkeypatch.setattr(server, "MAX_CONNECTION_SECONDS", 0.3)
    with closing(server.HttpServer("127.0.0.1:0", answer)) as pages:
        pages.start()
        with socket.create_connection(("127.0.0.1", pages.port)) as caller, suppress(ConnectionError):
            # ``sendall`` returns None, so only a ConnectionError ends this wait before its deadline.
            eventually(lambda: caller.sendall(sent), "the server to disconnect", pause=0.02)


@pytest.mark.slow
def test_stopping_closes_a_connection_whose_response_is_still_unread(monkeypatch: pytest.MonkeyPatch) -> None:
    async def answer(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            await PlainTextResponse("x" * (32 << 20))(scope, receive, send)

    monkeypatch.setattr(server, "_DRAIN_SECONDS", 0.1)
    monkeypatch.setattr(server, "MAX_HELD_BYTES", 64 << 20)
    with closing(server.HttpServer("127.0.0.1:0", answer)) as pages:
        pages.start()
        with socket.create_connection(("127.0.0.1", pages.port)) as caller:
            caller.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert caller.recv(4) == b"HTTP"
            (connection,) = pages._server.server_state.connections
            accepted = connection.transport.get_extra_info("socket")
            pages.close()
            assert accepted.fileno() == -1


@pytest.fixture
def port() -> Iterator[int]:
    """Yield the port of a server that reads a request's body, and answers ``/large`` with 8 MiB."""

    async def answer(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            with suppress(ClientDisconnect):
                await Request(scope, receive).body()
                size = 8 << 20 if scope["path"] == "/large" else 1
                await PlainTextResponse("x" * size)(scope, receive, send)

    with closing(server.HttpServer("127.0.0.1:0", answer)) as http:
        http.start()
        yield http.port


def start_request(port: int, data: bytes) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), MAX_WAIT_SECONDS)
    with suppress(ConnectionError):
        connection.sendall(data)
    return connection


def read_response(connection: socket.socket) -> bytes:
    """Return everything up to the end of the connection, or nothing if the connection was reset."""
    with suppress(ConnectionError), connection, connection.makefile("rb") as stream:
        return stream.read()
    return b""


def is_dropped(connection: socket.socket) -> bool:
    readable, _, _ = select.select([connection], [], [], 0)
    return bool(readable)


@pytest.mark.parametrize(
    ("rest", "responses"),
    [
        pytest.param(b"Cookie: " + b"x" * 130_000 + b"\r\n\r\n", 1, id="large cookie"),
        pytest.param(b"Cookie: " + b"x" * 132_000 + b"\r\n\r\n", 0, id="head too large"),
        pytest.param(b"a:\r\n" * 994 + b"\r\n", 1, id="most headers"),
        pytest.param(b"a:\r\n" * 995 + b"\r\n", 0, id="too many headers"),
        pytest.param(b"a:" + b" \t" * 500 + b"b\r\n\r\n", 0, id="too many spaces"),
        pytest.param(b"Content-Length: 1000000\r\n\r\n" + bytes(1_000_000), 1, id="large body"),
        pytest.param(CHUNKED + b"1\r\nx\r\n" * 9 + b"0\r\n\r\n", 1, id="a few chunks"),
        pytest.param(CHUNKED + b"1\r\nx\r\n" * 500 + b"0\r\n\r\n", 0, id="too many chunks"),
        pytest.param(b"\r\n" + POST + b"\r\n", 1, id="pipelined"),
    ],
)
def test_a_connection_gets_one_response_unless_its_request_is_above_a_limit(
    port: int, rest: bytes, responses: int
) -> None:
    assert read_response(start_request(port, POST + rest)).count(b"HTTP/1.1 ") == responses


@pytest.mark.parametrize(("chunks", "responses"), [(100, 1), (300, 0)])
def test_a_request_that_arrives_in_parts_is_dropped_if_they_have_too_much_white_space_together(
    port: int, chunks: int, responses: int
) -> None:
    head = POST + b"Expect: 100-continue\r\n" + b"a:\r\n" * 600 + CHUNKED
    with start_request(port, head) as connection:
        # This answer shows that the server has read the first part by itself.
        assert connection.recv(4096).startswith(b"HTTP/1.1 100")
        connection.sendall(b"1\r\nx\r\n" * chunks + b"0\r\n\r\n")
        assert read_response(connection).count(b"HTTP/1.1 200") == responses


def test_the_largest_unfinished_request_is_dropped_when_all_together_are_too_large(
    port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "MAX_HELD_BYTES", 10_000)
    head = POST + b"Content-Length: 7000\r\n\r\n"
    with start_request(port, head + bytes(6000)) as large, start_request(port, head + bytes(4000)) as small:
        eventually(lambda: is_dropped(large), seconds=server.MAX_CONNECTION_SECONDS / 2)
        small.sendall(bytes(3000))
        assert read_response(small).startswith(b"HTTP/1.1 200")


def test_a_response_that_the_client_has_not_read_counts_toward_the_limit(
    port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    request = b"GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n"
    assert len(read_response(start_request(port, request))) > 8 << 20
    monkeypatch.setattr(server, "MAX_HELD_BYTES", 1 << 20)
    unread = start_request(port, request)
    # A client that reads at once can keep up with the server. Another request shows that the write is over.
    select.select([unread], [], [], MAX_WAIT_SECONDS)
    read_response(start_request(port, request))
    assert len(read_response(unread)) < 8 << 20


def test_the_oldest_unfinished_request_makes_room_for_a_new_connection(
    port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(server, "MAX_CONNECTIONS", 3)
    unfinished = POST + b"Content-Length: 1\r\n\r\n"
    with start_request(port, b"GET /large HTTP/1.1\r\nHost: localhost\r\n\r\n") as answered:
        assert answered.recv(4) == b"HTTP"
        with start_request(port, unfinished) as older, start_request(port, unfinished) as newer:
            assert read_response(start_request(port, POST + b"\r\n")).startswith(b"HTTP/1.1 200")
            assert is_dropped(older)
            assert not is_dropped(newer)
        assert len(read_response(answered)) > 8 << 20


@pytest.fixture
def sockets() -> Iterator[Path]:
    with socket_directory() as directory:
        yield directory


def test_the_unix_socket_has_mode_660_and_only_a_stale_one_is_replaced(sockets: Path) -> None:
    path = sockets / "pages.sock"
    app = PlainTextResponse("")
    with socket.socket(socket.AF_UNIX) as killed:
        killed.bind(str(path))
    with closing(server.HttpServer(str(path), app)) as pages:
        pages._socket.listen()
        assert stat.S_IMODE(path.stat().st_mode) == 0o660
        with pytest.raises(OSError, match="in use"):
            server.HttpServer(str(path), app)
    assert not path.exists()


def test_a_regular_file_at_the_socket_path_is_not_removed(sockets: Path) -> None:
    path = sockets / "coordinator.db"
    path.write_text("the log")
    with pytest.raises(OSError, match="in use"):
        server.HttpServer(str(path), PlainTextResponse(""))
    assert path.read_text() == "the log"


def test_a_wrong_setting_is_named_with_its_table(tmp_path: Path) -> None:
    with pytest.raises(UserFacingError, match=r"dashboard\.approval_page .* must use a different host name"):
        settings_of('[dashboard]\nurl = "https://a.example"\napproval_page = "https://a.example:8"', tmp_path)
