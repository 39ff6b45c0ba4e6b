# SPDX-License-Identifier: Apache-2.0
"""What systemd hears from the service of ``deploy/quorumseal-coordinator.service``."""

import os
import socket
from contextlib import suppress


def notify_systemd(*lines: str) -> None:
    """Say how the service is, if anybody has asked for that."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address.startswith(("/", "@")):
        return
    # A socket's abstract name begins with a zero byte, for which the environment has an @.
    address = "\0" + address[1:] if address.startswith("@") else address
    with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as told:
        told.sendto("\n".join(lines).encode(), os.fsencode(address))
