# SPDX-License-Identifier: Apache-2.0
"""Calls a function in a restricted process on Windows, which has no ``fork``.

The parent starts this module in a Job Object, and sends it the function as a pickle. Only plain bytes come
back. The parent never unpickles anything, because a compromised child could use a pickle to run code there.
"""

import os
import pickle
import sys
from collections.abc import Callable
from subprocess import CalledProcessError
from typing import Final

_NEEDED_VARIABLES: Final = ("APPDATA", "PATH", "PYTHONHOME", "PYTHONPATH", "PYTHONUSERBASE", "SYSTEMROOT")
"""The variables with which Python finds its libraries. Any other variable could contain a secret."""
_STARTUP_SECONDS: Final = 3
_STARTUP_BYTES: Final = 64 << 20
_UNPICKLED_TIMES: Final = 4
"""Arguments take about this many times more memory than their pickle. A forked process would inherit them."""

if sys.platform == "win32":
    import msvcrt

    from quorumseal.platforms.windows_job import run_in_job

    def call_in_sandbox(
        work: Callable[[], bytes],
        memory_bytes: int,
        cpu_seconds: int,
        until: float,
        reads: int | None,
        max_bytes: int,
    ) -> bytes:
        """Call ``work`` in a new process, and return its result, or empty bytes if the process fails."""
        handles = {} if reads is None else {reads: msvcrt.get_osfhandle(reads)}
        for handle in handles.values():
            os.set_handle_inheritable(handle, True)

        request = pickle.dumps((handles, work))
        environment = {name: os.environ[name] for name in _NEEDED_VARIABLES if name in os.environ}
        try:
            return run_in_job(
                __name__,
                request,
                environment,
                memory_bytes=_STARTUP_BYTES + _UNPICKLED_TIMES * len(request) + memory_bytes,
                max_bytes=max_bytes,
                until=until,
                cpu_seconds=_STARTUP_SECONDS + cpu_seconds,
                handles=list(handles.values()),
            )
        except CalledProcessError:
            return b""

    if __name__ == "__main__":
        inherited, function = pickle.loads(sys.stdin.buffer.read())  # noqa: S301 - The parent wrote the input.
        for descriptor, file_handle in inherited.items():
            os.dup2(msvcrt.open_osfhandle(file_handle, os.O_RDONLY), descriptor)
        sys.stdout.buffer.write(function())
