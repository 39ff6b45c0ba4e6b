# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal approve``, which reviews a request and signs an approval."""

import os
from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.terminal.formatting import names_text
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.last_reviewed import check_is_last_reviewed
from signer_agent.releases.release_argument import (
    ReleaseId,
    RequestIdOption,
    add_request_option,
    describe_request,
    parse_release,
    request_option,
)
from signer_agent.review.approval import ApprovalOptions, ConsentOptions, add_consent_options, approved_roles
from signer_agent.review.approving import approve, choose_next
from signer_agent.review.emergency import is_awaited
from signer_agent.review.local_artifacts import ArtifactSources

ABOUT: Final = """\
Review a release and sign your approval. Quorumseal compares your own copies of
the release files with the hashes in the request. It looks for files that you
do not specify in the directory from your "artifacts" setting, and then in the
current directory. It downloads the remaining files, and the previous release
to compare them with, from the coordinator. With --yes, the files that you
specify must be the whole release.

  quorumseal approve
  quorumseal approve widget@1.0 widget.tar.gz

Without a release, this reviews the one that is waiting for you. If the release
is an emergency, one confirmation signs both the emergency approval and your
regular one. With --yes, it signs one approval, and approves an emergency only
if --request names it.

To renew your approvals after a policy change, or to reapprove releases that
became invalid because a key was revoked:

  quorumseal approve --reapprove"""


class Options(AgentOptions, ConsentOptions, RequestIdOption):
    """The options of ``quorumseal approve``."""

    release: str | None
    files: list[str]
    reapprove: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("release", nargs="?", metavar="RELEASE", help="the release, as PRODUCT@VERSION")
    add("files", nargs="*", metavar="FILE", help="your copies of the release files, or their directory")
    add("--reapprove", action="store_true", help="approve all resumed requests and invalidated releases")
    add_request_option(parser)
    add_consent_options(parser, reason_help="why you accept the warnings, or another comment")
    add_agent_options(parser)


def run(options: Options) -> int:
    arguments = [*filter(None, [options.release]), *options.files]
    # With --yes, a reason would accept the critical findings of releases that the signer has not even named.
    if options.reapprove and (options.request or options.reason or not all(map(os.path.isdir, arguments))):
        reason = (
            "--reapprove covers many requests, so it accepts directories, but no file, --request, or --reason"
        )
        raise UserFacingError("usage.arguments", reason, "Omit it, or approve one release at a time.")
    release = parse_release(arguments.pop(0)) if arguments and not options.reapprove else None
    if release is None and not options.reapprove and (options.yes or options.request):
        reason = "--yes and --request need a release, so that a script cannot approve whatever is waiting"
        raise UserFacingError("usage.arguments", reason, "Give the release, such as widget@1.0.")
    sources = ArtifactSources(paths=tuple(arguments), is_exclusive=bool(options.yes and arguments))
    with open_context(options) as context:
        if options.reapprove:
            from signer_agent.requests.reapproval import approve_again

            return approve_again(context, sources, ApprovalOptions.of(options))
        group = _choose(context, release or _find_waiting_release(context), options)
        return approve(context, group, sources, ApprovalOptions.of(options))


def _choose(context: CommandContext, release: ReleaseId, options: Options) -> list[CeremonyState]:
    group = context.choose_group(release, options.request)
    first = group[0]
    if not first.request.action.releases:
        context.check_open(first)
        raise _stop_error(context, first.request, is_named=options.request is not None)
    if options.request is not None or first.ending:
        return group
    if not options.yes:
        return group
    # A script must not turn into an emergency approver because somebody escalated after its review.
    chosen = first if is_awaited(context, first) else choose_next(context, group)
    if chosen.request.action is Action.BREAK_GLASS and not approved_roles(context.agent, chosen.request):
        if first.request.action is Action.BREAK_GLASS or is_awaited(context, chosen):
            raise context.unnamed_error(chosen, "approve an emergency")
        chosen = first
    check_is_last_reviewed(context, first.request)
    return [chosen]


def _stop_error(context: CommandContext, stop: Request, *, is_named: bool = False) -> UserFacingError:
    """Return the error that refuses to approve a hold or revocation with the command for releases."""
    reason = f"Nothing was signed, because the open request is for {describe_request(stop)}"
    selector = f" {request_option(stop)}" if is_named else ""
    command = context.command(f"{stop.action} {ReleaseId.of(stop).argument}{selector} --reason TEXT")
    return UserFacingError("usage.arguments", reason, "To support it, run:", cause="request", command=command)


def _find_waiting_release(context: CommandContext) -> ReleaseId:
    """Return the only release that waits for the signer's approval, or raise an error that lists them."""
    awaited = [
        own.request for own in context.agent.state.open_ceremonies.values() if is_awaited(context, own)
    ]
    releases = [*dict.fromkeys(ReleaseId.of(request) for request in awaited if request.action.releases)]
    releases.sort(key=lambda release: not context.record(release).verdict.break_glass)
    if len(releases) == 1:
        return releases[0]
    if awaited and not releases:
        raise _stop_error(context, awaited[0])
    if not releases:
        reason, command = "No release is waiting for your approval", context.command("list")
        raise UserFacingError("release.unknown", reason, "To list the releases, run:", command=command)
    reason = f"{len(releases)} releases are waiting for you: {names_text(own.argument for own in releases)}"
    command = context.command(f"approve {releases[0].argument}")
    raise UserFacingError("usage.arguments", reason, "To start with the most urgent, run:", command=command)
