# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the reader of an image's layers, and the code that applies one layer over the others.

The input is a stack of layers. Its first byte selects a compression, which is applied after the mutation so
that checksums stay valid. The reader reports any exception as a damaged layer, so crashes cannot serve as the
oracle. Instead, an accepted stack must give the same file system as a plain unpacker, which reads the layers
with Python's ``tarfile`` and applies one entry after another.
"""

import gzip
import hashlib
import io
import posixpath
import tarfile
from collections.abc import Callable, Iterator
from functools import partial
from tempfile import TemporaryFile
from typing import Final

from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.contents import image_file_system
from signer_agent.inspection.contents.changes import find_changes
from signer_agent.inspection.contents.inventory_storage import read_inventory_bytes, write_inventory
from signer_agent.inspection.formats.decompression import AmbiguousArchiveError
from signer_agent.inspection.formats.image_layer import read_layer
from signer_agent.inspection.inventory import (
    DEFAULT_DIRECTORY_MODE,
    ArchiveFormat,
    ContainedFile,
    Inventory,
    Versions,
)
from tests.fuzz.target import Target, check_honest
from tests.fuzz.targets.archives import with_checksums
from tests.signer_agent.inspection.archives import directory, entry, hard_link, tar, with_field, zstd

NEXT_LAYER: Final = b"\n----\n"
_SECONDS: Final = 2
_MAX_LAYERS: Final = 8
_COMPRESSIONS: Final[tuple[Callable[[bytes], bytes], ...]] = (bytes, partial(gzip.compress, mtime=0), zstd)

_Tree = dict[str, tuple[str, str]]
"""The digest of each path's contents or link target, and a regular file's permissions."""
_DIRECTORY: Final = ("", "")


def _remove(tree: _Tree, prefix: str, keep: set[str]) -> None:
    for path in list(tree):
        if f"{path.rstrip('/')}/".startswith(prefix) and path not in keep:
            del tree[path]


def _normalize(name: str) -> str:
    return posixpath.normpath("/" + name.lstrip("/"))


def _unpack(tree: _Tree, layer: bytes) -> None:
    """Apply a layer as the OCI image specification describes it."""
    added = set[str]()
    with tarfile.open(fileobj=io.BytesIO(tar(layer)), mode="r:", encoding="utf-8") as archive:
        for member in archive:
            path = _normalize(member.name)
            if path == "/":
                continue

            parent, _, base = path.rpartition("/")
            above = path
            while above := above.rpartition("/")[0]:
                check_honest(above not in tree, f"{path} is written through a link or file")
                tree[f"{above}/"] = _DIRECTORY
                added.add(f"{above}/")

            if base == ".wh..wh..opq":
                _remove(tree, f"{parent}/", keep=added)
            elif base.startswith(".wh."):
                _remove(tree, f"{parent}/{base[4:]}/", keep=set())
            elif member.isdir():
                tree.pop(path, None)
                tree[f"{path}/"] = _DIRECTORY
                added.add(f"{path}/")
            else:
                _remove(tree, f"{path}/", keep=set())
                tree[path] = _describe_member(tree, archive, member)
                added.add(path)


def _describe_member(tree: _Tree, archive: tarfile.TarFile, member: tarfile.TarInfo) -> tuple[str, str]:
    if member.islnk():
        return tree[_normalize(member.linkname)]
    if member.isreg() and (file := archive.extractfile(member)):
        return hashlib.sha256(file.read()).hexdigest(), f"{member.mode & 0o7777:04o}"

    special = "a pipe" if member.isfifo() else "a device"
    return hashlib.sha256((member.linkname or special).encode()).hexdigest(), ""


def _check_file_system(layers: list[bytes], files: dict[str, ContainedFile]) -> None:
    expected = _Tree()
    for layer in layers:
        _unpack(expected, layer)

    listed = _Tree()
    for path, file in files.items():
        is_regular = not path.endswith("/") and not file.link
        listed[path] = (file.digest, file.mode[:4] if is_regular else "")
    listed.pop("/", None)
    check_honest(listed == expected, listed.items() ^ expected.items())


def read(data: bytes) -> bool:
    compress = _COMPRESSIONS[sum(data[:1]) % len(_COMPRESSIONS)]
    layers = [with_checksums(part) for part in data[1:].split(NEXT_LAYER)[:_MAX_LAYERS]]
    files = {"/": ContainedFile(size=0, digest="", mode=DEFAULT_DIRECTORY_MODE)}
    history = image_file_system.LayerHistory()
    for number, layer in enumerate(layers):
        with TemporaryFile(buffering=0) as file:
            file.write(compress(layer))
            inventory = read_layer(file.fileno(), digest_of(layer), _SECONDS)
        assert read_inventory_bytes(write_inventory(inventory)) == inventory
        if inventory.incomplete:
            return False

        previous = Inventory(format=ArchiveFormat.IMAGE, files=dict(files))
        try:
            image_file_system.apply_layer(files, history, inventory, number)
        except AmbiguousArchiveError:
            return False
        find_changes(previous, Inventory(format=ArchiveFormat.IMAGE, files=files), Versions())

    _check_file_system(layers, files)
    return True


def seeds() -> Iterator[bytes]:
    base = (
        directory("a")
        + directory("a/b", 0o700)
        + entry("a/b/c", "1")
        + entry("etc", kind=tarfile.SYMTYPE, link="a")
    )
    uppers = [
        directory("a") + entry("a/.wh.b"),
        directory("./a") + entry("./a/c") + entry("./a/.wh..wh..opq"),
        entry(".wh.a") + NEXT_LAYER + entry("a/c/d"),
        entry("a/b", "2") + hard_link("/c", "a/b"),
        directory("etc") + entry("etc/passwd", mode=0o4755),
        entry("a/passwd", pax={"SCHILY.xattr.security.capability": "1", "uid": "1"}),
        entry("a/" + "long" * 30) + entry("b", kind=tarfile.FIFOTYPE),
        with_field(entry("a/null", kind=tarfile.CHRTYPE), 329, b"0000001\0"),
    ]
    yield from (b"\0" + base + NEXT_LAYER + upper for upper in uppers)
    yield from (bytes([number]) + tar(base) for number in range(len(_COMPRESSIONS)))


TARGETS: Final = {"layers": Target(read, seeds)}
