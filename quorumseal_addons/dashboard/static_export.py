# SPDX-License-Identifier: Apache-2.0
"""The pages of an audit pack: files without a script, the same bytes on every day."""

from collections.abc import Iterator, Mapping, Sequence

from quorumseal.record.record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.policy_settings import is_demo
from quorumseal.rules.state import LogState
from quorumseal_addons.dashboard.rendering import STATIC, PageLayout, render
from quorumseal_addons.dashboard.views.audit_notes import AuditNote as AuditNote
from quorumseal_addons.dashboard.views.organization import OrganizationView
from quorumseal_addons.dashboard.views.release import ReleaseView
from quorumseal_addons.dashboard.views.row import ReleaseRow, row_of
from quorumseal_addons.dashboard.views.totals import add_up


class PackPages:
    """Returns names of files with their contents: first of each release, then of the rest."""

    def __init__(self, state: LogState, history: LogHistory) -> None:
        self._state, self._history = state, history
        self._frame = PageLayout(
            organisation=state.root.organisation,
            is_demo=is_demo(state.policy),
            at=state.witness_state.at,
            size=None,
            shows_quotes=True,
        )
        self._rows: dict[str, ReleaseRow] = {}

    def draw_release(self, record: ReleaseRecord) -> tuple[str, bytes]:
        view, row = ReleaseView(record), row_of(record)
        self._rows[view.name] = row
        return self._frame.address_of(row), render("release", self._frame, page=view, passkeys={})

    def find_row(self, release: str) -> ReleaseRow | None:
        """Of ``PRODUCT@VERSION``, if its page was drawn."""
        return self._rows.get(release)

    def draw_rest(
        self,
        period: str,
        verdict: tuple[Severity, str],
        notes: Mapping[str, Sequence[AuditNote]],
        *,
        gaps: Sequence[str],
        limits: Sequence[str],
    ) -> Iterator[tuple[str, bytes]]:
        frame, rows = self._frame, sorted(self._rows.values(), key=lambda row: row.at, reverse=True)
        pages: dict[str, dict[str, object]] = {
            "audit": {"period": period, "verdict": verdict, "notes": notes, "gaps": gaps, "limits": limits},
            "releases": {"period": period[0].upper() + period[1:], "rows": rows, "totals": add_up(rows)},
            "people": {"page": OrganizationView(self._state, self._history)},
        }
        for name, values in pages.items():
            yield frame.address(name), render(name, frame, **values)
        yield "pages.css", (STATIC / "pages.css").read_bytes()
