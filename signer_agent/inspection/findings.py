# SPDX-License-Identifier: Apache-2.0
"""Merges findings, and passes them from a sandboxed process to its parent.

A finding starts with all of its details. Before findings are signed, ``merge_findings`` reduces them to one
for each code. Other people read the signed text, so it must never say "you" or "this computer."
"""

import json
from collections.abc import Iterable
from typing import Final
from unicodedata import normalize

from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.record.finding_types import MAX_DETAILS, MAX_FINDING_CHARS, Finding, unchecked
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text

NOT_ASSESSED: Final = unchecked("not-judged", "Quorumseal does not assess whether the code is safe")
"""The best possible verdict. A release is never declared safe, because an attacker can keep adjusting it
until it causes no findings."""
_MAX_TEXT_CHARS: Final = 2_000
_ROOM_FOR_COUNTS: Final = 60


def label_finding(finding: Finding, where: str) -> Finding:
    """Return the finding with its details prefixed by ``where``, the name of an artifact."""
    return replace(finding, details=tuple(f"{where}: {quote}" for quote in finding.details) or (where,))


def merge_findings(findings: Iterable[Finding]) -> list[Finding]:
    """Return one finding for each code: the most severe one, with a count of those that were omitted.

    Merging prevents an attacker from displacing an important finding with a flood of similar ones.
    """
    by_code = dict[str, list[Finding]]()
    for finding in sorted(findings, key=lambda finding: finding.severity.rank):
        by_code.setdefault(finding.code, []).append(finding)
    return [_merge(same_code) for same_code in by_code.values()]


def _merge(same_code: list[Finding]) -> Finding:
    worst = same_code[0]
    same_text = (finding for finding in same_code if finding.message == worst.message)
    details = [*dict.fromkeys(quote for finding in same_text for quote in finding.details)]
    others = len({finding.message for finding in same_code}) - 1
    counts = f" ({MAX_DETAILS} of {len(details):,} shown)" if len(details) > MAX_DETAILS else ""
    counts += f" ({count_text(others, 'similar finding')} not shown)" if others else ""
    message = worst.message[: MAX_FINDING_CHARS - _ROOM_FOR_COUNTS] + counts if counts else worst.message
    return replace(worst, message=_clean(message), details=tuple(map(_clean, details[:MAX_DETAILS])))


def _clean(text: str) -> str:
    """Make text valid for a signed document. Whitespace is collapsed so that it cannot hide a command."""
    return normalize("NFC", " ".join(text.split())[:_MAX_TEXT_CHARS].encode(errors="replace").decode())


def write_answer(findings: Iterable[Finding], **lists: Iterable[str]) -> bytes:
    """Encode findings and named lists of strings as the output of a sandboxed process."""
    rows = [[finding.code, finding.severity, finding.message, *finding.details] for finding in findings]
    return json.dumps([rows, {name: sorted(texts) for name, texts in lists.items()}]).encode()


def read_answer(answer: bytes) -> tuple[list[Finding], dict[str, list[str]]]:
    """Decode the findings and lists that a sandboxed process wrote with ``write_answer``.

    A compromised process can return false findings, but it is not allowed to mark any of them as verified.

    Raises:
        ValueError: The output is empty or malformed, or contains a verified or pending finding.
    """
    try:
        rows, lists = json.loads(answer)
        findings = [
            Finding(
                code=check_name(code),
                severity=Severity(severity),
                message=str(message),
                details=tuple(map(str, details)),
            )
            for code, severity, message, *details in rows
        ]
        texts = {name: [str(item) for item in listed] for name, listed in lists.items()}
    except Exception as error:
        raise ValueError("the output of the sandboxed process is malformed") from error
    if any(finding.severity in (Severity.PROVED, Severity.WAITING) for finding in findings):
        raise ValueError("the output of the sandboxed process claims that a finding is verified")
    return findings, texts
