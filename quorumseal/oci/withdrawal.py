# SPDX-License-Identifier: Apache-2.0
"""Removes a release's proofs from an image, so that a revoked image does not stay signed.

Everything that a publisher attaches has a marker, which is an annotation that names the release. There is one
rule: remove everything that has the marker, then search again, and fail unless nothing is found. A search
that cannot be completed is a failure too.

The search covers both tagged lists, referrers of every type, and every manifest in the publisher's own
record. It is complete if the referrers API returns a list. A complete record can take the place of that list
only in a registry that never had the API, because Harbor lists each manifest that ever had the ``.sig`` tag
as a referrer, whoever wrote it, and counts it as a signature until it is deleted.

Harbor deletes an index's entries and a manifest's referrers along with it, and someone with push access can
put other releases' content among them. A withdrawal therefore deletes only manifests that have neither.

Someone with push access can attach a copy of a signature without the marker, or store one in a manifest that
nothing lists. No withdrawal can prevent that.
"""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from quorumseal.errors import UserFacingError
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.errors import ImageError
from quorumseal.oci.manifests import MANIFESTS, digest_in
from quorumseal.oci.referrers import annotations_of
from quorumseal.oci.registry import FetchedManifest, Repository
from quorumseal.oci.tagged_lists import Entry, FallbackIndex, SignatureList, TaggedList, descriptor_of

type Marker = Mapping[str, str]


def remove_marked(repository: Repository, image: str, marker: Marker, record: AttachmentRecord) -> None:
    """Remove an image's attachments and signatures that have the marker, and confirm that none remains."""
    signatures = SignatureList(repository, image, record)
    fallback = FallbackIndex(repository, image)

    # 1. Attempt every removal, so that one refusal does not leave the other proofs in place.
    failures = list[UserFacingError]()
    with _collecting(failures):
        _remove_entries(signatures, marker, record)
    with _collecting(failures):
        _remove_entries(fallback, marker, record)
    marked, _ = _search(repository, image, marker, record)
    for entry in marked:
        with _collecting(failures):
            _check_not_shared(signatures, digest_in(entry), marker)
            _delete_alone(repository, digest_in(entry), entry.get("mediaType"), record)

    # 2. Only what the registry returns now decides the result.
    remaining = [tagged.tag for tagged in (signatures, fallback) if _contains_marker(tagged.find(), marker)]
    marked, search_failures = _search(repository, image, marker, record)
    remaining += [digest_in(entry) for entry in marked]

    if search_failures:
        raise search_failures[0]
    if remaining and failures:
        raise failures[0]
    if remaining:
        reason = f"{repository} still has the release's proof {remaining[0]}"
        raise ImageError("image.not_deleted", reason, "Delete it with the registry's own tools.")


def _search(
    repository: Repository, image: str, marker: Marker, record: AttachmentRecord
) -> tuple[list[Entry], list[UserFacingError]]:
    """Return the listed or recorded manifests with the marker, and the reasons why there may be more."""
    marked = list[Entry]()
    failures = list[UserFacingError]()

    referrers = _list_referrers(repository, image, record)
    listed = set[str]()
    for referrer in referrers or ():
        with _collecting(failures):
            listed.add(digest_in(referrer))
            if _is_marked_referrer(repository, referrer, marker):
                marked.append(referrer)

    recorded = set[str]()
    with _collecting(failures):
        recorded = record.manifests_of(image)
        if referrers is None and not record.is_complete():
            raise _unchecked_error(
                f"{repository} did not list the attachments, and this computer has no complete record "
                "of them, so some may remain"
            )

    for digest in sorted(recorded - listed):
        with _collecting(failures):
            manifest = repository.find_served_manifest(digest)
            if referrers is None and manifest is None and not repository.lacks_manifest(digest):
                raise _unchecked_error(f"{repository} did not say whether {digest} is gone")
            if manifest and _contains_marker(manifest, marker):
                marked.append(descriptor_of(manifest.data, manifest.media_type))
    return marked, failures


def _list_referrers(repository: Repository, digest: str, record: AttachmentRecord) -> list[Entry] | None:
    """Return what the referrers API lists, or None if the registry is not known to have that API."""
    referrers = repository.referrers(digest)
    if referrers is None and record.expects_referrers_api():
        raise _unchecked_error(f"{repository} no longer lists attachments, so some may remain")
    return referrers


def _unchecked_error(cause: str) -> ImageError:
    reason = f"The withdrawal could not be checked. {cause}"
    next_step = "Ask the registry's operator to check its referrers API, or to delete any attachments."
    return ImageError("image.unreachable", reason, next_step)


def _remove_entries(tagged: TaggedList, marker: Marker, record: AttachmentRecord) -> None:
    """Remove the marked entries from a tagged list."""
    manifest = tagged.find()
    if manifest is None or not _contains_marker(manifest, marker):
        return

    entries = tagged.entries_in(manifest)
    kept = [entry for entry in entries if not _has_marker(entry, marker)]
    if not kept:
        # An empty list is the last resort, because Harbor's retention rules count it as an image.
        with suppress(ImageError):
            _delete_alone(tagged.repository, manifest.digest, manifest.media_type, record)
        if tagged.find() is None:
            return

    tagged.replace(manifest, tagged.build(kept))


def _delete_alone(repository: Repository, digest: str, media_type: object, record: AttachmentRecord) -> None:
    """Delete a manifest, unless the registry could delete other content along with it."""
    if media_type not in MANIFESTS or _list_referrers(repository, digest, record):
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
    except ValueError, RecursionError:
        reason = f"The manifest {manifest.digest} is unreadable, and may contain the release's proofs"
        raise ImageError("image.malformed", reason, "Delete it with the registry's own tools.") from None
    return all(field in fields for field in marker.items())


@contextmanager
def _collecting(failures: list[UserFacingError]) -> Iterator[None]:
    try:
        yield
    except UserFacingError as failure:
        failures.append(failure)
