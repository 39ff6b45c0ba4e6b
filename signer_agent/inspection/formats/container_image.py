# SPDX-License-Identifier: Apache-2.0
"""Reads a container image that was saved as a tar archive by a tool such as ``docker save`` or ``skopeo``.

The tar archive can describe its image in three ways: in the OCI layout's ``index.json``, in Docker's
``manifest.json``, and in the directories of Docker's oldest format. Each tool that loads images prefers a
different description, so an attacker could show one image to approvers and run another. All descriptions that
are present must therefore agree. The tar is read in a single pass, regardless of the order of its entries.
"""

import hashlib
import re
import shlex
from collections.abc import Iterable, Iterator, Sequence
from posixpath import join
from typing import Final

from quorumseal.artifacts import image_parser
from quorumseal.artifacts.image_errors import ImageError
from quorumseal.artifacts.image_parser import Configuration, Descriptor, Platform
from quorumseal.frozen import Frozen, replace
from signer_agent.inspection.formats.decompression import (
    BoundedStream,
    UnreadableArtifactError,
    find_compression,
    unpack,
)
from signer_agent.inspection.formats.file_collector import FileCollector
from signer_agent.inspection.formats.image_layers import (
    UnpackedLayer,
    copy_file,
    copy_observations,
    read_layer,
    stack_layer,
)
from signer_agent.inspection.formats.tar_archive import BLOCK, is_tar, read_entries
from signer_agent.inspection.inventory import ArchiveFormat

_PART_OF_IMAGE: Final = re.compile(
    r"""manifest\.json | index\.json | oci-layout | repositories | config\.json | blobs/sha256/[0-9a-f]{64}
    | [0-9a-f]{64}/(layer\.tar | json | VERSION) | (sha256:)?[0-9a-f]{64}(\.tar | \.tar\.gz | \.json)?""",
    re.VERBOSE,
)
_DIRECTORY_OF_IMAGE: Final = re.compile(r"(?:\.?|blobs|blobs/sha256|[0-9a-f]{64})/?")
_OLDEST_FORMAT: Final = re.compile(r"[^/]+/layer\.tar")
_SKIPPABLE_ZSTD_FRAME: Final = re.compile(rb"[\x50-\x5f]\x2a\x4d\x18")
_LAZY_PULLING: Final = ("containerd.io/snapshot", "io.github.containers.zstd-chunked.")
"""With these annotations, some runtimes take a layer's files from a separate index instead of its tar."""
_NAME_ANNOTATIONS: Final = ("io.containerd.image.name", "org.opencontainers.image.ref.name")


class NotAnImageError(Exception):
    """The tar is not laid out like a saved image, and must be read as an ordinary archive instead.

    The distinction is strict so that an attacker cannot disguise a package as an image, or the reverse.
    """


class _Blob(Frozen):
    """One file in the tar of a saved image, such as a layer, a manifest, or a configuration."""

    digest: str
    size: int
    compression: str
    diff_id: str
    """The digest of the blob's uncompressed bytes."""
    is_statement: bool
    layer: UnpackedLayer | None
    data: bytes | None
    """The contents, if the blob is a small, uncompressed file that is not a layer."""


class _SavedImage:
    """The files in the tar of a saved image, indexed by name."""

    def __init__(self, stream: BoundedStream, collector: FileCollector) -> None:
        self.blobs, self._links = dict[str, _Blob](), dict[str, str]()
        for entry in read_entries(stream):
            name = entry.name.decode("utf-8", "replace").removeprefix("./")
            pattern = _DIRECTORY_OF_IMAGE if entry.is_directory else _PART_OF_IMAGE
            if not pattern.fullmatch(name) or name in self.blobs or name in self._links:
                raise NotAnImageError
            if entry.is_file:
                self.blobs[name] = blob = _read_blob(stream.read_parts(entry.size), entry.size, collector)
                # Some loaders find a blob by its name, and others by the digest of its bytes.
                if name.startswith("blobs/") and name != blob_name(blob.digest):
                    raise UnreadableArtifactError("a blob in the image does not match the digest in its name")
            elif entry.is_symbolic_link and _OLDEST_FORMAT.fullmatch(name):
                target = entry.link.decode("utf-8", "replace")
                if not target.startswith("../") or not _PART_OF_IMAGE.fullmatch(target[3:]):
                    raise NotAnImageError
                self._links[name] = target[3:]
            elif not entry.is_directory:
                raise NotAnImageError

    def find_blob(self, name: str) -> _Blob:
        if (blob := self.blobs.get(self._links.get(name, name))) is None:
            raise UnreadableArtifactError("a blob is missing from the image or has a nonstandard name")
        return blob

    def read_document(self, name: str) -> bytes:
        if (data := self.find_blob(name).data) is None:
            raise UnreadableArtifactError("a manifest or configuration is not a small, uncompressed document")
        return data

    def fetch(self, descriptor: Descriptor) -> bytes:
        return self.read_document(blob_name(descriptor.digest))


def blob_name(digest: str) -> str:
    """Return the name that a blob has in an OCI layout."""
    return "blobs/" + digest.replace(":", "/")


def _read_blob(chunks: Iterator[bytes], size: int, collector: FileCollector) -> _Blob:
    def hash_on_the_way(chunks: Iterable[bytes], digest: "hashlib._Hash") -> Iterator[bytes]:
        for chunk in chunks:
            digest.update(chunk)
            yield chunk

    digest, diff_id = hashlib.sha256(), hashlib.sha256()
    packed = BoundedStream(hash_on_the_way(chunks, digest))
    compression, layer, data = find_compression(packed.peek(BLOCK)), None, None
    unpacked = unpack(packed.read_parts(size), collector.budget)
    inner = BoundedStream(hash_on_the_way(unpacked, diff_id) if compression else unpacked)
    head = inner.peek(BLOCK)
    if find_compression(head) or _SKIPPABLE_ZSTD_FRAME.match(head):
        raise UnreadableArtifactError("a blob is compressed in a way that only some runtimes can decompress")
    if is_tar(head) or (head and not any(head)):  # Builders write empty layers, which are all zeros.
        sought, with_digests = collector.sought, collector.with_git_digests
        files = FileCollector(ArchiveFormat.IMAGE, collector.budget, sought, with_git_digests=with_digests)
        layer = read_layer(inner, files)
    elif not compression and size <= image_parser.MAX_MANIFEST_BYTES:
        data = inner.read(size)
    while inner.read_up_to(1 << 20):
        pass
    return _Blob(
        digest=f"sha256:{digest.hexdigest()}",
        size=size,
        compression=compression,
        diff_id=f"sha256:{(diff_id if compression else digest).hexdigest()}",
        is_statement=not compression and image_parser.is_statement(head),
        layer=layer,
        data=data,
    )


def read_image(stream: BoundedStream, collector: FileCollector) -> None:
    """Add the files that a container would see, and the image's settings, to the collector.

    Raises:
        NotAnImageError: The tar is not a saved image.
        UnreadableArtifactError: The image is corrupt, or runtimes could interpret it in different ways.
    """
    saved = _SavedImage(stream, collector)
    try:
        configuration, layers = _choose_image(saved, collector.settings)
    except ImageError as error:
        raise UnreadableArtifactError(error.reason) from None
    labels = {f"label {name}": text for name, text in configuration.labels.items()}
    collector.settings |= configuration.settings | labels
    if configuration.platform:
        collector.settings["Platform"] = configuration.platform
    if image_parser.ARTIFACT_TYPE in configuration.settings:
        _add_artifact(layers, collector)
        return
    # A runtime that already has a layer with a declared diff ID uses that layer, and not the one in the tar.
    if configuration.diff_ids != tuple(blob.diff_id for blob in layers):
        raise UnreadableArtifactError("the layers do not have the digests that the configuration declares")
    listed_modes = dict[str, str]()
    for blob in layers:
        if blob.layer is None:
            raise UnreadableArtifactError("a layer of the image is not a tar archive")
        stack_layer(blob.layer, collector, listed_modes)


def _choose_image(saved: _SavedImage, settings: dict[str, str]) -> tuple[Configuration, list[_Blob]]:
    """Return the only image's configuration and layers, and add its names and annotations to ``settings``."""
    names = set[str]()
    docker = _read_docker_manifest(saved, names) if "manifest.json" in saved.blobs else None
    if "index.json" in saved.blobs:
        platform = _read_index(saved, names)
        settings |= platform.annotations
        configuration = platform.configuration
        layers = [_find_layer(saved, layer) for layer in platform.layers]
        # Without manifest.json, Docker loads its oldest format.
        has_oldest_format = any(name == "repositories" or name.endswith("/json") for name in saved.blobs)
        if (docker or has_oldest_format) and not (docker and _is_same_image(docker, platform)):
            raise UnreadableArtifactError("the two manifests disagree, so runtimes may load different images")
    elif docker:
        configuration, layers = image_parser.read_configuration(docker[0]), docker[1]
    else:
        raise NotAnImageError
    if names:
        settings["Loaded as"] = shlex.join(sorted(names)).encode(errors="backslashreplace").decode()
    return configuration, layers


def _is_same_image(docker: tuple[bytes, list[_Blob]], platform: Platform) -> bool:
    config, layers = docker
    digests = [blob.digest for blob in layers]
    return config == platform.documents[1] and digests == [layer.digest for layer in platform.layers]


def _read_index(saved: _SavedImage, names: set[str]) -> Platform:
    data = saved.read_document("index.json")
    index = image_parser.read_manifest(data, image_parser.INDEX)
    entries = [*map(image_parser.read_descriptor, image_parser.objects_in(index, "manifests"))]
    annotations = sorted({annotation for entry in entries for annotation in entry.annotations})
    names.update(text for name, text in annotations if name in _NAME_ANNOTATIONS)
    media_type = image_parser.INDEX
    if len({replace(entry, annotations=()) for entry in entries}) == 1:  # An image is listed once per tag.
        data, media_type = image_parser.fetch_checked(entries[0], saved.fetch), entries[0].media_type
    image = image_parser.read_image(data, media_type, saved.fetch)
    if len(image.platforms) != 1:
        raise UnreadableArtifactError(f"the file contains {len(image.platforms)} images instead of one")
    statements = {statement.digest for statement in image.attestations}  # Docker omits those it never pulled.
    if not all(blob.is_statement for blob in saved.blobs.values() if blob.digest in statements):
        raise UnreadableArtifactError(image_parser.FALSE_ATTESTATION)
    (platform,) = image.platforms
    others = {
        f"layout annotation {name}": text for name, text in annotations if name not in _NAME_ANNOTATIONS
    }
    return replace(platform, annotations=others | platform.annotations)


def _find_layer(saved: _SavedImage, layer: Descriptor) -> _Blob:
    blob = saved.find_blob(blob_name(layer.digest))
    compression = image_parser.LAYER_COMPRESSIONS.get(layer.media_type, blob.compression)
    if (blob.size, blob.compression) != (layer.size, compression):
        raise UnreadableArtifactError("a layer does not have the declared size and compression")
    if any(name.startswith(_LAZY_PULLING) for name, _ in layer.annotations):
        raise UnreadableArtifactError("a layer has a second list of files, which some runtimes use instead")
    return blob


def _read_docker_manifest(saved: _SavedImage, names: set[str]) -> tuple[bytes, list[_Blob]]:
    images = image_parser.read_json(saved.read_document("manifest.json"))
    if not isinstance(images, list):
        raise NotAnImageError
    if len(images) != 1:
        raise UnreadableArtifactError(f"the file contains {len(images)} images instead of one")
    image = image_parser.read_object(images[0], "Config", "Layers", "RepoTags", "LayerSources")
    for source in image_parser.read_object(image.get("LayerSources") or {}).values():
        image_parser.read_descriptor(source)  # This rejects a layer that is on another server.
    names.update(image_parser.read_strings(image.get("RepoTags") or []))
    layers = [*map(saved.find_blob, image_parser.read_strings(image.get("Layers") or []))]
    return saved.read_document(str(image.get("Config"))), layers


def _add_artifact(layers: Sequence[_Blob], collector: FileCollector) -> None:
    """Add the blobs of an OCI artifact side by side.

    Tools select one blob of an OCI artifact by its media type, and do not stack the blobs like layers.
    """
    for number, blob in enumerate(layers, 1):
        if blob.data is not None:
            collector.add_file(f"layer {number}", blob.size, [blob.data])
            continue
        if blob.layer is None or blob.layer.whiteouts or blob.layer.opaque_directories:
            raise UnreadableArtifactError("a layer is neither a plain tar archive nor a small file")
        directory = f"layer {number}" if len(layers) > 1 else ""
        for name in blob.layer.collector.files:
            copy_file(blob.layer.collector, name, collector, join(directory, name))
        collector.directories |= {
            join(directory, name).rstrip("/"): mode for name, mode in blob.layer.collector.directories.items()
        }
        copy_observations(blob.layer.collector, collector)


def check_is_no_image(stream: BoundedStream, collector: FileCollector) -> None:
    """Reject a tar that was read as a plain archive if a container runtime could load an image from it.

    Runtimes ignore additional files, so without this check, adding one file to a saved image would keep its
    layers from being inspected.
    """
    names = collector.files.keys()
    has_blobs = any(name.partition("/")[0] == "blobs" for name in names)
    has_layout = "oci-layout" in names or ("index.json" in names and has_blobs)
    has_oldest_format = "repositories" in names or any(map(_OLDEST_FORMAT.fullmatch, names))
    has_known_layout = has_layout or has_oldest_format
    if has_known_layout or ("manifest.json" in names and _has_docker_manifest(stream, collector)):
        raise UnreadableArtifactError("runtimes can load an image from the file, but its layout is unusual")


def _has_docker_manifest(stream: BoundedStream, collector: FileCollector) -> bool:
    """Return whether ``manifest.json`` could be a JSON list, like Docker's.

    The ``manifest.json`` of a web app is a JSON object instead.
    """
    for entry in read_entries(stream):
        if collector.read_name(entry.name) == "manifest.json":
            starts = (chunk.lstrip()[:1] for chunk in stream.read_parts(entry.size))
            if not entry.is_file or next(filter(None, starts), b"") == b"[":
                return True
    return False
