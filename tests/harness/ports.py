# SPDX-License-Identifier: Apache-2.0
"""Chooses loopback ports for servers that a test starts later, or restarts.

A port that was found by binding to port 0 does not stay free. As soon as the socket is closed, the operating
system may assign the port to a socket of another test. This module therefore uses only ports below the
ephemeral range, which by default starts at 32768 on Linux, and at 49152 on macOS and Windows.

Test processes run in parallel, so the ports are divided into blocks. A process claims a block by listening on
its first port until the process exits, and hands out each of the block's other ports only once.
"""

import atexit
import socket
from collections.abc import Iterator
from threading import Lock
from typing import Final

BLOCK_SIZE: Final = 100
_BLOCK_STARTS: Final = range(20_000, 32_000, BLOCK_SIZE)
_HOST: Final = "127.0.0.1"


def _claim_ports() -> Iterator[int]:
    """Yield ports that belong to this process, and claim another block whenever they run out."""
    for start in _BLOCK_STARTS:
        try:
            claim = socket.create_server((_HOST, start))
        except OSError:
            continue  # Another process has claimed this block.

        atexit.register(claim.close)
        yield from range(start + 1, start + BLOCK_SIZE)


_own_ports: Final = _claim_ports()
_lock: Final = Lock()


def free_port() -> int:
    """Return an unused port that no other test will get."""
    with _lock:
        for port in _own_ports:
            if _can_bind(port):
                return port
    raise RuntimeError("The tests have used up all of their ports")


def free_address() -> str:
    """Return ``127.0.0.1:PORT``, with a port from ``free_port``."""
    return f"{_HOST}:{free_port()}"


def _can_bind(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind((_HOST, port))
        except OSError:
            return False
    return True
