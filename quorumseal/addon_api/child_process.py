# SPDX-License-Identifier: Apache-2.0
"""How the core asks an add-on that reads hostile bytes: in a process of its own, which has no key."""

import os
import subprocess
import sys
from tempfile import TemporaryFile
from typing import Final, Protocol

from quorumseal.errors import QuorumsealError, require

_LOGINS: Final = ("VAULT_", "AWS_", "AZURE_", "GOOGLE_", "IDENTITY_")


class Worker(Protocol):
    """The interface of an inspector, a diff reader, or an image reader, which is run with ``python -m``."""

    def main(self) -> None:
        """Read one JSON request from standard input, and write the response to standard output."""


def keyless_environment() -> dict[str, str]:
    """The login at a key service is as good as the key."""
    return {name: value for name, value in os.environ.items() if not name.startswith(_LOGINS)}


def ask_child(module: str, question: bytes, *, max_bytes: int, max_seconds: float) -> bytes:
    """Return what a module writes to its standard output; refuse if it fails, stalls or says too much."""
    try:
        with TemporaryFile() as answer:
            subprocess.run(  # noqa: S603 - a module of our own table
                # -P: else Python would load modules from the present directory, where a download can be.
                [sys.executable, "-P", "-m", module],
                env=keyless_environment(),
                input=question,
                stdout=answer,
                stderr=subprocess.DEVNULL,
                timeout=max_seconds,
                check=True,
            )
            answer.seek(0)
            written = answer.read(max_bytes + 1)
    except (OSError, subprocess.SubprocessError):
        raise QuorumsealError("add_on.failed") from None
    require(len(written) <= max_bytes, "add_on.failed")
    return written
