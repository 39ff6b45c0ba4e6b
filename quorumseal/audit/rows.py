# SPDX-License-Identifier: Apache-2.0
"""The result rows of audit queries, and their conversion to CSV and JSON."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime

from quorumseal.frozen import Frozen, Plain, plain
from quorumseal.record.key_kinds import KeyKind, group_by_key_kind
from quorumseal.record.severity import Severity
from quorumseal.terminal.csv_output import Cell, csv_line


class AuditRow(Frozen, kw_only=True):
    """One result of a query, with a sentence for people and cells for CSV and JSON output.

    Quorumseal generates ``message`` and ``details``. ``wrote`` and ``cells`` can contain untrusted text.
    A row is critical only if it reports a violation or unfinished work.
    """

    at: datetime
    severity: Severity = Severity.FACT
    message: str
    details: tuple[str, ...] = ()
    wrote: tuple[str, ...] = ()
    """Texts that signers wrote. Each is quoted separately, so that a long text cannot hide the next one."""
    cells: Mapping[str, Cell]
    counts_as: tuple[str, str] | None = None
    """The singular and plural for this exception in the overview, if its query's nouns say too little."""

    @property
    def is_exception(self) -> bool:
        """Whether ``audit check`` reports this row, as either an exception or a rule violation."""
        return self.severity in (Severity.CRITICAL, Severity.WARNING)

    def items(self, column: str) -> tuple[str, ...]:
        """Return the items of a cell that contains a list."""
        cell = self.cells[column]
        return cell if isinstance(cell, tuple) else ()

    def to_json(self) -> Plain:
        return plain({"at": self.at, "severity": self.severity, "message": self.message, **self.cells})


def exceptions_in(rows: Iterable[AuditRow]) -> tuple[AuditRow, ...]:
    """Return the rows that are exceptions or rule violations, with the most severe rows first."""
    exceptions = [row for row in rows if row.is_exception]
    return tuple(sorted(exceptions, key=lambda row: row.severity.rank))


def texts(text: str | None, ticket: str | None = None) -> tuple[str, ...]:
    """Return a signer's text and ticket reference for quoting, omitting whichever is absent."""
    quotes = []
    if text:
        quotes.append(text)
    if ticket:
        quotes.append(f"Ticket: {ticket}")
    return tuple(quotes)


def key_kinds_text(approvers: Iterable[tuple[str, KeyKind]]) -> tuple[str, ...]:
    """Return one phrase for each kind of key, such as ``alice, bob: security key, touched``."""
    return tuple(f"{names}: {kind}" for kind, names in group_by_key_kind(approvers))


def write_csv(columns: Sequence[str], rows: Iterable[AuditRow]) -> Iterator[str]:
    """Yield a CSV header line and then one line for each row, in RFC 4180 format."""
    yield csv_line(["at", *columns, "message"])
    for row in rows:
        yield csv_line([row.at, *(row.cells[column] for column in columns), row.message])
