# SPDX-License-Identifier: Apache-2.0
"""The inventory of an artifact: names, sizes and digests, and the few texts that decide what runs."""

from bisect import bisect_right
from collections.abc import Mapping, Sequence
from enum import StrEnum, unique
from typing import Final

from quorumseal.frozen import Frozen, field

USUAL_FILE_MODE: Final = "0644"
USUAL_DIRECTORY_MODE: Final = "0755"


@unique
class ArchiveFormat(StrEnum):
    """How an artifact is packed."""

    ARCHIVE = "archive"
    """A tar, packed or not: npm packages, source distributions."""
    ZIP = "zip"
    """Wheels and jars, too."""
    DEBIAN = "deb"
    IMAGE = "image"
    """A container image, saved as a file."""
    FILE = "file"
    """One plain file, with nothing inside that this program reads."""


class ContainedFile(Frozen):
    """A file inside an artifact."""

    size: int
    digest: str
    """SHA-256, in hexadecimal."""
    git_digest: str = ""
    """Git's name for the same bytes; only for a comparison with a repository."""
    is_program: bool = False
    """Whether it is machine code, which people can't read."""
    is_set_uid: bool = False
    """Whether it runs with its owner's rights when another user starts it."""
    longest_line: int = 0
    """Of code, its longest line, if it has one of more than 1,000 bytes: people can't read such code."""
    has_hidden_text: bool = False
    """Whether a text has characters that no screen shows, or that turn the order of others around."""
    link: str = ""
    """Where a link leads."""
    mode: str = ""
    """The permissions in octal, followed by anything else that an installer sets, such as an owner other than
    root.  It is empty if the archive stores none."""

    def has_contents_of(self, other: "ContainedFile") -> bool:
        return (self.digest, self.link) == (other.digest, other.link)

    def is_installed_like(self, other: "ContainedFile") -> bool:
        return self.has_contents_of(other) and (self.mode, self.is_set_uid) == (other.mode, other.is_set_uid)


class Inventory(Frozen):
    """What is inside an artifact, under the names that an installer uses.

    Names leave out the ``top_directory``, and the version in a wheel's ``.dist-info`` and ``.data`` directories.
    """

    format: ArchiveFormat
    files: Mapping[str, ContainedFile] = field(default_factory=dict)
    directories: Mapping[str, str] = field(default_factory=dict)
    """The modes of the directories that the files do not imply: empty directories, and those with an unusual mode."""
    top_directory: str = ""
    """The directory that contains everything else, if there is one."""
    texts: Mapping[str, str] = field(default_factory=dict)
    """The files that decide what runs by itself and what else is fetched: see ``deciding_files``."""
    addresses: frozenset[str] = frozenset()
    """Hosts that its code names in addresses."""
    abilities: frozenset[str] = frozenset()
    """What its code can do that attacks need, such as starting other programs."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """Of a container image, by their names there, such as ``Entrypoint``; lists as a shell takes them."""
    outside: tuple[str, ...] = ()
    """Files that would be written outside the directory into which the artifact is unpacked."""
    duplicates: tuple[str, ...] = ()
    """Names that two files have: which one counts depends on the installer."""
    misleading: tuple[str, ...] = ()
    """Names with characters that no screen shows, or that turn text around."""
    unread: tuple[str, ...] = ()
    """Files that decide what runs, and could not be read."""
    incomplete: str = ""
    """Why the artifact was not read to its end; empty if it was."""


def has_contents(directory: str, sorted_names: Sequence[str]) -> bool:
    """Return whether any of the names is inside a directory."""
    if directory in ("", ".", ".."):
        return bool(sorted_names)
    index = bisect_right(sorted_names, f"{directory}/")
    return index < len(sorted_names) and sorted_names[index].startswith(f"{directory}/")
