# SPDX-License-Identifier: Apache-2.0
"""Identifies IP addresses that the registry client must not contact.

An attacker who controls a registry's DNS name or its redirects could otherwise reach services on this
computer, or a cloud metadata endpoint (server-side request forgery, or SSRF).
"""

import ipaddress
import socket
from contextlib import suppress


def is_own_address(address: str) -> bool:
    """Return whether an IP address belongs to this computer."""
    ip = _read_ip_address(address)
    if ip.is_loopback or ip.is_unspecified:
        return True
    family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
    # A computer can bind only to its own addresses, and binding a UDP socket sends no packets.
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.bind((str(ip), 0))
        return True
    return False


def is_forbidden(text: str) -> bool:
    """Return whether an IP address is link-local, multicast, or one of this computer's own addresses."""
    address = _read_ip_address(text)
    return address.is_link_local or address.is_multicast or is_own_address(text)


def _read_ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Parse an IP address, ignoring its zone ID. Convert an IPv4-mapped IPv6 address to IPv4."""
    address = ipaddress.ip_address(text.partition("%")[0])
    mapped = address.ipv4_mapped if isinstance(address, ipaddress.IPv6Address) else None
    return mapped or address
