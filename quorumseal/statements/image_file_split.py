# SPDX-License-Identifier: Apache-2.0
"""Separates a request's artifacts into container images, which have a ``uri``, and files, which do not."""

from collections.abc import Iterable
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import Subject

IMAGE_SCHEME: Final = "oci://"
_ONLY_FILES: Final = "FILE"
_ONLY_IMAGES: Final = "--image IMAGE"
_FILES_AND_IMAGES: Final = "FILE --image IMAGE"
ARTIFACT_PLACEHOLDERS: Final = (_ONLY_FILES, _ONLY_IMAGES, _FILES_AND_IMAGES)


class RequestedImage(Frozen):
    """A container image in a request, made up of all the artifacts that share one ``uri``."""

    uri: str
    subjects: tuple[Subject, ...]
    """The artifact for the image as a whole, followed by one artifact for each of its platforms."""

    @property
    def address(self) -> str:
        """The image reference for ``docker pull``, as the requester wrote it. It is not verified."""
        return self.uri.removeprefix(IMAGE_SCHEME)

    @property
    def name(self) -> str:
        return self.subjects[0].name

    @property
    def digest(self) -> str:
        """The digest of the image as a whole, which covers all of its platforms."""
        return digest_text(self.subjects[0])

    @property
    def repository(self) -> str:
        """The registry host and the repository, without a tag or digest."""
        reference = self.address.partition("@")[0]
        repository, _, tag = reference.rpartition(":")
        return repository if repository and "/" not in tag else reference

    @property
    def pinned(self) -> str:
        """The image reference with a digest instead of a tag, which stays valid if the tag is moved."""
        return f"{self.repository}@{self.digest}"


def digest_text(artifact: Subject) -> str:
    """Return an artifact's digest in the form ``sha256:<hex>``."""
    return f"sha256:{artifact.digest.sha256.hex()}"


def images_in(artifacts: Iterable[Subject]) -> tuple[RequestedImage, ...]:
    """Group the artifacts that have a ``uri`` into container images."""
    by_uri: dict[str, list[Subject]] = {}
    # Sorting by name puts each image before its platforms.
    for artifact in sorted(artifacts, key=lambda subject: subject.name):
        if artifact.uri:
            by_uri.setdefault(artifact.uri, []).append(artifact)
    return tuple(RequestedImage(uri=uri, subjects=tuple(subjects)) for uri, subjects in by_uri.items())


def files_in(artifacts: Iterable[Subject]) -> tuple[Subject, ...]:
    """Return the artifacts that are files, as opposed to container images."""
    return tuple(artifact for artifact in artifacts if not artifact.uri)


def placeholders_for(uris: Iterable[str | None]) -> str:
    """Return what stands for a new build in a suggested command, given the ``uri`` of each artifact."""
    are_images = [bool(uri) for uri in uris]
    if not any(are_images):
        return _ONLY_FILES
    return _ONLY_IMAGES if all(are_images) else _FILES_AND_IMAGES
