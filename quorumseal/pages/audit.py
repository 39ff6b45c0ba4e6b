# SPDX-License-Identifier: Apache-2.0
"""Prepares the lists of exceptions and policy changes on the audit page and the organization's page."""

from collections.abc import Mapping
from datetime import datetime

from quorumseal.audit.rows import AuditRow
from quorumseal.frozen import Frozen
from quorumseal.pages.release_list import ReleaseRow
from quorumseal.record.severity import Severity


class AuditNote(Frozen):
    """One entry in a list of exceptions or policy changes.

    Quorumseal generates ``message`` and ``details``. ``wrote`` contains untrusted text from a signer.
    """

    at: datetime
    severity: Severity
    message: str
    details: tuple[str, ...] = ()
    wrote: tuple[str, ...] = ()
    release: ReleaseRow | None = None

    @classmethod
    def of(cls, row: AuditRow, releases: Mapping[str, ReleaseRow]) -> "AuditNote":
        """Convert the result of a query. The note links to its release if that is one of ``releases``."""
        return cls(
            at=row.at,
            severity=row.severity,
            message=row.message,
            details=row.details,
            wrote=row.wrote,
            release=releases.get(str(row.cells.get("release", ""))),
        )
