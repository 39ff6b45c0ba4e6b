# SPDX-License-Identifier: Apache-2.0
"""Reads and compares artifacts in sandboxed processes.

An artifact may be crafted to exploit a parser or to exhaust time and memory. If a sandboxed process fails,
these functions return an incomplete result or a critical finding instead of raising an exception.
"""

import hashlib
import os
from collections.abc import Callable, Iterable
from functools import partial
from io import BytesIO
from math import ceil
from typing import Final

from quorumseal.record.severity import Severity
from quorumseal.system.files import open_regular_file
from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.contents.inventory_storage import read_inventory_bytes, write_inventory
from signer_agent.inspection.formats.artifact import load_decoders, read_artifact
from signer_agent.inspection.formats.file_collector import FileSelection
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory, Versions
from signer_agent.inspection.observations import Observation, observe, read_observations, write_observations
from signer_agent.inspection.sandbox import run_sandboxed
from signer_agent.inspection.time_limits import cpu_seconds_to_read

MAX_MEMORY_BYTES: Final = 256 << 20
_WRITING_SECONDS: Final = 2
_BASE_COMPARING_SECONDS: Final = 4
_MIN_COMPARED_FILES_PER_SECOND: Final = 2_000
_LENGTH_BYTES: Final = 4
UNFINISHED: Final = observe(
    Severity.CRITICAL, "not-compared", "The changes are unknown: the comparison ran out of time or memory"
)


def read_inventory(path: str, name: str, *, until: float, sha256: str | None = None) -> Inventory:
    """Return the inventory of an artifact. If reading failed, its ``incomplete`` field gives the reason.

    Args:
        path: The location of the artifact on disk.
        name: The artifact's file name in the release, which affects how installers interpret it.
        until: The deadline, as a value of ``time.monotonic``.
        sha256: The artifact's hash, if it is a private copy whose hash has been checked.
    """
    answer = _read_sandboxed(path, partial(_list_files, name, sha256), until)
    try:
        return read_inventory_bytes(answer)
    except ValueError:
        return Inventory(
            format=ArchiveFormat.FILE,
            incomplete="reading the file took too much time or memory",
            lacks_files=True,
        )


def read_contents(path: str, name: str, files: Iterable[ContainedFile], *, until: float) -> dict[str, bytes]:
    """Read an artifact again, and return the contents of ``files`` keyed by SHA-256 digest.

    The digests are recomputed outside the sandbox, so a compromised reader cannot substitute other contents.
    Files that could not be read are omitted.
    """
    selection = FileSelection(files)
    if not selection.sizes:
        return {}

    read = partial(_extract_files, name, selection)
    answer = BytesIO(_read_sandboxed(path, read, until))
    while length := answer.read(_LENGTH_BYTES):
        content = answer.read(int.from_bytes(length))
        selection.offer(hashlib.sha256(content).hexdigest(), content)
    return selection.found


def _list_files(name: str, sha256: str | None, descriptor: int, seconds: float) -> bytes:
    return write_inventory(read_artifact(descriptor, name, seconds, sha256=sha256))


def _extract_files(name: str, selection: FileSelection, descriptor: int, seconds: float) -> bytes:
    read_artifact(descriptor, name, seconds, sought=selection)
    return b"".join(len(data).to_bytes(_LENGTH_BYTES) + data for data in selection.found.values())


def _read_sandboxed(path: str, read: Callable[[int, float], bytes], until: float) -> bytes:
    load_decoders()
    with open_regular_file(path) as artifact:
        descriptor = artifact.fileno()
        seconds = cpu_seconds_to_read(os.fstat(descriptor).st_size)
        return run_sandboxed(
            partial(read, descriptor, seconds),
            memory_bytes=MAX_MEMORY_BYTES,
            cpu_seconds=ceil(seconds) + _WRITING_SECONDS,
            until=until,
            reads=descriptor,
        )


def compare_inventories(
    old: Inventory | None, new: Inventory, versions: Versions, *, until: float
) -> list[Observation]:
    """Run ``find_changes`` in the sandbox. If the comparison does not finish, return a critical finding."""
    file_count = len(new.files) + (len(old.files) if old else 0)
    seconds = _BASE_COMPARING_SECONDS + file_count // _MIN_COMPARED_FILES_PER_SECOND

    compare = partial(_compare, old, new, versions)
    answer = run_sandboxed(compare, memory_bytes=MAX_MEMORY_BYTES, cpu_seconds=seconds, until=until)
    try:
        return read_observations(answer)
    except ValueError:
        return [UNFINISHED]


def _compare(old: Inventory | None, new: Inventory, versions: Versions) -> bytes:
    return write_observations(find_changes(old, new, versions))
