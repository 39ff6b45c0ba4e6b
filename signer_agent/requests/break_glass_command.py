# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal break-glass``, which turns a release into an emergency.

The command escalates the open regular request and takes over its files. If there is no such request, it opens
both requests at one prompt. If a colleague has already escalated, it approves that emergency instead.
"""

from argparse import ArgumentParser
from collections.abc import Container, Sequence
from typing import Final

from quorumseal.cli.prompts import confirm
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import CeremonyState, load_ceremony
from quorumseal.replay.escalation import escalates
from quorumseal.replay.extensions_and_reports import who_may_extend
from quorumseal.rpc.artifact_transfer import upload_release
from quorumseal.statements.notes import Extension, require_readable
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.times import time_text
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.last_reviewed import note_files
from signer_agent.releases.release_argument import (
    ReleaseId,
    RequestIdOption,
    add_release_argument,
    add_request_option,
    describe_request,
    describe_requester,
    select_only_group,
)
from signer_agent.replica.errors import explain
from signer_agent.requests.drafts import (
    MAX_READING_TIME,
    RequestDraft,
    RequestParams,
    draft_request,
    own_requests,
)
from signer_agent.requests.release_request import (
    ReleaseRequestOptions,
    add_release_options,
    build_params,
    choose_replaced,
    gather_release,
    visible_groups,
)
from signer_agent.requests.submission import (
    add_request_options,
    approve_sent,
    can_approve_as_requester,
    cancel_replaced,
    check_new_request,
    describe_existing,
    draw_request,
    finish_request,
    obtain_own_consent,
    send_request,
    without_replaced,
)
from signer_agent.review.approval import ApprovalOptions, describe_accepted_warnings
from signer_agent.review.approving import approve
from signer_agent.review.emergency import (
    check_files_are_proved,
    choose_emergency,
    describe_both,
    draft_emergency_approval,
    draft_regular_approval,
    draw_consequences,
)
from signer_agent.review.evidence import read_evidence
from signer_agent.review.local_artifacts import ArtifactSources, LocalArtifacts
from signer_agent.review.review import Review, check_job_token, review_ceremony, review_request
from signer_agent.signing.statements import now, sign_and_send

ABOUT: Final = """\
Turn the open request for a release into an emergency, which needs fewer
approvals and is published after a short veto window. The emergency release is
temporary. It becomes permanent when the remaining approvers run "quorumseal
approve", and it needs an incident report from "quorumseal report".

  quorumseal break-glass widget@1.0.1 --reason 'Logins fail.'

If nobody has requested the release yet, also list its files:

  quorumseal break-glass widget@1.0.1 widget.tar.gz --reason 'Logins fail.'"""


class Options(ReleaseRequestOptions, RequestIdOption):
    """The options of ``quorumseal break-glass``."""

    release: ReleaseId


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_release_options(parser)
    add_request_option(parser)
    add_request_options(parser, reason_help="why the release cannot wait", requires_reason=True)


def run(options: Options) -> int:
    with open_context(options) as context:
        while (exit_code := _break_glass(context, options)) is None:
            context.screen.say(
                Severity.WARNING, "You have not approved an emergency yet, because a colleague was faster."
            )
        return exit_code


def _break_glass(context: CommandContext, options: Options) -> int | None:
    """Return the exit code, or None if a colleague requested the same files during the prompt."""
    agent = context.agent
    groups = visible_groups(context, options.release, options, duties=[PendingAction.ESCALATE_AGAIN])
    if options.request is not None:
        (named,) = context.choose_group(options.release, options.request)
        context.check_open(named)
        groups = [group for group in context.open_groups(options.release) if named in group]
    if options.has_files or not groups:
        params, own_files = gather_release(context, options, Action.BREAK_GLASS)
        matching = [group for group in groups if _matches(group[0].request, params)]
        params = replace(params, replaces=() if matching else choose_replaced(context, groups, options))
        group = select_only_group(matching) if matching else []
        files = own_files
    else:
        group = select_only_group(groups)
        files = None
        params = build_params(options, Action.BREAK_GLASS, group[0].request.artifacts)
        if options.yes and options.request is None and group[0].request.signer != context.name:
            raise context.unnamed_error(group[0], "take over the files of someone else's request")
    if emergency := choose_emergency(context, group):
        return _join(context, group, emergency.request, params, options)
    if not params.replaces and (
        unlogged := own_requests(agent, draft_request(agent, params, at=now()).request)
    ):
        agent.resend(unlogged[0])
        return finish_request(context, params, unlogged[0], describe_existing(context, unlogged[0]))
    return _escalate(context, group[0] if group else None, params, files, options)


def _matches(other: Request, params: RequestParams) -> bool:
    return {*other.artifacts} == {*params.artifacts} and params.waivers <= other.waivers


def _join(
    context: CommandContext,
    group: Sequence[CeremonyState],
    emergency: Request,
    params: RequestParams,
    options: Options,
) -> int:
    """Approve an open emergency, or sign what an interrupted run of this command left out."""
    agent = context.agent
    is_own = emergency.signer == context.name
    result = describe_existing(context, emergency)
    if is_own and params.uploads:
        upload_release(agent.transport, emergency.digest, params.uploads)
        result += " The upload is complete."
    if options.no_approve or ((is_own or options.yes) and not can_approve_as_requester(agent, emergency)):
        return context.finish(options.release, result, {"request": emergency.digest})
    context.screen.say(Severity.FACT, result)
    chosen = [ceremony for ceremony in group if not options.yes or ceremony.request == emergency]
    choices = replace(ApprovalOptions.of(options), reason=options.reason if options.yes else None)
    sources = ArtifactSources(paths=tuple(options.files))
    return approve(context, chosen, sources, choices)


def _escalate(
    context: CommandContext,
    regular: CeremonyState | None,
    params: RequestParams,
    files: LocalArtifacts | None,
    options: Options,
) -> int | None:
    """Open an emergency, and also its regular request if there is none and the rules allow one."""
    agent = context.agent
    choices = ApprovalOptions.of(options)
    before = _open_requests(context, params)
    regular_draft = None
    regular_review = None
    obstacle = ""
    if regular is not None:
        params = _take_over(context, params, regular)
    draft = draft_request(agent, params, at=now())
    check_new_request(agent, params, draft.request)
    if regular is None:
        assert files is not None  # noqa: S101 - without an open request, the caller has gathered the files
        try:
            regular_draft = draft_request(
                agent, replace(params, action=Action.RELEASE, deadline=None), at=now()
            )
            check_new_request(agent, params, regular_draft.request)
            regular_review = review_request(agent, regular_draft.request, files, params.evidence)
            regular_review = without_replaced(regular_review, params)
        except QuorumsealError as error:
            regular_draft, obstacle = None, explain(error).reason
    elif files is None:
        regular_review = review_ceremony(agent, regular, ArtifactSources())
        files = regular_review.files
    else:
        regular_review = review_request(agent, regular.request, files, read_evidence(agent, regular))
    check_files_are_proved(regular_review)
    review = review_request(agent, draft.request, files, params.evidence, regular=regular_review)
    review = without_replaced(review, params)

    draw_request(context, params, review, _heading(context, params.release, regular_review))
    note_files(context, draft.request, is_read=not options.yes)
    draw_consequences(context, draft.request, regular_review)
    if obstacle:
        follow_up = 'Afterward, "quorumseal list" says who must request the ratification'
        context.screen.say(
            Severity.WARNING, f"A regular request is not possible now. {obstacle}. {follow_up}."
        )
    is_barred = regular is not None and context.name in regular.objectors
    approval = also = comment = None
    if not options.no_approve and not is_barred and can_approve_as_requester(agent, draft.request):
        approval = draft_emergency_approval(context, review, choices)
        also = draft_regular_approval(context, draft.request, regular_review, choices)
        comment = obtain_own_consent(
            context, describe_both("Request and approve", approval, also), review, choices
        )
    else:
        context.screen.line()
        context.screen.line("Request the emergency release?")
        confirm(yes=options.yes)
    if not options.yes and not agent.is_air_gapped:
        # In an outage, two people are often at this prompt at once. They must not open two emergencies.
        agent.open_signing_key()
        agent.sync()
        if (after := _open_requests(context, params)) != before:
            added = (other for digest, other in after.items() if digest not in before)
            if after.keys() > before.keys() and all(_matches(other, params) for other in added):
                return None
            reason = (
                f"Nothing was signed, because the requests for {params.release} changed during the prompt"
            )
            command = context.command(f"show {params.release.argument}")
            raise UserFacingError("review.other", reason, "To see what happened, run:", command=command)

    cancel_replaced(agent, params)
    linked = send_request(agent, regular_draft) if regular_draft else regular.request if regular else None
    if linked and also and regular_review:
        approve_sent(agent, linked, also, regular_review, comment)
        if not agent.is_air_gapped and not agent.is_open(linked):
            if not load_ceremony(agent.history, linked.digest).is_committed:
                reason = (
                    f"No emergency was requested, because the request for {params.release} has just ended"
                )
                command = context.command(f"show {params.release.argument}")
                raise UserFacingError("ceremony.ended", reason, "To see what happened, run:", command=command)
            result = f"You approved {params.release} as a regular release."
            return finish_request(context, params, linked, result)
    request = send_request(agent, _link(draft, linked))
    if not options.yes and _yield_to_earlier(context, params, request, before):
        return None
    if approval:
        approve_sent(agent, request, approval, review, comment)
    _extend(context, linked, request)
    accepted = describe_accepted_warnings(review.warnings) if approval else ""
    result = f"You requested {'and approved ' if approval else ''}{describe_request(request)}{accepted}."
    return finish_request(context, params, request, result)


def _yield_to_earlier(
    context: CommandContext, params: RequestParams, emergency: Request, before: Container[str]
) -> bool:
    """Cancel the user's new emergency if a colleague's equivalent one reached the log just before it.

    If the two people also opened a regular request each, the user's regular request is canceled too.
    """
    groups = context.open_groups(params.release)
    pairs = ((own, group[0]) for group in groups for own in group if escalates(own.request, group[0].request))
    new = [
        (own, regular)
        for own, regular in sorted(pairs, key=lambda pair: pair[0].chain[0].position)
        if own.request.digest not in before
        and _matches(own.request, params)
        and own.request.waivers == params.waivers
    ]
    for own, regular in (pair for pair in new[1:] if pair[0].request.digest == emergency.digest):
        first, first_regular = new[0]
        is_own_regular = regular.request.signer == context.name and regular.request.digest not in before
        if regular is first_regular or is_own_regular:
            surplus = own if regular is first_regular else regular
            cancel_replaced(context.agent, replace(params, replaces=(surplus,)))
            text = f"Your own request was canceled, because it duplicates that of {first.request.signer}."
            context.screen.say(Severity.FACT, text)
            return True
    return False


def _open_requests(context: CommandContext, params: RequestParams) -> dict[str, Request]:
    return {own.request.digest: own.request for group in context.open_groups(params.release) for own in group}


def _take_over(context: CommandContext, params: RequestParams, regular: CeremonyState) -> RequestParams:
    params = replace(params, artifacts=regular.request.artifacts, escalates=regular.request.digest)
    if check_job_token(context.agent, regular.request, read_evidence(context.agent, regular)).error:
        return params  # The coordinator may have written these notes, so the user must not sign them.
    return replace(params, ticket=params.ticket or require_readable(regular.notes).ticket)


def _link(draft: RequestDraft, regular: Request | None) -> RequestDraft:
    notes = {**(draft.request.notes or {}), **({"escalates": regular.digest} if regular else {})}
    return replace(draft, request=replace(draft.request, notes=notes))


def _heading(context: CommandContext, release: ReleaseId, regular: Review | None) -> str:
    if regular is None or regular.request.signer == context.name or regular.job_error:
        return f"Emergency release of {release}"
    who = "CI" if regular.is_by_job else describe_requester(regular.request)
    return f"Emergency release of {release}, with the files that {who} requested"


def _extend(context: CommandContext, regular: Request | None, emergency: Request) -> None:
    """Keep the regular request open for as long as the emergency release is valid, or say who can."""
    ceremony = context.agent.state.open_ceremonies.get(regular.digest if regular else "")
    if ceremony is None:
        return
    until = min(emergency.expires, ceremony.request.expires)
    if until <= ceremony.deadline + MAX_READING_TIME:
        return
    draft = Extension(signer=context.name, signed_at=now(), request=ceremony.request.digest, deadline=until)
    try:
        sign_and_send(context.agent, draft)
    except QuorumsealError:  # The emergency is in the log, so this failure must not look like its own.
        others = names_text(sorted(who_may_extend(ceremony) & ceremony.policy.persons - {context.name}), "or")
        context.agent.warn(
            f"The regular request expires on {time_text(ceremony.deadline)}. To extend it, {others} can run:",
            command=f"quorumseal extend {ceremony.release}",
        )
