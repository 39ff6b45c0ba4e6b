# SPDX-License-Identifier: Apache-2.0
"""Runs a Python module on Windows in a Job Object, which limits the process and ends it with its parent.

The limits keep a crafted file from exhausting the computer's memory or from running forever. A process is
assigned to its job after it starts, but before it receives its input, so it never sees untrusted data without
the limits. Only the parent has a handle of the job, and Windows kills the job when that handle is closed.

The parent also watches the process, because a job limits neither the elapsed time nor the size of the output,
and because Wine accepts a memory limit without enforcing it.
"""

import ctypes
import os
import struct
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from tempfile import TemporaryFile
from typing import Final

_LIMIT_CPU = 2
_LIMIT_PROCESSES = 8
_LIMIT_MEMORY = 0x100
_NO_CRASH_DIALOG = 0x400
_KILL_ON_CLOSE = 0x2000
_EXTENDED_LIMITS_CLASS: Final = 9
_EXTENDED_LIMITS: Final = struct.Struct("<q8xI20xI68xQ24x")
"""The 64-bit JOBOBJECT_EXTENDED_LIMIT_INFORMATION: CPU time, flags, number of processes, and memory."""
_MEMORY_COUNTERS: Final = struct.Struct("<56xQ8x")
"""The 64-bit PROCESS_MEMORY_COUNTERS, of which only PagefileUsage, the committed memory, is read."""
_TICKS_PER_SECOND: Final = 10_000_000
_POLL_SECONDS: Final = 0.02

if sys.platform == "win32":
    import _winapi
    from ctypes.wintypes import HANDLE

    _kernel: Final = ctypes.WinDLL("kernel32", use_last_error=True)
    _kernel.CreateJobObjectW.restype = HANDLE

    def run_in_job(
        module: str,
        request: bytes,
        environment: Mapping[str, str],
        *,
        memory_bytes: int,
        max_bytes: int,
        until: float,
        cpu_seconds: int | None = None,
        handles: Sequence[int] = (),
    ) -> bytes:
        """Run a module with ``request`` as its standard input, and return its standard output.

        Args:
            module: The name of the module. It is never imported from the current directory.
            request: The input, all of which the module must read before it parses anything.
            environment: All environment variables of the process.
            memory_bytes: How much memory the process may use.
            max_bytes: How much output the process may write.
            until: The deadline, as a value of ``time.monotonic``.
            cpu_seconds: If given, the process gets this much CPU time and cannot start other processes.
            handles: The inheritable handles that the process gets in addition to its standard streams.

        Raises:
            OSError: If the process cannot be started or limited. It has then received no input.
            subprocess.CalledProcessError: If the process fails or exceeds a limit.
        """
        # The python.exe of a virtual environment only launches the real one, which could then start outside
        # the job. Like multiprocessing, we start the real one and tell it which environment it belongs to.
        python: str = sys._base_executable  # type: ignore[attr-defined] # noqa: SLF001
        with (
            TemporaryFile() as output,
            subprocess.Popen(  # noqa: S603 - The caller names one of our own modules.
                [python, "-P", "-m", module],
                env={**environment, "__PYVENV_LAUNCHER__": sys.executable},
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.DEVNULL,
                startupinfo=subprocess.STARTUPINFO(lpAttributeList={"handle_list": list(handles)}),
                # Neither flag shares the user's console. A process that runs Git needs a hidden console.
                creationflags=subprocess.DETACHED_PROCESS if cpu_seconds else subprocess.CREATE_NO_WINDOW,
            ) as process,
            _in_job(process, memory_bytes, cpu_seconds) as handle,
        ):
            with suppress(OSError), process.stdin as pipe:  # type: ignore[union-attr] # A pipe is never None.
                pipe.write(request)  # This fails if the process has crashed, which its exit code reports.

            while process.poll() is None:
                is_too_large = os.fstat(output.fileno()).st_size > max_bytes
                if is_too_large or time.monotonic() > until or _measure_memory(handle) > memory_bytes:
                    process.kill()
                _winapi.WaitForSingleObject(handle, int(_POLL_SECONDS * 1000))

            output.seek(0)
            response = output.read(max_bytes + 1)

        if process.returncode or len(response) > max_bytes:
            raise subprocess.CalledProcessError(process.returncode, module)
        return response

    @contextmanager
    def _in_job(
        process: subprocess.Popen[bytes], memory_bytes: int, cpu_seconds: int | None
    ) -> Iterator[int]:
        """Put a process in a new job and yield its handle. Afterward, kill everything in the job."""
        handle: int = process._handle  # type: ignore[attr-defined] # noqa: SLF001
        flags = _LIMIT_MEMORY | _NO_CRASH_DIALOG | _KILL_ON_CLOSE
        if cpu_seconds:
            flags |= _LIMIT_CPU | _LIMIT_PROCESSES
        limits = _EXTENDED_LIMITS.pack((cpu_seconds or 0) * _TICKS_PER_SECOND, flags, 1, memory_bytes)

        job = HANDLE(_kernel.CreateJobObjectW(None, None))
        try:
            if not job.value:
                raise ctypes.WinError(ctypes.get_last_error())
            if not _kernel.SetInformationJobObject(job, _EXTENDED_LIMITS_CLASS, limits, len(limits)):
                raise ctypes.WinError(ctypes.get_last_error())
            if not _kernel.AssignProcessToJobObject(job, HANDLE(handle)):
                raise ctypes.WinError(ctypes.get_last_error())
            yield handle
        finally:
            process.kill()
            _kernel.CloseHandle(job)

    def _measure_memory(handle: int) -> int:
        """Return the committed memory of a process, or 0 if the process is ending and cannot be measured."""
        counters = ctypes.create_string_buffer(_MEMORY_COUNTERS.size)
        _kernel.K32GetProcessMemoryInfo(HANDLE(handle), counters, len(counters))
        return int(_MEMORY_COUNTERS.unpack(counters)[0])
