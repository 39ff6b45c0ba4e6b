# SPDX-License-Identifier: Apache-2.0
"""What is new inside an image of a registry since the one before, for each of its platforms.

Most images share their lower layers with the one before.  Those are read only if something above them is
unusual: it may have been there already.
"""

import json
import tarfile
import time
from collections.abc import Callable, Iterable, Iterator
from itertools import takewhile
from pathlib import Path
from typing import Final

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.contents.changes import sort_changes
from quorumseal.artifacts.contents.comparer import compare_inventories
from quorumseal.artifacts.contents.container_image import LOWER_LAYERS_NEEDED, UPPER_PART
from quorumseal.artifacts.contents.inventory import Format, Inventory
from quorumseal.artifacts.contents.reader import read_inventories
from quorumseal.artifacts.contents.tar_archive import BLOCK
from quorumseal.artifacts.images.image import Image, Layer, Platform, inspect_image
from quorumseal.artifacts.images.reference import Reference
from quorumseal.artifacts.images.registry import MAX_DESCRIPTION_SECONDS, Repository
from quorumseal.artifacts.private_copies import PrivateCopies
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import Refusal
from quorumseal.terminal.amounts import size_text
from quorumseal.terminal.screen import progress_meter
from quorumseal.value import Value, replace

MAX_LAYERS_BYTES: Final = 256 << 20
"""Packed, for one platform: so much is fetched to look into it."""
MAX_SECONDS: Final = 30
"""For all platforms: after it, no other one is begun."""


class RegistryImage(Value):
    """An image, and where its layers are."""

    repository: Repository
    image: Image


def open_image(reference: Reference) -> RegistryImage:
    """Read an image's description, without its layers."""
    repository = Repository(reference, seconds=MAX_DESCRIPTION_SECONDS)
    image = inspect_image(repository, reference.wanted)
    return RegistryImage(repository=Repository(reference), image=image)


class ImagePart(Value):
    """A platform's settings, with its layers from one on upwards."""

    repository: Repository
    platform: Platform
    first_layer: int

    @property
    def layers(self) -> tuple[Layer, ...]:
        return self.platform.layers[self.first_layer :]

    @property
    def digest(self) -> str:
        """A name for it among inventories, which no file can have."""
        return digest_of(f"{self.platform.digest} from layer {self.first_layer}".encode())


class ImageReader:
    """Reads parts of images; ``find`` and ``store`` remember what was read."""

    def __init__(
        self,
        copies: PrivateCopies,
        find: Callable[[str], Inventory | None] = lambda _: None,
        store: Callable[[Iterable[Inventory]], None] = lambda _: None,
    ) -> None:
        self._copies, self._find, self._store = copies, find, store
        self._until = time.monotonic() + MAX_SECONDS

    def read(self, *parts: ImagePart) -> list[Inventory]:
        known = {part.digest: self._find(part.digest) for part in parts}
        found = {
            digest: each for digest, each in known.items() if each is not None and each.format is Format.IMAGE
        }
        missing = [part for part in parts if part.digest not in found]
        inventories = read_inventories(*map(self._save, missing))
        read = [replace(each, digest=part.digest) for part, each in zip(missing, inventories, strict=True)]
        if any(each.incomplete not in ("", LOWER_LAYERS_NEEDED) for each in read):
            self._until = 0  # it may be made to take long, and so may its other platforms
        self._store(read)
        found |= {each.digest: each for each in read}
        return [found[part.digest] for part in parts]

    def _save(self, part: ImagePart) -> Path:
        """Write a part as ``docker save`` does."""
        layers = dict.fromkeys(part.layers)  # one can be there twice
        size = sum(layer.size for layer in layers)
        if size and time.monotonic() > self._until:
            raise Refusal("image.unreachable", "another part of it took all the time")
        if size > MAX_LAYERS_BYTES:
            raise Refusal("image.unreachable", f"it would have to fetch {size_text(size)}")
        done, report = 0, progress_meter("fetching", gigabytes=True)

        def write(piece: bytes) -> None:
            nonlocal done
            copy.write(piece)
            report(done := done + len(piece), size)

        manifest: dict[str, object] = {"Config": "config.json", "Layers": list(map(_name_layer, part.layers))}
        if part.first_layer:
            manifest[UPPER_PART] = True
        with self._copies.begin("image.tar") as copy:
            for name, data in (
                ("manifest.json", json.dumps([manifest]).encode()),
                ("config.json", part.platform.config),
            ):
                copy.write(_write_header(name, len(data)) + data + _pad(len(data)))
            for layer in layers:
                copy.write(_write_header(_name_layer(layer), layer.size))
                part.repository.copy_layer(layer.digest, layer.size, write)
                copy.write(_pad(layer.size))
            copy.write(bytes(2 * BLOCK))
        report(size, size)
        if copy.path is None:
            raise Refusal("image.unreachable", "this machine has no room for its layers")
        return copy.path


def _name_layer(layer: Layer) -> str:
    return f"{layer.digest.removeprefix('sha256:')}.tar"


def _write_header(name: str, size: int) -> bytes:
    file = tarfile.TarInfo(name)
    file.size = size
    return file.tobuf(tarfile.GNU_FORMAT)


def _pad(size: int) -> bytes:
    return bytes(-size % BLOCK)


def find_image_changes(old: RegistryImage | None, new: RegistryImage, reader: ImageReader) -> list[Change]:
    """Return what is new, worst first, and for which platforms; without ``old`` everything is new."""
    found = dict[Change, list[str]]()
    for name, change in _find_platform_changes(old, new, reader):
        found.setdefault(change, []).append(name)
    everywhere = len(new.image.platforms)
    return sort_changes(
        change
        if len(platforms) == everywhere
        else replace(change, names=(f"for {' and '.join(platforms)}", *change.names))
        for change, platforms in found.items()
    )


def _find_platform_changes(
    old: RegistryImage | None, new: RegistryImage, reader: ImageReader
) -> Iterator[tuple[str, Change]]:
    earlier = {each.name: each for each in old.image.platforms} if old else {}
    refusal: Refusal | None = None
    for platform in new.image.platforms:
        part = ImagePart(repository=new.repository, platform=platform, first_layer=0)
        before = earlier.get(platform.name)
        old_part = replace(part, repository=old.repository, platform=before) if old and before else None
        if old and not before:
            text = "The image before was not made for this platform"
            yield platform.name, Change(weight=Weight.QUESTION, text=text)
        if refusal is None:  # else its registry would take as long again
            try:
                yield from ((platform.name, each) for each in _compare(old_part, part, reader))
                continue
            except Refusal as reason:
                refusal = reason
        yield platform.name, describe_unread(str(refusal))
        yield from ((platform.name, each) for each in _compare_settings(old_part, part, reader))


def describe_unread(reason: str) -> Change:
    text = "This agent did not look into the image"
    return Change(weight=Weight.QUESTION, text=text, names=(reason,))


def _compare(old: ImagePart | None, new: ImagePart, reader: ImageReader) -> Iterable[Change]:
    """Compare the layers above those that both images have, and all only if that does not answer it."""
    if old is None:
        return _find_changes(None, *reader.read(new))
    pairs = zip(old.layers, new.layers, strict=False)
    shared = sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], pairs))
    old_upper, new_upper = reader.read(*(replace(each, first_layer=shared) for each in (old, new)))
    needs_lower = LOWER_LAYERS_NEEDED in (old_upper.incomplete, new_upper.incomplete)
    changes = list(_find_changes(_ignore_lower(old_upper), _ignore_lower(new_upper)))
    if shared and (needs_lower or any(map(_needs_explanation, changes))):
        try:
            old_whole, new_whole = reader.read(old, new)
        except Refusal as reason:
            changes += [describe_unread(str(reason))] if needs_lower else []
        else:
            if not (old_whole.incomplete or new_whole.incomplete):
                return _find_changes(old_whole, new_whole)
    if shared == len(old.layers) == len(new.layers):
        changes = list(filter(_needs_explanation, changes))  # the rest counts files, and none was read
    text = f"{shared} of its {len(new.layers)} layers are as before"
    return [*changes, Change(weight=Weight.RECORD, text=text)] if shared else changes


def _find_changes(old: Inventory | None, new: Inventory) -> tuple[Change, ...]:
    (changes,) = compare_inventories([(old, new)])
    return changes


def _ignore_lower(upper: Inventory) -> Inventory:
    return replace(upper, incomplete="") if upper.incomplete == LOWER_LAYERS_NEEDED else upper


def _needs_explanation(change: Change) -> bool:
    return change.weight is not Weight.RECORD


def _compare_settings(old: ImagePart | None, new: ImagePart, reader: ImageReader) -> Iterable[Change]:
    """Compare how both start, without any layer."""
    parts = (replace(each, first_layer=len(each.platform.layers)) for each in (old, new) if each)
    *before, now = reader.read(*parts)
    return filter(_needs_explanation, _find_changes(before[0] if before else None, now))
