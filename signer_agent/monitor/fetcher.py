# SPDX-License-Identifier: Apache-2.0
"""Sends the monitor's HTTP requests to untrusted registries.

Every request has limits on its size and time, and its address is checked to prevent server-side request
forgery (SSRF). A token is sent only to its own host, and never after a redirect.
"""

import threading
import time
import zlib
from base64 import b64encode
from collections.abc import Mapping, Sequence
from contextlib import suppress
from email.utils import parsedate_to_datetime
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final
from urllib.parse import urljoin

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.system.address_checks import check_address
from quorumseal.system.files import read_bytes
from quorumseal.system.http_client import MAX_REDIRECTS, REDIRECTS, HttpClient, HttpResponse, parse_http_url
from signer_agent.monitor.items import CannotTellError

MAX_LISTING_BYTES: Final = 64 << 20
MAX_LOCATION_SECONDS: Final = 45.0
_MAX_RETRY_SECONDS: Final = 3600.0
_LOOPBACK: Final = ("localhost", "127.0.0.1", "::1")


class Fetcher:
    """A thread-safe HTTP client that remembers ETags, and when each host may be contacted again.

    Args:
        prefixes: The URL prefixes that may be on a private network.
        token_files: Files that contain a read-only token or ``USER:PASSWORD``, by host name.
    """

    def __init__(self, prefixes: Sequence[str], token_files: Mapping[str, Path]) -> None:
        self.prefixes = tuple(prefixes)
        self._authorizations = {host: _read_authorization(path) for host, path in token_files.items()}
        self._cache: dict[str, HttpResponse] = {}
        self._next_turn: dict[str, float] = {}
        self._retry_at: dict[str, float] = {}
        self._lock = threading.Lock()

    def wait_for_turn(self, host: str) -> float:
        """Wait until a second after the host's previous turn, and return the deadline for this turn."""
        with self._lock:
            start = max(time.monotonic(), self._next_turn.get(host, 0))
            self._next_turn[host] = start if host in _LOOPBACK else start + 1
        time.sleep(max(0, start - time.monotonic()))
        return start + MAX_LOCATION_SECONDS

    def check_retry_time(self, host: str) -> None:
        """Raise ``CannotTellError`` if the host has asked the monitor to wait."""
        if time.monotonic() < self._retry_at.get(host, 0):
            raise CannotTellError("the server is limiting the rate of requests")

    def note_retry_time(self, host: str, response: HttpResponse) -> None:
        """Obey the ``Retry-After`` header of an error response, for at most an hour."""
        retry_after = response.headers.get("retry-after")
        if response.status < HTTPStatus.BAD_REQUEST or not retry_after:
            return

        with suppress(ValueError, OverflowError):
            seconds: float
            if retry_after.isdigit():
                seconds = int(retry_after)
            else:
                seconds = parsedate_to_datetime(retry_after).timestamp() - time.time()
            self._retry_at[host] = time.monotonic() + min(seconds, _MAX_RETRY_SECONDS)

    def get_listing(self, url: str, accept: str, *, deadline: float) -> HttpResponse:
        """Return a decompressed response, which is the previous one if the server says nothing changed."""
        cached = self._cache.get(url)
        headers = {"Accept": accept, "Accept-Encoding": "gzip"}
        if cached:
            headers["If-None-Match"] = cached.headers["etag"]

        response = self.get(url, headers, deadline=deadline, max_bytes=MAX_LISTING_BYTES)
        if cached and response.status == HTTPStatus.NOT_MODIFIED:
            response = cached
        elif "etag" in response.headers:
            self._cache[url] = response

        if response.headers.get("content-encoding") != "gzip":
            return response

        decompressor = zlib.decompressobj(wbits=zlib.MAX_WBITS | 16)
        body = decompressor.decompress(response.body, MAX_LISTING_BYTES)
        if not decompressor.eof or decompressor.unused_data:
            raise CannotTellError("the response is too large or incomplete")
        return replace(response, body=body)

    def get(self, url: str, headers: Mapping[str, str], *, deadline: float, max_bytes: int) -> HttpResponse:
        """Return a successful response. Raise ``CannotTellError`` or ``HttpRequestError`` otherwise."""
        for redirects in range(MAX_REDIRECTS + 1):
            address = parse_http_url(url)
            check = partial(check_address, url, prefixes=self.prefixes)
            check(None)
            self.check_retry_time(address.authority)

            sent_headers = {"User-Agent": "quorumseal-monitor", **headers}
            if redirects == 0 and address.authority in self._authorizations:
                sent_headers["Authorization"] = self._authorizations[address.authority]

            seconds = deadline - time.monotonic()
            if seconds <= 0:  # A fast server could send pages forever.
                raise CannotTellError("there was not enough time to read everything")
            client = HttpClient(seconds=seconds, check_address=check)
            response = client.call("GET", address, sent_headers, max_bytes=max_bytes)
            self.note_retry_time(address.authority, response)

            is_unchanged = response.status == HTTPStatus.NOT_MODIFIED and "If-None-Match" in sent_headers
            if response.status == HTTPStatus.OK or is_unchanged:
                return response
            if response.status not in REDIRECTS:
                raise CannotTellError(f"the server responded with HTTP status {response.status}")
            url = urljoin(url, response.headers.get("location", ""))

        raise CannotTellError("the server redirected too many times")


def _read_authorization(path: Path) -> str:
    token = read_bytes(str(path), 1 << 14).strip()
    is_printable = token.isascii() and token.decode().isprintable()
    if not token or not is_printable:
        reason = f"The token file {path} must contain one line of ASCII text"
        raise UserFacingError("usage.settings", reason, "Write a read-only token or USER:PASSWORD into it.")

    if b":" in token:
        return f"Basic {b64encode(token).decode()}"
    return f"Bearer {token.decode()}"
