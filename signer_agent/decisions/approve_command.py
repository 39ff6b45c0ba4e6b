# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal approve``, which reviews a request and signs an approval."""

from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.next_steps import PendingAction
from quorumseal.replay.ceremony_state import CeremonyState, load_ceremony
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.duties import Duty, duties_of, read_unfinished
from signer_agent.releases.duty_queue import build_queue, run_queue
from signer_agent.releases.last_reviewed import check_is_last_reviewed
from signer_agent.releases.release_argument import (
    ReleaseId,
    RequestIdOption,
    add_request_option,
    parse_release,
    request_option,
    select_only_group,
)
from signer_agent.replica.descriptions import describe_request
from signer_agent.review.approval import ApprovalOptions, ConsentOptions, add_consent_options, approved_roles
from signer_agent.review.approving import approve, choose_next
from signer_agent.review.emergency import is_awaited
from signer_agent.review.local_artifacts import ArtifactSources, add_layers_option

ABOUT: Final = """\
Review a release and sign your approval. Quorumseal compares your own copies of
the release files with the hashes in the request. It looks for files that you
do not specify in the directory from your "artifacts" setting, and then in the
current directory. It downloads the remaining files, and the previous release
to compare them with, from the coordinator. With --yes, the files that you
specify must be the whole release, except for SBOMs that the policy requires.

  quorumseal approve
  quorumseal approve widget@1.0 widget.tar.gz

Without a release, this goes through the releases that are waiting for you,
most urgent first. Each has its own review and confirmation, and canceling
skips it.

If a release is an emergency, one confirmation signs both the emergency
approval and your regular one. With --yes, the command signs one approval, and
approves an emergency only if --request names it."""


class Options(AgentOptions, ConsentOptions, RequestIdOption):
    """The options of ``quorumseal approve``."""

    release: str | None
    files: list[str]
    no_layers: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("release", nargs="?", metavar="RELEASE", help="the release, as PRODUCT@VERSION")
    add("files", nargs="*", metavar="FILE", help="your copies of the release files, or their directory")
    add_layers_option(parser)
    add_request_option(parser)
    add_consent_options(parser, reason_help="why you accept the warnings, or another comment")
    add_agent_options(parser)


def run(options: Options) -> int:
    sources = ArtifactSources(
        paths=tuple(options.files),
        is_exclusive=bool(options.yes and options.files),
        skips_layers=options.no_layers,
    )
    if options.release is None:
        _check_queue_options(options)
        with open_context(options) as context:
            return _approve_waiting(context, sources, ApprovalOptions.of(options))

    release = parse_release(options.release)
    with open_context(options) as context:
        return approve(context, _choose(context, release, options), sources, ApprovalOptions.of(options))


def _check_queue_options(options: Options) -> None:
    """Keep a script from approving whatever waits, and one reason from accepting every critical finding."""
    if options.yes or options.json or options.request or options.reason:
        reason = "--yes, --json, --request, and --reason need a release, because they apply to one approval"
        raise UserFacingError("usage.arguments", reason, "Give the release, such as widget@1.0.")


def _approve_waiting(context: CommandContext, sources: ArtifactSources, choices: ApprovalOptions) -> int:
    """Go through the release requests that wait for the signer now, and ignore any that arrive later."""
    queue = build_queue(_find_waiting_releases(context))
    groups_at_start = {release: context.open_groups(release) for release in queue}

    def approve_one(release: ReleaseId) -> int:
        current = {ceremony.request.digest: ceremony for ceremony in context.ceremonies(release)}
        group = [current[ceremony.request.digest] for ceremony in select_only_group(groups_at_start[release])]
        return approve(context, group, sources, choices)

    return run_queue(context, queue, approve_one)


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


def _find_waiting_releases(context: CommandContext) -> list[Duty]:
    """Return the signer's duties to approve a release, or raise an error if there are none."""
    agent = context.agent
    releases = []
    stops = []
    for duty in duties_of(context.name, read_unfinished(agent)):
        if duty.step.action is not PendingAction.DECIDE:
            continue

        request = load_ceremony(agent.history, duty.step.request or "").request
        if request.action.releases:
            releases.append(duty)
        else:
            stops.append(request)

    if releases:
        return releases
    if stops:
        raise _stop_error(context, stops[0])

    reason = "No release is waiting for your approval"
    command = context.command("list")
    raise UserFacingError("release.unknown", reason, "To list the releases, run:", command=command)
