# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal verify --manifest``, which reports its results as text, JSON, or JUnit XML."""

import sys
from collections.abc import Sequence
from datetime import datetime
from html import escape
from typing import Final, TypeAlias

from quorumseal.cli.options import at_warnings
from quorumseal.consumer.manifest import ManifestEntry, Result, read_manifest, verify_manifest
from quorumseal.consumer.verification import VerificationResult, VerifyOptions
from quorumseal.consumer.verified_screen import revocations_line, verified_json
from quorumseal.errors import ExitCode, UserFacingError, exit_code_of
from quorumseal.record.severity import Severity
from quorumseal.system.files import replace_file
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json, progress_meter
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import shell_quote

MAX_SHOWN: Final = 20
# The most severe error decides the exit code. Otherwise, a break-glass release or a missing file could hide
# a forgery from a script that tolerates those errors.
_MOST_SEVERE_FIRST: Final = (
    ExitCode.REFUSED,
    ExitCode.REVOKED,
    ExitCode.PROVISIONAL,
    ExitCode.CANNOT_TELL,
    ExitCode.USAGE,
)

_Results: TypeAlias = Sequence[tuple[ManifestEntry, Result]]


def run_manifest(
    manifest: str,
    trust: str | None,
    options: VerifyOptions,
    *,
    junit: str | None,
    at_option: datetime | None,
    as_json: bool,
) -> int:
    """Verify the entries of a manifest, print the results, and return the most severe error's exit code.

    Args:
        manifest: The path of the manifest.
        trust: The trust file for entries that do not specify one.
        options: The default options for every entry.
        junit: The path at which to write a JUnit XML report, if one was requested.
        at_option: The value of ``--at``, which causes a warning if it is set.
        as_json: Whether to print JSON instead of text.
    """
    entries = read_manifest(manifest, trust, options)
    results = verify_manifest(entries, progress_meter("Hashing"))
    failed = [(entry, result) for entry, result in results if isinstance(result, UserFacingError)]
    verified = [(entry, result) for entry, result in results if isinstance(result, VerificationResult)]
    warnings = [
        *dict.fromkeys(text for _, result in results for text in result.warnings),
        *at_warnings(at_option),
    ]
    codes = (error.code for _, error in failed)
    code = min(codes, key=lambda error_code: _MOST_SEVERE_FIRST.index(exit_code_of(error_code)), default=None)

    if junit is not None:
        replace_file(junit, _junit_xml(results).encode())
    if as_json:
        rows = [{"path": entry.path, **_result_json(result)} for entry, result in results]
        print_json({"verified": not failed, "code": code, "artifacts": rows, "warnings": warnings})
    elif failed:
        _draw_failed(failed, len(results), warnings)
    else:
        _draw_verified(verified, warnings, at=options.at)
    return ExitCode.DONE if code is None else exit_code_of(code)


def _draw_failed(
    failed: Sequence[tuple[ManifestEntry, UserFacingError]], total: int, warnings: Sequence[str]
) -> None:
    screen = Screen(sys.stderr)
    screen.say(Severity.CRITICAL, f"Not verified: {len(failed):,} of {total:,}. Do not use the following:")
    screen.facts(
        (shell_quote(entry.path), f"{error.reason}. {error.next_step} [{error.code}]")
        for entry, error in failed[:MAX_SHOWN]
    )
    _draw_rest(screen, len(failed), warnings)


def _draw_verified(
    verified: Sequence[tuple[ManifestEntry, VerificationResult]], warnings: Sequence[str], *, at: datetime
) -> None:
    screen = Screen(sys.stdout)
    if provisional := sum(result.provisional_until is not None for _, result in verified):
        summary = f"Verified: {len(verified):,}, of which {provisional:,} with only emergency approval."
        screen.say(Severity.WARNING, summary)
    else:
        screen.say(Severity.PROVED, f"Verified: {len(verified):,} of {len(verified):,}.")
    screen.facts((shell_quote(entry.path), _release_text(result)) for entry, result in verified[:MAX_SHOWN])
    _draw_rest(screen, len(verified), warnings)
    for severity, text in dict.fromkeys(
        revocations_line(result.trust_context, at=at) for _, result in verified
    ):
        screen.say(severity, text)


def _draw_rest(screen: Screen, count: int, warnings: Sequence[str]) -> None:
    if count > MAX_SHOWN:
        screen.add(f"and {count - MAX_SHOWN:,} more. To see all results, add --json.")
    for warning in warnings:
        screen.say(Severity.WARNING, warning, indent=GAP)


def _release_text(verified: VerificationResult) -> str:
    text, until = f"{verified.product} {verified.version}", verified.provisional_until
    return f"{text}, emergency approval expires on {time_text(until)}" if until else text


def _result_json(result: Result) -> dict[str, object]:
    return (
        verified_json(result)
        if isinstance(result, VerificationResult)
        else {"verified": False, **result.to_json()}
    )


def _junit_xml(results: _Results) -> str:
    """Return a JUnit report. Paths are quoted as on a screen, because XML forbids control characters."""
    failures = sum(isinstance(result, UserFacingError) for _, result in results)
    lines = [f'<testsuite name="quorumseal verify" tests="{len(results)}" failures="{failures}">']
    for entry, result in results:
        case = f'<testcase classname="quorumseal" name="{escape(shell_quote(entry.path))}"'
        if isinstance(result, VerificationResult):
            lines.append(f"{case}/>")
        else:
            lines.append(
                f'{case}><failure type="{result.code}" message="{escape(result.reason)}"/></testcase>'
            )
    return "\n".join(['<?xml version="1.0" encoding="UTF-8"?>', *lines, "</testsuite>", ""])
