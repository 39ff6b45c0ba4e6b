# SPDX-License-Identifier: Apache-2.0
"""``quorumseal request``, and what ``break-glass`` shares with it."""

import re
from argparse import ArgumentParser, ArgumentTypeError
from collections import Counter
from collections.abc import Sequence
from typing import Final

from quorumseal.addon_api.hooks import JOB_REQUESTER
from quorumseal.artifacts.digests import hash_files
from quorumseal.artifacts.finder import HashedFile
from quorumseal.cli.options import read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.kernel.policy import Action
from quorumseal.rules.ceremony_state import CeremonyState, cases_of
from quorumseal.rules.file_names import check_names
from quorumseal.rules.notes import request_notes, require_readable
from quorumseal.terminal.screen import progress_meter
from quorumseal.terminal.untrusted_text import as_name
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import ReleaseId, add_release_argument, parse_release
from signer_agent.requests.drafts import RequestParams
from signer_agent.requests.submission import NewRequestOptions, add_request_options, ask_for
from signer_agent.review.approval import ApprovalOptions
from signer_agent.review.evidence import gather_evidence, name_files
from signer_agent.review.local_artifacts import (
    ArtifactSources,
    LocalArtifacts,
    check_approvable,
    gather_files,
)
from signer_agent.review.review import private_directory

ABOUT: Final = """\
Ask for the approval of a release. Where the policy counts the requester, the
same yes signs your approval.

  quorumseal request widget@1.0 widget.tar.gz
  quorumseal request widget@1.0 --image registry.acme.example/widget:1.0
  quorumseal request widget@1.0    the same files again: ratifies a break-glass
  quorumseal request --reapprove       resume requests after a policy change, and
                                 request again the releases that a revoked key
                                 made void"""


class ReleaseRequestOptions(NewRequestOptions):
    """The options that ``quorumseal request`` and ``quorumseal break-glass`` share."""

    release: ReleaseId | None
    files: list[str]
    image: list[str]
    evidence: list[str]
    download: str | None
    waive: list[str]


class Options(ReleaseRequestOptions):
    """The options of ``quorumseal request``."""

    lift: bool
    person: str | None
    reapprove: bool
    as_job: str | None
    print_audience: bool


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser, optional=True)
    add_release_options(parser)
    add = parser.add_argument
    add("--lift", action="store_true", help="free it from the revocations and holds that apply")
    add("--for", dest="person", type=read_name, metavar="NAME", help="as a machine: the person you ask for")
    add("--reapprove", action="store_true", help="repeat interrupted requests and void releases")
    add("--as-job", metavar="ADDRESS", help="in a pipeline: ask that coordinator by the forge's token")
    add("--print-audience", action="store_true", help="only print what that token must be made for")
    add_request_options(parser, why="what approvers should know", needs_why=False)


def add_release_options(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("files", nargs="*", metavar="FILE", help="a file of the release, or a directory with all")
    add("--image", action="append", default=[], metavar="IMAGE", help="an image that you have pushed")
    add("--evidence", action="append", default=[], metavar="FILE", help="attach it, such as a test report")
    add(
        "--download",
        type=_read_address,
        metavar="URL",
        help="the web directory in which approvers find the files",
    )
    add("--waive", type=read_name, action="append", default=[], metavar="CHECK", help="ask to do without it")


def run(options: Options) -> int:
    if options.as_job is not None or options.print_audience:
        return _ask_as_job(options)
    if not options.reapprove:
        return request_release(options, Action.RELEASE, lift=options.lift, person=options.person)
    single = options.release, options.evidence, options.download, options.waive, options.lift
    if any(single) or options.supersede or options.person or options.image:
        reason = "--reapprove asks for each release as it was"
        raise UserFacingError("usage.arguments", reason, "Leave out the release, and the options about one.")
    from signer_agent.requests.reapproval import start_again

    with open_context(options) as context, private_directory() as directory:
        return start_again(
            context,
            options.deadline,
            ApprovalOptions.of(options),
            directory,
            no_approve=options.no_approve,
        )


def request_release(
    options: ReleaseRequestOptions, action: Action, *, lift: bool = False, person: str | None = None
) -> int:
    release = options.release or parse_release("")
    with open_context(options) as context, private_directory() as directory:
        download = options.download
        if options.files or options.image:
            files, artifacts = _name_artifacts(options)
        else:
            before = _find_asked_before(context, release)
            artifacts, download = (
                before.request.artifacts,
                download or require_readable(request_notes(before.request)).download,
            )
            files = gather_files(before.request, None, ArtifactSources(), context.agent.settings, directory)
        params = RequestParams(
            action=action,
            release=release,
            artifacts=artifacts,
            deadline=options.deadline,
            why=options.reason,
            evidence=gather_evidence(options.evidence),
            download=download,
            supersede=options.supersede,
            waivers=frozenset(options.waive),
            lift=lift,
            on_behalf_of=person,
        )
        return ask_for(
            context, params, files, ApprovalOptions.of(options), directory, no_approve=options.no_approve
        )


def _ask_as_job(options: Options) -> int:
    has_more = any((
        *(options.reapprove, options.person, options.lift, options.waive, options.reason, options.deadline),
        *(options.supersede, options.check, options.role, options.accept_warnings, options.source, options.out),
    ))  # fmt: skip
    if has_more or not (options.release and (options.files or options.image)):
        reason = "A job names a release, its files or images, --evidence and --download, and nothing else"
        raise UserFacingError("usage.arguments", reason, "For anything else, a person asks.")
    files, artifacts = _name_artifacts(options)
    check_approvable(files, None)
    JOB_REQUESTER.load().ask_as_job(
        options.release,
        artifacts,
        gather_evidence(options.evidence),
        download=options.download,
        address=None if options.print_audience else options.as_job,
        as_json=options.json,
    )
    return ExitCode.DONE


def _name_artifacts(options: ReleaseRequestOptions) -> tuple[LocalArtifacts, tuple[Subject, ...]]:
    files = _hash_own_files(options.files) if options.files else LocalArtifacts()
    if options.image:
        from signer_agent.review.images import name_images

        files = replace(files, images=name_images(options.image))
    # Images first: cosign shows the first digest of an approval.
    in_images = (artifact for image in files.images for artifact in image.requested.subjects)
    artifacts = (*in_images, *(file.artifact for file in files.hashed))
    _check_apart(artifacts)
    return files, artifacts


def _check_apart(artifacts: Sequence[Subject]) -> None:
    for name, uses in Counter(subject.name for subject in artifacts).items():
        if uses > 1:
            reason = f"Two artifacts would be called {as_name(name)}"
            raise UserFacingError("usage.arguments", reason, "Name each repository once, or rename the file.")


def _hash_own_files(paths: Sequence[str]) -> LocalArtifacts:
    named = dict(sorted(name_files(paths).items()))
    check_names([*named])
    hashes = hash_files([*named.values()], progress_meter("Hashing"))
    hashed = (
        HashedFile(
            artifact=Subject(name=name, digest=Sha256(sha256=file.sha256)),
            path=found.path,
            sha256=file.sha256,
        )
        for (name, found), file in zip(named.items(), hashes, strict=True)
    )
    return LocalArtifacts(hashed=tuple(hashed))


def _find_asked_before(context: CommandContext, release: ReleaseId) -> CeremonyState:
    """Only bytes that were approved, or that one has signed for: a machine can ask in anybody's name."""
    cases = [
        ceremony_state
        for ceremony_state in cases_of(context.agent.history, *release)
        if ceremony_state.request.action.releases
    ]
    approved = [ceremony_state for ceremony_state in cases if ceremony_state.is_committed]
    if known := approved or [
        ceremony_state for ceremony_state in cases if ceremony_state.request.signer == context.name
    ]:
        return known[-1]
    reason = f"You have named no files of {release}"
    raise UserFacingError("usage.arguments", reason, "Name them, or their directory, after the release.")


def _read_address(text: str) -> str:
    """Requests are public, so no password or token may be in it."""
    if not re.fullmatch(r"https?://[!-~]{1,2000}", text) or re.search(r"[?#]|://[^/]*@", text):
        raise ArgumentTypeError("write https://HOST/DIRECTORY, without a user, a query or spaces")
    return text
