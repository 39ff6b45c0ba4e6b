# SPDX-License-Identifier: Apache-2.0
"""The answer at each address.  Each runs in a thread, on one moment of the log."""

import csv
from collections.abc import Mapping
from io import StringIO
from typing import Final

from starlette.responses import HTMLResponse, PlainTextResponse, Response

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import instant_text
from quorumseal.policy_text.formatting import format_log_verification_code
from quorumseal.record.record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.key_blocks import all_blocks
from quorumseal.rules.pending_approvers import find_passkey_link
from quorumseal.rules.policy_settings import is_demo
from quorumseal.terminal.formatting import count_text
from quorumseal_addons.dashboard.rendering import PageLayout, render
from quorumseal_addons.dashboard.settings import PagesSettings
from quorumseal_addons.dashboard.views.audit_notes import AuditNote, note_exceptions
from quorumseal_addons.dashboard.views.organization import OrganizationView, note_policies
from quorumseal_addons.dashboard.views.release import ReleaseView
from quorumseal_addons.dashboard.views.row import ReleaseRow, row_of, waiting_rows
from quorumseal_addons.dashboard.views.totals import add_up
from quorumseal_addons.dashboard.web.queries import MAX_RELEASES, NOT_FOUND, LogSnapshot, Month

TOO_LARGE: Final = "dashboard.too_large"
MAX_PAGE_BYTES: Final = 4 << 20
_MAX_SOUGHT_CHARS: Final = 200
_COLUMNS: Final = "date release state break_glass approvers warnings minutes"


class PageHandlers:
    """``asked`` has the words of the path and of the query; any may be hostile."""

    def __init__(
        self, host: SubscriberHost, settings: PagesSettings, snapshot: LogSnapshot, asked: Mapping[str, str]
    ) -> None:
        self._host, self._settings, self._reading, self._asked = host, settings, snapshot, asked

    def size(self) -> Response:
        return PlainTextResponse(str(self._reading.state.size))

    def releases(self) -> Response:
        month, at = self._month(), self._reading.at
        rows, is_whole = self._rows(month)
        waiting = [row for record in self._reading.waiting() for row in waiting_rows(record)]
        return self._page(
            "releases",
            waiting=sorted(waiting, key=lambda row: (row.until is None, row.until or at)),
            rows=[release_row for release_row in rows if release_row.has_ended],
            totals=add_up(rows) if is_whole else None,
            **self._months_around(month),
        )

    def spreadsheet(self) -> Response:
        """Its cells begin with a name or a number, so none is a formula."""
        month, table = self._month(), StringIO()
        rows, is_whole = self._rows(month)
        require(is_whole, TOO_LARGE)
        writer = csv.writer(table)
        writer.writerow(_COLUMNS.split())
        for row in rows:
            minutes = "" if row.took is None else int(row.took.total_seconds() // 60)
            name, glass = f"{row.product}@{row.version}", "yes" if row.by_break_glass else "no"
            state, warnings = row.badge.word.lower(), row.is_warned + row.more_warnings
            writer.writerow(
                [instant_text(row.at), name, state, glass, " ".join(row.signed), warnings, minutes]
            )
        return _download(f"releases-{month.name}.csv", table.getvalue().encode())

    def search(self) -> Response:
        sought = self._asked.get("find", "")[:_MAX_SOUGHT_CHARS]
        rows = list(map(row_of, self._reading.search(sought.replace("\0", ""))))
        return self._page("search", sought=sought, rows=rows, most=MAX_RELEASES)

    def release(self) -> Response:
        """A link to the approval page lets its holder read quotes, so it stands only behind a sign-in."""
        record, state = self._record(), self._reading.state
        passkeys = {
            step.request: {
                name: link for name in step.who if (link := find_passkey_link(name, ceremony_state, state))
            }
            for step in record.next
            if self._settings.behind_sign_in
            and (ceremony_state := state.open_ceremonies.get(step.request or ""))
        }
        return self._page("release", page=ReleaseView(record), passkeys=passkeys)

    def bundle(self) -> Response:
        record = self._record()
        require(bool(record.witnesses), NOT_FOUND)
        published = self._host.published(record.main)
        return _download(published.bundle_name, published.bundle)

    def people(self) -> Response:
        return self._page("people", page=OrganizationView(self._reading.state, self._reading.history))

    def audit(self) -> Response:
        month, history = self._month(), self._reading.history
        records, is_whole = self._reading.month(month)
        notes = note_exceptions(records, month.has)
        notes["Weakened policies and new keys"] = [
            note for note in note_policies(history) if month.has(note.at) and note.mark is Severity.WARNING
        ]
        notes["Lost or stolen keys"] = [
            AuditNote(
                at=at, mark=Severity.WARNING, says=f"{block.signer} asked to block keys of {block.owner}"
            )
            for logged, block in all_blocks(history)
            if month.has(at := logged.entry.at)
        ]
        marks = [note.mark for each in notes.values() for note in each]
        worst = min(marks, key=lambda severity: severity.rank, default=Severity.FACT)
        says = (
            f"{count_text(len(marks), 'thing')} to explain" if marks else "The coordinator lists no exception"
        )
        return self._page(
            "audit",
            verdict=(worst, says) if is_whole else (Severity.UNKNOWN, "This month is too long for a page"),
            notes=notes,
            gaps=[] if is_whole else [f"Only its newest {MAX_RELEASES} releases were read"],
            code=format_log_verification_code(self._reading.state),
            **self._months_around(month),
        )

    def _record(self) -> ReleaseRecord:
        product, version = self._asked["product"], self._asked["version"]
        if (product + version).isprintable():
            for record in self._reading.records([(product, version)]):
                return record
        raise QuorumsealError(NOT_FOUND)

    def _month(self) -> Month:
        return Month.read(self._asked["month"]) if "month" in self._asked else self._reading.newest_month()

    def _months_around(self, month: Month) -> dict[str, object]:
        return {
            "month": month,
            "period": f"{month.start:%B %Y}",
            "earlier": month.previous if month.start > self._reading.first_month().start else None,
            "later": month.next if month.next.start <= self._reading.at else None,
        }

    def _rows(self, month: Month) -> tuple[list[ReleaseRow], bool]:
        records, is_whole = self._reading.month(month)
        rows = (row for row in map(row_of, records) if month.has(row.at))
        return sorted(rows, key=lambda row: row.at, reverse=True), is_whole

    def _page(self, template: str, **values: object) -> Response:
        state = self._reading.state
        frame = PageLayout(
            organisation=state.root.organisation,
            is_demo=is_demo(state.policy),
            at=self._reading.at,
            size=state.size,
            shows_quotes=self._settings.behind_sign_in,
        )
        page = render(template, frame, **values)
        require(len(page) <= MAX_PAGE_BYTES, TOO_LARGE)
        return HTMLResponse(page)


def _download(name: str, content: bytes) -> Response:
    """No name of a product or version needs quoting."""
    saved = {"Content-Disposition": f'attachment; filename="{name}"'}
    return Response(content, media_type="application/octet-stream", headers=saved)
