# SPDX-License-Identifier: Apache-2.0
"""What is new inside an image of a registry since the one before, for each of its platforms.

Each platform is downloaded as an OCI layout, and then read like any saved image. Layers that it shares with
the image before are read too, because they decide what a change in an upper layer means. If the layers cannot
be read, the finding is critical: a requester could otherwise hide an image by making it large.
"""

import hashlib
import json
import tarfile
import time
from collections.abc import Iterator, Sequence
from tempfile import NamedTemporaryFile
from typing import IO, Final

from quorumseal.addon_api.images import UNAVAILABLE_CODES
from quorumseal.addon_api.inspectors import InspectionInput, LocalFile
from quorumseal.artifacts import image_parser
from quorumseal.artifacts.image_errors import ImageError
from quorumseal.artifacts.image_parser import Descriptor, Image, Platform
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.findings import Finding
from quorumseal.rules.images import RequestedImage, images_in
from quorumseal_addons.images.image import inspect_image
from quorumseal_addons.images.reference import ImageReference, read_reference
from quorumseal_addons.images.registry import Allowlist, Repository
from quorumseal_addons.inspect.contents.inventory import ArchiveFormat, Inventory
from quorumseal_addons.inspect.contents.inventory_cache import InventoryCache
from quorumseal_addons.inspect.contents.sandboxed_reader import compare_inventories, read_inventory
from quorumseal_addons.inspect.findings import alarm, place_finding, warning
from quorumseal_addons.inspect.formats.container_image import blob_name
from quorumseal_addons.inspect.formats.tar_archive import BLOCK

MAX_LAYERS_BYTES: Final = 2 << 30
"""Packed, for one platform: so much is fetched to look into it."""
MAX_DESCRIPTION_SECONDS: Final = 7.0
_UNREAD: Final = "This machine did not look into the image"


class RegistryImage(Frozen):
    """An image, and where its layers are."""

    repository: Repository
    image: Image


def open_image(reference: ImageReference, allowlist: Allowlist | None, until: float) -> RegistryImage:
    """Read an image's description, without its layers."""
    repository = Repository(
        reference, allowlist=allowlist, seconds=min(MAX_DESCRIPTION_SECONDS, until - time.monotonic())
    )
    image = inspect_image(repository, reference.wanted)
    return RegistryImage(
        repository=Repository(reference, allowlist=allowlist, seconds=until - time.monotonic()), image=image
    )


class ImageReader:
    """Downloads and reads the platforms of images, and remembers them."""

    def __init__(self, memory: InventoryCache, until: float) -> None:
        self._memory, self.until = memory, until

    def read(self, repository: Repository, platform: Platform) -> Inventory:
        key = hashlib.sha256(_write_index(platform)).hexdigest()
        if (known := self._memory.find(key)) is not None:
            return known
        if (size := platform.size) > MAX_LAYERS_BYTES:
            raise ImageError("image.unreachable", f"it would have to fetch {size / 1e6:.1f} MB")
        try:
            with NamedTemporaryFile() as copy:
                _save(repository, platform, copy)
                copy.flush()
                found = read_inventory(copy.name, "image.tar", until=self.until)
        except OSError:
            raise ImageError("image.unreachable", "this machine has no room for its layers") from None
        self._memory.keep(key, found)
        return found


def _write_index(platform: Platform) -> bytes:
    manifest = platform.manifest
    entry = {"mediaType": manifest.media_type, "digest": manifest.digest, "size": manifest.size}
    return json.dumps({"manifests": [{**entry, "annotations": dict(manifest.annotations)}]}).encode()


def _save(repository: Repository, platform: Platform, copy: IO[bytes]) -> None:
    """Write a platform as an OCI layout in a tar."""
    documents = {blob_name(digest_of(data)): data for data in platform.documents}
    for name, data in {"index.json": _write_index(platform), **documents}.items():
        copy.write(_write_header(name, len(data)) + data + _pad(len(data)))
    for digest, size in {layer.digest: layer.size for layer in platform.layers}.items():
        if blob_name(digest) not in documents:  # An artifact can use one empty blob for several purposes.
            copy.write(_write_header(blob_name(digest), size))
            repository.copy_layer(digest, size, copy.write)
            copy.write(_pad(size))
    copy.write(bytes(2 * BLOCK))


def _write_header(name: str, size: int) -> bytes:
    file = tarfile.TarInfo(name)
    file.size = size
    return file.tobuf(tarfile.GNU_FORMAT)


def _pad(size: int) -> bytes:
    return bytes(-size % BLOCK)


def _check_attestations(new: RegistryImage) -> None:
    """Refuse an image unless the blobs that its index calls statements really are statements."""
    statements = dict.fromkeys(new.image.attestations)
    if (size := sum(statement.size for statement in statements)) > MAX_LAYERS_BYTES:
        raise ImageError("image.unreachable", f"it would have to fetch {size / 1e6:.1f} MB")
    if not all(image_parser.is_statement(_fetch_head(new.repository, blob)) for blob in statements):
        image_parser.refuse_image(image_parser.FALSE_ATTESTATION)


def _fetch_head(repository: Repository, blob: Descriptor) -> bytes:
    """Return the beginning of a blob. The rest is downloaded too, in order to check the digest."""
    head, size = bytearray(), image_parser.STATEMENT_HEAD_BYTES
    repository.copy_layer(blob.digest, blob.size, lambda piece: head.extend(piece[: size - len(head)]))
    return bytes(head)


def compare_images(inputs: InspectionInput, memory: InventoryCache, until: float) -> Iterator[Finding]:
    """Yield what is new in each image of a release.  Its digest counts: its tag may lead elsewhere by now."""
    images, last = _list_images(inputs.artifacts), inputs.baseline
    earlier, reader = _list_images(last.artifacts if last else ()), ImageReader(memory, until)
    allowlist = Allowlist(prefixes=inputs.fetch)
    for image in images:
        before, old = _find_image_before(image, earlier), None
        try:
            new = open_image(read_reference(image.pinned), allowlist, until)
        except QuorumsealError as reason:
            # The review treats a registry that does not answer like a file that is not on this machine.
            describe = warning if reason.code in UNAVAILABLE_CODES else alarm
            yield place_finding(describe("image-unread", _UNREAD, [str(reason)]), image.name)
            continue
        if last and before is None:
            yield warning("new-artifact", f"{last.version} had no such image", [image.name])
        elif last and before:
            try:
                old = open_image(read_reference(before.pinned), allowlist, until)
            except QuorumsealError as reason:
                says = f"The image of {last.version} cannot be fetched, so everything counts as new"
                yield warning("baseline-missing", says, _explain(reason))
        for found in find_image_changes(old, new, reader):
            yield place_finding(found, image.name) if len(images) > 1 else found


def _explain(error: QuorumsealError) -> list[str]:
    """Return why a registry did not help, and what the approver can do about it."""
    return [str(error), error.next_step] if isinstance(error, ImageError) else [str(error)]


def _list_images(artifacts: Sequence[LocalFile]) -> tuple[RequestedImage, ...]:
    return images_in(
        Subject(name=file.name, digest=Sha256(sha256=bytes.fromhex(file.sha256)), uri=file.uri)
        for file in artifacts
    )


def _find_image_before(image: RequestedImage, earlier: Sequence[RequestedImage]) -> RequestedImage | None:
    """Return the earlier image of the same name, or the only one."""
    return next(
        (
            requested_image
            for requested_image in earlier
            if requested_image.name == image.name or len(earlier) == 1
        ),
        None,
    )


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
    earlier = {platform.name: platform for platform in old.image.platforms} if old else {}
    error: QuorumsealError | None = None
    try:
        _check_attestations(new)
    except QuorumsealError as reason:
        error = reason
    for platform in new.image.platforms:
        before = earlier.get(platform.name)
        if old and not before:
            text = "The image before was not made for this platform"
            yield platform.name, warning("new-platform", text)
        if error is None:  # else its registry would take as long again
            try:
                now = reader.read(new.repository, platform)
            except QuorumsealError as reason:
                error = reason
            else:
                changes = _compare_with_baseline(old.repository if old else None, before, now, reader)
                yield from ((platform.name, change) for change in changes)
                continue
        yield platform.name, alarm("image-unread", _UNREAD, [str(error)])
        yield from ((platform.name, change) for change in _compare_settings(before, platform, reader.until))


def _compare_with_baseline(
    repository: Repository | None, before: Platform | None, now: Inventory, reader: ImageReader
) -> list[Finding]:
    try:
        old = reader.read(repository, before) if repository and before else None
    except QuorumsealError as reason:
        says = "The layers of the image before cannot be fetched, so everything counts as new"
        missing = warning("baseline-missing", says, _explain(reason))
        return [missing, *compare_inventories(None, now, until=reader.until)]
    return compare_inventories(old, now, until=reader.until)


def _compare_settings(old: Platform | None, new: Platform, until: float) -> list[Finding]:
    """Compare how both start, without any layer."""
    before, now = (
        Inventory(format=ArchiveFormat.IMAGE, settings=platform.configuration.settings)
        for platform in (old or new, new)
    )
    changes = compare_inventories(before if old else None, now, until=until)
    return [change for change in changes if change.is_warning]
