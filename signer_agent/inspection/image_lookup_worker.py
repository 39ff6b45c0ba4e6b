# SPDX-License-Identifier: Apache-2.0
"""The child process that resolves image tags to digests and describes the images for an agent.

``signer_agent.inspection.image_lookup`` starts this process, writes queries to its standard input, and reads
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
from quorumseal.oci.image import describe_image, inspect_image, requested_image
from quorumseal.oci.image_parser import Image
from quorumseal.oci.reference import ImageReference, read_reference
from quorumseal.oci.registry import Allowlist, Repository
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.record.finding_types import IMAGE, MAX_IMAGE_SETTINGS, Finding, arrange_findings, fact
from signer_agent.inspection.image_lookup import (
    MAX_DESCRIPTION_SECONDS,
    ImageDescription,
    ImageDescriptions,
    ImageLookupFailure,
    ImageQueries,
    ImageQuery,
)

_MAX_SECONDS_PER_IMAGE: Final = 10.0


def describe_all(queries: Sequence[ImageQuery]) -> Iterator[ImageDescription]:
    """Yield a description of each queried image, or the reason why the lookup failed.

    By default, an image is named after its repository path. If two images have the same path, their names
    also include the registry.
    """
    end = time.monotonic() + MAX_DESCRIPTION_SECONDS

    path_counts = Counter[str]()
    for query in queries:
        with suppress(ImageError):
            path_counts[read_reference(query.address).repository] += 1

    for query in queries:
        try:
            reference = read_reference(query.address)
            is_path_shared = path_counts[reference.repository] > 1
            default_name = reference.full_path if is_path_shared else reference.repository

            seconds_left = max(end - time.monotonic(), 0)
            seconds = min(seconds_left, _MAX_SECONDS_PER_IMAGE)
            yield _describe(query, reference, query.name or default_name, seconds)
        except ImageError as error:
            failure = ImageLookupFailure(code=error.code, reason=error.reason, next_step=error.next_step)
            yield ImageDescription(failure=failure)


def _describe(query: ImageQuery, reference: ImageReference, name: str, seconds: float) -> ImageDescription:
    allowlist = None if query.registries is None else Allowlist(prefixes=query.registries)
    repository = Repository(reference, allowlist=allowlist, seconds=seconds)
    image = inspect_image(repository, reference.tag_or_digest)

    artifacts = requested_image(reference, image, name).subjects
    try:
        for subject in artifacts:
            check_artifact_name(subject.name).encode()
    except (FormatError, UnicodeError):
        raise ImageError("image.malformed", "the image has a platform with an invalid name") from None

    earlier = None
    if query.before and query.before != image.digest:
        with suppress(ImageError):  # If the old image was deleted, the new image is described in full.
            earlier = inspect_image(repository, query.before)

    findings = arrange_findings(_findings(name, image, earlier))
    return ImageDescription(artifacts=artifacts, findings=findings)


def _findings(name: str, image: Image, earlier: Image | None) -> Iterator[Finding]:
    for heading, lines in describe_image(image, earlier):
        if len(lines) > MAX_IMAGE_SETTINGS:
            shown = MAX_IMAGE_SETTINGS - 1
            lines[shown:] = [f"and {len(lines) - shown} more"]

        yield fact(IMAGE, f"{name}, {heading}", lines)


def main() -> None:
    """Read image queries from standard input, and write their descriptions to standard output."""
    queries = read_file(sys.stdin.buffer.read(), ImageQueries)
    descriptions = ImageDescriptions(images=tuple(describe_all(queries.images)))
    sys.stdout.buffer.write(write_file(descriptions))


if __name__ == "__main__":
    main()
