# SPDX-License-Identifier: Apache-2.0
"""Confirms, signs, and sends a new request, along with the requester's own approval if the policy allows.

This module also draws the new request for the requester to confirm, before it is signed and appears in any
release record.
"""

from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Iterator, Sequence
from datetime import datetime
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.cli.prompts import confirm
from quorumseal.errors import FormatError
from quorumseal.frozen import plain, replace
from quorumseal.kernel.policy import Action, Rule
from quorumseal.kernel.statements import Request
from quorumseal.messages.formatting import quorum_text
from quorumseal.record.finding_types import Finding
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.artifact_transfer import upload_release
from quorumseal.statements.calendar import Duration
from quorumseal.statements.image_file_split import files_in, images_in
from quorumseal.statements.notes import check_ticket, request_notes, require_readable
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.record_screen import draw_own_findings
from quorumseal.terminal.times import duration_text, time_text
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote, visible
from signer_agent.agent import Agent
from signer_agent.releases.command_context import CommandContext, add_deadline_option
from signer_agent.releases.release_argument import ReleaseId, describe_request
from signer_agent.releases.suggestions import suggesting
from signer_agent.requests.drafts import RequestDraft, RequestParams, draft_request, find_same_request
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
    publication_targets,
    roles_in_quorum,
    sign_approval,
)
from signer_agent.review.local_artifacts import LocalArtifacts, check_approvable
from signer_agent.review.review import review_request
from signer_agent.signing.statements import check_draft, now, sign_draft, with_digest

_IMPLICITLY_ACCEPTED: Final = frozenset({"waiver", "lift"})
"""Warnings that the requester has already accepted by using ``--waive`` or ``--lift``."""
_NOUNS: Final = {Action.BREAK_GLASS: "break-glass release", Action.REVOKE: "revocation"}
_MAX_SHOWN_FILES: Final = 20


class NewRequestOptions(AgentOptions, ConsentOptions):
    """The options that ``add_request_options`` adds."""

    deadline: Duration | None
    ticket: str | None
    no_approve: bool


def add_request_options(parser: ArgumentParser, *, reason_help: str, requires_reason: bool) -> None:
    """Add the options that every command that creates a request accepts."""
    add_ticket_option(parser)
    add_signing_options(parser, reason_help=reason_help, requires_reason=requires_reason)


def add_signing_options(parser: ArgumentParser, *, reason_help: str, requires_reason: bool) -> None:
    """Add the options that apply whenever an agent signs a request, even if it repeats an earlier one."""
    add_deadline_option(parser, "how long approvers have to respond")
    add_no_approve_option(parser)
    add_consent_options(parser, reason_help=reason_help, requires_reason=requires_reason)
    add_agent_options(parser)


def add_ticket_option(parser: ArgumentParser) -> None:
    parser.add_argument("--ticket", type=_read_ticket, metavar="ID", help="a change ticket's ID or URL")


def add_no_approve_option(parser: ArgumentParser) -> None:
    parser.add_argument("--no-approve", action="store_true", help="send the request without approving it")


def _read_ticket(text: str) -> str | None:
    """Validate a ticket reference. An empty value means none, so that CI can pass an unset variable."""
    try:
        return check_ticket(text) if text else None
    except FormatError as error:
        raise ArgumentTypeError(error.facts["detail"]) from None


def can_approve_own_request(agent: Agent, request: Request) -> bool:
    """Return whether the signer can approve their own request under the active policy."""
    rule = agent.state.policy.find_rule(request.action, request.product)
    is_person = request.on_behalf_of is None
    return rule is not None and rule.requester_counts and is_person and bool(roles_in_quorum(agent, request))


def submit_request(
    context: CommandContext,
    params: RequestParams,
    files: LocalArtifacts,
    options: NewRequestOptions,
    directory: str,
) -> int:
    """Review, confirm, sign, and send a request, and return the command's exit code.

    This function is idempotent: if it runs again after an interruption, it signs only what is still missing.
    """
    agent, draft = context.agent, draft_request(context.agent, params, at=now())
    earlier = find_same_request(agent, params, draft.request)
    request, subject = earlier or draft.request, describe_request(draft.request)
    if earlier is None:
        with suggesting(agent, params.release):
            check_draft(agent, request)
    elif earlier.digest not in agent.state.open_ceremonies:
        # Send the request again, because only the coordinator's response shows whether the coordinator is
        # withholding the request or never accepted it.
        agent.resend(earlier)
    may_approve = not options.no_approve and can_approve_own_request(agent, request)
    approves = may_approve and not approved_roles(agent, request)
    if earlier is not None and not approves:
        return _finish(context, params, request, f"You have already requested {subject}.")

    review = review_request(agent, request, files, params.evidence, directory)
    _draw_request(context, params, request, review.findings)
    check_approvable(files, None)
    if params.uploads:
        context.screen.line()
        context.screen.line("The files will be uploaded. To keep them from the coordinator, add --no-upload.")
    if not approves:
        context.screen.line()
        confirm(yes=options.yes)
        return _finish(context, params, send_request(agent, draft), f"You requested {subject}.")

    choices = ApprovalOptions.of(options)
    approval = confirm_checks(context, draft_approval(agent, request, choices), review, choices)
    noun, roles = _NOUNS.get(request.action, request.action), describe_approval([approval])
    question = f"Request this {noun} and approve it{roles}?" if roles else f"Request and approve this {noun}?"
    question = f"Approve this {noun}{roles}?" if earlier else question
    # --reason describes the release and was written before the requester saw any warnings. It justifies the
    # warnings only if the requester also used --yes or --accept-warnings.
    justification = options.reason if options.yes or choices.accepted_warnings else None
    accepted = choices.accepted_warnings | _IMPLICITLY_ACCEPTED
    consent_options = replace(choices, accepted_warnings=accepted, reason=justification)
    comment = obtain_consent(context, question, review, consent_options)
    request = earlier or send_request(agent, draft)
    approval, review = replace(approval, request=request.digest), replace(review, request=request)
    sign_approval(agent, approval, review, comment if review.warnings else None)
    result = f"You requested and approved {subject}{describe_accepted_warnings(review.warnings)}."
    return _finish(context, params, request, result)


def _find_ratification_deadline(context: CommandContext, params: RequestParams) -> datetime | None:
    """Return when the break-glass release that this request would ratify expires, if there is one."""
    earlier = ceremonies_of(context.agent.history, *params.release) if params.action is Action.RELEASE else []
    return context.agent.record(earlier, {}).verdict.ratify_by if earlier else None


def _finish(context: CommandContext, params: RequestParams, request: Request, result: str) -> int:
    """Upload the files and show the result. The upload comes last, so that it cannot block a signature."""
    if params.uploads:
        upload_release(context.agent.transport, request.digest, params.uploads)
        result += " The upload is complete."
    targets = plain(publication_targets(context.agent, request))
    return context.finish(
        params.release, result, {"request": request.digest, "targets": targets}, request=request.digest
    )


def send_request(agent: Agent, draft: RequestDraft) -> Request:
    """Update a draft's timestamp to the current time, sign and send the draft, and return the request."""
    request = with_digest(replace(draft.request, signed_at=now()))
    check_draft(agent, request)
    agent.send(sign_draft(agent, request), draft.attachments)
    return request


def _draw_request(
    context: CommandContext, params: RequestParams, request: Request, findings: Sequence[Finding]
) -> None:
    """Draw a request's files, required approvals, deadline, and reason, followed by the local findings."""
    screen, state = context.screen, context.agent.state
    ratify_by = _find_ratification_deadline(context, params)
    rule = state.policy.find_rule(request.action, request.product)
    assert rule is not None  # noqa: S101 - the caller has checked that the policy allows this request
    screen.say(Severity.WAITING, _heading(request, rule))
    origin = [("Files from", params.origin)] if params.origin else []
    screen.facts(facts := [*origin, *_facts(request, rule, state, ratify_by)])
    if params.reason is not None:
        screen.quote(params.reason, label="Reason".ljust(max(len(label) for label, _ in facts)) + GAP)
    draw_own_findings(screen, findings)


def _heading(request: Request, rule: Rule) -> str:
    release, duration = ReleaseId.of(request), duration_text(rule.duration) if rule.duration else ""
    return {
        Action.RELEASE: f"New release request: {release}",
        Action.BREAK_GLASS: f"New break-glass request: {release}, valid for {duration}",
        Action.HOLD: f"New hold request: suspend {release} for {duration}",
        Action.REVOKE: f"New revocation request: permanently revoke {release}",
    }[request.action]


def _facts(
    request: Request, rule: Rule, state: LogState, ratify_by: datetime | None
) -> Iterator[tuple[str, str]]:
    notes = require_readable(request_notes(request))
    images = [shell_quote(image.address) for image in images_in(request.artifacts)]
    for label, names in (
        ("Images", images),
        ("Files", [quote_untrusted_name(subject.name) for subject in files_in(request.artifacts)]),
    ):
        if names:
            listed = names_text(names, limit=_MAX_SHOWN_FILES)
            yield label, listed if request.action.releases else f"{listed} (in this and any other version)"
    if evidence := [shell_quote(item.name) for item in notes.evidence]:
        yield "Evidence", names_text(evidence, limit=_MAX_SHOWN_FILES)
    if notes.download is not None:
        yield "Download", visible(notes.download, limit=len(notes.download))
    if notes.ticket is not None:
        yield "Ticket", notes.ticket
    if request.on_behalf_of is not None:
        yield "On behalf of", request.on_behalf_of
    settings = require_readable(state.settings) if request.action is Action.BREAK_GLASS else None
    window = duration_text(settings.veto_window).removesuffix("s").replace(" ", "-") if settings else ""
    veto = f", followed by a {window} veto window" if window and rule.veto else ""
    yield "Requires", quorum_text(rule.quorum).capitalize() + veto
    if ratify_by and ratify_by < notes.deadline:
        yield "Deadline", f"{time_text(ratify_by)}, when the break-glass release expires"
        last = time_text(notes.deadline)
        yield "If late", f"The release stops verifying, but approvers can still ratify it until {last}"
    else:
        yield "Deadline", time_text(notes.deadline)
    if settings:
        time_limit = duration_text(settings.report_within)
        yield (
            "Follow-up",
            f"Submit an incident report within {time_limit}, and get the release ratified before it expires",
        )
