# SPDX-License-Identifier: Apache-2.0
"""The pages of a pack.  Another add-on draws them; without it, a pack has none."""

from pathlib import Path

from quorumseal.record.record import ReleaseRecord
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.queries.catalog import QUESTIONS
from quorumseal_addons.audit.queries.summary import LIMITS, AuditSummary, find_gaps, verdict_of


class PackPageWriter:
    """Writes them into one directory."""

    def __init__(self, audit: AuditContext, directory: Path) -> None:
        from quorumseal_addons.dashboard.static_export import AuditNote, PackPages

        self._audit, self._directory, self._note = audit, directory, AuditNote
        self._pages = PackPages(audit.state, audit.store)
        directory.mkdir()

    def add(self, record: ReleaseRecord) -> None:
        name, content = self._pages.draw_release(record)
        (self._directory / name).write_bytes(content)

    def finish(self, summary: AuditSummary) -> None:
        audit = self._audit
        notes = {
            QUESTIONS[name][0].heading: [
                self._note(
                    at=row.at,
                    mark=row.mark,
                    says=row.says,
                    details=row.details,
                    wrote=row.wrote,
                    release=self._pages.find_row(row.cells.get("release", "")),
                )
                for row in rows
            ]
            for name, rows in summary.to_explain.items()
        }
        verdict, gaps = verdict_of(summary, audit), find_gaps(audit)
        for name, content in self._pages.draw_rest(
            audit.period.text, verdict, notes, gaps=gaps, limits=LIMITS
        ):
            (self._directory / name).write_bytes(content)


def find_drawn_pages(audit: AuditContext, directory: Path) -> PackPageWriter | None:
    try:
        return PackPageWriter(audit, directory)
    except ModuleNotFoundError:  # that add-on, or its library for templates
        return None
