# SPDX-License-Identifier: Apache-2.0
"""Reads a plain subset of tar, which usual programs write and all installers read alike; refuses the rest.

npm skips a header that it dislikes, and takes the file's bytes for the next headers.  Python stops there.
Python's own reader also keeps every header, follows offsets backwards, and takes 30 s for a million files.
"""

import re
import struct
from collections.abc import Iterator, Mapping
from functools import lru_cache
from posixpath import dirname
from typing import Final

from quorumseal.value import Value, replace
from quorumseal_addons.inspect.formats.collection import Collection
from quorumseal_addons.inspect.formats.deciding_files import decides_what_runs
from quorumseal_addons.inspect.formats.unpacking import Stream, UnreadableError

BLOCK: Final = 512
_MAX_HEADER_BYTES: Final = 1 << 20
_SET_UID, _SET_GID, _GROUP_RUNS = 0o4000, 0o2000, 0o010
_FILES, _HARD_LINK, _SYMBOLIC_LINK, _FOLDER = (b"0", b"\0"), b"1", b"2", b"5"
_DEVICES: Final = {b"3": "a device", b"4": "a device", b"6": "a pipe"}
_LONG_NAMES: Final = {b"L": b"path", b"K": b"linkpath"}
_PAX, _PAX_FOR_ALL = b"x", b"g"
_HEADER: Final = struct.Struct("100s8s8s8s12s12s8sc100s8s64x8s8s155s12s")
_POSIX, _GNU, _OLDEST = b"ustar\x0000", b"ustar  \0", bytes(8)
_NUMBER: Final = re.compile(rb" *([0-7]+)[ \0]*|\0+|\x80\0+(.{6})", re.DOTALL)
"""Octal, or binary and small enough for JavaScript."""
_TIMES_AFTER_PREFIX: Final = re.compile(rb"\0[0-7]{11}\0[0-7]{11}\0\Z")
"""npm's library writes two there.  For all others the name has ended before them."""
_CHECKSUM: Final = re.compile(rb" *([0-7]+)[ \0]+")
_RECORD_LENGTH: Final = re.compile(rb"([1-9]\d{0,6}) ")
_RECORD: Final = re.compile(
    rb"""(?: (?:path|linkpath)=[^\0\n]+
    | (?:size|uid|gid|SCHILY\.(?:dev|ino|nlink))=\d{1,20}
    | (?:[acm]time|LIBARCHIVE\.creationtime)=-?\d{1,20}(?:\.\d{1,20})?
    | (?:[ug]name|comment|SCHILY\.fflags|APK-TOOLS\.checksum\.SHA1)=[^\0\n]*
    # Attributes are binary.  npm takes each line for a record, so no word may follow the end of a line.
    | (?:SCHILY|LIBARCHIVE)\.xattr\.[^=\0\n]+=[^\n]*+(?!.*[a-z]{3}).*
    )\n""",
    re.VERBOSE | re.DOTALL,
)
_CAPABILITY: Final = b"SCHILY.xattr.security.capability"
_ROOT_IN_FOLDER: Final = re.compile(rb"[^/]*/(?://|/?\\|/?[A-Za-z]:(?!:))")
_NOT_PLAIN: Final = "it has an entry that installers read differently"


class TarEntry(Value):
    """One header of a tar, with what its extended headers say."""

    name: bytes
    kind: bytes
    size: int
    mode: int
    link: bytes
    has_capabilities: bool = False
    short_name: bytes = b""
    """The name in the header itself, if npm may take it: it can lose a pax name that is not ASCII."""

    @property
    def is_file(self) -> bool:
        return self.kind in _FILES

    @property
    def is_folder(self) -> bool:
        return self.kind == _FOLDER

    @property
    def is_hard_link(self) -> bool:
        return self.kind == _HARD_LINK

    @property
    def is_symbolic_link(self) -> bool:
        return self.kind == _SYMBOLIC_LINK

    @property
    def runs_as_owner(self) -> bool:
        """Whether it gives its rights to any user who starts it: set-uid, set-gid, or Linux capabilities."""
        set_gid = self.mode & _SET_GID and self.mode & _GROUP_RUNS
        return bool(self.mode & _SET_UID or set_gid or self.has_capabilities)


def is_tar(head: bytes) -> bool:
    """Whether the first header has a checksum that fits; old ones have no other mark."""
    return len(head) >= BLOCK and any(head[:BLOCK]) and _has_checksum(head[:BLOCK])


def _has_checksum(block: bytes) -> bool:
    said = _CHECKSUM.fullmatch(block[148:156])
    total = sum(block.translate(None, b"\0"))  # most bytes are zero, and adding is slow
    return said is not None and int(said[1], 8) == total - sum(block[148:156]) + 8 * 32


def _check_plain(is_plain: object) -> None:
    if not is_plain:
        raise UnreadableError(_NOT_PLAIN)


@lru_cache  # owners, modes and times are mostly those of the file before
def _number(field: bytes) -> int:
    number = _NUMBER.fullmatch(field)
    if number is None:
        raise UnreadableError(_NOT_PLAIN)
    return int(number[1], 8) if number[1] else int.from_bytes(number[2] or b"")


def _text(field: bytes) -> bytes:
    text = field.rstrip(b"\0")
    _check_plain(b"\0" not in text)
    return text


def read_tar(stream: Stream, found: Collection, *, below: str = "") -> None:
    """Add all files; ``below`` is a folder for them."""
    begins_with_dot, short_names = set[bool](), set[str]()
    for entry in read_entries(stream):
        name = found.read_name(entry.name)
        if not name or entry.is_folder:
            continue
        if not found.in_system:  # npm drops the first folder, even ".", and then what looks like a root
            begins_with_dot.add(entry.name.startswith(b"./"))
            _check_plain(len(begins_with_dot) == 1)
            _check_plain(not any(map(_ROOT_IN_FOLDER.match, (entry.name, entry.short_name))))
            if entry.short_name:
                short_names.add(found.read_name(b"folder/" + entry.short_name.partition(b"/")[2]))
        add_entry(stream, found, entry, below + name)
    _check_short_names(short_names, found)
    _check_nothing_behind_links(found)


def _check_short_names(short_names: set[str], found: Collection) -> None:
    """Refuse a file that, under its short name, would replace another or decide what runs."""
    if short_names:
        _check_plain(short_names.isdisjoint("folder/" + name.partition("/")[2] for name in found.files))
        _check_plain(not any(decides_what_runs(name, in_system=False) for name in short_names))


def _check_nothing_behind_links(found: Collection) -> None:
    """Refuse a file whose folder is a link: pip writes it where the link leads, over any other."""
    links = {name for name, file in found.files.items() if file.link}
    for folder in set(map(dirname, found.files)) if links else ():
        found.budget.check_time()
        while folder:
            _check_plain(folder not in links)
            folder = dirname(folder)


def add_entry(stream: Stream, found: Collection, entry: TarEntry, name: str) -> None:
    """Add one file or link, under a name that was checked."""
    if entry.is_file:
        found.add_file(name, entry.size, stream.read_parts(entry.size), runs_as_owner=entry.runs_as_owner)
    elif entry.kind == _HARD_LINK:
        found.add_same_file(name, found.read_name(entry.link))
    elif entry.kind == _SYMBOLIC_LINK:
        found.add_link(name, entry.link.decode("utf-8", "backslashreplace"))
    else:
        found.add_link(name, _DEVICES[entry.kind])


def read_entries(stream: Stream) -> Iterator[TarEntry]:
    """Yield every entry; the caller may read its bytes from the stream, or none."""
    extended, kinds = dict[bytes, bytes](), b""
    while any(block := stream.read(BLOCK)):
        header = _read_header(block)
        if header.kind not in (*_LONG_NAMES, _PAX, _PAX_FOR_ALL):
            yield from _yield_and_skip(stream, _read_entry(header, extended, is_pax=kinds == _PAX))
            extended, kinds = {}, b""
            continue
        if kinds and kinds + header.kind not in (b"LK", b"KL"):
            raise UnreadableError(
                "it says two things about one file, and installers differ in which they take"
            )
        said = _read_extended(header.kind, _read_padded(stream, header.size))
        if header.kind == _PAX_FOR_ALL:
            _check_plain(said.keys() == {b"comment"})  # git names its commit there
        else:
            extended, kinds = extended | said, kinds + header.kind
    if kinds or len(block) % BLOCK:
        raise UnreadableError("it is cut off")
    _check_nothing_follows(stream)


def _yield_and_skip(stream: Stream, entry: TarEntry) -> Iterator[TarEntry]:
    before = stream.position
    yield entry
    end = before + -(-entry.size // BLOCK) * BLOCK
    for _ in stream.read_parts(end - stream.position):
        pass


def _read_header(block: bytes) -> TarEntry:
    """Return what one block says by itself."""
    if len(block) < BLOCK:
        raise UnreadableError("it is cut off")
    if not _has_checksum(block):
        raise UnreadableError("it is damaged")
    name, mode, user, group, size, time, _, kind, link, form, major, minor, prefix, rest = _HEADER.unpack(
        block
    )
    for unused in (user, group, time, major, minor):
        _number(unused)
    if form == _POSIX:
        prefix = _TIMES_AFTER_PREFIX.sub(b"", prefix)
    name, link, prefix = _text(name), _text(link), _text(prefix)
    _check_plain(name and not any(rest))
    _check_plain(form == _POSIX or (form in (_GNU, _OLDEST) and not prefix))
    _check_plain(bool(link) == (kind in (_HARD_LINK, _SYMBOLIC_LINK)))
    _check_plain(kind != b"\0" or not name.endswith(b"/"))  # for Python a folder, whatever its long name is
    name = prefix + b"/" + name if prefix else name
    return TarEntry(name=name, kind=kind, size=_number(size), mode=_number(mode), link=link)


def _read_entry(header: TarEntry, extended: Mapping[bytes, bytes], *, is_pax: bool) -> TarEntry:
    name = extended.get(b"path", header.name)
    if header.is_file:
        _check_plain(not name.endswith(b"/"))
    else:
        _check_plain(header.kind in (_HARD_LINK, _SYMBOLIC_LINK, _FOLDER, *_DEVICES) and not header.size)
    if not extended:
        return header
    _check_plain(header.link or b"linkpath" not in extended)
    if b"size" in extended and extended[b"size"] != b"%d" % header.size:
        raise UnreadableError("it says two sizes for one file")
    return replace(
        header,
        name=name,
        link=extended.get(b"linkpath", header.link),
        has_capabilities=_CAPABILITY in extended,
        short_name=header.name if is_pax and not name.isascii() and name != header.name else b"",
    )


def _read_padded(stream: Stream, size: int) -> bytes:
    if size > _MAX_HEADER_BYTES:
        raise UnreadableError("it has a header larger than any honest one")
    data = stream.read(-(-size // BLOCK) * BLOCK)
    if len(data) < size:
        raise UnreadableError("it is cut off")
    _check_plain(size and not any(data[size:]))  # Python reads on into the padding
    return data[:size]


def _read_extended(kind: bytes, data: bytes) -> dict[bytes, bytes]:
    """Return what a header says about the next entry."""
    if kind in _LONG_NAMES:
        _check_plain(_text(data) and data.endswith(b"\0"))
        return {_LONG_NAMES[kind]: _text(data)}
    said, at = dict[bytes, bytes](), 0
    while at < len(data):
        length = _RECORD_LENGTH.match(data, at)
        if length is None or (at := at + int(length[1])) > len(data):
            raise UnreadableError("it is damaged")
        record = data[length.end() : at]
        key, _, value = record[:-1].partition(b"=")
        _check_plain(_RECORD.fullmatch(record) and key not in said)
        said[key] = value
    return said


def _check_nothing_follows(stream: Stream) -> None:
    """Refuse files after the end: some installers stop there, and others go on."""
    while data := stream.read_up_to(1 << 20):
        if bytes(data).strip(b"\0"):
            raise UnreadableError("something else follows its end")
