# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal wait``, which blocks until all requests for a release have been decided."""

import sys
import time
from argparse import ArgumentParser
from collections.abc import Mapping
from datetime import timedelta
from math import inf
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, exit_code_of
from quorumseal.frozen import plain, replace
from quorumseal.messages.duties import list_remarks
from quorumseal.record.release_record import ReleaseRecord, ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.statements.notes import Objection
from quorumseal.terminal.record_screen import draw_next_steps, draw_verdict
from quorumseal.terminal.screen import print_json
from signer_agent.agent import Agent
from signer_agent.releases.command_context import STATE_CODES, CommandContext, add_duration_option
from signer_agent.releases.confirmations import examine_stops, find_overtaken_veto, newest_stops
from signer_agent.releases.release_argument import ReleaseId, add_release_argument
from signer_agent.releases.withheld_requests import check_nothing_opposed_is_withheld
from signer_agent.replica.errors import explain, withheld_error
from signer_agent.replica.own_stops import OwnStop, find_effect, find_own_stop, forget_command, list_own_stops
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.startup import open_agent

ABOUT: Final = """\
Wait until all open requests for a release have been decided. If you are a
witness, your agent cosigns the log while it waits, so that an
approved release becomes valid. The wait also ends as soon as a break-glass
release is valid.

With --confirmed, wait instead until every rejection, hold, revocation, and
policy (every stop) in the current log is confirmed, so that the coordinator
can no longer ignore it. The exit code is then 0, or 5 after the timeout. It is
3 if one of your own stops has not taken effect, or came too late.

Exit codes for a release:
  0  The release is approved, and its bundle is ready.
  3  The request was rejected, canceled, or interrupted by a policy change, or
     it expired. Or the release was vetoed after its approval.
  4  The release is revoked or on hold, or its break-glass approval expired.
  5  The request is still waiting.
  6  The release has only a break-glass approval, and its bundle is ready.
  7  The status cannot be determined right now."""

_MAX_RPC_SECONDS: Final = 30.0
_MAX_RECEIPT_SECONDS: Final = 1.0
"""The longest poll with --confirmed. A signing host's receipt does not end a poll of the log."""
_PAUSE_SECONDS: Final = 0.2
"""The delay between polls, which prevents a busy loop if the coordinator responds or fails immediately."""
_TRANSIENT_ERRORS: Final = ("coordinator.", "log.behind", "log.restored")


class Options(AgentOptions):
    """The options of ``quorumseal wait``."""

    release: ReleaseId | None
    confirmed: bool
    timeout: timedelta | None


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser, optional=True)
    parser.add_argument("--confirmed", action="store_true", help="wait until every stop is confirmed")
    add_duration_option(parser, "--timeout", "stop waiting after this time")
    add_agent_options(parser)


def run(options: Options) -> int:
    if options.confirmed == (options.release is not None):
        next_step = "Give either a release, such as widget@1.0, or --confirmed."
        raise UserFacingError("usage.arguments", "It is not clear what to wait for", next_step)

    max_seconds = inf if options.timeout is None else options.timeout.total_seconds()
    with open_agent(options, waits_seconds=max_seconds) as agent:
        context = CommandContext(agent, options)
        end = time.monotonic() + max_seconds
        if options.release is None:
            return _wait_until_confirmed(context, end)
        record = _wait_until_decided(context, options.release, end)
    if context.as_json:
        print_json({"record": plain(record)})
    else:
        draw_verdict(context.screen, record, context.viewer, list_remarks(record))
        draw_next_steps(context.screen, record, context.viewer)
    if record.late_vetoers:
        return ExitCode.REFUSED
    if record.verdict.state is ReleaseState.APPROVED:
        return ExitCode.PROVISIONAL if record.verdict.break_glass else ExitCode.DONE
    return exit_code_of(STATE_CODES[record.verdict.state])


def _wait_until_decided(context: CommandContext, release: ReleaseId, end: float) -> ReleaseRecord:
    seconds = 0.0
    while True:
        _sync(context, end, seconds)
        record = context.record(release)
        # A ratification can take days, and the emergency release is valid in the meantime.
        has_open_request = any(
            not (own.ratifies and record.verdict.ratify_by) for own in record.open_requests
        )
        is_open = record.verdict.state is ReleaseState.NEEDS_WITNESS or has_open_request
        if not is_open or time.monotonic() >= end:
            return record
        if not seconds and not context.as_json and sys.stdout.isatty():
            draw_verdict(context.screen, record, context.viewer, list_remarks(record))
        seconds = _MAX_RPC_SECONDS


def _wait_until_confirmed(context: CommandContext, end: float) -> int:
    agent = context.agent
    seconds = 0.0
    while True:
        _sync(context, end, seconds)
        _check_outbox(agent)
        own = list_own_stops(agent.home, agent.history)
        seconds_left = end - time.monotonic()
        proposed = (proposal.policy.digest for proposal in open_proposals(agent.pending_if_possible(), agent))
        requested = (
            digest
            for digest, ceremony in agent.state.open_ceremonies.items()
            if agent.is_open(ceremony.request)
        )
        if seconds_left > 0 and own.keys() & {*requested, *proposed}:
            agent.warn("Your hold, revocation, or policy is still collecting signatures.", Severity.WAITING)
            seconds = _MAX_RECEIPT_SECONDS
            continue
        _check_own_stops(agent, own)
        check_nothing_opposed_is_withheld(agent)
        report = examine_stops(agent, newest_stops(agent))
        if report.is_confirmed or report.approved or time.monotonic() >= end:
            break
        if not seconds and not context.as_json and sys.stdout.isatty():
            context.screen.say(Severity.WAITING, report.summary)
        seconds = _MAX_RECEIPT_SECONDS
    if report.is_confirmed:
        report = replace(report, subject="any rejection, hold, revocation, or policy in the current log")
    exit_code = report.exit_code if report.is_confirmed or report.approved else ExitCode.WAITING
    if context.as_json:
        print_json({"confirmed": report.is_confirmed, "unconfirmed": [], **report.to_json(exit_code)})
    else:
        report.draw(context.screen, agent)
    return exit_code


def _check_outbox(agent: Agent) -> None:
    """Raise an error if a statement is missing from the log, because the user may be waiting for it."""
    for item in agent.outbox.unlogged():
        remembered = find_own_stop(agent.home, item.statement.digest)
        if remembered and isinstance(item.statement, Objection):  # This error says how to give it up.
            _check_own_stops(agent, {item.statement.digest: remembered})
        raise agent.explain_unsent(item, withheld_error())


def _check_own_stops(agent: Agent, own: Mapping[str, OwnStop]) -> None:
    """Raise an error if a stop that the user has signed is not in effect."""
    for digest, remembered in own.items():
        stop = find_effect(digest, agent.history)
        if stop is None:
            reason = "has not taken effect"
            advice = "If it lacks no signature, tell your colleagues directly."
        elif release := find_overtaken_veto(agent, [stop]):
            revoke = agent.home.command(f"revoke {release} --reason TEXT")
            reason = "came too late"
            advice = f'To stop the release, run "{revoke}".'
        else:
            continue
        next_step = f"{advice} If you no longer want to stop it, run:"
        command = forget_command(agent.home, digest)
        raise UserFacingError(
            "log.withheld", f"Your {remembered.describe()} {reason}", next_step, command=command
        )


def _sync(context: CommandContext, end: float, seconds: float) -> None:
    """Update the log, waiting up to ``seconds`` for a new entry, and retrying until the time ``end``.

    This never returns without a fresh response, because a release that is valid in the local copy of the log
    may have been revoked since the last synchronization.
    """
    time.sleep(_PAUSE_SECONDS if seconds else 0)
    while True:
        try:
            context.agent.sync(wait_seconds=max(0, min(seconds, end - time.monotonic())))
        except QuorumsealError as error:
            if not error.code.startswith(_TRANSIENT_ERRORS) or time.monotonic() >= end:
                raise
            context.agent.warn(f"{explain(error).reason}. Still waiting.")
            seconds = 0
            time.sleep(_PAUSE_SECONDS)
        else:
            return
