# SPDX-License-Identifier: Apache-2.0
"""Reads zips: wheels, jars and others.

A zip lists its files twice: before each one, and at its end.  pip and Java read the end, uv and browsers the
front.  An attacker can let them see different files, so both lists must agree here, with nothing between.
A program may stand in front of the first file, as in a jar that starts itself; and an Android app has its
signatures behind the last.
"""

import struct
from collections.abc import Iterator
from os import pread
from typing import Final

from quorumseal.value import Value
from quorumseal_addons.inspect.formats.collection import Collection
from quorumseal_addons.inspect.formats.unpacking import UnreadableError, inflate_raw, read_part

_END: Final = struct.Struct("<4s4H2LH")
_END_64: Final = struct.Struct("<4sQ2H2L4Q")
_LOCATOR_64: Final = struct.Struct("<4sLQL")
_LISTED: Final = struct.Struct("<4s6H3L5H2L")
_LOCAL: Final = struct.Struct("<4s5H3L2H")
_MAX_COMMENT_BYTES: Final = 0xFFFF
_MAX_LIST_BYTES: Final = 24 << 20
_MAX_DESCRIPTOR_BYTES: Final = 24
_SIGNING_BLOCK_END: Final = struct.Struct("<Q16s")
_MAX_SIGNING_BLOCK_BYTES: Final = 1 << 20
_PAGE_BYTES: Final = 4096
_ENCRYPTED, _HAS_DESCRIPTOR, _UTF_8 = 0x1, 0x8, 0x800
_STORED, _DEFLATED = 0, 8
_MAX_32, _MAX_16 = 0xFFFFFFFF, 0xFFFF
_SYMBOLIC_LINK: Final = 0o120000
_OTHER_NAME: Final = 0x7075
"""An extra field with a name in Unicode.  Python takes that one since 3.13."""
_PROGRAM_IN_FRONT: Final = "program in front of the zip"
_DISAGREE: Final = "its two lists of files disagree, so that installers see different ones"


class ZipMember(Value):
    """A file, as the list at the end has it."""

    raw_name: bytes
    flags: int
    method: int
    packed_size: int
    size: int
    start: int
    mode: int

    @property
    def name(self) -> str:
        if self.flags & _UTF_8:
            return self.raw_name.decode("utf-8", "backslashreplace")
        return self.raw_name.decode("cp437")


def find_end(descriptor: int, size: int) -> int:
    """Return where the last record of a zip begins; -1 if there is none."""
    start = max(0, size - _END.size - _MAX_COMMENT_BYTES)
    tail = pread(descriptor, size - start, start)
    # The record itself may hold these bytes.
    found = tail.rfind(b"PK\5\6", 0, max(0, len(tail) - _END.size + 4))
    return start + found if found >= 0 else -1


def holds_zip(descriptor: int, size: int) -> bool:
    """Return whether Python finds a zip at the end of a file, whatever the file begins with."""
    at = find_end(descriptor, size)
    if at < 0:
        return False
    length = _END.unpack(pread(descriptor, _END.size, at))[5]
    begins = pread(descriptor, 4, at - length) if length <= at else b""
    return begins == b"PK\1\2" or pread(descriptor, 4, max(0, at - _LOCATOR_64.size)) == b"PK\6\7"


def read_zip(descriptor: int, size: int, found: Collection) -> None:
    """Add all files."""
    members = sorted(_list_members(descriptor, size), key=lambda each: each.start)
    end, padding = _find_signing_block(descriptor, _find_list(descriptor, size)[0])
    starts = [*(each.start for each in members), end]
    _add_program_in_front(descriptor, starts[0], found)
    for member, end in zip(members, starts[1:], strict=True):
        data_start = _check_local_header(descriptor, member, end, padding if member is members[-1] else 0)
        name = found.read_name(member.name.partition("\0")[0])  # Python stops there
        if name and not member.name.endswith("/"):
            _add_member(descriptor, member, data_start, found, name)


def _find_signing_block(descriptor: int, end: int) -> tuple[int, int]:
    """Return where an app's signatures begin, and how many zeros stand before them; else ``end`` and 0.

    A block with the header of a file in it is none: some installers search for the next header.
    """
    tail = pread(descriptor, _SIGNING_BLOCK_END.size, max(0, end - _SIGNING_BLOCK_END.size))
    length, magic = _SIGNING_BLOCK_END.unpack(tail.ljust(_SIGNING_BLOCK_END.size))
    start = end - length - 8  # the length stands at both ends, and does not count the first
    if magic != b"APK Sig Block 42" or start < 0 or not len(tail) <= length <= _MAX_SIGNING_BLOCK_BYTES:
        return end, 0
    block = pread(descriptor, end - start, start)
    if block[:8] != tail[:8] or b"PK\3\4" in block:
        return end, 0
    before = pread(descriptor, min(start, _PAGE_BYTES), max(0, start - _PAGE_BYTES))
    return start, len(before) - len(before.rstrip(b"\0"))


def _add_program_in_front(descriptor: int, size: int, found: Collection) -> None:
    if size and pread(descriptor, 2, 0) == b"PK":
        raise UnreadableError(_DISAGREE)
    if size:
        found.add_file(_PROGRAM_IN_FRONT, size, _pay(read_part(descriptor, 0, size), found))


def _add_member(descriptor: int, member: ZipMember, start: int, found: Collection, name: str) -> None:
    packed = read_part(descriptor, start, member.packed_size)
    if member.flags & _ENCRYPTED or member.method not in (_STORED, _DEFLATED):
        raise UnreadableError("it has a file that is encrypted, or packed in a rare way")
    data = inflate_raw(packed, found.budget) if member.method == _DEFLATED else _pay(packed, found)
    if member.mode & 0o170000 == _SYMBOLIC_LINK and member.size < _MAX_16:
        target = b"".join(data)  # pip and Java write a plain file, and unzip makes a link
        found.check_link(name, target.decode("utf-8", "backslashreplace"))
        data = iter([target])
    found.add_file(name, member.size, data)


def _pay(chunks: Iterator[bytes], found: Collection) -> Iterator[bytes]:
    for data in chunks:
        found.budget.spend(len(data))
        yield data


def _find_list(descriptor: int, size: int) -> tuple[int, int, int, int]:
    """Return where the list at the end begins, its size, how many files it has, and where they count from."""
    at = find_end(descriptor, size)
    if at < 0:
        raise UnreadableError("it is cut off")
    _, _, _, _, count, length, start, comment = _END.unpack(pread(descriptor, _END.size, at))
    if at + _END.size + comment != size:
        raise UnreadableError("something else follows its end")
    end = at
    if _MAX_32 in (start, length) or count == _MAX_16:
        locator = pread(descriptor, _LOCATOR_64.size, max(0, at - _LOCATOR_64.size))
        if len(locator) == _LOCATOR_64.size and locator.startswith(b"PK\6\7"):
            end = _LOCATOR_64.unpack(locator)[2]
            record = pread(descriptor, _END_64.size, min(end, size))
            if len(record) < _END_64.size or not record.startswith(b"PK\6\6"):
                raise UnreadableError("it is damaged")
            *_, count, length, start = _END_64.unpack(record)
    origin = end - start - length  # not 0 where a program was put in front later
    if origin < 0 or (origin and pread(descriptor, 4, start) == b"PK\1\2"):
        raise UnreadableError(_DISAGREE)
    return origin + start, length, count, origin


def _list_members(descriptor: int, size: int) -> Iterator[ZipMember]:
    start, length, count, origin = _find_list(descriptor, size)
    if length > _MAX_LIST_BYTES:
        raise UnreadableError("its list of files is larger than any honest one")
    listed, at = b"".join(read_part(descriptor, start, length)), 0
    for _ in range(count):
        if listed[at : at + 4] != b"PK\1\2" or at + _LISTED.size > length:
            raise UnreadableError("it is damaged")
        fields = _LISTED.unpack_from(listed, at)
        name_end = at + _LISTED.size + fields[10]
        extra = listed[name_end : name_end + fields[11]]
        sizes = _widen((fields[9], fields[8], fields[16]), extra)
        raw_name = listed[at + _LISTED.size : name_end]
        if any(kind == _OTHER_NAME and data[5:] != raw_name for kind, data in _split_extra(extra)):
            raise UnreadableError("it has two names for one file, and installers differ in which they take")
        yield ZipMember(
            raw_name=raw_name,
            flags=fields[3],
            method=fields[4],
            size=sizes[0],
            packed_size=sizes[1],
            start=origin + sizes[2],
            mode=fields[15] >> 16,
        )
        at = name_end + fields[11] + fields[12]
    if at != length:
        raise UnreadableError(_DISAGREE)


def _widen(sizes: tuple[int, int, int], extra: bytes) -> tuple[int, ...]:
    """Return sizes with those of more than 4 GB, which stand in an extra field."""
    if _MAX_32 not in sizes:
        return sizes
    for kind, data in _split_extra(extra):
        if kind == 1:
            wide = struct.iter_unpack("<Q", data[: len(data) // 8 * 8])
            return tuple(next(wide, (size,))[0] if size == _MAX_32 else size for size in sizes)
    return sizes


def _split_extra(extra: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the kind and the data of each extra field."""
    while len(extra) >= 4:
        kind, length = struct.unpack_from("<2H", extra)
        yield kind, extra[4 : 4 + length]
        extra = extra[4 + length :]


def _check_local_header(descriptor: int, member: ZipMember, end: int, padding: int) -> int:
    """Return where a file's bytes begin; refuse a header that says something else than the list."""
    header = pread(descriptor, _LOCAL.size + len(member.raw_name), member.start)
    if len(header) < _LOCAL.size or not header.startswith(b"PK\3\4"):
        raise UnreadableError(_DISAGREE)
    _, _, flags, method, _, _, _, packed, size, name_length, extra_length = _LOCAL.unpack_from(header)
    start: int = member.start + _LOCAL.size + name_length + extra_length
    gap = end - start - member.packed_size
    says_sizes = flags & _HAS_DESCRIPTOR or _MAX_32 in (packed, size)
    if (
        header[_LOCAL.size :] != member.raw_name
        or name_length != len(member.raw_name)
        or method != member.method
        or not (says_sizes or (packed, size) == (member.packed_size, member.size))
        or not 0 <= gap <= padding + (_MAX_DESCRIPTOR_BYTES if flags & _HAS_DESCRIPTOR else 0)
    ):
        raise UnreadableError(_DISAGREE)
    return start
