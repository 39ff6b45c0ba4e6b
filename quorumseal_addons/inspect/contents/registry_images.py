# SPDX-License-Identifier: Apache-2.0
"""What is new inside an image of a registry since the one before, for each of its platforms.

Most images share their lower layers with the one before.  Those are read only if something above them is
unusual or gone.  So it may go unsaid that a changed file is one that a lower layer runs by itself.
"""

import hashlib
import json
import tarfile
import time
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from tempfile import NamedTemporaryFile
from typing import IO, Final

from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.record.findings import Finding
from quorumseal.refusal import Refusal
from quorumseal.rules.images import RequestedImage, images_in
from quorumseal.seams.inspectors import LocalFile, Sample
from quorumseal.value import Value, replace
from quorumseal_addons.images.errors import ImageError
from quorumseal_addons.images.image import Image, Layer, Platform, inspect_image
from quorumseal_addons.images.reference import Reference, read_reference
from quorumseal_addons.images.registry import Allowlist, Repository
from quorumseal_addons.inspect.contents.inventory import Format, Inventory
from quorumseal_addons.inspect.contents.memory import InventoryMemory
from quorumseal_addons.inspect.contents.reader import compare_inventories, read_inventory
from quorumseal_addons.inspect.findings import fact, place_finding, warning
from quorumseal_addons.inspect.formats.container_image import LOWER_LAYERS_NEEDED, UPPER_PART
from quorumseal_addons.inspect.formats.tar_archive import BLOCK

MAX_LAYERS_BYTES: Final = 256 << 20
"""Packed, for one platform: so much is fetched to look into it."""
MAX_DESCRIPTION_SECONDS: Final = 7.0
MAX_SECONDS: Final = 30
"""For all platforms: after it, no other one is begun."""


class RegistryImage(Value):
    """An image, and where its layers are."""

    repository: Repository
    image: Image


def open_image(reference: Reference, allowlist: Allowlist | None, until: float) -> RegistryImage:
    """Read an image's description, without its layers."""
    repository = Repository(
        reference, allowlist=allowlist, seconds=min(MAX_DESCRIPTION_SECONDS, until - time.monotonic())
    )
    image = inspect_image(repository, reference.wanted)
    return RegistryImage(
        repository=Repository(reference, allowlist=allowlist, seconds=until - time.monotonic()), image=image
    )


class ImagePart(Value):
    """A platform's settings, with its layers from one on upwards."""

    repository: Repository
    platform: Platform
    first_layer: int

    @property
    def layers(self) -> tuple[Layer, ...]:
        return self.platform.layers[self.first_layer :]

    @property
    def key(self) -> str:
        """A name for it among inventories, which no file can have."""
        return hashlib.sha256(f"{self.platform.digest} from layer {self.first_layer}".encode()).hexdigest()


class ImageReader:
    """Reads parts of images, and remembers them."""

    def __init__(self, memory: InventoryMemory, until: float) -> None:
        self._memory, self.until = memory, until
        self._begins_until = min(until, time.monotonic() + MAX_SECONDS)

    def read(self, *parts: ImagePart) -> list[Inventory]:
        found = [self._read(part) for part in parts]
        if any(each.incomplete not in ("", LOWER_LAYERS_NEEDED) for each in found):
            self._begins_until = 0  # it may be made to take long, and so may its other platforms
        return found

    def _read(self, part: ImagePart) -> Inventory:
        known = self._memory.find(part.key)
        if known is not None and known.format is Format.IMAGE:
            return known
        size = sum(layer.size for layer in {*part.layers})
        if size and time.monotonic() > self._begins_until:
            raise ImageError("image.unreachable", "another part of it took all the time")
        if size > MAX_LAYERS_BYTES:
            raise ImageError("image.unreachable", f"it would have to fetch {size / 1e6:.1f} MB")
        try:
            with NamedTemporaryFile() as copy:
                _save(part, copy)
                copy.flush()
                found = read_inventory(copy.name, "image.tar", until=self.until)
        except OSError:
            raise ImageError("image.unreachable", "this machine has no room for its layers") from None
        self._memory.keep(part.key, found)
        return found


def _save(part: ImagePart, copy: IO[bytes]) -> None:
    """Write a part as ``docker save`` does."""
    manifest: dict[str, object] = {"Config": "config.json", "Layers": list(map(_name_layer, part.layers))}
    if part.first_layer:
        manifest[UPPER_PART] = True
    for name, data in (
        ("manifest.json", json.dumps([manifest]).encode()),
        ("config.json", part.platform.config),
    ):
        copy.write(_write_header(name, len(data)) + data + _pad(len(data)))
    for layer in dict.fromkeys(part.layers):  # one can be there twice
        copy.write(_write_header(_name_layer(layer), layer.size))
        part.repository.copy_layer(layer.digest, layer.size, copy.write)
        copy.write(_pad(layer.size))
    copy.write(bytes(2 * BLOCK))


def _name_layer(layer: Layer) -> str:
    return f"{layer.digest.removeprefix('sha256:')}.tar"


def _write_header(name: str, size: int) -> bytes:
    file = tarfile.TarInfo(name)
    file.size = size
    return file.tobuf(tarfile.GNU_FORMAT)


def _pad(size: int) -> bytes:
    return bytes(-size % BLOCK)


def compare_images(sample: Sample, memory: InventoryMemory, until: float) -> Iterator[Finding]:
    """Yield what is new in each image of a release.  Its digest counts: its tag may lead elsewhere by now."""
    images, last = _list_images(sample.artifacts), sample.baseline
    earlier, reader = _list_images(last.artifacts if last else ()), ImageReader(memory, until)
    allowlist = Allowlist(prefixes=sample.fetch)
    for image in images:
        before, old = _find_image_before(image, earlier), None
        try:
            new = open_image(read_reference(image.pinned), allowlist, until)
        except Refusal as reason:
            yield place_finding(describe_unread(str(reason)), image.name)
            continue
        if last and before is None:
            yield warning("new-artifact", f"{last.version} had no such image", [image.name])
        elif last and before:
            try:
                old = open_image(read_reference(before.pinned), allowlist, until)
            except Refusal as reason:
                says = f"The image of {last.version} cannot be fetched, so everything counts as new"
                yield warning("baseline-missing", says, _explain(reason))
        for found in find_image_changes(old, new, reader):
            yield place_finding(found, image.name) if len(images) > 1 else found


def _explain(refusal: Refusal) -> list[str]:
    """Return why a registry did not help, and what the approver can do about it."""
    return [str(refusal), refusal.next_step] if isinstance(refusal, ImageError) else [str(refusal)]


def _list_images(artifacts: Sequence[LocalFile]) -> tuple[RequestedImage, ...]:
    return images_in(
        Subject(name=each.name, digest=Sha256(sha256=bytes.fromhex(each.sha256)), uri=each.uri)
        for each in artifacts
    )


def _find_image_before(image: RequestedImage, earlier: Sequence[RequestedImage]) -> RequestedImage | None:
    """Return the earlier image of the same name, or the only one."""
    return next((each for each in earlier if each.name == image.name or len(earlier) == 1), None)


def find_image_changes(old: RegistryImage | None, new: RegistryImage, reader: ImageReader) -> list[Finding]:
    """Return what is new, worst first, and for which platforms; without ``old`` everything is new."""
    found = dict[Finding, list[str]]()
    for name, change in _find_platform_changes(old, new, reader):
        found.setdefault(change, []).append(name)
    everywhere = len(new.image.platforms)
    return [
        change if len(platforms) == everywhere else place_finding(change, f"for {' and '.join(platforms)}")
        for change, platforms in sorted(found.items(), key=lambda item: item[0].mark.rank)
    ]


def _find_platform_changes(
    old: RegistryImage | None, new: RegistryImage, reader: ImageReader
) -> Iterator[tuple[str, Finding]]:
    earlier = {each.name: each for each in old.image.platforms} if old else {}
    refusal: Refusal | None = None
    for platform in new.image.platforms:
        part = ImagePart(repository=new.repository, platform=platform, first_layer=0)
        before = earlier.get(platform.name)
        old_part = replace(part, repository=old.repository, platform=before) if old and before else None
        if old and not before:
            text = "The image before was not made for this platform"
            yield platform.name, warning("new-platform", text)
        if refusal is None:  # else its registry would take as long again
            try:
                yield from ((platform.name, each) for each in _compare(old_part, part, reader))
                continue
            except Refusal as reason:
                refusal = reason
        yield platform.name, describe_unread(str(refusal))
        yield from ((platform.name, each) for each in _compare_settings(old_part, part, reader))


def describe_unread(reason: str) -> Finding:
    return warning("image-unread", "This machine did not look into the image", [reason])


def _compare(old: ImagePart | None, new: ImagePart, reader: ImageReader) -> Iterable[Finding]:
    """Compare the layers above those that both images have, and all only if that does not answer it."""
    if old is None:
        return compare_inventories(None, *reader.read(new), until=reader.until)
    pairs = zip(old.layers, new.layers, strict=False)
    shared = sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], pairs))
    old_upper, new_upper = reader.read(*(replace(each, first_layer=shared) for each in (old, new)))
    needs_lower = LOWER_LAYERS_NEEDED in (old_upper.incomplete, new_upper.incomplete)
    changes = compare_inventories(_ignore_lower(old_upper), _ignore_lower(new_upper), until=reader.until)
    uncovers = old_upper.files.keys() - new_upper.files.keys()  # a lower file of such a name counts again
    if shared and (needs_lower or uncovers or any(each.is_warning for each in changes)):
        try:
            old_whole, new_whole = reader.read(old, new)
        except Refusal as reason:
            changes += [describe_unread(str(reason))] if needs_lower else []
        else:
            if not (old_whole.incomplete or new_whole.incomplete):
                return compare_inventories(old_whole, new_whole, until=reader.until)
    if shared == len(old.layers) == len(new.layers):
        changes = [each for each in changes if each.is_warning]  # the rest counts files; none was read
    text = f"{shared} of its {len(new.layers)} layers are as before"
    return [*changes, fact("layers", text)] if shared else changes


def _ignore_lower(upper: Inventory) -> Inventory:
    return replace(upper, incomplete="") if upper.incomplete == LOWER_LAYERS_NEEDED else upper


def _compare_settings(old: ImagePart | None, new: ImagePart, reader: ImageReader) -> Iterable[Finding]:
    """Compare how both start, without any layer."""
    parts = (replace(each, first_layer=len(each.platform.layers)) for each in (old, new) if each)
    *before, now = reader.read(*parts)
    changes = compare_inventories(before[0] if before else None, now, until=reader.until)
    return [each for each in changes if each.is_warning]
