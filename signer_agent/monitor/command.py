# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal monitor``, which runs one check and prints the result."""

import os
import re
import sys
from argparse import ArgumentParser
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path
from typing import Final

from quorumseal.cli.options import AgentOptions, add_home_option, home_option
from quorumseal.cli.prompts import YesOption, add_yes_option, can_ask, is_confirmed
from quorumseal.errors import ExitCode, FormatError, UserFacingError
from quorumseal.frozen import plain
from quorumseal.kernel.statements import Approval
from quorumseal.oci.reference import read_reference
from quorumseal.record.severity import Severity
from quorumseal.statements.policy_settings import LOCATION
from quorumseal.statements.shipped_list import MAX_SHIPPED_BYTES, Label, read_shipped, write_shipped
from quorumseal.system.files import read_bytes, replace_file
from quorumseal.terminal.csv_output import Cell, csv_line
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.context import open_agent_context
from signer_agent.monitor.advice import draw_finding
from signer_agent.monitor.check import Monitor, Report, open_monitor
from signer_agent.monitor.fetcher import Fetcher
from signer_agent.monitor.findings import Finding, Row, Status, subject_of
from signer_agent.monitor.items import KINDS, CannotTellError, Location
from signer_agent.monitor.ledger import Ledger
from signer_agent.monitor.readers import registry_url

ABOUT: Final = """\
Compare what registries serve with what was approved, and report the rest.
The monitor detects an unapproved publication. It does not prevent one.

With an agent, it checks the policy's targets against the log. Without an
agent, or with LOCATION or --shipped, it checks against a file that you create
with --accept. A location is one of these, quoted if it includes a URL:

  npm:NAME [URL]     oci:HOST/NAME
  pypi:NAME [URL]    git:URL

The exit code is 3 for a critical finding, and 7 for an incomplete check."""

MAX_SHOWN: Final = 20
_HELP: Final = "quorumseal monitor --help"
_DEFAULT_LIST: Final = "shipped.txt"
_COLUMNS: Final = (
    "location name fingerprint status reason served first_seen release request approved_at approvers late"
)


class Options(AgentOptions, YesOption):
    """The options of ``quorumseal monitor``."""

    locations: list[str]
    shipped: str | None
    token_file: list[str]
    accept: bool
    label: Label | None
    all: bool
    csv: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("locations", nargs="*", metavar="LOCATION", help="a location to check (--accept saves it)")
    add("--accept", action="store_true", help="add the unapproved items to shipped.txt")
    add("--label", type=Label, choices=Label, help="for --accept (default: kept alone, otherwise bad)")
    add("--shipped", metavar="FILE", help="check against this file, without an agent")
    add(
        "--token-file",
        action="append",
        default=[],
        metavar="HOST=FILE",
        help="read a host's token from a file",
    )
    add("--all", action="store_true", help="list every item and its approval")
    add("--csv", action="store_true", help="print that list as CSV")
    add_yes_option(parser)
    add_home_option(parser)
    parser.set_defaults(source=None, out=None)


def run(options: Options) -> int:
    # The presence of shipped.txt never selects the mode. Otherwise, a draft could replace the quorum's list.
    home = options.home or os.environ.get("QUORUMSEAL_HOME")
    has_agent = bool(home) or Path("~/.quorumseal").expanduser().exists()
    is_alone = bool(options.locations or options.shipped) or not has_agent
    if (is_alone and options.home) or options.csv + options.json + options.accept > 1:
        reason = "Use at most one of --csv, --json, and --accept, and no --home with LOCATION or --shipped"
        raise UserFacingError("usage.arguments", reason, "Remove the extra option.")
    path = options.shipped or _DEFAULT_LIST
    screen = Screen(sys.stderr if options.csv or options.json else sys.stdout)
    token_files = {host: Path(file) for host, _, file in (text.partition("=") for text in options.token_file)}
    if not all("=" in text for text in options.token_file):
        raise UserFacingError("usage.arguments", "--token-file needs HOST=FILE", "Add the name of the host.")
    own_options = "".join(f" --token-file {shell_quote(text)}" for text in options.token_file)
    if is_alone:
        monitor, report = _check_alone(path, options.locations, token_files)
        # A scheduled command must keep checking this file after its owner has joined an organization.
        own_options += f" --shipped {shell_quote(path)}"
    else:
        with open_agent_context(options) as context:
            report = (monitor := open_monitor(context, token_files)).check(context)
    again = f"quorumseal monitor{own_options}{home_option(options.typed)}"
    if options.accept:
        # An organization's own releases are approved, so anything else is an incident until somebody objects.
        label = options.label or (Label.KEPT if is_alone else Label.BAD)
        propose = f"quorumseal policy edit --shipped {shell_quote(path)}"
        next_step = (
            ("Wrote the file. Run this on a schedule:", again)
            if is_alone
            else ("Wrote the draft. An administrator proposes it with:", propose)
        )
        return _accept(report, path, label, screen, next_step, yes=options.yes)
    critical, unknown = report.having(Severity.CRITICAL), report.having(Severity.UNKNOWN)
    if options.csv:
        table = [_COLUMNS.split(), *(_cells(row).values() for row in report.rows)]
        sys.stdout.writelines(map(csv_line, table))
    if options.json:
        items = {"items": plain([_cells(row) for row in report.rows])} if options.all else {}
        result = {"done": not unknown, "locations": report.locations, "findings": plain(report.findings)}
        print_json({**result, **items})
    else:
        _draw(report, screen, monitor.ledger, show_all=options.all)
        if any(row.status is Status.UNAPPROVED for row in report.rows):
            named = "".join(f" {shell_quote(location)}" for location in options.locations)
            screen.line()
            screen.command("If these items are legitimate:", f"{again}{named} --accept --label kept")
            screen.command("To acknowledge them as an incident:", f"{again}{named} --accept --label bad")
    return ExitCode.REFUSED if critical else ExitCode.CANNOT_TELL if unknown else ExitCode.DONE


def _check_alone(path: str, added: Sequence[str], token_files: Mapping[str, Path]) -> tuple[Monitor, Report]:
    try:
        shipped = read_shipped(read_bytes(path, MAX_SHIPPED_BYTES)) if Path(path).exists() else {}
    except FormatError as error:
        reason = f"{shell_quote(path)} is invalid: {error.facts['detail']}"
        raise UserFacingError("usage.file", reason, "Correct it.") from None
    locations, prefixes = {*added, *(location for location, _, _ in shipped)}, []
    if not locations:
        reason = f"There is nothing to monitor, because {shell_quote(path)} is missing or empty"
        raise UserFacingError("usage.arguments", reason, "To see how to start:", command=_HELP)
    for location in map(Location.parse, locations):
        if location.kind not in KINDS or not re.fullmatch(LOCATION, location.text, re.ASCII):
            reason = (
                f"{shell_quote(location.text)} is not a location. A name and its URL need one pair of quotes"
            )
            raise UserFacingError("usage.arguments", reason, "To list the forms:", command=_HELP)
        # The user chose these addresses, so they may be on a private network.
        with suppress(CannotTellError, UserFacingError):
            if location.kind == "oci":
                prefixes.append(f"oci://{read_reference(location.name).host}")
            else:
                prefixes.append(registry_url(location))
    monitor = Monitor(Fetcher(prefixes, token_files), Ledger(Path(f"{path}.sqlite")))
    return monitor, monitor.check_alone(locations, shipped)


def _cells(row: Row) -> dict[str, Cell]:
    """Return one row of the auditor's table."""
    seen, item = row.seen, row.seen.item
    ceremony = row.release.ceremony if row.release else None
    served = "no" if not seen.is_served else "withdrawn" if item.is_withdrawn else "yes"
    cells: list[Cell] = [row.location.text, *item.key, row.status, row.reason, served, seen.since]
    if row.release and ceremony:
        decisions = (own.decision for own in ceremony.decisions)
        approvers = tuple(decision.signer for decision in decisions if isinstance(decision, Approval))
        approved_at = row.release.approved_at
        cells += [ceremony.release, ceremony.request.digest, approved_at, approvers, row.is_late]
    return dict(zip_longest(_COLUMNS.split(), cells))


def _draw(report: Report, screen: Screen, ledger: Ledger, *, show_all: bool) -> None:
    critical, unknown = report.having(Severity.CRITICAL), report.having(Severity.UNKNOWN)
    places = count_text(len(report.locations), "location")
    if critical:
        headline = f"The monitor has {count_text(len(critical), 'critical finding')} for {places}."
    elif unknown:
        headline = "Cannot tell whether everything was approved, because the check is incomplete."
    else:
        headline = f"Nothing unexpected is among the {count_text(len(report.rows), 'item')} at {places}."
    screen.say(Severity.CRITICAL if critical else Severity.UNKNOWN if unknown else Severity.FACT, headline)
    shown = ledger.load("shown")
    warnings = [warning for warning in report.having(Severity.WARNING) if warning.text not in shown]
    for findings in (critical, unknown, warnings, report.having(Severity.FACT)):
        _draw_findings(findings, screen, limit=len(findings) if show_all else MAX_SHOWN)
    ledger.save("shown", {warning.text: "" for warning in (warnings if show_all else warnings[:MAX_SHOWN])})
    for index, row in enumerate(report.rows if show_all else ()):
        if not index:
            screen.line()
        screen.add(_describe_row(row))


def _describe_row(row: Row) -> str:
    text = f"{subject_of(row)}: {row.status}"
    if row.release:
        text += f" {'late as' if row.is_late else 'as'} {row.release.ceremony.release}"
    if row.reason:
        text += f", {row.reason}"
    if not row.seen.is_served:
        return f"{text} (not served)"
    return f"{text} (withdrawn)" if row.seen.item.is_withdrawn else text


def _draw_findings(findings: Sequence[Finding], screen: Screen, *, limit: int) -> None:
    for finding in findings[:limit]:
        screen.line()
        draw_finding(finding, screen)
    if len(findings) > limit:
        screen.line()
        screen.line(f"Add --all to see the other {len(findings) - limit:,}.")


def _accept(
    report: Report, path: str, label: Label, screen: Screen, next_step: tuple[str, str], *, yes: bool
) -> int:
    """Add the unapproved items to the list. In an organization, the result is only a draft."""
    unknown, file = report.having(Severity.UNKNOWN), shell_quote(path)
    if report.shipped is None or (unknown and not report.having(Severity.CRITICAL)):
        screen.say(Severity.UNKNOWN, "Nothing was written, because the check is incomplete.")
        _draw_findings(unknown, screen, limit=MAX_SHOWN)
        return ExitCode.CANNOT_TELL
    shipped = dict(report.shipped)
    new = [row for row in report.rows if row.status is Status.UNAPPROVED]
    screen.say(Severity.FACT, f"{file} needs {count_text(len(new), 'new line')}.")
    for row in new:
        shipped[(row.location.text, *row.seen.item.key)] = label
        screen.item(f"{label:4}", subject_of(row) + ("" if row.seen.is_served else " (not served)"))
    _draw_findings(unknown, screen, limit=MAX_SHOWN)
    if new:
        screen.line()
        screen.line('"kept" allows an item to be served, and "bad" marks an incident. Use --label to choose.')
        if not (yes or can_ask()):
            reason = "Cannot ask for confirmation without a terminal. Nothing was written"
            raise UserFacingError("usage.no_terminal", reason, "Run the command in a terminal, or add --yes.")
        if not (yes or is_confirmed(f"write {file}")):
            advice = "To write the file, run the command again."
            raise UserFacingError("prompt.declined", "Canceled. Nothing was written", advice)
        replace_file(path, write_shipped(shipped))
        screen.command(*next_step)
    return ExitCode.CANNOT_TELL if unknown else ExitCode.DONE
