# SPDX-License-Identifier: Apache-2.0
"""Confirms, signs, and sends a new request, along with the requester's own approval if the policy allows."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.deadline_option import add_deadline_option
from quorumseal.cli.options import AgentOptions
from quorumseal.cli.prompts import confirm
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.rules.calendar import Duration
from signer_agent.agent import Agent, add_agent_options
from signer_agent.releases.command_context import CommandContext
from signer_agent.releases.release_argument import describe_request
from signer_agent.requests.drafts import RequestDraft, RequestParams, draft_request, find_same_request
from signer_agent.requests.request_screen import draw_request
from signer_agent.review.approval import (
    ApprovalOptions,
    ConsentOptions,
    add_consent_options,
    approved_roles,
    confirm_checks,
    describe_accepted_warnings,
    describe_approval,
    draft_approval,
    obtain_consent,
    roles_in_quorum,
    sign_approval,
)
from signer_agent.review.local_artifacts import LocalArtifacts, check_approvable
from signer_agent.review.review import review_request
from signer_agent.signing.statements import check_draft, now, sign_draft, with_digest

_IMPLICITLY_ACCEPTED: Final = frozenset({"waiver", "lift"})
"""Warnings that the requester has already accepted by using ``--waive`` or ``--lift``."""
_NOUNS: Final = {Action.BREAK_GLASS: "break-glass release", Action.REVOKE: "revocation"}


class NewRequestOptions(AgentOptions, ConsentOptions):
    """The options that ``add_request_options`` adds."""

    deadline: Duration | None
    supersede: bool
    no_approve: bool


def add_request_options(parser: ArgumentParser, *, reason_help: str, requires_reason: bool) -> None:
    """Add the options that every command that creates a request accepts."""
    add_deadline_option(parser, "how long approvers have to respond")
    parser.add_argument("--supersede", action="store_true", help="replace your open request with this one")
    parser.add_argument("--no-approve", action="store_true", help="send the request without approving it")
    add_consent_options(parser, reason_help=reason_help, requires_reason=requires_reason)
    add_agent_options(parser)


def can_approve_own_request(agent: Agent, request: Request) -> bool:
    """Return whether the signer can approve their own request under the active policy."""
    rule = agent.state.policy.find_rule(request.action, request.product)
    is_person = request.on_behalf_of is None
    return rule is not None and rule.requester_counts and is_person and bool(roles_in_quorum(agent, request))


def submit_request(
    context: CommandContext,
    params: RequestParams,
    files: LocalArtifacts,
    approval_options: ApprovalOptions,
    directory: str,
    *,
    no_approve: bool,
) -> int:
    """Review, confirm, sign, and send a request, and return the command's exit code.

    This function is idempotent: if it runs again after an interruption, it signs only what is still missing.
    """
    agent, draft = context.agent, draft_request(context.agent, params, at=now())
    earlier = find_same_request(agent, params, draft.request)
    request, subject = earlier or draft.request, describe_request(draft.request)
    if earlier is None:
        check_draft(agent, request)
    elif not agent.is_air_gapped and earlier.digest not in agent.state.open_ceremonies:
        # Send the request again, because only the coordinator's response shows whether the coordinator is
        # withholding the request or never accepted it.
        for unsent in agent.outbox.undelivered():
            if unsent.statement == earlier:
                agent.send(unsent.envelope, ())
    approves = (
        not no_approve and can_approve_own_request(agent, request) and not approved_roles(agent, request)
    )
    if earlier is not None and not approves:
        result = f"You have already requested {subject}."
        return context.finish(params.release, result, {"request": request.digest})

    review = review_request(agent, request, files, params.evidence, directory)
    draw_request(context.screen, request, params.reason, agent.state, review.findings)
    check_approvable(files, None)
    if not approves:
        context.screen.line()
        confirm(yes=approval_options.yes)
        request = send_request(agent, draft)
        return context.finish(params.release, f"You requested {subject}.", {"request": request.digest})

    approval = confirm_checks(
        context, draft_approval(agent, request, approval_options), review, approval_options
    )
    noun, roles = _NOUNS.get(request.action, request.action), describe_approval([approval])
    question = f"Request this {noun} and approve it{roles}?" if roles else f"Request and approve this {noun}?"
    question = f"Approve this {noun}{roles}?" if earlier else question
    # --reason describes the release and was written before the requester saw any warnings. It justifies the
    # warnings only if the requester also used --yes or --accept-warnings.
    justification = (
        approval_options.reason if approval_options.yes or approval_options.accepted_warnings else None
    )
    accepted = approval_options.accepted_warnings | _IMPLICITLY_ACCEPTED
    consent_options = replace(approval_options, accepted_warnings=accepted, reason=justification)
    comment = obtain_consent(context, question, review, consent_options)
    request = earlier or send_request(agent, draft)
    approval, review = replace(approval, request=request.digest), replace(review, request=request)
    sign_approval(agent, approval, review, comment if review.warnings else None)
    result = f"You requested and approved {subject}{describe_accepted_warnings(review.warnings)}."
    return context.finish(params.release, result, {"request": request.digest})


def send_request(agent: Agent, draft: RequestDraft) -> Request:
    """Update a draft's timestamp to the current time, sign and send the draft, and return the request."""
    request = with_digest(replace(draft.request, signed_at=now()))
    check_draft(agent, request)
    agent.send(sign_draft(agent, request), draft.attachments)
    return request
