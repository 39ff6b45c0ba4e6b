# SPDX-License-Identifier: Apache-2.0
"""Compares a container image in a registry with the image of the previous release, platform by platform.

Each platform is downloaded as an OCI layout and then read like any saved image. Layers that the image shares
with the previous image are read too, because they determine the effect of a change in an upper layer.
Unreadable layers cause a critical finding, so that a requester cannot avoid inspection by making the image
too large.
"""

import hashlib
import json
import tarfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, Final

from quorumseal.artifacts import image_parser
from quorumseal.artifacts.image_errors import ImageError
from quorumseal.artifacts.image_parser import Descriptor, Image, Platform
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.oci.image import inspect_image
from quorumseal.oci.reference import ImageReference, read_reference
from quorumseal.oci.registry import Allowlist, Repository
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.finding_types import Finding
from quorumseal.statements.image_file_split import RequestedImage, images_in
from signer_agent.inspection.contents.inventory_storage import InventoryCache
from signer_agent.inspection.contents.sandboxed_reader import compare_inventories, read_inventory
from signer_agent.inspection.contents.without_baseline import reassess_uncompared
from signer_agent.inspection.findings import critical, label_finding, warning
from signer_agent.inspection.formats.container_image import blob_name
from signer_agent.inspection.formats.tar_archive import BLOCK
from signer_agent.inspection.image_lookup import UNAVAILABLE_CODES
from signer_agent.inspection.inspector_runner import InspectionInput, LocalFile
from signer_agent.inspection.inventory import ArchiveFormat, Inventory

MAX_LAYERS_BYTES: Final = 2 << 30
"""The most compressed layer data that is downloaded to inspect one platform."""
MAX_DESCRIPTION_SECONDS: Final = 7.0
_UNREAD: Final = "The container image was not inspected"


class RegistryImage(Frozen):
    """An image's metadata, and the repository from which its layers can be downloaded."""

    repository: Repository
    image: Image


def open_image(reference: ImageReference, allowlist: Allowlist | None, until: float) -> RegistryImage:
    """Download an image's index, manifests, and configurations, but not its layers."""
    repository = Repository(
        reference, allowlist=allowlist, seconds=min(MAX_DESCRIPTION_SECONDS, until - time.monotonic())
    )
    image = inspect_image(repository, reference.tag_or_digest)
    return RegistryImage(
        repository=Repository(reference, allowlist=allowlist, seconds=until - time.monotonic()), image=image
    )


class ImageReader:
    """Downloads one platform of an image at a time, reads its inventory, and caches the result."""

    def __init__(self, cache: InventoryCache, until: float) -> None:
        self._cache, self.until = cache, until

    def read(self, repository: Repository, platform: Platform) -> Inventory:
        """Return the inventory of a platform, or raise ``ImageError`` if it cannot be downloaded."""
        key = hashlib.sha256(_write_index(platform)).hexdigest()
        if (known := self._cache.find(key)) is not None:
            return known
        if (size := platform.size) > MAX_LAYERS_BYTES:
            raise ImageError("image.unreachable", f"the download would be too large ({size / 1e6:.1f} MB)")
        try:
            # Windows would not let the reader open a NamedTemporaryFile a second time.
            with TemporaryDirectory() as directory, Path(directory, "image.tar").open("wb") as copy:
                _save(repository, platform, copy)
                copy.flush()
                found = read_inventory(copy.name, "image.tar", until=self.until)
        except OSError:
            raise ImageError(
                "image.unreachable", "the layers could not be saved to a temporary file"
            ) from None
        self._cache.keep(key, found)
        return found


def _write_index(platform: Platform) -> bytes:
    manifest = platform.manifest
    entry = {"mediaType": manifest.media_type, "digest": manifest.digest, "size": manifest.size}
    return json.dumps({"manifests": [{**entry, "annotations": dict(manifest.annotations)}]}).encode()


def _save(repository: Repository, platform: Platform, copy: IO[bytes]) -> None:
    """Download one platform of an image, and write it to ``copy`` as a tar of an OCI layout."""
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
    """Reject an image if a blob that its index lists as an attestation is not an in-toto statement."""
    statements = dict.fromkeys(new.image.attestations)
    if (size := sum(statement.size for statement in statements)) > MAX_LAYERS_BYTES:
        raise ImageError("image.unreachable", f"the download would be too large ({size / 1e6:.1f} MB)")
    if not all(image_parser.is_statement(_fetch_head(new.repository, blob)) for blob in statements):
        image_parser.refuse_image(image_parser.FALSE_ATTESTATION)


def _fetch_head(repository: Repository, blob: Descriptor) -> bytes:
    """Return the beginning of a blob. The rest is downloaded too, in order to check the digest."""
    head, size = bytearray(), image_parser.STATEMENT_HEAD_BYTES
    repository.copy_layer(blob.digest, blob.size, lambda piece: head.extend(piece[: size - len(head)]))
    return bytes(head)


def compare_images(inputs: InspectionInput, cache: InventoryCache, until: float) -> Iterator[Finding]:
    """Yield the findings for each image of a release. Images are fetched by digest, because tags can move."""
    images, baseline = _list_images(inputs.artifacts), inputs.baseline
    earlier, reader = _list_images(baseline.artifacts if baseline else ()), ImageReader(cache, until)
    allowlist = Allowlist(prefixes=inputs.fetch)
    for image in images:
        before, old = _find_previous_image(image, earlier), None
        try:
            new = open_image(read_reference(image.pinned), allowlist, until)
        except QuorumsealError as reason:
            # An unreachable registry is only a warning, like a release file that the approver does not have.
            describe = warning if reason.code in UNAVAILABLE_CODES else critical
            yield label_finding(describe("image-unread", _UNREAD, [str(reason)]), image.name)
            continue
        if baseline and before is None:
            yield warning(
                "new-artifact", f"New image that was not in version {baseline.version}", [image.name]
            )
        elif baseline and before:
            try:
                old = open_image(read_reference(before.pinned), allowlist, until)
            except QuorumsealError as reason:
                says = f"Cannot download the image of {baseline.version}, so the changes are unknown"
                yield warning("baseline-missing", says, _explain(reason))
        changes = find_image_changes(old, new, reader)
        for found in reassess_uncompared(changes) if before and old is None else changes:
            yield label_finding(found, image.name) if len(images) > 1 else found


def _explain(error: QuorumsealError) -> list[str]:
    """Return the reason for a registry error and, if available, what the approver can do about it."""
    return [str(error), error.next_step] if isinstance(error, ImageError) else [str(error)]


def _list_images(artifacts: Sequence[LocalFile]) -> tuple[RequestedImage, ...]:
    return images_in(
        Subject(name=file.name, digest=Sha256(sha256=bytes.fromhex(file.sha256)), uri=file.uri)
        for file in artifacts
    )


def _find_previous_image(image: RequestedImage, earlier: Sequence[RequestedImage]) -> RequestedImage | None:
    """Return the previous release's image with the same name, or its only image if it had just one."""
    return next((old for old in earlier if old.name == image.name or len(earlier) == 1), None)


def find_image_changes(old: RegistryImage | None, new: RegistryImage, reader: ImageReader) -> list[Finding]:
    """Compare two images and return the findings, most severe first.

    A finding that applies to only some platforms names them. If ``old`` is None, all contents count as new.
    """
    found = dict[Finding, list[str]]()
    for name, change in _find_platform_changes(old, new, reader):
        found.setdefault(change, []).append(name)
    everywhere = len(new.image.platforms)
    return [
        change if len(platforms) == everywhere else label_finding(change, f"for {' and '.join(platforms)}")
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
            text = "New platform that the previous image did not support"
            yield platform.name, warning("new-platform", text)
        if error is None:  # After one failure, skip the downloads, which could each time out again.
            try:
                now = reader.read(new.repository, platform)
            except QuorumsealError as reason:
                error = reason
            else:
                changes = _compare_with_baseline(old.repository if old else None, before, now, reader)
                yield from ((platform.name, change) for change in changes)
                continue
        yield platform.name, critical("image-unread", _UNREAD, [str(error)])
        yield from ((platform.name, change) for change in _compare_settings(before, platform, reader.until))


def _compare_with_baseline(
    repository: Repository | None, before: Platform | None, now: Inventory, reader: ImageReader
) -> list[Finding]:
    try:
        old = reader.read(repository, before) if repository and before else None
    except QuorumsealError as reason:
        says = "Cannot download the layers of the previous image, so the changes are unknown"
        missing = warning("baseline-missing", says, _explain(reason))
        return [missing, *reassess_uncompared(compare_inventories(None, now, until=reader.until))]
    return compare_inventories(old, now, until=reader.until)


def _compare_settings(old: Platform | None, new: Platform, until: float) -> list[Finding]:
    """Return the warnings that follow from the images' settings alone, if the layers are unavailable."""
    before = Inventory(format=ArchiveFormat.IMAGE, settings=(old or new).configuration.settings)
    now = Inventory(format=ArchiveFormat.IMAGE, settings=new.configuration.settings)
    changes = compare_inventories(before if old else None, now, until=until)
    return [change for change in changes if change.is_warning]
