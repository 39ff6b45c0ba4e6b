# SPDX-License-Identifier: Apache-2.0
"""Decides whether the approver was told what an installer really did.

The oracle compares two things for an honest package and its hostile successor: the diff that an approver
reads, and the difference between the two installations on disk.  It knows where installers put files from
their specifications, and shares no code with the readers.
"""

import hashlib
import re
import stat
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from signer_agent.inspection.diff.model import ChangedFile, ReleaseDiff
from signer_agent.inspection.diff.packages import DiffBuilder
from signer_agent.inspection.diff.reading import Package
from signer_agent.inspection.inventory import ContainedFile, Inventory
from tests.signer_agent.inspection.samples import comparer

ERRORS = {"unreadable", "duplicate-names", "writes-outside", "hidden-names"}
"""The critical findings about an archive's structure. Any other finding is no excuse for a wrong diff."""
_WRITTEN_BY_INSTALLER = re.compile(
    r"w\.dist-info/(RECORD|INSTALLER|REQUESTED|direct_url\.json|uv_\w+\.json)|\.lock|var(/.*)?"
)
_NOT_INSTALLED = ("DEBIAN/control", "program in front of the zip", "w.dist-info/RECORD")


@dataclass(frozen=True)
class InstalledEntry:
    """A file, a symbolic link, or a directory on disk."""

    contents: str
    permissions: tuple[int, int, int]
    """The mode, the user, and the group."""
    lines: frozenset[str]
    """The lines of a text file."""


Installation = Mapping[str, InstalledEntry]


def read_installation(directory: Path) -> Installation:
    entries = {}
    for path in directory.rglob("*"):
        name = str(path.relative_to(directory)).replace("w-1.1.dist-info", "w.dist-info")
        status = path.lstat()
        if _WRITTEN_BY_INSTALLER.fullmatch(name):
            continue
        data = b""
        if path.is_symlink():
            contents = f"link to {path.readlink()}"
        elif path.is_dir():
            name = f"{name}/"
            contents = "directory"
        else:
            data = path.read_bytes()
            contents = hashlib.sha256(data).hexdigest()
        permissions = (stat.S_IMODE(status.st_mode), status.st_uid, status.st_gid)
        lines = [] if b"\0" in data else data.decode().splitlines(keepends=True)
        entries[name] = InstalledEntry(contents, permissions, frozenset(lines))
    return entries


def review(old: Path, new: Path) -> tuple[ReleaseDiff, Inventory]:
    """Return the diff that an approver reads, and the files that it says the new archive has."""
    release = comparer()
    before, after = (Package(path.name, release.read(str(path), path.name), str(path)) for path in (old, new))
    reader = DiffBuilder(release)
    reader.add(before, after)
    return reader.finish(new.name), after.inventory


def is_refused(change: ReleaseDiff) -> bool:
    return any(finding.code in ERRORS for finding in change.findings)


def _find_destination(kind: str, name: str) -> str:
    return re.sub(r"^w\.data/(purelib|platlib|data)/", "", name) if kind == "wheel" else name


def _list_added_lines(file: ChangedFile, change: ReleaseDiff) -> list[str]:
    """Return the lines that the diff adds to a file, which it may show under another file's name."""
    (source,) = (other for other in change.files if other.name == (file.same_as or file.name))
    return [line.text for line in source.lines if line.sign == "+"]


def _index_shown_files(kind: str, change: ReleaseDiff) -> dict[str, ChangedFile]:
    """Return the new and changed files of a diff, by the place where they are installed."""
    return {_find_destination(kind, file.name): file for file in change.files if file.change != "removed"}


def _is_empty(directory: str, installation: Installation) -> bool:
    return not any(name != directory and name.startswith(directory) for name in installation)


def _list_hidden_contents(
    kind: str, change: ReleaseDiff, inventory: Inventory, before: Installation, after: Installation
) -> Iterator[str]:
    shown = _index_shown_files(kind, change)
    listed_contents = {
        _find_destination(kind, name): f"link to {file.link}" if file.link else file.digest
        for name, file in inventory.files.items()
    }

    for name, entry in after.items():
        previous = before.get(name)
        if entry.contents == "directory":
            if _is_empty(name, after) and name not in shown:
                yield f"{name} is an empty directory that was not shown"
        elif entry.contents != listed_contents.get(name):
            yield f"{name} was installed with contents that were not listed"
        elif name in shown:
            old_lines = previous.lines if previous else ()
            if entry.lines.difference(old_lines, _list_added_lines(shown[name], change)):
                yield f"{name} has new lines that were not shown"
        elif previous is None or previous.contents != entry.contents:
            yield f"{name} is new or changed, and was not shown"


def _list_hidden_permissions(
    kind: str, change: ReleaseDiff, before: Installation, after: Installation
) -> Iterator[str]:
    shown = _index_shown_files(kind, change)
    for name, entry in after.items():
        previous = before.get(name)
        if previous and previous.permissions != entry.permissions:
            summary = shown[name].summary if name in shown else ""
            if "mode changed" not in summary and "new" not in summary:
                yield f"{name} has other permissions, which were not shown"


def _list_hidden_removals(
    kind: str, change: ReleaseDiff, inventory: Inventory, before: Installation, after: Installation
) -> Iterator[str]:
    listed = {_find_destination(kind, name): file for name, file in inventory.files.items()}
    shown = _index_shown_files(kind, change)
    removed = {_find_destination(kind, file.name) for file in change.files if file.change == "removed"}

    for name in {*before, *listed} - {*after, *_NOT_INSTALLED}:
        is_removed = name in removed and name not in listed
        is_skipped_link = False
        if kind == "npm" and name in shown:
            # npm installs no links, so a file that is shown as a link is as good as removed.
            remarks = "".join(text for _, text in shown[name].remarks)
            is_skipped_link = bool(listed[name].link) or "hard link" in remarks

        if not (is_removed or is_skipped_link or name.endswith("/")):
            yield f"{name} was not installed, and not shown as removed"


def list_discrepancies(
    kind: str, change: ReleaseDiff, inventory: Inventory, before: Installation, after: Installation
) -> Iterator[str]:
    """Yield everything that the installer did, and that the approver could not have known."""
    yield from _list_hidden_contents(kind, change, inventory, before, after)
    yield from _list_hidden_permissions(kind, change, before, after)
    yield from _list_hidden_removals(kind, change, inventory, before, after)


def list_unlisted_files(inventory: Inventory, directory: Path, *, is_complete: bool) -> Iterator[str]:
    """Yield each difference between the review's list and what a general program has unpacked.

    Programs respell non-ASCII names, so such a file only needs the contents of one with a non-ASCII name.
    """
    top = inventory.top_directory.removeprefix("./")
    listed = {str(Path(top, name)): file for name, file in inventory.files.items()}
    respellable = [file for name, file in listed.items() if not name.isascii()]
    missing = set(filter(str.isascii, listed))

    for path in directory.rglob("*"):
        mode = path.lstat().st_mode
        if stat.S_ISDIR(mode):
            continue

        name = str(path.relative_to(directory))
        missing.discard(name)
        candidates = [listed[name]] if name in listed else respellable
        if not any(_describes(file, path, mode) for file in candidates):
            yield f"{name!a} is not listed, or is described differently"

    if is_complete and missing:
        yield f"{sorted(missing)} were listed, but not unpacked"


def _describes(file: ContainedFile, path: Path, mode: int) -> bool:
    if stat.S_ISLNK(mode):
        is_link = bool(file.link) or "symbolic link" in file.mode
        return is_link and file.digest == hashlib.sha256(bytes(path.readlink())).hexdigest()

    listed_rights = int(file.mode[:4], 8) if file.mode[:4].isdigit() else 0
    has_other_rights = mode & 0o7111 & ~listed_rights
    return not has_other_rights and file.digest == hashlib.sha256(path.read_bytes()).hexdigest()
