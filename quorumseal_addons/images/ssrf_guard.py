# SPDX-License-Identifier: Apache-2.0
"""IP addresses to which a registry's name, or its redirect, must not lead."""

import ipaddress
import socket
from contextlib import suppress


def is_own_address(address: str) -> bool:
    ip = _read_ip_address(address)
    if ip.is_loopback or ip.is_unspecified:
        return True
    family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
    # a machine can bind only to its own addresses, and a datagram socket sends nothing
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.bind((str(ip), 0))
        return True
    return False


def is_forbidden(text: str) -> bool:
    """Whether an address is this machine's own, link-local or multicast: no artifact is published there."""
    address = _read_ip_address(text)
    return address.is_link_local or address.is_multicast or is_own_address(text)


def _read_ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Parse an address without its zone; return an IPv4 address in IPv6 notation as IPv4."""
    address = ipaddress.ip_address(text.partition("%")[0])
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return mapped or address
