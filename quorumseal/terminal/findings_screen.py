# SPDX-License-Identifier: Apache-2.0
"""Findings, the worst first.  Only this machine's stand outside a fence, and there is no all-clear."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from quorumseal.record.attachments import MISSING_FINDINGS
from quorumseal.record.findings import Finding, arrange_findings
from quorumseal.record.requests import SharedFinding
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import visible

MAX_CALM_FINDINGS: Final = 4
MAX_FINDINGS_WITH_QUOTES: Final = 5
"""Both of the same colleagues.  With more, one of them could push everything else off the screen."""


def draw_findings(screen: Screen, found: Sequence[Finding]) -> None:
    """Draw what this machine found: all that ``write_findings`` would have its owner sign."""
    for finding in arrange_findings(found):
        screen.say(finding.mark, visible(finding.says), indent=GAP)
        for quote in finding.quotes:
            screen.quote(_one_line(quote), indent=GAP * 2, max_lines=32)


def draw_shared_findings(screen: Screen, shared: Iterable[SharedFinding], you: str | None) -> None:
    """Draw what members signed, under their names."""
    by_signers: dict[tuple[str, ...], list[Finding]] = defaultdict(list)
    for shared_finding in shared:
        by_signers[shared_finding.signed_by].append(shared_finding.finding)
    for signers, findings in by_signers.items():
        screen.line()
        screen.line(f"Found by {names_text(signers, you=you)}")
        calm = [finding for finding in findings if finding.is_calm]
        shown = [finding for finding in findings if not finding.is_calm] + calm[:MAX_CALM_FINDINGS]
        for number, finding in enumerate(shown):
            _draw_foreign(screen, finding, with_quotes=number < MAX_FINDINGS_WITH_QUOTES)
        if folded := len(findings) - len(shown):
            screen.say(Severity.FACT, f"{count_text(folded, 'more fact')}: --json has all", indent=GAP)


def _draw_foreign(screen: Screen, finding: Finding, *, with_quotes: bool) -> None:
    if finding == MISSING_FINDINGS:
        screen.say(finding.mark, finding.says, indent=GAP)
        return
    screen.quote(_one_line(finding.says), mark=finding.mark, max_lines=3)
    for quote in finding.quotes if with_quotes else ():
        screen.quote(GAP + _one_line(quote), indent=GAP * 2, max_lines=2)


def _one_line(text: str) -> str:
    return text.replace("\n", " ")
