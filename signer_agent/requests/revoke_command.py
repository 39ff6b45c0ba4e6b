# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal revoke``, which requests a revocation. ``hold`` reuses most of this module."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text, names_text
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import ReleaseArgument, ReleaseId, add_release_argument
from signer_agent.releases.release_history import approved_releases, find_shared_files
from signer_agent.requests.drafts import RequestParams
from signer_agent.requests.submission import NewRequestOptions, add_request_options, submit_request
from signer_agent.review.local_artifacts import LocalArtifacts
from signer_agent.review.review import private_directory

ABOUT: Final = """\
Request the permanent revocation of a release. A revocation applies to the
version, and also to its files if they appear in any other version. By default,
it excludes files that are already part of other valid releases.

  quorumseal revoke widget@1.0 --reason 'It deletes the cache.'"""


class Options(NewRequestOptions, ReleaseArgument):
    """The options of ``quorumseal revoke``."""

    all_files: bool


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser)
    parser.add_argument("--all-files", action="store_true", help="include files shared with other releases")
    add_request_options(parser, reason_help="what is wrong with the release", requires_reason=True)


def run(options: Options) -> int:
    return request_stop(options, Action.REVOKE)


def request_stop(options: Options, action: Action) -> int:
    """Request a revocation or a hold, depending on ``action``, and return the command's exit code."""
    with open_context(options) as context, private_directory() as directory:
        params = RequestParams(
            action=action,
            release=options.release,
            artifacts=_choose_artifacts(context, options.release, with_shared=options.all_files),
            deadline=options.deadline,
            reason=options.reason,
            ticket=options.ticket,
        )
        return submit_request(context, params, LocalArtifacts(), options, directory)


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
    shared = frozenset[bytes]().union(*sharing.values())
    own = tuple(subject for subject in request.artifacts if subject.digest.sha256 not in shared)
    if sharing:
        files = count_text(len(request.artifacts) - len(own), "file is", "files are")
        excluded = f"{files} shared with {release.product} {names_text(sharing)} and will remain valid."
        context.screen.say(Severity.WARNING, f"{excluded} To include shared files, add --all-files.")
    return own
