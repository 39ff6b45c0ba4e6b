# SPDX-License-Identifier: Apache-2.0
"""Answers by HTTP for targets whose oracles look at what was asked, too."""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from http.client import HTTPConnection, HTTPResponse
from typing import Final
from unittest.mock import patch

from quorumseal.cli.http_client import HttpAddress, _ask
from quorumseal.value import Value
from tests.fuzz.targets.servers import _NEXT, answering

NEXT: Final = _NEXT


class Call(Value, kw_only=False):
    """What a server was asked."""

    method: str
    address: HttpAddress
    headers: Mapping[str, str]
    body: bytes | None


@contextmanager
def listening(answers: bytes) -> Iterator[list[Call]]:
    calls = list[Call]()

    def ask(
        to: HTTPConnection, method: str, address: HttpAddress, headers: Mapping[str, str], body: bytes | None
    ) -> HTTPResponse:
        calls.append(Call(method, address, headers, body))
        return _ask(to, method, address, headers, body)

    with answering(answers), patch("quorumseal.cli.http_client._ask", ask):
        yield calls


def ok(said: object, kind: str = "") -> bytes:
    """Return an answer with a text, or with JSON."""
    body = said if isinstance(said, str) else json.dumps(said, separators=(",", ":"))
    header = f"Content-Type: {kind}\r\n" if kind else ""
    return f"HTTP/1.1 200\r\n{header}\r\n{body}".encode()
