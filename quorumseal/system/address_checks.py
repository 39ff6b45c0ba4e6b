# SPDX-License-Identifier: Apache-2.0
"""Decides which URLs and IP addresses of a registry this computer may contact.

A signer's computer can reach internal servers that an attacker cannot, so a registry's address or redirect
could be used for server-side request forgery (SSRF). To prevent that, a private IP address is contacted only
if the URL matches a prefix in the signer's own ``registries`` setting.
"""

import re
from collections.abc import Sequence
from ipaddress import IPv4Address, IPv6Address, IPv6Network, ip_address
from typing import Final
from urllib.parse import unquote, urlsplit

from quorumseal.system.http_client import HttpRequestError

_NAT64: Final = IPv6Network("64:ff9b::/96")
_INTERNET6: Final = IPv6Network("2000::/3")
"""The global IPv6 range. Python's ``is_global`` also accepts obsolete private forms such as ``fec0::1``."""
_HOST: Final = r"(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])"
_WITH_DEFAULT_PORT: Final = re.compile(rf"\A(?:(https://{_HOST}):443|(http://{_HOST}):80)/")


def is_allowed(url: str, prefixes: Sequence[str]) -> bool:
    """Return whether a URL is under one of the prefixes that the signer has configured.

    A prefix matches only whole host names and path segments. A URL that could escape the prefix by path
    traversal never matches. Both are compared as text, except that either may spell out the default port.
    """
    path = url
    while (decoded := unquote(path)) != path:  # Some servers decode a URL more than once.
        path = decoded

    # URL parsers remove tabs, so two dots with a tab between them would later become "..".
    if ".." in path or "\\" in path or not url.isprintable():
        return False

    directories = tuple(_without_default_port(prefix.rstrip("/") + "/") for prefix in prefixes)
    return _without_default_port(f"{url}/").startswith(directories)


def _without_default_port(url: str) -> str:
    return _WITH_DEFAULT_PORT.sub(r"\1\2/", url)


def check_address(url: str, address: str | None, *, prefixes: Sequence[str]) -> None:
    """Raise ``HttpRequestError`` unless this URL and IP address may be contacted.

    A URL must use HTTPS and a public IP address. A URL under one of the signer's ``prefixes`` may also use a
    private address, and may use plain HTTP to a loopback address.

    Args:
        url: The URL to request.
        address: An IP address of the URL's host, or None if the host name has not been resolved yet.
        prefixes: The URL prefixes in the signer's ``registries`` setting.
    """
    is_configured = is_allowed(url, prefixes)
    is_https = urlsplit(url).scheme == "https"
    if not is_configured and not is_https:
        raise HttpRequestError("the URL does not use HTTPS")

    if address is None:
        return
    if not is_https and not _read_ip_address(address).is_loopback:
        raise HttpRequestError("the URL does not use HTTPS")
    if not is_configured and not is_public_address(address):
        raise HttpRequestError("the server is inside your network, and your registries setting omits it")


def is_public_address(address: str) -> bool:
    """Return whether an IP address is on the public internet, where an attacker could reach it directly."""
    parsed = _read_ip_address(address)
    is_routed = isinstance(parsed, IPv4Address) or parsed in _INTERNET6
    return parsed.is_global and not parsed.is_multicast and is_routed


def _read_ip_address(address: str) -> IPv4Address | IPv6Address:
    """Parse an IP address. If an IPv6 address wraps an IPv4 address, return the IPv4 address."""
    parsed = ip_address(address.partition("%")[0])
    if isinstance(parsed, IPv4Address):
        return parsed
    translated = IPv4Address(parsed.packed[-4:]) if parsed in _NAT64 else None
    return parsed.ipv4_mapped or parsed.sixtofour or translated or parsed
