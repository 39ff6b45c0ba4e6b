# SPDX-License-Identifier: Apache-2.0
"""What ``doctor`` finds in an agent's home or a coordinator's directory."""

from collections.abc import Iterable
from pathlib import Path
from typing import Protocol

from quorumseal.error_messages import explain_to_member
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen
from quorumseal.record.severity import Severity


class DiagnosticResult(Frozen):
    """One thing that was tried, in words that are safe to show."""

    mark: Severity
    says: str
    """A sentence without its full stop."""
    next_step: str = ""
    command: str = ""


class DoctorChecks(Protocol):
    """The interface of the modules that diagnose an agent and a coordinator."""

    def examine(self, directory: Path, /) -> Iterable[DiagnosticResult]:
        """Run the checks on an agent home directory or a data directory, and yield their results."""


def fine(says: str) -> DiagnosticResult:
    return DiagnosticResult(mark=Severity.FACT, says=says)


def warning(says: str, next_step: str, command: str = "") -> DiagnosticResult:
    return DiagnosticResult(mark=Severity.WARNING, says=says, next_step=next_step, command=command)


def wrong(says: str, next_step: str, command: str = "") -> DiagnosticResult:
    return DiagnosticResult(mark=Severity.CRITICAL, says=says, next_step=next_step, command=command)


def refused(error: QuorumsealError) -> DiagnosticResult:
    explained = explain_to_member(error)
    return wrong(explained.reason, explained.next_step, explained.command)
