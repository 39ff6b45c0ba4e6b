# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal break-glass``, which turns a release into an emergency.

The command escalates the open regular request and takes over its files. If there is no such request, it opens
both requests at one prompt. If a colleague has already escalated, it approves that emergency instead.
"""

from argparse import ArgumentParser
from collections.abc import Container, Mapping, Sequence
from typing import Final

from quorumseal.cli.prompts import confirm
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval, Request
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import CeremonyState, load_ceremony
from quorumseal.replay.escalation import escalates
from quorumseal.replay.extensions_and_reports import who_may_extend
from quorumseal.rpc.artifact_transfer import upload_release
from quorumseal.statements.notes import Extension, require_readable
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.times import time_text
from signer_agent.agent import Agent
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.last_reviewed import note_files
from signer_agent.releases.release_argument import (
    ReleaseId,
    RequestIdOption,
    add_release_argument,
    add_request_option,
    describe_requester,
    select_only_group,
)
from signer_agent.releases.unfinished_uploads import finishing_request
from signer_agent.replica.descriptions import describe_request
from signer_agent.replica.errors import explain
from signer_agent.requests.build_warnings import check_build_accepted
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
from signer_agent.requests.required_sbom import check_required_sbom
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
    prepare_to_send,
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
    draw_wait_command,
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


class _RegularPlan(Frozen):
    """The regular request that goes with a new emergency, and the files that the two share."""

    files: LocalArtifacts
    review: Review | None = None
    draft: RequestDraft | None = None
    """The regular request to send, if none is open yet."""
    obstacle: str = ""
    """Why the rules allow no regular request, in which case there is neither a review nor a draft."""


class _Consent(Frozen):
    """The approvals that the user has agreed to sign along with a new emergency."""

    emergency_approval: Approval | None = None
    regular_approval: Approval | None = None
    comment: str | None = None


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    add_release_options(parser)
    add_request_option(parser)
    add_request_options(parser, reason_help="why the release cannot wait", requires_reason=True)


def run(options: Options) -> int:
    with (
        open_context(options) as context,
        finishing_request(context, options.release, has_files=options.has_files),
    ):
        while (exit_code := _break_glass(context, options)) is None:
            context.screen.say(
                Severity.WARNING, "You have not approved an emergency yet, because a colleague was faster."
            )
        draw_wait_command(context, options.release)
        return exit_code


def _break_glass(context: CommandContext, options: Options) -> int | None:
    """Return the exit code, or None if a colleague requested the same files during the prompt."""
    agent = context.agent
    groups = _find_candidate_groups(context, options)

    files: LocalArtifacts | None
    if options.has_files or not groups:
        params, files = gather_release(context, options, Action.BREAK_GLASS)
        matching = [group for group in groups if _matches(group[0].request, params)]
        if matching:
            group = select_only_group(matching)
        else:
            group = []
            params = replace(params, replaces=choose_replaced(context, groups, options))
    else:
        group = select_only_group(groups)
        files = None
        params = build_params(options, Action.BREAK_GLASS, group[0].request.artifacts)
        if options.yes and options.request is None and group[0].request.signer != context.name:
            raise context.unnamed_error(group[0], "take over the files of someone else's request")

    if emergency := choose_emergency(context, group):
        return _join(context, group, emergency.request, params, options)

    if not params.replaces:
        draft = draft_request(agent, params, at=now())
        if unlogged := own_requests(agent, draft.request):
            agent.resend(unlogged[0])
            return finish_request(context, params, unlogged[0], describe_existing(context, unlogged[0]))

    regular = group[0] if group else None
    return _escalate(context, regular, params, files, options)


def _find_candidate_groups(context: CommandContext, options: Options) -> list[list[CeremonyState]]:
    """Return the open requests to escalate, join, or replace, or only the group that ``--request`` names."""
    groups = visible_groups(context, options.release, options, actions=[PendingAction.ESCALATE_AGAIN])
    if options.request is None:
        return groups

    (named,) = context.choose_group(options.release, options.request)
    context.check_open(named)
    return [group for group in context.open_groups(options.release) if named in group]


def _matches(other: Request, params: RequestParams) -> bool:
    return set(other.artifacts) == set(params.artifacts) and params.waivers <= other.waivers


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
    if is_own and escalates(emergency, group[0].request):
        _extend(context, group[0].request, emergency)

    # A colleague may have escalated the regular request that an interrupted run left without its files.
    own = [ceremony.request for ceremony in group if ceremony.request.signer == context.name]
    if own and params.uploads:
        upload_release(agent.transport, own[-1].digest, params.uploads)
        result += " The upload is complete."

    acts_as_requester = is_own or options.yes
    if options.no_approve or (acts_as_requester and not can_approve_as_requester(agent, emergency)):
        return context.finish(options.release, result, {"request": emergency.digest})

    context.screen.say(Severity.FACT, result)
    choices = ApprovalOptions.of(options)
    if options.yes:
        group = [ceremony for ceremony in group if ceremony.request == emergency]
    else:
        choices = replace(choices, reason=None)

    return approve(context, group, options.sources, choices)


def _escalate(
    context: CommandContext,
    regular: CeremonyState | None,
    params: RequestParams,
    files: LocalArtifacts | None,
    options: Options,
) -> int | None:
    """Open an emergency, and also its regular request if there is none and the rules allow one."""
    agent = context.agent
    open_before = _open_requests(context, params)

    # 1. Draft and review both requests.
    if regular is not None:
        params = _take_over(context, params, regular)
    draft = draft_request(agent, params, at=now())
    check_new_request(agent, params, draft.request)

    to_ratify = regular.request if regular else draft.request
    check_required_sbom(agent.state.policy, to_ratify, Action.RELEASE)
    check_required_sbom(agent.state.policy, draft.request, Action.BREAK_GLASS)

    plan = _plan_regular(agent, regular, params, files, options.sources)
    check_files_are_proved(plan.review)
    review = review_request(agent, draft.request, plan.files, params.evidence, regular=plan.review)
    review = without_replaced(review, params)

    # 2. Ask the user.
    has_objected = regular is not None and context.name in regular.objectors
    approves = not (options.no_approve or has_objected) and can_approve_as_requester(agent, draft.request)
    _present_emergency(context, params, review, plan, options, approves=approves)
    consent = _ask_for_consent(context, review, plan.review, options, approves=approves)
    if not options.yes and not agent.is_air_gapped:
        # In an outage, two people are often at this prompt at once. They must not open two emergencies.
        agent.open_signing_key()
        agent.sync()
        if _was_colleague_faster(context, params, open_before):
            return None

    # 3. Send and approve the regular request, which may make the emergency unnecessary.
    prepare_to_send(context, params, draft.request)
    if plan.draft:
        linked = send_request(agent, plan.draft)
    elif regular:
        linked = regular.request
    else:
        linked = None

    if linked and consent.regular_approval and plan.review:
        approve_sent(agent, linked, consent.regular_approval, plan.review, consent.comment)
        if not agent.is_air_gapped and not agent.is_open(linked):
            return _finish_without_emergency(context, params, linked)

    # 4. Send and approve the emergency.
    emergency = send_request(agent, _link(draft, linked))
    if not options.yes:
        was_canceled = _yield_to_earlier(context, params, emergency, open_before)
        if was_canceled:
            return None

    if consent.emergency_approval:
        approve_sent(agent, emergency, consent.emergency_approval, review, consent.comment)
        accepted = describe_accepted_warnings(review.warnings)
        result = f"You requested and approved {describe_request(emergency)}{accepted}."
    else:
        result = f"You requested {describe_request(emergency)}."

    _extend(context, linked, emergency)
    return finish_request(context, params, emergency, result)


def _plan_regular(
    agent: Agent,
    regular: CeremonyState | None,
    params: RequestParams,
    files: LocalArtifacts | None,
    sources: ArtifactSources,
) -> _RegularPlan:
    """Review the open regular request, or else draft and review a new one."""
    if regular is not None:
        if files is None:
            review = review_ceremony(agent, regular, sources)
        else:
            review = review_request(agent, regular.request, files, read_evidence(agent, regular))
        return _RegularPlan(files=review.files, review=review)

    assert files is not None  # noqa: S101 - without an open request, the caller has gathered the files
    try:
        draft = draft_request(agent, replace(params, action=Action.RELEASE, deadline=None), at=now())
        check_new_request(agent, params, draft.request)
        review = review_request(agent, draft.request, files, params.evidence)
        return _RegularPlan(files=review.files, review=without_replaced(review, params), draft=draft)
    except QuorumsealError as error:
        return _RegularPlan(files=files, obstacle=explain(error).reason)


def _present_emergency(
    context: CommandContext,
    params: RequestParams,
    review: Review,
    plan: _RegularPlan,
    options: Options,
    *,
    approves: bool,
) -> None:
    """Draw a new emergency and its consequences, and remember which files the user was shown."""
    draw_request(context, params, review, _heading(context, params.release, plan.review), approves=approves)
    note_files(context, review.request, is_read=not options.yes)

    draw_consequences(context, review, plan.review)
    if plan.obstacle:
        follow_up = 'Afterward, "quorumseal list" says who must request the ratification'
        warning = f"A regular request is not possible now. {plan.obstacle}. {follow_up}."
        context.screen.say(Severity.WARNING, warning)


def _ask_for_consent(
    context: CommandContext, review: Review, regular: Review | None, options: Options, *, approves: bool
) -> _Consent:
    """Ask the user to confirm a new emergency, together with any approvals that they can give."""
    choices = ApprovalOptions.of(options)
    if not approves:
        context.screen.line()
        check_build_accepted(context, review, choices)
        context.screen.line("Request the emergency release?")
        confirm(yes=options.yes)
        return _Consent()

    emergency_approval = draft_emergency_approval(context, review, choices)
    regular_approval = draft_regular_approval(context, review, regular, choices)

    question = describe_both("Request and approve", emergency_approval, regular_approval)
    comment = obtain_own_consent(context, question, review, choices)
    return _Consent(emergency_approval=emergency_approval, regular_approval=regular_approval, comment=comment)


def _was_colleague_faster(
    context: CommandContext, params: RequestParams, before: Mapping[str, Request]
) -> bool:
    """Return whether someone requested the same files during the prompt.

    Raises:
        UserFacingError: The open requests changed in any other way.
    """
    after = _open_requests(context, params)
    if after == before:
        return False

    has_only_additions = after.keys() > before.keys()
    added = (request for digest, request in after.items() if digest not in before)
    if has_only_additions and all(_matches(request, params) for request in added):
        return True

    reason = f"Nothing was signed, because the requests for {params.release} changed during the prompt"
    command = context.command(f"show {params.release.argument}")
    raise UserFacingError("review.other", reason, "To see what happened, run:", command=command)


def _finish_without_emergency(context: CommandContext, params: RequestParams, regular: Request) -> int:
    """Finish after the regular request has ended, which is a success only if it was approved."""
    if not load_ceremony(context.agent.history, regular.digest).is_committed:
        reason = f"No emergency was requested, because the request for {params.release} has just ended"
        command = context.command(f"show {params.release.argument}")
        raise UserFacingError("ceremony.ended", reason, "To see what happened, run:", command=command)

    return finish_request(context, params, regular, f"You approved {params.release} as a regular release.")


def _yield_to_earlier(
    context: CommandContext, params: RequestParams, emergency: Request, before: Container[str]
) -> bool:
    """Cancel the user's new emergency if a colleague's equivalent one reached the log just before it.

    If the two people also opened a regular request each, the user's regular request is canceled too.
    """
    escalations = _find_new_escalations(context, params, before)
    if not escalations:
        return False

    (first, first_regular), *later = escalations
    for duplicate, regular in later:
        if duplicate.request.digest != emergency.digest:
            continue

        if regular is first_regular:
            surplus = duplicate
        elif regular.request.signer == context.name and regular.request.digest not in before:
            surplus = regular
        else:
            continue

        cancel_replaced(context.agent, replace(params, replaces=(surplus,)))
        text = f"Your own request was canceled, because it duplicates that of {first.request.signer}."
        context.screen.say(Severity.FACT, text)
        return True
    return False


def _find_new_escalations(
    context: CommandContext, params: RequestParams, before: Container[str]
) -> list[tuple[CeremonyState, CeremonyState]]:
    """Return each new emergency with these files and waivers, and its regular request, oldest first."""
    escalations = []
    for group in context.open_groups(params.release):
        regular = group[0]
        for ceremony in group:
            request = ceremony.request
            is_new_emergency = escalates(request, regular.request) and request.digest not in before
            if is_new_emergency and _matches(request, params) and request.waivers == params.waivers:
                escalations.append((ceremony, regular))

    return sorted(escalations, key=lambda pair: pair[0].chain[0].position)


def _open_requests(context: CommandContext, params: RequestParams) -> dict[str, Request]:
    groups = context.open_groups(params.release)
    return {ceremony.request.digest: ceremony.request for group in groups for ceremony in group}


def _take_over(context: CommandContext, params: RequestParams, regular: CeremonyState) -> RequestParams:
    params = replace(params, artifacts=regular.request.artifacts, escalates=regular.request.digest)

    token = check_job_token(context.agent, regular.request, read_evidence(context.agent, regular))
    if token.error:
        return params  # The coordinator may have written these notes, so the user must not sign them.
    return replace(params, ticket=params.ticket or require_readable(regular.notes).ticket)


def _link(draft: RequestDraft, regular: Request | None) -> RequestDraft:
    notes = dict(draft.request.notes or {})
    if regular:
        notes["escalates"] = regular.digest
    return replace(draft, request=replace(draft.request, notes=notes))


def _heading(context: CommandContext, release: ReleaseId, regular: Review | None) -> str:
    if regular is None or regular.request.signer == context.name or regular.job_error:
        return f"Emergency release of {release}"
    who = "CI" if regular.is_by_job else describe_requester(regular.request)
    return f"Emergency release of {release}, with the files that {who} requested"


def _extend(context: CommandContext, regular: Request | None, emergency: Request) -> None:
    """Keep the regular request open for as long as the emergency release is valid, or say who can."""
    if regular is None:
        return
    ceremony = context.agent.state.open_ceremonies.get(regular.digest)
    if ceremony is None:
        return

    until = min(emergency.expires, ceremony.request.expires)
    if until <= ceremony.deadline + MAX_READING_TIME:
        return

    draft = Extension(signer=context.name, signed_at=now(), request=ceremony.request.digest, deadline=until)
    try:
        sign_and_send(context.agent, draft)
    except QuorumsealError:  # The emergency is in the log, so this failure must not look like its own.
        extenders = who_may_extend(ceremony) & ceremony.policy.persons
        others = names_text(sorted(extenders - {context.name}), "or")
        context.agent.warn(
            f"The regular request expires on {time_text(ceremony.deadline)}. To extend it, {others} can run:",
            command=f"quorumseal extend {ceremony.release}",
        )
