# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal request``, which has three modes.

By default, a signer requests one release. Without a release, they repeat their unfinished requests. With
``--as-job``, a CI job requests a release. The last two modes list the arguments that they accept, and
refuse all others, so that a new option is never silently ignored.
"""

from argparse import ArgumentParser
from copy import copy
from typing import Final

from quorumseal.cli.options import read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.next_steps import REPEATING_ACTIONS
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.duties import Duty, duties_of, read_unfinished
from signer_agent.releases.duty_queue import build_queue, run_queue
from signer_agent.releases.release_argument import ReleaseId, add_release_argument
from signer_agent.releases.unfinished_uploads import finishing_request
from signer_agent.requests.release_request import ReleaseRequestOptions, add_release_options, request_release
from signer_agent.requests.reuse import choose_reused_request
from signer_agent.requests.submission import add_request_options

ABOUT: Final = """\
Request approval for a release, and upload its files to the coordinator. If the
policy allows requesters to approve their own requests, the same confirmation
also signs your approval. To resume an upload, run the same command again.

  quorumseal request widget@1.0 widget.tar.gz
  quorumseal request widget@1.0 --image registry.acme.example/widget:1.0

Omit the files to repeat your own request, with its reason, ticket, evidence,
waivers, and lifts. Do this if it has expired, if a policy change interrupted
it, or if its release needs new approvals. Others must list their own files.

  quorumseal request widget@1.0

Omit the release too, to go through all the requests that you need to repeat:

  quorumseal request"""
_EVERY_MODE: Final = {"typed", "home", "no_approve", "no_upload"}
"""The options that every mode accepts. They are harmless if a mode never approves or uploads."""
_QUEUE: Final = {"deadline", "role", "check", "accept_warnings", "source", "out"}
_JOB: Final = {
    "as_job",
    "print_audience",
    "release",
    "files",
    "image",
    "sbom",
    "evidence",
    "ticket",
    "json",
    "yes",
}


class Options(ReleaseRequestOptions):
    """The options of ``quorumseal request``."""

    lift: bool
    person: str | None
    as_job: str | None
    print_audience: bool


def add_arguments(parser: ArgumentParser) -> None:
    """Declare the arguments of a signer's new request, and the options for a CI job."""
    add_release_argument(parser, optional=True)
    add_release_options(parser)

    add = parser.add_argument
    add("--lift", action="store_true", help="lift the revocations and holds that apply to this release")
    add("--for", dest="person", type=read_name, metavar="NAME", help="as a machine signer, act for NAME")

    about = "in CI, send the request to ADDRESS with the job's OIDC token. A job can add only --evidence, "
    about += "--image, --sbom, --ticket, or --no-upload, so it always gets the policy's deadline"
    add("--as-job", metavar="ADDRESS", help=about)
    about = "with --as-job, only print the audience that the job's token needs"
    add("--print-audience", action="store_true", help=about)

    add_request_options(parser, reason_help="a description for the approvers", requires_reason=False)


def run(options: Options) -> int:
    if options.as_job is not None or options.print_audience:
        return _request_as_job(options)
    if options.release is None:
        return _repeat_unfinished(options)
    with (
        open_context(options) as context,
        finishing_request(context, options.release, has_files=options.has_files),
    ):
        return request_release(context, options, lift=options.lift, person=options.person)


def _has_other_options(options: Options, accepted: set[str]) -> bool:
    """Return whether the user gave an argument that a mode does not accept."""
    return any(value for name, value in vars(options).items() if name not in accepted | _EVERY_MODE)


def _repeat_unfinished(options: Options) -> int:
    if _has_other_options(options, _QUEUE):
        reason = "--yes, --json, and the options that describe one request need a release"
        raise UserFacingError("usage.arguments", reason, "Give the release, such as widget@1.0.")

    with open_context(options) as context:
        duties = duties_of(context.name, read_unfinished(context.agent))
        queue = build_queue(
            duty for duty in duties if duty.step.action in REPEATING_ACTIONS and not duty.step.needs_files
        )
        if not queue:
            reason = "No request is waiting for you to repeat it"
            next_step = (
                "To repeat an expired request, give its release. For a new request, also give the files. "
                "To see what is left to do, run:"
            )
            raise UserFacingError("release.unknown", reason, next_step, command=context.command("list"))

        return run_queue(context, queue, lambda release: _repeat(context, release, queue[release], options))


def _repeat(context: CommandContext, release: ReleaseId, duty: Duty, options: Options) -> int:
    """Run the command that a duty names, unless it would repeat a request that is newer than the duty."""
    known = {request.digest for request in duty.record.requests}
    if choose_reused_request(context.agent, release).request.digest not in known:
        reason = f"A new request for {release} was made in your name after this command started"
        command = context.command(f"show {release.argument}")
        raise UserFacingError("review.other", reason, "To see what happened, run:", command=command)

    named = copy(options)
    named.release = release
    return request_release(context, named)


def _request_as_job(options: Options) -> int:
    if _has_other_options(options, _JOB) or not options.release or not options.has_files:
        reason = "A CI job needs a release and files, "
        reason += "and can add only --evidence, --image, --sbom, --ticket, or --no-upload"
        raise UserFacingError("usage.arguments", reason, "For other options, a person must make the request.")

    from signer_agent.requests.as_job import request_as_job  # Only a CI job needs the OIDC code.

    request_as_job(options.release, options, options.as_job or "", print_audience=options.print_audience)
    return ExitCode.DONE
