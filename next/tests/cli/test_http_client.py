# SPDX-License-Identifier: Apache-2.0
"""No server makes a fetch take longer, or hold more, than was allowed."""

import shutil
import ssl
import subprocess
import time
from collections.abc import Iterable, Iterator
from itertools import chain, repeat
from pathlib import Path

import pytest

from quorumseal.cli.http_client import NoAnswerError, fetch
from tests.stage.table import for_each_row
from tests.stage.web import page, serving

OK = b"HTTP/1.1 200 OK\r\n"


def get(url: str, seconds: float = 10) -> bytes:
    return fetch(url, max_bytes=1000, seconds=seconds)


def dripping(start: bytes) -> Iterator[bytes]:
    yield start
    while True:
        time.sleep(0.01)
        yield b"x"


def test_a_redirect_is_followed_without_reading_its_body() -> None:
    def answer(request: str) -> Iterable[bytes]:
        if request.startswith("GET /b?c=d "):
            return page(b"x" * 1000)
        return chain([b"HTTP/1.1 302 Found\r\nLocation: /b?c=d\r\n\r\n"], repeat(b"x" * 999))

    with serving(answer) as host:
        assert get(f"http://{host}") == b"x" * 1000


@for_each_row(
    "pieces, why",
    [
        (page(b"", 404), "HTTP status 404"),
        (page(b"x" * 1001), "more than 1,000 bytes"),
        (chain([OK, b"\r\n"], repeat(b"x" * 999)), "more than 1,000 bytes"),
        ([OK, b"Content-Length: 9\r\n\r\nhalf"], "half an answer"),
        ([b"\x1b[2J\r\n"], "no usable answer"),
        ([OK, b"Transfer-Encoding: chunked\r\n\r\n-ffffffffffffffffffff\r\nabc"], "no usable answer"),
        (page(b"", 302, "Location: /"), "redirects too often"),
        (page(b"", 302, "Location: file:///etc/passwd"), "not http or https"),
        (page(b"", 302, "Location: http://[:99999"), "no usable answer"),
    ],
)
def test_a_bad_answer_is_none(pieces: Iterable[bytes], why: str) -> None:
    with serving(lambda _: pieces) as host, pytest.raises(NoAnswerError, match=why):
        get(f"http://{host}/")


@for_each_row("start", [OK, OK + b"\r\n", OK + b"Transfer-Encoding: chunked\r\n\r\n"])
def test_a_server_that_drips_is_cut_off(start: bytes) -> None:
    with serving(lambda _: dripping(start)) as host, pytest.raises(NoAnswerError, match="in time"):
        get(f"http://{host}/", seconds=0.1)


@pytest.mark.skipif(not shutil.which("openssl"), reason="fetching by https, for want of openssl")
def test_https_needs_a_certificate_that_this_machine_trusts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=stage -addext subjectAltName=IP:127.0.0.1"
    subprocess.run(
        [*make.split(), "-keyout", "key", "-out", "cert"], cwd=tmp_path, capture_output=True, check=True
    )
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "cert", tmp_path / "key")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with serving(lambda _: page(b"status"), tls) as host:
        with pytest.raises(NoAnswerError, match="certificate cannot be trusted"):
            get(f"https://{host}/")
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert"))
        assert get(f"https://{host}/") == b"status"


def test_https_goes_through_the_proxy_of_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []

    def refuse(request: str) -> list[bytes]:
        asked.append(request)
        return page(b"", 403)

    with serving(refuse) as proxy:
        monkeypatch.setenv("https_proxy", f"http://me:p%40ss@{proxy}")
        with pytest.raises(NoAnswerError):
            get("https://downloads.acme.example/status.json")
    assert asked[0].startswith("CONNECT downloads.acme.example:443 ")
    assert "Proxy-Authorization: Basic bWU6cEBzcw==" in asked[0]
