# SPDX-License-Identifier: Apache-2.0
"""Files that a registry keeps beside an image (OCI 1.1 referrers).

A registry without a list of referrers gets an index under a tag, which each writer reads, changes, writes and
reads back.  Two writers at once would lose entries, so the caller must be the only writer.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final

from quorumseal.artifacts.image_errors import ImageError
from quorumseal.artifacts.image_parser import (
    CONFIG,
    INDEX,
    MANIFEST,
    MAX_MANIFEST_BYTES,
    digest_in,
    objects_in,
)
from quorumseal_addons.images.registry import FetchedManifest, Repository

_EMPTY: Final = "application/vnd.oci.empty.v1+json"
_NOTHING: Final = b"{}"
MAX_ATTACHMENTS: Final = 200
_TRIES: Final = 5


def push_attachment(
    repository: Repository,
    image: str,
    kind: str,
    data: bytes,
    *,
    annotations: Mapping[str, str] | None = None,
) -> None:
    """Attach bytes to an image.  The manifest contains no time, so attaching them again changes nothing."""
    subject = repository.fetch_manifest(image)
    document = _document(
        MANIFEST,
        artifactType=kind,
        config=_push_blob(repository, _NOTHING, _EMPTY),
        layers=[_push_blob(repository, data, kind)],
        subject=_descriptor(subject.digest, subject.media_type, len(subject.data)),
        annotations=dict(annotations or {}),
    )
    put = repository.push_manifest(document.digest, document)
    if "oci-subject" not in put.headers and repository.referrers(image, kind) is None:
        entry = _descriptor(document.digest, MANIFEST, len(document.data))
        entry |= {"artifactType": kind, "annotations": dict(annotations or {})}
        _change_tag(repository, _tag(image), "manifests", _index, add=entry)
    listed = any(each.get("digest") == document.digest for each in _fetch_list(repository, image, kind))
    if not listed or _fetch_attachment(repository, document.digest, kind) != data:
        raise ImageError("image.unreachable", f"{repository} does not show what was attached to {image}")


def fetch_attachments(repository: Repository, image: str, kind: str) -> Iterator[bytes]:
    """Yield all attachments of one kind, unverified.

    Each person who may push there can attach anything.  So a malformed attachment is refused only after all
    others were yielded: it hides none of them.
    """
    listed, error = _fetch_list(repository, image, kind), None
    for each in listed[:MAX_ATTACHMENTS]:
        try:
            data = _fetch_attachment(repository, digest_in(each), kind)
        except ImageError as reason:
            error = error or reason
        else:
            if data is not None:
                yield data
    if len(listed) > MAX_ATTACHMENTS:
        raise ImageError(
            "image.malformed",
            f"{repository} lists {len(listed)} attachments of {image}: only {MAX_ATTACHMENTS} were read",
        )
    if error is not None:
        raise error


def _fetch_list(repository: Repository, image: str, kind: str) -> list[dict[str, Any]]:
    found = repository.referrers(image, kind)
    if found is None:
        index = repository.find_manifest(_tag(image))
        found = [] if index is None else objects_in(index.read(), "manifests")
    return [each for each in found if each.get("artifactType") == kind]


def _fetch_attachment(repository: Repository, digest: str, kind: str) -> bytes | None:
    """Return the bytes that a manifest attaches, or None if its kind is not the one in the list."""
    manifest = repository.fetch_manifest(digest).read()
    layers = objects_in(manifest, "layers")
    if manifest.get("artifactType") != kind or len(layers) != 1:
        return None
    return repository.fetch_blob(digest_in(layers[0]))


def _tag(image: str) -> str:
    return image.replace(":", "-")


def remove_attachments(repository: Repository, image: str, kind: str, annotations: Mapping[str, str]) -> None:
    """Remove the attachments of one kind that have these annotations."""
    found = repository.referrers(image, kind)
    if found is None:
        _change_tag(repository, _tag(image), "manifests", _index, remove=annotations)
        return
    for each in found:
        if _has(each if "annotations" in each else _read_manifest(repository, each), annotations):
            repository.delete_manifest(digest_in(each))


def _has(said: Mapping[str, Any], annotations: Mapping[str, str]) -> bool:
    """Whether an entry or a manifest has these annotations."""
    own = said.get("annotations")
    return isinstance(own, dict) and annotations.items() <= own.items()


def _read_manifest(repository: Repository, entry: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the manifest of an entry; an empty one if it is gone or malformed, and so none of ours."""
    manifest = repository.find_manifest(digest_in(entry))
    with suppress(ImageError):
        return manifest.read() if manifest else {}
    return {}


def _index(listed: list[dict[str, Any]]) -> FetchedManifest:
    return _document(INDEX, manifests=listed)


def _change_tag(
    repository: Repository,
    tag: str,
    lists: str,
    write: Callable[[list[dict[str, Any]]], FetchedManifest],
    *,
    add: dict[str, Any] | None = None,
    remove: Mapping[str, str] | None = None,
) -> None:
    """Add an entry to the list under a tag, or remove those with some annotations; repeat until it is so.

    Each person who may push there can put anything under the tag.  A malformed or full list is replaced, or
    it would block every later signature.
    """
    for _ in range(_TRIES):
        listed = _entries_of_tag(repository.find_manifest(tag), lists)
        wanted = [each for each in listed or () if remove is None or not _has(each, remove)]
        wanted += [add] if add is not None and add not in wanted else []
        if wanted == listed:
            return
        document = write(wanted)
        if len(document.data) > MAX_MANIFEST_BYTES:
            document = write([add] if add else [])
        repository.push_manifest(tag, document)
    raise ImageError("image.unreachable", f"{repository} forgets what is put under {tag}: who else writes?")


def _entries_of_tag(found: FetchedManifest | None, lists: str) -> list[dict[str, Any]] | None:
    """Return the entries of a tag's list, or None if it is malformed: other tools may still read it."""
    with suppress(ImageError, ValueError):
        listed = [] if found is None else objects_in(found.read(), lists)
        _json({lists: listed})  # 1e999 would be written back as Infinity, which is no JSON
        return listed if all(map(digest_in, listed)) else None
    return None


def _descriptor(digest: str, media_type: str, size: int) -> dict[str, Any]:
    return {"mediaType": media_type, "digest": digest, "size": size}


def _push_blob(repository: Repository, data: bytes, media_type: str) -> dict[str, Any]:
    return _descriptor(repository.push_blob(data), media_type, len(data))


def _document(media_type: str, **said: Any) -> FetchedManifest:
    whole = {"schemaVersion": 2, "mediaType": media_type, **said}
    return FetchedManifest(data=_json(whole), media_type=media_type)


def _json(said: Mapping[str, Any]) -> bytes:
    return json.dumps(said, separators=(",", ":"), sort_keys=True, allow_nan=False).encode()


def add_signature(
    repository: Repository,
    image: str,
    kind: str,
    payload: bytes,
    annotations: Mapping[str, str],
    *,
    suffix: str = "sig",
) -> None:
    """Push a signature to where cosign 2 and podman look: a layer under a tag made from the digest.

    The tag of attestations has the suffix ``att``.
    """
    layer = {**_push_blob(repository, payload, kind), "annotations": dict(annotations)}
    _change_tag(
        repository, f"{_tag(image)}.{suffix}", "layers", partial(_signed_manifest, repository), add=layer
    )


def remove_signatures(repository: Repository, image: str, annotations: Mapping[str, str]) -> None:
    """Remove what ``add_signature`` pushed with these annotations."""
    for suffix in ("sig", "att"):
        write = partial(_signed_manifest, repository)
        _change_tag(repository, f"{_tag(image)}.{suffix}", "layers", write, remove=annotations)


def _signed_manifest(repository: Repository, layers: list[dict[str, Any]]) -> FetchedManifest:
    files = {"type": "layers", "diff_ids": [digest_in(layer) for layer in layers]}
    config = _json({"architecture": "", "os": "", "config": {}, "rootfs": files})
    return _document(MANIFEST, config=_push_blob(repository, config, CONFIG), layers=layers)
