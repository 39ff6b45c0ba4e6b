# SPDX-License-Identifier: Apache-2.0
"""Call untrusted HTTP servers, with limits on addresses, time and size.  It follows no redirects."""

import ipaddress
import os
import queue
import re
import socket
import ssl
import threading
import time
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, TypeAlias
from urllib.parse import unquote, urlsplit

from quorumseal.cli.http_client import NoAnswerError as NoAnswerError
from quorumseal.value import Value, field, replace

AddressCheck: TypeAlias = Callable[[str, int], None]
"""Gets each address and port before a connection, and raises if that is forbidden."""
_PORTS = {"http": 80, "https": 443}
_HOST = re.compile(r"[A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:.]+\]")
_TARGET = re.compile(r"[!-~]*")
_PIECE = 1 << 20
_MAX_HEAD_BYTES = 1 << 14
REDIRECTS = (301, 302, 303, 307, 308)


class HttpAddress(Value):
    """A parsed URL.  Its path may be a secret, so it is never shown."""

    secure: bool
    host: str
    port: int
    target: str = field(repr=False)

    @property
    def authority(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == _PORTS["https" if self.secure else "http"] else f"{host}:{self.port}"


def read_http_address(text: str) -> HttpAddress:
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
    return HttpAddress(
        secure=url.scheme == "https",
        host=host.strip("[]"),
        port=port or _PORTS[url.scheme],
        target=(url.path or "/") + (f"?{url.query}" if url.query else ""),
    )


def _no_address(expected: str) -> ValueError:
    """Refuse an address without showing it: it may hold a secret."""
    return ValueError(f"expected {expected}, got another address")


class HttpAnswer(Value):
    """The server's answer."""

    status: int
    headers: Mapping[str, str]
    """The names are in lower case."""
    body: bytes = b""
    """Empty unless the caller asked for it."""


class HttpClient(Value):
    """Calls servers at addresses that ``check_address`` allows, for at most ``seconds`` each."""

    seconds: float
    min_bytes_per_second: int | None = None
    """A download at this rate may take longer than ``seconds``."""
    tls: ssl.SSLContext | None = None
    """None verifies servers by the authorities of this machine."""
    check_address: AddressCheck = lambda _address, _port: None
    use_proxy: bool = False
    """Whether https goes through ``HTTPS_PROXY`` if that is set; then the proxy resolves names."""

    def call(
        self,
        method: str,
        address: HttpAddress,
        headers: Mapping[str, str],
        body: bytes | None = None,
        *,
        max_bytes: int = 0,
    ) -> HttpAnswer:
        """Return the answer, whatever its status, with a body of at most ``max_bytes``."""
        found = bytearray()
        with self.open(method, address, headers, body) as (answer, pieces):
            for piece in pieces if max_bytes else ():
                found += piece
                if len(found) > max_bytes:
                    raise NoAnswerError(f"more than {max_bytes} bytes")
        return replace(answer, body=bytes(found))

    @contextmanager
    def open(
        self, method: str, address: HttpAddress, headers: Mapping[str, str], body: bytes | None = None
    ) -> Iterator[tuple[HttpAnswer, Iterator[bytes]]]:
        """Call, and yield the answer without its body, and the pieces of the body."""
        from http.client import HTTPConnection, HTTPException

        end, connection = time.monotonic() + self.seconds, HTTPConnection(address.host, address.port)

        def pieces() -> Iterator[bytes]:
            nonlocal end
            while piece := response.read1(_PIECE):
                end += len(piece) / self.min_bytes_per_second if self.min_bytes_per_second else 0
                yield piece
            if response.length or time.monotonic() >= end:
                raise NoAnswerError("half an answer")

        proxy = _proxy_for(address) if self.use_proxy else None
        if proxy and (written := _literal_address(address.host)):
            self.check_address(written, address.port)  # a proxy is often on this machine, or of its network
        client = HttpClient(seconds=self.seconds) if proxy else self
        to = proxy or address
        with client.open_socket(to.host, to.port, lambda: end) as connected, closing(connection):
            connection.sock = connected
            try:
                if proxy:
                    _tunnel(connected, address, proxy)
                if address.secure:
                    tls = self.tls or tls_context(None)
                    connection.sock = tls.wrap_socket(connected, server_hostname=address.host)
                connection.putrequest(method, address.target, skip_host=True, skip_accept_encoding=True)
                own = {"Host": address.authority}
                if body is not None:
                    own["Content-Length"] = str(len(body))
                for name, value in {**own, **headers}.items():
                    connection.putheader(name, value)
                connection.endheaders(body)
                with closing(connection.getresponse()) as response:
                    named = {name.lower(): value for name, value in response.headers.items()}
                    yield HttpAnswer(status=response.status, headers=named), pieces()
            except (OSError, HTTPException, NoAnswerError) as error:
                was_cut = isinstance(error, ConnectionError) and time.monotonic() >= end  # by open_socket
                raise NoAnswerError(failure_text(TimeoutError() if was_cut else error)) from None

    @contextmanager
    def open_socket(
        self, host: str, port: int, end: Callable[[], float] | None = None
    ) -> Iterator[socket.socket]:
        """Connect, and close the connection when the time is over, even while a slow server still sends."""
        last, over = time.monotonic() + self.seconds, threading.Event()
        connected = self.connect(host, port)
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

    def connect(self, host: str, port: int) -> socket.socket:
        """Connect to one of a name's addresses, after a check of all of them.

        The name is resolved once: a second answer of a hostile name server could be another address.
        """
        end = time.monotonic() + self.seconds
        found = _resolve(host, port, self.seconds)
        for *_, address in found:
            self.check_address(str(address[0]), port)
        reason = "nothing in time"
        for family, _, _, _, address in found:
            left = end - time.monotonic()
            if left <= 0:
                break
            connection = socket.socket(family, socket.SOCK_STREAM)
            connection.settimeout(left)
            try:
                connection.connect(address)
            except OSError as error:
                connection.close()
                reason = failure_text(error)
            else:
                return connection
        raise NoAnswerError(reason)


def share_time(client: HttpClient) -> Callable[[], HttpClient]:
    """Return a function that makes a client for each of several calls, which share the time of one."""
    end = time.monotonic() + client.seconds
    return lambda: replace(client, seconds=max(end - time.monotonic(), 0))


class _Proxy(Value):
    host: str
    port: int
    login: str = field(repr=False)


def _proxy_for(address: HttpAddress) -> _Proxy | None:
    named = os.environ.get("https_proxy") or os.environ.get("HTTPS_PROXY")
    if not named or not address.secure:
        return None
    from urllib.request import proxy_bypass

    if proxy_bypass(address.authority):
        return None
    url = urlsplit(named if "://" in named else f"http://{named}")
    try:
        port = url.port or _PORTS["http"]
    except ValueError:
        port = 0
    if url.scheme != "http" or not url.hostname or not port:
        raise NoAnswerError("HTTPS_PROXY, which is no http://HOST:PORT")
    return _Proxy(host=url.hostname, port=port, login=unquote(url.netloc.rpartition("@")[0]))


def _literal_address(host: str) -> str:
    """Return the IP address that a host spells, in any notation; empty for a name."""
    if host.lower().rstrip(".").rpartition(".")[2] == "localhost":
        return "127.0.0.1"
    with suppress(OSError):
        return socket.inet_ntoa(socket.inet_aton(host))  # 127.1 and 0x7f000001, too
    return host if ":" in host else ""


def _tunnel(connected: socket.socket, address: HttpAddress, proxy: _Proxy) -> None:
    host = f"[{address.host}]" if ":" in address.host else address.host
    lines = [f"CONNECT {host}:{address.port} HTTP/1.1", f"Host: {host}:{address.port}"]
    if proxy.login:
        lines.append(f"Proxy-Authorization: Basic {b64encode(proxy.login.encode()).decode()}")
    connected.sendall("\r\n".join([*lines, "", ""]).encode())
    answer = b""
    while not answer.endswith(b"\r\n\r\n"):
        piece = connected.recv(1)
        if not piece or len(answer) > _MAX_HEAD_BYTES:
            raise NoAnswerError("half an answer of the proxy")
        answer += piece
    if re.match(rb"HTTP/1\.[01] 2\d\d", answer) is None:
        raise NoAnswerError(f"{answer[9:12].decode('latin-1')!a} of the proxy")


def _resolve(host: str, port: int, seconds: float) -> list[Any]:
    """Return a name's addresses.  A slow name server keeps its thread, but not the caller."""
    answer: queue.Queue[list[Any]] = queue.Queue(1)

    def look() -> None:
        found: list[Any] = []
        with suppress(OSError, UnicodeError):  # UnicodeError: an impossible host name
            found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        answer.put(found)

    threading.Thread(target=look, name=f"looking up {host}", daemon=True).start()
    with suppress(queue.Empty):
        if found := answer.get(timeout=seconds):
            return found
    raise NoAnswerError("a name without an address")


def failure_text(error: Exception) -> str:
    match error:
        case ssl.SSLCertVerificationError():
            return f"a certificate that cannot be trusted: {error.verify_message}"
        case NoAnswerError():
            return str(error)
        case TimeoutError():
            return "nothing in time"
        case ConnectionError() if error.strerror is None:
            return "no answer"
        case _:
            return getattr(error, "strerror", None) or type(error).__name__


def tls_context(authorities: Path | None) -> ssl.SSLContext:
    """Return the TLS settings that verify a server by a file's authorities, or by this machine's."""
    context = ssl.create_default_context(cafile=None if authorities is None else str(authorities))
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    return context


def is_own_address(address: str) -> bool:
    ip = read_ip_address(address)
    if ip.is_loopback or ip.is_unspecified:
        return True
    family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
    # a machine can bind only to its own addresses, and a datagram socket sends nothing
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.bind((str(ip), 0))
        return True
    return False


def is_forbidden(text: str) -> bool:
    """Whether an address is this machine's own, link-local or multicast: no artifact is published there."""
    address = read_ip_address(text)
    return address.is_link_local or address.is_multicast or is_own_address(text)


def read_ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Parse an address without its zone; return an IPv4 address in IPv6 notation as IPv4."""
    address = ipaddress.ip_address(text.partition("%")[0])
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return mapped or address
