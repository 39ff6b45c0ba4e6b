# SPDX-License-Identifier: Apache-2.0
"""The child process that resolves image tags to digests and describes the images for an agent.

``signer_agent.inspection.images.lookup`` starts this process, writes queries to its standard input, and reads
the descriptions from its standard output.
"""

import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final

from quorumseal.errors import FormatError
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.oci.errors import ImageError
from quorumseal.oci.image import inspect_image, requested_image
from quorumseal.oci.image_parser import Platform
from quorumseal.oci.reference import ImageReference, read_reference
from quorumseal.oci.registry import Allowlist, Repository
from quorumseal.proofs.strict_json.values import check_artifact_name
from signer_agent.inspection.images.lookup import (
    MAX_DESCRIPTION_SECONDS,
    ImageDescription,
    ImageDescriptions,
    ImageLookupFailure,
    ImageQueries,
    ImageQuery,
)
from signer_agent.inspection.images.model import ImagePlatform, Layer, Setting

_MAX_SECONDS_PER_IMAGE: Final = 10.0


def describe_all(queries: Sequence[ImageQuery]) -> Iterator[ImageDescription]:
    """Yield a description of each queried image, or the reason why the lookup failed.

    By default, an image is named after its repository path. If two images have the same path, their names
    also include the registry.
    """
    end = time.monotonic() + MAX_DESCRIPTION_SECONDS

    path_counts = Counter[str]()
    for query in queries:
        if query.name is None:
            with suppress(ImageError):
                path_counts[read_reference(query.address).repository] += 1

    for query in queries:
        errors = []
        for address in query.addresses:
            try:
                reference = read_reference(address)
                is_path_shared = path_counts[reference.repository] > 1
                default_name = reference.full_path if is_path_shared else reference.repository

                seconds_left = max(end - time.monotonic(), 0)
                repository = open_repository(
                    address, query.registries, min(seconds_left, _MAX_SECONDS_PER_IMAGE)
                )
                yield _describe(repository, reference, query.name or default_name)
                break
            except ImageError as error:
                errors.append(error)
        else:
            # The user can do most about an address that the settings do not allow.
            most_useful = min(errors, key=lambda error: error.code != "image.not_allowed")
            yield ImageDescription(failure=as_failure(most_useful))


def open_repository(address: str, registries: tuple[str, ...] | None, seconds: float) -> Repository:
    """Return a client for an image's repository, which ``registries`` must allow unless it is None."""
    allowlist = None if registries is None else Allowlist(prefixes=registries)
    return Repository(read_reference(address), allowlist=allowlist, seconds=seconds)


def as_failure(error: ImageError) -> ImageLookupFailure:
    """Convert an error to the form in which a worker reports it."""
    return ImageLookupFailure(code=error.code, reason=error.reason, next_step=error.next_step)


def _describe(repository: Repository, reference: ImageReference, name: str) -> ImageDescription:
    image = inspect_image(repository, reference.tag_or_digest)

    artifacts = requested_image(reference, image, name).subjects
    try:
        for subject in artifacts:
            check_artifact_name(subject.name).encode()
    except FormatError, UnicodeError:
        raise ImageError("image.malformed", "the image has a platform with an invalid name") from None

    return ImageDescription(artifacts=artifacts, platforms=tuple(map(_describe_platform, image.platforms)))


def _describe_platform(platform: Platform) -> ImagePlatform:
    configuration = platform.configuration
    settings = [
        Setting(name=name, value=text, is_label=False) for name, text in configuration.settings.items()
    ]
    for name, text in (configuration.labels | platform.annotations).items():
        settings.append(Setting(name=name, value=text, is_label=True))

    name = platform.name or "any-platform"
    if configuration.diff_ids is None:
        # Under the same name, an artifact whose files are not read could replace an image without a warning.
        blobs = tuple(layer.digest for layer in platform.layers)
        return ImagePlatform(name=f"{name}//artifact", settings=tuple(settings), blobs=blobs)

    pairs = zip(platform.layers, configuration.diff_ids, strict=True)
    layers = tuple(Layer(digest=layer.digest, size=layer.size, diff_id=diff_id) for layer, diff_id in pairs)
    return ImagePlatform(name=name, settings=tuple(settings), layers=layers)


def main() -> None:
    """Read image queries from standard input, and write their descriptions to standard output."""
    queries = read_file(sys.stdin.buffer.read(), ImageQueries)
    descriptions = ImageDescriptions(images=tuple(describe_all(queries.images)))
    sys.stdout.buffer.write(write_file(descriptions))


if __name__ == "__main__":
    main()
