# SPDX-License-Identifier: Apache-2.0
"""Floods a coordinator's ports on loopback, without a credential."""

import socket
import ssl
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Final

from quorumseal.rpc.protobuf_conversion import SERVICE
from tests.harness.waiting import MAX_WAIT_SECONDS

PAGE: Final = "https://approve.acme.example"
_KEPT_CONNECTIONS: Final = 700
"""Each flood keeps more connections open than any port allows."""

_GET: Final = b"GET /ready HTTP/1.1\r\nHost: localhost\r\n"
_POST: Final = b"POST /phone/decisions HTTP/1.1\r\nHost: localhost\r\nOrigin: %b\r\n" % PAGE.encode()
_CHUNKED: Final = b"Transfer-Encoding: chunked\r\n\r\n"
HTTP_ATTACKS: Final = {
    "idle": b"",
    "malformed": b"\xff\r\n\r\n",
    "upgrade": _GET + b"Connection: upgrade\r\nUpgrade: websocket\r\n\r\n",
    "unfinished head": _GET + b"a: " + b"x" * 130_000,
    "large head": _GET + (b"a: " + b"x" * 65_000 + b"\r\n") * 20,
    "carriage returns": _GET + (b" \r" * 32_700 + b"\n") * 20 + b"\r\n",
    "many headers": _POST + b"a:\n" * 25_000 + b"Content-Length: 9\r\n\r\n",
    "allowed headers": _POST + b"a:\n" * 980 + b"Content-Length: 9\r\n\r\n",
    "many spaces": _GET + b"a:" + b" " * 130_000 + b"\0\r\n\r\n",
    "long query": b"GET /releases?" + b"a&" * 60_000 + b" HTTP/1.1\r\nHost: localhost\r\n\r\n",
    "unfinished body": _POST + b"Content-Length: 1048576\r\n\r\n" + b"x" * 1_048_000,
    "large body": _POST + b"Content-Length: 1048576\r\n\r\n" + b"x" * 1_048_576,
    "many chunks": _POST + _CHUNKED + b"1\r\nx\r\n" * 40_000,
    "malformed chunk": b"HEAD /ready HTTP/1.1\r\nHost: localhost\r\n" + _CHUNKED + b"x\r\n",
    "pipelined": (_POST + b"Content-Length: 1\r\n\r\n{") * 4000,
}


def _frame(kind: int, flags: int, stream: int, data: bytes) -> bytes:
    return len(data).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + data


def _calls(extra_headers: bytes = b"", *, body_bytes: int = 0, path: bytes = b"", canceled: int = 0) -> bytes:
    """Return HTTP/2 frames that start and cancel some RPCs, and then leave the allowed eight unfinished."""
    headers = {
        b":method": b"POST",
        b":scheme": b"https",
        b":path": path or f"/{SERVICE}/SubmitStatement".encode(),
        b":authority": b"localhost",
        b"te": b"trailers",
        b"content-type": b"application/grpc",
    }
    block = b"".join(b"\0%c%b%c%b" % (len(name), name, len(value), value) for name, value in headers.items())
    body = (b"\0" + (16 << 20).to_bytes(4) + bytes(body_bytes))[:body_bytes]

    frames = []
    for number in range(canceled + 8):
        stream = 2 * number + 1
        frames.append(_frame(1, 4, stream, block + extra_headers))
        if number < canceled:
            frames.append(_frame(3, 0, stream, (8).to_bytes(4)))
            continue
        for start in range(0, body_bytes, 1 << 14):
            frames.append(_frame(0, 0, stream, body[start : start + (1 << 14)]))
    return b"".join(frames)


def _repeated_header(value: bytes, count: int) -> bytes:
    """Return a header named "a" in HPACK, followed by references to it, which take one byte each."""
    return b"\x40\x01a%c%b" % (len(value), value) + b"\xbe" * (count - 1)


def _scattered_bodies() -> bytes:
    """Return tiny parts of eight messages, each of which keeps a whole read buffer of gRPC in memory."""
    ignored = _frame(0x77, 0, 0, bytes(8150))
    parts = [_frame(0, 0, stream, bytes(24)) + ignored for stream in range(1, 16, 2)]
    return b"".join(parts) * 250


GRPC_ATTACKS: Final = {
    "scattered bodies": _calls(body_bytes=5) + _scattered_bodies(),
    # These settings allow no response data, so the health checks stay open.
    "unread responses": _frame(4, 0, 0, b"\0\4" + bytes(4))
    + _calls(path=b"/grpc.health.v1.Health/Check", body_bytes=5)
    + _scattered_bodies(),
    "idle": b"",
    "unfinished bodies": _calls(body_bytes=65_535),
    "many headers": _calls(_repeated_header(b"xy", 215), body_bytes=65_535),
    "canceled calls": _calls(_repeated_header(b"xy", 215), canceled=40),
    "large heads": _calls(_repeated_header(b"x" * 120, 16_000)),
    "invalid headers": _calls(_repeated_header(b"\xff", 200)),
    "invalid path": _calls(path=b"/\xff"),
    "unknown path": _calls(path=b"/unknown"),
    "health checks": _calls(path=b"/grpc.health.v1.Health/Check", body_bytes=65_535),
}


HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4" + bytes(5)
SETTINGS_ACK = b"\0\0\0\4\1" + bytes(4)
CONTEXT = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
CONTEXT.check_hostname = False
CONTEXT.verify_mode = ssl.CERT_NONE
CONTEXT.set_alpn_protocols(["h2"])


def connect_as_stranger(address: str, source: str = "127.0.0.1") -> ssl.SSLSocket:
    host, _, port = address.rpartition(":")
    plain = socket.create_connection((host.strip("[]"), int(port)), MAX_WAIT_SECONDS, (source, 0))
    connection = CONTEXT.wrap_socket(plain)
    with suppress(OSError):
        connection.sendall(HTTP2_PREFACE)
        connection.recv(4096)
        connection.sendall(SETTINGS_ACK)  # Otherwise, gRPC would soon close the connection itself.
    return connection


def connect_to_http(address: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    return socket.create_connection((host, int(port)), timeout=1)


@contextmanager
def flooding(
    connect: Callable[[], socket.socket], attacks: Mapping[str, bytes], *, round_seconds: float
) -> Iterator[Counter[str]]:
    """Keep opening connections, and give each attack an equal part of every round.

    Yields:
        How many connections have been opened for each attack.
    """
    connections = deque[socket.socket]()
    opened = Counter[str]()
    is_over = threading.Event()
    names = list(attacks)
    began = time.monotonic()

    def flood() -> None:
        while not is_over.wait(0.001):
            rounds = (time.monotonic() - began) / round_seconds
            name = names[int(rounds * len(names)) % len(names)]
            with suppress(OSError):
                connections.append(connect())
                opened[name] += 1
                connections[-1].settimeout(0.1)
                connections[-1].sendall(attacks[name])
            if len(connections) > _KEPT_CONNECTIONS:
                connections.popleft().close()

    thread = threading.Thread(target=flood)
    thread.start()
    try:
        yield opened
    finally:
        is_over.set()
        thread.join()
        for connection in connections:
            connection.close()
