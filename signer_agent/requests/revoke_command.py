# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal revoke``, which requests a revocation. ``hold`` reuses most of this module."""

from argparse import ArgumentParser
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.review_screen import draw_review
from quorumseal.terminal.times import time_text
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import (
    ReleaseArgument,
    ReleaseId,
    RequestIdOption,
    add_release_argument,
    add_request_option,
    request_option,
)
from signer_agent.releases.release_history import approved_releases, find_shared_files
from signer_agent.replica.descriptions import describe_request
from signer_agent.replica.errors import explain
from signer_agent.requests.drafts import RequestDraft, RequestParams, draft_request, find_same_request
from signer_agent.requests.submission import (
    NewRequestOptions,
    add_request_options,
    approve_sent,
    can_approve_as_requester,
    send_request,
    submit_request,
)
from signer_agent.review.approval import (
    ApprovalOptions,
    approved_roles,
    check_may_approve,
    describe_approval,
    draft_approval,
    draft_checked_approval,
    obtain_consent,
)
from signer_agent.review.approving import approve
from signer_agent.review.emergency import is_awaited
from signer_agent.review.local_artifacts import ArtifactSources, LocalArtifacts
from signer_agent.review.review import Review, review_ceremony, review_request
from signer_agent.signing.statements import check_draft, now

ABOUT: Final = """\
Request the revocation of a release. A revocation applies to the version, and
also to its files if they appear in any other version. By default, it excludes
files that are already part of other valid releases. If a colleague has already
requested it, this command approves that request.

  quorumseal revoke widget@1.0 --reason 'It deletes the cache.'"""


class Options(NewRequestOptions, ReleaseArgument, RequestIdOption):
    """The options of ``quorumseal revoke``."""

    all_files: bool


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument("--all-files", action="store_true", help="include files shared with other releases")
    add_request_option(parser)
    add_request_options(parser, reason_help="what is wrong with the release", requires_reason=True)


def run(options: Options) -> int:
    return request_stop(options, Action.REVOKE)


def request_stop(options: Options, action: Action) -> int:
    """Request a revocation or a hold, depending on ``action``, and return the command's exit code."""
    with open_context(options) as context:
        if options.request is not None:
            return _approve_named(context, options, action)

        params = RequestParams(
            action=action,
            release=options.release,
            artifacts=_choose_artifacts(context, options.release, with_shared=options.all_files),
            deadline=options.deadline,
            reason=options.reason,
            ticket=options.ticket,
        )
        draft = draft_request(context.agent, params, at=now())

        if not options.no_approve:
            joinable = _find_joinable(context, draft.request)
            if joinable:
                return _join(context, joinable, params, draft, options)

        def find_simultaneous() -> list[Review]:
            """Skip requests without a decision. Their requesters will find the user's request instead."""
            open_ceremonies = context.agent.state.open_ceremonies
            started = {digest for digest, ceremony in open_ceremonies.items() if ceremony.decisions}
            reviews = _find_joinable(context, draft.request)
            return [review for review in reviews if review.request.digest in started]

        return submit_request(context, params, LocalArtifacts(), options, find_simultaneous)


def _approve_named(context: CommandContext, options: Options, action: Action) -> int:
    """Approve the request that ``--request`` names, even if it has other files or warnings."""
    if options.no_approve or options.all_files or options.ticket or options.deadline:
        reason = "--request approves an existing request, so it accepts no options for a new one"
        raise UserFacingError("usage.arguments", reason, "Omit --request, or omit those options.")

    (named,) = context.choose_group(options.release, options.request)
    if named.request.action is not action:
        reason = f"Nothing was signed, because that request is for {describe_request(named.request)}"
        raise UserFacingError("usage.arguments", reason, "Omit --request.", cause="request")

    context.check_open(named)
    return approve(context, [named], ArtifactSources(), ApprovalOptions.of(options))


def _find_joinable(context: CommandContext, draft: Request) -> list[Review]:
    """Review the colleagues' open requests that ask for the same as a draft, and that the signer can approve.

    A request with a warning that the draft lacks may be a decoy, and must not get in the way of a real stop.
    """
    agent = context.agent
    draft_review = review_request(agent, draft, LocalArtifacts(), {})
    draft_codes = {finding.code for finding in draft_review.warnings}

    joinable = []
    # The request that is closest to its quorum comes first.
    for ceremony in sorted(agent.history.ceremonies_like(draft), key=lambda other: -len(other.decisions)):
        request = ceremony.request
        is_colleagues = request.action is draft.action and request.signer != context.name
        if not (is_colleagues and is_awaited(context, ceremony)):
            continue

        review = review_ceremony(agent, ceremony, ArtifactSources())
        with suppress(QuorumsealError):
            check_may_approve(agent, draft_approval(agent, request), request)
            codes = {finding.code for finding in review.warnings}
            if set(request.artifacts) == set(draft.artifacts) and codes <= draft_codes:
                joinable.append(review)
                continue

        message = f"The open request by {request.signer} has other files or warnings. To review it, run:"
        agent.warn(message, command=context.command(f"review {ceremony.release} {request_option(request)}"))
    return joinable


def _join(
    context: CommandContext,
    joined: Sequence[Review],
    params: RequestParams,
    draft: RequestDraft,
    options: Options,
) -> int:
    """Approve colleagues' requests. Unless that completes a quorum, also send the signer's own request.

    An open request already pauses the delivery, but its requester could cancel it or let it expire.
    """
    agent = context.agent
    review = joined[0]
    choices = ApprovalOptions.of(options)
    subject = describe_request(review.request)
    approval = draft_checked_approval(context, review, choices)

    record = context.record(params.release)
    draw_review(context.screen, record, context.viewer, review.request.digest, review.findings)

    ends = record.request(review.request.digest).hold_ends
    until = f", which would end on {time_text(ends)}" if ends else ""
    question = f"Approve {subject}{describe_approval(approval)}{until}?"
    may_request = _may_request(context, draft)
    if may_request:
        question += (
            " If it still lacks a quorum, you also request it yourself, so that no one else can cancel it."
        )
    comment = obtain_consent(context, question, review, choices)

    agent.open_signing_key()
    digests: list[str] = []
    is_approver = False
    for other in joined:
        digests.append(other.request.digest)
        try:
            approve_sent(agent, other.request, approval, review, comment)
            is_approver = True
        except QuorumsealError as error:  # A thief must not prevent the stop by canceling at the last moment.
            agent.warn(f"{explain(error).reason}.")
            agent.sync()
        if _is_approved(context, digests):
            break

    if may_request and not _is_approved(context, digests):
        own_request = find_same_request(agent, params, draft.request)
        if own_request is None:
            own_request = send_request(agent, draft)
        agent.resend(own_request)  # The request of an earlier run may not have reached the log.
        digests.append(own_request.digest)

        if can_approve_as_requester(agent, own_request) and not approved_roles(agent, own_request):
            approve_sent(agent, own_request, approval, review, comment)
            is_approver = True

    result = f"You approved {subject}." if is_approver else f"You requested {subject}."
    return context.finish(
        params.release, result, {"request": digests[0]}, requests=digests, shows_notified=True
    )


def _is_approved(context: CommandContext, digests: Sequence[str]) -> bool:
    return any(load_ceremony(context.agent.history, digest).is_committed for digest in digests)


def _may_request(context: CommandContext, draft: RequestDraft) -> bool:
    try:
        check_draft(context.agent, draft.request)
    except QuorumsealError:
        return False
    return True


def _choose_artifacts(
    context: CommandContext, release: ReleaseId, *, with_shared: bool
) -> tuple[Subject, ...]:
    """Return the files to revoke or put on hold, excluding files shared with other releases by default.

    A revocation applies to a file in every version. Revoking a shared file, such as a license, would
    therefore invalidate every other release that contains the file.
    """
    released = approved_releases(context.agent.history, release)
    if not released:
        return ()

    request = released[-1].request
    sharing = {} if with_shared else find_shared_files(context.agent, request)
    shared_hashes = {sha256 for hashes in sharing.values() for sha256 in hashes}
    chosen = tuple(subject for subject in request.artifacts if subject.digest.sha256 not in shared_hashes)

    if sharing:
        files = count_text(len(request.artifacts) - len(chosen), "file is", "files are")
        excluded = f"{files} shared with {release.product} {names_text(sharing)} and will remain valid."
        context.screen.say(Severity.WARNING, f"{excluded} To include shared files, add --all-files.")
    return chosen
