# SPDX-License-Identifier: Apache-2.0
"""Collects a release's files and images and requests the release, for ``request`` and ``break-glass``."""

import os
import re
from argparse import ArgumentParser, ArgumentTypeError
from collections import Counter
from collections.abc import Sequence
from functools import partial

from quorumseal.artifacts.digests import hash_files
from quorumseal.artifacts.local_copies import HashedFile
from quorumseal.cli.options import read_name
from quorumseal.errors import UserFacingError, require
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.kernel.policy import Action
from quorumseal.rpc.artifact_transfer import MAX_FILE_BYTES
from quorumseal.statements.file_names import check_names
from quorumseal.statements.notes import find_ticket, request_notes, require_readable
from quorumseal.terminal.screen import progress_meter
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from signer_agent.releases.command_context import CommandContext, open_context
from signer_agent.releases.release_argument import ReleaseId, parse_release
from signer_agent.releases.release_history import approved_releases
from signer_agent.requests.drafts import RequestParams
from signer_agent.requests.reuse import choose_reused_request, describe_origin
from signer_agent.requests.submission import NewRequestOptions, submit_request
from signer_agent.review.evidence import assign_file_names, gather_evidence
from signer_agent.review.local_artifacts import (
    ArtifactSources,
    LocalArtifacts,
    gather_files,
)
from signer_agent.review.review import private_directory


class ReleaseRequestOptions(NewRequestOptions):
    """The options that ``quorumseal request`` and ``quorumseal break-glass`` share."""

    release: ReleaseId | None
    files: list[str]
    image: list[str]
    evidence: list[str]
    download: str | None
    no_upload: bool
    waive: list[str]


def add_release_options(parser: ArgumentParser) -> None:
    """Add the arguments that describe a release, which ``request`` and ``break-glass`` share."""
    add_content_options(parser)
    about = "request approval without this required check"
    parser.add_argument("--waive", action="append", default=[], type=read_name, metavar="CHECK", help=about)


def add_content_options(parser: ArgumentParser) -> None:
    """Add the arguments that say what a release contains, and where approvers get it."""
    add, add_list = parser.add_argument, partial(parser.add_argument, action="append", default=[])
    add("files", nargs="*", metavar="FILE", help="a release file, or a directory of release files")
    add_list("--image", metavar="IMAGE", help="include a container image that you have already pushed")
    add_list("--evidence", metavar="FILE", help="attach a file as evidence, such as a test report")
    add("--download", type=_read_url, metavar="URL", help="a base URL where approvers can download the files")
    add_no_upload_option(parser)


def add_no_upload_option(parser: ArgumentParser) -> None:
    parser.add_argument("--no-upload", action="store_true", help="do not upload the files to the coordinator")


def request_release(
    options: ReleaseRequestOptions, action: Action, *, lift: bool = False, person: str | None = None
) -> int:
    """Request a regular or break-glass release, and return the command's exit code.

    If the user specified no files or images, the request reuses those of an earlier request for the version.
    """
    release = options.release or parse_release("")
    with open_context(options) as context, private_directory() as directory:
        download, uploads, origin = options.download, {}, None
        if options.files or options.image:
            files, artifacts = collect_artifacts(options)
            uploads = {} if context.agent.is_air_gapped else select_uploads(options, files)
        else:
            reused = choose_reused_request(context.agent, release, action, yes=options.yes)
            earlier, origin = reused.request, describe_origin(reused)
            artifacts = earlier.artifacts
            download = download or require_readable(request_notes(earlier)).download
            files = gather_files(earlier, None, ArtifactSources(), context.agent, directory)
        params = RequestParams(
            action=action,
            release=release,
            artifacts=artifacts,
            deadline=options.deadline,
            reason=options.reason,
            ticket=options.ticket or _find_approved_ticket(context, release),
            evidence=gather_evidence(options.evidence),
            download=download,
            waivers=frozenset(options.waive),
            lift=lift,
            on_behalf_of=person,
            uploads=uploads,
            origin=origin,
        )
        return submit_request(context, params, files, options, directory)


def _find_approved_ticket(context: CommandContext, release: ReleaseId) -> str | None:
    """Return the ticket of the version's last approved release, which a ratification or reapproval keeps."""
    approved = approved_releases(context.agent.history, release)
    return find_ticket(approved[-1].request) if approved else None


def collect_artifacts(options: ReleaseRequestOptions) -> tuple[LocalArtifacts, tuple[Subject, ...]]:
    files = _hash_own_files(options.files) if options.files else LocalArtifacts()
    if options.image:
        from signer_agent.review.images import resolve_images

        files = replace(files, images=resolve_images(options.image))
    # List the images first, because cosign displays only the first digest of an approval.
    in_images = (artifact for image in files.images for artifact in image.requested.subjects)
    artifacts = (*in_images, *(file.artifact for file in files.hashed))
    _check_unique_names(artifacts)
    return files, artifacts


def select_uploads(options: ReleaseRequestOptions, files: LocalArtifacts) -> dict[bytes, str]:
    """Return the paths of the files to upload by their hashes.

    Only files from the command line are ever uploaded. A command that repeats an earlier request could
    otherwise disclose embargoed files that were first requested with ``--no-upload``.
    """
    uploads = {} if options.no_upload else {file.sha256: file.path for file in files.hashed}
    require(
        all(os.path.getsize(path) <= MAX_FILE_BYTES for path in uploads.values()),
        "storage.no_room",
        cause="file_size",
    )
    return uploads


def _check_unique_names(artifacts: Sequence[Subject]) -> None:
    for name, uses in Counter(subject.name for subject in artifacts).items():
        if uses > 1:
            reason = f"Two artifacts would have the same name, {quote_untrusted_name(name)}"
            raise UserFacingError("usage.arguments", reason, "Use each repository once, or rename the file.")


def _hash_own_files(paths: Sequence[str]) -> LocalArtifacts:
    named = dict(sorted(assign_file_names(paths).items()))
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


def _read_url(text: str) -> str:
    """Validate a download URL. Requests are public, so the URL must not contain a password or a token."""
    if not re.fullmatch(r"https?://[!-~]{1,2000}", text) or re.search(r"[?#]|://[^/]*@", text):
        raise ArgumentTypeError("expected https://HOST/DIRECTORY, without credentials, a query, or spaces")
    return text
