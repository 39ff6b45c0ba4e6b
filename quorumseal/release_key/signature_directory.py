# SPDX-License-Identifier: Apache-2.0
"""Writes the directory of signature files next to a bundle, such as ``widget@1.0.signatures``."""

import os
import shutil
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.release_key import DIRECTORY
from quorumseal.system.files import on_os_error
from quorumseal.terminal.untrusted_text import shell_quote


def signature_directory_of(parent: str, release: str) -> Path:
    """Return the path of a release's signature directory, given the directory that contains its bundle."""
    return Path(parent, f"{release}.{DIRECTORY}")


def write_signature_files(parent: str, release: str, files: Mapping[str, bytes]) -> str | None:
    """Replace a release's signature directory, or delete the directory if there are no files.

    Args:
        parent: The directory that contains the bundle.
        release: The release, as ``PRODUCT@VERSION``.
        files: The content of each file, by name.

    Returns:
        The path of the directory, or None if there are no files.
    """
    directory = signature_directory_of(parent, release)
    if files or os.path.lexists(directory):
        problem = f"{shell_quote(str(directory))} cannot be written"
        with on_os_error(problem, "Check the disk space and permissions."):
            _replace_directory(directory, files)
    return str(directory) if files else None


def _replace_directory(directory: Path, files: Mapping[str, bytes]) -> None:
    """Build a new directory and rename it into place, so that readers never see partial content.

    If the old path is a symbolic link, the link is replaced and not followed.
    """
    staging = directory.with_name(f".{os.urandom(16).hex()}.draft")
    staging.mkdir(mode=0o700, parents=True)

    try:
        new = staging / "new"
        new.mkdir()
        new.chmod(0o755)  # Published files must be world-readable despite a restrictive umask.
        for name, data in files.items():
            # The name may come from a database that was tampered with, so check it to prevent path traversal.
            path = new / check_artifact_name(name)
            _write_world_readable(path, data)

        with suppress(FileNotFoundError):
            directory.rename(staging / "old")
        if files:
            new.rename(directory)
    finally:
        shutil.rmtree(staging)


def _write_world_readable(path: Path, data: bytes) -> None:
    with path.open("xb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    path.chmod(0o644)
