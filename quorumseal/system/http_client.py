# SPDX-License-Identifier: Apache-2.0
"""An HTTP client for untrusted servers, with limits on destination addresses, size, and total time.

``HttpClient`` sends one request and never follows redirects. ``fetch`` and ``fetch_chunks`` use it to
download a file, and follow its redirects.

The client defends against three attacks. A server that sends its response very slowly is disconnected when
the deadline for the whole request passes. A server that sends too much is stopped by a size limit. To prevent
server-side request forgery (SSRF) and DNS rebinding, a caller can check every IP address of a host, and the
client then connects only to the addresses that were checked. If a proxy is configured, the proxy resolves the
host name again, so the last defense is incomplete.
"""

import queue
import re
import socket
import ssl
import threading
import time
from base64 import b64encode
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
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
_CHUNK_BYTES: Final = 1 << 20
_MAX_HEADER_BYTES: Final = 1 << 14
_MAX_LOOKUP_SECONDS_BEHIND_PROXY: Final = 2.0
_FETCH_HEADERS: Final = {"User-Agent": "quorumseal", "Accept-Encoding": "identity"}


type RequestBody = bytes | memoryview | None


class HttpRequestError(Exception):
    """An HTTP request failed. The message says why, and omits the URL because a URL can contain a secret."""


class HttpUrl(Frozen):
    """A parsed URL. The path and query (``target``) can contain a secret, so ``repr()`` omits them."""

    secure: bool
    host: str
    port: int
    target: Hidden[str]

    @property
    def authority(self) -> str:
        """The value of the Host header: the host, followed by the port unless it is the default."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        default_port = _PORTS["https" if self.secure else "http"]
        return host if self.port == default_port else f"{host}:{self.port}"


def parse_http_url(text: str) -> HttpUrl:
    """Parse an HTTP or HTTPS URL. Raise ``ValueError`` if it is invalid or has a user name or a fragment."""
    try:
        url = urlsplit(text)
        port = url.port
    except ValueError:
        raise _invalid_url("a URL") from None

    if url.scheme not in _PORTS:
        raise _invalid_url("http:// or https://")
    host = url.netloc.rpartition(":")[0] if port is not None else url.netloc
    if not _HOST.fullmatch(host) or port == 0:
        raise _invalid_url("a host, and no user or password")
    if not _TARGET.fullmatch(text) or "#" in text:
        raise _invalid_url("ASCII without spaces and without a fragment")

    target = url.path or "/"
    if url.query:
        target += f"?{url.query}"
    return HttpUrl(
        secure=url.scheme == "https",
        host=host.strip("[]"),
        port=port or _PORTS[url.scheme],
        target=target,
    )


def _invalid_url(expected: str) -> ValueError:
    """Return the error for an invalid URL. The message omits the URL, which may contain a secret."""
    return ValueError(f"invalid URL: expected {expected}")


class HttpResponse(Frozen):
    """The status, headers, and optionally the body of an HTTP response."""

    status: int
    headers: Mapping[str, str]
    """The response headers, with lowercase names."""
    body: bytes = b""
    """The response body. It is empty unless the caller passed ``max_bytes`` to ``HttpClient.call``."""


class HttpClient(Frozen):
    """Sends HTTP requests, each limited to ``seconds``. HTTPS requests use ``HTTPS_PROXY`` if it is set."""

    seconds: float
    min_bytes_per_second: float = inf
    """A download that sustains at least this rate may take longer than ``seconds``."""
    tls: ssl.SSLContext | None = None
    """The TLS settings. By default, servers are verified with the system's certificate authorities."""
    check_address: Callable[[str], None] | None = None
    """A function that is called with each IP address of a host before connecting, and raises to forbid it."""

    def call(
        self,
        method: str,
        url: HttpUrl,
        headers: Mapping[str, str],
        body: RequestBody = None,
        *,
        max_bytes: int = 0,
    ) -> HttpResponse:
        """Send a request and return the response, even if its status indicates an error.

        If ``max_bytes`` is 0, the response body is not read.

        Raises:
            HttpRequestError: If the request fails or times out, or the body is larger than ``max_bytes``.
        """
        with self.open(method, url, headers, body) as (response, chunks):
            if not max_bytes:
                return response
            return replace(response, body=_join_chunks(chunks, max_bytes))

    @contextmanager
    def open(
        self, method: str, url: HttpUrl, headers: Mapping[str, str], body: RequestBody = None
    ) -> Iterator[tuple[HttpResponse, Iterator[bytes]]]:
        """Send a request, and yield the response headers together with an iterator over the body's chunks."""
        end = time.monotonic() + self.seconds
        connection = HTTPConnection(url.host, url.port)

        def read_chunks(response: HTTPResponse) -> Iterator[bytes]:
            nonlocal end
            with _explaining_failure(lambda: end):
                while chunk := response.read1(_CHUNK_BYTES):
                    # The extension is capped. Otherwise, a fast start would let the server stall for hours.
                    end = min(end + len(chunk) / self.min_bytes_per_second, time.monotonic() + self.seconds)
                    yield chunk
                if response.length or time.monotonic() >= end:
                    raise HttpRequestError("the server sent an incomplete response")

        client = self
        proxy = _find_proxy(url)
        if proxy:
            self._check_behind_proxy(url)
            client = replace(self, check_address=None)  # A proxy often has a private address.

        peer = proxy or url
        with client.open_socket(peer.host, peer.port, lambda: end) as connected, closing(connection):
            with _explaining_failure(lambda: end):
                connection.sock = connected
                if proxy:
                    _tunnel(connected, url, proxy)
                if url.secure:
                    tls = self.tls or tls_context(None)
                    connection.sock = tls.wrap_socket(connected, server_hostname=url.host)

                response = _send_request(connection, method, url, headers, body)
                if time.monotonic() >= end:  # http.client treats headers that were cut off as complete.
                    response.close()
                    raise TimeoutError

            with closing(response):
                received = {name.lower(): value for name, value in response.headers.items()}
                without_body = HttpResponse(status=response.status, headers=received)
                try:
                    yield without_body, read_chunks(response)
                except OSError as error:  # For example, the disk filled up while the caller stored the body.
                    raise HttpRequestError(describe_network_error(error)) from None

    @contextmanager
    def open_socket(
        self, host: str, port: int, end: Callable[[], float] | None = None
    ) -> Iterator[socket.socket]:
        """Open a TCP connection that a watchdog thread shuts down at the deadline, even if data is arriving.

        Args:
            host: The host name or IP address of the server.
            port: The TCP port.
            end: Returns the current deadline as a ``time.monotonic()`` value. The default deadline is
                ``seconds`` from now.
        """
        default_deadline = time.monotonic() + self.seconds
        finished = threading.Event()
        connected = self._connect(host, port)
        handle = connected.dup()  # Wrapping the original socket in TLS will detach its file descriptor.

        def seconds_left() -> float:
            deadline = end() if end else default_deadline
            return deadline - time.monotonic()

        def shut_down_at_deadline() -> None:
            while (remaining := seconds_left()) > 0:
                if finished.wait(remaining):
                    return
            with suppress(OSError):
                handle.shutdown(socket.SHUT_RDWR)

        watchdog = threading.Thread(target=shut_down_at_deadline, daemon=True)
        watchdog.start()
        try:
            with closing(connected):
                yield connected
        finally:
            finished.set()
            watchdog.join()
            handle.close()

    def _connect(self, host: str, port: int) -> socket.socket:
        """Resolve a host name once, check its addresses, and connect to the first address that responds.

        Resolving the name again would allow DNS rebinding, where the second answer is an unchecked address.
        """
        end = time.monotonic() + self.seconds
        addresses = _resolve(host, self.seconds)
        if self.check_address is not None:
            for _, address in addresses:
                self.check_address(address)

        reason = "the host name could not be resolved"
        for family, address in addresses:
            remaining = end - time.monotonic()
            if remaining <= 0:
                raise HttpRequestError(describe_network_error(TimeoutError()))
            try:
                return _connect_to(family, address, port, remaining)
            except OSError as error:
                reason = describe_network_error(error)
        raise HttpRequestError(reason)

    def _check_behind_proxy(self, url: HttpUrl) -> None:
        """Check a host's IP addresses if local DNS knows them. Some names are known only to the proxy."""
        if self.check_address is None:
            return

        top_level_domain = url.host.lower().rstrip(".").rpartition(".")[2]
        host = "127.0.0.1" if top_level_domain == "localhost" else url.host
        seconds = min(self.seconds, _MAX_LOOKUP_SECONDS_BEHIND_PROXY)
        for _, address in _resolve(host, seconds):
            self.check_address(address)


def share_deadline(client: HttpClient) -> Callable[[], HttpClient]:
    """Return a factory for copies of ``client`` that all share one deadline, ``client.seconds`` from now."""
    end = time.monotonic() + client.seconds
    return lambda: replace(client, seconds=max(end - time.monotonic(), 0))


def fetch(url: str, *, max_bytes: int, seconds: float, same_origin: str | None = None) -> bytes:
    """Download a URL into memory. This is ``fetch_chunks`` with a limit on the size."""
    with closing(fetch_chunks(url, seconds=seconds, same_origin=same_origin)) as chunks:
        return _join_chunks(chunks, max_bytes)


def fetch_chunks(url: str, *, seconds: float, same_origin: str | None = None) -> Generator[bytes]:
    """Download a URL, following redirects, and yield the body in chunks.

    Args:
        url: The URL to download.
        seconds: The time limit for the download, including all its redirects.
        same_origin: A URL whose scheme, host, and port every request must have.

    Raises:
        HttpRequestError: If the request fails or times out, or the final status is not 200.
    """
    next_client = share_deadline(HttpClient(seconds=seconds))
    location = ""
    for _ in range(MAX_REDIRECTS + 1):
        try:
            url = urljoin(url, location).partition("#")[0]
            address = parse_http_url(url)
        except ValueError:
            raise HttpRequestError("the URL is not http or https with a host and no user name") from None
        if same_origin is not None and url.split("/")[:3] != same_origin.split("/")[:3]:
            raise HttpRequestError("the server points to another server")

        with next_client().open("GET", address, _FETCH_HEADERS) as (response, chunks):
            location = response.headers.get("location", "")
            if response.status in REDIRECTS and location:
                continue
            if response.status != HTTPStatus.OK:
                raise HttpRequestError(f"the server responded with HTTP status {response.status}")
            yield from chunks
            return
    raise HttpRequestError("the server redirected too many times")


def _join_chunks(chunks: Iterable[bytes], max_bytes: int) -> bytes:
    received = bytearray()
    for chunk in chunks:
        received += chunk
        if len(received) > max_bytes:
            raise HttpRequestError(f"the server sent more than {max_bytes:,} bytes")
    return bytes(received)


def _send_request(
    connection: HTTPConnection, method: str, url: HttpUrl, headers: Mapping[str, str], body: RequestBody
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
    if not address.secure:
        return None
    proxy_url = getproxies().get("https")
    if not proxy_url or proxy_bypass(address.authority):
        return None

    if "://" not in proxy_url:
        proxy_url = f"http://{proxy_url}"
    with suppress(ValueError):
        url = urlsplit(proxy_url)
        if url.scheme == "http" and url.hostname:
            login = unquote(url.netloc.rpartition("@")[0])
            return _Proxy(host=url.hostname, port=url.port or _PORTS["http"], login=login)
    raise HttpRequestError("HTTPS_PROXY is not http://HOST:PORT")


def _tunnel(connected: socket.socket, url: HttpUrl, proxy: _Proxy) -> None:
    """Ask the proxy to open a tunnel to the URL's host, using the CONNECT method."""
    host = f"[{url.host}]" if ":" in url.host else url.host
    lines = [f"CONNECT {host}:{url.port} HTTP/1.1", f"Host: {host}:{url.port}"]
    if proxy.login:
        lines.append(f"Proxy-Authorization: Basic {b64encode(proxy.login.encode()).decode()}")
    connected.sendall("\r\n".join([*lines, "", ""]).encode())

    header = b""
    while not header.endswith(b"\r\n\r\n"):
        byte = connected.recv(1)
        if not byte or len(header) > _MAX_HEADER_BYTES:
            raise HttpRequestError("the proxy sent an incomplete response")
        header += byte

    if re.match(rb"HTTP/1\.[01] 2\d\d", header) is None:
        status = header[9:12].decode("latin-1")
        raise HttpRequestError(f"the proxy responded with HTTP status {status!a}")


def _resolve(host: str, seconds: float) -> list[tuple[int, str]]:
    """Return the address family and IP address of each DNS result, or an empty list if the lookup fails.

    ``getaddrinfo`` has no timeout, so it runs in a separate thread that is abandoned after ``seconds``.
    """
    result: queue.SimpleQueue[list[tuple[int, str]]] = queue.SimpleQueue()

    def look_up() -> None:
        addresses: list[tuple[int, str]] = []
        with suppress(OSError, UnicodeError):  # An invalid host name raises UnicodeError.
            rows = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
            addresses = [(family, str(address[0])) for family, *_, address in rows]
        result.put(addresses)

    threading.Thread(target=look_up, name=f"looking up {host}", daemon=True).start()
    with suppress(queue.Empty):
        return result.get(timeout=max(seconds, 0))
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
    """Convert any exception in the ``with`` block to an ``HttpRequestError``."""
    try:
        yield
    except Exception as error:  # A malicious server can make http.client raise almost any exception.
        timed_out = time.monotonic() >= end()  # If so, the watchdog in open_socket caused the error.
        raise HttpRequestError(describe_network_error(TimeoutError() if timed_out else error)) from None


def describe_network_error(error: Exception) -> str:
    """Describe a network error in a clause that can follow a colon, without quoting the server's response."""
    match error:
        case HttpRequestError():
            return str(error)
        case ssl.SSLCertVerificationError():
            return f"the server's certificate cannot be trusted ({error.verify_message})"
        case TimeoutError():
            return "the server did not respond in time"
        case OSError(strerror=str(reason)):
            return reason
        case _:
            return "the server sent an invalid response"


def tls_context(authorities: Path | None) -> ssl.SSLContext:
    """Return TLS settings that trust the CA certificates in a file, or the system's if the file is None."""
    context = ssl.create_default_context(cafile=None if authorities is None else str(authorities))
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    # Python's strict mode refuses a company's own authority that lacks the extension keyUsage, although curl
    # accepts it. The chain, the host name, and the dates are also checked without that mode.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context
