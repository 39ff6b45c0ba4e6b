# SPDX-License-Identifier: Apache-2.0
"""Writes the sidecar directories next to a bundle, such as ``widget@1.0.signatures``."""

import os
import shutil
from collections.abc import Collection
from contextlib import suppress
from typing import Final

from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.system.files import on_os_error
from quorumseal.terminal.untrusted_text import shell_quote

SIDECAR_FILES: Final = frozenset({"signatures/raw-signatures.json"})
"""The only files that an agent accepts from the coordinator along with a bundle, as ``KIND/NAME``."""
SIDECAR_DIRECTORIES: Final = tuple(sorted({path.partition("/")[0] for path in SIDECAR_FILES}))


def write_sidecars(parent: str, release: str, files: Collection[tuple[str, bytes]]) -> list[str]:
    """Replace the sidecar directories of a release, and delete any sidecar directory that has no files.

    Args:
        parent: The directory that contains the bundle.
        release: The release, as ``PRODUCT@VERSION``.
        files: Pairs of a path and its content. The path ``KIND/NAME`` is written to ``RELEASE.KIND/NAME``.

    Returns:
        The paths of the directories that were written.
    """
    written = []
    for kind in SIDECAR_DIRECTORIES:
        directory = os.path.join(parent, f"{release}.{kind}")
        contents = {path.partition("/")[2]: data for path, data in files if path.startswith(f"{kind}/")}
        if contents or os.path.lexists(directory):
            problem = f"{shell_quote(directory)} cannot be written"
            with on_os_error(problem, "Check the disk space and permissions."):
                _replace_directory(directory, contents)
        written += [directory] if contents else []
    return written


def _replace_directory(directory: str, files: dict[str, bytes]) -> None:
    """Build a new directory and rename it into place, so that readers never see partial content.

    If the old path is a symbolic link, the link is replaced and not followed.
    """
    staging = os.path.join(os.path.dirname(directory), f".{os.urandom(16).hex()}.draft")
    new = os.path.join(staging, "new")
    os.makedirs(staging, mode=0o700)
    try:
        for name, data in files.items():
            _write_world_readable(new, name, data)
        with suppress(FileNotFoundError):
            os.rename(directory, os.path.join(staging, "old"))
        if files:
            os.rename(new, directory)
    finally:
        shutil.rmtree(staging)


def _write_world_readable(directory: str, name: str, data: bytes) -> None:
    """Write a file that every user can read, even if the process has a restrictive umask."""
    # The name may come from a backup that was tampered with, so check it to prevent path traversal.
    *subdirectories, file_name = check_artifact_name(name).split("/")
    for part in ("", *subdirectories):
        directory = os.path.join(directory, part)
        os.makedirs(directory, exist_ok=True)
        os.chmod(directory, 0o755)  # noqa: S103
    with open(os.path.join(directory, file_name), "xb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    os.chmod(os.path.join(directory, file_name), 0o644)
