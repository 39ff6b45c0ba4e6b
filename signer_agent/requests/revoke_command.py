# SPDX-License-Identifier: Apache-2.0
"""``quorumseal revoke``, and what ``hold`` shares with it."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text, names_text
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import ReleaseArgument, ReleaseId, add_release_argument
from signer_agent.releases.release_history import find_sharing, released_as
from signer_agent.requests.drafts import RequestParams
from signer_agent.requests.submission import NewRequestOptions, add_request_options, ask_for
from signer_agent.review.approval import ApprovalOptions
from signer_agent.review.local_artifacts import LocalArtifacts
from signer_agent.review.review import private_directory

ABOUT: Final = """\
Ask to take a release back for good: its version, and its files under whatever
version. Files that good releases share are left out.

  quorumseal revoke widget@1.0 --reason 'It deletes the cache.'"""


class Options(NewRequestOptions, ReleaseArgument):
    """The options of ``quorumseal revoke``."""

    all_files: bool


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument("--all-files", action="store_true", help="also those that other releases share")
    add_request_options(parser, why="what is wrong with it", needs_why=True)


def run(options: Options) -> int:
    return request_stop(options, Action.REVOKE)


def request_stop(options: Options, action: Action) -> int:
    with open_context(options) as context, private_directory() as directory:
        params = RequestParams(
            action=action,
            release=options.release,
            artifacts=_choose_artifacts(context, options.release, with_shared=options.all_files),
            deadline=options.deadline,
            why=options.reason,
            supersede=options.supersede,
        )
        return ask_for(
            context,
            params,
            LocalArtifacts(),
            ApprovalOptions.of(options),
            directory,
            no_approve=options.no_approve,
        )


def _choose_artifacts(
    context: CommandContext, release: ReleaseId, *, with_shared: bool
) -> tuple[Subject, ...]:
    """Only a lift frees revoked bytes, so a license file would stop every other release that has it."""
    released = released_as(context.agent.history, release)
    if not released:
        return ()
    request = released[-1].request
    sharing = {} if with_shared else find_sharing(context.agent, request)
    shared = frozenset[bytes]().union(*sharing.values())
    own = tuple(subject for subject in request.artifacts if subject.digest.sha256 not in shared)
    if sharing:
        files = count_text(len(request.artifacts) - len(own), "file stays", "files stay")
        says = (
            f"{files} good as part of {release.product} {names_text(sharing)}; --all-files stops that, too."
        )
        context.screen.say(Severity.WARNING, says)
    return own
