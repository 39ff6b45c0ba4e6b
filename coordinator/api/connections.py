# SPDX-License-Identifier: Apache-2.0
"""Limits the number of unauthenticated connections, so that a stranger cannot exhaust the server's memory.

Each connection costs memory for its buffers, before any RPC reaches this program. A connection is a
*stranger's* until an RPC on it authenticates, and so is each connection of one caller beyond
``MAX_CONNECTIONS_PER_CALLER``. If strangers have too many connections, the network that has the most loses
its oldest. A new connection is never refused, so a member gets in even from the attacker's own address.

A stranger can also make gRPC keep every byte that it has sent, whatever the limits on messages say. On Linux,
the connections that have sent the most are therefore shut down once strangers have sent too much together.

gRPC cannot do this. Its limit on connections refuses new ones, which would let a stranger lock members out,
and its Python API has neither a memory quota nor a way to close one connection. This module therefore finds
gRPC's sockets among the process's file descriptors, and shuts them down, after which gRPC closes them. It
must never close a descriptor, which gRPC still owns. It must not duplicate one either, because closing a copy
of SQLite's descriptor would release the locks on the database.
"""

import os
import socket
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from coordinator.api.callers import ClientAddress, address_of, network_of

MAX_CONNECTIONS_PER_CALLER: Final = 64
MAX_STRANGER_BYTES: Final = 32 << 20
_SWEEP_SECONDS: Final = 0.1
_CPU_SECONDS_PER_DESCRIPTOR: Final = 100e-6
"""How much the process works between two searches. This is several times the cost of a search."""
_BYTES_RECEIVED: Final = slice(128, 136)
"""The position of ``tcpi_bytes_received`` in Linux's ``tcp_info``."""


class ConnectionLimiter:
    """Disconnects strangers. One thread calls ``sweep``, and any thread may call ``record_caller``."""

    def __init__(self, max_strangers: int) -> None:
        self._max_strangers = max_strangers
        self._accounts: dict[ClientAddress, str] = {}
        """The account that last authenticated, by the client's IP address and port."""
        self._connections: list[tuple[int, ClientAddress]] = []
        """The descriptor and client of each connection that the last search found, oldest first."""
        self._authenticated = 0
        self._next_search_at = 0.0
        """A value of the process's CPU clock, which receiving data advances."""

    def record_caller(self, peer: str, account: str) -> None:
        """Record that an RPC has authenticated on the connection of this gRPC peer."""
        self._accounts[address_of(peer)] = account

    def sweep(self, port: int) -> float:
        """Shut down the excess connections to a port, and return the seconds until the next sweep."""
        recorded = set(self._accounts)
        descriptors = os.listdir("/dev/fd")  # noqa: PTH208 - Path is slower
        # Examining every socket is too slow to repeat for an idle server with thousands of agents.
        began = time.process_time()
        has_room = max(len(descriptors), len(recorded)) <= self._authenticated + self._max_strangers
        if has_room and began < self._next_search_at:
            return _SWEEP_SECONDS

        connected = set()
        for descriptor in map(int, descriptors):
            if client := _find_client(descriptor, port):
                connected.add((descriptor, client))

        remaining = [connection for connection in self._connections if connection in connected]
        new = sorted(connected.difference(remaining))
        self._connections = remaining + new
        for client in recorded - {client for _, client in connected}:
            del self._accounts[client]

        strangers = self._rank_strangers()
        excess = strangers[self._max_strangers :] + _list_largest(strangers[: self._max_strangers])
        for descriptor, client in excess:
            # gRPC may have closed the connection since the search, and the descriptor may have been reused.
            if _find_client(descriptor, port) == client:
                with suppress(OSError), _borrow_socket(descriptor) as connection:
                    connection.shutdown(socket.SHUT_RDWR)

        self._next_search_at = began + _CPU_SECONDS_PER_DESCRIPTOR * len(descriptors)
        return _SWEEP_SECONDS

    def _rank_strangers(self) -> list[tuple[int, ClientAddress]]:
        """Return the strangers' connections: each network's newest, then its second newest, and so on."""
        by_account = Counter[str]()
        strangers = []
        for descriptor, client in self._connections:
            account = self._accounts.get(client)
            if account is not None and by_account[account] < MAX_CONNECTIONS_PER_CALLER:
                by_account[account] += 1
            else:
                strangers.append((descriptor, client))
        self._authenticated = by_account.total()

        by_network = Counter[str]()
        ranks = {}
        for descriptor, client in reversed(strangers):
            network = network_of(client)
            by_network[network] += 1
            ranks[descriptor, client] = by_network[network]
        return sorted(ranks, key=ranks.__getitem__)


def _list_largest(connections: list[tuple[int, ClientAddress]]) -> list[tuple[int, ClientAddress]]:
    """Return the connections without which the others have received at most ``MAX_STRANGER_BYTES``."""
    sizes = sorted(
        (_count_received_bytes(descriptor), descriptor, client) for descriptor, client in connections
    )
    largest = []
    total = 0
    for size, descriptor, client in sizes:
        total += size
        if total > MAX_STRANGER_BYTES:
            largest.append((descriptor, client))
    return largest


def _count_received_bytes(descriptor: int) -> int:
    if sys.platform == "linux":
        with suppress(OSError), _borrow_socket(descriptor) as connection:
            statistics = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _BYTES_RECEIVED.stop)
            return int.from_bytes(statistics[_BYTES_RECEIVED], sys.byteorder)
    return 0


def _find_client(descriptor: int, port: int) -> ClientAddress | None:
    """Return the client's IP address and port, if the descriptor is a connection to the given local port."""
    with suppress(OSError), _borrow_socket(descriptor) as connection:
        if connection.family in (socket.AF_INET, socket.AF_INET6) and connection.getsockname()[1] == port:
            host, client_port = connection.getpeername()[:2]
            if "." in host:  # An IPv6 socket reports an IPv4 client with this prefix.
                host = host.removeprefix("::ffff:")
            return host, client_port
    return None


@contextmanager
def _borrow_socket(descriptor: int) -> Iterator[socket.socket]:
    """Wrap a descriptor without taking ownership of it. Raise ``OSError`` if it is not a socket."""
    connection = socket.socket(fileno=descriptor)
    try:
        yield connection
    finally:
        connection.detach()
