# SPDX-License-Identifier: Apache-2.0
"""Builds the response for each dashboard URL. A handler runs in a thread and reads one log snapshot."""

import csv
from collections.abc import Mapping
from io import StringIO
from typing import Final

from starlette.responses import HTMLResponse, PlainTextResponse, Response

from coordinator.dashboard.queries import MAX_RELEASES, NOT_FOUND, LogSnapshot, Month
from coordinator.dashboard.settings import DashboardSettings
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import format_timestamp
from quorumseal.messages.formatting import format_log_verification_code, unconfirmed_texts
from quorumseal.pages.audit_exceptions import note_blocks, note_exceptions
from quorumseal.pages.organization import OrganizationView, note_policies
from quorumseal.pages.release import ReleaseView
from quorumseal.pages.release_list import ReleaseRow, add_up, row_of, waiting_rows
from quorumseal.pages.rendering import PageLayout, render
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.statements.policy_settings import is_demo
from quorumseal.terminal.formatting import count_text

TOO_LARGE: Final = "limit.size"
MAX_PAGE_BYTES: Final = 4 << 20
_MAX_QUERY_CHARS: Final = 200
_COLUMNS: Final = "date release state break_glass approvers warnings minutes"
_CSV_STATES: Final = {
    "Needs witness": "needs-witness",
    "Approved": "approved",
    "Canceled": "cancelled",
    "On hold": "held",
    "No longer valid": "lapsed",
}
"""The stable CSV values for the states whose badges have a different label."""


class PageHandlers:
    """The handlers for one HTTP request. ``params`` contains its untrusted path and query parameters."""

    def __init__(self, settings: DashboardSettings, snapshot: LogSnapshot, params: Mapping[str, str]) -> None:
        self._settings, self._snapshot, self._params = settings, snapshot, params

    def size(self) -> Response:
        """Return the number of entries in the log, which open pages poll to detect changes."""
        return PlainTextResponse(str(self._snapshot.state.size))

    def releases(self) -> Response:
        """Render the list of waiting releases, and of the releases in the selected month."""
        month, at = self._month(), self._snapshot.at
        rows, is_complete = self._rows(month)
        waiting = [row for record in self._snapshot.waiting() for row in waiting_rows(record)]
        return self._page(
            "releases",
            waiting=sorted(waiting, key=lambda row: (row.until is None, row.until or at)),
            rows=[row for row in rows if row.has_ended],
            totals=add_up(rows) if is_complete else None,
            **self._months_around(month),
        )

    def spreadsheet(self) -> Response:
        """Return a month's releases as CSV. Cells start with a name or a digit, so none can be a formula."""
        month, table = self._month(), StringIO()
        rows, is_complete = self._rows(month)
        require(is_complete, TOO_LARGE)
        writer = csv.writer(table)
        writer.writerow(_COLUMNS.split())
        for row in rows:
            minutes = "" if row.took is None else int(row.took.total_seconds() // 60)
            name, break_glass = f"{row.product}@{row.version}", "yes" if row.by_break_glass else "no"
            state = _CSV_STATES.get(row.badge.label, row.badge.label.lower())
            warnings = row.more_warnings + (1 if row.is_warned else 0)
            writer.writerow(
                [format_timestamp(row.at), name, state, break_glass, " ".join(row.signed), warnings, minutes]
            )
        return _download(f"releases-{month.name}.csv", table.getvalue().encode())

    def search(self) -> Response:
        """Render the releases that match the ``find`` parameter."""
        query = self._params.get("find", "")[:_MAX_QUERY_CHARS]
        rows = list(map(row_of, self._snapshot.search(query.replace("\0", ""))))
        return self._page("search", query=query, rows=rows, most=MAX_RELEASES)

    def release(self) -> Response:
        """Render a release. It has no approval links, because any reader could use or forward them."""
        return self._page("release", page=ReleaseView(self._record()))

    def bundle(self) -> Response:
        """Return a release's published bundle as a download."""
        record = self._record()
        require(bool(record.witnesses), NOT_FOUND)
        published = self._snapshot.context.published(record.main_request)
        return _download(published.bundle_name, published.bundle)

    def people(self) -> Response:
        """Render the signers and rules of the active policy."""
        return self._page("people", page=OrganizationView(self._snapshot.state, self._snapshot.history))

    def audit(self) -> Response:
        """Render the selected month's departures from the normal process, such as break-glass releases."""
        month, history = self._month(), self._snapshot.history
        records, is_complete = self._snapshot.month(month)
        notes = note_exceptions(records, month.has)
        policies = [note for note in note_policies(history) if month.has(note.at)]
        notes["Relaxed controls and recovery logs"] = [
            note for note in policies if note.severity is Severity.WARNING
        ]
        notes["Lost or stolen keys"] = note_blocks(history, month.has)
        severities = [note.severity for group in notes.values() for note in group]
        worst = min(severities, key=lambda severity: severity.rank, default=Severity.FACT)
        count = count_text(len(severities), "exception") if severities else "no exceptions"
        message = f"The coordinator reports {count}"
        too_many = (Severity.UNKNOWN, "This month has too many releases to show")
        return self._page(
            "audit",
            verdict=(worst, message) if is_complete else too_many,
            notes=notes,
            changes=[note for note in policies if note.severity is Severity.FACT],
            gaps=[] if is_complete else [f"Only the newest {MAX_RELEASES} releases were checked"],
            code=format_log_verification_code(self._snapshot.state),
            **self._months_around(month),
        )

    def _record(self) -> ReleaseRecord:
        product, version = self._params["product"], self._params["version"]
        if (product + version).isprintable():
            for record in self._snapshot.records([(product, version)]):
                return record
        raise QuorumsealError(NOT_FOUND)

    def _month(self) -> Month:
        return Month.read(self._params["month"]) if "month" in self._params else self._snapshot.newest_month()

    def _months_around(self, month: Month) -> dict[str, object]:
        return {
            "month": month,
            "period": f"{month.start:%B %Y}",
            "earlier": month.previous if month.start > self._snapshot.first_month().start else None,
            "later": month.next if month.next.start <= self._snapshot.at else None,
        }

    def _rows(self, month: Month) -> tuple[list[ReleaseRow], bool]:
        records, is_complete = self._snapshot.month(month)
        rows = (row for row in map(row_of, records) if month.has(row.at))
        return sorted(rows, key=lambda row: row.at, reverse=True), is_complete

    def _page(self, template: str, **values: object) -> Response:
        state = self._snapshot.state
        frame = PageLayout(
            organization=state.root.organization,
            is_demo=is_demo(state.policy),
            at=self._snapshot.at,
            size=state.size,
            shows_quotes=self._settings.behind_sign_in,
            critical_findings=tuple(
                unconfirmed_texts(late) for late in state.lagging_publishers if late.due <= self._snapshot.at
            ),
        )
        page = render(template, frame, **values)
        require(len(page) <= MAX_PAGE_BYTES, TOO_LARGE)
        return HTMLResponse(page)


def _download(name: str, content: bytes) -> Response:
    """Return a file download. Product names and versions cannot contain characters that need escaping."""
    headers = {"Content-Disposition": f'attachment; filename="{name}"'}
    return Response(content, media_type="application/octet-stream", headers=headers)
