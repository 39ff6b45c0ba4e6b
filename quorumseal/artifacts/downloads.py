# SPDX-License-Identifier: Apache-2.0
"""Artifacts from the address that a requester named.

A signer's machine reaches servers that the requester cannot.  So only the signer's own settings lead to an
address inside the network, and size and time are limited.
"""

import hashlib
import os
import shutil
import time
from collections.abc import Sequence
from functools import partial
from ipaddress import IPv4Address, IPv6Address, IPv6Network, ip_address
from typing import Final
from urllib.parse import quote, unquote, urlsplit

from quorumseal.artifacts.finder import HashedFile
from quorumseal.kernel.documents import Subject
from quorumseal.system.http_client import FetchLimits, HttpRequestError, fetch_pieces
from quorumseal.terminal.screen import Progress

MAX_DOWNLOAD_BYTES: Final = 64 << 30
MAX_WAIT_SECONDS: Final = 30
"""For all files together, beyond the time that their bytes and their number earn."""
MIN_BYTES_PER_SECOND: Final = 256 << 10
_SECONDS_PER_FILE: Final = 0.5
_NAT64: Final = IPv6Network("64:ff9b::/96")
_INTERNET6: Final = IPv6Network("2000::/3")
"""Python takes old forms of inner addresses for global, such as ``fec0::1`` and ``::10.0.0.1``."""


def is_allowed(url: str, prefixes: Sequence[str]) -> bool:
    """Whether an address lies below one of the signer's own.  A prefix ends with a whole host or directory."""
    path = url
    while (decoded := unquote(path)) != path:  # some servers decode twice
        path = decoded
    if ".." in path or "\\" in path or not url.isprintable():  # a tab between two dots is dropped later
        return False
    return any(f"{url}/".startswith(prefix.rstrip("/") + "/") for prefix in prefixes)


def check_address(url: str, address: str | None, *, prefixes: Sequence[str]) -> None:
    """Refuse a URL, or one of the IP addresses of its host."""
    is_own, is_https = is_allowed(url, prefixes), urlsplit(url).scheme == "https"
    if not is_own and not is_https:
        raise HttpRequestError("its address is not https")
    if address is None:
        return
    if not is_https and not _read_ip_address(address).is_loopback:
        raise HttpRequestError("its address is not https")
    if not is_own and not is_public_address(address):
        raise HttpRequestError("its address is inside your network, and not under fetch in your settings")


def is_public_address(address: str) -> bool:
    """Return whether an IP address is on the internet, where a requester could reach it without our help."""
    found = _read_ip_address(address)
    is_routed = isinstance(found, IPv4Address) or found in _INTERNET6
    return found.is_global and not found.is_multicast and is_routed


def _read_ip_address(address: str) -> IPv4Address | IPv6Address:
    """Parse an IP address. If an IPv6 address wraps an IPv4 address, return the IPv4 address."""
    found = ip_address(address.partition("%")[0])
    if isinstance(found, IPv4Address):
        return found
    translated = IPv4Address(found.packed[-4:]) if found in _NAT64 else None
    return found.ipv4_mapped or found.sixtofour or translated or found


def download_artifacts(
    address: str, artifacts: Sequence[Subject], directory: str, prefixes: Sequence[str], progress: Progress
) -> list[HashedFile]:
    """Fetch artifacts into a private directory; the first failure ends it with a ``HttpRequestError``."""
    room = min(MAX_DOWNLOAD_BYTES, shutil.disk_usage(directory).free * 3 // 4)
    began, done, downloaded = time.monotonic(), 0, []
    try:
        for number, artifact in enumerate(artifacts):
            earned = MAX_WAIT_SECONDS + number * _SECONDS_PER_FILE + done / MIN_BYTES_PER_SECOND
            limits = FetchLimits(
                max_bytes=room - done,
                seconds=min(MAX_WAIT_SECONDS, began + earned - time.monotonic()),
                min_bytes_per_second=MIN_BYTES_PER_SECOND,
                check=partial(check_address, prefixes=prefixes),
            )
            # Not under the requester's name, which some system might read as a device or a drive.
            path, digest = os.path.join(directory, f"download-{number}"), hashlib.sha256()
            with open(path, "xb") as file:
                for piece in fetch_pieces(f"{address.rstrip('/')}/{quote(artifact.name)}", limits):
                    file.write(piece.data)
                    digest.update(piece.data)
                    done += len(piece.data)
                    progress(done, done + piece.left)
            downloaded.append(
                HashedFile(artifact=artifact, path=path, sha256=digest.digest(), is_downloaded=True)
            )
    except OSError as error:
        raise HttpRequestError(f"this machine cannot keep the files: {error.strerror}") from None
    finally:
        progress(done, done)
    return downloaded
