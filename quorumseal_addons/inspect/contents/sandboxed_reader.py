# SPDX-License-Identifier: Apache-2.0
"""Reads and compares artifacts under confinement: their makers may want to harm, or to waste time."""

import hashlib
import os
from collections.abc import Callable, Collection, Iterable
from io import BytesIO
from math import ceil
from typing import Final

from quorumseal.record.findings import Finding
from quorumseal.system.files import open_plain_file
from quorumseal_addons.inspect.contents.changes import find_changes
from quorumseal_addons.inspect.contents.inventory import ArchiveFormat, ContainedFile, Inventory
from quorumseal_addons.inspect.contents.inventory_encoding import read_inventory_bytes, write_inventory
from quorumseal_addons.inspect.contents.source_files import SourceFiles
from quorumseal_addons.inspect.findings import alarm, read_answer, write_answer
from quorumseal_addons.inspect.formats.artifact import load_decoders, read_artifact
from quorumseal_addons.inspect.formats.file_collector import FileSelection
from quorumseal_addons.inspect.sandbox import run_confined

MAX_MEMORY_BYTES: Final = 256 << 20
MAX_READING_SECONDS: Final = 5.0
"""Of processor time; then the process has 2 more to write down what it found."""
_MIN_BYTES_PER_SECOND: Final = 10 << 20
"""Large artifacts get more time: what is made to be slow to read is small."""
_MAX_COMPARING_SECONDS: Final = 4
_LENGTH_BYTES: Final = 4
UNFINISHED: Final = alarm(
    "not-compared", "What is new in it is not known: comparing takes too much time or memory"
)


def read_inventory(path: str, name: str, *, until: float, with_git_digests: bool = False) -> Inventory:
    """Return what is inside an artifact of this name.  If not all was read, ``incomplete`` says why."""
    answer = _read_confined(
        path,
        lambda descriptor, seconds: write_inventory(
            read_artifact(descriptor, name, seconds, with_git_digests=with_git_digests)
        ),
        until,
    )
    try:
        return read_inventory_bytes(answer)
    except ValueError:
        return Inventory(format=ArchiveFormat.FILE, incomplete="reading it takes too much time or memory")


def read_contents(path: str, name: str, files: Iterable[ContainedFile], *, until: float) -> dict[str, bytes]:
    """Return the contents of some files of an artifact's inventory, by digests that are computed here."""
    selection = FileSelection(files)

    def read(descriptor: int, seconds: float) -> bytes:
        read_artifact(descriptor, name, seconds, with_git_digests=False, sought=selection)
        return b"".join(len(each).to_bytes(_LENGTH_BYTES) + each for each in selection.found.values())

    answer = BytesIO(_read_confined(path, read, until) if selection.sizes else b"")
    while length := answer.read(_LENGTH_BYTES):
        content = answer.read(int.from_bytes(length))
        selection.offer(hashlib.sha256(content).hexdigest(), content)
    return selection.found


def _read_confined(path: str, read: Callable[[int, float], bytes], until: float) -> bytes:
    load_decoders()
    with open_plain_file(path) as artifact:
        descriptor = artifact.fileno()
        seconds = MAX_READING_SECONDS + os.fstat(descriptor).st_size / _MIN_BYTES_PER_SECOND
        return run_confined(
            lambda: read(descriptor, seconds),
            memory_bytes=MAX_MEMORY_BYTES,
            cpu_seconds=ceil(seconds) + 2,
            until=until,
            reads=descriptor,
        )


def compare_inventories(
    old: Inventory | None,
    new: Inventory,
    *,
    until: float,
    source: SourceFiles | None = None,
    packages_with_scripts: Collection[str] = (),
) -> list[Finding]:
    """Return what ``find_changes`` finds; what it does not finish is an alarm."""
    answer = run_confined(
        lambda: write_answer(
            find_changes(old, new, source=source, packages_with_scripts=packages_with_scripts)
        ),
        memory_bytes=MAX_MEMORY_BYTES,
        cpu_seconds=_MAX_COMPARING_SECONDS,
        until=until,
    )
    try:
        return read_answer(answer)[0] or [UNFINISHED]
    except ValueError:
        return [UNFINISHED]
