# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal report``, which submits the incident report for a break-glass release."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.prompts import confirm
from quorumseal.kernel.policy import Action
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import Report
from signer_agent.releases.command_context import (
    CommandContext,
    StatementOptions,
    add_statement_options,
    open_context,
)
from signer_agent.releases.release_argument import add_release_argument, select_by_prefix
from signer_agent.signing.statements import attach, check_draft, now, read_text, sign_and_send

ABOUT: Final = """\
Submit the incident report for a break-glass release. While a report is
overdue, no one can request another break-glass release of the same product.

  quorumseal report widget@1.0.1 --reason 'A certificate had expired.'"""


class Options(StatementOptions):
    """The options of ``quorumseal report``."""

    reason: str


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    help_text = "the text of the report (visible to all signers and auditors)"
    parser.add_argument("--reason", type=read_text, required=True, metavar="TEXT", help=help_text)
    add_statement_options(parser)


def run(options: Options) -> int:
    release = options.release
    text = attach(options.reason.encode())

    with open_context(options) as context:
        ceremony = _choose_ceremony(context, options)
        if _has_submitted(context, ceremony, text):
            return context.finish(release, f"Your key has already signed this incident report for {release}.")

        draft = Report(
            signer=context.name, signed_at=now(), request=ceremony.request.digest, text=text.digest
        )
        check_draft(context.agent, draft)

        context.screen.line(f"Submit this incident report for the break-glass release of {release}?")
        context.screen.quote(options.reason)
        confirm(yes=options.yes)

        sign_and_send(context.agent, draft, [text])
        return context.finish(release, f"You submitted the incident report for {release}.")


def _choose_ceremony(context: CommandContext, options: Options) -> CeremonyState:
    """Return the named request, or else the last approved emergency, or else the last request."""
    ceremonies = context.ceremonies(options.release)
    if options.request:
        return select_by_prefix(ceremonies, options.request)

    committed = (ceremony for ceremony in ceremonies if ceremony.is_committed)
    emergencies = [ceremony for ceremony in committed if ceremony.request.action is Action.BREAK_GLASS]
    return emergencies[-1] if emergencies else ceremonies[-1]


def _has_submitted(context: CommandContext, ceremony: CeremonyState, text: Attachment) -> bool:
    digests = {report.text for report in ceremony.declarations(Report) if report.signer == context.name}
    earlier_texts = context.agent.attachments(digests).values()
    return any(earlier.content == text.content for earlier in earlier_texts)
