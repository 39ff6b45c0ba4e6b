# SPDX-License-Identifier: Apache-2.0
"""Runs the code that parses untrusted files in a sandboxed child process.

Parsers have bugs, and a malicious file may exploit a bug to take over the process that reads the file. On
Linux, a compromised process can still return a false result, but it cannot open files, reach the network, or
start or kill other processes. If that sandbox cannot be set up, files are still read in a separate process,
and ``list_sandbox_findings`` tells the approver.

On macOS and Windows, the process has limits on time and memory and cannot start others, but nothing keeps it
from the user's files or the network. That is normal for those systems and says nothing about a release, so it
is a line on the screen (``platforms.sandbox_notice``) instead of a signed finding (ADR 16).
"""

import sys
import time
from collections.abc import Callable
from typing import Final

from quorumseal.platforms.sandbox_notice import SANDBOX_NOTICE
from quorumseal.record.finding_types import Finding, unchecked, warning
from quorumseal.system.files import on_os_error
from signer_agent.inspection.time_limits import ELAPSED_SECONDS_PER_CPU_SECOND

if sys.platform == "win32":
    from quorumseal.platforms.windows_sandbox import call_in_sandbox
else:
    from quorumseal.platforms.unix_sandbox import call_in_sandbox, can_set_up_sandbox, find_allowed_calls

MAX_ANSWER_BYTES: Final = 32 << 20
_GRACE_SECONDS: Final = 30


def run_sandboxed(
    work: Callable[[], bytes], *, memory_bytes: int, cpu_seconds: int, until: float, reads: int | None = None
) -> bytes:
    """Call ``work`` in a sandboxed process, and return its result.

    Args:
        work: The function to call. It cannot import modules, because the sandbox forbids opening files on
            Linux. It must be a ``partial`` of a top-level function, because it is pickled on Windows.
        memory_bytes: How much memory the process may use in addition to what it starts with.
        cpu_seconds: How much CPU time the process may use.
        until: The caller's deadline, as a value of ``time.monotonic``. The process also has its own, so that
            it cannot use up the time of all other files by sleeping.
        reads: A file descriptor that stays open for ``work``. No other descriptor is inherited.

    Returns:
        The result, or empty bytes if ``work`` fails, exceeds a limit, or returns too much data.

    Raises:
        UserFacingError: If the process cannot be started or limited.
    """
    own_deadline = time.monotonic() + _GRACE_SECONDS + ELAPSED_SECONDS_PER_CPU_SECOND * cpu_seconds
    until = min(until, own_deadline)

    problem = "Cannot start a restricted process to read the files"
    with on_os_error(problem, "Try again, or use another computer.", code="service.failed"):
        return call_in_sandbox(work, memory_bytes, cpu_seconds, until, reads, MAX_ANSWER_BYTES)


def list_sandbox_findings() -> list[Finding]:
    """Return a finding if untrusted files are read with less protection than is normal for this system."""
    if sys.platform != "win32" and not SANDBOX_NOTICE and not can_set_up_sandbox():
        _, allowed_calls = find_allowed_calls()
        if not allowed_calls:
            message = "Files were read without a seccomp sandbox, which requires Linux on x86-64 or arm64"
            return [unchecked("no-sandbox", message)]

        message = (
            "The sandbox could not be set up, so files were read without it. "
            "Allow seccomp filters, or review the release on another computer"
        )
        return [warning("no-sandbox", message)]

    return []
