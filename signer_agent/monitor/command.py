# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal monitor``, which runs one check and prints the result."""

import sys
from argparse import ArgumentParser
from collections.abc import Sequence
from typing import Final

from quorumseal.cli.options import AgentOptions, add_home_option
from quorumseal.cli.prompts import YesOption, add_yes_option, is_confirmed
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import plain
from quorumseal.kernel.statements import Approval
from quorumseal.record.severity import Severity
from quorumseal.statements.shipped_list import Label, write_shipped
from quorumseal.system.files import replace_file
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json
from signer_agent.context import open_agent_context
from signer_agent.home.home import AgentHome
from signer_agent.monitor.advice import draw_finding
from signer_agent.monitor.check import Report, open_monitor
from signer_agent.monitor.findings import Finding, Row, Status, subject_of

ABOUT: Final = """\
Compare what the policy's targets serve with the approvals in the log, and
report the rest. The monitor detects an unapproved publication. It does not
prevent one. With --json, it also lists every item and its approval.

The exit code is 3 for a critical finding, and 7 for an incomplete check."""

MAX_SHOWN: Final = 20
_DRAFT: Final = "shipped.txt"


class Options(AgentOptions, YesOption):
    """The options of ``quorumseal monitor``."""

    accept: bool
    label: Label


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--accept", action="store_true", help=f"draft a {_DRAFT} that adds the unapproved items")
    add("--label", type=Label, choices=Label, default=Label.BAD, help="for --accept: kept or bad (default)")
    add_yes_option(parser)
    add_home_option(parser)
    parser.set_defaults(source=None, out=None)


def run(options: Options) -> int:
    if options.json and options.accept:
        raise UserFacingError("usage.arguments", "--accept has no JSON output", "Omit --json.")

    with open_agent_context(options) as context:
        report = open_monitor(context).check(context)

    screen = Screen(sys.stdout)
    if options.accept:
        return _accept(report, options.label, screen, yes=options.yes)

    unknown = report.having(Severity.UNKNOWN)
    if options.json:
        findings = plain(report.findings)
        items = plain([_item_fields(row) for row in report.rows])
        print_json({"done": not unknown, "locations": report.locations, "findings": findings, "items": items})
    else:
        _draw(report, screen)
        if any(row.status is Status.UNAPPROVED for row in report.rows):
            accept = f"quorumseal monitor{AgentHome.find(options.home).option} --accept"
            screen.line()
            screen.command("To acknowledge an incident:", f"{accept} --label bad")
            screen.command("If these items are legitimate:", f"{accept} --label kept")

    if report.having(Severity.CRITICAL):
        return ExitCode.REFUSED
    if unknown:
        return ExitCode.CANNOT_TELL
    return ExitCode.DONE


def _item_fields(row: Row) -> dict[str, object]:
    """Describe an item and its approval for ``--json``."""
    item = row.item
    fields: dict[str, object] = {
        "location": row.location.text,
        "name": item.name,
        "fingerprint": item.fingerprint,
        "status": row.status,
        "reason": row.reason,
        "withdrawn": item.is_withdrawn,
    }
    if row.release is None:
        return fields | dict.fromkeys(("release", "request", "approved_at", "approvers"))

    ceremony = row.release.ceremony
    decisions = (signed.decision for signed in ceremony.decisions)
    return fields | {
        "release": ceremony.release,
        "request": ceremony.request.digest,
        "approved_at": row.release.approved_at,
        "approvers": tuple(decision.signer for decision in decisions if isinstance(decision, Approval)),
    }


def _draw(report: Report, screen: Screen) -> None:
    critical = report.having(Severity.CRITICAL)
    places = count_text(len(report.locations), "location")
    if critical:
        headline = f"The monitor has {count_text(len(critical), 'critical finding')} for {places}."
        screen.say(Severity.CRITICAL, headline)
    elif report.having(Severity.UNKNOWN):
        headline = "Cannot tell whether everything was approved, because the check is incomplete."
        screen.say(Severity.UNKNOWN, headline)
    else:
        headline = f"Nothing unexpected is among the {count_text(len(report.rows), 'item')} at {places}."
        screen.say(Severity.FACT, headline)

    for severity in (Severity.CRITICAL, Severity.UNKNOWN, Severity.FACT):
        _draw_findings(report.having(severity), screen)


def _draw_findings(findings: Sequence[Finding], screen: Screen) -> None:
    for finding in findings[:MAX_SHOWN]:
        screen.line()
        draw_finding(finding, screen)
    if len(findings) > MAX_SHOWN:
        screen.line()
        screen.line(f'To see the other {len(findings) - MAX_SHOWN:,}, run "quorumseal monitor --json".')


def _accept(report: Report, label: Label, screen: Screen, *, yes: bool) -> int:
    """Draft a list that adds the unapproved items. It has no effect until the administrators sign it."""
    unknown = report.having(Severity.UNKNOWN)
    is_inconclusive = bool(unknown) and not report.having(Severity.CRITICAL)
    if report.shipped is None or is_inconclusive:
        screen.say(Severity.UNKNOWN, "Nothing was written, because the check is incomplete.")
        _draw_findings(unknown, screen)
        return ExitCode.CANNOT_TELL

    shipped = dict(report.shipped)
    unapproved = [row for row in report.rows if row.status is Status.UNAPPROVED]
    screen.say(Severity.FACT, f"{_DRAFT} needs {count_text(len(unapproved), 'new line')}.")
    for row in unapproved:
        shipped[(row.location.text, *row.item.key)] = label
        note = " (removed)" if row.item.is_removed else ""
        screen.item(f"{label:4}", subject_of(row) + note)
    _draw_findings(unknown, screen)

    if unapproved:
        screen.line()
        screen.line('"kept" allows an item to be served, and "bad" marks an incident. Use --label to choose.')
        if not (yes or is_confirmed(f"write {_DRAFT}")):
            advice = "To write the file, run the command again."
            raise UserFacingError("prompt.declined", "Canceled. Nothing was written", advice)

        replace_file(_DRAFT, write_shipped(shipped))
        propose = f"quorumseal policy edit --shipped {_DRAFT}"
        screen.command("Wrote the draft. An administrator proposes it with:", propose)

    return ExitCode.CANNOT_TELL if unknown else ExitCode.DONE
