# SPDX-License-Identifier: Apache-2.0
"""Findings as this add-on makes them: with all their quotes at first, and in the end one for each code."""

import json
from collections.abc import Iterable
from typing import Final
from unicodedata import normalize

from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.record.findings import MAX_FINDING_CHARS, MAX_QUOTES, Finding
from quorumseal.record.severity import Severity

NOT_JUDGED: Final = Finding(
    code="not-judged", mark=Severity.UNKNOWN, says="No program judged what the code does"
)
"""The calmest verdict.  There is no all-clear: a requester can try until no sign is left."""
_MAX_TEXT_CHARS: Final = 2_000
_ROOM_FOR_COUNTS: Final = 40


def alarm(code: str, says: str, quotes: Iterable[str] = ()) -> Finding:
    return Finding(code=code, mark=Severity.CRITICAL, says=says, quotes=tuple(quotes))


def warning(code: str, says: str, quotes: Iterable[str] = ()) -> Finding:
    return Finding(code=code, mark=Severity.WARNING, says=says, quotes=tuple(quotes))


def claim(code: str, says: str, quotes: Iterable[str] = ()) -> Finding:
    return Finding(code=code, mark=Severity.CLAIM, says=says, quotes=tuple(quotes))


def fact(code: str, says: str, quotes: Iterable[str] = ()) -> Finding:
    return Finding(code=code, mark=Severity.FACT, says=says, quotes=tuple(quotes))


def place_finding(finding: Finding, where: str) -> Finding:
    """Say of which artifact or platform it is."""
    return replace(finding, quotes=tuple(f"{where}: {quote}" for quote in finding.quotes) or (where,))


def merge_findings(findings: Iterable[Finding]) -> list[Finding]:
    """Return the worst of each code, which counts what it leaves out: a flood must push nothing aside."""
    by_code = dict[str, list[Finding]]()
    for each in sorted(findings, key=lambda finding: finding.mark.rank):
        by_code.setdefault(each.code, []).append(each)
    return [_merge(alike) for alike in by_code.values()]


def _merge(alike: list[Finding]) -> Finding:
    worst = alike[0]
    quotes = [
        *dict.fromkeys(quote for finding in alike if finding.says == worst.says for quote in finding.quotes)
    ]
    others = len({finding.says for finding in alike}) - 1
    counts = f" ({MAX_QUOTES} of {len(quotes):,} shown)" if len(quotes) > MAX_QUOTES else ""
    counts += f"; and {others:,} more like it" if others else ""
    says = worst.says[: MAX_FINDING_CHARS - _ROOM_FOR_COUNTS] + counts if counts else worst.says
    return replace(worst, says=_clean(says), quotes=tuple(map(_clean, quotes[:MAX_QUOTES])))


def _clean(text: str) -> str:
    """Return what a document can hold.  White space must not push a command out of sight."""
    return normalize("NFC", " ".join(text.split())[:_MAX_TEXT_CHARS].encode(errors="replace").decode())


def write_answer(findings: Iterable[Finding], **lists: Iterable[str]) -> bytes:
    """Return the answer of a confined process."""
    rows = [[finding.code, finding.mark, finding.says, *finding.quotes] for finding in findings]
    return json.dumps([rows, {name: sorted(texts) for name, texts in lists.items()}]).encode()


def read_answer(answer: bytes) -> tuple[list[Finding], dict[str, list[str]]]:
    """Raise ``ValueError`` if there is none.  A process that was taken over can lie, but prove nothing."""
    try:
        rows, lists = json.loads(answer)
        findings = [
            Finding(
                code=check_name(code), mark=Severity(mark), says=str(says), quotes=tuple(map(str, quotes))
            )
            for code, mark, says, *quotes in rows
        ]
        texts = {name: [str(each) for each in listed] for name, listed in lists.items()}
    except Exception as error:
        raise ValueError("the answer is damaged") from error
    if any(finding.mark in (Severity.PROVED, Severity.WAITING) for finding in findings):
        raise ValueError("the answer claims a proof")
    return findings, texts
