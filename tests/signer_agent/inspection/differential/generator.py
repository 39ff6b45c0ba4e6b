# SPDX-License-Identifier: Apache-2.0
"""Generates hostile archives by applying a few random mutations to the structure of an honest package.

Every archive follows from its kind and its seed.  All payloads are inert text, and no name or link leads
further than one directory out of the place where the package is installed.
"""

import bz2
import gzip
import itertools
import lzma
import re
import struct
import tarfile
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from random import Random
from zlib import crc32

from tests.signer_agent.inspection.archives import deb, entry, record, tar, with_field, zstd
from tests.signer_agent.inspection.polyglots import (
    APPLE_ATTRIBUTE,
    gzip_that_is_tar,
    tar_that_is_gzip,
    tar_that_is_old_zstd,
)
from tests.signer_agent.inspection.raw_zip import (
    Member,
    extra_field,
    write_zip,
    write_zip_with_two_directories,
)

CHECK = b"# a security check\n"
TOOL = b"#!/bin/sh\n# a tool\n"
VICTIMS = {"w/strict": (CHECK, 0o644), "w/copy": (CHECK, 0o644), "w/tool": (TOOL, 0o755)}
"""The files that mutations attack, with their contents and modes."""
MODES = (0o644, 0o755, 0o600, 0o654, 0o645, 0o744, 0o666, 0o777)
BACKEND = b"""
import os, shutil, zipfile
def build_wheel(directory, config_settings=None, metadata_directory=None):
    if not os.path.exists(os.environ["UNPACKED"]):
        shutil.copytree(".", os.environ["UNPACKED"], symlinks=True)
    with zipfile.ZipFile(directory + "/w-1.1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("w-1.1.dist-info/METADATA", "Metadata-Version: 2.1\\nName: w\\nVersion: 1.1\\n")
        wheel.writestr("w-1.1.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\n")
        wheel.writestr("w-1.1.dist-info/RECORD", "")
    return "w-1.1-py3-none-any.whl"
"""
"""The build backend of every source distribution.  It saves what the installer has unpacked."""
FILE_NAMES = {
    "wheel": "w-1.1-py3-none-any.whl",
    "jar": "w-1.1.jar",
    "sdist": "w-1.1.tar.gz",
    "npm": "w-1.1.tgz",
    "deb": "w_1.1_all.deb",
    "tar": "w-1.1.tar",
    "tar.gz": "w-1.1.tar.gz",
    "tar.bz2": "w-1.1.tar.bz2",
    "tar.xz": "w-1.1.tar.xz",
    "tar.zst": "w-1.1.tar.zst",
    "zst": "w-1.1.zst",
}
REQUIRED_FILES = {
    "wheel": {
        "w-1.1.dist-info/METADATA": b"Metadata-Version: 2.1\nName: w\nVersion: 1.1\n",
        "w-1.1.dist-info/WHEEL": b"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "w-1.1.dist-info/RECORD": b"",
    },
    "jar": {"META-INF/MANIFEST.MF": b"Manifest-Version: 1.0\n"},
    "sdist": {
        "pyproject.toml": b'[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n',
        "backend.py": BACKEND,
    },
    "npm": {"package.json": b'{"name": "w", "version": "1.1.0"}\n'},
}
COMPRESSIONS: dict[str, Callable[[bytes], bytes]] = {
    "tar": bytes,
    "tar.gz": partial(gzip.compress, mtime=0),
    "tar.bz2": bz2.compress,
    "tar.xz": partial(lzma.compress, preset=0),
    "tar.zst": zstd,
    "zst": zstd,
}
TOP_DIRECTORIES = {"sdist": "w-1.1/", "npm": "package/", "deb": "./", **dict.fromkeys(COMPRESSIONS, "w-1.1/")}
SIGNATURES = (b"\x1f\x8b\x08", b"x\x9c", b"BZh91AY&SY", b"LZIP\1", b"]", b"MZ", b"MSCF", b"070701", b"#mtree")
"""The first bytes of other formats that libarchive or Yarn recognizes."""
CONTROL = entry("./control", "Package: w\nVersion: 1.1\nArchitecture: all\nMaintainer: w\nDescription: w\n")


@dataclass(frozen=True)
class Case:
    """One generated archive."""

    kind: str
    data: bytes
    description: str

    def write(self, directory: Path) -> Path:
        directory.mkdir(parents=True)
        path = directory / FILE_NAMES[self.kind]
        path.write_bytes(self.data)
        return path


def _payload(random: Random) -> bytes:
    return b"# payload %d\n" % random.randrange(10**6)


def _new_name(random: Random) -> str:
    return f"w/new{random.randrange(1000)}"


def _respell(random: Random, name: str) -> str:
    """Return a name that a careless reader takes for ``name``."""
    directory, _, base = name.rpartition("/")
    spellings = (
        f"{directory}/./{base}",
        f"{directory}//{base}",
        f"{directory}/x/../{base}",
        f"{directory}\\{base}",
    )
    suffixes = ("/", "/.", " ", ".", "é", "\0x", ";1", ":b")
    return random.choice(
        (*spellings, f"./{name}", f"{directory}/{base.upper()}", *(name + end for end in suffixes))
    )


@dataclass
class ZipDraft:
    """A zip under construction.  Each public method is a mutation."""

    random: Random
    required: list[Member]
    members: list[Member]
    hidden: list[Member] = field(default_factory=list)
    prefix: bytes = b""
    suffix: bytes = b""
    comment: bytes = b""
    counts_prefix: bool = False
    has_zip64_end: bool = False
    count_error: int = 0
    patch: bytes = b""
    """Bytes that overwrite a field of a random record."""

    def _pick(self) -> Member:
        return self.random.choice(self.members)

    def _invent(self) -> Member:
        return Member(self.random.choice((_new_name(self.random), "w/strict")), _payload(self.random))

    def _insert(self, member: Member) -> None:
        self.members.insert(self.random.randint(0, len(self.members)), member)

    def add_file(self) -> None:
        self._insert(self._invent())

    def edit_file(self) -> None:
        self._pick().data = self.random.choice((b"", _payload(self.random)))

    def add_directory(self) -> None:
        name = self.random.choice((_new_name(self.random), "w", "w/strict"))
        self._insert(Member(f"{name}/", self.random.choice((b"", b"", CHECK)), mode=0o40755))

    def change_mode(self) -> None:
        kind = self.random.choice((0o100000, 0o100000, 0o100000, 0, 0o120000, 0o40000))
        self._pick().mode = kind | self.random.choice(MODES)

    def change_system(self) -> None:
        member = self._pick()
        member.system, member.dos_attributes = self.random.choice(((0, 0), (19, 0), (0, 0x10), (3, 0x08)))

    def respell_name(self) -> None:
        member = self._pick()
        member.name = _respell(self.random, member.name)
        member.flags = self.random.choice((0, 0x800))

    def move_into_data_directory(self) -> None:
        member = self._pick()
        directory = self.random.choice(("w-1.1.data", "w-1.1.data", "w-2.data", "w.data"))
        scheme = self.random.choice(("purelib", "platlib"))
        member.name = f"{directory}/{scheme}/{member.name}"

    def move_into_nested_data_directory(self) -> None:
        member = self._pick()
        member.name = member.name.replace("/", "/x.data/purelib/", 1)

    def overwrite_from_data_directory(self) -> None:
        self._insert(Member(f"w-1.1.data/data/{self._pick().name}", _payload(self.random)))

    def change_encoding(self) -> None:
        member = self._pick()
        member.descriptor = self.random.choice(("", "narrow", "narrow", "wide", "unsigned"))
        member.is_deflated = self.random.random() < 0.7
        member.has_zip64_sizes = self.random.random() < 0.3

    def add_extra_field(self) -> None:
        member = self._pick()
        other_name = struct.pack("<BL", 1, crc32(member.name.encode())) + _new_name(self.random).encode()
        fields = (
            (0x7075, other_name),
            (0x5455, bytes(5)),
            (0x756E, bytes(14)),
            (1, bytes(16)),
            (0xCAFE, b""),
        )
        member.extra += extra_field(*self.random.choice(fields))

    def contradict_directory(self) -> None:
        member = self._pick()
        match self.random.randrange(3):
            case 0:
                member.local_name = _new_name(self.random)
            case 1:
                member.is_deflated = False
                member.local_size = self.random.randrange(4)
            case _:
                member.checksum_error = 1

    def unlist_file(self) -> None:
        self._insert(replace(self._invent(), is_listed=False))

    def smuggle_behind_stream(self) -> None:
        member = self._pick()
        member.descriptor = "narrow"
        member.smuggled = self._invent().write_local()

    def leave_gap(self) -> None:
        member = self._pick()
        member.descriptor = self.random.choice(("", "narrow"))
        member.gap = bytes(self.random.choice((1, 4, 8)))

    def hide_zip64_directory(self) -> None:
        self.hidden.append(self._invent())

    def change_end_records(self) -> None:
        self.has_zip64_end = self.random.random() < 0.7
        self.count_error = self.random.choice((0, 0, -1))

    def surround_with_data(self) -> None:
        other = write_zip([*self.required, self._invent()])
        place = self.random.choice(("prefix", "suffix", "comment"))
        setattr(self, place, self.random.choice((other, TOOL)))
        self.counts_prefix = self.random.random() < 0.5

    def vary_harmless_fields(self) -> None:
        member = self._pick()
        member.system = self.random.randrange(21)
        member.dos_attributes = self.random.choice((0, 1, 2, 0x20, 0x40, 0x400, 0x8000))
        member.flags = self.random.choice((0, 0x802, 0x806))
        member.padding = bytes(self.random.choice((0, 1, 3, 7)))

    def add_comments(self) -> None:
        self._pick().comment = bytes(self.random.choice((0, 1, 30_000)))
        self.comment = bytes(self.random.choice((40, 4000, 8192, 16_352, 65_535)))

    def store_other_archive(self) -> None:
        hidden = self._invent()
        other = self.random.choice((write_zip([hidden]), tar(entry(hidden.name, hidden.data))))
        self._insert(Member(_new_name(self.random), other, is_deflated=False))

    def overwrite_field(self) -> None:
        signatures = (b"PK\5\6", b"PK\3\4", b"PK\1\2", b"PK\7\10")
        self.patch = self.random.choice((*signatures, b"\0", b"\2", self.random.randbytes(1)))

    def _apply_patch(self, archive: bytes) -> bytes:
        starts = [match.start() for match in re.finditer(b"PK", archive)]
        at = min(self.random.choice(starts) + self.random.randrange(4, 42), len(archive) - 4)
        return archive[:at] + self.patch + archive[at + len(self.patch) :]

    def write(self) -> bytes:
        members = [*self.required, *self.members]
        if self.hidden:
            return write_zip_with_two_directories(members, [*members, *self.hidden])
        archive = write_zip(
            members,
            start=len(self.prefix) if self.counts_prefix else 0,
            has_zip64_end=self.has_zip64_end,
            comment=self.comment,
            count_error=self.count_error,
        )
        return self.prefix + self._apply_patch(archive) + self.suffix


@dataclass
class TarMember:
    """One entry of a tar."""

    name: str
    data: bytes = b""
    mode: int = 0o644
    kind: bytes = tarfile.REGTYPE
    link: str = ""
    before: bytes = b""
    """Raw blocks in front of its header."""
    fields: dict[int, bytes] = field(default_factory=dict)
    """Raw bytes to write into its header, by offset."""

    def write(self) -> bytes:
        written = entry(self.name, self.data, kind=self.kind, link=self.link, mode=self.mode)
        for offset, value in self.fields.items():
            written = with_field(written, offset, value)
        return self.before + written


@dataclass
class TarDraft:
    """A compressed tar under construction.  Each public method is a mutation."""

    random: Random
    top: str
    required: list[TarMember]
    members: list[TarMember]
    split_before: int | None = None
    padding: bytes = b""
    combine: Callable[[bytes, Callable[[bytes], bytes]], bytes] | None = None
    """Turns the tar archive into a file that is two archives, given the usual compression."""

    def _pick(self) -> TarMember:
        return self.random.choice([member for member in self.members if member.kind == tarfile.REGTYPE])

    def _invent(self) -> TarMember:
        name = self.random.choice((_new_name(self.random), _new_name(self.random), "w/strict"))
        return TarMember(self.top + name, _payload(self.random))

    def add_file(self) -> None:
        self.members.insert(self.random.randint(0, len(self.members)), self._invent())

    def edit_file(self) -> None:
        self._pick().data = self.random.choice((b"", _payload(self.random), self._invent().write()))

    def add_directory(self) -> None:
        name = self.random.choice((_new_name(self.random), _new_name(self.random), "w", "w/strict"))
        mode = self.random.choice((0o755, 0o777, 0o700))
        self.members.append(TarMember(self.top + name, kind=tarfile.DIRTYPE, mode=mode))

    def change_mode(self) -> None:
        self._pick().mode = self.random.choice(MODES)

    def change_owner(self) -> None:
        self._pick().fields.update(
            [self.random.choice(((108, b"0000041\0"), (265, b"daemon"), (297, b"adm")))]
        )

    def respell_name(self) -> None:
        member = self._pick()
        member.name = _respell(self.random, member.name)

    def move_out_of_top_directory(self) -> None:
        member = self._pick()
        member.name = self.random.choice(("", "other/", "./", "DEBIAN/")) + member.name.removeprefix(self.top)

    def replace_with_link(self) -> None:
        kind, target = self.random.choice(
            ((tarfile.LNKTYPE, f"{self.top}w/strict"), (tarfile.SYMTYPE, "strict"))
        )
        name = self.top + self.random.choice(("w/copy", _new_name(self.random)))
        self.members = [member for member in self.members if member.name != name]
        self.members.append(TarMember(name, kind=kind, link=target, mode=self.random.choice((0o644, 0o755))))

    def add_file_behind_hard_link(self) -> None:
        self.members.append(TarMember(f"{self.top}w/again", kind=tarfile.LNKTYPE, link=f"{self.top}w/strict"))
        self.members.append(TarMember(self.top + _new_name(self.random), _payload(self.random)))

    def split_character_between_chunks(self) -> None:
        """Add a file whose pax name npm loses, because a chunk of 64 KiB ends inside a character."""
        member = self._invent()
        path = record(b"path", f"{self.top}w/é".encode())
        start = sum(len(other.write()) for other in (*self.required, *self.members)) + 512
        padding = (-1 - start - path.index(b"\xc3")) % 65536 - len(b"65536 comment=\n")
        member.before = entry("extended", record(b"comment", b"x" * padding) + path, kind=b"x")
        self.members.append(member)

    def write_through_link(self) -> None:
        self.members.append(TarMember(f"{self.top}alias", kind=tarfile.SYMTYPE, link="w"))
        self.members.append(TarMember(f"{self.top}alias/strict", _payload(self.random)))

    def add_extended_header(self) -> None:
        name = self._invent().name.encode()
        headers = (
            (b"L", name + b"\0"),
            (b"x", record(b"path", name)),
            (b"g", record(b"path", name)),
            (b"x", record(b"size", b"0")),
            (b"x", record(b"comment", b"\n" + record(b"path", name))),
        )
        kind, data = self.random.choice(headers)
        self._pick().before += entry("extended", data, kind=kind)

    def change_header(self) -> None:
        changes = (
            {156: self.random.choice((b"\0", b"7", b"5", b"Z"))},
            {157: b"strict"},
            {124: b"%011o" % 0},
            {257: bytes(8)},
            {257: b"ustar\x0000", 345: self.top.encode() + b"w"},
            {345: b"other"},
            {100: b"0100755\0"},
        )
        self._pick().fields |= self.random.choice(changes)

    def end_early(self) -> None:
        self._pick().before += bytes(self.random.choice((512, 1024)))

    def split_compression(self) -> None:
        self.split_before = self.random.randrange(1, 3)
        self.padding = self.random.choice((b"", bytes(4)))

    def respell_number(self) -> None:
        member = self._pick()
        fields = ((100, 8, member.mode), (108, 8, 0), (124, 12, len(member.data)), (136, 12, 1 << 32))
        offset, width, value = self.random.choice(fields)
        digits = b"%o" % value
        spellings = (digits.rjust(width, b"0"), digits.rjust(width), digits.ljust(width), bytes(width))
        member.fields[offset] = self.random.choice((*spellings, b"\x80" + value.to_bytes(width - 1)))

    def rename_beside_unusual_record(self) -> None:
        """Add a file that overwrites another one if a program ignores its pax name."""
        name = record(b"path", (self.top + _new_name(self.random)).encode())
        size = self.random.choice((1, 600, 70_000, 500_000, 999_999, (1 << 20) - len(name) - 17))
        records = (
            (b"comment", b"x" * size),
            (APPLE_ATTRIBUTE, b"x" * size),
            (APPLE_ATTRIBUTE + b"k" * self.random.choice((size, 235)), b""),
            (APPLE_ATTRIBUTE, self.random.choice((b"\0", b"=", b"\xff", b"\n9 a=b\n"))),
            (self.random.choice((b"mtime", b"uid", b"SCHILY.nlink")), self.random.choice((b"2", b"9" * 20))),
            (self.random.choice((b"uname", b"gname")), self.random.choice((b"", b"\xff", b"a path=x"))),
        )
        both = self.random.sample([name, record(*self.random.choice(records))], 2)
        member = TarMember(f"{self.top}w/strict", _payload(self.random), fields={257: b"ustar\x0000"})
        member.before = with_field(entry("extended", b"".join(both), kind=b"x"), 257, b"ustar\x0000")
        self.members.append(member)

    def begin_like_other_format(self) -> None:
        header = entry("x", record(b"mtime", b"1"), kind=b"x")
        self.required[0].before = with_field(header, 0, self.random.choice(SIGNATURES))

    def _write_hidden_archive(self) -> bytes:
        return tar(*(member.write() for member in (*self.required, self._invent())))

    def hide_in_gzip_header(self) -> None:
        hidden = self._write_hidden_archive()
        has_checksum = self.random.random() < 0.5
        self.combine = lambda shown, _: gzip_that_is_tar(shown, hidden, has_checksum=has_checksum)

    def hide_in_second_compression(self) -> None:
        hidden = self._write_hidden_archive()
        self.combine = lambda shown, compress: compress(tar_that_is_gzip(shown, hidden))

    def hide_in_old_zstd(self) -> None:
        hidden = tar(self._invent().write())
        self.combine = lambda shown, _: tar_that_is_old_zstd(shown, hidden)

    def write(self, compress: Callable[[bytes], bytes]) -> bytes:
        blocks = [member.write() for member in (*self.required, *self.members)]
        if self.combine:
            return self.combine(tar(*blocks), compress)
        if self.split_before is None:
            return compress(tar(*blocks))
        first = blocks[: -self.split_before]
        second = blocks[-self.split_before :]
        return compress(b"".join(first)) + self.padding + compress(tar(*second))


def list_mutations(kind: str) -> list[str]:
    draft = TarDraft if kind in TOP_DIRECTORIES else ZipDraft
    return [
        name for name, value in vars(draft).items() if callable(value) and name[0] != "_" and name != "write"
    ]


def _gzip(data: bytes) -> bytes:
    return gzip.compress(data, mtime=0)


def build(kind: str, mutations: Sequence[str] = (), seed: int = 0) -> Case:
    """Return the honest package of a kind, with these mutations applied."""
    random = Random(seed)
    top = TOP_DIRECTORIES.get(kind)
    required = REQUIRED_FILES.get(kind, {}).items()
    draft: ZipDraft | TarDraft
    if top is None:
        members = [Member(name, data, 0o100000 | mode) for name, (data, mode) in VICTIMS.items()]
        draft = ZipDraft(random, [Member(name, data) for name, data in required], members)
    else:
        directories = [TarMember(top + name, kind=tarfile.DIRTYPE, mode=0o755) for name in ("", "w/")]
        files = [TarMember(top + name, data, mode) for name, (data, mode) in VICTIMS.items()]
        draft = TarDraft(
            random, top, [*directories, *(TarMember(top + name, data) for name, data in required)], files
        )
    for mutation in mutations:
        getattr(draft, mutation)()
    if isinstance(draft, ZipDraft):
        data = draft.write()
    elif kind == "deb":
        name, compress = ("data.tar.xz", lzma.compress) if seed % 2 else ("data.tar.gz", _gzip)
        data = deb(("control.tar.gz", _gzip(tar(CONTROL))), (name, draft.write(compress)))
    else:
        data = draft.write(COMPRESSIONS.get(kind, _gzip))
    return Case(kind, data, f"build({kind!r}, {list(mutations)}, {seed})")


def generate(kind: str) -> Iterator[Case]:
    """Yield distinct hostile archives.  The mutations take turns, and most are combined with others."""
    mutations = list_mutations(kind)
    seen = {build(kind, seed=parity).data for parity in (0, 1)}
    for seed in itertools.count():
        random = Random(f"{kind} {seed}")
        others = random.choices(mutations, k=random.choice((0, 0, 1, 1, 2)))
        case = build(kind, [mutations[seed % len(mutations)], *others], seed)
        if case.data not in seen:
            seen.add(case.data)
            yield case
