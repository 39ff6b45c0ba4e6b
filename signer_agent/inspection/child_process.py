# SPDX-License-Identifier: Apache-2.0
"""Runs a worker module in a child process.

Workers parse untrusted data such as archives. A separate process keeps a crash or a memory bug in a parser
away from the process that has unlocked the signing key. The child process is not a sandbox by itself.
"""

import os
import subprocess
import sys
import time
from collections.abc import Collection
from tempfile import TemporaryFile
from typing import Final

from quorumseal.errors import QuorumsealError, require

_RUNTIME_VARIABLES: Final = (
    "PATH", "HOME", "TMPDIR", "TZ", "LANG", "LC_ALL", "LC_CTYPE", "LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH",
    "PYTHONHOME", "PYTHONPATH", "PYTHONUSERBASE", "PYTHONNOUSERSITE", "PYTHONUTF8",
    "PYTHONDONTWRITEBYTECODE", "PYTHONPYCACHEPREFIX", "XDG_CACHE_HOME", "XDG_DATA_HOME",
    "SYSTEMROOT", "APPDATA", "LOCALAPPDATA", "USERPROFILE", "TEMP", "TMP", "PATHEXT",
    "NoDefaultCurrentDirectoryInExePath",
)  # fmt: skip
"""What Python needs in order to run. Any variable that is not listed could contain a credential."""
_MAX_WINDOWS_MEMORY_BYTES: Final = 4 << 30


def minimal_environment(variables: Collection[str]) -> dict[str, str]:
    """Return the environment variables that Python needs, and those named in ``variables``."""
    inherited = (*_RUNTIME_VARIABLES, *variables)
    return {name: os.environ[name] for name in inherited if name in os.environ}


def run_worker(
    module: str, request: bytes, *, max_bytes: int, max_seconds: float, variables: Collection[str] = ()
) -> bytes:
    """Run a worker module with ``request`` as its standard input, and return its standard output.

    The worker inherits only the environment variables that Python needs, and those named in ``variables``.

    Raises:
        QuorumsealError: With the code ``service.failed``, if the worker fails, times out, or writes more than
            ``max_bytes``.
    """
    environment = minimal_environment(variables)

    try:
        if sys.platform == "win32":
            from quorumseal.platforms.windows_job import run_in_job

            return run_in_job(
                module,
                request,
                environment,
                memory_bytes=_MAX_WINDOWS_MEMORY_BYTES,
                max_bytes=max_bytes,
                until=time.monotonic() + max_seconds,
            )

        with TemporaryFile() as output:
            subprocess.run(  # noqa: S603 - the module name is a constant
                # Without -P, Python would import from the current directory, which may contain downloads.
                [sys.executable, "-P", "-m", module],
                env=environment,
                input=request,
                stdout=output,
                stderr=subprocess.DEVNULL,
                timeout=max_seconds,
                check=True,
            )
            output.seek(0)
            response = output.read(max_bytes + 1)
    except OSError, subprocess.SubprocessError:
        raise QuorumsealError("service.failed") from None

    require(len(response) <= max_bytes, "service.failed")
    return response
