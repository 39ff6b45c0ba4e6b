# SPDX-License-Identifier: Apache-2.0
"""Renders the dashboard as static files for an audit pack.

The files contain no scripts and do not depend on the current time, so an auditor can regenerate them from
the log and compare them byte for byte.
"""

from pathlib import Path

from auditor.log_verification.context import AuditContext
from auditor.queries.catalog import QUERIES
from auditor.queries.summary import LIMITS, AuditSummary, find_gaps, verdict_of
from quorumseal.pages.organization import OrganizationView
from quorumseal.pages.release import ReleaseView
from quorumseal.pages.release_list import ReleaseRow, add_up, row_of
from quorumseal.pages.rendering import STATIC, PageLayout, render
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.statements.policy_settings import is_demo


class PackPageWriter:
    """Writes the web pages of an audit pack into one directory."""

    def __init__(self, audit: AuditContext, directory: Path) -> None:
        self._audit, self._directory = audit, directory
        self._frame = PageLayout(
            organization=audit.state.root.organization,
            is_demo=is_demo(audit.state.policy),
            at=audit.state.witness_state.at,
            size=None,
            shows_quotes=True,
        )
        self._rows: dict[str, ReleaseRow] = {}
        directory.mkdir()

    def add(self, record: ReleaseRecord) -> None:
        """Write the page for one release."""
        view, row = ReleaseView(record), row_of(record)
        self._rows[view.name] = row
        (self._directory / self._frame.address_of(row)).write_bytes(render("release", self._frame, page=view))

    def finish(self, summary: AuditSummary) -> None:
        """Write the audit, releases, and people pages and the stylesheet, after the last release."""
        audit, period = self._audit, self._audit.period_text
        self._write(
            "audit",
            period=period,
            verdict=verdict_of(summary, audit),
            notes={QUERIES[name][0].heading: rows for name, rows in summary.exceptions.items()},
            changes=summary.changes,
            linked=self._rows,
            gaps=find_gaps(audit),
            limits=LIMITS,
        )
        releases = sorted(self._rows.values(), key=lambda row: row.at, reverse=True)
        self._write("releases", period=period[0].upper() + period[1:], rows=releases, totals=add_up(releases))
        self._write("people", page=OrganizationView(audit.state))
        (self._directory / "dashboard.css").write_bytes((STATIC / "dashboard.css").read_bytes())

    def _write(self, name: str, **values: object) -> None:
        (self._directory / self._frame.address(name)).write_bytes(render(name, self._frame, **values))
