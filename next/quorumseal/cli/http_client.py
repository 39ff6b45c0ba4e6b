# SPDX-License-Identifier: Apache-2.0
"""Fetch from a server that nobody trusts: one limit on the size, and one on the time of the whole call."""

import socket
import ssl
import time
from base64 import b64encode
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPResponse, HTTPSConnection
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Final
from urllib.parse import SplitResult, unquote, urljoin, urlsplit
from urllib.request import getproxies, proxy_bypass

MAX_REDIRECTS: Final = 5
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_PIECE_BYTES: Final = 64 << 10


class NoAnswerError(Exception):
    """Its text says why.  It never shows the address, which may hold a secret."""


def fetch(url: str, *, max_bytes: int, seconds: float) -> bytes:
    end = time.monotonic() + seconds
    try:
        for _ in range(MAX_REDIRECTS + 1):
            answer = _get_in_time(urlsplit(url), max_bytes, end)
            if isinstance(answer, bytes):
                return answer
            url = urljoin(url, answer)
    except Exception as error:  # a hostile server can make the library raise nearly anything
        raise NoAnswerError(_failure_text(error)) from None
    raise NoAnswerError("it redirects too often")


def _get_in_time(url: SplitResult, max_bytes: int, end: float) -> bytes | str:
    """A socket's timeout holds for one read only, and not for a name server: so a thread does the call."""
    connection = _connection_to(url, timeout=max(end - time.monotonic(), 0.001))
    answers: SimpleQueue[bytes | str | Exception] = SimpleQueue()

    def call() -> None:
        try:
            answers.put(_get(connection, url, max_bytes, end))
        except Exception as error:  # the caller raises it
            answers.put(error)

    Thread(target=call, daemon=True).start()
    try:
        answer = answers.get(timeout=connection.timeout)
    except Empty:
        if connected := connection.sock:  # end the thread, too
            with suppress(OSError):
                connected.shutdown(socket.SHUT_RDWR)
        raise TimeoutError from None
    if isinstance(answer, Exception):
        raise answer
    return answer


def _get(connection: HTTPConnection, url: SplitResult, max_bytes: int, end: float) -> bytes | str:
    """Return the body, or the address to which the server redirects."""
    with closing(connection):
        target = (url.path or "/") + (f"?{url.query}" if url.query else "")
        connection.request("GET", target, headers={"User-Agent": "quorumseal"})
        with connection.getresponse() as response:
            if response.status in _REDIRECTS and (location := response.getheader("Location")):
                return location
            if response.status != HTTPStatus.OK:
                raise NoAnswerError(f"it answers with HTTP status {response.status}")
            return _read_body(response, max_bytes, end)


def _read_body(response: HTTPResponse, max_bytes: int, end: float) -> bytes:
    body = bytearray()
    while piece := response.read1(_PIECE_BYTES):
        body += piece
        if len(body) > max_bytes:
            raise NoAnswerError(f"it sends more than {max_bytes:,} bytes")
        if time.monotonic() > end:
            raise TimeoutError
    if response.length:
        raise NoAnswerError("it sends half an answer")
    return bytes(body)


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
        case TimeoutError():
            return "it does not answer in time"
        case OSError(strerror=str(reason)):
            return reason
        case _:
            return "it gives no usable answer"
