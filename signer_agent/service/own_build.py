# SPDX-License-Identifier: Apache-2.0
"""Compares a rebuilder's own build with a request.

A rejection cannot be undone, so a difference counts only if the build is finished, and was made for this
request. Until then, the rebuilder waits, as it does for a build that is missing.
"""

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.artifacts.local_copies import find_artifacts
from quorumseal.errors import UserFacingError
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.vetoes import rejecters_of
from quorumseal.statements.image_file_split import RequestedImage, files_in, images_in
from quorumseal.statements.sbom_files import HOW_TO_EXEMPT, exempt_sboms_in, exempts_sboms, is_sbom
from quorumseal.system.files import on_os_error, open_regular_file
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import no_progress
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote
from signer_agent.agent import Agent
from signer_agent.review.images import describe_requested_images
from signer_agent.review.local_artifacts import LocalArtifacts
from signer_agent.review.stored_artifacts import download_stored

MIN_QUIET_SECONDS: Final = 60.0
"""How long a differing file must have been unchanged. Until then, the build may still be writing it."""
_MAX_DIGEST_FILE_BYTES: Final = 200
_MAX_NAMED_FILES: Final = 3


class OwnBuild:
    """The hashes of whatever this signer has built for the version of a request."""

    def __init__(self, agent: Agent, ceremony: CeremonyState) -> None:
        self._agent = agent
        self._ceremony = ceremony
        self._request = request = ceremony.request

        # Search only this release's build directory. A download or a file in the working directory could be
        # the requester's own copy, which always matches. Searching all builds would also be unsafe, because
        # the requester chooses the file names and could name a file that belongs to another release.
        self._directory = f"{agent.settings.artifacts}/{request.product}@{request.version}"
        with on_os_error(f"Cannot read {shell_quote(self._directory)}", ""), suppress(FileNotFoundError):
            os.scandir(self._directory).close()

        self._read_at = time.time()
        hashed = find_artifacts(request, (), [self._directory], no_progress)
        # An SBOM has a serial number and a date, so one that the policy exempts may differ.
        sboms = exempt_sboms_in(request, agent.state.policy)
        self._hashed = [file for file in hashed if file.matches or file.artifact not in sboms]

        images = images_in(request.artifacts)
        if len(set(map(_digest_file_name, images))) < len(images):
            raise _refusal("The repositories of two images end with the same name")

        # Each digest is read only once, so that it cannot change between the comparison and the approval.
        self._digests = dict[str, bytes]()
        for image in images:
            path = self._digest_path(image)
            if os.path.lexists(path):
                self._digests[path] = _read_digest(path)

    def _digest_path(self, image: RequestedImage) -> str:
        return f"{self._directory}/{_digest_file_name(image)}"

    def find_mismatch(self) -> str | None:
        """Name the files in which the build differs, even if it lacks others. Return None if none differs.

        Raises:
            UserFacingError: Some files differ, but the build may be unfinished, or made for another request.
        """
        differing = {file.path: file.artifact.name for file in self._hashed if not file.matches}
        for image in images_in(self._request.artifacts):
            path = self._digest_path(image)
            if path in self._digests and self._digests[path] != image.digest.encode():
                differing[path] = image.name
        if not differing:
            return None

        names = _describe_files(sorted(differing.values()))
        changed_at = [_find_last_change(path) for path in differing]
        if self._read_at - max(changed_at) < MIN_QUIET_SECONDS:
            raise _refusal(f"The local build differs in {names}, but may still be running")
        if self._is_repeated() and min(changed_at) < self._ceremony.chain[0].entry.at.timestamp():
            raise _refusal(
                f"The local build differs in {names}, but is older than this request. Build it again"
            )
        return names

    def _is_repeated(self) -> bool:
        """Return whether an earlier request for the version had other files, or this signer rejected it."""
        for other in self._agent.history.ceremonies_like(self._request):
            is_earlier = other.chain[0].position < self._ceremony.chain[0].position
            has_other_files = set(other.request.artifacts) != set(self._request.artifacts)
            was_rejected = self._agent.settings.name in rejecters_of(other.ceremony)
            if is_earlier and other.request.action.releases and (has_other_files or was_rejected):
                return True
        return False

    def gather_files(self) -> LocalArtifacts:
        """Return the build, in which ``find_mismatch`` must have found none, with its SBOMs and images."""
        request = self._request
        policy = self._agent.state.policy
        images = images_in(request.artifacts)
        found = {file.artifact for file in self._hashed}
        missing = [file for file in files_in(request.artifacts) if file not in found]

        # An attacker would change the part of a release that nobody rebuilt.
        names = [file.name for file in missing if not is_sbom(file.name)]
        names += [
            _digest_file_name(image) for image in images if self._digest_path(image) not in self._digests
        ]
        if names:
            raise _refusal(
                f"The local build in {shell_quote(self._directory)} lacks {_describe_files(names)}"
            )
        if missing and not exempts_sboms(policy, request.product):
            raise _refusal(f"The local build lacks an SBOM. {HOW_TO_EXEMPT}")

        sboms = [sbom for sbom in exempt_sboms_in(request, policy) if sbom in missing]
        downloaded, failure = download_stored(self._agent, request, sboms, "Downloading SBOM")
        # A digest covers the platforms, but only the registry shows that the request lists exactly those.
        described = describe_requested_images(self._agent, request)
        return LocalArtifacts(hashed=(*self._hashed, *downloaded), not_downloaded=failure, images=described)


def _digest_file_name(image: RequestedImage) -> str:
    """Name the file after the repository, which decides where the image goes, so that none can be swapped."""
    _, _, name = image.repository.rpartition("/")
    return f"{name}.digest"


def _read_digest(path: str) -> bytes:
    with open_regular_file(path) as file:
        return file.read(_MAX_DIGEST_FILE_BYTES).strip()


def _find_last_change(path: str) -> float:
    """Return when a file was last written. A reproducible build backdates only the modification time."""
    with on_os_error(f"Cannot read {shell_quote(path)}", ""):
        status = Path(path).stat()
    return max(status.st_ctime, status.st_mtime)


def _describe_files(names: Sequence[str]) -> str:
    return names_text(map(quote_untrusted_name, names), limit=_MAX_NAMED_FILES)


def _refusal(reason: str) -> UserFacingError:
    return UserFacingError("review.warnings", reason, "")
