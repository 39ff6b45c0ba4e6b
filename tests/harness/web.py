# SPDX-License-Identifier: Apache-2.0
"""Web servers on this machine: one sends whatever bytes it is told to, one answers by a handler."""

import socket
import ssl
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread


def page(body: bytes, status: int = 200, header: str = "Server: stage") -> list[bytes]:
    return [f"HTTP/1.1 {status} X\r\n{header}\r\nContent-Length: {len(body)}\r\n\r\n".encode(), body]


@contextmanager
def serving(answer: Callable[[str], Iterable[bytes]], tls: ssl.SSLContext | None = None) -> Iterator[str]:
    """Yield its host and port.  ``answer`` gets the head of each request."""

    def serve() -> None:
        while True:
            try:
                connection, _ = listener.accept()
            except OSError:
                return
            with (
                suppress(OSError),
                tls.wrap_socket(connection, server_side=True) if tls else connection as peer,
            ):
                for piece in answer(peer.recv(1 << 16).decode()):
                    peer.sendall(piece)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = Thread(target=serve, daemon=True)
        thread.start()
        try:
            yield f"127.0.0.1:{listener.getsockname()[1]}"
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join(10)
    assert not thread.is_alive(), "the client never hung up"


class QuietHandler(BaseHTTPRequestHandler):
    """Writes no line for each call."""

    def log_message(self, *_: object) -> None: ...


class _Server(ThreadingHTTPServer):
    request_queue_size = 128  # of five, the kernel drops callers that come at once, for seconds


@contextmanager
def http_server(handler: Callable[..., BaseHTTPRequestHandler]) -> Iterator[str]:
    """Answer calls by a handler until the end; yield the address."""
    with _Server(("127.0.0.1", 0), handler) as server:
        thread = Thread(target=server.serve_forever, args=(0.01,), daemon=True)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
