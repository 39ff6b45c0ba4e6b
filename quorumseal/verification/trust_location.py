# SPDX-License-Identifier: Apache-2.0
"""Notices a trust file that may have come with the download.

A mirror that supplies the trust file can make any file pass verification. A verifier cannot know where a
trust file came from, so the file's location causes only a warning. The Go verifier has the same rule.
"""

import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from quorumseal.frozen import replace
from quorumseal.verification.result import VerificationResult


def note_trust_location(
    verified: VerificationResult, trust: str, *, bundle: str | None, paths: Sequence[str] = ()
) -> VerificationResult:
    """Return the result, with a warning if the trust file is stored with what was verified.

    Args:
        trust: The path of the trust file.
        bundle: The path of the bundle, or None if the bundle is not a local file.
        paths: The paths that the user specified, if any of them can be a directory.
    """
    # If the trust file is a symbolic link, a mirror could have supplied either the link or its target.
    locations = [Path(trust).parent.resolve(), Path(trust).resolve().parent]
    ancestors = [parent for location in locations for parent in location.parents]

    is_beside = _has_common_directory(locations, _download_directories(verified, bundle))
    is_inside = _has_common_directory(locations + ancestors, map(Path, paths))
    return replace(verified, is_trust_with_download=is_beside or is_inside)


def _download_directories(verified: VerificationResult, bundle: str | None) -> set[Path]:
    """Return the directories of the bundle and each specified file, and the top of each release path."""
    directories = set()
    if bundle is not None:
        directories.add(Path(bundle).parent)

    for file, artifact in zip(verified.files, verified.release.artifacts, strict=True):
        if file.in_directory or artifact.uri:
            continue
        directory = Path(file.path).parent
        directories.add(directory)
        for spelling in (Path(os.path.abspath(directory)), directory.resolve()):
            if top := _find_release_top(spelling, artifact.name):
                directories.add(top)
    return directories


def _find_release_top(directory: Path, approved_name: str) -> Path | None:
    """Return where a release path starts: ``/a`` for a file in ``/a/bin`` that was approved as ``bin/x``."""
    for part in reversed(approved_name.split("/")[:-1]):
        if directory.name != part:
            return None
        directory = directory.parent
    return directory


def _has_common_directory(directories: Sequence[Path], others: Iterable[Path]) -> bool:
    """Compare by identity, because links and case-insensitive file systems give a directory many names."""
    for other in others:
        for directory in directories:
            with suppress(OSError):  # The search for a warning must never change the verdict.
                if directory.samefile(other):
                    return True
    return False
