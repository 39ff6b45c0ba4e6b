# SPDX-License-Identifier: Apache-2.0
"""Fetch from a server that nobody trusts: one limit on the size, and one on the time of the whole call."""

import socket
import ssl
import time
from base64 import b64encode
from collections.abc import Callable, Generator, Iterator
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPSConnection
from math import inf
from queue import Empty, SimpleQueue
from threading import Event, Semaphore, Thread
from typing import Final
from urllib.parse import SplitResult, unquote, urljoin, urlsplit
from urllib.request import getproxies, proxy_bypass

from quorumseal.value import Value

MAX_REDIRECTS: Final = 5
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_PIECE_BYTES: Final = 64 << 10
_MAX_PIECES_AHEAD: Final = 16


class NoAnswerError(Exception):
    """Its text says why.  It never shows the address, which may hold a secret."""


class FetchLimits(Value):
    """What one call may cost, with all its redirects."""

    max_bytes: int
    seconds: float
    min_bytes_per_second: float = inf
    """A download that is this fast may take longer."""
    check: Callable[[str, str | None], None] | None = None
    """Gets each URL, alone and then with each IP address of its host, and raises if that is forbidden."""


class Piece(Value):
    """A part of an answer."""

    data: bytes
    left: int
    """How many bytes follow, if the server says."""


def fetch(url: str, *, max_bytes: int, seconds: float) -> bytes:
    return b"".join(
        each.data for each in fetch_pieces(url, FetchLimits(max_bytes=max_bytes, seconds=seconds))
    )


def fetch_pieces(url: str, limits: FetchLimits) -> Iterator[Piece]:
    end = time.monotonic() + limits.seconds
    try:
        for _ in range(MAX_REDIRECTS + 1):
            location = yield from _get_in_time(url, limits, end)
            if location is None:
                return
            url = urljoin(url, location)
    except Exception as error:  # a hostile server can make the library raise nearly anything
        raise NoAnswerError(_failure_text(error)) from None
    raise NoAnswerError("it redirects too often")


def _get_in_time(url: str, limits: FetchLimits, end: float) -> Generator[Piece, None, str | None]:
    """A socket's timeout holds for one read only, and not for a name server: so a thread does the call."""
    connection = _connection_to(urlsplit(url), timeout=max(end - time.monotonic(), 0.001))
    answers: SimpleQueue[Piece | str | Exception | None] = SimpleQueue()
    room, is_over, done = Semaphore(_MAX_PIECES_AHEAD), Event(), 0

    def hand_over(piece: Piece) -> None:
        room.acquire()
        if is_over.is_set():
            raise TimeoutError
        answers.put(piece)

    def call() -> None:
        try:
            answers.put(_get(connection, url, limits, hand_over))
        except Exception as error:  # the caller raises it
            answers.put(error)

    Thread(target=call, daemon=True).start()
    try:
        while (left := end - time.monotonic()) > 0:
            answer = answers.get(timeout=left)
            if isinstance(answer, Exception):
                raise answer
            if not isinstance(answer, Piece):
                return answer
            done += len(answer.data)
            if done + answer.left > limits.max_bytes:
                raise NoAnswerError(f"it sends more than {limits.max_bytes:,} bytes")
            # No time is saved up: or a quick start would pay for hours of dripping.
            end = min(end + len(answer.data) / limits.min_bytes_per_second, time.monotonic() + limits.seconds)
            yield answer
            room.release()
        raise TimeoutError
    finally:  # end the thread, too
        is_over.set()
        room.release()
        if connected := connection.sock:
            with suppress(OSError):
                connected.shutdown(socket.SHUT_RDWR)


def _get(
    connection: HTTPConnection, url: str, limits: FetchLimits, take: Callable[[Piece], None]
) -> str | None:
    """Hand over the body, or return the address to which the server redirects."""
    parts = urlsplit(url)
    with closing(connection):
        if limits.check is not None:
            _connect_checked(connection, url, limits.check)
        target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
        connection.request("GET", target, headers={"User-Agent": "quorumseal"})
        with connection.getresponse() as response:
            if response.status in _REDIRECTS and (location := response.getheader("Location")):
                return location
            if response.status != HTTPStatus.OK:
                raise NoAnswerError(f"it answers with HTTP status {response.status}")
            while data := response.read1(_PIECE_BYTES):
                take(Piece(data=data, left=response.length or 0))
            if response.length:
                raise NoAnswerError("it sends half an answer")
            return None


def _connect_checked(connection: HTTPConnection, url: str, check: Callable[[str, str | None], None]) -> None:
    check(url, None)
    host, addresses = urlsplit(url).hostname, []
    with suppress(socket.gaierror):  # behind a proxy, only the proxy may know the name
        addresses = [str(each[4][0]) for each in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)]
    for address in addresses:
        check(url, address)
    connection.connect()
    if connection.host == host:  # no proxy; a hostile name server's second answer may have been another one
        check(url, connection.sock.getpeername()[0])


def _connection_to(url: SplitResult, *, timeout: float) -> HTTPConnection:
    """Return a connection that is not yet open; https goes through ``HTTPS_PROXY`` if that is set."""
    if url.scheme not in ("http", "https") or not url.hostname or url.username is not None:
        raise NoAnswerError("its address is not http or https with a host and without a user")
    if url.scheme == "http":
        return HTTPConnection(url.hostname, url.port or 80, timeout)
    tls, named = ssl.create_default_context(), getproxies().get("https")
    if not named or proxy_bypass(url.netloc):
        return HTTPSConnection(url.hostname, url.port or 443, timeout=timeout, context=tls)
    proxy = urlsplit(named if "://" in named else f"http://{named}")
    if proxy.scheme != "http" or not proxy.hostname:
        raise NoAnswerError("HTTPS_PROXY is not http://HOST:PORT")
    login = unquote(proxy.netloc.rpartition("@")[0]).encode()
    headers = {"Proxy-Authorization": f"Basic {b64encode(login).decode()}"} if login else {}
    connection = HTTPSConnection(proxy.hostname, proxy.port or 80, timeout=timeout, context=tls)
    connection.set_tunnel(url.hostname, url.port or 443, headers)
    return connection


def _failure_text(error: Exception) -> str:
    match error:
        case NoAnswerError():
            return str(error)
        case ssl.SSLCertVerificationError():
            return f"its certificate cannot be trusted ({error.verify_message})"
        case TimeoutError() | Empty():
            return "it does not answer in time"
        case OSError(strerror=str(reason)):
            return reason
        case _:
            return "it gives no usable answer"
