# SPDX-License-Identifier: Apache-2.0
"""Notices files that the build of another version has left among a release's files.

A version in a file's name proves nothing, because a release can bundle other software. A file therefore
counts as left over only if the release has a file with the same name, except for the release's own version.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from quorumseal.artifacts.local_copies import HashedFile
from quorumseal.errors import UserFacingError
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.inspection.file_versions import find_version, is_spelling_of
from signer_agent.releases.release_argument import ReleaseId

OTHER_VERSION: Final = "other-version"
"""The code for ``--accept-warnings`` with which a requester includes such files on purpose."""


def check_no_leftovers(release: ReleaseId, files: Sequence[HashedFile]) -> None:
    """Raise an error that names the files which seem to belong to another version."""
    leftovers = find_leftovers(release.version, (file.artifact.name for file in files))
    paths = [shell_quote(file.path) for file in files if file.artifact.name in leftovers]
    if not paths:
        return

    reason = f"Some files are named for a version other than {release.version}: {names_text(paths)}"
    next_step = (
        "Remove the files of other versions, and run the command again. "
        f"If the files do belong to this release, add --accept-warnings {OTHER_VERSION}."
    )
    raise UserFacingError("usage.file", reason, next_step)


def find_leftovers(version: str, names: Iterable[str]) -> set[str]:
    """Return the names that differ only in their version from a name that has the release's version."""
    own_shapes = set()
    other_shapes = {}
    for name in names:
        directory, _, file_name = name.rpartition("/")
        found = find_version(file_name)
        if not found:
            continue

        before, _, after = file_name.partition(found)
        shape = (directory, before, after)
        if is_spelling_of(found, version):
            own_shapes.add(shape)
        else:
            other_shapes[name] = shape

    return {name for name, shape in other_shapes.items() if shape in own_shapes}
