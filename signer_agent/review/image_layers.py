# SPDX-License-Identifier: Apache-2.0
"""Gets the layers of a release's images, and those of the previous release, into the cache of downloads.

A layer is named by its digest, and is hashed again on every use, so it is downloaded only once. Whatever
stays unavailable becomes a finding, because an attacker must gain nothing by withholding a layer.

This module's main tests are in ``tests/oci/test_image_review.py`` and
``tests/signer_agent/releases/test_image_baseline.py``.
"""

import hashlib
import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.frozen import replace
from quorumseal.record.finding_types import (
    BASELINE_MISSING,
    FILES_MISSING,
    Finding,
    arrange_findings,
    critical,
    warning,
)
from quorumseal.terminal.status_line import STATUS_LINE
from signer_agent.inspection.images.download import LayerDownload, download
from signer_agent.inspection.images.lookup import ImageLookupFailure, ImageQuery
from signer_agent.inspection.images.model import ImagePlatform, Layer, LocalImage
from signer_agent.review.images import ResolvedImage
from signer_agent.review.stored_artifacts import make_room

_NOT_INSPECTED: Final = "The files of an image were not inspected"
_NO_PREVIOUS_IMAGE: Final = "The previous image is unavailable, so the changes to its files are unknown"


class _LayerCache:
    """The layers that one review has looked for. Images can share a layer, but must agree on its size."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._present = set[tuple[str, int]]()
        self._failures = dict[tuple[str, int], ImageLookupFailure]()

    def fetch(self, wanted: Sequence[tuple[ImageQuery, Layer]]) -> None:
        """Download those of these layers that the cache lacks, in their order, as far as there is room."""
        missing = dict[tuple[str, int], tuple[ImageQuery, Layer]]()
        for image, layer in wanted:
            key = layer.digest, layer.size
            if key in self._present or key in missing:
                continue
            if self._is_cached(layer):
                self._present.add(key)
            else:
                missing[key] = image, layer

        # This comes after the search, which has marked the layers of this review as recently used.
        room = make_room(self._directory)
        downloads = []
        for key, (image, layer) in missing.items():
            if layer.size > room:
                reason = "the layers do not fit in the cache"
                next_step = f"You can delete the cache, which is {self._directory}"
                self._failures[key] = ImageLookupFailure(
                    code="service.failed", reason=reason, next_step=next_step
                )
                continue

            room -= layer.size
            path = self._path_of(layer)
            draft = f"{path}.{os.urandom(8).hex()}.draft"
            downloads.append(
                LayerDownload(digest=layer.digest, size=layer.size, image=image, path=path, draft=draft)
            )

        results = download(downloads) if downloads else ()
        for downloaded, result in zip(downloads, results, strict=True):
            if result.failure:
                self._failures[downloaded.digest, downloaded.size] = result.failure
            else:
                self._present.add((downloaded.digest, downloaded.size))

    def locate(self, platforms: Iterable[ImagePlatform]) -> Iterator[ImagePlatform]:
        """Yield the platforms with the path of each layer that the cache has."""
        for platform in platforms:
            if platform.layers:
                platform = replace(platform, layers=tuple(map(self._with_path, platform.layers)))
            yield platform

    def find_failure(self, platforms: Iterable[ImagePlatform]) -> tuple[Layer, ImageLookupFailure] | None:
        """Return the first layer of these platforms that could not be downloaded, and the reason."""
        for layer in _layers_of(platforms):
            if failure := self._failures.get((layer.digest, layer.size)):
                return layer, failure
        return None

    def _with_path(self, layer: Layer) -> Layer:
        is_present = (layer.digest, layer.size) in self._present
        return replace(layer, path=self._path_of(layer) if is_present else None)

    def _path_of(self, layer: Layer) -> str:
        # The prefix keeps a release file with the same hash, whose download can be partial, out of the way.
        return str(self._directory / f"layer-{layer.digest.removeprefix('sha256:')}")

    def _is_cached(self, layer: Layer) -> bool:
        path = self._path_of(layer)
        STATUS_LINE.show(lambda: "Hashing the downloaded layers")
        try:
            with suppress(OSError), open(path, "rb") as file:
                os.utime(path)
                digest = hashlib.file_digest(file, "sha256").hexdigest()
                return f"sha256:{digest}" == layer.digest and file.tell() == layer.size
            return False
        finally:
            STATUS_LINE.finish()


def gather_layers(
    images: Sequence[ResolvedImage], directory: Path, *, has_files: bool, skips_layers: bool
) -> tuple[LocalImage, ...]:
    """Return the images for the inspector, after downloading their layers to ``directory``.

    Args:
        has_files: Whether the release also has artifacts that are not images.
        skips_layers: Whether the signer has chosen not to inspect any layer.
    """
    cache = _LayerCache(directory)
    if not skips_layers:
        matching = [image for image in images if image.matches]
        wanted = [
            (image.query, layer) for image in matching for layer in _layers_of(image.described.platforms)
        ]
        for image in matching:
            if image.earlier_query and image.earlier:
                wanted += [(image.earlier_query, layer) for layer in _layers_of(image.earlier.platforms)]
        cache.fetch(wanted)

    local_images = []
    for image in images:
        platforms = image.described.platforms if image.matches else ()
        problems = _list_problems(image, cache, skips_layers=skips_layers) if image.matches else ()
        local_image = LocalImage(
            name=image.requested.name,
            is_alone=len(images) == 1 and not has_files,
            platforms=tuple(cache.locate(platforms)),
            earlier_platforms=tuple(cache.locate(image.earlier.platforms)) if image.earlier else None,
            earlier_name=image.earlier_query.name if image.earlier_query else None,
            problems=arrange_findings(problems),
        )
        local_images.append(local_image)
    return tuple(local_images)


def _layers_of(platforms: Iterable[ImagePlatform]) -> Iterator[Layer]:
    for platform in platforms:
        yield from platform.layers or ()


def _list_problems(image: ResolvedImage, cache: _LayerCache, *, skips_layers: bool) -> Iterator[Finding]:
    address = image.requested.address
    if skips_layers:
        yield warning(FILES_MISSING, f"{_NOT_INSPECTED}, because --no-layers was given", [address])
    elif failed := cache.find_failure(image.described.platforms):
        layer, failure = failed
        details = address, f"layer {layer.digest}", failure.reason, failure.next_step
        if failure.is_unavailable:
            yield warning(FILES_MISSING, f"{_NOT_INSPECTED}, because a layer is unavailable", details)
        else:
            yield critical(
                "unreadable", f"{_NOT_INSPECTED}, because a layer does not match its digest", details
            )
        return  # The previous image often has the same layer.

    if image.earlier is None:
        return
    failed = cache.find_failure(image.earlier.platforms)
    cause = failed[1] if failed else image.earlier.failure
    if cause:
        yield warning(BASELINE_MISSING, _NO_PREVIOUS_IMAGE, [cause.reason, cause.next_step])
