# SPDX-License-Identifier: Apache-2.0
"""Reads an image's platforms, layers, and configuration without downloading the layers."""

from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.oci.image_parser import Image, read_image
from quorumseal.oci.manifests import MANIFESTS, Descriptor, refuse_image
from quorumseal.oci.reference import ImageReference
from quorumseal.oci.registry import Repository
from quorumseal.statements.image_file_split import IMAGE_SCHEME, RequestedImage


def inspect_image(repository: Repository, wanted: str) -> Image:
    """Fetch the image whose tag or digest is ``wanted``, and check each fetched part against its digest."""

    def fetch(descriptor: Descriptor) -> bytes:
        if descriptor.media_type not in MANIFESTS:
            return repository.fetch_blob(descriptor.digest)
        manifest = repository.fetch_manifest(descriptor.digest)
        if manifest.media_type != descriptor.media_type:
            refuse_image("the image index and the registry declare different media types for one manifest")
        return manifest.data

    document = repository.fetch_manifest(wanted)
    return read_image(document.data, document.media_type, fetch)


def requested_image(reference: ImageReference, image: Image, name: str = "") -> RequestedImage:
    """Return the subjects under which a release request lists an image and each of its platforms.

    The image itself comes first, because cosign displays the name of the first subject.

    Args:
        name: The artifact name of the image. It defaults to the repository path.
    """
    name = name or reference.repository
    digests = {name: image.digest}
    if image.is_index:
        for platform in image.platforms:
            suffix = platform.name.replace("/", "-")
            digests[f"{name}/{suffix}"] = platform.digest

    uri = f"{IMAGE_SCHEME}{reference}"
    subjects = tuple(Subject(name=name, digest=hash_of(digest), uri=uri) for name, digest in digests.items())
    return RequestedImage(uri=uri, subjects=subjects)


def hash_of(digest: str) -> Sha256:
    """Convert a digest of the form ``sha256:HEX`` to the hash type that statements use."""
    return Sha256(sha256=bytes.fromhex(digest.removeprefix("sha256:")))
