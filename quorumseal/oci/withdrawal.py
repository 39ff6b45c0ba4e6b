# SPDX-License-Identifier: Apache-2.0
"""Removes a release's proofs from an image, so that a revoked image does not stay signed.

Everything that a publisher attaches has a marker, which is an annotation that names the release. There is one
rule: remove everything that has the marker, then search again, and fail unless nothing is found. A search
that cannot be completed is a failure too.

The search covers both tagged lists, and referrers of every type. Harbor lists each manifest that ever had the
``.sig`` tag as a referrer, and counts it as a signature until it is deleted by digest.

Harbor deletes an index's entries and a manifest's referrers along with it, and someone with push access can
put other releases' content among them. A withdrawal therefore deletes only manifests that have neither.

Someone with push access can attach a copy of a signature without the marker. No withdrawal can prevent that.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, TypeAlias

from quorumseal.oci.errors import ImageError
from quorumseal.oci.image_parser import MANIFESTS, digest_in
from quorumseal.oci.referrers import annotations_of, require_referrers
from quorumseal.oci.registry import FetchedManifest, Repository
from quorumseal.oci.tagged_lists import Entry, FallbackIndex, SignatureList, TaggedList

Marker: TypeAlias = Mapping[str, str]


def remove_marked(repository: Repository, image: str, marker: Marker, *, related: Sequence[str] = ()) -> None:
    """Remove an image's attachments and signatures that have the marker, and confirm that none remains.

    Args:
        related: The digests of the same release's images and their platforms.
    """
    signatures = SignatureList(repository, image)
    fallback = FallbackIndex(repository, image)

    # 1. Attempt every removal, so that one refusal does not leave the other proofs in place.
    failures = list[ImageError]()
    with _collecting(failures):
        _remove_entries(signatures, marker)
    with _collecting(failures):
        unlisted = _remove_entries(fallback, marker)
        _delete_unlisted(repository, image, unlisted, marker)
    for referrer in repository.referrers(image) or ():
        with _collecting(failures):
            if _is_marked_referrer(repository, referrer, marker):
                _check_not_shared(signatures, digest_in(referrer), marker)
                _delete_alone(repository, digest_in(referrer), referrer.get("mediaType"))

    # 2. Only what the registry returns now decides the result.
    remaining = [tagged.tag for tagged in (signatures, fallback) if _contains_marker(tagged.find(), marker)]
    for referrer in require_referrers(repository, image, related):
        if _is_marked_referrer(repository, referrer, marker):
            remaining.append(digest_in(referrer))

    if remaining and failures:
        raise failures[0]
    if remaining:
        reason = f"{repository} still has the release's proof {remaining[0]}"
        raise ImageError("image.not_deleted", reason, "Delete it with the registry's own tools.")


def _remove_entries(tagged: TaggedList, marker: Marker) -> list[Entry]:
    """Remove the marked entries from a tagged list, and return them."""
    manifest = tagged.find()
    if manifest is None or not _contains_marker(manifest, marker):
        return []

    entries = tagged.entries_in(manifest)
    removed = [entry for entry in entries if _has_marker(entry, marker)]
    kept = [entry for entry in entries if not _has_marker(entry, marker)]
    if not kept:
        # An empty list is the last resort, because Harbor's retention rules count it as an image.
        with suppress(ImageError):
            _delete_alone(tagged.repository, manifest.digest, manifest.media_type)
        if tagged.find() is None:
            return removed

    tagged.repository.push_manifest(tagged.tag, tagged.build(kept))
    return removed


def _delete_unlisted(repository: Repository, image: str, entries: list[Entry], marker: Marker) -> None:
    """Try to delete attachments, which a registry would list again if it gained the referrers API."""
    for entry in entries:
        with suppress(ImageError):
            # A forged entry can name any manifest, so only the manifest itself says whose it is.
            manifest = repository.fetch_manifest(digest_in(entry))
            fields = manifest.read()
            if _has_marker(fields, marker) and digest_in(fields.get("subject")) == image:
                _delete_alone(repository, manifest.digest, manifest.media_type)


def _delete_alone(repository: Repository, digest: str, media_type: object) -> None:
    """Delete a manifest, unless the registry could delete other content along with it."""
    if media_type not in MANIFESTS or repository.referrers(digest):
        reason = f"{repository}@{digest} was kept, because deleting it could also delete other content"
        next_step = "Check what it lists and what is attached to it before you delete it in the registry."
        raise ImageError("image.not_deleted", reason, next_step)

    repository.delete_manifest(digest)


def _check_not_shared(signatures: SignatureList, digest: str, marker: Marker) -> None:
    """Refuse to delete the current signature list, or the only copy of someone else's signature.

    Moving such a signature to the current list is no solution, because its owner may have withdrawn it.
    """
    current = signatures.find()
    preserved = signatures.entries_in(current)
    is_shared = current is not None and current.digest == digest

    for layer in signatures.entries_in(signatures.repository.find_served_manifest(digest)):
        annotations = annotations_of(layer)  # A signature is stored in its layer's annotations.
        if annotations and marker.keys().isdisjoint(annotations) and layer not in preserved:
            is_shared = True

    if is_shared:
        reason = f"{signatures.repository}@{digest} was kept, because it may also hold other signatures"
        raise ImageError(
            "image.not_deleted", reason, "Check it, and delete it with the registry's own tools."
        )


def _is_marked_referrer(repository: Repository, referrer: Entry, marker: Marker) -> bool:
    if _has_marker(referrer, marker):
        return True
    # Some registries list no annotations, and a former signature list has the marker only in its layers.
    return _contains_marker(repository.find_served_manifest(digest_in(referrer)), marker)


def _has_marker(entry: Entry, marker: Marker) -> bool:
    return marker.items() <= annotations_of(entry).items()


def _contains_marker(manifest: FetchedManifest | None, marker: Marker) -> bool:
    """Return whether the marker is anywhere in a manifest, even in one that only other tools accept."""
    if manifest is None:
        return False

    fields = list[tuple[str, Any]]()
    try:
        json.loads(manifest.data, object_pairs_hook=fields.extend)
    except (ValueError, RecursionError):
        reason = f"The manifest {manifest.digest} is unreadable, and may contain the release's proofs"
        raise ImageError("image.malformed", reason, "Delete it with the registry's own tools.") from None
    return all(field in fields for field in marker.items())


@contextmanager
def _collecting(failures: list[ImageError]) -> Iterator[None]:
    try:
        yield
    except ImageError as failure:
        failures.append(failure)
