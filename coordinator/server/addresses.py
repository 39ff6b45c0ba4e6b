# SPDX-License-Identifier: Apache-2.0
"""Parses and validates the ``HOST:PORT`` addresses that are used in settings and options."""

import re
import socket
from contextlib import suppress
from ipaddress import ip_address
from typing import Final

DEFAULT_PORT: Final = 7443
LOOPBACK_BY_WILDCARD: Final = {"0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 - nothing binds here
_LABEL: Final = r"[A-Za-z0-9_][A-Za-z0-9_-]{0,62}"
_ADDRESS: Final = re.compile(rf"({_LABEL}(\.{_LABEL}){{0,8}}|\[[0-9A-Fa-f:.]{{2,45}}\]):[0-9]{{1,5}}")


def is_address(text: str) -> bool:
    return _ADDRESS.fullmatch(text) is not None and port_of(text) <= 0xFFFF


def are_reachable(text: str) -> bool:
    """Return whether every address in a comma-separated list is valid, with no wildcard host or port 0."""
    return all(
        is_address(address) and port_of(address) > 0 and host_of(address) not in LOOPBACK_BY_WILDCARD
        for address in text.split(",")
    )


def host_of(address: str) -> str:
    return address.rpartition(":")[0].strip("[]")


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def with_port(address: str, port: int) -> str:
    return f"{address.rpartition(':')[0]}:{port}"


def is_loopback(address: str) -> bool:
    with suppress(ValueError):
        return ip_address(host_of(address)).is_loopback
    return host_of(address) == "localhost"


def find_free_port(listen: str) -> int:
    """Bind to the address briefly, and return the port that was bound. Raise ``OSError`` if that fails."""
    host = host_of(listen)
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.create_server((host, port_of(listen)), family=family) as probe:
        return int(probe.getsockname()[1])
