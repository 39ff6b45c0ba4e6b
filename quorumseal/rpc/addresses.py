# SPDX-License-Identifier: Apache-2.0
"""Examines a coordinator's address, which has the form ``HOST:PORT``."""

from contextlib import suppress
from ipaddress import ip_address


def host_of(address: str) -> str:
    """Return the host in ``HOST:PORT``, without the brackets of an IPv6 address."""
    return address.rpartition(":")[0].strip("[]")


def is_loopback(address: str) -> bool:
    """Return whether ``HOST:PORT`` is on this computer."""
    with suppress(ValueError):
        return ip_address(host_of(address)).is_loopback
    return host_of(address) == "localhost"
