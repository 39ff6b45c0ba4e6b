# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard server's settings, request validation, and resource limits."""

import asyncio
import socket
import stat
import threading
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from starlette.responses import PlainTextResponse

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal_addons.dashboard import service
from quorumseal_addons.dashboard.settings import DashboardSettings, read_dashboard_settings
from quorumseal_addons.dashboard.web import server
from quorumseal_addons.dashboard.web.app import HEADERS
from quorumseal_addons.dashboard.web.render_pool import BUSY, RenderPool
from tests.dashboard.harness import DashboardHarness, FakeHost

PROXY = 'url = "https://audit.acme.example"\n'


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
def test_settings_that_would_expose_the_pages_or_mislead_are_refused(table: str, tmp_path: Path) -> None:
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
def test_the_address_that_is_printed_is_answered(table: str, host: str, tmp_path: Path) -> None:
    settings = settings_of(f"[dashboard]\n{table}", tmp_path)
    assert settings is not None
    assert settings.hosts == {"localhost", "127.0.0.1", "::1", host}


def test_without_the_table_nothing_is_served(tmp_path: Path) -> None:
    assert settings_of("", tmp_path) is None
    host: Any = SimpleNamespace(settings_file=tmp_path / "coordinator.toml")
    service.serve(host, threading.Event())


def test_a_page_that_was_led_here_by_another_name_gets_nothing(month: DashboardHarness) -> None:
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
        ("GET", "/releases?month=9999-12", 404),
        ("GET", "/audit?month=2024-13", 404),
        ("GET", "/search?find=%00+%ed%a0%80%3Cscript%3E", 200),
    ],
)
def test_only_reading_is_let_in_and_every_answer_has_the_headers(
    month: DashboardHarness, method: str, path: str, status: int
) -> None:
    answer = month.get(path, method)
    assert (answer.status, "<script>" in answer.html, answer.headers["Server"]) == (status, False, None)
    assert {name: answer.headers[name] for name in HEADERS} == HEADERS
    assert (answer.headers["Cache-Control"], answer.headers["X-Content-Type-Options"]) == (
        "no-store",
        "nosniff",
    )
    policy = answer.headers["Content-Security-Policy"].split("; ")
    assert {"default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"} <= set(policy)


@pytest.mark.parametrize(
    "error", [OSError("/var/lib/secret"), QuorumsealError("storage.failed", path="/var/lib/secret")]
)
def test_an_unforeseen_error_is_shown_without_its_reason(
    month: DashboardHarness,
    error: Exception,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    def fail(_: object) -> None:
        raise error

    monkeypatch.setattr(FakeHost, "log", fail)
    answer = month.get("/releases")
    assert (answer.status, "secret" in answer.html, "Traceback" in caplog.text) == (500, False, True)


def test_pages_that_take_too_long_or_are_too_many_are_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"MAX_THREADS": 1, "MAX_WAITING_PAGES": 0, "MAX_PAGE_SECONDS": 0.01}.items():
        monkeypatch.setattr(f"quorumseal_addons.dashboard.web.render_pool.{name}", value)

    async def ask() -> list[str]:
        ends, codes = threading.Event(), []
        with closing(RenderPool()) as threads:
            for work in (ends.wait, lambda: pytest.fail("it had no room")):
                with pytest.raises(QuorumsealError) as raised:
                    await threads.run(work)
                codes.append(raised.value.code)
            ends.set()
        return codes

    assert asyncio.run(ask()) == [BUSY, BUSY]


def test_three_hundred_half_sent_requests_keep_no_reader_from_the_pages(month: DashboardHarness) -> None:
    with ExitStack() as opened:
        for _ in range(300):
            opened.enter_context(socket.create_connection(("127.0.0.1", month.port))).sendall(
                b"GET / HTTP/1.1\r\n"
            )
        assert month.get("/size").status == 200


@pytest.mark.slow
@pytest.mark.parametrize("sent", [b"G", b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"])
def test_who_sends_byte_by_byte_or_takes_no_answers_loses_the_connection(
    sent: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def answer(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            await PlainTextResponse("x" * (1 << 20))(scope, receive, send)

    monkeypatch.setattr(server, "MAX_REQUEST_SECONDS", 0.3)
    with closing(server.DashboardServer("127.0.0.1:0", answer)) as pages:
        pages.start()
        with socket.create_connection(("127.0.0.1", pages.port)) as caller, suppress(ConnectionError):
            while not threading.Event().wait(0.02):  # else the test's own timeout ends it
                caller.sendall(sent)


def test_a_socket_is_for_our_group_and_only_a_dead_one_is_replaced(tmp_path: Path) -> None:
    path, app = tmp_path / "pages.sock", PlainTextResponse("")
    with socket.socket(socket.AF_UNIX) as killed:
        killed.bind(str(path))
    with closing(server.DashboardServer(str(path), app)) as pages:
        pages._socket.listen()
        assert stat.S_IMODE(path.stat().st_mode) == 0o660
        with pytest.raises(UserFacingError, match="in use"):
            server.DashboardServer(str(path), app)
    assert not path.exists()


def test_a_file_that_is_named_as_the_socket_is_not_removed(tmp_path: Path) -> None:
    (path := tmp_path / "coordinator.db").write_text("the log")
    with pytest.raises(UserFacingError, match="in use"):
        server.DashboardServer(str(path), PlainTextResponse(""))
    assert path.read_text() == "the log"


def test_a_wrong_setting_is_named_with_its_table(tmp_path: Path) -> None:
    with pytest.raises(UserFacingError, match=r"dashboard\.approval_page .* must use a different host name"):
        settings_of('[dashboard]\nurl = "https://a.example"\napproval_page = "https://a.example:8"', tmp_path)
