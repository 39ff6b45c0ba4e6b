# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal cancel``, which ends an open request without vetoing its version.

A cancellation is a rejection with the note ``cancels``. The command signs one for an open request, or fails.
A request that the coordinator has kept out of the log counts as open, because colleagues may be seeing it.
"""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.prompts import confirm
from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.escalation import escalates
from quorumseal.replay.log_store import StoredEntry
from quorumseal.statements.attachments import Attachment
from signer_agent.releases.command_context import (
    CommandContext,
    StatementOptions,
    add_statement_options,
    open_context,
)
from signer_agent.releases.release_argument import (
    ReleaseId,
    add_release_argument,
    request_option,
    select_by_prefix,
    select_only_group,
)
from signer_agent.releases.withheld_requests import announce_withheld_requests, withheld_request_error
from signer_agent.replica.descriptions import describe_request
from signer_agent.review.objection_prompt import describe_signed
from signer_agent.review.objections import (
    check_not_ratification,
    draft_rejection,
    has_veto,
    no_open_release_error,
    sign_objections,
)
from signer_agent.signing.statements import attach_text, read_text, sign_draft

ABOUT: Final = """\
Cancel a request that you made, or that a CI job made on your behalf. If your
role has a veto, you can also cancel someone else's request. A cancellation is
not a veto of the version. It ends only that request, and its emergency.

  quorumseal cancel widget@1.0"""


class Options(StatementOptions):
    """The options of ``quorumseal cancel``."""

    reason: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    help_text = "why you are canceling the request (visible to all signers and auditors)"
    parser.add_argument("--reason", type=read_text, metavar="TEXT", help=help_text)
    add_statement_options(parser)


def run(options: Options) -> int:
    reason = attach_text(options.reason)

    with open_context(options, needs_coordinator=False) as context:
        unlogged = announce_withheld_requests(context.agent, options.release)
        if not unlogged:
            result, entries = _cancel_logged(context, options, reason)
            return context.finish(options.release, result, objections=entries)

        # Withholding one request must neither shield another one, nor let this command report a success.
        selected = [request for request in unlogged if _is_selected(request, options)]
        _save_cancellations(context, options, selected, reason)

        if options.request is None:
            means_logged_request = _has_own_open_request(context, options.release)
        else:
            means_logged_request = not selected
        if means_logged_request:
            result, _ = _cancel_logged(context, options, reason)
            context.screen.line(result)
        raise _unlogged_error(context, unlogged)


def _cancel_logged(
    context: CommandContext, options: Options, reason: Attachment | None
) -> tuple[str, list[StoredEntry]]:
    """Cancel the open requests that the user means, and return a summary and the new log entries."""
    meant = _find_meant_requests(context, options)
    cancelable = [ceremony.request for ceremony in _choose_cancelable(context, options, meant)]

    # A regular request precedes its emergencies. Canceling it ends those too, so they need no statement.
    chosen = [request for request in cancelable if not escalates(request, cancelable[0])]
    drafts = [draft_rejection(context.agent, request, reason, cancels=True) for request in chosen]

    entries = sign_objections(context, options, drafts, reason)
    return describe_signed(context.agent, drafts), entries


def _has_own_open_request(context: CommandContext, release: ReleaseId) -> bool:
    still_open = (ceremony for ceremony in context.agent.ceremonies(*release) if not ceremony.ending)
    return any(context.name in ceremony.request.requesters for ceremony in still_open)


def _is_selected(request: Request, options: Options) -> bool:
    if options.request is not None:
        return request.digest.startswith(f"sha256:{options.request}")
    return request.action.releases or not options.yes  # A script has to name a hold or a revocation.


def _has_saved_cancellation(context: CommandContext, request: Request) -> bool:
    unsent = (item.statement for item in context.agent.outbox.unlogged())
    return any(isinstance(saved, Rejection) and saved.request == request.digest for saved in unsent)


def _save_cancellations(
    context: CommandContext, options: Options, requests: list[Request], reason: Attachment | None
) -> None:
    """Sign the missing cancellations, which the outbox sends as soon as their requests are in the log."""
    agent = context.agent
    for request in requests:
        if _has_saved_cancellation(context, request):
            continue

        context.screen.line(f"Cancel your request for {describe_request(request)}, which is not in the log?")
        confirm(yes=options.yes)
        cancellation = sign_draft(agent, draft_rejection(agent, request, reason, cancels=True))
        agent.outbox.add(cancellation, [reason] if reason else [], about=request)

    # An air-gapped agent cannot wait for the log, because an earlier transfer file may have the request.
    if agent.is_air_gapped and requests:
        digests = {request.digest for request in requests}
        for item in agent.outbox.unlogged():
            if isinstance(item.statement, Rejection) and item.statement.request in digests:
                agent.outbox.send(item, agent.transport)
        context.explain_transfer_file()


def _unlogged_error(context: CommandContext, unlogged: list[Request]) -> UserFacingError:
    for request in unlogged:
        if not _has_saved_cancellation(context, request):
            return withheld_request_error(context.agent, request)

    return UserFacingError(
        "log.withheld",
        f"Your cancellation of {describe_request(unlogged[0])} is saved, but its request is not in the log",
        "Your agent sends it as soon as it can be logged. To check, run:",
        command=context.command("list"),
    )


def _find_meant_requests(context: CommandContext, options: Options) -> list[CeremonyState]:
    """Return the named request, or the open release and its emergencies, or the signer's own open stop."""
    release = options.release
    if options.request is not None:
        return [select_by_prefix(context.ceremonies(release), options.request)]

    if groups := context.open_groups(release):
        group = select_only_group(groups)  # This fails if several requests compete.
        check_not_ratification(context, release)
        return group

    # Any request that is still open is a hold or a revocation. CI jobs request neither, so one that is only
    # on the signer's behalf could be a decoy, which the coordinator signed with a job's key.
    for ceremony in context.ceremonies(release):
        if not ceremony.ending and ceremony.request.signer == context.name:
            if options.yes:  # The script may have meant a release, which was approved in the meantime.
                raise context.unnamed_error(ceremony, f"cancel {describe_request(ceremony.request)}")
            return [ceremony]
    raise no_open_release_error(context, release)


def _choose_cancelable(
    context: CommandContext, options: Options, meant: list[CeremonyState]
) -> list[CeremonyState]:
    """Return the signer's own requests, or else those on which the signer has a veto."""
    own_requests = [ceremony for ceremony in meant if context.name in ceremony.request.requesters]
    if own_requests:
        return own_requests

    release = options.release
    vetoable = [
        ceremony for ceremony in meant if has_veto(context.agent, ceremony.request.action, release.product)
    ]
    if not vetoable:
        context.check_open(meant[0])
        reason = f"You cannot cancel {release}, because you did not request it and have no veto"
        command = context.command(
            f"reject {release.argument} {request_option(meant[0].request)} --reason TEXT"
        )
        raise UserFacingError(
            "request.not_allowed", reason, "To reject it instead, run:", cause="cancel", command=command
        )

    if options.yes and options.request is None:
        raise context.unnamed_error(vetoable[0], "cancel someone else's request")
    return vetoable
