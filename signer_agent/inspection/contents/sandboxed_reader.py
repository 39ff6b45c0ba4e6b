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
from signer_agent.inspection.broken_builds.release_checks import check_package
from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.contents.inventory_storage import read_inventory_bytes, write_inventory
from signer_agent.inspection.formats.artifact import load_decoders, read_artifact
from signer_agent.inspection.formats.file_collector import FileSelection
from signer_agent.inspection.formats.image_layer import extract_from_layer, read_layer
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory, Versions
from signer_agent.inspection.observations import Observation, observe, read_observations, write_observations
from signer_agent.inspection.sandbox import run_sandboxed
from signer_agent.inspection.time_limits import cpu_seconds_to_read

MAX_MEMORY_BYTES: Final = 256 << 20
_MAX_LAYER_MEMORY_BYTES: Final = 512 << 20
_WRITING_SECONDS: Final = 2
_BASE_COMPARING_SECONDS: Final = 4
_MIN_COMPARED_FILES_PER_SECOND: Final = 2_000
_LENGTH_BYTES: Final = 4
UNFINISHED: Final = observe(
    Severity.CRITICAL, "not-compared", "The changes are unknown: the comparison ran out of time or memory"
)

type _Extract = Callable[[int, FileSelection, float], None]
"""Offers the files behind a descriptor to a selection, within a number of seconds."""


def read_inventory(path: str, name: str, *, until: float, sha256: str | None = None) -> Inventory:
    """Return the inventory of an artifact. If reading failed, its ``incomplete`` field gives the reason.

    Args:
        path: The location of the artifact on disk.
        name: The artifact's file name in the release, which affects how installers interpret it.
        until: The deadline, as a value of ``time.monotonic``.
        sha256: The artifact's hash, if it is a private copy whose hash has been checked.
    """
    return _decode_inventory(_read_sandboxed(path, partial(_list_files, name, sha256), until))


def read_layer_inventory(path: str, diff_id: str, *, until: float) -> Inventory:
    """Return the inventory of one layer of an image, after checking the layer against its diff ID."""
    read = partial(_list_layer, diff_id)
    return _decode_inventory(_read_sandboxed(path, read, until, _MAX_LAYER_MEMORY_BYTES))


def _decode_inventory(answer: bytes) -> Inventory:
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
    return _read_selected(path, partial(_extract_from_artifact, name), FileSelection(files), until)


def read_layer_contents(path: str, files: Iterable[ContainedFile], *, until: float) -> dict[str, bytes]:
    """Like ``read_contents``, but for one layer of an image."""
    return _read_selected(path, extract_from_layer, FileSelection(files), until)


def _read_selected(path: str, extract: _Extract, selection: FileSelection, until: float) -> dict[str, bytes]:
    if not selection.sizes:
        return {}

    read = partial(_extract_files, extract, selection)
    answer = BytesIO(_read_sandboxed(path, read, until))
    while length := answer.read(_LENGTH_BYTES):
        content = answer.read(int.from_bytes(length))
        selection.offer(hashlib.sha256(content).hexdigest(), content)
    return selection.found


def _list_files(name: str, sha256: str | None, descriptor: int, seconds: float) -> bytes:
    return write_inventory(read_artifact(descriptor, name, seconds, sha256=sha256))


def _list_layer(diff_id: str, descriptor: int, seconds: float) -> bytes:
    return write_inventory(read_layer(descriptor, diff_id, seconds))


def _extract_from_artifact(name: str, descriptor: int, selection: FileSelection, seconds: float) -> None:
    read_artifact(descriptor, name, seconds, sought=selection)


def _extract_files(extract: _Extract, selection: FileSelection, descriptor: int, seconds: float) -> bytes:
    extract(descriptor, selection, seconds)
    return b"".join(len(data).to_bytes(_LENGTH_BYTES) + data for data in selection.found.values())


def _read_sandboxed(
    path: str, read: Callable[[int, float], bytes], until: float, memory_bytes: int = MAX_MEMORY_BYTES
) -> bytes:
    load_decoders()
    with open_regular_file(path) as artifact:
        descriptor = artifact.fileno()
        seconds = cpu_seconds_to_read(os.fstat(descriptor).st_size)
        return run_sandboxed(
            partial(read, descriptor, seconds),
            memory_bytes=memory_bytes,
            cpu_seconds=ceil(seconds) + _WRITING_SECONDS,
            until=until,
            reads=descriptor,
        )


def compare_inventories(
    old: Inventory | None, new: Inventory, versions: Versions, *, until: float
) -> list[Observation]:
    """Run ``find_changes`` in the sandbox. If the comparison does not finish, return a critical finding."""
    seconds = _seconds_to_compare(old, new)
    compare = partial(_compare, old, new, versions)
    answer = run_sandboxed(compare, memory_bytes=MAX_MEMORY_BYTES, cpu_seconds=seconds, until=until)
    try:
        return read_observations(answer)
    except ValueError:
        return [UNFINISHED]


def _compare(old: Inventory | None, new: Inventory, versions: Versions) -> bytes:
    return write_observations(find_changes(old, new, versions))


def check_build(name: str, old: Inventory | None, new: Inventory, *, until: float) -> list[Observation]:
    """Run ``check_package`` in a sandbox of its own, so that its failure affects no other finding."""
    seconds = _seconds_to_compare(old, new)
    check = partial(_check_build, name, old, new)
    answer = run_sandboxed(check, memory_bytes=MAX_MEMORY_BYTES, cpu_seconds=seconds, until=until)
    try:
        return read_observations(answer)
    except ValueError:
        return []


def _check_build(name: str, old: Inventory | None, new: Inventory) -> bytes:
    return write_observations(check_package(name, old, new))


def _seconds_to_compare(old: Inventory | None, new: Inventory) -> int:
    file_count = len(new.files) + (len(old.files) if old else 0)
    return _BASE_COMPARING_SECONDS + file_count // _MIN_COMPARED_FILES_PER_SECOND
