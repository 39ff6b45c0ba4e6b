# SPDX-License-Identifier: Apache-2.0
"""A malicious server cannot make a request exceed its limits on time and size."""

import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterable, Iterator
from itertools import chain, repeat
from pathlib import Path
from threading import Event

import pytest

from quorumseal.system.http_client import HttpClient, HttpRequestError, fetch, parse_http_url
from tests.harness.company_authority import CompanyAuthority
from tests.harness.waiting import MAX_WAIT_SECONDS
from tests.harness.web import page, serving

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


@pytest.mark.parametrize(
    ("pieces", "why"),
    [
        (page(b"", 404), "HTTP status 404"),
        (page(b"x" * 1001), "more than 1,000 bytes"),
        (chain([OK, b"\r\n"], repeat(b"x" * 999)), "more than 1,000 bytes"),
        ([OK, b"Content-Length: 9\r\n\r\nhalf"], "incomplete"),
        ([b"\x1b[2J\r\n"], "invalid response"),
        ([OK, b"Transfer-Encoding: chunked\r\n\r\n-ffffffffffffffffffff\r\nabc"], "invalid response"),
        (page(b"", 302, "Location: /"), "redirected too many times"),
        (page(b"", 302, "Location: file:///etc/passwd"), "not http or https"),
        (page(b"", 302, "Location: http://[:99999"), "not http or https"),
    ],
)
def test_a_failed_oversized_or_malformed_response_raises_a_request_error(
    pieces: Iterable[bytes], why: str
) -> None:
    with serving(lambda _: pieces) as host, pytest.raises(HttpRequestError, match=why):
        get(f"http://{host}/")


@pytest.mark.parametrize("start", [OK, OK + b"\r\n", OK + b"Transfer-Encoding: chunked\r\n\r\n"])
def test_a_server_that_sends_too_slowly_causes_a_timeout(start: bytes) -> None:
    with serving(lambda _: dripping(start)) as host, pytest.raises(HttpRequestError, match="in time"):
        get(f"http://{host}/", seconds=0.1)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("openssl"), reason="fetching by https, for lack of openssl")
def test_https_needs_a_trusted_certificate_with_a_matching_host_name(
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
        with pytest.raises(HttpRequestError, match="certificate cannot be trusted"):
            get(f"https://{host}/")
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "cert"))
        assert get(f"https://{host}/") == b"status"
        monkeypatch.setenv("no_proxy", "localhost")
        with pytest.raises(HttpRequestError, match="Hostname mismatch"):
            get(f"https://{host.replace('127.0.0.1', 'localhost')}/")


@pytest.fixture
def authority(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> CompanyAuthority:
    trusted = CompanyAuthority(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(trusted.file))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    return trusted


def test_https_accepts_a_trusted_authority_that_lacks_key_usage(authority: CompanyAuthority) -> None:
    with serving(lambda _: page(b"status"), authority.certify()) as host:
        assert get(f"https://{host}/") == b"status"


@pytest.mark.parametrize(
    ("address", "days_left", "why"), [("127.0.0.1", -1, "has expired"), ("127.0.0.2", 1, "address mismatch")]
)
def test_https_refuses_a_trusted_authoritys_certificate_that_has_expired_or_is_for_another_host(
    authority: CompanyAuthority, address: str, days_left: int, why: str
) -> None:
    tls = authority.certify(address, days_left=days_left)
    with serving(lambda _: page(b"status"), tls) as host, pytest.raises(HttpRequestError, match=why):
        get(f"https://{host}/")


@pytest.mark.usefixtures("authority")
def test_https_refuses_an_unknown_authority_that_has_the_name_of_a_trusted_one(tmp_path: Path) -> None:
    (tmp_path / "impostor").mkdir()
    tls = CompanyAuthority(tmp_path / "impostor").certify()
    with serving(lambda _: page(b"status"), tls) as host, pytest.raises(HttpRequestError, match="issuer"):
        get(f"https://{host}/")


def test_https_goes_through_the_proxy_of_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []

    def refuse(request: str) -> list[bytes]:
        asked.append(request)
        return page(b"", 403)

    with serving(refuse) as proxy:
        monkeypatch.setenv("https_proxy", f"http://me:p%40ss@{proxy}")
        with pytest.raises(HttpRequestError):
            get("https://downloads.acme.example/status.json")
    assert asked[0].startswith("CONNECT downloads.acme.example:443 ")
    assert "Proxy-Authorization: Basic bWU6cEBzcw==" in asked[0]


def refuse_all(address: str) -> None:
    raise HttpRequestError(f"not {address}")


@pytest.mark.parametrize("host", ["127.0.0.1", "127.1", "0x7f000001", "localhost", "a.LOCALHOST."])
def test_a_forbidden_host_is_refused_even_when_a_proxy_is_configured(
    monkeypatch: pytest.MonkeyPatch, host: str
) -> None:
    monkeypatch.setenv("https_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", "elsewhere.example")
    with pytest.raises(HttpRequestError, match=r"not 127\.0\.0\.1"):
        HttpClient(seconds=10, check_address=refuse_all).call("GET", parse_http_url(f"https://{host}"), {})


@pytest.mark.parametrize(
    ("pieces", "why"),
    [([OK], "incomplete"), (chain([OK], repeat(b"x" * 999)), "incomplete"), (page(b"", 407), "407")],
)
def test_a_bad_proxy_response_raises_a_request_error(
    monkeypatch: pytest.MonkeyPatch, pieces: Iterable[bytes], why: str
) -> None:
    with serving(lambda _: pieces) as proxy:
        monkeypatch.setenv("https_proxy", proxy)
        with pytest.raises(HttpRequestError, match=why):
            get("https://downloads.acme.example/")


def test_a_dns_lookup_that_hangs_causes_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    over = Event()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [] * over.wait(MAX_WAIT_SECONDS))
    with pytest.raises(HttpRequestError, match="could not be resolved"):
        get("http://slow.example/", seconds=0.05)
    over.set()


def test_an_api_call_with_credentials_does_not_follow_redirects() -> None:
    with serving(lambda _: page(b"", 307, "Location: /elsewhere")) as host:
        response = HttpClient(seconds=10).call("GET", parse_http_url(f"http://{host}"), {"Token": "hunter2"})
    assert response.status == 307
    assert response.headers["location"] == "/elsewhere"


@pytest.mark.parametrize(
    ("token", "start", "why"),
    [
        ("hunter2", OK + b"\r\n" + bytes(11), "more than 10 bytes"),
        ("hunter2", OK, "in time"),  # Incomplete headers are an error even if the body is not needed.
        ("hunter2\r\nEvil: 1", b"", "^the server sent an invalid response$"),
    ],
)
def test_an_api_call_has_size_and_time_limits_and_its_errors_reveal_no_token(
    token: str, start: bytes, why: str
) -> None:
    client, max_bytes = (HttpClient(seconds=0.1), 0) if start == OK else (HttpClient(seconds=10), 10)
    with serving(lambda _: dripping(start)) as host, pytest.raises(HttpRequestError, match=why):
        client.call("GET", parse_http_url(f"http://{host}"), {"Token": token}, max_bytes=max_bytes)


@pytest.mark.parametrize(
    ("url", "parts"),
    [
        ("https://acme.example:443/secret?b=c", ("acme.example", 443, "/secret?b=c", "acme.example")),
        ("http://localhost", ("localhost", 80, "/", "localhost")),
        ("http://[::1]:8080/x", ("::1", 8080, "/x", "[::1]:8080")),
    ],
)
def test_a_url_is_parsed_into_its_parts_and_its_repr_hides_the_path(
    url: str, parts: tuple[str, int, str, str]
) -> None:
    address = parse_http_url(url)
    assert (address.host, address.port, address.target, address.authority) == parts
    assert "secret" not in repr(address)


@pytest.mark.parametrize(
    "url",
    [
        *("", "acme.example", "//acme.example/x", "file:///etc/passwd", "https:///x", "https://[::1/"),
        *("https://alice:hunter2@acme.example/", "https://bücher.example/"),
        *(f"https://acme.example{end}" for end in (":0", ":99999", ":p", "/#", "/a b", "/\r\nX: 1", "\t/")),
    ],
)
def test_an_invalid_http_url_is_refused_without_being_echoed(url: str) -> None:
    with pytest.raises(
        ValueError,
        match=r"^invalid URL: expected (a URL|http:// or https://|a host, .* password|ASCII .* fragment)$",
    ):
        parse_http_url(url)
