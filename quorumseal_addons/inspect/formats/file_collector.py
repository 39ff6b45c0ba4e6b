# SPDX-License-Identifier: Apache-2.0
"""Collects what is inside an artifact while it is read."""

import hashlib
import re
from collections.abc import Iterable
from typing import Final

from quorumseal.frozen import replace
from quorumseal_addons.inspect.contents.inventory import ArchiveFormat, ContainedFile, has_contents
from quorumseal_addons.inspect.formats.decompression import (
    AmbiguousArchiveError,
    ResourceBudget,
    UnreadableArtifactError,
)
from quorumseal_addons.inspect.formats.install_metadata import decides_what_runs
from quorumseal_addons.inspect.formats.source_code import MAX_ADDRESSES, CodeFacts, is_code, is_test

_HEAD_BYTES: Final = 80
_HARD_LINK: Final = ", hard link"
_ROOT: Final = re.compile(r"/|\\|[A-Za-z]:(?!:)")
_PROGRAMS: Final = re.compile(
    rb"\x7fELF|\0asm|[\xce\xcf]\xfa\xed\xfe|\xfe\xed\xfa[\xce\xcf]|\xca\xfe\xba\xbe\0\0\0[\x01-\x20]"
    rb"|MZ.{58}|dex\n|BC\xc0\xde|..\r\r\n|!<arch>\n",
    re.DOTALL,
)
"""Machine code and byte code.  A Java class is none: every jar is full of them."""


class FileSelection:
    """Files whose contents are wanted, wherever they stand.  An earlier reading has found their digests."""

    def __init__(self, files: Iterable[ContainedFile] = ()) -> None:
        self._digests = {file.digest: file.size for file in files if not file.link}
        self.sizes = set(self._digests.values())
        self.found = dict[str, bytes]()

    def offer(self, digest: str, content: bytes) -> None:
        if self._digests.get(digest) == len(content):
            self.found[digest] = content


class FileCollector:
    """The files that were read so far, by name."""

    def __init__(
        self,
        format_: ArchiveFormat,
        budget: ResourceBudget,
        selection: FileSelection,
        *,
        with_git_digests: bool,
    ) -> None:
        self.format = format_
        self.files = dict[str, ContainedFile]()
        self.directories = dict[str, str]()
        self.has_dot_prefix = False
        self.texts = dict[str, str]()
        self.addresses = set[str]()
        self.abilities = set[str]()
        self.settings = dict[str, str]()
        self.outside = set[str]()
        self.duplicates = set[str]()
        self.unread = set[str]()
        self.incomplete = ""
        self.budget, self.sought = budget, selection
        self.with_git_digests = with_git_digests

    @property
    def in_system(self) -> bool:
        """Whether names are places on a computer, where links may lead anywhere."""
        return self.format in (ArchiveFormat.DEBIAN, ArchiveFormat.IMAGE)

    def read_name(self, raw: bytes | str) -> str:
        """Return a name as a path below the directory of the artifact; empty for that directory, or one outside."""
        text = raw if isinstance(raw, str) else decode_name(raw)
        self.budget.spend_name(text)
        parts = [part for part in text.split("/") if part not in ("", ".")]
        if ".." in parts or (not self.in_system and _is_outside(text)):
            self.outside.add(text)
            return ""
        name = "/".join(parts)
        # For pip, and on Windows, a backslash ends a directory's name.
        if ("\\" in text and not self.in_system) or not self._is_canonical(text, name):
            raise AmbiguousArchiveError("it has a name that installers read differently")
        return name

    def _is_canonical(self, text: str, name: str) -> bool:
        """Return whether a name is spelled in the one way that all installers take for ``name``.

        For example, Java does not find a class that is stored as ``a/./B.class`` or ``./a/B.class``.
        """
        if self.format is ArchiveFormat.IMAGE:
            return True  # Container runtimes clean a path in the same way as ``read_name``.
        if self.format is ArchiveFormat.ZIP:
            return bool(name) and "\0" not in name and text in (name, f"{name}/")
        return text.removesuffix("/") in (name, f"./{name}", f"/{name}") if name else text in (".", "./", "/")

    def add_directory(self, name: str, mode: str) -> None:
        self.budget.spend_file()
        if self.directories.setdefault(name, mode) != mode:
            raise AmbiguousArchiveError("it has two modes for one directory")

    def check_tree(self) -> None:
        """Refuse a file or link that is also a directory.

        npm replaces such a file with the directory, and pip writes through such a link, over any other file.
        """
        names = sorted([*self.files, *self.directories])
        if any(name in self.directories or has_contents(name, names) for name in self.files):
            raise AmbiguousArchiveError("it has a file or link that is also a directory")

    def add_file(
        self, name: str, size: int, chunks: Iterable[bytes], *, runs_as_owner: bool = False, mode: str = ""
    ) -> None:
        """Read a file, and keep its text if it decides what runs."""
        self.budget.spend_file()
        decides = decides_what_runs(name, in_system=self.in_system)
        keeps_text = decides and self.budget.has_room_for_text(size)
        is_kept = keeps_text or size in self.sought.sizes
        digest, text, facts = hashlib.sha256(), b"", CodeFacts(self.abilities)
        git_digest = None
        if self.with_git_digests:
            git_digest = hashlib.sha1(b"blob %d\0" % size, usedforsecurity=False)
        # The reading for a diff skips only the analysis of code, so that it accepts what the first one did.
        code, head, read = is_code(name) and not self.sought.sizes, b"", 0
        for data in chunks:
            head += data[: _HEAD_BYTES - len(head)]
            read += len(data)
            digest.update(data)
            if code:
                facts.learn(data)
            if git_digest:
                git_digest.update(data)
            if is_kept:
                text += data
        if read != size:
            raise UnreadableArtifactError("one of its files has another size than it says")
        self.add(
            name,
            ContainedFile(
                size=size,
                digest=digest.hexdigest(),
                git_digest=git_digest.hexdigest() if git_digest else "",
                is_program=_PROGRAMS.match(head) is not None,
                is_set_uid=runs_as_owner,
                longest_line=facts.longest_line,
                has_hidden_text=facts.has_hidden_text,
                mode=mode,
            ),
        )
        if len(self.addresses) < MAX_ADDRESSES and not is_test(name):
            self.addresses |= facts.addresses
        if is_kept:
            self.sought.offer(digest.hexdigest(), text)
        if keeps_text:
            self.texts[name] = text.decode("utf-8", "replace").removeprefix("\ufeff")  # as npm does
        elif decides:
            self.unread.add(name)

    def add_link(self, name: str, target: str, *, mode: str = "") -> None:
        """Add a symbolic link, a device or a pipe."""
        self.budget.spend_file()
        self.check_link(name, target)
        digest = hashlib.sha256(target.encode()).hexdigest()
        self.add(name, ContainedFile(size=0, digest=digest, link=target, mode=mode))
        if name.startswith("DEBIAN/") if self.in_system else decides_what_runs(name, in_system=False):
            self.unread.add(name)  # an installer follows it, to a file whose text was not kept

    def check_link(self, name: str, target: str) -> None:
        self.budget.spend_name(target)
        if not self.in_system and _leaves_directory(name, target):
            self.outside.add(f"{name} -> {target}")

    def add_same_file(self, name: str, target: str, *, mode: str) -> None:
        """Add a hard link: a second name of an earlier file."""
        self.budget.spend_file()
        file = self.files.get(target)
        if file is None or file.link:
            raise AmbiguousArchiveError("it has a hard link to something other than one of its files")
        # dpkg and container runtimes apply the link's mode to the shared file, and tar ignores it.
        if mode != file.mode.removesuffix(_HARD_LINK):
            raise AmbiguousArchiveError("it has a hard link with a different mode than its file")
        # npm skips hard links, so replacing a file with one removes the file.
        self.add(name, replace(file, mode=mode + _HARD_LINK))
        if target in self.texts:
            self.texts[name] = self.texts[target]
        elif decides_what_runs(name, in_system=self.in_system):
            self.unread.add(name)

    def add(self, name: str, file: ContainedFile) -> None:
        """Add a file; the last one of a name counts, as for every installer that takes such archives."""
        if name in self.files:
            self.duplicates.add(name)
            self.remove(name)
        self.files[name] = file

    def remove(self, name: str) -> None:
        self.files.pop(name, None)
        self.texts.pop(name, None)
        self.unread.discard(name)


def decode_name(raw: bytes) -> str:
    """Return a name or a link's target.  Escaping invalid bytes would give two names the same spelling."""
    try:
        return raw.decode()
    except UnicodeDecodeError:
        raise AmbiguousArchiveError("it has a name that is not valid UTF-8") from None


def _is_outside(name: str) -> bool:
    """Whether a name leaves the directory, on Windows too."""
    return ".." in name.split("\\") or _ROOT.match(name) is not None


def _leaves_directory(name: str, target: str) -> bool:
    depth = name.count("/")
    for part in target.split("/"):
        depth += {"..": -1, "": 0, ".": 0}.get(part, 1)
        if depth < 0:
            return True
    return target.startswith("/")
