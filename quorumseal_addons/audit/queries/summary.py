# SPDX-License-Identifier: Apache-2.0
"""Was any rule bent?  The rows that want an explanation, of all questions; and how far the answer reaches."""

from collections.abc import Mapping, Sequence
from typing import Final

from quorumseal.frozen import Frozen, Plain, plain
from quorumseal.record.severity import Severity
from quorumseal.rules.policy_settings import is_demo
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.times import time_text
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.queries.catalog import QUESTIONS
from quorumseal_addons.audit.queries.releases_report import releases_in
from quorumseal_addons.audit.queries.rows import AuditRow

LIMITS: Final = (
    "what the coordinator refused or dropped, such as a rejection: ask the signers",
    "whether somebody else was shown another log: --against compares theirs",
    "what was shipped without a request, and whether approvers read what they were shown",
)
"""What no log shows."""


class AuditSummary(Frozen):
    """The answer of ``audit check``."""

    releases: int
    to_explain: Mapping[str, tuple[AuditRow, ...]]
    """By question; the worst first."""

    @property
    def count(self) -> int:
        return sum(map(len, self.to_explain.values()))

    @property
    def mark(self) -> Severity:
        marks = (row.mark for rows in self.to_explain.values() for row in rows)
        return min(marks, key=lambda severity: severity.rank, default=Severity.PROVED)


def summarise(audit: AuditContext, answered: Mapping[str, Sequence[AuditRow]] | None = None) -> AuditSummary:
    """``answered`` is what ``ask_headed`` has returned, if the caller needs all rows too."""
    found = {
        name: tuple(sorted((row for row in rows if row.needs_explaining), key=lambda row: row.mark.rank))
        for name, rows in (answered or ask_headed(audit)).items()
    }
    return AuditSummary(releases=sum(1 for _ in releases_in(audit)), to_explain=found)


def ask_headed(audit: AuditContext) -> dict[str, Sequence[AuditRow]]:
    """Answer the questions that have a heading.  They are about exceptions, so their rows are few."""
    audit.fetch_texts()
    return {name: list(answer(audit)) for name, (topic, answer) in QUESTIONS.items() if topic.heading}


def find_gaps(audit: AuditContext) -> list[str]:
    """Return why the answers so far may be incomplete."""
    since, until, gaps = audit.period.since, audit.period.until, [*audit.doubts]
    if any(instant is not None and audit.at < instant for instant in (since, until)):
        gaps.append(f"The log ends on {time_text(audit.at)}, before the period does")
    if audit.lacked_attachments:
        gaps.append("This copy lacks some findings or texts, so warnings may be untold. A pack has them all")
    if is_demo(audit.state.policy):
        gaps.append("This is a demo: one person has all the keys")
    return gaps


def verdict_of(summary: AuditSummary, audit: AuditContext) -> tuple[Severity, str]:
    broken, organisation = len(summary.to_explain["breaches"]), audit.state.root.organisation
    bent = count_text(summary.count - broken, "thing")
    if broken:
        more = f"; and people have {bent} to explain" if summary.count > broken else ""
        return (
            Severity.CRITICAL,
            f"{organisation}'s coordinator broke its rules: {count_text(broken, 'breach', 'breaches')}{more}",
        )
    if summary.count:
        return (
            summary.mark,
            f"{organisation} has {bent} to explain. The log shows no breach by its coordinator",
        )
    if find_gaps(audit):
        return (
            Severity.UNKNOWN,
            f"Nothing to explain so far, but this is not the whole answer about {organisation}",
        )
    return Severity.PROVED, f"{organisation}'s log shows no broken or bent rule"


def reach_json(audit: AuditContext) -> dict[str, Plain]:
    """Return whose log it is, and up to when it knows."""
    state = audit.state
    return {
        "organisation": state.root.organisation,
        "root": state.root.digest,
        "entries": state.size,
        "since": plain(audit.period.since),
        "until": plain(audit.period.until),
        "known_until": plain(audit.at),
        "witnessed_until": plain(audit.witnessed_until),
        "doubts": plain(find_gaps(audit)),
    }


def summary_json(summary: AuditSummary, audit: AuditContext) -> dict[str, Plain]:
    return {
        **reach_json(audit),
        "releases": summary.releases,
        "counts": {name: len(rows) for name, rows in summary.to_explain.items()},
        "to_explain": {name: [row.to_json() for row in rows] for name, rows in summary.to_explain.items()},
        "cannot_know": plain(LIMITS),
    }
