# SPDX-License-Identifier: Apache-2.0
"""Serves the pages by uvicorn, in a thread with its own event loop: no page delays a call."""

import asyncio
import logging
import socket
import threading
import time
from contextlib import suppress
from operator import itemgetter
from pathlib import Path
from typing import Final

from starlette.types import ASGIApp
from uvicorn import Config, Server
from uvicorn.protocols.http.h11_impl import H11Protocol

from quorumseal.errors import UserFacingError

logging.getLogger("uvicorn").setLevel(logging.WARNING)  # the service logs the address itself
MAX_CONNECTIONS: Final = 256
_DRAIN_SECONDS: Final = 3
MAX_REQUEST_SECONDS: Final = 15
"""How long a connection may be open without a whole request."""
_MAX_HEAD_BYTES: Final = 128 << 10
"""A proxy passes on the cookies of a person in many groups."""
_MAX_START_SECONDS: Final = 10.0


class BrowserConnection(H11Protocol):
    """One connection. It ends if no whole request comes in time; uvicorn would wait for ever."""

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override] # as in uvicorn
        """Start the time limit; if there are too many connections, end the one that has waited longest."""
        super().connection_made(transport)
        if len(self.connections) >= MAX_CONNECTIONS:
            waiting = [
                (connection.timeout_keep_alive_task.when(), connection)
                for connection in self.connections
                if isinstance(connection, H11Protocol)
                and connection.timeout_keep_alive_task
                and not connection.transport.is_closing()
            ]
            if waiting:
                oldest = min(waiting, key=itemgetter(0))[1]
                self.connections.discard(oldest)  # at once, or uvicorn would refuse a reader for it
                oldest.transport.abort()
        self.timeout_keep_alive_task = self.loop.call_later(
            self.timeout_keep_alive, self.timeout_keep_alive_handler
        )

    def pause_writing(self) -> None:
        """Limit the time in which the reader must take the answer; uvicorn would wait for ever."""
        super().pause_writing()
        self.unread = self.loop.call_later(self.timeout_keep_alive, self.transport.abort)

    def resume_writing(self) -> None:
        super().resume_writing()
        self.unread.cancel()

    def data_received(self, data: bytes) -> None:
        """Stop the time limit after a whole request; uvicorn stops it at the first byte."""
        self.conn.receive_data(data)
        self.handle_events()


class PagesServer:
    """Serves an application over plain HTTP, from ``start`` to ``close``."""

    def __init__(self, listen: str, app: ASGIApp) -> None:
        self._path = Path(listen) if listen.startswith("/") else None
        self._listen = listen
        self._socket = _bind(listen)
        self._server = Server(
            Config(
                app,
                http=BrowserConnection,
                ws="none",
                lifespan="on",
                log_config=None,
                access_log=False,
                proxy_headers=False,
                server_header=False,
                limit_concurrency=2 * MAX_CONNECTIONS,  # it also counts the tasks of those just ended
                timeout_keep_alive=MAX_REQUEST_SECONDS,
                timeout_graceful_shutdown=_DRAIN_SECONDS,
                h11_max_incomplete_event_size=_MAX_HEAD_BYTES,
            )
        )
        self._thread = threading.Thread(
            target=self._server.run, args=([self._socket],), name="dashboard", daemon=True
        )

    @property
    def port(self) -> int:
        """The port, or 0 for a socket."""
        return 0 if self._path is not None else int(self._socket.getsockname()[1])

    @property
    def url(self) -> str:
        return self._listen if self._path else f"http://{self._listen.rpartition(':')[0]}:{self.port}/"

    def start(self) -> None:
        self._thread.start()
        until = time.monotonic() + _MAX_START_SECONDS
        while not self._server.started and self._thread.is_alive() and time.monotonic() < until:
            time.sleep(0.01)

    def close(self) -> None:
        """Finish current answers for a moment. This works without a start, too."""
        if self._thread.ident is not None:
            self._server.should_exit = True
            self._thread.join()
        self._socket.close()
        if self._path is not None:
            self._path.unlink(missing_ok=True)


def _bind(listen: str) -> socket.socket:
    host, _, port = listen.rpartition(":")
    bound: socket.socket | None = None
    try:
        if listen.startswith("/"):
            bound = socket.socket(socket.AF_UNIX)
            _remove_dead_socket(listen)
            bound.bind(listen)
            Path(listen).chmod(0o660)
            return bound
        family, kind, protocol, _, where = socket.getaddrinfo(
            host.strip("[]"), int(port), type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )[0]
        bound = socket.socket(family, kind, protocol)
        bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        bound.bind(where)
    except OSError as error:
        if bound is not None:
            bound.close()
        raise UserFacingError(
            "usage.settings",
            f"The pages cannot listen on {listen}: {error.strerror}",
            "Change listen in [dashboard], or see what else listens there.",
        ) from None
    return bound


def _remove_dead_socket(path: str) -> None:
    """Remove the socket of a killed coordinator; leave one that answers."""
    with socket.socket(socket.AF_UNIX) as asking, suppress(FileNotFoundError):
        try:
            asking.connect(path)
        except ConnectionRefusedError:
            if Path(path).is_socket():  # Linux answers so for any file
                Path(path).unlink()
