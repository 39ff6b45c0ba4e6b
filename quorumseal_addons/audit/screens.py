# SPDX-License-Identifier: Apache-2.0
"""The audit's answers on a terminal."""

from collections.abc import Iterable, Sequence
from datetime import datetime
from typing import Final

from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import day_text, distance_text, time_text
from quorumseal_addons.audit.log_source import LogSource
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.queries.catalog import QUESTIONS
from quorumseal_addons.audit.queries.rows import AuditRow
from quorumseal_addons.audit.queries.summary import LIMITS, AuditSummary, find_gaps, verdict_of

MAX_ROWS_PER_QUESTION: Final = 10
CHANGED_PACK: Final = "This pack was changed, or made by another version. Use none of its files"


def draw_summary(screen: Screen, summary: AuditSummary, audit: AuditContext, source: LogSource) -> None:
    screen.say(*verdict_of(summary, audit))
    screen.add(f"{count_text(summary.releases, 'release')} {audit.period.text}")
    for name, rows in summary.to_explain.items():
        if rows:
            screen.line()
            screen.line(f"{QUESTIONS[name][0].heading}: {len(rows):,}")
            draw_rows(screen, rows[:MAX_ROWS_PER_QUESTION])
            if folded := rows[MAX_ROWS_PER_QUESTION:]:
                screen.say(folded[0].mark, f"and {len(folded):,} more:", indent=GAP)
                screen.command(GAP, source.command(f"query {name}"))


def draw_rows(screen: Screen, rows: Iterable[AuditRow]) -> None:
    for row in rows:
        screen.item(f"{day_text(row.at):>11}", row.says, mark=row.mark)
        for detail in row.details:
            screen.item(" " * 13, detail)
        for text in row.wrote:  # the mark stands outside the fence, so no text can pass for the next person's
            screen.quote(text, indent=" " * 15, mark=Severity.CLAIM, max_lines=4)


def draw_reach(screen: Screen, audit: AuditContext, *, at: datetime) -> None:
    """Say up to when the answer knows, and why it may be incomplete."""
    screen.line()
    for doubt in find_gaps(audit):
        screen.say(Severity.UNKNOWN, doubt)
    for remark in audit.remarks:
        screen.say(Severity.FACT, remark)
    ends = f"{time_text(audit.at)} ({distance_text(audit.at, at=at)})"
    seen = audit.witnessed_until
    witnessed = f"a witness last cosigned on {time_text(seen)}" if seen else "no witness has cosigned it"
    screen.say(Severity.FACT, f"As of entry {audit.state.size - 1:,}, of {ends}; {witnessed}")


def draw_limits(screen: Screen) -> None:
    screen.say(Severity.UNKNOWN, "What no log can show:")
    for limit in LIMITS:
        screen.item("-", limit)


def draw_defects(screen: Screen, defects: Sequence[str]) -> None:
    screen.say(Severity.CRITICAL, CHANGED_PACK)
    for defect in defects[:MAX_ROWS_PER_QUESTION]:
        screen.add(defect)
    if folded := defects[MAX_ROWS_PER_QUESTION:]:
        screen.add(f"and {len(folded):,} more")
    screen.line()
    screen.line("Its log is genuine, though, and says:")
