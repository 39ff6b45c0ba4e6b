# SPDX-License-Identifier: Apache-2.0
"""Prints findings in the terminal for the ``compare`` command and for diffs."""

from collections.abc import Sequence
from typing import Final

from quorumseal.record.finding_types import MAX_DETAILS, Finding
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import visible

_MAX_SHOWN_FINDINGS: Final = 20
_MAX_QUOTED_LINES: Final = 4


def draw_unsigned_findings(screen: Screen, findings: Sequence[Finding]) -> None:
    """Print findings that have not been merged or shortened for signing, and count what does not fit."""
    for finding in findings[:_MAX_SHOWN_FINDINGS]:
        screen.say(finding.severity, visible(finding.message), indent=GAP)
        for quote in finding.details[:MAX_DETAILS]:
            screen.quote(" ".join(quote.split()), indent=GAP * 2, max_lines=_MAX_QUOTED_LINES)
        if more := finding.details[MAX_DETAILS:]:
            screen.add(f"and {len(more):,} more", indent=GAP)
    if rest := findings[_MAX_SHOWN_FINDINGS:]:
        screen.say(rest[0].severity, f"and {len(rest):,} more", indent=GAP)
