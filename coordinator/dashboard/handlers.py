# SPDX-License-Identifier: Apache-2.0
"""Builds the response for each dashboard URL. A handler runs in a thread and reads one log snapshot."""

import re
from collections.abc import Mapping
from typing import Final

from starlette.responses import HTMLResponse, PlainTextResponse, Response

from coordinator.dashboard.audit_scope import DashboardScope
from coordinator.dashboard.periods import NOT_FOUND, Days
from coordinator.dashboard.queries import LogSnapshot
from coordinator.dashboard.search import is_searchable, search_releases
from coordinator.dashboard.settings import DashboardSettings
from quorumseal.artifacts.digests import find_sha256
from quorumseal.audit.approval_count import count_approvals
from quorumseal.audit.catalog import EXCEPTION_QUERIES
from quorumseal.audit.overview import summarize_exceptions, vetoes_in, vetoes_text
from quorumseal.audit.rows import exceptions_in
from quorumseal.errors import QuorumsealError, require
from quorumseal.messages.formatting import format_log_verification_code, unconfirmed_texts
from quorumseal.pages.charts import chart_releases, chart_waiting, timing_of
from quorumseal.pages.organization import OrganizationView
from quorumseal.pages.release import ReleaseView
from quorumseal.pages.release_list import add_up, row_in_period, row_of, row_of_file, waiting_rows
from quorumseal.pages.rendering import PageLayout, render
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.statements.policy_settings import is_demo, products_of

BAD_QUERY: Final = "usage.arguments"
TOO_LARGE: Final = "limit.size"
MAX_PAGE_BYTES: Final = 4 << 20


class PageHandlers:
    """The handlers for one HTTP request. ``params`` contains its untrusted path and query parameters."""

    def __init__(self, settings: DashboardSettings, snapshot: LogSnapshot, params: Mapping[str, str]) -> None:
        self._settings = settings
        self._snapshot = snapshot
        self._params = params

    def size(self) -> Response:
        """Return the number of entries in the log, which open pages poll to detect changes."""
        return PlainTextResponse(str(self._snapshot.state.size))

    def releases(self) -> Response:
        """Render the list of waiting releases, and of the releases in the selected period."""
        days = self._days()
        records, is_complete = self._snapshot.releases_in(days)
        # Only one record is in memory at a time, because a member can make each of them large.
        summaries = [(row_in_period(record, days.period), timing_of(record)) for record in records]
        rows = [row for row, _ in summaries if days.period.has(row.at)]
        ended = [row for row in rows if row.has_ended]
        ended.sort(key=lambda row: row.at, reverse=True)

        approved = [
            timing for _, timing in summaries if timing.approved_at and days.period.has(timing.approved_at)
        ]

        # The earliest deadline comes first, and rows without a deadline come last.
        waiting = [row for record in self._snapshot.waiting() for row in waiting_rows(record)]
        waiting.sort(key=lambda row: (row.until is None, row.until or self._snapshot.at))

        return self._page(
            "releases",
            waiting=waiting,
            rows=ended,
            totals=add_up(rows) if is_complete else None,
            over_time=chart_releases(approved),
            waits=chart_waiting(approved),
            **self._navigation(days),
        )

    def search(self) -> Response:
        """Render one page of the releases that match a query."""
        query = self._params.get("q", "").strip()
        require(is_searchable(query), BAD_QUERY)

        before = None
        if "before" in self._params:
            require(re.fullmatch("[0-9]{1,15}", self._params["before"]) is not None, BAD_QUERY)
            before = int(self._params["before"])

        snapshot = self._snapshot
        found = search_releases(snapshot.history, products_of(snapshot.state.policy), query, before)
        records = snapshot.records(found.names)
        sha256 = find_sha256(query)
        return self._page(
            "search",
            query=query,
            is_hash=sha256 is not None,
            is_continued=before is not None,
            rows=[row_of_file(record, sha256) if sha256 else row_of(record) for record in records],
            resume_at=found.resume_at,
        )

    def release(self) -> Response:
        """Render a release. It has no approval links, because any reader could use or forward them."""
        return self._page("release", page=ReleaseView(self._record(), self._snapshot.state))

    def people(self) -> Response:
        """Render the signers and rules of the active policy."""
        return self._page("people", page=OrganizationView(self._snapshot.state))

    def audit(self) -> Response:
        """Render the selected period's exceptions, which the same queries find as in ``audit check``."""
        days = self._days()
        scope = DashboardScope(self._snapshot, days, shows_excerpts=self._settings.behind_sign_in)
        results = {name: list(run_query(scope)) for name, (_, run_query) in EXCEPTION_QUERIES.items()}

        by_query = {name: exceptions_in(rows) for name, rows in results.items()}
        notes = {EXCEPTION_QUERIES[name][0].heading: rows for name, rows in by_query.items()}
        exceptions = [row for rows in notes.values() for row in rows]
        releases = {str(row.cells["release"]) for row in exceptions if "release" in row.cells}

        if scope.is_complete:
            # The coordinator cannot vouch for itself, so this result never gets a check mark.
            approvals = count_approvals(scope, verified_until=scope.at)
            severity = Severity.WARNING if approvals.excluded else Severity.FACT
            verdict = (severity, f"The coordinator reports that {approvals.text}")
            details = approvals.describe_excluded()
            if vetoes := vetoes_in(scope):
                details.append(f"The period had {vetoes_text(vetoes)}.")
            overview = list(summarize_exceptions(by_query, approvals))
            gaps = []
        else:
            verdict = (Severity.UNKNOWN, "This period has too many releases to show")
            details = []
            overview = []
            gaps = ["Only the newest releases were checked. Select a shorter period."]

        return self._page(
            "audit",
            verdict=verdict,
            details=details,
            overview=overview,
            notes=notes,
            changes=[row for row in results["policies"] if not row.is_exception],
            linked={release: row_of(scope.record(*release.split("@", 1))) for release in releases},
            gaps=gaps,
            code=format_log_verification_code(self._snapshot.state),
            **self._navigation(days),
        )

    def _record(self) -> ReleaseRecord:
        product = self._params["product"]
        version = self._params["version"]
        if not (product + version).isprintable():
            raise QuorumsealError(NOT_FOUND)

        record = next(self._snapshot.records([(product, version)]), None)
        if record is None:
            raise QuorumsealError(NOT_FOUND)
        return record

    def _days(self) -> Days:
        """Return the selected period. If one bound is missing, the log's start or today takes its place."""
        since = self._params.get("since")
        until = self._params.get("until")
        if not (since or until):
            return self._snapshot.newest_month()

        first = self._snapshot.first_time()
        today = self._snapshot.at
        return Days.read(since or f"{first:%Y-%m-%d}", until or f"{today:%Y-%m-%d}")

    def _navigation(self, days: Days) -> dict[str, object]:
        earlier = days.shifted(-1)
        later = days.shifted(1)
        return {
            "days": days,
            "period": days.label,
            "earlier": earlier if self._snapshot.first_time() < earlier.end else None,
            "later": later if later.start <= self._snapshot.at else None,
        }

    def _page(self, template: str, **values: object) -> Response:
        state = self._snapshot.state
        overdue = [publisher for publisher in state.lagging_publishers if publisher.due <= self._snapshot.at]
        frame = PageLayout(
            organization=state.root.organization,
            is_demo=is_demo(state.policy),
            at=self._snapshot.at,
            size=state.size,
            shows_quotes=self._settings.behind_sign_in,
            critical_findings=tuple(unconfirmed_texts(publisher) for publisher in overdue),
        )

        page = render(template, frame, **values)
        require(len(page) <= MAX_PAGE_BYTES, TOO_LARGE)
        return HTMLResponse(page)
