# SPDX-License-Identifier: Apache-2.0
"""The inventory of an artifact: a description of its files that is sufficient to compare two releases.

An inventory records names, sizes, digests, and modes. An inventory contains the text of only the files that
tell an installer or the operating system what to run or download.
"""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from enum import StrEnum, unique
from typing import Final

from quorumseal.frozen import Frozen, field

DEFAULT_FILE_MODE: Final = "0644"
DEFAULT_DIRECTORY_MODE: Final = "0755"


@unique
class ArchiveFormat(StrEnum):
    """The file format of an artifact."""

    ARCHIVE = "archive"
    """A tar archive, compressed or not, such as an npm package or a Python source distribution."""
    ZIP = "zip"
    """A zip archive, including a wheel or a jar."""
    DEBIAN = "deb"
    FILE = "file"
    """A single file that is not an archive in any of the other formats."""


class ContainedFile(Frozen):
    """A file inside an artifact."""

    size: int
    digest: str
    """The SHA-256 digest of the contents, in hexadecimal."""
    git_digest: str = ""
    """The Git blob ID of the contents.

    The ID is computed only for a comparison with a source repository.
    """
    is_program: bool = False
    """Whether the file is machine code or bytecode, which a reviewer cannot read."""
    is_set_uid: bool = False
    """Whether the file runs with extra privileges, through setuid, setgid, or Linux capabilities."""
    longest_line: int = 0
    """The length of the longest line if the file is code and that line exceeds 1,000 bytes, or else 0."""
    has_hidden_text: bool = False
    """Whether the file is code that contains invisible characters or bidirectional text controls."""
    link: str = ""
    """The target of a symbolic link, or a description of a device or pipe.

    The value is empty for a regular file.
    """
    mode: str = ""
    """The permissions in octal, followed by anything else that an installer sets, such as a non-root owner.

    The value is empty if the archive stores no permissions.
    """

    def has_contents_of(self, other: "ContainedFile") -> bool:
        """Return whether both files have the same bytes or the same link target."""
        return (self.digest, self.link) == (other.digest, other.link)

    def is_installed_like(self, other: "ContainedFile") -> bool:
        """Return whether both files have the same contents, mode, and privileges."""
        return self.has_contents_of(other) and (self.mode, self.is_set_uid) == (other.mode, other.is_set_uid)


class Inventory(Frozen):
    """The contents of an artifact, listed under the names that an installer uses.

    Names omit the ``top_directory``, and the version in a wheel's ``.dist-info`` and ``.data`` directories.
    """

    format: ArchiveFormat
    files: Mapping[str, ContainedFile] = field(default_factory=dict)
    directories: Mapping[str, str] = field(default_factory=dict)
    """The modes of the directories that are empty or have a non-default mode.

    All other directories are implied by the paths of the files.
    """
    top_directory: str = ""
    """The directory that contains everything else, if there is one."""
    texts: Mapping[str, str] = field(default_factory=dict)
    """The text of the files that control what runs or is downloaded (see ``formats.file_collector``)."""
    addresses: frozenset[str] = frozenset()
    """The host names of the URLs in the artifact's code."""
    abilities: frozenset[str] = frozenset()
    """The capabilities of the code that attacks often rely on, such as starting other programs."""
    outside: tuple[str, ...] = ()
    """Files that would be written outside the directory into which the artifact is unpacked."""
    duplicates: tuple[str, ...] = ()
    """Names that several files share, so that the installed file depends on the installer."""
    misleading: tuple[str, ...] = ()
    """File names that contain invisible characters or bidirectional text controls."""
    unread: tuple[str, ...] = ()
    """Files that belong in ``texts`` but could not be read."""
    incomplete: str = ""
    """The reason why the artifact could not be read completely, or an empty string if it was."""


def has_contents(directory: str, sorted_names: Sequence[str]) -> bool:
    """Return whether any of the names is inside a directory."""
    if directory in ("", ".", ".."):
        return bool(sorted_names)
    index = bisect_right(sorted_names, f"{directory}/")
    return index < len(sorted_names) and sorted_names[index].startswith(f"{directory}/")
