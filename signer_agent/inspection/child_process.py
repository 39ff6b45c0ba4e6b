# SPDX-License-Identifier: Apache-2.0
"""Runs a worker module in a child process.

Workers parse untrusted data such as archives. A separate process keeps a crash or a memory bug in a parser
away from the process that has unlocked the signing key. The child process is not a sandbox by itself.
"""

import os
import subprocess
import sys
import time
from tempfile import TemporaryFile
from typing import Final

from quorumseal.errors import QuorumsealError, require

_SECRET_PREFIXES: Final = (
    "VAULT_", "AWS_", "AZURE_", "GOOGLE_", "IDENTITY_", "SSH_", "ACTIONS_ID_TOKEN_", "QUORUMSEAL_TOKEN",
)  # fmt: skip
_MAX_WINDOWS_MEMORY_BYTES: Final = 4 << 30


def keyless_environment() -> dict[str, str]:
    """Return the environment without what would allow signing: KMS credentials, CI tokens, the SSH agent."""
    return {name: value for name, value in os.environ.items() if not name.startswith(_SECRET_PREFIXES)}


def run_worker(module: str, request: bytes, *, max_bytes: int, max_seconds: float) -> bytes:
    """Run a worker module with ``request`` as its standard input, and return its standard output.

    Raises:
        QuorumsealError: With the code ``service.failed``, if the worker fails, times out, or writes more than
            ``max_bytes``.
    """
    try:
        if sys.platform == "win32":
            from quorumseal.platforms.windows_job import run_in_job

            return run_in_job(
                module,
                request,
                keyless_environment(),
                memory_bytes=_MAX_WINDOWS_MEMORY_BYTES,
                max_bytes=max_bytes,
                until=time.monotonic() + max_seconds,
            )
        with TemporaryFile() as output:
            subprocess.run(  # noqa: S603 - the module name is a constant
                # Without -P, Python would import from the current directory, which may contain downloads.
                [sys.executable, "-P", "-m", module],
                env=keyless_environment(),
                input=request,
                stdout=output,
                stderr=subprocess.DEVNULL,
                timeout=max_seconds,
                check=True,
            )
            output.seek(0)
            response = output.read(max_bytes + 1)
    except (OSError, subprocess.SubprocessError):
        raise QuorumsealError("service.failed") from None
    require(len(response) <= max_bytes, "service.failed")
    return response
