# SPDX-License-Identifier: Apache-2.0
"""Runs uvicorn in a thread with its own event loop, so the dashboard cannot block the coordinator's RPCs."""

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

from coordinator.dashboard.cpu_budget import CpuBudget
from quorumseal.errors import UserFacingError

logging.getLogger("uvicorn").setLevel(logging.WARNING)  # The dashboard service logs the URL itself.
MAX_CONNECTIONS: Final = 256
_DRAIN_SECONDS: Final = 3
MAX_REQUEST_SECONDS: Final = 15
"""How long a connection can stay open without sending a complete request."""
_MAX_HEAD_BYTES: Final = 128 << 10
"""The limit for request headers.

The limit is high because a sign-in proxy can forward very large cookies.
"""
_MAX_START_SECONDS: Final = 10.0


class BrowserConnection(H11Protocol):
    """An HTTP connection with timeouts that uvicorn lacks, which protect against Slowloris attacks."""

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override] # as in uvicorn
        """Start the request timeout. If there are too many connections, close the one idle the longest."""
        super().connection_made(transport)
        if len(self.connections) >= MAX_CONNECTIONS:
            self._close_longest_idle()

        self.timeout_keep_alive_task = self.loop.call_later(
            self.timeout_keep_alive, self.timeout_keep_alive_handler
        )

    def _close_longest_idle(self) -> None:
        waiting = []
        for connection in self.connections:
            if not isinstance(connection, H11Protocol):
                continue
            timeout = connection.timeout_keep_alive_task
            if timeout and not connection.transport.is_closing():
                waiting.append((timeout.when(), connection))

        if waiting:
            _, oldest = min(waiting, key=itemgetter(0))
            self.connections.discard(oldest)  # Otherwise, it would still count toward uvicorn's limit.
            oldest.transport.abort()

    def pause_writing(self) -> None:
        """Start a timeout for the client to read the response, because uvicorn would wait indefinitely."""
        super().pause_writing()
        self.unread = self.loop.call_later(self.timeout_keep_alive, self.transport.abort)

    def resume_writing(self) -> None:
        super().resume_writing()
        self.unread.cancel()

    def data_received(self, data: bytes) -> None:
        """Process data without canceling the request timeout, which uvicorn does on the first byte."""
        self.conn.receive_data(data)
        self.handle_events()


class _BudgetedServer(Server):
    """A uvicorn server with a CPU budget, because even parsing and refusing requests takes CPU time."""

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        self._budget = CpuBudget()

    async def on_tick(self, counter: int) -> bool:
        self._budget.wait()  # This blocks the event loop on purpose. Uvicorn calls it ten times per second.
        return await super().on_tick(counter)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """Also close the connections that outlast the wait for responses, which uvicorn leaves open."""
        await super().shutdown(sockets)
        for connection in list(self.server_state.connections):
            connection.transport.abort()
        await asyncio.sleep(0)  # A transport closes its socket in the next iteration of the loop.


class DashboardServer:
    """Serves an ASGI application over plain HTTP, from the call of ``start`` until the call of ``close``."""

    def __init__(self, listen: str, app: ASGIApp) -> None:
        self._path = Path(listen) if listen.startswith("/") else None
        self._listen = listen
        self._socket = _bind(listen)

        config = Config(
            app,
            http=BrowserConnection,
            ws="none",
            lifespan="on",
            log_config=None,
            access_log=False,
            proxy_headers=False,
            server_header=False,
            limit_concurrency=2 * MAX_CONNECTIONS,  # This also counts the tasks of closed connections.
            timeout_keep_alive=MAX_REQUEST_SECONDS,
            timeout_graceful_shutdown=_DRAIN_SECONDS,
            h11_max_incomplete_event_size=_MAX_HEAD_BYTES,
        )
        self._server = _BudgetedServer(config)
        self._thread = threading.Thread(
            target=self._server.run, args=([self._socket],), name="dashboard", daemon=True
        )

    @property
    def port(self) -> int:
        """The TCP port, or 0 if the server listens on a Unix socket."""
        return 0 if self._path is not None else int(self._socket.getsockname()[1])

    @property
    def url(self) -> str:
        """The server's own URL, or the path of its Unix socket."""
        if self._path:
            return self._listen
        host, _, _ = self._listen.rpartition(":")
        return f"http://{host}:{self.port}/"

    def start(self) -> None:
        """Start the server's thread, and wait for a limited time until it accepts connections."""
        self._thread.start()
        until = time.monotonic() + _MAX_START_SECONDS
        while not self._server.started and self._thread.is_alive() and time.monotonic() < until:
            time.sleep(0.01)

    def close(self) -> None:
        """Stop the server after a short wait for responses in progress.

        This method can be called even if the server was never started.
        """
        if self._thread.ident is not None:
            self._server.should_exit = True
            self._thread.join()

        self._socket.close()
        if self._path is not None:
            self._path.unlink(missing_ok=True)


def _bind(listen: str) -> socket.socket:
    bound: socket.socket | None = None
    try:
        if listen.startswith("/"):
            bound = socket.socket(socket.AF_UNIX)
            _remove_dead_socket(listen)
            bound.bind(listen)
            Path(listen).chmod(0o660)
            return bound

        host, _, port = listen.rpartition(":")
        candidates = socket.getaddrinfo(
            host.strip("[]"), int(port), type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )
        family, kind, protocol, _, address = candidates[0]
        bound = socket.socket(family, kind, protocol)
        bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        bound.bind(address)
    except OSError as error:
        if bound is not None:
            bound.close()
        raise UserFacingError(
            "usage.settings",
            f"The dashboard cannot listen on {listen}: {error.strerror or error}",
            "Change the listen setting under [dashboard], or stop the program that uses this address.",
        ) from None
    return bound


def _remove_dead_socket(path: str) -> None:
    """Remove a socket file that a killed coordinator left behind, unless a process still listens on it."""
    with socket.socket(socket.AF_UNIX) as probe, suppress(FileNotFoundError):
        try:
            probe.connect(path)
        except ConnectionRefusedError:
            if Path(path).is_socket():  # Linux also reports "connection refused" for regular files.
                Path(path).unlink()
