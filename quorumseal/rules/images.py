# SPDX-License-Identifier: Apache-2.0
"""Which artifacts of a request are images, and which are files."""

from collections.abc import Iterable
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import Subject

IMAGE_SCHEME: Final = "oci://"


class RequestedImage(Frozen):
    """The artifacts that have one ``uri``."""

    uri: str
    subjects: tuple[Subject, ...]
    """The image, then each of its platforms."""

    @property
    def address(self) -> str:
        """What people write after ``docker pull``, in the requester's words."""
        return self.uri.removeprefix(IMAGE_SCHEME)

    @property
    def name(self) -> str:
        return self.subjects[0].name

    @property
    def digest(self) -> str:
        """Of the whole image, with all platforms."""
        return digest_text(self.subjects[0])

    @property
    def pinned(self) -> str:
        """The address by digest, which stays valid if the tag moves."""
        place = self.address.partition("@")[0]
        repository, _, tag = place.rpartition(":")
        return f"{repository if repository and '/' not in tag else place}@{self.digest}"


def digest_text(artifact: Subject) -> str:
    return f"sha256:{artifact.digest.sha256.hex()}"


def images_in(artifacts: Iterable[Subject]) -> tuple[RequestedImage, ...]:
    found: dict[str, list[Subject]] = {}
    for artifact in sorted(artifacts, key=lambda subject: subject.name):  # an image, then its platforms
        if artifact.uri:
            found.setdefault(artifact.uri, []).append(artifact)
    return tuple(RequestedImage(uri=uri, subjects=tuple(subjects)) for uri, subjects in found.items())


def files_in(artifacts: Iterable[Subject]) -> tuple[Subject, ...]:
    return tuple(artifact for artifact in artifacts if not artifact.uri)
