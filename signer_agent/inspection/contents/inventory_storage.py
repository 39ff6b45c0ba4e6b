# SPDX-License-Identifier: Apache-2.0
"""Encodes inventories as bytes, for the output of a sandboxed reader and for a cache on disk.

The encoding is a zlib stream that contains a header line followed by one record for each string and file. A
compromised reader process controls the encoded bytes. The decoder is therefore small, uses a bounded amount
of memory, and accepts only one sequence of records for each inventory.

With the cache, a review does not need the files of the previous release.
"""

import os
import struct
import zlib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.system.files import replace_file
from signer_agent.inspection.inventory import ArchiveFormat, ContainedFile, Inventory

MAX_ENCODED_BYTES: Final = 32 << 20
"""The limit after decompression.

The limit is large enough for any inventory that ``ResourceBudget`` allows.
"""
_HEADER: Final = b"quorumseal inventory 4\n"
_COUNT: Final = struct.Struct(">I")
_FILE: Final = struct.Struct(">QIB32s20s")
_IS_PROGRAM, _IS_SET_UID, _HAS_HIDDEN_TEXT, _HAS_GIT_DIGEST = 1, 2, 4, 8
_ALL_FLAGS: Final = 15
_MAX_LINE: Final = 0xFFFFFFFF


def write_inventory(inventory: Inventory) -> bytes:
    """Encode and compress an inventory."""
    return zlib.compress(_HEADER + b"".join(_write_parts(inventory)), 1)


def _write_parts(inventory: Inventory) -> Iterator[bytes]:
    yield from map(_write_text, (inventory.format, inventory.incomplete, inventory.top_directory))
    for texts in (inventory.texts, inventory.directories):
        yield _COUNT.pack(len(texts))
        for name in sorted(texts):
            yield _write_text(name) + _write_text(texts[name])
    for names in (
        inventory.outside,
        inventory.duplicates,
        inventory.misleading,
        inventory.unread,
        inventory.addresses,
        inventory.abilities,
    ):
        yield _COUNT.pack(len(names))
        yield from map(_write_text, sorted(names))
    yield _COUNT.pack(len(inventory.files))
    for name in sorted(inventory.files):
        yield _write_text(name) + _write_file(inventory.files[name])


def _write_text(text: str) -> bytes:
    data = text.encode()
    return _COUNT.pack(len(data)) + data


def _write_file(file: ContainedFile) -> bytes:
    properties = {
        _IS_PROGRAM: file.is_program,
        _IS_SET_UID: file.is_set_uid,
        _HAS_HIDDEN_TEXT: file.has_hidden_text,
        _HAS_GIT_DIGEST: bool(file.git_digest),
    }
    flags = sum(flag for flag, is_set in properties.items() if is_set)
    digests = bytes.fromhex(file.digest), bytes.fromhex(file.git_digest)
    numbers = _FILE.pack(file.size, min(file.longest_line, _MAX_LINE), flags, *digests)
    return numbers + _write_text(file.link) + _write_text(file.mode)


def read_inventory_bytes(data: bytes) -> Inventory:
    """Decode the output of ``write_inventory``, and raise ``ValueError`` if it is corrupt."""
    try:
        reader = _Reader(_inflate(data))
        inventory = reader.read_inventory()
    except (struct.error, zlib.error, UnicodeDecodeError) as error:
        raise ValueError(f"the inventory is corrupt: {error}") from None
    if not reader.is_at_end:
        raise ValueError("the inventory is corrupt: it has trailing data")
    return inventory


def _inflate(data: bytes) -> bytes:
    inflater = zlib.decompressobj()
    unpacked = inflater.decompress(data, MAX_ENCODED_BYTES)
    if not inflater.eof or inflater.unused_data or not unpacked.startswith(_HEADER):
        raise ValueError("the inventory is corrupt or too large")
    return unpacked


class _Reader:
    """Decodes the records of a decompressed inventory in sequence."""

    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, len(_HEADER)

    @property
    def is_at_end(self) -> bool:
        return self._at == len(self._data)

    def read_inventory(self) -> Inventory:
        format_ = ArchiveFormat(self._read_text())
        incomplete, top_directory = self._read_text(), self._read_text()
        texts, directories = self._read_texts(), self._read_texts()
        lists = [tuple(self._read_names()) for _ in range(6)]
        outside, duplicates, misleading, unread, addresses, abilities = lists
        return Inventory(
            format=format_,
            files={name: self._read_file() for name in self._read_names()},
            directories=directories,
            top_directory=top_directory,
            texts=texts,
            addresses=frozenset(addresses),
            abilities=frozenset(abilities),
            outside=outside,
            duplicates=duplicates,
            misleading=misleading,
            unread=unread,
            incomplete=incomplete,
        )

    def _read_texts(self) -> Mapping[str, str]:
        return {name: self._read_text() for name in self._read_names()}

    def _read_names(self) -> Iterable[str]:
        """Yield the sorted keys of a table. The caller must read a key's value before taking the next key."""
        (count,) = _COUNT.unpack_from(self._data, self._at)
        self._at += _COUNT.size
        before = None
        for _ in range(count):
            name = self._read_text()
            if before is not None and name <= before:
                raise ValueError("the inventory is corrupt: its names are not sorted")
            yield (before := name)

    def _read_text(self) -> str:
        (length,) = _COUNT.unpack_from(self._data, self._at)
        start = self._at + _COUNT.size
        self._at = start + length
        if self._at > len(self._data):
            raise ValueError("the inventory is truncated")
        return self._data[start : self._at].decode()

    def _read_file(self) -> ContainedFile:
        size, longest_line, flags, digest, git_digest = _FILE.unpack_from(self._data, self._at)
        self._at += _FILE.size
        if flags > _ALL_FLAGS or (any(git_digest) and not flags & _HAS_GIT_DIGEST):
            raise ValueError("the inventory is corrupt: a file has invalid flags")
        return ContainedFile(
            size=size,
            digest=digest.hex(),
            git_digest=git_digest.hex() if flags & _HAS_GIT_DIGEST else "",
            is_program=bool(flags & _IS_PROGRAM),
            is_set_uid=bool(flags & _IS_SET_UID),
            longest_line=longest_line,
            has_hidden_text=bool(flags & _HAS_HIDDEN_TEXT),
            link=self._read_text(),
            mode=self._read_text(),
        )


MAX_INVENTORIES: Final = 2000
"""A typical inventory takes 6 to 134 kB, and a release can have up to a thousand artifacts."""
MAX_INVENTORY_BYTES: Final = 4 << 20


class InventoryCache:
    """A least-recently-used cache of inventories, which tolerates missing and corrupt files.

    If ``directory`` is None, nothing is cached.
    """

    def __init__(self, directory: str | None = None) -> None:
        self._directory = Path(directory) if directory else None

    def find(self, key: str) -> Inventory | None:
        """Return the inventory that is cached under ``key``, or None if it is missing or corrupt."""
        if self._directory is None:
            return None
        file = self._directory / key
        with suppress(OSError):
            try:
                inventory = read_inventory_bytes(file.read_bytes())
            except ValueError:
                file.unlink()  # Without the cache file, the next review searches for the artifact again.
                return None
            os.utime(file)  # Eviction removes the file with the oldest modification time.
            return inventory
        return None

    def keep(self, key: str, inventory: Inventory) -> None:
        """Cache an inventory unless it is incomplete or too large. Write errors are ignored."""
        if self._directory is None or inventory.incomplete:
            return
        data = write_inventory(inventory)
        with suppress(OSError, QuorumsealError):
            self._directory.mkdir(mode=0o700, exist_ok=True)
            if len(data) <= MAX_INVENTORY_BYTES:
                replace_file(str(self._directory / key), data)
            if len(files := [*self._directory.iterdir()]) > MAX_INVENTORIES:
                min(files, key=lambda file: file.stat().st_mtime).unlink()
