# SPDX-License-Identifier: Apache-2.0
"""Reads and writes attachments, which are files that a registry stores with an image (OCI 1.1 referrers).

If a registry has no referrers API, the list of attachments is kept in an image index under a fallback tag.
Updating the fallback index is a read-modify-write operation. Concurrent updates would lose entries, so the
caller must be the only writer.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

from quorumseal.oci.errors import ImageError
from quorumseal.oci.image_parser import CONFIG, INDEX, MANIFEST, MAX_MANIFEST_BYTES, digest_in, objects_in
from quorumseal.oci.registry import FetchedManifest, Repository

_EMPTY: Final = "application/vnd.oci.empty.v1+json"
_EMPTY_JSON: Final = b"{}"
MAX_ATTACHMENTS: Final = 200
_MAX_ATTEMPTS: Final = 5


def push_attachment(
    repository: Repository,
    image: str,
    kind: str,
    data: bytes,
    *,
    annotations: Mapping[str, str] | None = None,
) -> None:
    """Attach ``data`` to an image, and read it back to confirm that the registry lists it.

    This function is idempotent, because the attachment's manifest contains no timestamp.

    Args:
        image: The digest of the image.
        kind: The OCI artifact type of the attachment.
    """
    subject = repository.fetch_manifest(image)
    config = _push_blob(repository, _EMPTY_JSON, _EMPTY)
    layer = _push_blob(repository, data, kind)
    document = _document(
        MANIFEST,
        artifactType=kind,
        config=config,
        layers=[layer],
        subject=_descriptor(subject.digest, subject.media_type, len(subject.data)),
        annotations=dict(annotations or {}),
    )
    response = repository.push_manifest(document.digest, document)

    # A registry without the referrers API does not list the attachment by itself.
    if "oci-subject" not in response.headers and repository.referrers(image, kind) is None:
        entry = _descriptor(document.digest, MANIFEST, len(document.data))
        entry |= {"artifactType": kind, "annotations": dict(annotations or {})}
        _update_tag(repository, _tag(image), "manifests", _index, add=entry)

    referrers = _fetch_list(repository, image, kind)
    is_listed = any(referrer.get("digest") == document.digest for referrer in referrers)
    if not is_listed or _fetch_attachment(repository, document.digest, kind) != data:
        raise ImageError("image.unreachable", f"{repository} does not return the new attachment of {image}")


def fetch_attachments(repository: Repository, image: str, kind: str) -> Iterator[bytes]:
    """Yield the unverified contents of an image's attachments that have the artifact type ``kind``.

    Anyone with push access can attach arbitrary data. The error for a malformed attachment is raised only
    after the other attachments have been yielded, so that a malformed attachment cannot hide a valid one.
    """
    listed = _fetch_list(repository, image, kind)
    first_error = None
    for referrer in listed[:MAX_ATTACHMENTS]:
        try:
            data = _fetch_attachment(repository, digest_in(referrer), kind)
        except ImageError as error:
            if first_error is None:
                first_error = error
        else:
            if data is not None:
                yield data

    if len(listed) > MAX_ATTACHMENTS:
        raise ImageError(
            "image.malformed",
            f"{repository} lists {len(listed)} attachments of {image}, but only {MAX_ATTACHMENTS} were read",
        )
    if first_error is not None:
        raise first_error


def _fetch_list(repository: Repository, image: str, kind: str) -> list[dict[str, Any]]:
    referrers = repository.referrers(image, kind)
    if referrers is None:
        index = repository.find_manifest(_tag(image))
        if index is None:
            return []
        referrers = objects_in(index.read(), "manifests")
    return [referrer for referrer in referrers if referrer.get("artifactType") == kind]


def _fetch_attachment(repository: Repository, digest: str, kind: str) -> bytes | None:
    """Return an attachment's content, or None unless its manifest has the expected type and one layer."""
    manifest = repository.fetch_manifest(digest).read()
    layers = objects_in(manifest, "layers")
    if manifest.get("artifactType") != kind or len(layers) != 1:
        return None
    return repository.fetch_blob(digest_in(layers[0]))


def _tag(image: str) -> str:
    return image.replace(":", "-")


def remove_attachments(repository: Repository, image: str, kind: str, annotations: Mapping[str, str]) -> None:
    """Remove an image's attachments that have the artifact type ``kind`` and all of these annotations."""
    referrers = repository.referrers(image, kind)
    if referrers is None:
        _update_tag(repository, _tag(image), "manifests", _index, remove=annotations)
        return

    for referrer in referrers:
        fields = referrer if "annotations" in referrer else _read_manifest(repository, referrer)
        if _has_annotations(fields, annotations):
            repository.delete_manifest(digest_in(referrer))


def _has_annotations(fields: Mapping[str, Any], annotations: Mapping[str, str]) -> bool:
    """Return whether an index entry or a manifest has all of these annotations."""
    actual = fields.get("annotations")
    return isinstance(actual, dict) and annotations.items() <= actual.items()


def _read_manifest(repository: Repository, entry: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the manifest for an index entry, or an empty mapping if the manifest is missing or malformed."""
    manifest = repository.find_manifest(digest_in(entry))
    with suppress(ImageError):
        return manifest.read() if manifest else {}
    return {}


def _index(listed: list[dict[str, Any]]) -> FetchedManifest:
    return _document(INDEX, manifests=listed)


def _update_tag(
    repository: Repository,
    tag: str,
    list_field: str,
    write: Callable[[list[dict[str, Any]]], FetchedManifest],
    *,
    add: dict[str, Any] | None = None,
    remove: Mapping[str, str] | None = None,
) -> None:
    """Update the list that is stored under a tag, and retry until the registry returns the updated list.

    Anyone with push access can store arbitrary data under the tag. A malformed or full list is replaced,
    because it would otherwise block every later signature.

    Args:
        list_field: The field of the manifest that contains the list.
        write: Builds the new manifest from the updated list.
        add: An entry to add, unless the list already contains it.
        remove: Entries that have all of these annotations are removed.
    """
    for _ in range(_MAX_ATTEMPTS):
        listed = _entries_of_tag(repository.find_manifest(tag), list_field)
        wanted = list(listed or ())
        if remove is not None:
            wanted = [entry for entry in wanted if not _has_annotations(entry, remove)]
        if add is not None and add not in wanted:
            wanted.append(add)
        if wanted == listed:
            return

        document = write(wanted)
        if len(document.data) > MAX_MANIFEST_BYTES:
            document = write([add] if add else [])
        repository.push_manifest(tag, document)

    raise ImageError(
        "image.unreachable",
        f"{repository} does not keep the updated tag {tag}, possibly because another program overwrites it",
    )


def _entries_of_tag(manifest: FetchedManifest | None, list_field: str) -> list[dict[str, Any]] | None:
    """Return the entries that are stored under a tag, or None if the list is malformed.

    A malformed list is not treated as empty, because other tools may still be able to read its entries.
    """
    if manifest is None:
        return []

    try:
        entries = objects_in(manifest.read(), list_field)
        _json({list_field: entries})  # This rejects numbers such as 1e999, which cannot be written back.
        for entry in entries:
            digest_in(entry)  # This rejects an entry without a valid digest.
    except (ImageError, ValueError):
        return None
    return entries


def _descriptor(digest: str, media_type: str, size: int) -> dict[str, Any]:
    return {"mediaType": media_type, "digest": digest, "size": size}


def _push_blob(repository: Repository, data: bytes, media_type: str) -> dict[str, Any]:
    digest = repository.push_blob(data)
    return _descriptor(digest, media_type, len(data))


def _document(media_type: str, **fields: Any) -> FetchedManifest:
    whole = {"schemaVersion": 2, "mediaType": media_type, **fields}
    return FetchedManifest(data=_json(whole), media_type=media_type)


def _json(fields: Mapping[str, Any]) -> bytes:
    return json.dumps(fields, separators=(",", ":"), sort_keys=True, allow_nan=False).encode()


def add_signature(
    repository: Repository, image: str, kind: str, payload: bytes, annotations: Mapping[str, str]
) -> None:
    """Store a signature where cosign 2 and podman look for it: in a layer under ``sha256-HEX.sig``."""
    layer = _push_blob(repository, payload, kind)
    layer["annotations"] = dict(annotations)
    _update_tag(repository, f"{_tag(image)}.sig", "layers", partial(_signed_manifest, repository), add=layer)


def remove_signatures(repository: Repository, image: str, annotations: Mapping[str, str]) -> None:
    """Remove the signatures that ``add_signature`` stored with these annotations."""
    write = partial(_signed_manifest, repository)
    _update_tag(repository, f"{_tag(image)}.sig", "layers", write, remove=annotations)


def _signed_manifest(repository: Repository, layers: list[dict[str, Any]]) -> FetchedManifest:
    files = {"type": "layers", "diff_ids": [digest_in(layer) for layer in layers]}
    config = _json({"architecture": "", "os": "", "config": {}, "rootfs": files})
    config_descriptor = _push_blob(repository, config, CONFIG)
    return _document(MANIFEST, config=config_descriptor, layers=layers)
