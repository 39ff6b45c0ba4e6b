# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal list``, which lists open requests and recent releases."""

from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Sequence
from typing import Final

from quorumseal.cli.options import AgentOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import plain
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.approval_renewal import find_backlog
from quorumseal.rules.ceremony_state import newest_releases
from quorumseal.rules.pending_approvers import tally_of
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.record_screen import draw_list
from quorumseal.terminal.screen import print_json
from signer_agent.agent import add_agent_options
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import ReleaseId, request_option
from signer_agent.signing.statements import now

ABOUT: Final = """\
List releases. Releases that need your approval come first, followed by those
that are waiting for other people, and then the most recent ones. If the
coordinator is unreachable, the list comes from your local copy of the log."""

_DEFAULT_LIMIT: Final = 15


class Options(AgentOptions):
    """The options of ``quorumseal list``."""

    product: str | None
    limit: int


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("product", type=read_name, nargs="?", metavar="PRODUCT", help="list only this product's releases")
    add("--limit", type=_read_limit, default=_DEFAULT_LIMIT, metavar="N", help="list at most N releases")
    add_agent_options(parser)


def run(options: Options) -> int:
    with open_context(options, needs_coordinator=False) as context:
        releases = _order_releases(context, options.product, options.limit + 1)
        records = context.agent.records(releases[: options.limit])
        records.sort(key=lambda record: not record.awaits(context.name))
        has_more = len(releases) > len(records)
        backlog = find_backlog(context.agent.state, context.agent.history, at=now())
        to_resume, to_renew = backlog.to_resume.get(context.name, []), backlog.to_renew.get(context.name, [])
        if context.as_json:
            again = {
                "to_resume": [ceremony.release for ceremony in to_resume],
                "to_renew": [ceremony.release for ceremony in to_renew],
            }
            print_json({"releases": plain(records), "more": has_more, "current": context.is_current, **again})
        else:
            _draw(context, records, has_more=has_more, to_resume=len(to_resume), to_renew=len(to_renew))
            if context.agent.state.policy.expires <= now():
                context.screen.say(Severity.CRITICAL, "The policy has expired, so nothing can be released.")
                label = "To renew the policy, an administrator must run:"
                context.screen.command(label, context.command("policy edit --renew"))
    return ExitCode.DONE


def _order_releases(context: CommandContext, product: str | None, count: int) -> list[ReleaseId]:
    """Return the releases with open requests, most urgent first, followed by the ``count`` newest releases.

    The running time depends on the number of open requests and on ``count``, not on the size of the log.
    """
    state = context.agent.state
    newest = newest_releases(context.agent.history, count, product=product)
    if product and not newest and not any(product in rule.products for rule in state.policy.rules):
        reason, command = f"There is no product named {product}", context.command("policy show")
        raise UserFacingError("usage.arguments", reason, "To see the products, run:", command=command)
    waiting = [item for item in state.open_ceremonies.values() if product in (None, item.request.product)]
    waiting.sort(
        key=lambda ceremony_state: (
            not any(
                context.name in role_tally.awaited
                for role_tally in tally_of(ceremony_state.ceremony, state.blocked).seats
            ),
            # Revocations, holds, and break-glass releases sort before regular releases.
            ceremony_state.request.action.releases and not ceremony_state.request.action.is_temporary,
            ceremony_state.deadline,
        )
    )
    releases = [ReleaseId.of(state.request) for state in waiting]
    releases += [ReleaseId(*release[1:]) for release in newest]
    return list(dict.fromkeys(releases))


def _draw(
    context: CommandContext,
    records: Sequence[ReleaseRecord],
    *,
    has_more: bool,
    to_resume: int,
    to_renew: int,
) -> None:
    screen, mine = context.screen, [record for record in records if record.awaits(context.name)]
    if to_resume:
        screen.say(Severity.WAITING, f"A policy change interrupted {to_resume:,} of your requests.")
    if to_renew:
        screen.say(Severity.WAITING, f"After a policy change, you can renew {to_renew:,} of your approvals.")
    if len(mine) > to_renew:
        count = count_text(len(mine), "request is", "requests are")
        screen.say(Severity.WAITING, f"{count} waiting for your approval.")
    elif not (to_resume or to_renew):
        summary = (
            "No requests are waiting for your approval." if records else "No one has requested a release yet."
        )
        screen.say(Severity.FACT, summary)
    if not records:
        return
    screen.line()
    draw_list(screen, records, context.viewer)
    screen.line()
    if has_more:
        screen.line("There are more releases. To see them, increase --limit.")
    release = ReleaseId(records[0].product, records[0].version)
    still_open = [request for request in records[0].requests if request.is_open]
    awaiting = next(
        (request.digest for request in still_open if context.name in request.pending_approvers), None
    )
    if to_resume:
        screen.command(
            "To resume your requests under the new policy:", context.command("request --reapprove")
        )
    elif to_renew:
        screen.command("To renew all of your approvals:", context.command("approve --reapprove"))
    elif awaiting is None:
        screen.command("To see the details of a release:", context.command(f"show {release.argument}"))
    else:
        which = ""
        if len(still_open) > 1:
            which = f" {request_option(context.agent.state.open_ceremonies[awaiting].request)}"
        label = "To review it:" if len(records) == 1 else "To review the first one:"
        screen.command(label, context.command(f"review {release.argument}{which}"))


def _read_limit(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 0 < len(text) < 10 and int(text)):
        raise ArgumentTypeError("expected a whole number of at least 1")
    return int(text)
