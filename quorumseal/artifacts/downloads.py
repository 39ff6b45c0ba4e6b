# SPDX-License-Identifier: Apache-2.0
"""Downloads artifacts from the URL that a requester provided.

A signer's computer can reach internal servers that the requester cannot, so a malicious URL could be used for
server-side request forgery (SSRF). To prevent that, a private IP address is contacted only if the URL matches
a prefix in the signer's own ``fetch`` setting. Limits on size and time keep a malicious server from filling
the disk or stalling the review.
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

from quorumseal.artifacts.local_copies import HashedFile
from quorumseal.kernel.documents import Subject
from quorumseal.system.http_client import FetchLimits, HttpRequestError, fetch_chunks
from quorumseal.terminal.screen import Progress

MAX_DOWNLOAD_BYTES: Final = 64 << 30
MAX_WAIT_SECONDS: Final = 30
"""The base time limit for downloading all files. Each file and each byte received extends the limit."""
MIN_BYTES_PER_SECOND: Final = 256 << 10
_SECONDS_PER_FILE: Final = 0.5
_NAT64: Final = IPv6Network("64:ff9b::/96")
_INTERNET6: Final = IPv6Network("2000::/3")
"""The global IPv6 range. Python's ``is_global`` also accepts obsolete private forms such as ``fec0::1``."""


def is_allowed(url: str, prefixes: Sequence[str]) -> bool:
    """Return whether a URL is under one of the prefixes that the signer has configured.

    A prefix matches only whole host names and path segments. A URL that could escape the prefix by path
    traversal never matches.
    """
    path = url
    while (decoded := unquote(path)) != path:  # Some servers decode a URL more than once.
        path = decoded
    # URL parsers remove tabs, so two dots with a tab between them would later become "..".
    if ".." in path or "\\" in path or not url.isprintable():
        return False
    return any(f"{url}/".startswith(prefix.rstrip("/") + "/") for prefix in prefixes)


def check_address(url: str, address: str | None, *, prefixes: Sequence[str]) -> None:
    """Raise ``HttpRequestError`` unless a download from this URL and IP address is permitted.

    A URL must use HTTPS and a public IP address. A URL under one of the signer's ``prefixes`` may also use a
    private address, and may use plain HTTP to a loopback address.

    Args:
        url: The URL to download.
        address: An IP address of the URL's host, or None if the host name has not been resolved yet.
        prefixes: The URL prefixes in the signer's ``fetch`` setting.
    """
    is_configured, is_https = is_allowed(url, prefixes), urlsplit(url).scheme == "https"
    if not is_configured and not is_https:
        raise HttpRequestError("the URL does not use HTTPS")
    if address is None:
        return
    if not is_https and not _read_ip_address(address).is_loopback:
        raise HttpRequestError("the URL does not use HTTPS")
    if not is_configured and not is_public_address(address):
        raise HttpRequestError("the server is inside your network, and your fetch setting does not list it")


def is_public_address(address: str) -> bool:
    """Return whether an IP address is on the public internet, where a requester could reach it directly."""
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


def download_artifacts(
    address: str, artifacts: Sequence[Subject], directory: str, prefixes: Sequence[str], progress: Progress
) -> list[HashedFile]:
    """Download and hash artifacts. The caller compares the hashes with the request.

    Args:
        address: The base URL, to which the name of each artifact is appended.
        artifacts: The artifacts to download.
        directory: A private directory in which to store the files.
        prefixes: The URL prefixes in the signer's ``fetch`` setting.
        progress: Receives the number of bytes downloaded and the expected total.

    Raises:
        HttpRequestError: As soon as one download fails or cannot be stored.
    """
    max_total_bytes = min(MAX_DOWNLOAD_BYTES, shutil.disk_usage(directory).free * 3 // 4)
    started, done, downloaded = time.monotonic(), 0, []
    try:
        for number, artifact in enumerate(artifacts):
            allowed_seconds = MAX_WAIT_SECONDS + number * _SECONDS_PER_FILE + done / MIN_BYTES_PER_SECOND
            limits = FetchLimits(
                max_bytes=max_total_bytes - done,
                seconds=min(MAX_WAIT_SECONDS, started + allowed_seconds - time.monotonic()),
                min_bytes_per_second=MIN_BYTES_PER_SECOND,
                check=partial(check_address, prefixes=prefixes),
            )
            # The requester's file name is not used, because some systems could treat it as a device or drive.
            path, digest = os.path.join(directory, f"download-{number}"), hashlib.sha256()
            with open(path, "xb") as file:
                for chunk in fetch_chunks(f"{address.rstrip('/')}/{quote(artifact.name)}", limits):
                    file.write(chunk.data)
                    digest.update(chunk.data)
                    done += len(chunk.data)
                    progress(done, done + chunk.left)
            downloaded.append(
                HashedFile(artifact=artifact, path=path, sha256=digest.digest(), is_downloaded=True)
            )
    except OSError as error:
        raise HttpRequestError(f"the files cannot be stored: {error.strerror}") from None
    finally:
        progress(done, done)
    return downloaded
