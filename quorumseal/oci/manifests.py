# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON documents of a container registry, and refuses any that two programs could read differently.

An image consists of three kinds of documents. An *index* lists one manifest for each platform. A *manifest*
lists a configuration and the layers. The *configuration* says how a container starts. One document refers to
another through a *descriptor*, which gives the media type, digest, and size of the content.

Most container tools are written in Go, whose JSON parser reads ``cmd`` as ``Cmd``, and merges repeated
fields. Python does neither, so we could show approvers one value while a runtime uses another. Three checks
prevent that:

* ``read_json`` refuses the same name twice.
* ``read_object`` refuses another spelling of a field that the caller is about to read.
* ``check_field_names`` refuses two spellings of any name, for objects whose unknown fields matter too.

The error messages are clauses in which "it" means the image, so callers must name the image first.
"""

import json
import re
from base64 import b64decode
from collections.abc import Callable, Mapping
from typing import Any, Final, NoReturn

from quorumseal.errors import quoted
from quorumseal.frozen import Frozen
from quorumseal.oci.errors import ImageError
from quorumseal.proofs.strict_json.values import digest_of

MANIFEST: Final = "application/vnd.oci.image.manifest.v1+json"
INDEX: Final = "application/vnd.oci.image.index.v1+json"
MANIFESTS: Final = (MANIFEST, "application/vnd.docker.distribution.manifest.v2+json")
INDEXES: Final = (INDEX, "application/vnd.docker.distribution.manifest.list.v2+json")
CONFIG: Final = "application/vnd.oci.image.config.v1+json"
MAX_MANIFEST_BYTES: Final = 4 << 20
"""The size limit for a manifest, a configuration, or an attachment. Registries reject larger manifests."""
_MAX_BLOB_BYTES: Final = 1 << 50
_DOCUMENT_TYPE: Final = re.compile(r"(?i)application/vnd\.(?:oci|docker|cncf\.oras)\..*(?:manifest|index)")
"""Matches the media types of all formats of manifests and indexes, which refer to more content."""
_DIGEST: Final = re.compile("sha256:[0-9a-f]{64}")
CONTENT_FIELDS: Final = ("mediaType", "digest", "size", "data")
"""The fields of a descriptor that only locate content. A review compares that content instead."""
DESCRIPTOR_FIELDS: Final = (*CONTENT_FIELDS, "urls", "annotations", "platform")
_MANIFEST_FIELDS: Final = (
    *("schemaVersion", "mediaType", "artifactType", "config", "layers"),
    *("manifests", "fsLayers", "subject", "annotations"),
)


class Descriptor(Frozen):
    """A reference from a manifest or an index to a blob or to another manifest."""

    media_type: str
    digest: str
    size: int
    annotations: tuple[tuple[str, str], ...] = ()


FetchDocument = Callable[[Descriptor], bytes]
"""A function that loads a manifest or a configuration. ``fetch_checked`` verifies the result."""


def refuse_image(reason: str) -> NoReturn:
    """Raise the error for a malformed or ambiguous image."""
    raise ImageError("image.malformed", reason)


def read_json(data: bytes) -> Any:
    """Parse JSON. Refuse a repeated field name, because Go merges the values while Python keeps the last."""

    def read_pairs(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        fields = dict(pairs)
        if len(fields) != len(pairs):
            refuse_image("one of its JSON documents has the same field twice")
        return fields

    try:
        return json.loads(data.decode(), object_pairs_hook=read_pairs)
    except ValueError, RecursionError:
        refuse_image("one of its JSON documents is damaged")


def fetch_checked(descriptor: Descriptor, fetch: FetchDocument) -> bytes:
    """Load the document that a descriptor refers to, and verify its digest and size."""
    data = fetch(descriptor)
    if digest_of(data) != descriptor.digest or len(data) != descriptor.size:
        refuse_image("one of its manifests or blobs does not have the declared digest and size")
    check_unicode(data)
    return data


def check_unicode(data: bytes) -> None:
    """Refuse a JSON document that has an unpaired surrogate. Go reads all of those as the same character."""
    try:
        json.dumps(read_json(data), ensure_ascii=False).encode()
    except UnicodeError, RecursionError:
        refuse_image("one of its JSON documents is damaged")


def read_object(value: object, *known_fields: str) -> dict[str, Any]:
    """Return a JSON object. Refuse a known field name in different letter case, which Go would accept."""
    if not isinstance(value, dict):
        refuse_image("one of its JSON documents lacks a required object")

    spellings = {name.casefold(): name for name in known_fields}
    for name in value:
        expected = spellings.get(name.casefold())
        if expected and expected != name:
            refuse_image(f"it has a field {quoted(name)}, which some runtimes read as {quoted(expected)}")
    return value


def read_strings(value: object) -> tuple[str, ...]:
    """Return the items of a JSON list of strings, and refuse any other value."""
    if not isinstance(value, list) or not all(isinstance(item, str) for item in value):
        refuse_image("one of its JSON documents lacks a required list of strings")
    return tuple(value)


def read_manifest(data: bytes, media_type: str) -> dict[str, Any]:
    """Parse a manifest or an index, and refuse it unless its bytes alone say that it has this media type.

    The media type that a registry reports is not covered by the digest, so it could differ for each client.
    """
    fields = read_object(read_json(data), *_MANIFEST_FIELDS)
    is_index = "manifests" in fields
    is_both = is_index and ("layers" in fields or "config" in fields)
    if is_both or "fsLayers" in fields:  # That field makes some runtimes read Docker's obsolete schema 1.
        refuse_image("it could be read either as an image or as a list of images")

    default_type = INDEX if is_index else MANIFEST  # Only the OCI formats may omit their type.
    if fields.get("mediaType", default_type) != media_type:
        refuse_image("one of its manifests has another type than the registry reports")
    return fields


def objects_in(fields: Mapping[str, Any], name: str) -> list[dict[str, Any]]:
    """Return the list of JSON objects in the field ``name``, and refuse any other value."""
    objects = fields.get(name)
    if not isinstance(objects, list) or not all(isinstance(item, dict) for item in objects):
        refuse_image(f"one of its JSON documents lacks the list of {name}")
    return objects


def digest_in(descriptor: object) -> str:
    """Return the SHA-256 digest in an unparsed OCI descriptor."""
    digest = read_object(descriptor, *DESCRIPTOR_FIELDS).get("digest")
    if not isinstance(digest, str) or not _DIGEST.fullmatch(digest):
        refuse_image("it refers to a manifest or blob by something other than a SHA-256 digest")
    return digest


def read_descriptor(value: Any) -> Descriptor:
    """Parse an OCI descriptor. Refuse content that is hosted elsewhere or differs from an embedded copy."""
    digest = digest_in(value)
    media_type = value.get("mediaType")
    size = value.get("size")
    has_valid_size = type(size) is int and 0 <= size < _MAX_BLOB_BYTES
    if not isinstance(media_type, str) or not has_valid_size:
        refuse_image("one of its manifests or blobs has no valid media type or size")

    if value.get("urls") or "foreign" in media_type or "nondistributable" in media_type:
        raise ImageError(
            "image.malformed",
            "one of its layers is on another server, which may change or delete it",
            "Push the image with all its layers (dockerd: --allow-nondistributable-artifacts).",
            cause="external_layer",
        )

    embedded = value.get("data")  # A runtime may use this copy of the content instead of downloading it.
    if embedded and not _is_embedded_copy(embedded, digest):
        refuse_image("it embeds a copy of a manifest or blob that differs from the original")

    annotations = tuple(read_text_map(value.get("annotations")).items())
    return Descriptor(media_type=media_type, digest=digest, size=size, annotations=annotations)


def read_blob_descriptor(value: Any) -> Descriptor:
    """Parse the descriptor of a configuration or a layer, which must not lead to further content.

    Helm follows any descriptor that has the type of a manifest, and could find a chart there that nobody saw.
    """
    blob = read_descriptor(value)
    if _DOCUMENT_TYPE.match(blob.media_type):
        refuse_image(f"it has a layer or configuration of the type {quoted(blob.media_type)}")
    return blob


def _is_embedded_copy(text: Any, digest: str) -> bool:
    try:
        data = b64decode(text, validate=True)
    except ValueError, TypeError:
        return False
    return digest_of(data) == digest


def check_field_names(fields: object) -> None:
    """Refuse field names that some parser could take for other names. Only a JSON object has any."""
    if not isinstance(fields, dict):
        return

    spellings = dict[str, str]()
    for name in fields:
        # Parsers disagree about the case of other letters. Podman reads U+0130, a dotted I, as "i".
        if not name.isascii():
            refuse_image(f"it has a field {quoted(name)}, whose name is not ASCII")
        # Go uses the last spelling, so the order of the fields would matter.
        if spellings.setdefault(name.lower(), name) != name:
            refuse_image(f"it has the field {quoted(name)} twice, in different letter case")


def read_text_map(value: object) -> dict[str, str]:
    """Return a JSON object of labels or annotations, which may be missing."""
    texts = read_object(value or {})
    if not all(isinstance(text, str) for text in texts.values()):
        refuse_image("one of its labels or annotations is not a string")
    return texts
