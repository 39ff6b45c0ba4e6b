# SPDX-License-Identifier: Apache-2.0
"""Simulated HTTP responses for fuzz targets whose oracles also examine the requests that were sent."""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPResponse
from typing import Final
from unittest.mock import patch

from quorumseal.frozen import Frozen
from quorumseal.system.http_client import HttpUrl, _send_request
from tests.fuzz.targets.servers import _NEXT, answering

NEXT: Final = _NEXT


class RecordedRequest(Frozen, kw_only=False):
    """An HTTP request that the code under test sent."""

    method: str
    address: HttpUrl
    headers: Mapping[str, str]
    body: bytes | None


@contextmanager
def listening(answers: bytes) -> Iterator[list[RecordedRequest]]:
    calls = list[RecordedRequest]()

    def ask(
        to: HTTPConnection, method: str, url: HttpUrl, headers: Mapping[str, str], body: bytes | None
    ) -> HTTPResponse:
        calls.append(RecordedRequest(method, url, headers, body))
        return _send_request(to, method, url, headers, body)

    with answering(answers), patch("quorumseal.system.http_client._send_request", ask):
        yield calls


def ok(said: object, kind: str = "") -> bytes:
    """Return a successful HTTP response whose body is text or JSON."""
    body = said if isinstance(said, str) else json.dumps(said, separators=(",", ":"))
    header = f"Content-Type: {kind}\r\n" if kind else ""
    return f"HTTP/1.1 200\r\n{header}\r\n{body}".encode()
