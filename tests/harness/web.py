# SPDX-License-Identifier: Apache-2.0
"""Local web servers: ``serving`` sends arbitrary bytes, and ``http_server`` uses a handler class."""

import socket
import ssl
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

from tests.harness.waiting import join_thread


def page(body: bytes, status: int = 200, header: str = "Server: stage") -> list[bytes]:
    """Return an HTTP response as two chunks, the headers and the body."""
    return [f"HTTP/1.1 {status} X\r\n{header}\r\nContent-Length: {len(body)}\r\n\r\n".encode(), body]


@contextmanager
def serving(answer: Callable[[str], Iterable[bytes]], tls: ssl.SSLContext | None = None) -> Iterator[str]:
    """Run a server, and yield its address as ``host:port``.

    The server calls ``answer`` with the request line and headers of each request, and sends the chunks that
    ``answer`` returns.
    """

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
    """A request handler that does not log requests."""

    def log_message(self, *_: object) -> None: ...


class _Server(ThreadingHTTPServer):
    # With the default of five, the kernel drops simultaneous connections, which delays them for seconds.
    request_queue_size = 128


@contextmanager
def http_server(handler: Callable[..., BaseHTTPRequestHandler]) -> Iterator[str]:
    """Run an HTTP server with this handler for the duration of the ``with`` block, and yield its URL."""
    with _Server(("127.0.0.1", 0), handler) as server:
        thread = Thread(target=server.serve_forever, args=(0.01,), daemon=True)
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            join_thread(thread)


def http_get(address: str, path: str) -> tuple[int, str]:
    """Send a GET request to a local server, and return the status and the body of the response."""
    with closing(HTTPConnection(address)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()
