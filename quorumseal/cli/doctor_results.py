# SPDX-License-Identifier: Apache-2.0
"""The results of the checks that ``quorumseal doctor`` runs on an agent or a coordinator."""

from collections.abc import Iterable
from pathlib import Path
from typing import Protocol

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen
from quorumseal.messages.errors import explain_to_member
from quorumseal.record.severity import Severity


class DiagnosticResult(Frozen):
    """The result of one check. Any untrusted text in the fields must already be escaped."""

    severity: Severity
    message: str
    """The message, as a sentence without a final period."""
    next_step: str = ""
    command: str = ""


class DoctorChecks(Protocol):
    """The interface of the modules that diagnose an agent and a coordinator."""

    def examine(self, directory: Path, /) -> Iterable[DiagnosticResult]:
        """Run the checks on an agent home directory or a data directory, and yield their results."""


def passed_check(message: str) -> DiagnosticResult:
    """Return the result of a check that passed."""
    return DiagnosticResult(severity=Severity.FACT, message=message)


def warning(message: str, next_step: str, command: str = "") -> DiagnosticResult:
    """Return a result that needs attention, but does not make ``doctor`` fail."""
    return DiagnosticResult(severity=Severity.WARNING, message=message, next_step=next_step, command=command)


def failed_check(message: str, next_step: str, command: str = "") -> DiagnosticResult:
    """Return a result that makes ``doctor`` fail."""
    return DiagnosticResult(severity=Severity.CRITICAL, message=message, next_step=next_step, command=command)


def result_from_error(error: QuorumsealError) -> DiagnosticResult:
    """Convert an error that a check raised into a result that makes ``doctor`` fail."""
    explained = explain_to_member(error)
    return failed_check(explained.reason, explained.next_step, explained.command)
