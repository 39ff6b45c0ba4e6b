# SPDX-License-Identifier: Apache-2.0
"""``quorumseal approve``."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import AgentOptions
from quorumseal.errors import UserFacingError
from quorumseal.frozen import plain
from quorumseal.terminal.record_screen import draw_review
from signer_agent.agent import add_agent_options
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.last_reviewed import check_is_last_shown, forget_shown, remember_shown
from signer_agent.releases.release_argument import (
    ReleaseId,
    RequestIdOption,
    add_request_option,
    parse_release,
    request_option,
    subject_words,
)
from signer_agent.review.approval import (
    ApprovalOptions,
    ConsentOptions,
    add_consent_options,
    approval_words,
    approved_roles,
    check_may_approve,
    despite_words,
    draft_approval,
    obtain_consent,
    sign_approval,
    state_checks,
)
from signer_agent.review.local_artifacts import (
    ArtifactSources,
    FileOptions,
    add_file_options,
    check_approvable,
)
from signer_agent.review.review import private_directory, review_case

ABOUT: Final = """\
Hash your own copies of a release's files, show what is asked, and sign your
yes. Files that you do not name are looked for in the directory "artifacts" of
your settings, then in the present one.

  quorumseal approve widget@1.0 widget.tar.gz
  quorumseal approve --reapprove     renew your approvals after a policy change,
                                 and approve the releases that a revoked key
                                 made void"""


class Options(AgentOptions, ConsentOptions, FileOptions, RequestIdOption):
    """The options of ``quorumseal approve``."""

    release: str | None
    reapprove: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("release", nargs="?", metavar="RELEASE", help="PRODUCT@VERSION")
    add_file_options(parser)
    parser.add_argument("--reapprove", action="store_true", help="approve resumed requests and void releases")
    add_request_option(parser)
    add_consent_options(parser, why="what colleagues and auditors should know")
    add_agent_options(parser)


def run(options: Options) -> int:
    approval_options, words = (
        ApprovalOptions.of(options),
        [*filter(None, [options.release]), *options.files],
    )
    if options.reapprove and options.request is not None:
        raise UserFacingError("usage.arguments", "--reapprove means many requests", "Leave out --request.")
    release = None if options.reapprove else parse_release(words.pop(0) if words else "")
    sources = ArtifactSources(paths=tuple(words), download=options.download, may_ask=not approval_options.yes)
    with open_context(options) as context, private_directory() as directory:
        if release is not None:
            return _approve(context, release, options.request, sources, approval_options, directory)
        from signer_agent.requests.reapproval import approve_again

        return approve_again(context, sources, approval_options, directory)


def _approve(
    context: CommandContext,
    release: ReleaseId,
    prefix: str | None,
    sources: ArtifactSources,
    approval_options: ApprovalOptions,
    directory: str,
) -> int:
    agent, ceremony_state = context.agent, context.choose(release, prefix)
    request, subject = ceremony_state.request, subject_words(ceremony_state.request)
    approved = approved_roles(agent, request)
    if (
        approved
        and approval_options.roles <= approved
        and (ceremony_state.ending is None or ceremony_state.is_committed)
    ):
        return context.finish(release, f"You have already approved {subject}.")
    context.check_open(ceremony_state)
    draft = draft_approval(agent, request, approval_options)
    check_may_approve(agent, draft, request)
    if approval_options.yes and prefix is None:
        check_is_last_shown(context, request)

    review = review_case(agent, ceremony_state, sources, directory)
    draw_review(context.screen, context.record(release), context.viewer, request.digest, review.findings)
    remember_shown(context, request)
    which = "" if prefix is None else f" {request_option(request)}"
    check_approvable(review.files, context.command(f"reject {release.word}{which} --reason TEXT"))
    draft, despite = state_checks(context, draft, review, approval_options), despite_words(review.warnings)
    why = obtain_consent(
        context, f"Approve {subject}{approval_words([draft])}{despite}?", review, approval_options
    )

    sign_approval(agent, draft, review, why)
    forget_shown(context, request)
    return context.finish(release, f"You approved {subject}{despite}.", {"findings": plain(review.findings)})
