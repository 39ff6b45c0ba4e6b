# SPDX-License-Identifier: Apache-2.0
"""Draws the findings of a review, ordered from most to least severe.

Findings from the local computer are printed as ordinary output. Findings that other signers reported are
untrusted, so they are quoted behind a ``│``. No screen ever states that a release is safe.
"""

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

MAX_INFORMATIONAL_FINDINGS: Final = 4
MAX_FINDINGS_WITH_QUOTES: Final = 5
"""Both limits apply per group of signers, so that one signer cannot push other output off the screen."""


def draw_findings(screen: Screen, found: Sequence[Finding]) -> None:
    """Draw the local computer's findings exactly as ``write_findings`` would record them for signing."""
    for finding in arrange_findings(found):
        screen.say(finding.mark, visible(finding.says), indent=GAP)
        for quote in finding.quotes:
            screen.quote(_one_line(quote), indent=GAP * 2, max_lines=32)


def draw_shared_findings(screen: Screen, shared: Iterable[SharedFinding], you: str | None) -> None:
    """Draw the findings that are attached to signed decisions, grouped by the people who signed them."""
    by_signers: dict[tuple[str, ...], list[Finding]] = defaultdict(list)
    for shared_finding in shared:
        by_signers[shared_finding.signed_by].append(shared_finding.finding)
    for signers, findings in by_signers.items():
        screen.line()
        screen.line(f"Findings signed by {names_text(signers, you=you)}")
        informational = [finding for finding in findings if finding.is_informational][
            :MAX_INFORMATIONAL_FINDINGS
        ]
        shown = [finding for finding in findings if not finding.is_informational] + informational
        for number, finding in enumerate(shown):
            _draw_untrusted_finding(screen, finding, with_quotes=number < MAX_FINDINGS_WITH_QUOTES)
        if hidden := len(findings) - len(shown):
            more = count_text(hidden, "more informational finding")
            screen.say(Severity.FACT, f"{more} (use --json to see all findings)", indent=GAP)


def _draw_untrusted_finding(screen: Screen, finding: Finding, *, with_quotes: bool) -> None:
    if finding == MISSING_FINDINGS:
        screen.say(finding.mark, finding.says, indent=GAP)
        return
    screen.quote(_one_line(finding.says), mark=finding.mark, max_lines=3)
    for quote in finding.quotes if with_quotes else ():
        screen.quote(GAP + _one_line(quote), indent=GAP * 2, max_lines=2)


def _one_line(text: str) -> str:
    return text.replace("\n", " ")
