# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal audit query``, which prints one report from the verified log."""

import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from typing import Final

from auditor.log_source import LogSource, SourceOptions, add_source_options, open_audit
from auditor.log_verification.context import AuditContext
from auditor.queries.catalog import QUERIES
from auditor.queries.summary import coverage_json, exit_code_for_gaps
from auditor.screens import draw_coverage, draw_gaps, draw_rows
from quorumseal.audit.catalog import AuditQuery
from quorumseal.audit.rows import AuditRow, write_csv
from quorumseal.errors import UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json

ABOUT: Final = "Verify the log, and then run one of these queries:\n\n" + "\n".join(
    f"  {name:16}{query.description}" for name, (query, _) in QUERIES.items()
)


class Options(SourceOptions):
    """The options of ``quorumseal audit query``."""

    query: str
    csv: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("query", choices=QUERIES, metavar="QUERY", help="one of the queries listed above")
    parser.add_argument("--csv", action="store_true", help="print the results as CSV")
    add_source_options(parser, as_option=True)


def run(options: Options) -> int:
    name = options.query
    source = LogSource.of(options)
    if options.csv and options.json:
        raise UserFacingError("usage.arguments", "--csv and --json cannot be combined", "Remove one of them.")

    query, run_query = QUERIES[name]
    with open_audit(source, options) as audit:
        audit.fetch_texts()
        rows = run_query(audit)

        if options.json:
            json_rows = [row.to_json() for row in rows]
            print_json({"query": name, **coverage_json(audit), "count": len(json_rows), "rows": json_rows})
        elif options.csv:
            sys.stdout.writelines(write_csv(query.columns.split(), rows))
            screen = Screen(sys.stderr)
            screen.say(Severity.FACT, f"The table lists the {query.plural} {_scope_text(query, audit)}.")
            draw_coverage(screen, audit, at=datetime.now(UTC))
            draw_gaps(screen, audit)
        else:
            _draw(Screen(sys.stdout), list(rows), query, audit, source)
        return exit_code_for_gaps(audit)


def _scope_text(query: AuditQuery, audit: AuditContext) -> str:
    violations_query, _ = QUERIES["violations"]
    return "in the whole log" if query is violations_query else audit.period_text


def _draw(
    screen: Screen, rows: list[AuditRow], query: AuditQuery, audit: AuditContext, source: LogSource
) -> None:
    exceptions = 0
    uncertain = 0
    if query.heading:  # Only the queries that `audit check` runs have exceptions.
        exceptions = sum(row.is_exception for row in rows)
        uncertain = sum(row.severity is Severity.UNKNOWN for row in rows)

    answer = f"{count_text(len(rows), query.noun, query.plural)} {_scope_text(query, audit)}"
    if 0 < exceptions < len(rows):
        answer += f"; {count_text(exceptions, 'exception')}"
    if uncertain:
        answer += f"; {uncertain:,} uncertain"

    if exceptions:
        severity = Severity.WARNING
    elif uncertain:
        severity = Severity.UNKNOWN
    else:
        severity = Severity.FACT

    screen.say(severity, answer)
    if rows:
        screen.line()
    draw_rows(screen, rows)
    if query is QUERIES["signed-files"][0]:
        screen.line()
        screen.say(Severity.FACT, "Publishers report these files, so a missing row proves nothing.")
        screen.say(Severity.FACT, "To see their hashes and release keys, add --csv.")
    draw_coverage(screen, audit, at=datetime.now(UTC))
    draw_gaps(screen, audit)
    screen.line()
    screen.command("To check for rule violations and exceptions:", source.command("audit check"))
