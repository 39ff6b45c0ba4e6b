# SPDX-License-Identifier: Apache-2.0
"""Ask for something, and approve it by the same yes where the requester counts."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.deadline_option import add_deadline_option
from quorumseal.cli.options import AgentOptions
from quorumseal.cli.prompts import confirm
from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.rules.calendar import Span
from signer_agent.agent import Agent, add_agent_options
from signer_agent.releases.command_context import CommandContext
from signer_agent.releases.release_argument import subject_words
from signer_agent.requests.drafts import RequestDraft, RequestParams, draft_request, find_same_request
from signer_agent.requests.request_screen import draw_request
from signer_agent.review.approval import (
    ApprovalOptions,
    ConsentOptions,
    add_consent_options,
    approval_words,
    approved_roles,
    despite_words,
    draft_approval,
    obtain_consent,
    roles_in_quorum,
    sign_approval,
    state_checks,
)
from signer_agent.review.local_artifacts import LocalArtifacts, check_approvable
from signer_agent.review.review import review_request
from signer_agent.signing.statements import check_draft, now, sign_draft, with_digest

_ASKED_FOR: Final = frozenset({"waiver", "lift"})
"""Warnings that a requester has named already, by an option."""


class NewRequestOptions(AgentOptions, ConsentOptions):
    """The options that ``add_request_options`` adds."""

    deadline: Span | None
    supersede: bool
    no_approve: bool


def add_request_options(parser: ArgumentParser, *, why: str, needs_why: bool) -> None:
    add_deadline_option(parser, "time to decide")
    parser.add_argument("--supersede", action="store_true", help="replace your open request")
    parser.add_argument("--no-approve", action="store_true", help="do not approve it, though you would count")
    add_consent_options(parser, why=why, needs_why=needs_why)
    add_agent_options(parser)


def counts_as_requester(agent: Agent, request: Request) -> bool:
    rule = agent.state.policy.find_rule(request.action, request.product)
    is_person = request.on_behalf_of is None
    return rule is not None and rule.requester_counts and is_person and bool(roles_in_quorum(agent, request))


def ask_for(
    context: CommandContext,
    params: RequestParams,
    files: LocalArtifacts,
    approval_options: ApprovalOptions,
    directory: str,
    *,
    no_approve: bool,
) -> int:
    """Run again after an interruption, it signs only what is still missing."""
    agent, draft = context.agent, draft_request(context.agent, params, at=now())
    earlier = find_same_request(agent, params, draft.request)
    request, subject = earlier or draft.request, subject_words(draft.request)
    if earlier is None:
        check_draft(agent, request)
    elif not agent.is_air_gapped and earlier.digest not in agent.state.open_ceremonies:
        # Only the answer to sending it shows whether the coordinator withholds it, or never took it.
        for kept in agent.journal.unarrived():
            if kept.statement == earlier:
                agent.send(kept.envelope, ())
    approves = not no_approve and counts_as_requester(agent, request) and not approved_roles(agent, request)
    if earlier is not None and not approves:
        return context.finish(
            params.release, f"You have already asked for {subject}.", {"request": request.digest}
        )

    review = review_request(agent, request, files, params.evidence, directory)
    draw_request(context.screen, request, params.why, agent.state, review.findings)
    check_approvable(files, None)
    if not approves:
        context.screen.line()
        confirm(yes=approval_options.yes)
        request = send_request(agent, draft)
        return context.finish(params.release, f"You asked for {subject}.", {"request": request.digest})

    approval = state_checks(
        context, draft_approval(agent, request, approval_options), review, approval_options
    )
    despite = despite_words(review.warnings)
    question = f"{'Approve' if earlier else 'Ask, and approve'} it{approval_words([approval])}{despite}?"
    # --reason says what the release is for, and was written before the warnings were seen.
    excuse = approval_options.why if approval_options.yes or approval_options.despite else None
    why = obtain_consent(
        context,
        question,
        review,
        replace(approval_options, despite=approval_options.despite | _ASKED_FOR, why=excuse),
    )
    request = earlier or send_request(agent, draft)
    approval, review = replace(approval, request=request.digest), replace(review, request=request)
    sign_approval(agent, approval, review, why if review.warnings else None)
    return context.finish(
        params.release, f"You asked for {subject}, and approved it{despite}.", {"request": request.digest}
    )


def send_request(agent: Agent, draft: RequestDraft) -> Request:
    """Return the request as it was signed: only its date is new."""
    request = with_digest(replace(draft.request, signed_at=now()))
    check_draft(agent, request)
    agent.send(sign_draft(agent, request), draft.attachments)
    return request
