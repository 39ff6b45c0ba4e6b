# SPDX-License-Identifier: Apache-2.0
"""Tests for removing a release's proofs from an imitation of Harbor that serves only signed images."""

import json

import pytest

from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.manifests import INDEX, MANIFEST
from quorumseal.oci.referrers import add_signature, fetch_attachments, push_attachment
from quorumseal.oci.registry import FetchedManifest
from quorumseal.oci.tagged_lists import FallbackIndex, build_manifest, descriptor_of
from quorumseal.oci.withdrawal import remove_marked
from tests.harness.database_org import refuses
from tests.oci.fake_registry import SIMPLE_SIGNING, FakeRegistry, Reply, refusal
from tests.oci.small_image import small_image

IMAGE = small_image().digest
TAG = IMAGE.replace(":", "-") + ".sig"
OURS = {"release": "1.0"}
THEIRS = {"signature": "by someone else"}


@pytest.fixture
def harbor(registry: FakeRegistry) -> FakeRegistry:
    registry.is_harbor = True
    registry.signed_only = "widget"
    small_image().place(registry, "1.0")
    return registry


def sign(harbor: FakeRegistry, annotations: dict[str, str]) -> str:
    """Add a signature, and return the digest of the new signature list."""
    add_signature(harbor.repository(), IMAGE, SIMPLE_SIGNING, b"payload", annotations)
    return harbor.manifests["widget", TAG].digest


def signers(harbor: FakeRegistry) -> list[dict[str, str]]:
    """Return the annotations of the signatures in all lists, whether or not they still have the tag."""
    manifests = [json.loads(harbor.manifests[place].data) for place in harbor.signatures]
    return [layer["annotations"] for manifest in manifests for layer in manifest["layers"]]


@pytest.mark.slow
def test_a_withdrawal_leaves_neither_a_former_signature_list_nor_an_empty_one(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    before = dict(harbor.manifests)
    sign(harbor, OURS)
    sign(harbor, OURS | {"signature": "by a new key"})
    push_attachment(harbor.repository(), IMAGE, "any/kind", b"ours", annotations=OURS)

    remove_marked(harbor.repository(), IMAGE, OURS, record)

    assert harbor.manifests == before


@pytest.mark.slow
@pytest.mark.parametrize("other", [THEIRS, {"release": "1.0.1"}])
def test_other_signatures_and_attachments_survive(
    harbor: FakeRegistry, other: dict[str, str], record: AttachmentRecord
) -> None:
    sign(harbor, OURS)
    sign(harbor, other)
    push_attachment(harbor.repository(), IMAGE, "any/kind", b"theirs", annotations=other)

    remove_marked(harbor.repository(), IMAGE, OURS, record)

    assert signers(harbor) == [other]
    assert list(fetch_attachments(harbor.repository(), IMAGE, "any/kind")) == [b"theirs"]


@pytest.mark.slow
def test_an_ambiguous_list_neither_hides_our_signature_nor_loses_another(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    sign(harbor, OURS)
    sign(harbor, THEIRS)
    data = harbor.manifests["widget", TAG].data.replace(b"release", rb"r\u0065lease")
    ambiguous = FetchedManifest(data=b'{"layers":[],' + data[1:], media_type=MANIFEST)
    harbor.repository().push_manifest(TAG, ambiguous)

    remove_marked(harbor.repository(), IMAGE, OURS, record)

    assert signers(harbor) == [THEIRS]


def test_a_shared_list_that_cannot_be_rewritten_is_not_deleted(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    sign(harbor, OURS)
    sign(harbor, THEIRS)
    harbor.lies[f"PUT /v2/widget/manifests/{TAG}"] = Reply(503)

    with refuses("image.unreachable"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)
    assert signers(harbor) == [OURS, THEIRS]


def test_the_only_copy_of_another_signature_is_neither_deleted_nor_tagged(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    sign(harbor, OURS)
    sign(harbor, THEIRS)
    del harbor.manifests["widget", TAG]

    with refuses("image.not_deleted", match="other signatures"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)
    assert signers(harbor) == [OURS, THEIRS]
    assert TAG not in harbor.tags()


@pytest.mark.parametrize(
    ("method", "status", "code"),
    [
        ("DELETE", 202, "image.not_deleted"),
        ("GET", 503, "image.unreachable"),
        ("GET", 412, "image.unreachable"),
    ],
)
def test_a_former_list_that_stays_or_is_unreadable_fails_the_withdrawal(
    harbor: FakeRegistry, method: str, status: int, code: str, record: AttachmentRecord
) -> None:
    former = sign(harbor, OURS)
    sign(harbor, OURS | {"signature": "by a new key"})
    harbor.lies[f"{method} /v2/widget/manifests/{former}"] = Reply(status)

    with refuses(code):
        remove_marked(harbor.repository(), IMAGE, OURS, record)
    assert signers(harbor) == [OURS]


@pytest.mark.parametrize("link", ['<gone>; rel="next"', '<a>; rel="prev" , <gone>; type="b"; rel=next'])
def test_a_truncated_referrers_list_fails_the_withdrawal(
    harbor: FakeRegistry, link: str, record: AttachmentRecord
) -> None:
    first_page = Reply(body=b'{"manifests": []}', headers={"Content-Type": INDEX, "Link": link})
    harbor.lies[f"GET /v2/widget/referrers/{IMAGE}"] = first_page

    with refuses("image.unreachable", match="only some referrers"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)


def place_fallback_index(registry: FakeRegistry) -> None:
    registry.manifests["widget", TAG.removesuffix(".sig")] = build_manifest(INDEX, manifests=[])


def place_other_release(registry: FakeRegistry) -> FetchedManifest:
    """Store an untagged image that imitates our marker, and that no withdrawal may delete."""
    other = small_image("2.0", manifest={"annotations": OURS}).manifests[0]
    registry.manifests["widget", other.digest] = other
    return other


@pytest.mark.parametrize("attached_to", ["image", "signature"])
def test_an_attached_index_cannot_get_another_release_deleted(
    harbor: FakeRegistry, attached_to: str, record: AttachmentRecord
) -> None:
    subjects = {"image": IMAGE, "signature": sign(harbor, OURS)}
    other = place_other_release(harbor)
    entries = [descriptor_of(other.data, MANIFEST)]
    trap = build_manifest(
        INDEX, manifests=entries, subject={"digest": subjects[attached_to]}, annotations=OURS
    )
    harbor.repository().push_manifest(trap.digest, trap)

    with refuses("image.not_deleted", match="other content"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)
    assert ("widget", other.digest) in harbor.manifests


def push_forged_index(harbor: FakeRegistry, tag: str, other: FetchedManifest) -> FetchedManifest:
    """Tag an index whose only entry claims that another release has our marker."""
    harbor.signed_only = ""
    trap = build_manifest(INDEX, manifests=[descriptor_of(other.data, MANIFEST) | {"annotations": OURS}])
    harbor.repository().push_manifest(tag, trap)
    return trap


def test_a_fallback_index_is_overwritten_and_its_forged_entry_survives(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    tag = TAG.removesuffix(".sig")
    other = place_other_release(harbor)
    trap = push_forged_index(harbor, tag, other)

    remove_marked(harbor.repository(), IMAGE, OURS, record)

    assert harbor.manifests["widget", tag] != trap
    assert ("widget", other.digest) in harbor.manifests


def test_an_index_that_had_the_signature_tag_is_reported_and_its_forged_entry_survives(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    other = place_other_release(harbor)
    trap = push_forged_index(harbor, TAG, other)

    with refuses("image.not_deleted", match="other content"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)
    assert harbor.manifests["widget", TAG] != trap
    assert ("widget", other.digest) in harbor.manifests


@pytest.mark.parametrize("signed_only", ["widget", ""])
@pytest.mark.parametrize("reply", [Reply(404), Reply(400), Reply(200, b"<html>")])
def test_a_broken_referrers_api_fails_the_withdrawal_despite_an_old_fallback_index(
    harbor: FakeRegistry, reply: Reply, signed_only: str, record: AttachmentRecord
) -> None:
    harbor.signed_only = signed_only
    place_fallback_index(harbor)
    sign(harbor, OURS)
    push_attachment(harbor.repository(), IMAGE, "any/kind", b"ours", annotations=OURS)
    harbor.lies[f"GET /v2/widget/referrers/{IMAGE}"] = reply

    with refuses("image.unreachable", match="some may remain"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)


@pytest.mark.parametrize("missing", ["header", "image"])
def test_a_broken_referrers_api_cannot_pass_for_a_missing_one(
    registry: FakeRegistry, missing: str, record: AttachmentRecord
) -> None:
    small_image().place(registry, "1.0")
    repository = registry.repository()
    push_attachment(repository, IMAGE, "any/kind", b"ours", annotations=OURS)
    place_fallback_index(registry)
    registry.lies[f"GET /v2/widget/referrers/{IMAGE}"] = Reply(404)
    if missing == "image":
        repository.delete_manifest(IMAGE)
    else:
        registry.lists_referrers = False  # This also drops the OCI-Subject header.

    with refuses("image.unreachable", match="could not be checked"):
        remove_marked(repository, IMAGE, OURS, record)

    registry.lists_referrers = True
    registry.lies.clear()
    assert list(fetch_attachments(repository, IMAGE, "any/kind")) == [b"ours"]
    remove_marked(repository, IMAGE, OURS, record)
    assert repository.referrers(IMAGE) == []


def test_a_platform_needs_no_fallback_index_of_its_own(
    registry: FakeRegistry, record: AttachmentRecord
) -> None:
    record.begin()
    registry.lists_referrers = False
    platform = place_other_release(registry).digest
    before = dict(registry.manifests)
    add_signature(registry.repository(), platform, SIMPLE_SIGNING, b"payload", OURS, record=record)

    remove_marked(registry.repository(), platform, OURS, record)

    assert registry.manifests == before


def test_a_bare_404_does_not_show_that_an_image_was_never_delivered(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    harbor.signed_only = ""
    place_fallback_index(harbor)
    for kind in ("referrers", "manifests"):
        harbor.lies[f"GET /v2/widget/{kind}/{IMAGE}"] = Reply(404)

    with refuses("image.unreachable", match="some may remain"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)


@pytest.mark.parametrize("is_copied", [False, True])
def test_an_unfinished_delivery_cannot_be_checked_without_the_api_or_a_record(
    registry: FakeRegistry, is_copied: bool, record: AttachmentRecord
) -> None:
    registry.lists_referrers = False
    if is_copied:
        small_image().place(registry, "1.0")
    before = dict(registry.manifests)

    with refuses("image.unreachable", match="could not be checked"):
        remove_marked(registry.repository(), IMAGE, OURS, record)
    assert registry.manifests == before


@pytest.mark.parametrize(
    ("method", "reply", "code"),
    [
        ("DELETE", Reply(405), "image.not_deleted"),
        ("DELETE", Reply(202), "image.not_deleted"),
        ("GET", Reply(404), "image.unreachable"),
        ("GET", refusal("PROJECTPOLICYVIOLATION", "Not signed."), "image.unreachable"),
    ],
)
def test_a_withdrawal_fails_until_the_registry_says_that_a_recorded_attachment_is_gone(
    registry: FakeRegistry, record: AttachmentRecord, method: str, reply: Reply, code: str
) -> None:
    registry.lists_referrers = False
    small_image().place(registry, "1.0")
    repository = registry.repository()
    record.begin()
    push_attachment(repository, IMAGE, "any/kind", b"ours", annotations=OURS, record=record)
    [digest] = record.manifests_of(IMAGE)
    registry.lies[f"{method} /v2/widget/manifests/{digest}"] = reply

    with refuses(code):
        remove_marked(repository, IMAGE, OURS, record)
    assert FallbackIndex(repository, IMAGE).find() == build_manifest(INDEX, manifests=[])

    registry.lies.clear()
    remove_marked(repository, IMAGE, OURS, record)
    assert ("widget", digest) not in registry.manifests


@pytest.mark.slow
def test_former_signature_lists_are_deleted_while_the_api_is_broken(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    record.begin()
    for annotations in (OURS, OURS | {"signature": "by a new key"}):
        add_signature(harbor.repository(), IMAGE, SIMPLE_SIGNING, b"payload", annotations, record=record)
    sign(harbor, THEIRS)
    harbor.lists_referrers = False

    remove_marked(harbor.repository(), IMAGE, OURS, record)

    assert signers(harbor) == [THEIRS]


@pytest.mark.parametrize("value", [b"1e999", b"[" * 100 + b"]" * 100], ids=["overflowing", "deeply nested"])
def test_a_former_list_without_a_well_formed_entry_is_deleted_while_the_api_is_broken(
    harbor: FakeRegistry, record: AttachmentRecord, value: bytes
) -> None:
    record.begin()
    harbor.lists_referrers = False
    repository = harbor.repository()
    add_signature(repository, IMAGE, SIMPLE_SIGNING, b"payload", OURS, record=record)
    data = harbor.manifests["widget", TAG].data.replace(b'"layers":[{', b'"layers":[{"more":' + value + b",")
    repository.push_manifest(TAG, FetchedManifest(data=data, media_type=MANIFEST))
    add_signature(repository, IMAGE, SIMPLE_SIGNING, b"payload", OURS, record=record)

    remove_marked(repository, IMAGE, OURS, record)

    assert signers(harbor) == []


def test_nothing_is_deleted_during_an_outage_of_the_api(
    harbor: FakeRegistry, record: AttachmentRecord
) -> None:
    """Only the API shows what Harbor would delete along with a manifest."""
    record.begin()
    record.expect_referrers_api()
    add_signature(harbor.repository(), IMAGE, SIMPLE_SIGNING, b"payload", OURS, record=record)
    push_attachment(harbor.repository(), IMAGE, "any/kind", b"ours", annotations=OURS, record=record)
    before = set(harbor.manifests)
    harbor.lists_referrers = False

    with refuses("image.unreachable", match="no longer lists"):
        remove_marked(harbor.repository(), IMAGE, OURS, record)
    assert before <= set(harbor.manifests)
