# SPDX-License-Identifier: Apache-2.0
"""Generates random stacks of small layers that the review accepts.

The generator knows none of the rules for refusing a layer. It proposes random entries, and keeps those after
which the review still accepts the stack. If a rule is missing, the stacks contain what it would refuse.
"""

import struct
import tarfile
from collections.abc import Sequence
from io import BytesIO
from random import Random
from tempfile import TemporaryFile
from typing import Final

from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.contents.image_file_system import LayerHistory, apply_layer
from signer_agent.inspection.formats.decompression import UnreadableArtifactError
from signer_agent.inspection.formats.image_layer import read_layer
from signer_agent.inspection.inventory import DEFAULT_DIRECTORY_MODE, ContainedFile
from tests.signer_agent.inspection.archives import tar

_NAMES: Final = ("a", "a", "a", "a", "b", "b", "b", "a.b", "é", "long" * 26)
"""There are few names, so that the entries of different layers often have the same path."""
_KINDS: Final = {
    "file": 8,
    "directory": 6,
    "symbolic link": 3,
    "hard link": 3,
    "device": 4,
    "whiteout": 5,
    "opaque whiteout": 3,
}
_TYPES: Final = {
    "directory": [tarfile.DIRTYPE],
    "symbolic link": [tarfile.SYMTYPE],
    "hard link": [tarfile.LNKTYPE],
    "device": [tarfile.CHRTYPE, tarfile.BLKTYPE, tarfile.FIFOTYPE],
}
_MODES: Final = (0o755, 0o755, 0o755, 0o644, 0o700, 0o777, 0o1777, 0o2775, 0o4755, 0o6711, 0)
_TYPE_BITS: Final = (0o040000, 0o100000, 0o120000)
_IDS: Final = (0, 0, 0, 1, 1000, 3_000_000)
_HUGE_IDS: Final = (2**31, 2**32 - 1, 2**32)
_CAPABILITIES: Final = [struct.pack("<5I", 0x02000001, 1 << bit, 0, 0, 0).decode() for bit in (10, 13)]
_ATTRIBUTES: Final = (
    *(("security.capability", value) for value in _CAPABILITIES * 3),
    ("user.pax.flags", "m"),
    ("user.other", "1"),
    ("user.Librepo.checksum.mtime", "1700000000"),
    ("user.xdg.origin.url", "https://acme.example/tool"),
    # Rootless Buildah leaves these two marks.
    *(("user.overlay.origin", ""), ("user.overlay.impure", "y")) * 2,
    # These names only resemble instructions to an overlay file system.
    ("user.Overlay.whiteout", "y"),
    ("user.overlayfs.opaque", "y"),
    ("user.user.overlay.whiteout", "y"),
    # An overlay file system or a runtime reads these attributes.
    ("trusted.overlay.opaque", "y"),
    ("user.overlay.opaque", "y"),
    ("user.overlay.opaque", "x"),
    ("user.overlay.whiteout", "y"),
    ("user.overlay.redirect", "/a"),
    ("user.overlay.metacopy", "y"),
    ("user.overlay.origin", "y"),
    ("user.overlay.impure", "n"),
    ("user.fuseoverlayfs.opaque", "y"),
    ("user.containers.override_stat", "0:0:4755"),
    ("user.rootlesscontainers", "\x08\x01\x10\x01"),
)
"""The review also lists other ``security`` attributes and other empty values, which some runtimes discard."""


def find_files(layers: Sequence[bytes]) -> dict[str, ContainedFile] | None:
    """Return the review's file system for these uncompressed layers, or None if it refuses them."""
    files = {"/": ContainedFile(size=0, digest="", mode=DEFAULT_DIRECTORY_MODE)}
    history = LayerHistory()
    for number, layer in enumerate(layers):
        with TemporaryFile(buffering=0) as file:
            file.write(layer)
            inventory = read_layer(file.fileno(), digest_of(layer), 60)
        if inventory.incomplete:
            return None
        try:
            apply_layer(files, history, inventory, number)
        except UnreadableArtifactError:
            return None
    return files


def list_entries(layer: bytes) -> list[tarfile.TarInfo]:
    with tarfile.open(fileobj=BytesIO(layer)) as archive:
        return archive.getmembers()


def has_device(layers: Sequence[bytes]) -> bool:
    """Return whether a layer has a character device or a block device, which only root can create."""
    return any(entry.ischr() or entry.isblk() for layer in layers for entry in list_entries(layer))


def has_useless_whiteout(layers: Sequence[bytes]) -> bool:
    """Return whether an accepted stack has a whiteout of a name that the lower layers do not have."""
    for number, layer in enumerate(layers):
        lower = find_files(layers[:number])
        assert lower
        for entry in list_entries(layer):
            parent, _, base = f"/{entry.name.removeprefix('./').lstrip('/')}".rpartition("/")
            if base.startswith(".wh.") and base != ".wh..wh..opq":
                deleted = f"{parent}/{base.removeprefix('.wh.')}"
                if deleted not in lower and f"{deleted}/" not in lower:
                    return True
    return False


def has_user_attribute(layers: Sequence[bytes]) -> bool:
    keys = [key for layer in layers for entry in list_entries(layer) for key in entry.pax_headers]
    return any(key.startswith("SCHILY.xattr.user.") for key in keys)


def make_stack(seed: int) -> list[bytes]:
    """Return two to four uncompressed layers that the review accepts."""
    chance = Random(seed)
    layers = list[bytes]()
    for _ in range(chance.randint(2, 4)):
        layers.append(_make_layer(chance, layers))
    return layers


def _make_layer(chance: Random, lower: list[bytes]) -> bytes:
    prefers_pax = chance.choice((True, False))
    parent_probability = chance.choice((1, 0.8, 0.5))
    entries = list[tarfile.TarInfo]()
    for _ in range(chance.randint(2, 10)):
        proposed = list(entries)
        position = len(entries) if chance.random() < 0.7 else chance.randint(0, len(entries))
        proposed[position:position] = _propose_entries(chance, entries, parent_probability)
        if find_files([*lower, _write_layer(proposed, prefers_pax=prefers_pax)]):
            entries = proposed
    return _write_layer(entries, prefers_pax=prefers_pax)


def _propose_entries(
    chance: Random, existing: list[tarfile.TarInfo], parent_probability: float
) -> list[tarfile.TarInfo]:
    """Return a random entry, and entries for some of the directories above it."""
    if chance.random() < 0.03:
        root = _make_entry(chance, "directory", "")
        root.name = chance.choice((".", "./", "/"))
        return [root]

    *parents, base = chance.choices(_NAMES, k=chance.choice((1, 1, 2, 2, 2, 3, 3, 4)))
    listed = {entry.name.removeprefix("./").strip("/") for entry in existing}
    entries = []
    for depth in range(len(parents)):
        parent = "/".join(parents[: depth + 1])
        if parent not in listed and chance.random() < parent_probability:
            entries.append(_make_entry(chance, "directory", parent))

    (kind,) = chance.choices(list(_KINDS), list(_KINDS.values()))
    base = {"whiteout": f".wh.{base}", "opaque whiteout": ".wh..wh..opq"}.get(kind, base)
    entry = _make_entry(chance, kind, "/".join([*parents, base]))
    files = [other for other in existing if not other.isdir()]
    if entry.islnk() and files:
        target = chance.choice(files)
        entry.linkname = target.name
        for field in ("mode", "uid", "gid", "pax_headers"):
            if chance.random() < 0.95:
                setattr(entry, field, getattr(target, field))

    entries.append(entry)
    if chance.random() < 0.1:
        chance.shuffle(entries)
    return entries


def _make_entry(chance: Random, kind: str, path: str) -> tarfile.TarInfo:
    entry = tarfile.TarInfo(chance.choice(("", "", "./", "/")) + path)
    entry.type = chance.choice(_TYPES.get(kind, [tarfile.REGTYPE, tarfile.AREGTYPE]))
    entry.mode = chance.choice(_MODES)
    if chance.random() < 0.05:
        entry.mode |= chance.choice(_TYPE_BITS)
    if chance.random() < 0.4:
        entry.uid, entry.gid = chance.choices(_IDS if chance.random() < 0.97 else _HUGE_IDS, k=2)
        entry.uname = chance.choice(("", "root", "daemon"))
    if chance.random() < (0.5 if kind == "file" else 0.15):
        attributes = chance.choices(_ATTRIBUTES, k=chance.choice((1, 1, 2)))
        entry.pax_headers = {f"SCHILY.xattr.{key}": value for key, value in attributes}

    if kind == "file":
        entry.size = chance.choice((0, 1, 2, 3, 512, 513))
    elif kind.endswith("link"):
        start = chance.choice(("", "", "/", "../", "./"))
        entry.linkname = start + "/".join(chance.choices(_NAMES, k=chance.randint(1, 2)))
    elif kind == "device":
        entry.devmajor = chance.choice((0, 1, 1, 8, 4095, 4096))
        entry.devminor = chance.choice((0, 0, 3, 256, 2**20))
    return entry


def _write_layer(entries: list[tarfile.TarInfo], *, prefers_pax: bool) -> bytes:
    parts = []
    for entry in entries:
        header = entry.tobuf(tarfile.PAX_FORMAT if prefers_pax or entry.pax_headers else tarfile.GNU_FORMAT)
        contents = (digest_of(header)[-64:].encode() * 9)[: entry.size]
        parts.append(header + contents + bytes(-entry.size % tarfile.BLOCKSIZE))
    return tar(*parts)
