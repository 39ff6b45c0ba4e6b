# SPDX-License-Identifier: Apache-2.0
"""Adds static web pages to an audit pack, if the dashboard add-on is installed to render them."""

from pathlib import Path

from quorumseal.record.record import ReleaseRecord
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.queries.catalog import QUERIES
from quorumseal_addons.audit.queries.summary import LIMITS, AuditSummary, find_gaps, verdict_of


class PackPageWriter:
    """Writes the web pages of an audit pack into one directory."""

    def __init__(self, audit: AuditContext, directory: Path) -> None:
        from quorumseal_addons.dashboard.static_export import AuditNote, PackPages

        self._audit, self._directory, self._note = audit, directory, AuditNote
        self._pages = PackPages(audit.state, audit.store)
        directory.mkdir()

    def add(self, record: ReleaseRecord) -> None:
        """Write the page for one release."""
        name, content = self._pages.draw_release(record)
        (self._directory / name).write_bytes(content)

    def finish(self, summary: AuditSummary) -> None:
        """Write the summary page and all other remaining files, after the last release has been added."""
        audit = self._audit
        notes = {
            QUERIES[name][0].heading: [
                self._note(
                    at=row.at,
                    mark=row.mark,
                    says=row.says,
                    details=row.details,
                    wrote=row.wrote,
                    release=self._pages.find_row(str(row.cells.get("release", ""))),
                )
                for row in rows
            ]
            for name, rows in summary.exceptions.items()
        }
        verdict, gaps = verdict_of(summary, audit), find_gaps(audit)
        for name, content in self._pages.draw_rest(
            audit.period.text, verdict, notes, gaps=gaps, limits=LIMITS
        ):
            (self._directory / name).write_bytes(content)


def find_page_writer(audit: AuditContext, directory: Path) -> PackPageWriter | None:
    """Return a writer for a pack's web pages, or None if they cannot be rendered."""
    try:
        return PackPageWriter(audit, directory)
    except ModuleNotFoundError:  # The dashboard add-on or its template library is not installed.
        return None
