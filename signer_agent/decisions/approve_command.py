# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal approve``, which reviews a request and signs an approval."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import UserFacingError
from quorumseal.frozen import plain
from quorumseal.terminal.record_screen import draw_review
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.last_reviewed import check_is_last_reviewed, forget_reviewed, remember_reviewed
from signer_agent.releases.release_argument import (
    ReleaseId,
    RequestIdOption,
    add_request_option,
    describe_request,
    parse_release,
    request_option,
)
from signer_agent.review.approval import (
    ApprovalOptions,
    ConsentOptions,
    add_consent_options,
    approved_roles,
    check_may_approve,
    confirm_checks,
    describe_accepted_warnings,
    describe_approval,
    draft_approval,
    obtain_consent,
    publication_targets,
    sign_approval,
)
from signer_agent.review.local_artifacts import (
    ArtifactSources,
    FileOptions,
    add_file_options,
    check_approvable,
)
from signer_agent.review.review import private_directory, review_ceremony

ABOUT: Final = """\
Review a request and sign your approval. Quorumseal compares your own copies of
the release files with the hashes in the request. It looks for files that you
do not specify in the directory from your "artifacts" setting, and then in the
current directory. It downloads the remaining files, and the previous release
to compare them with, from the coordinator.

  quorumseal approve widget@1.0
  quorumseal approve widget@1.0 widget.tar.gz

To renew your approvals after a policy change, or to reapprove releases that
became invalid because a key was revoked:

  quorumseal approve --reapprove"""


class Options(AgentOptions, ConsentOptions, FileOptions, RequestIdOption):
    """The options of ``quorumseal approve``."""

    release: str | None
    reapprove: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("release", nargs="?", metavar="RELEASE", help="the release, as PRODUCT@VERSION")
    add_file_options(parser)
    add("--reapprove", action="store_true", help="approve all resumed requests and invalidated releases")
    add_request_option(parser)
    add_consent_options(parser, reason_help="why you accept the warnings, or another comment")
    add_agent_options(parser)


def run(options: Options) -> int:
    arguments = [*filter(None, [options.release]), *options.files]
    if options.reapprove and options.request is not None:
        reason = "--reapprove cannot be combined with --request, because it applies to all affected requests"
        raise UserFacingError("usage.arguments", reason, "Omit one of the two options.")
    release = None if options.reapprove else parse_release(arguments.pop(0) if arguments else "")
    sources = ArtifactSources(paths=tuple(arguments), download=options.download, may_ask=not options.yes)
    with open_context(options) as context, private_directory() as directory:
        if release is not None:
            return _approve(context, release, sources, options, directory)
        from signer_agent.requests.reapproval import approve_again

        return approve_again(context, sources, ApprovalOptions.of(options), directory)


def _approve(
    context: CommandContext, release: ReleaseId, sources: ArtifactSources, options: Options, directory: str
) -> int:
    choices = ApprovalOptions.of(options)
    agent, ceremony = context.agent, context.choose(release, options.request)
    request, subject = ceremony.request, describe_request(ceremony.request)
    approved = approved_roles(agent, request)
    if approved and choices.roles <= approved and (ceremony.ending is None or ceremony.is_committed):
        return context.finish(release, f"You have already approved {subject}.", request=request.digest)
    context.check_open(ceremony)
    draft = draft_approval(agent, request, choices)
    check_may_approve(agent, draft, request)
    if options.yes and options.request is None:
        check_is_last_reviewed(context, request)

    review = review_ceremony(agent, ceremony, sources, directory)
    draw_review(context.screen, context.record(release), context.viewer, request.digest, review.findings)
    remember_reviewed(context, request)
    which = "" if options.request is None else f" {request_option(request)}"
    check_approvable(review.files, context.command(f"reject {release.argument}{which} --reason TEXT"))
    draft = confirm_checks(context, draft, review, choices)
    comment = obtain_consent(context, f"Approve {subject}{describe_approval([draft])}?", review, choices)

    sign_approval(agent, draft, review, comment)
    forget_reviewed(context, request)
    result = f"You approved {subject}{describe_accepted_warnings(review.warnings)}."
    targets = plain(publication_targets(agent, request))
    return context.finish(
        release, result, {"findings": plain(review.findings), "targets": targets}, request=request.digest
    )
