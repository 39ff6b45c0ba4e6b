# SPDX-License-Identifier: Apache-2.0
"""A web server on this machine, which sends whatever bytes it is told to."""

import socket
import ssl
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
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
