# SPDX-License-Identifier: Apache-2.0
"""Calls to servers that nobody trusts, with limits on addresses, size, and the time of the whole call.

``HttpClient`` makes one call, and follows no redirect.  ``fetch`` and ``fetch_pieces`` download with it.
"""

import queue
import re
import socket
import ssl
import threading
import time
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from functools import partial
from http import HTTPStatus
from http.client import HTTPConnection, HTTPResponse
from math import inf
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urljoin, urlsplit
from urllib.request import getproxies, proxy_bypass

from quorumseal.frozen import Frozen, Hidden, replace

MAX_REDIRECTS: Final = 5
REDIRECTS: Final = (301, 302, 303, 307, 308)
_PORTS: Final = {"http": 80, "https": 443}
_HOST: Final = re.compile(r"[A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:.]+\]")
_TARGET: Final = re.compile(r"[!-~]*")
_PIECE_BYTES: Final = 1 << 20
_MAX_HEAD_BYTES: Final = 1 << 14
_MAX_LOOKUP_SECONDS_BEHIND_PROXY: Final = 2.0
_FETCH_HEADERS: Final = {"User-Agent": "quorumseal", "Accept-Encoding": "identity"}


class HttpRequestError(Exception):
    """Its text says why.  It never shows the address, which may hold a secret."""


class HttpUrl(Frozen):
    """A parsed URL.  Its path may be a secret, so it is never shown."""

    secure: bool
    host: str
    port: int
    target: Hidden[str]

    @property
    def authority(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == _PORTS["https" if self.secure else "http"] else f"{host}:{self.port}"


def read_http_address(text: str) -> HttpUrl:
    """Parse a URL with http or https, a host, no user and no fragment."""
    try:
        url = urlsplit(text)
        port = url.port
    except ValueError:
        raise _no_address("a URL") from None
    if url.scheme not in _PORTS:
        raise _no_address("http:// or https://")
    host = url.netloc.rpartition(":")[0] if port is not None else url.netloc
    if not _HOST.fullmatch(host) or port == 0:
        raise _no_address("a host, and no user or password")
    if not _TARGET.fullmatch(text) or "#" in text:
        raise _no_address("ASCII without spaces and without a fragment")
    return HttpUrl(
        secure=url.scheme == "https",
        host=host.strip("[]"),
        port=port or _PORTS[url.scheme],
        target=(url.path or "/") + (f"?{url.query}" if url.query else ""),
    )


def _no_address(expected: str) -> ValueError:
    """Refuse an address without showing it: it may hold a secret."""
    return ValueError(f"expected {expected}, got another address")


class HttpResponse(Frozen):
    """The server's answer."""

    status: int
    headers: Mapping[str, str]
    """The names are in lower case."""
    length: int = 0
    """Of the body, if the server says."""
    body: bytes = b""
    """Empty unless the caller asked for it."""


class HttpClient(Frozen):
    """Calls servers for at most ``seconds`` each.  https goes through ``HTTPS_PROXY`` if that is set."""

    seconds: float
    min_bytes_per_second: float = inf
    """A download at this rate may take longer than ``seconds``."""
    tls: ssl.SSLContext | None = None
    """None verifies servers by the authorities of this machine."""
    check_address: Callable[[str], None] | None = None
    """Gets each IP address of a host before a connection, and raises if that is forbidden."""

    def call(
        self,
        method: str,
        url: HttpUrl,
        headers: Mapping[str, str],
        body: bytes | None = None,
        *,
        max_bytes: int = 0,
    ) -> HttpResponse:
        """Return the answer, whatever its status, with a body of at most ``max_bytes``."""
        found = bytearray()
        with self.open(method, url, headers, body) as (response, pieces):
            for piece in pieces if max_bytes else ():
                found += piece
                if len(found) > max_bytes:
                    raise HttpRequestError(f"it sends more than {max_bytes:,} bytes")
        return replace(response, body=bytes(found))

    @contextmanager
    def open(
        self, method: str, url: HttpUrl, headers: Mapping[str, str], body: bytes | None = None
    ) -> Iterator[tuple[HttpResponse, Iterator[bytes]]]:
        """Call, and yield the answer without its body, and the pieces of the body."""
        end, connection = time.monotonic() + self.seconds, HTTPConnection(url.host, url.port)

        def pieces(response: HTTPResponse) -> Iterator[bytes]:
            nonlocal end
            with _explaining_failure(lambda: end):
                while piece := response.read1(_PIECE_BYTES):
                    # No time is saved up: or a quick start would pay for hours of dripping.
                    end = min(end + len(piece) / self.min_bytes_per_second, time.monotonic() + self.seconds)
                    yield piece
                if response.length or time.monotonic() >= end:
                    raise HttpRequestError("it sends half an answer")

        if proxy := _find_proxy(url):
            self._check_behind_proxy(url)
        client = replace(self, check_address=None) if proxy else self  # a proxy is often on this machine
        to = proxy or url
        with client.open_socket(to.host, to.port, lambda: end) as connected, closing(connection):
            with _explaining_failure(lambda: end):
                connection.sock = connected
                if proxy:
                    _tunnel(connected, url, proxy)
                if url.secure:
                    tls = self.tls or tls_context(None)
                    connection.sock = tls.wrap_socket(connected, server_hostname=url.host)
                response = _ask(connection, method, url, headers, body)
                if time.monotonic() >= end:  # the library takes a head that was cut off for a whole one
                    response.close()
                    raise TimeoutError
            with closing(response):
                named = {name.lower(): value for name, value in response.headers.items()}
                answer = HttpResponse(status=response.status, headers=named, length=response.length or 0)
                try:
                    yield answer, pieces(response)
                except OSError as error:  # such as a full disk, where the caller keeps the pieces
                    raise HttpRequestError(failure_text(error)) from None

    @contextmanager
    def open_socket(
        self, host: str, port: int, end: Callable[[], float] | None = None
    ) -> Iterator[socket.socket]:
        """Connect, and close the connection when the time is over, even while a slow server still sends."""
        last, over = time.monotonic() + self.seconds, threading.Event()
        connected = self._connect(host, port)
        handle = connected.dup()  # wrapping a socket in TLS takes its descriptor away

        def cut() -> None:
            while (left := (end() if end else last) - time.monotonic()) > 0:
                if over.wait(left):
                    return
            with suppress(OSError):
                handle.shutdown(socket.SHUT_RDWR)

        watch = threading.Thread(target=cut, daemon=True)
        watch.start()
        try:
            with closing(connected):
                yield connected
        finally:
            over.set()
            watch.join()
            handle.close()

    def _connect(self, host: str, port: int) -> socket.socket:
        """The name is resolved once: a second answer of a hostile name server could be another address."""
        end, reason = time.monotonic() + self.seconds, "no address is found for its name"
        found = _resolve(host, self.seconds)
        if self.check_address is not None:
            for _, address in found:
                self.check_address(address)
        for family, address in found:
            if (left := end - time.monotonic()) <= 0:
                raise HttpRequestError(failure_text(TimeoutError()))
            try:
                return _connect_to(family, address, port, left)
            except OSError as error:
                reason = failure_text(error)
        raise HttpRequestError(reason)

    def _check_behind_proxy(self, url: HttpUrl) -> None:
        """Check what this machine can tell of a host.  Perhaps only the proxy knows its name."""
        if self.check_address is None:
            return
        is_local = url.host.lower().rstrip(".").rpartition(".")[2] == "localhost"
        seconds = min(self.seconds, _MAX_LOOKUP_SECONDS_BEHIND_PROXY)
        for _, each in _resolve("127.0.0.1" if is_local else url.host, seconds):
            self.check_address(each)


def share_time(client: HttpClient) -> Callable[[], HttpClient]:
    """Return a function that makes a client for each of several calls, which share the time of one."""
    end = time.monotonic() + client.seconds
    return lambda: replace(client, seconds=max(end - time.monotonic(), 0))


class FetchLimits(Frozen):
    """What one call may cost, with all its redirects."""

    max_bytes: int
    seconds: float
    min_bytes_per_second: float = inf
    """A download that is this fast may take longer."""
    check: Callable[[str, str | None], None] | None = None
    """Gets each URL, alone and then with each IP address of its host, and raises if that is forbidden."""


class ResponseChunk(Frozen):
    """A part of an answer."""

    data: bytes
    left: int
    """How many bytes follow, if the server says."""


def fetch(url: str, *, max_bytes: int, seconds: float) -> bytes:
    return b"".join(
        chunk.data for chunk in fetch_pieces(url, FetchLimits(max_bytes=max_bytes, seconds=seconds))
    )


def fetch_pieces(url: str, limits: FetchLimits) -> Iterator[ResponseChunk]:
    next_client = share_time(
        HttpClient(seconds=limits.seconds, min_bytes_per_second=limits.min_bytes_per_second)
    )
    location = ""
    for _ in range(MAX_REDIRECTS + 1):
        try:
            url = urljoin(url, location).partition("#")[0]
            address, client = read_http_address(url), next_client()
        except ValueError:
            raise HttpRequestError(
                "its address is not http or https with a host and without a user"
            ) from None
        if limits.check is not None:
            limits.check(url, None)
            client = replace(client, check_address=partial(limits.check, url))
        with client.open("GET", address, _FETCH_HEADERS) as (response, pieces):
            if response.status in REDIRECTS and (location := response.headers.get("location", "")):
                continue
            if response.status != HTTPStatus.OK:
                raise HttpRequestError(f"it answers with HTTP status {response.status}")
            done = 0
            for data in pieces:
                done += len(data)
                if max(done, response.length) > limits.max_bytes:
                    raise HttpRequestError(f"it sends more than {limits.max_bytes:,} bytes")
                yield ResponseChunk(data=data, left=max(response.length - done, 0))
            return
    raise HttpRequestError("it redirects too often")


def _ask(
    connection: HTTPConnection,
    method: str,
    url: HttpUrl,
    headers: Mapping[str, str],
    body: bytes | None,
) -> HTTPResponse:
    connection.putrequest(method, url.target, skip_host=True, skip_accept_encoding=True)
    length = {} if body is None else {"Content-Length": str(len(body))}
    for name, value in {"Host": url.authority, **length, **headers}.items():
        connection.putheader(name, value)
    connection.endheaders(body)
    return connection.getresponse()


class _Proxy(Frozen):
    host: str
    port: int
    login: Hidden[str]


def _find_proxy(address: HttpUrl) -> _Proxy | None:
    named = getproxies().get("https") if address.secure else None
    if not named or proxy_bypass(address.authority):
        return None
    with suppress(ValueError):
        url = urlsplit(named if "://" in named else f"http://{named}")
        if url.scheme == "http" and url.hostname:
            login = unquote(url.netloc.rpartition("@")[0])
            return _Proxy(host=url.hostname, port=url.port or _PORTS["http"], login=login)
    raise HttpRequestError("HTTPS_PROXY is not http://HOST:PORT")


def _tunnel(connected: socket.socket, url: HttpUrl, proxy: _Proxy) -> None:
    host = f"[{url.host}]" if ":" in url.host else url.host
    lines = [f"CONNECT {host}:{url.port} HTTP/1.1", f"Host: {host}:{url.port}"]
    if proxy.login:
        lines.append(f"Proxy-Authorization: Basic {b64encode(proxy.login.encode()).decode()}")
    connected.sendall("\r\n".join([*lines, "", ""]).encode())
    answer = b""
    while not answer.endswith(b"\r\n\r\n"):
        piece = connected.recv(1)
        if not piece or len(answer) > _MAX_HEAD_BYTES:
            raise HttpRequestError("the proxy sends half an answer")
        answer += piece
    if re.match(rb"HTTP/1\.[01] 2\d\d", answer) is None:
        raise HttpRequestError(f"the proxy answers with HTTP status {answer[9:12].decode('latin-1')!a}")


def _resolve(host: str, seconds: float) -> list[tuple[int, str]]:
    """Return each IP address of a host with its family.  A slow name server keeps only its own thread."""
    answer: queue.SimpleQueue[list[tuple[int, str]]] = queue.SimpleQueue()

    def look() -> None:
        found: list[tuple[int, str]] = []
        with suppress(OSError, UnicodeError):  # UnicodeError: an impossible host name
            rows = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            found = [(family, str(address[0])) for family, *_, address in rows]
        answer.put(found)

    threading.Thread(target=look, name=f"looking up {host}", daemon=True).start()
    with suppress(queue.Empty):
        return answer.get(timeout=max(seconds, 0))
    return []


def _connect_to(family: int, address: str, port: int, seconds: float) -> socket.socket:
    connection = socket.socket(family, socket.SOCK_STREAM)
    try:
        connection.settimeout(seconds)
        connection.connect((address, port))
    except OSError:
        connection.close()
        raise
    return connection


@contextmanager
def _explaining_failure(end: Callable[[], float]) -> Iterator[None]:
    try:
        yield
    except Exception as error:  # a hostile server can make the library raise nearly anything
        was_cut = time.monotonic() >= end()  # by open_socket
        raise HttpRequestError(failure_text(TimeoutError() if was_cut else error)) from None


def failure_text(error: Exception) -> str:
    match error:
        case HttpRequestError():
            return str(error)
        case ssl.SSLCertVerificationError():
            return f"its certificate cannot be trusted ({error.verify_message})"
        case TimeoutError():
            return "it does not answer in time"
        case OSError(strerror=str(reason)):
            return reason
        case _:
            return "it gives no usable answer"


def tls_context(authorities: Path | None) -> ssl.SSLContext:
    """Return the TLS settings that verify a server by a file's authorities, or by this machine's."""
    context = ssl.create_default_context(cafile=None if authorities is None else str(authorities))
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    return context
