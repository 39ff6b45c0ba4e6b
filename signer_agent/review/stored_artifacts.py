# SPDX-License-Identifier: Apache-2.0
"""Downloads release files from the coordinator's artifact storage into a cache in the agent's home.

The cache lets an interrupted download resume, and lets ``approve`` reuse what ``review`` downloaded. Files in
it are named by their hashes, so a hostile artifact name never reaches the file system. They are hashed again
on every use.

Machine signers never use stored files. A machine's approval says that its own build matches the request, and
the requester's upload would always match.
"""

import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.artifacts.local_copies import HashedFile
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import Subject
from quorumseal.terminal.screen import progress_meter
from quorumseal.wire.artifact_transfer import download_artifact
from signer_agent.agent import Agent
from signer_agent.replica.errors import explain

MAX_UNUSED_SECONDS: Final = 7 * 24 * 3600


def download_stored(
    agent: Agent, artifacts: Sequence[Subject], label: str
) -> tuple[list[HashedFile], str | None]:
    """Return verified copies of the artifacts, up to the first failure, and a message about that failure."""
    found: list[HashedFile] = []
    _delete_unused(agent.home.downloads_directory)
    if agent.is_air_gapped or agent.sync_error or agent.settings.name not in agent.state.policy.persons:
        return found, None
    for number, artifact in enumerate(artifacts, 1):
        sha256 = artifact.digest.sha256
        path = agent.home.downloads_directory / sha256.hex()
        with suppress(OSError):  # If the disk is unusable, the download reports it.
            path.parent.mkdir(mode=0o700, exist_ok=True)
            path.touch()
        try:
            download_artifact(
                agent.transport, sha256, str(path), progress_meter(f"{label} {number} of {len(artifacts)}")
            )
        except QuorumsealError as error:
            explained = explain(error)
            return found, f"{explained.reason}. {explained.next_step} {explained.command}".rstrip()
        found.append(
            HashedFile(artifact=artifact, path=str(path), sha256=sha256, is_downloaded=True, is_stored=True)
        )
    return found, None


def _delete_unused(directory: Path) -> None:
    for path in directory.glob("*"):
        with suppress(OSError):
            if path.stat().st_mtime < time.time() - MAX_UNUSED_SECONDS:
                path.unlink()
