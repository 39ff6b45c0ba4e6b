# SPDX-License-Identifier: Apache-2.0
"""Renders the dashboard as static files for an audit pack.

The files contain no scripts and do not depend on the current time, so an auditor can regenerate them from
the log and compare them byte for byte.
"""

from collections.abc import Iterator, Mapping, Sequence

from quorumseal.pages.audit_exceptions import AuditNote as AuditNote
from quorumseal.pages.organization import OrganizationView
from quorumseal.pages.release import ReleaseView
from quorumseal.pages.release_list import ReleaseRow, add_up, row_of
from quorumseal.pages.rendering import STATIC, PageLayout, render
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.policy_settings import is_demo


class PackPages:
    """Renders an audit pack's pages. Call ``draw_release`` for each release, and then ``draw_rest``."""

    def __init__(self, state: LogState, history: LogHistory) -> None:
        self._state, self._history = state, history
        self._frame = PageLayout(
            organization=state.root.organization,
            is_demo=is_demo(state.policy),
            at=state.witness_state.at,
            size=None,
            shows_quotes=True,
        )
        self._rows: dict[str, ReleaseRow] = {}

    def draw_release(self, record: ReleaseRecord) -> tuple[str, bytes]:
        """Return the file name and the content of a release's page."""
        view, row = ReleaseView(record), row_of(record)
        self._rows[view.name] = row
        return self._frame.address_of(row), render("release", self._frame, page=view)

    def find_row(self, release: str) -> ReleaseRow | None:
        """Return the list row for ``PRODUCT@VERSION``, or None if that release's page was not rendered."""
        return self._rows.get(release)

    def draw_rest(
        self,
        period: str,
        verdict: tuple[Severity, str],
        notes: Mapping[str, Sequence[AuditNote]],
        *,
        changes: Sequence[AuditNote],
        gaps: Sequence[str],
        limits: Sequence[str],
    ) -> Iterator[tuple[str, bytes]]:
        """Yield the file names and contents of the audit, releases, and people pages, and the stylesheet.

        Args:
            period: A description of the audited period.
            verdict: The severity and the one-line summary of the audit's result.
            notes: The exceptions that the audit found, by heading.
            changes: The routine changes to the policy.
            gaps: Descriptions of what this audit could not check.
            limits: Descriptions of what no audit of a log can show.
        """
        frame, rows = self._frame, sorted(self._rows.values(), key=lambda row: row.at, reverse=True)
        pages: dict[str, dict[str, object]] = {
            "audit": {
                "period": period,
                "verdict": verdict,
                "notes": notes,
                "changes": changes,
                "gaps": gaps,
                "limits": limits,
            },
            "releases": {"period": period[0].upper() + period[1:], "rows": rows, "totals": add_up(rows)},
            "people": {"page": OrganizationView(self._state, self._history)},
        }
        for name, values in pages.items():
            yield frame.address(name), render(name, frame, **values)
        yield "dashboard.css", (STATIC / "dashboard.css").read_bytes()
