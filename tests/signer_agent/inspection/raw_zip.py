# SPDX-License-Identifier: Apache-2.0
"""A zip writer that lets a test set every field, including combinations that no standard tool writes."""

import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, replace

OVERFLOW = 0xFFFFFFFF
DESCRIPTORS = {"narrow": "<4s3L", "wide": "<4sL2Q", "unsigned": "<0s3L"}


@dataclass
class Member:
    """One entry of a zip."""

    name: str
    data: bytes = b""
    mode: int = 0o100644
    system: int = 3
    dos_attributes: int = 0
    flags: int = 0x800
    is_deflated: bool = True
    descriptor: str = ""
    """A key of ``DESCRIPTORS``, if the sizes follow the data."""
    extra: bytes = b""
    padding: bytes = b""
    """Bytes after the extra fields of the local header."""
    comment: bytes = b""
    has_zip64_sizes: bool = False
    is_listed: bool = True
    """Whether the central directory has it."""
    local_name: str | None = None
    local_size: int | None = None
    checksum_error: int = 0
    smuggled: bytes = b""
    """Bytes behind the compressed stream, which the central directory counts as part of it."""
    gap: bytes = b""
    """Bytes between this entry and the next."""

    def _describe(self, packed_size: int) -> bytes:
        if not self.descriptor:
            return b""
        values = (b"PK\7\10", self._checksum, packed_size, len(self.data))
        return struct.pack(DESCRIPTORS[self.descriptor], *values)

    @property
    def _checksum(self) -> int:
        return zlib.crc32(self.data) ^ self.checksum_error

    @property
    def _packed(self) -> bytes:
        packed = zlib.compress(self.data, wbits=-15) if self.is_deflated else self.data
        return packed + self._describe(len(packed)) + self.smuggled if self.smuggled else packed

    def _write_shared_fields(
        self, name: bytes, checksum: int, size: int, packed: int, padding: bytes = b""
    ) -> tuple[bytes, bytes]:
        """Return the fields that both headers have, and the extra fields."""
        extra = self.extra
        if self.has_zip64_sizes:
            extra = extra + extra_field(1, struct.pack("<2Q", size, packed))
            size = OVERFLOW
            packed = OVERFLOW
        extra += padding
        flags = self.flags | (8 if self.descriptor else 0)
        method = 8 if self.is_deflated else 0
        values = (45, flags, method, 0, 33, checksum, packed, size, len(name), len(extra))
        return struct.pack("<5H3L2H", *values), extra

    def write_local(self) -> bytes:
        name = (self.local_name or self.name).encode()
        values = (self._checksum, len(self.data), len(self._packed))
        if self.local_size is not None:
            values = (zlib.crc32(self.data[: self.local_size]), self.local_size, self.local_size)
        fields, extra = self._write_shared_fields(
            name, *((0, 0, 0) if self.descriptor else values), padding=self.padding
        )
        return b"PK\3\4" + fields + name + extra + self._packed + self._describe(len(self._packed)) + self.gap

    def write_listed(self, offset: int) -> bytes:
        name = self.name.encode()
        fields, extra = self._write_shared_fields(name, self._checksum, len(self.data), len(self._packed))
        rest = struct.pack("<3H2L", len(self.comment), 0, 0, self.mode << 16 | self.dos_attributes, offset)
        return b"PK\1\2" + bytes([45, self.system]) + fields + rest + name + extra + self.comment


def extra_field(kind: int, data: bytes) -> bytes:
    return struct.pack("<2H", kind, len(data)) + data


def _write_entries(members: Sequence[Member], start: int) -> tuple[bytes, bytes]:
    """Return the local entries and the central directory."""
    body = directory = b""
    for member in members:
        directory += member.write_listed(start + len(body)) if member.is_listed else b""
        body += member.write_local()
    return body, directory


def _write_zip64_end(count: int, length: int, start: int) -> bytes:
    record = struct.pack("<4sQ2H2L4Q", b"PK\6\6", 44, 45, 45, 0, 0, count, count, length, start)
    return record + struct.pack("<4sLQL", b"PK\6\7", 0, start + length, 1)


def write_zip(
    members: Sequence[Member],
    *,
    start: int = 0,
    has_zip64_end: bool = False,
    comment: bytes = b"",
    count_error: int = 0,
) -> bytes:
    """Return a zip whose offsets assume that ``start`` bytes come before it."""
    body, directory = _write_entries(members, start)
    count = sum(member.is_listed for member in members) + count_error
    start = start + len(body)
    zip64 = _write_zip64_end(count, len(directory), start) if has_zip64_end else b""
    end = struct.pack("<4s4H2LH", b"PK\5\6", 0, 0, count, count, len(directory), start, len(comment))
    return body + directory + zip64 + end + comment


def write_zip_with_two_directories(shown: Sequence[Member], hidden: Sequence[Member]) -> bytes:
    """Return a zip of ``shown`` whose last file comment is a zip64 archive of ``hidden``."""
    start = len(write_zip(shown)) - 22
    body, directory = _write_entries(hidden, start)
    comment = body + directory + _write_zip64_end(len(hidden), len(directory), start + len(body))
    return write_zip([*shown[:-1], replace(shown[-1], comment=shown[-1].comment + comment)])
