# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal show``, which shows a release's status, findings, timeline, and approvals."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import ExitCode
from quorumseal.frozen import plain
from quorumseal.messages.duties import list_remarks
from quorumseal.replay.vetoes import list_vetoes
from quorumseal.terminal.record_screen import draw_record
from quorumseal.terminal.screen import print_json
from signer_agent.releases.command_context import open_context
from signer_agent.releases.confirmations import examine_stops, stops_of
from signer_agent.releases.release_argument import ReleaseArgument, add_release_argument
from signer_agent.releases.stop_reminder import remind_of_stops

ABOUT: Final = """\
Show a release's status, its timeline, and its missing approvals. If the
coordinator is unreachable, this uses your local copy of the log.

  quorumseal show widget@1.0"""


class Options(AgentOptions, ReleaseArgument):
    """The options of ``quorumseal show``."""

    explain: bool


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument("--explain", action="store_true", help="also show digests and the full timeline")
    add_agent_options(parser)


def run(options: Options) -> int:
    with open_context(options, needs_coordinator=False) as context:
        record = context.record(options.release)
        stops = stops_of(context.agent, (request.digest for request in record.requests))
        stops += [veto.stored for veto in list_vetoes(context.agent.history, *options.release)]

        if context.as_json:
            report = examine_stops(context.agent, stops)
            holders = [holder for step in record.next_steps for holder in step.holders]
            answer = {
                "record": plain(record),
                "current": context.agent.is_current,
                "awaited_holders": plain(holders),
            }
            print_json({**answer, **report.to_json(ExitCode.DONE)})
        else:
            remarks = list_remarks(record)
            if reminder := remind_of_stops(context.agent, stops):
                remarks.append(reminder)
            draw_record(context.screen, record, context.viewer, remarks=remarks, explain=options.explain)
    return ExitCode.DONE
