# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal reject``, which signs the strongest objection that the signer's roles allow.

========================  ==================================================================================
The signer can veto       Without ``--request``, the command signs
========================  ==================================================================================
regular releases          a veto of the version.
only emergency releases   a veto of the version's emergencies, and a rejection of each open regular request.
nothing                   a rejection of each open regular or emergency request.
========================  ==================================================================================

A veto does not depend on which requests are open, because the coordinator decides that. It is signed even if
the coordinator is unreachable or the version is unknown. It is refused only if it ``is_too_late``, which
means that no request that it opposes is open, and the version has a regular release (or, for a veto of
emergencies, any release). An open hold or revocation changes nothing, and only ``--request`` opposes one.

Without a veto on regular releases, objecting to a ratification needs ``--request`` too. If the command may
have missed what its user meant, it fails although its objection stays in the log.
"""

from argparse import ArgumentParser
from collections.abc import Sequence
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import Objection, Veto
from signer_agent.agent import Agent
from signer_agent.releases.command_context import (
    CommandContext,
    StatementOptions,
    add_statement_options,
    open_context,
)
from signer_agent.releases.release_argument import ReleaseId, add_release_argument
from signer_agent.releases.withheld_requests import announce_withheld_requests, withheld_request_error
from signer_agent.review.objection_prompt import describe_signed
from signer_agent.review.objections import (
    check_not_ratification,
    draft_rejection,
    draft_veto,
    has_veto,
    no_open_release_error,
    sign_objections,
)
from signer_agent.signing.statements import attach, check_draft, read_text

ABOUT: Final = """\
Object to a release. If your role has a veto, you veto the version. That ends
every request for it, including an emergency that already has its approvals.
The version can then ship only if the approvers of a new request see your
reason, and override it. Without a veto, you reject each open request that you
may. To object only to an emergency, or to a hold or revocation, name it with
--request.

The command says whether the rejection is confirmed. Exit code 0 means that it
is logged. Exit code 5 means that a machine has yet to receive it.

  quorumseal reject widget@1.0 --reason 'The migration loses rows.'"""


class Options(StatementOptions):
    """The options of ``quorumseal reject``."""

    reason: str


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    help_text = "why you are rejecting the request (visible to all signers and auditors)"
    parser.add_argument("--reason", type=read_text, required=True, metavar="TEXT", help=help_text)
    add_statement_options(parser)


def run(options: Options) -> int:
    release = options.release
    reason = attach(options.reason.encode())

    with open_context(options, needs_coordinator=False) as context:
        withheld = announce_withheld_requests(context.agent, release)
        if options.request is None:
            drafts = _object_to_version(context, release, reason)
        else:
            (named,) = context.choose_group(release, options.request)
            drafts = [_object_to_request(context.agent, named, reason)]
        open_actions = {
            ceremony.request.action for group in context.open_groups(release) for ceremony in group
        }

        logged = sign_objections(context, options, drafts, reason)

        result = describe_signed(context.agent, drafts)
        if logged and options.request is None and Action.RELEASE not in open_actions:
            _check_objection_is_enough(context, release, result)
        if withheld and not all(isinstance(draft, Veto) for draft in drafts):
            context.screen.line(result)
            raise withheld_request_error(context.agent, withheld[0])
        return context.finish(release, result, objections=logged)


def _object_to_version(
    context: CommandContext, release: ReleaseId, reason: Attachment
) -> Sequence[Objection]:
    agent = context.agent
    if has_veto(agent, Action.RELEASE, release.product):
        return [draft_veto(agent, release, Action.RELEASE, reason)]

    check_not_ratification(context, release)
    still_open = [ceremony for group in context.open_groups(release) for ceremony in group]
    regular = [ceremony for ceremony in still_open if ceremony.request.action is Action.RELEASE]
    emergencies = [ceremony for ceremony in still_open if ceremony.request.action is Action.BREAK_GLASS]

    if has_veto(agent, Action.BREAK_GLASS, release.product):
        veto = draft_veto(agent, release, Action.BREAK_GLASS, reason)
        rejections, _ = _reject_each(agent, regular, reason)
        return [veto, *rejections]

    if not still_open:
        raise no_open_release_error(context, release)

    # An emergency comes first, because it can no longer be rejected once its regular request is canceled.
    rejections, refusals = _reject_each(agent, [*emergencies, *regular], reason)
    if not rejections:
        raise refusals[-1]
    return rejections


def _object_to_request(agent: Agent, named: CeremonyState, reason: Attachment) -> Objection:
    """Veto every request of the named kind if the signer can, even if the named one has ended."""
    request = named.request
    if request.action.releases and has_veto(agent, request.action, request.product):
        return draft_veto(agent, ReleaseId.of(request), request.action, reason)
    return _reject(agent, named, reason)


def _reject(agent: Agent, ceremony: CeremonyState, reason: Attachment) -> Rejection:
    """Return the rejection of one request, which is a cancellation if the request is the signer's own."""
    is_own = agent.settings.name in ceremony.request.requesters
    return draft_rejection(agent, ceremony.request, reason, cancels=is_own)


def _reject_each(
    agent: Agent, ceremonies: Sequence[CeremonyState], reason: Attachment
) -> tuple[list[Rejection], list[QuorumsealError]]:
    """Return the rejections that the rules allow, and the errors for the others.

    A signer can reject a request only once, and only as its requester or as one of its possible approvers.
    """
    rejections = []
    refusals = []
    for ceremony in ceremonies:
        draft = _reject(agent, ceremony, reason)
        try:
            check_draft(agent, draft)
            rejections.append(draft)
        except QuorumsealError as error:
            refusals.append(error)
    return rejections, refusals


def _check_objection_is_enough(context: CommandContext, release: ReleaseId, result: str) -> None:
    """Fail if a logged objection that met no open regular request may have missed what its signer meant."""
    if not context.agent.ceremonies(*release):
        reason = f"{result} However, no one has requested that version"
        next_step = (
            "If you mistyped it, the version that you meant can still ship. To list the releases, run:"
        )
        raise UserFacingError("release.unknown", reason, next_step, command=context.command("list"))

    if not has_veto(context.agent, Action.RELEASE, release.product):
        reason = f"{result} However, no regular request was open, so you have not rejected a regular release"
        command = context.command(f"show {release.argument}")
        raise UserFacingError("ceremony.ended", reason, "To see the release's status, run:", command=command)
