# SPDX-License-Identifier: Apache-2.0
"""The artifacts as this machine has them, and what follows from that."""

import os
from argparse import ArgumentParser
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from quorumseal.artifacts.finder import HashedFile, find_artifacts
from quorumseal.artifacts.oci_manifests import check_is_no_manifest
from quorumseal.cli.prompts import can_ask, is_confirmed
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import progress_meter
from quorumseal.terminal.untrusted_text import as_name, visible
from signer_agent.home.home import AgentSettings

if TYPE_CHECKING:
    from signer_agent.review.images import ResolvedImage

FILES_MISSING: Final = "files-missing"
OTHER_BYTES: Final = "other-bytes"


class ArtifactSources(Frozen):
    """Where a signer lets this machine look."""

    paths: tuple[str, ...] = ()
    download: bool = False
    may_ask: bool = True


class LocalArtifacts(Frozen):
    """What was hashed for a request."""

    hashed: tuple[HashedFile, ...] = ()
    not_downloaded: str | None = None
    """Why the requester's address did not help."""
    images: "tuple[ResolvedImage, ...]" = ()


class FileOptions:
    """The options that ``add_file_options`` adds."""

    files: list[str]
    download: bool


def add_file_options(parser: ArgumentParser) -> None:
    parser.add_argument("files", nargs="*", metavar="FILE", help="your copies, or their directory")
    parser.add_argument("--download", action="store_true", help="get missing files where the requester says")


def usual_directories(settings: AgentSettings) -> list[str]:
    return [""] if settings.artifacts is None else [str(settings.artifacts), ""]


def gather_files(
    request: Request,
    address: str | None,
    sources: ArtifactSources,
    settings: AgentSettings,
    private_directory: str,
    released: Sequence[Subject] = (),
) -> LocalArtifacts:
    """Hash the files, and ask the registries of images; those are compared with what was ``released``."""
    files = _gather_plain_files(request, address, sources, settings, private_directory)
    if not any(subject.uri for subject in request.artifacts):
        return files
    from signer_agent.review.images import look_at_images

    return replace(files, images=look_at_images(request.artifacts, released, settings.fetch))


def _gather_plain_files(
    request: Request,
    address: str | None,
    sources: ArtifactSources,
    settings: AgentSettings,
    private_directory: str,
) -> LocalArtifacts:
    """Hash the signer's own copies; download what is missing, if they agree."""
    hashed = find_artifacts(request, sources.paths, usual_directories(settings), progress_meter("Hashing"))
    missing = [subject for subject in _missing(request, hashed) if subject.uri is None]
    if address is None or not missing:
        return LocalArtifacts(hashed=tuple(hashed))

    from quorumseal.artifacts.downloads import download_artifacts, is_allowed
    from quorumseal.system.http_client import HttpRequestError

    if not (sources.download or is_allowed(address, settings.fetch) or _agrees(address, sources)):
        return LocalArtifacts(hashed=tuple(hashed), not_downloaded=f"--download gets them from {address}")
    try:
        hashed += download_artifacts(
            address, missing, private_directory, settings.fetch, progress_meter("Downloading")
        )
    except HttpRequestError as error:
        return LocalArtifacts(hashed=tuple(hashed), not_downloaded=f"The download failed: {error}")
    return LocalArtifacts(hashed=tuple(hashed))


def find_in_files(request: Request, files: LocalArtifacts) -> Iterator[Finding]:
    if files.images:
        from signer_agent.review.images import find_in_images

        yield from find_in_images(files.images, missing=FILES_MISSING, other=OTHER_BYTES)
    in_images = {artifact for image in files.images for artifact in image.requested.subjects}
    if others := [file for file in files.hashed if not file.matches]:
        says = f"{count_text(len(others), 'file has', 'files have')} other bytes than were requested"
        yield Finding(code=OTHER_BYTES, mark=Severity.CRITICAL, says=says, quotes=tuple(map(_source, others)))
    if missing := [subject for subject in _missing(request, files.hashed) if subject not in in_images]:
        says = f"{count_text(len(missing), 'file is', 'files are')} not on this machine, and not checked"
        quotes = (*filter(None, [files.not_downloaded]), *(subject.name for subject in missing))
        yield Finding(code=FILES_MISSING, mark=Severity.WARNING, says=says, quotes=quotes)
    if others or missing or not files.hashed:
        return
    if any(file.is_downloaded for file in files.hashed):
        says = "The files match, but come from where the requester says: you have no copy of your own"
        yield Finding(code="downloaded", mark=Severity.UNKNOWN, says=says)
    else:
        says = "The files on this machine have the requested bytes"
        yield Finding(code="same-bytes", mark=Severity.PROVED, says=says)


def check_approvable(files: LocalArtifacts, reject_command: str | None) -> None:
    """Refuse what no option overrides."""
    if files.images:
        from signer_agent.review.images import check_images

        check_images(files.images, reject_command)
    for file in files.hashed:
        if not file.matches:
            reason = f"Nothing was signed: {as_name(_source(file))} has other bytes than were requested"
            next_step = (
                "Name the right file; or, if yours is right:" if reject_command else "Name the right file."
            )
            raise UserFacingError("artifact.other", reason, next_step, command=reject_command or "")
        check_is_no_manifest(file.path, file.sha256, file.artifact.name)


def _missing(request: Request, hashed: Sequence[HashedFile]) -> list[Subject]:
    found = {file.artifact for file in hashed}
    return [subject for subject in request.artifacts if subject not in found]


def _source(file: HashedFile) -> str:
    return file.artifact.name if file.is_downloaded else os.path.normpath(file.path)


def _agrees(address: str, sources: ArtifactSources) -> bool:
    if not sources.may_ask or not can_ask():
        return False
    try:
        host = urlsplit(address).hostname or ""
    except ValueError:
        return False
    return is_confirmed(f"download the missing files from {visible(host)}", otherwise="skip")
