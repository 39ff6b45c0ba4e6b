# SPDX-License-Identifier: Apache-2.0
"""A registry can neither lead a client into the signer's internal network nor stall a download."""

import socket
import time
from collections.abc import Iterable, Iterator
from itertools import chain

import pytest

from quorumseal.system.address_checks import check_address
from quorumseal.system.http_client import HttpClient, HttpRequestError, parse_http_url
from signer_agent.monitor.fetcher import Fetcher
from tests.harness.web import page, serving

OWN = ("https://mirror.acme.example/widget", "http://localhost:8000/", "http://plain.acme.example")
OK = b"HTTP/1.1 200 OK\r\n\r\n"


@pytest.mark.parametrize(
    ("url", "address"),
    [
        ("https://elsewhere.example/a", "93.184.216.34"),
        ("https://mirror.acme.example/widget/a", "10.0.0.1"),
        ("https://mirror.acme.example:443/widget/a", "10.0.0.1"),
        ("http://localhost:8000/a", "::1"),
    ],
)
def test_public_https_urls_and_the_signers_allowed_prefixes_pass_the_address_check(
    url: str, address: str
) -> None:
    check_address(url, address, prefixes=OWN)


@pytest.mark.parametrize(
    ("url", "address"),
    [
        ("http://elsewhere.example/a", None),
        ("http://plain.acme.example/a", "10.0.0.1"),
        *(
            ("https://elsewhere.example/a", address)
            for address in (
                *("127.0.0.1", "10.0.0.1", "169.254.169.254", "100.100.100.200", "224.0.0.1", "fe80::1%eth0"),
                *("::ffff:10.0.0.1", "2002:a00:1::", "64:ff9b::a00:1", "fd00::1"),
                *("fec0::1", "::10.0.0.1", "::ffff:0:a00:1", "64:ff9b:1::a00:1"),
            )
        ),
        *(
            (f"https://mirror.acme.example/widget{suffix}", "10.0.0.1")
            for suffix in ("-secrets/a", "/../admin", "/%2e%2e/admin", "/%252e%252e/admin", "/.\t./admin")
        ),
        ("http://plain.acme.example@localhost/a", "127.0.0.1"),
    ],
)
def test_plain_http_and_internal_addresses_outside_the_allowed_prefixes_are_refused(
    url: str, address: str | None
) -> None:
    with pytest.raises(HttpRequestError):
        check_address(url, address, prefixes=OWN)


def test_a_redirect_out_of_the_allowed_directory_is_not_followed() -> None:
    asked = []

    def answer(request: str) -> Iterable[bytes]:
        asked.append(request.split()[1])
        return page(b"", 302, "Location: /admin")

    with serving(answer) as host:
        fetcher = Fetcher([f"http://{host}/dist"], {})
        with pytest.raises(HttpRequestError):
            fetcher.get(f"http://{host}/dist/a", {}, deadline=time.monotonic() + 10, max_bytes=10)
    assert asked == ["/dist/a"]


def test_dns_rebinding_after_the_address_check_does_not_reach_an_internal_host(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def check(address: str) -> None:
        if address == "127.0.0.1":
            raise HttpRequestError("inside")

    def answer(request: str) -> list[bytes]:
        asked.append(request)
        return []

    asked: list[str] = []
    resolve = socket.getaddrinfo
    addresses = ["127.0.0.2", "127.0.0.1"]
    with serving(answer) as host:
        monkeypatch.setattr(
            socket, "getaddrinfo", lambda _, *more, **named: resolve(addresses.pop(0), *more, **named)
        )
        url = f"http://{host.replace('127.0.0.1', 'evil.example')}/"
        with pytest.raises(HttpRequestError):
            HttpClient(seconds=2, check_address=check).call("GET", parse_http_url(url), {})
    assert asked == []
    assert addresses == ["127.0.0.1"]


def slowly(piece: bytes, count: int) -> Iterator[bytes]:
    for _ in range(count):
        time.sleep(0.02)
        yield piece


@pytest.mark.slow
def test_a_download_that_starts_fast_and_then_trickles_times_out() -> None:
    client = HttpClient(seconds=0.5, min_bytes_per_second=1000)
    pieces = chain([OK, bytes(500_000)], slowly(b"x", 200))
    with serving(lambda _: pieces) as host, pytest.raises(HttpRequestError, match="in time"):
        client.call("GET", parse_http_url(f"http://{host}"), {}, max_bytes=1 << 20)


@pytest.mark.slow
def test_a_download_above_the_minimum_rate_may_exceed_the_base_time_limit() -> None:
    client = HttpClient(seconds=1, min_bytes_per_second=10)
    with serving(lambda _: chain([OK], slowly(b"x" * 100, 60))) as host:
        assert len(client.call("GET", parse_http_url(f"http://{host}"), {}, max_bytes=6000).body) == 6000
