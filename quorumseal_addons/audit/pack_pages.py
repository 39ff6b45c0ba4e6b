# SPDX-License-Identifier: Apache-2.0
"""The pages of a pack.  Another add-on draws them; without it, a pack has none."""

from importlib import import_module
from pathlib import Path
from types import ModuleType

from quorumseal.record.record import ReleaseRecord
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.queries.catalog import QUESTIONS
from quorumseal_addons.audit.queries.summary import LIMITS, AuditSummary, find_gaps, verdict_of


class PackPageWriter:
    """Writes them into one directory."""

    def __init__(self, drawing: ModuleType, audit: AuditContext, directory: Path) -> None:
        self._audit, self._directory, self._note = audit, directory, drawing.AuditNote
        self._pages = drawing.PackPages(audit.state, audit.store)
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
        drawing = import_module("quorumseal_addons.dashboard.static_export")
    except ModuleNotFoundError:  # that add-on, or its library for templates
        return None
    return PackPageWriter(drawing, audit, directory)
