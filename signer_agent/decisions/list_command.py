# SPDX-License-Identifier: Apache-2.0
"""``quorumseal list``."""

from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Sequence
from typing import Final

from quorumseal.cli.options import AgentOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import plain
from quorumseal.record.record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import newest_releases
from quorumseal.rules.pending_approvers import tally_of
from quorumseal.rules.renewal import find_backlog
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.record_screen import draw_list
from quorumseal.terminal.screen import print_json
from signer_agent.agent import add_agent_options
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import ReleaseId, request_option
from signer_agent.signing.statements import now

ABOUT: Final = """\
List releases: those that wait for you, those that wait for others, and then
the newest. Without the coordinator, it shows what this machine knows."""

_USUAL_LIMIT: Final = 15


class Options(AgentOptions):
    """The options of ``quorumseal list``."""

    product: str | None
    limit: int


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("product", type=read_name, nargs="?", metavar="PRODUCT", help="only its releases")
    parser.add_argument("--limit", type=_read_limit, default=_USUAL_LIMIT, metavar="N", help="how many")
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
                "to_resume": [ceremony_state.release for ceremony_state in to_resume],
                "to_renew": [ceremony_state.release for ceremony_state in to_renew],
            }
            print_json({"releases": plain(records), "more": has_more, "current": context.is_current, **again})
        else:
            _draw(context, records, has_more=has_more, to_resume=len(to_resume), to_renew=len(to_renew))
            if context.agent.state.policy.expires <= now():
                context.screen.say(Severity.CRITICAL, "The policy has expired, so nothing can be released.")
                context.screen.command("The root must renew it:", context.command("policy edit --renew"))
    return ExitCode.DONE


def _order_releases(context: CommandContext, product: str | None, count: int) -> list[ReleaseId]:
    """Its cost follows what is open and what is shown, never the length of the log."""
    state = context.agent.state
    newest = newest_releases(context.agent.history, count, product=product)
    if product and not newest and not any(product in rule.products for rule in state.policy.rules):
        command = context.command("policy show")
        raise UserFacingError(
            "usage.arguments", f"There is no product {product}", "See which:", command=command
        )
    waiting = [each for each in state.open_ceremonies.values() if product in (None, each.request.product)]
    waiting.sort(
        key=lambda ceremony_state: (
            not any(
                context.name in role_tally.awaited
                for role_tally in tally_of(ceremony_state.ceremony, state.blocked).seats
            ),
            ceremony_state.request.action.releases
            and not ceremony_state.request.action.is_temporary,  # emergencies first
            ceremony_state.deadline,
        )
    )
    releases = [
        *(ReleaseId.of(state.request) for state in waiting),
        *(ReleaseId(*each[1:]) for each in newest),
    ]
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
        screen.say(Severity.WAITING, f"{count_text(len(mine), 'release waits', 'releases wait')} for you.")
    elif not (to_resume or to_renew):
        screen.say(
            Severity.FACT, "Nothing waits for you." if records else "Nobody has asked for a release yet."
        )
    if not records:
        return
    screen.line()
    draw_list(screen, records, context.viewer)
    screen.line()
    if has_more:
        screen.line("There are more: --limit says how many to list.")
    release = ReleaseId(records[0].product, records[0].version)
    still_open = [request for request in records[0].requests if request.is_open]
    awaiting = next((request.digest for request in still_open if context.name in request.awaits), None)
    if to_resume:
        screen.command("Resume all of your requests:", context.command("request --reapprove"))
    elif to_renew:
        screen.command("Renew all of your approvals:", context.command("approve --reapprove"))
    elif awaiting is None:
        screen.command("More about one:", context.command(f"show {release.word}"))
    else:
        which = (
            f" {request_option(context.agent.state.open_ceremonies[awaiting].request)}"
            if len(still_open) > 1
            else ""
        )
        screen.command("Look at the first:", context.command(f"review {release.word}{which}"))


def _read_limit(text: str) -> int:
    if not (text.isascii() and text.isdigit() and 0 < len(text) < 10 and int(text)):
        raise ArgumentTypeError("write a number from 1 on")
    return int(text)
