# SPDX-License-Identifier: Apache-2.0
"""``quorumseal wait``."""

import sys
import time
from argparse import ArgumentParser, ArgumentTypeError
from contextlib import suppress
from math import inf
from typing import Final

from quorumseal.cli.options import AgentOptions
from quorumseal.errors import ExitCode, QuorumsealError, exit_code_of
from quorumseal.frozen import plain
from quorumseal.record.record import ReleaseRecord, ReleaseState
from quorumseal.terminal.record_screen import draw_next, draw_verdict
from quorumseal.terminal.screen import print_json
from signer_agent.agent import add_agent_options, open_agent
from signer_agent.releases.command_context import STATE_CODES, CommandContext
from signer_agent.releases.release_argument import ReleaseArgument, ReleaseId, add_release_argument

ABOUT: Final = """\
Wait until all that is asked about a release is decided. Meanwhile your agent
is a witness, so that an approved release is published.

Exit codes: 0 published, 3 rejected, cancelled, expired or interrupted by a
policy change, 4 revoked, held or lapsed, 5 still waiting, 6 published by
break-glass, 7 cannot tell now."""

_MAX_CALL_SECONDS: Final = 30.0
_PAUSE_SECONDS: Final = 0.2
"""So that a coordinator that answers at once, or refuses at once, keeps no processor busy."""
_PASSING: Final = ("coordinator.", "log.behind", "log.restored")


class Options(AgentOptions, ReleaseArgument):
    """The options of ``quorumseal wait``."""

    timeout: float


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument(
        "--timeout", type=_read_seconds, default=inf, metavar="S", help="give up after S seconds"
    )
    add_agent_options(parser)


def run(options: Options) -> int:
    with open_agent(options, waits_seconds=options.timeout) as agent:
        context = CommandContext(agent, options)
        record = _wait(context, options.release, time.monotonic() + options.timeout)
    if context.as_json:
        print_json({"record": plain(record)})
    else:
        draw_verdict(context.screen, record, context.viewer)
        draw_next(context.screen, record, context.viewer)
    if record.verdict.state is ReleaseState.PUBLISHED:
        return ExitCode.PROVISIONAL if record.verdict.break_glass else ExitCode.DONE
    return exit_code_of(STATE_CODES[record.verdict.state])


def _wait(context: CommandContext, release: ReleaseId, end: float) -> ReleaseRecord:
    """Only a fresh answer ends it: the replica's "published" may have been revoked since."""
    seconds, has_told = 0.0, False
    while True:
        try:
            context.agent.sync(wait_seconds=seconds)
        except QuorumsealError as error:
            if not error.code.startswith(_PASSING) or time.monotonic() >= end:
                raise
            context.agent.warn("The coordinator gives no usable answer. This goes on waiting.")
            seconds = 0
        else:
            record = context.record(release)
            is_open = record.verdict.state is ReleaseState.APPROVED or any(
                request.is_open for request in record.requests
            )
            if not is_open or time.monotonic() >= end:
                return record
            if not has_told and not context.as_json and sys.stdout.isatty():
                draw_verdict(context.screen, record, context.viewer)
            seconds, has_told = min(_MAX_CALL_SECONDS, end - time.monotonic()), True
        time.sleep(_PAUSE_SECONDS)


def _read_seconds(text: str) -> float:
    with suppress(ValueError):
        if (seconds := float(text)) >= 0:
            return seconds
    raise ArgumentTypeError("write a number of seconds")
