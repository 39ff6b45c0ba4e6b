# SPDX-License-Identifier: Apache-2.0
"""Reads and describes an image's platforms, layers, and configuration without downloading the layers."""

from collections.abc import Iterator

from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.oci.image_parser import MANIFESTS, Descriptor, Image, Platform, read_image, refuse_image
from quorumseal.oci.reference import ImageReference
from quorumseal.oci.registry import Repository
from quorumseal.statements.image_file_split import IMAGE_SCHEME, RequestedImage
from quorumseal.terminal.formatting import count_text, size_text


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


def describe_image(image: Image, previous: Image | None) -> Iterator[tuple[str, list[str]]]:
    """Yield a heading and detail lines for each platform of an image.

    If ``previous`` has the same platform, the lines describe only the changes. Runtime settings come before
    labels, so that an image with many labels cannot push the settings out of a truncated list.
    """
    earlier = {platform.name: platform for platform in previous.platforms} if previous else {}
    for platform in image.platforms:
        if earlier_platform := earlier.pop(platform.name, None):
            lines = list(_list_layer_changes(earlier_platform, platform))
            lines += _list_setting_changes(earlier_platform, platform)
        else:
            lines = [f"{name}: {value}" for part in _list_settings(platform) for name, value in part.items()]
        yield _platform_heading(platform), lines

    for name in earlier:
        yield f"no longer available for {name}", []


def _platform_heading(platform: Platform) -> str:
    name = platform.name or "any platform"
    layers = count_text(len(platform.layers), "layer")
    created = platform.configuration.created
    created_text = f", created {created[:10]}" if created > "1980" else ""
    return f"{name}: {size_text(platform.size)} in {layers}{created_text}"


def _list_settings(platform: Platform) -> tuple[dict[str, str], ...]:
    """Return a platform's runtime settings, labels, and annotations, starting with the most important."""
    labels = {f"label {name}": text for name, text in platform.configuration.labels.items()}
    return platform.configuration.settings, labels, platform.annotations


def _list_layer_changes(previous: Platform, current: Platform) -> Iterator[str]:
    old_layers = {layer.digest for layer in previous.layers}
    new_layers = {layer.digest for layer in current.layers}

    if added := [layer for layer in current.layers if layer.digest not in old_layers]:
        size = size_text(sum(layer.size for layer in added))
        yield f"new layers: {len(added)} of {len(current.layers)}, {size}"
    if removed := old_layers - new_layers:
        yield f"removed layers: {len(removed)} of {len(previous.layers)}"
    if old_layers == new_layers and current.layers != previous.layers:
        yield "the same layers in a different order, which can change the resulting files"


def _list_setting_changes(previous: Platform, current: Platform) -> Iterator[str]:
    for old, new in zip(_list_settings(previous), _list_settings(current), strict=True):
        for name in sorted(old.keys() | new.keys()):
            if old.get(name) != new.get(name):
                was = f"was {old[name]}" if name in old else "new"
                yield f"{name}: {new.get(name, 'none')} ({was})"
