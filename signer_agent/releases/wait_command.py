# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal wait``, which blocks until all requests for a release have been decided."""

import sys
import time
from argparse import ArgumentParser, ArgumentTypeError
from contextlib import suppress
from math import inf
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import ExitCode, QuorumsealError, exit_code_of
from quorumseal.frozen import plain
from quorumseal.record.release_record import ReleaseRecord, ReleaseState
from quorumseal.terminal.record_screen import draw_next_steps, draw_verdict
from quorumseal.terminal.screen import print_json
from signer_agent.releases.command_context import STATE_CODES, CommandContext
from signer_agent.releases.release_argument import ReleaseArgument, ReleaseId, add_release_argument
from signer_agent.startup import open_agent

ABOUT: Final = """\
Wait until all open requests for a release have been decided. If you are a
witness, your agent cosigns the log while it waits, so that an
approved release becomes valid.

Exit codes:
  0  The release is approved, and its bundle is ready.
  3  The request was rejected, canceled, or interrupted by a policy change, or
     it expired.
  4  The release is revoked or on hold, or its break-glass approval expired.
  5  The request is still waiting.
  6  The release has only a break-glass approval, and its bundle is ready.
  7  The status cannot be determined right now."""

_MAX_RPC_SECONDS: Final = 30.0
_PAUSE_SECONDS: Final = 0.2
"""The delay between polls, which prevents a busy loop if the coordinator responds or fails immediately."""
_TRANSIENT_ERRORS: Final = ("coordinator.", "log.behind", "log.restored")


class Options(AgentOptions, ReleaseArgument):
    """The options of ``quorumseal wait``."""

    timeout: float


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument(
        "--timeout", type=_read_seconds, default=inf, metavar="S", help="stop waiting after S seconds"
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
        draw_next_steps(context.screen, record, context.viewer)
    if record.verdict.state is ReleaseState.APPROVED:
        return ExitCode.PROVISIONAL if record.verdict.break_glass else ExitCode.DONE
    return exit_code_of(STATE_CODES[record.verdict.state])


def _wait(context: CommandContext, release: ReleaseId, end: float) -> ReleaseRecord:
    """Poll the coordinator until the release is decided or the time ``end`` is reached.

    The result is always based on a fresh response, because a release that is valid in the local copy of the
    log may have been revoked since the last synchronization.
    """
    seconds, has_shown_status = 0.0, False
    while True:
        try:
            context.agent.sync(wait_seconds=seconds)
        except QuorumsealError as error:
            if not error.code.startswith(_TRANSIENT_ERRORS) or time.monotonic() >= end:
                raise
            context.agent.warn("The coordinator did not return a usable response. Still waiting.")
            seconds = 0
        else:
            record = context.record(release)
            has_open_request = any(request.is_open for request in record.requests)
            is_open = record.verdict.state is ReleaseState.NEEDS_WITNESS or has_open_request
            if not is_open or time.monotonic() >= end:
                return record
            if not has_shown_status and not context.as_json and sys.stdout.isatty():
                draw_verdict(context.screen, record, context.viewer)
            seconds, has_shown_status = min(_MAX_RPC_SECONDS, end - time.monotonic()), True
        time.sleep(_PAUSE_SECONDS)


def _read_seconds(text: str) -> float:
    with suppress(ValueError):
        if (seconds := float(text)) >= 0:
            return seconds
    raise ArgumentTypeError("expected a number of seconds")
