# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal audit query``, which prints one report from the verified log."""

import sys
from argparse import ArgumentParser
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final

from auditor.log_source import LogSource, SourceOptions, add_source_options, open_audit
from auditor.log_verification.context import AuditContext
from auditor.pack import SizeOption, add_size_option
from auditor.queries.catalog import QUERIES, SAMPLE, SIGNED
from auditor.queries.people_report import list_signed
from auditor.queries.releases_report import draw_sample
from auditor.queries.summary import coverage_json, find_gaps
from auditor.screens import draw_coverage, draw_rows
from quorumseal.audit.rows import AuditRow, write_csv
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json

_QUERIES: Final = {name: query for name, (query, _) in QUERIES.items()} | {
    "signed": SIGNED,
    "sample": SAMPLE,
}
_ARGUMENT_NAMES: Final = {"signed": "NAME", "sample": "SEED"}

ABOUT: Final = "Verify the log, and then run one of these queries:\n\n" + "\n".join(
    f"  {name + ' ' + _ARGUMENT_NAMES.get(name, ''):16}{query.description}"
    for name, query in _QUERIES.items()
)


class Options(SourceOptions, SizeOption):
    """The options of ``quorumseal audit query``."""

    query: str
    argument: str | None
    csv: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("query", choices=_QUERIES, metavar="QUERY", help="one of the queries listed above")
    parser.add_argument("argument", nargs="?", metavar="VALUE", help="a signer, key fingerprint, or seed")
    parser.add_argument("--csv", action="store_true", help="print the results as CSV")
    add_size_option(parser)
    add_source_options(parser, as_option=True)


def run(options: Options) -> int:
    name, argument, source = options.query, options.argument, LogSource.of(options)
    if (argument is None) == (name in _ARGUMENT_NAMES):
        problem = f"requires a {_ARGUMENT_NAMES[name]}" if argument is None else "does not take an argument"
        reason, command = f"audit query {name} {problem}", "quorumseal audit query --help"
        raise UserFacingError("usage.arguments", reason, "To list the queries:", command=command)
    if options.csv and options.json:
        raise UserFacingError("usage.arguments", "--csv and --json cannot be combined", "Remove one of them.")
    query = _QUERIES[name]
    with open_audit(source, options) as audit:
        rows = _run_query(audit, name, argument or "", options.size)
        if options.json:
            listed = [row.to_json() for row in rows]
            print_json({"query": name, **coverage_json(audit), "count": len(listed), "rows": listed})
        elif options.csv:
            sys.stdout.writelines(write_csv(query.columns.split(), rows))
            draw_coverage(Screen(sys.stderr), audit, at=datetime.now(UTC))
        else:
            _draw(Screen(sys.stdout), list(rows), name, audit, source)
    return ExitCode.CANNOT_TELL if find_gaps(audit) else ExitCode.DONE


def _run_query(audit: AuditContext, name: str, argument: str, size: int) -> Iterator[AuditRow]:
    if name == "signed":
        return list_signed(audit, argument)
    if name == "sample":
        return draw_sample(audit, argument, size)
    audit.fetch_texts()
    return QUERIES[name][1](audit)


def _draw(screen: Screen, rows: list[AuditRow], name: str, audit: AuditContext, source: LogSource) -> None:
    query = _QUERIES[name]
    answer = f"{count_text(len(rows), query.noun, query.plural)} {audit.period_text}"
    exceptions = sum(row.is_exception for row in rows) if query.heading else 0
    answer += f"; {count_text(exceptions, 'exception')}" if 0 < exceptions < len(rows) else ""
    uncertain = sum(row.severity is Severity.UNKNOWN for row in rows) if query.heading else 0
    answer += f"; {uncertain:,} uncertain" if uncertain else ""
    screen.say(Severity.WARNING if exceptions else Severity.UNKNOWN if uncertain else Severity.FACT, answer)
    if rows:
        screen.line()
    draw_rows(screen, rows)
    draw_coverage(screen, audit, at=datetime.now(UTC))
    screen.line()
    screen.command("To check for rule violations and exceptions:", source.command("audit check"))
