# SPDX-License-Identifier: Apache-2.0
"""Sends status notifications to systemd, for the service in ``deploy/quorumseal-coordinator.service``."""

import os
import socket
from contextlib import suppress


def notify_systemd(*lines: str) -> None:
    """Send lines such as ``READY=1`` to systemd. Do nothing if ``$NOTIFY_SOCKET`` is not set."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address.startswith(("/", "@")):
        return
    # The name of an abstract socket starts with a NUL byte, which the environment variable writes as @.
    address = "\0" + address[1:] if address.startswith("@") else address
    with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify_socket:
        notify_socket.sendto("\n".join(lines).encode(), os.fsencode(address))
