# SPDX-License-Identifier: Apache-2.0
"""Reads zip archives, such as wheels and jars, and rejects those that have more than one interpretation.

A zip describes each file twice: in a local header before the file's data, and in the central directory at the
end. pip and Java's class loader read the directory. Streaming readers, such as ``JarInputStream`` and uv
during a download, read the local headers. An attacker who makes the local headers differ from the central
directory can show one set of files to the approvers and install another.

This reader therefore requires the archive to be exactly the following sequence, with no gaps or overlaps:

1. optionally a program, which is listed like a file (``artifact`` rejects one in a package such as a jar);
2. for each file, its local header, its data, and a data descriptor if the header announces one;
3. optionally the signing block of an Android app;
4. the central directory;
5. optionally the zip64 end record and its locator;
6. the end record and a short comment.

Every value that is stored twice must be equal in both places, and compressed data must end exactly where the
directory says. A flag or an extra field is accepted only if it is known not to affect what is installed.
"""

import re
import stat
import struct
from collections.abc import Iterator
from itertools import chain, pairwise
from typing import Final
from zlib import crc32

from quorumseal.frozen import Frozen
from quorumseal.platforms.libc import pread
from signer_agent.inspection.formats.decompression import (
    AmbiguousArchiveError,
    ResourceBudget,
    UnreadableArtifactError,
    inflate_raw,
    read_part,
)
from signer_agent.inspection.formats.file_collector import FileCollector

_END: Final = struct.Struct("<4s4H2LH")
_END_64: Final = struct.Struct("<4sQ2H2L4Q")
_LOCATOR_64: Final = struct.Struct("<4sLQL")
_LISTED: Final = struct.Struct("<4s6H3L5H2L")
_LOCAL: Final = struct.Struct("<4s5H3L2H")
_SIGNATURE: Final = re.compile(rb"PK(?:\x01\x02|\x03\x04|\x05\x06|\x06[\x06\x07]|\x07\x08)")
_END_SEARCH_BYTES: Final = 128 << 10
"""This is twice the longest comment, because readers disagree on how far back the end record can be."""
_MAX_COMMENT_BYTES: Final = 8 << 10
"""libarchive looks for the end records only in the last 16 KiB."""
_ISO_9660_OFFSET: Final = 32_769
_MAX_LIST_BYTES: Final = 24 << 20
_SIGNING_BLOCK_END: Final = struct.Struct("<Q16s")
_MAX_SIGNING_BLOCK_BYTES: Final = 1 << 20
_PAGE_BYTES: Final = 4096
_COMPRESSION_LEVEL = 0x6
_HAS_DESCRIPTOR = 0x8
_UTF_8 = 0x800
_STORED = 0
_DEFLATED = 8
_MAX_32 = 0xFFFFFFFF
_MAX_16 = 0xFFFF
_MAX_VERSION_NEEDED: Final = 46
"""unzip skips a file that needs a later version of the format."""
_UNIX: Final = 3
_DOS_LABEL_OR_DIRECTORY: Final = 0x18
_ZIP_64 = 0x0001
_UNICODE_NAME = 0x7075
_HARMLESS_EXTRA_FIELD: Final = re.compile(
    rb"""\x0a\0.. \0{4}\x01\0\x18\0.{24} | UT.. (?:[\0-\x07].{4}|[\x03\x05\x06].{8}|\x07.{12})  # Timestamps
    | U[Xx].. (?:.{4}){0,3} | ux.. \x01.{2,18}  # User IDs, which no installer restores
    | (?:\0\0|\xfe\xca|\x35\xd9|\x20\xa2).. .{0,4}\0*  # The jar marker, and alignment""",
    re.VERBOSE | re.DOTALL,
)
"""Matches a whole field. If one is malformed, some versions of uv search the file for another archive."""
_PROGRAM_IN_FRONT: Final = "program in front of the zip"
_PLAIN_ZIP: Final = "a compressed zip without a comment"
_DISAGREE: Final = "the zip's central directory and its other records disagree"


class ZipMember(Frozen):
    """A file or directory, as the central directory describes it."""

    raw_name: bytes
    flags: int
    method: int
    checksum: int
    packed_size: int
    size: int
    start: int
    system: int
    attributes: int

    @property
    def unix_mode(self) -> int:
        return self.attributes >> 16

    @property
    def mode(self) -> str:
        """The permissions, with everything that decides whether an installer applies them."""
        mode = self.unix_mode
        parts = [f"{stat.S_IMODE(mode):04o}"] if mode else []
        if stat.S_ISLNK(mode):
            parts.append("symbolic link")

        is_directory = self.raw_name.endswith(b"/")
        is_executable = mode & 0o111
        if not is_directory and (is_executable or stat.S_ISLNK(mode)):
            # pip applies executable bits only with a file type, and uv only if the zip was made on Unix.
            if not stat.S_IFMT(mode):
                parts.append("without a file type")
            if self.system != _UNIX:
                parts.append(f"made on system {self.system}")
        return ", ".join(parts)


class _Directory(Frozen):
    """The position of the central directory."""

    start: int
    length: int
    count: int
    origin: int
    """The position that offsets count from.

    The position is nonzero if a program was prepended to a finished zip.
    """


def _check_agreement(agrees: object) -> None:
    if not agrees:
        raise AmbiguousArchiveError(_DISAGREE)


def _list_ends(descriptor: int, size: int) -> list[int]:
    """Return every offset at which some reader could find an end-of-central-directory record."""
    start = max(0, size - _END_SEARCH_BYTES)
    # Exclude the fields of a final record from the search, because they may contain the signature by chance.
    tail = pread(descriptor, size - start, start)[: 4 - _END.size]
    return [start + match.start() for match in re.finditer(b"PK\5\6", tail)]


def has_zip_at_end(descriptor: int, size: int) -> bool:
    """Return whether Python or Java could find a zip at the end of a file, however the file begins."""
    for end in _list_ends(descriptor, size):
        directory_length = _END.unpack(pread(descriptor, _END.size, end))[5]
        directory_start = end - directory_length
        if directory_start >= 0 and pread(descriptor, 4, directory_start) == b"PK\1\2":
            return True

        locator_start = max(0, end - _LOCATOR_64.size)
        if pread(descriptor, 4, locator_start) == b"PK\6\7":
            return True
    return False


def read_zip(descriptor: int, size: int, collector: FileCollector, file_name: str) -> None:
    """Validate the structure of a zip, and add all of its files and directories to the collector."""
    if pread(descriptor, 5, _ISO_9660_OFFSET) == b"CD001":
        raise AmbiguousArchiveError("libarchive would unpack the zip as a CD image", remedy=_PLAIN_ZIP)

    directory = _find_directory(descriptor, size)
    members = sorted(_list_members(descriptor, directory), key=lambda member: member.start)
    if file_name.endswith(".whl"):
        # A false end record can begin in the last byte of the directory. The real one needs 8 bytes to match.
        _check_no_other_end(read_part(descriptor, 0, directory.start + directory.length + 7))

    files_end = directory.start
    padding = 0
    if file_name.endswith(".apk"):
        files_end, padding = _find_signing_block(descriptor, directory.start)

    # Each member must begin where the previous one ends, so that nothing can hide between them.
    position = members[0].start if members else files_end
    _add_program_in_front(descriptor, position, collector)
    for member in members:
        _check_agreement(member.start == position)
        data_start, position = _check_local_header(descriptor, member)
        data = _read_data(descriptor, member, data_start, collector.budget)
        _add_member(member, data, collector)
    _check_agreement(files_end - padding <= position <= files_end)

    collector.check_tree()


def _check_no_other_end(chunks: Iterator[bytes]) -> None:
    """Reject a wheel with another zip anywhere in it, because uv may install that zip instead."""
    for before, data in pairwise(chain([b""], chunks)):
        if re.search(rb"(?s)PK(?:\x05\x06(..)\1|\x06\x07.{16}PK\x05)", before[-24:] + data):
            raise UnreadableArtifactError("the wheel contains another zip, which uv may install instead")


def _find_signing_block(descriptor: int, end: int) -> tuple[int, int]:
    """Return the offset of an Android APK signing block and the number of zero bytes that precede it.

    If there is no such block, the result is ``(end, 0)``. A block that contains a local file header is not
    accepted as a signing block, because some installers search for the next header and would find that file.
    """
    tail = pread(descriptor, _SIGNING_BLOCK_END.size, max(0, end - _SIGNING_BLOCK_END.size))
    length, magic = _SIGNING_BLOCK_END.unpack(tail.ljust(_SIGNING_BLOCK_END.size))
    start = end - length - 8  # The length is stored at both ends of the block, and excludes the first copy.
    has_valid_length = start >= 0 and len(tail) <= length <= _MAX_SIGNING_BLOCK_BYTES
    if magic != b"APK Sig Block 42" or not has_valid_length:
        return end, 0

    block = pread(descriptor, end - start, start)
    if block[:8] != tail[:8] or b"PK\3\4" in block:
        return end, 0

    before = pread(descriptor, min(start, _PAGE_BYTES), max(0, start - _PAGE_BYTES))
    padding = len(before) - len(before.rstrip(b"\0"))
    return start, padding


def _add_program_in_front(descriptor: int, size: int, collector: FileCollector) -> None:
    if size:
        _check_agreement(pread(descriptor, 2, 0) != b"PK")
        data = collector.budget.spend_chunks(read_part(descriptor, 0, size))
        collector.add_file(_PROGRAM_IN_FRONT, size, data)


def _add_member(member: ZipMember, data: Iterator[bytes], collector: FileCollector) -> None:
    # Without the flag, Python decodes a name as code page 437 and Java decodes it as UTF-8.
    if not member.raw_name.isascii() and not member.flags & _UTF_8:
        raise AmbiguousArchiveError(
            "the encoding of this non-ASCII file name is not declared",
            member.raw_name,
            remedy="a zip that marks its names as UTF-8",
        )
    name = collector.read_name(member.raw_name)

    is_directory = member.raw_name.endswith(b"/")
    if is_directory:
        _check_agreement(not any(data))
        collector.add_directory(name, member.mode)
        return

    kind = stat.S_IFMT(member.unix_mode)
    if kind not in (0, stat.S_IFREG, stat.S_IFLNK) or member.attributes & _DOS_LABEL_OR_DIRECTORY:
        raise AmbiguousArchiveError("the archive has an entry that only some installers treat as a file")
    if kind == stat.S_IFLNK and member.size < _MAX_16:
        target = b"".join(data)  # pip and Java write a regular file, but unzip creates a symbolic link.
        collector.check_link(name, target.decode("utf-8", "backslashreplace"))
        data = iter([target])

    if name:
        collector.add_file(name, member.size, data, mode=member.mode)


def _read_data(descriptor: int, member: ZipMember, start: int, budget: ResourceBudget) -> Iterator[bytes]:
    """Yield the contents of a file, and check that a streaming reader finds the same end."""
    packed = read_part(descriptor, start, member.packed_size)
    is_deflated = member.method == _DEFLATED
    chunks = inflate_raw(packed, budget) if is_deflated else budget.spend_chunks(packed)

    checksum = 0
    size = 0
    tail = b""
    for data in chunks:
        checksum = crc32(data, checksum)
        size += len(data)
        if not is_deflated and member.flags & _HAS_DESCRIPTOR:
            # A streaming reader can only find the end of such a file by searching for a signature.
            _check_agreement(not _SIGNATURE.search(tail + data))
            tail = data[-3:]
        yield data

    if checksum != member.checksum or size != member.size:
        raise UnreadableArtifactError("the archive is corrupt")


def _find_directory(descriptor: int, size: int) -> _Directory:
    """Return the one central directory that all end records describe."""
    ends = _list_ends(descriptor, size)
    if not ends:
        raise UnreadableArtifactError("the archive is truncated")

    end = ends[-1]
    record = pread(descriptor, size - end, end)
    _, *values, comment_length = _END.unpack_from(record)
    # With a comment, the record's own fields are far enough from the end to begin another record.
    has_odd_comment = comment_length > _MAX_COMMENT_BYTES or (comment_length and _SIGNATURE.search(record, 4))
    if len(record) != _END.size + comment_length or has_odd_comment:
        raise AmbiguousArchiveError("there is extra data after the end of the archive", remedy=_PLAIN_ZIP)

    locator = pread(descriptor, _LOCATOR_64.size, max(0, end - _LOCATOR_64.size))
    if locator.startswith(b"PK\6\7"):
        # Python follows a locator whenever there is one, and other readers only if a value has overflowed.
        if len(ends) > 1:  # BusyBox lacks zip64, and falls back on an earlier record.
            reason = "the zip64 archive has a second end record"
            raise AmbiguousArchiveError(reason, remedy="a zip without zip64 records, or without a nested zip")
        end -= _LOCATOR_64.size + _END_64.size
        _check_agreement(end >= 0 and _LOCATOR_64.unpack(locator)[1:] == (0, end, 1))
        values = _read_zip64_end(descriptor, end, values)

    disk, directory_disk, count_on_disk, count, length, start = values
    _check_agreement(disk == 0 and directory_disk == 0 and count_on_disk == count)

    origin = end - start - length
    _check_agreement(origin >= 0)
    if origin:  # A reader that ignores the origin must not find another directory.
        _check_agreement(pread(descriptor, 4, start) != b"PK\1\2")
    return _Directory(start=origin + start, length=length, count=count, origin=origin)


def _read_zip64_end(descriptor: int, start: int, narrow_values: list[int]) -> list[int]:
    """Return the values of the zip64 end record, which must agree with those of the ordinary end record."""
    signature, length, _, _, *wide_values = _END_64.unpack(pread(descriptor, _END_64.size, start))
    _check_agreement(signature == b"PK\6\6" and length == _END_64.size - 12)

    overflows = (_MAX_16,) * 4 + (_MAX_32,) * 2
    for narrow, wide, overflow in zip(narrow_values, wide_values, overflows, strict=True):
        _check_agreement(narrow in (wide, overflow))
    return wide_values


def _list_members(descriptor: int, directory: _Directory) -> Iterator[ZipMember]:
    if directory.length > _MAX_LIST_BYTES:
        raise UnreadableArtifactError("the zip's central directory is too large")
    listed = b"".join(read_part(descriptor, directory.start, directory.length))

    position = 0
    for _ in range(directory.count):
        if listed[position : position + 4] != b"PK\1\2" or position + _LISTED.size > len(listed):
            raise UnreadableArtifactError("the archive is corrupt")

        fields = _LISTED.unpack_from(listed, position)
        _, made_by, version, flags, method, _, _, checksum, packed_size, size = fields[:10]
        name_length, extra_length, comment_length, disk, _, attributes, start = fields[10:]

        name_start = position + _LISTED.size
        name_end = name_start + name_length
        extra_end = name_end + extra_length
        position = extra_end + comment_length

        _check_supported(version, flags, method)
        _check_agreement(not disk)
        _check_agreement(not _SIGNATURE.search(listed, name_start, position))
        raw_name = listed[name_start:name_end]
        zip64 = _read_extra_fields(listed[name_end:extra_end], raw_name, padding=b"")
        size, packed_size, start = _widen((size, packed_size, start), zip64)

        yield ZipMember(
            raw_name=raw_name,
            flags=flags,
            method=method,
            checksum=checksum,
            size=size,
            packed_size=packed_size,
            start=directory.origin + start,
            system=made_by >> 8,
            attributes=attributes,
        )

    _check_agreement(position == len(listed))


def _check_supported(version: int, flags: int, method: int) -> None:
    has_other_flags = flags & ~(_COMPRESSION_LEVEL | _HAS_DESCRIPTOR | _UTF_8)
    has_other_method = method not in (_STORED, _DEFLATED)
    needs_later_version = version & 0xFF > _MAX_VERSION_NEEDED
    if has_other_flags or has_other_method or needs_later_version:
        raise AmbiguousArchiveError("a file in the archive is encrypted or uses an uncommon zip feature")


def _read_extra_fields(extra: bytes, raw_name: bytes, *, padding: bytes) -> bytes | None:
    """Return the zip64 field if there is one, and reject any field that is not known to be harmless."""
    _check_agreement(not _SIGNATURE.search(extra))

    zip64 = None
    field_start = 0
    end = len(extra.rstrip(padding))
    while field_start < end:
        data_start = field_start + 4
        _check_agreement(data_start <= len(extra))
        kind, length = struct.unpack_from("<2H", extra, field_start)
        field_end = data_start + length
        _check_agreement(field_end <= len(extra))
        data = extra[data_start:field_end]

        if kind == _ZIP_64:
            _check_agreement(zip64 is None and length <= struct.calcsize("<3QL"))
            zip64 = data
        elif kind == _UNICODE_NAME:  # Python uses this name since version 3.12.
            if data != b"\1" + crc32(raw_name).to_bytes(4, "little") + raw_name:
                raise AmbiguousArchiveError("the archive has two names for one file", raw_name)
        elif not _HARMLESS_EXTRA_FIELD.fullmatch(extra, field_start, field_end):
            raise AmbiguousArchiveError(f"the archive has an unknown or malformed extra field, {kind:#06x}")
        field_start = field_end

    return zip64


def _widen(values: tuple[int, ...], zip64: bytes | None) -> tuple[int, ...]:
    """Replace the values that have overflowed with those in the zip64 field."""
    if zip64 is None:
        _check_agreement(_MAX_32 not in values)
        return values

    wide = [number for (number,) in struct.iter_unpack("<Q", zip64[: len(zip64) // 8 * 8])]
    if len(wide) == values.count(_MAX_32):
        return tuple(wide.pop(0) if value == _MAX_32 else value for value in values)

    # Some writers also repeat values that fit. Some readers then go by position, and others take the next
    # number for each value that has overflowed.
    by_position = (*wide, *values[len(wide) :])
    in_order = iter(wide)
    sequential = tuple(next(in_order, -1) if value == _MAX_32 else value for value in values)
    _check_agreement(by_position == sequential)
    return by_position


def _check_local_header(descriptor: int, member: ZipMember) -> tuple[int, int]:
    """Check that a file's local header and data descriptor agree with the central directory.

    Returns:
        Where the file's data begins, and where the next local header must begin.
    """
    header = pread(descriptor, _LOCAL.size, member.start)
    _check_agreement(len(header) == _LOCAL.size and header.startswith(b"PK\3\4"))
    fields = _LOCAL.unpack(header)
    _, version, flags, method, _, _, checksum, packed_size, size, name_length, extra_length = fields
    _check_supported(version, flags, method)

    rest = pread(descriptor, name_length + extra_length, member.start + _LOCAL.size)
    _check_agreement(rest[:name_length] == member.raw_name)
    _check_agreement(method == member.method)
    relevant_flags = _HAS_DESCRIPTOR
    if not member.raw_name.isascii():
        relevant_flags |= _UTF_8
    _check_agreement(flags & relevant_flags == member.flags & relevant_flags)

    # Android's zipalign pads the local header with zeros.
    zip64 = _read_extra_fields(rest[name_length:], member.raw_name, padding=b"\0")
    stated = (checksum, *_widen((size, packed_size), zip64))
    listed = (member.checksum, member.size, member.packed_size)

    start = member.start + _LOCAL.size + len(rest)
    end = start + member.packed_size
    if not flags & _HAS_DESCRIPTOR:
        _check_agreement(stated == listed)
        return start, end

    _check_agreement(all(value in (0, wanted) for value, wanted in zip(stated, listed, strict=True)))
    expected = _expected_descriptor(member, has_zip64=zip64 is not None)
    _check_agreement(pread(descriptor, len(expected), end) == expected)
    return start, end + len(expected)


def _expected_descriptor(member: ZipMember, *, has_zip64: bool) -> bytes:
    """Return the only data descriptor that may follow a file's data."""
    is_wide = has_zip64 or max(member.size, member.packed_size) >= _MAX_32
    # Java reads a narrow descriptor for any small file.  If the file is empty, the sizes still match, and
    # Java takes the rest of a wide descriptor for the end of the archive.
    _check_agreement(member.size or not is_wide)

    layout = "<4sL2Q" if is_wide else "<4s3L"
    return struct.pack(layout, b"PK\7\10", member.checksum, member.packed_size, member.size)
