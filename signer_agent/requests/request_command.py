# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal request``, which has three modes.

By default, a signer requests one release. With ``--reapprove``, a signer repeats earlier requests. With
``--as-job``, a CI job requests a release. The last two modes list the arguments that they accept, and
refuse all others, so that a new option is never silently ignored.
"""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import read_name
from quorumseal.errors import ExitCode, UserFacingError
from signer_agent.releases.command_context import open_context
from signer_agent.releases.release_argument import add_release_argument
from signer_agent.requests.release_request import ReleaseRequestOptions, add_release_options, request_release
from signer_agent.requests.submission import add_request_options

ABOUT: Final = """\
Request approval for a release, and upload its files to the coordinator. If the
policy allows requesters to approve their own requests, the same confirmation
also signs your approval. To resume an upload, run the same command again.

  quorumseal request widget@1.0 widget.tar.gz
  quorumseal request widget@1.0 --image registry.acme.example/widget:1.0

Omit the files to repeat a request that has expired or that a policy change
interrupted, or a release that became invalid because a key was revoked:

  quorumseal request widget@1.0

To do that for all of your interrupted requests and all invalid releases:

  quorumseal request --reapprove"""
_EVERY_MODE: Final = {"json", "typed", "home", "yes", "no_approve", "no_upload"}
"""The options that every mode accepts. They are harmless if a mode never prompts, approves, or uploads."""
_REAPPROVAL: Final = {"reapprove", "deadline", "reason", "role", "source", "out"}
_JOB: Final = {"as_job", "print_audience", "release", "files", "image", "evidence", "ticket"}


class Options(ReleaseRequestOptions):
    """The options of ``quorumseal request``."""

    lift: bool
    person: str | None
    reapprove: bool
    as_job: str | None
    print_audience: bool


def add_arguments(parser: ArgumentParser) -> None:
    """Declare the arguments of a signer's new request, and the options that select the other two modes."""
    add_release_argument(parser, optional=True)
    add_release_options(parser)
    add = parser.add_argument
    add("--lift", action="store_true", help="lift the revocations and holds that apply to this release")
    add("--for", dest="person", type=read_name, metavar="NAME", help="as a machine signer, act for NAME")
    add("--reapprove", action="store_true", help="repeat all interrupted requests and invalidated releases")
    about = "in CI, send the request to ADDRESS with the job's OIDC token. A job can add only --evidence, "
    about += "--ticket, or --no-upload, so it always gets the policy's deadline"
    add("--as-job", metavar="ADDRESS", help=about)
    about = "with --as-job, only print the audience that the job's token needs"
    add("--print-audience", action="store_true", help=about)
    add_request_options(parser, reason_help="a description for the approvers", requires_reason=False)


def run(options: Options) -> int:
    if options.as_job is not None or options.print_audience:
        return _request_as_job(options)
    if options.reapprove:
        return _request_reapproval(options)
    with open_context(options) as context:
        return request_release(context, options, lift=options.lift, person=options.person)


def _has_other_options(options: Options, accepted: set[str]) -> bool:
    """Return whether the user gave an argument that a mode does not accept."""
    return any(value for name, value in vars(options).items() if name not in accepted | _EVERY_MODE)


def _request_reapproval(options: Options) -> int:
    if _has_other_options(options, _REAPPROVAL):
        reason = "--reapprove repeats each request unchanged, so it does not accept details of a release"
        raise UserFacingError("usage.arguments", reason, "Omit the release and the options that describe it.")
    from signer_agent.requests.reapproval import request_again

    with open_context(options) as context:
        return request_again(context, options)


def _request_as_job(options: Options) -> int:
    has_more = _has_other_options(options, _JOB)
    if has_more or not (options.release and options.has_files):
        reason = "A CI job needs a release and files, and can add only --evidence, --ticket, or --no-upload"
        raise UserFacingError("usage.arguments", reason, "For other options, a person must make the request.")
    from signer_agent.requests.as_job import request_as_job  # Only a CI job needs the OIDC code.

    request_as_job(options.release, options, options.as_job or "", print_audience=options.print_audience)
    return ExitCode.DONE
