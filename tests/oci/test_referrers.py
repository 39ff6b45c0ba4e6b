# SPDX-License-Identifier: Apache-2.0
"""Tests for image attachments, in registries with and without the referrers API."""

import json
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import quote

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.oci import referrers
from quorumseal.oci import registry as registries
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.manifests import INDEX, MANIFEST, MAX_MANIFEST_BYTES
from quorumseal.oci.referrers import (
    add_signature,
    fetch_attachments,
    push_attachment,
)
from quorumseal.oci.registry import FetchedManifest
from quorumseal.oci.tagged_lists import build_manifest
from quorumseal.oci.withdrawal import remove_marked
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.database_org import refuses
from tests.oci.fake_registry import FakeRegistry, Reply, small_registry
from tests.oci.small_image import small_image

KIND = "application/vnd.test+json"
IMAGE = small_image().digest
TAG = IMAGE.replace(":", "-")
LIST = f"GET /v2/widget/referrers/{IMAGE}"


@pytest.fixture(params=[True, False], ids=["with a list", "without one"])
def registry(request: pytest.FixtureRequest) -> Iterator[FakeRegistry]:
    with small_registry() as registry:
        registry.lists_referrers = request.param
        small_image().place(registry, "1.0")
        yield registry


@pytest.mark.slow
def test_attachments_are_fetched_by_image_and_artifact_type(registry: FakeRegistry) -> None:
    repository = registry.repository()
    for data in (b"one", b"two"):
        push_attachment(repository, IMAGE, KIND, data, annotations={"a": "b"})
    push_attachment(repository, IMAGE, "another/kind", b"three")
    assert sorted(fetch_attachments(repository, IMAGE, KIND)) == [b"one", b"two"]
    assert list(fetch_attachments(repository, small_image().manifests[0].digest, KIND)) == []


@pytest.mark.slow
def test_pushing_an_attachment_or_signature_is_idempotent(registry: FakeRegistry) -> None:
    kept = []
    for _ in range(2):
        push_attachment(registry.repository(), IMAGE, KIND, b"one")
        add_signature(registry.repository(), IMAGE, KIND, b"payload", {"signature": "s"})
        kept.append((dict(registry.manifests), dict(registry.blobs)))
    assert kept[0] == kept[1]


def test_adding_a_signature_keeps_the_existing_signatures(registry: FakeRegistry) -> None:
    made = [(b"payload", "s"), (b"payload", "by another key"), (b"another payload", "s")]
    for payload, signature in made:
        add_signature(registry.repository(), IMAGE, KIND, payload, {"signature": signature})
    manifest = registry.repository().fetch_manifest(f"{TAG}.sig").read()
    config = json.loads(registry.repository().fetch_blob(manifest["config"]["digest"]))
    kept = [(layer["digest"], layer["annotations"]["signature"]) for layer in manifest["layers"]]
    assert kept == [(digest_of(payload), signature) for payload, signature in made]
    assert config["rootfs"]["diff_ids"] == [digest for digest, _ in kept]


@pytest.mark.slow
def test_only_attachments_and_signatures_with_matching_annotations_are_removed(
    registry: FakeRegistry, record: AttachmentRecord
) -> None:
    record.begin()
    repository = registry.repository()
    mine = {"of": "one"}
    other = {"of": "another"}
    for data, said in ((b"one", mine), (b"two", other)):
        push_attachment(repository, IMAGE, KIND, data, annotations=said, record=record)
        add_signature(repository, IMAGE, KIND, b"the same", said, record=record)
    for _ in range(2):
        remove_marked(repository, IMAGE, mine, record)
        assert list(fetch_attachments(repository, IMAGE, KIND)) == [b"two"]
        layers = repository.fetch_manifest(f"{TAG}.sig").read()["layers"]
        assert [layer["annotations"] for layer in layers] == [other]


def test_a_malformed_referrers_list_does_not_prevent_removing_an_attachment(
    registry: FakeRegistry, record: AttachmentRecord
) -> None:
    """Other tools may accept a list that Quorumseal rejects, and would still find the attachment in it."""
    record.begin()
    repository = registry.repository()
    push_attachment(repository, IMAGE, KIND, b"one", annotations={"of": "one"}, record=record)
    if registry.lists_referrers:
        said = {"mediaType": MANIFEST, "artifactType": KIND, "subject": {"digest": IMAGE}, "Layers": []}
        document = FetchedManifest(data=json.dumps(said).encode(), media_type=MANIFEST)
        repository.push_manifest(document.digest, document)
    else:
        listed = repository.fetch_manifest(TAG).read()["manifests"]
        index = {"mediaType": INDEX, "manifests": [*listed, {"digest": "sha512:1"}]}
        repository.push_manifest(TAG, FetchedManifest(data=json.dumps(index).encode(), media_type=INDEX))
    remove_marked(repository, IMAGE, {"of": "one"}, record)
    assert b"one" not in [*_readable(fetch_attachments(repository, IMAGE, KIND))]


def _readable(found: Iterator[bytes]) -> Iterator[bytes]:
    with suppress(QuorumsealError):
        yield from found


def test_a_push_fails_if_the_registry_does_not_list_the_attachment_afterward(registry: FakeRegistry) -> None:
    nothing = Reply(body=b'{"manifests": []}', headers={"Content-Type": INDEX})
    place = LIST if registry.lists_referrers else f"GET /v2/widget/manifests/{TAG}"
    registry.lies[place] = nothing
    with refuses("image.unreachable"):
        push_attachment(registry.repository(), IMAGE, KIND, b"one")


def _attached_one(registry: FakeRegistry) -> str:
    """Add a valid attachment, and return the digest of its manifest."""
    push_attachment(registry.repository(), IMAGE, KIND, b"one")
    kept = {manifest.digest: json.loads(manifest.data) for manifest in registry.manifests.values()}
    return next(digest for digest, said in kept.items() if said.get("artifactType") == KIND)


@pytest.mark.slow
def test_attachments_are_read_up_to_the_limit_and_the_excess_is_an_error(
    registry: FakeRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(referrers, "MAX_ATTACHMENTS", 5)
    good = _attached_one(registry)
    entries = [{"digest": digest, "artifactType": KIND} for digest in [good, *[IMAGE] * 1000]]
    place = LIST if registry.lists_referrers else f"GET /v2/widget/manifests/{TAG}"
    registry.lies[place] = Reply(
        body=json.dumps({"manifests": entries}).encode(), headers={"Content-Type": INDEX}
    )
    registry.heard.clear()
    found = fetch_attachments(registry.repository(), IMAGE, KIND)
    assert next(found) == b"one"
    with refuses("image.malformed", match="lists 1001 attachments"):
        list(found)
    assert len(registry.heard) <= 2 * 5


def _junk(registry: FakeRegistry) -> Iterator[str]:
    """Push malformed attachments, as anyone with push access could, and yield their digests."""
    every: tuple[dict[str, object], ...] = (
        {"layers": []},
        {"layers": 1},
        {"layers": [{"digest": "sha256:none"}]},
        {"layers": [{"digest": digest_of(b"a blob that is not there")}]},
        {"layers": [{"digest": registry.repository().push_blob(bytes(MAX_MANIFEST_BYTES + 1))}]},
        {"Layers": []},
        {"layers": [], "manifests": []},
    )
    for said in every:
        manifest = {"mediaType": MANIFEST, "artifactType": KIND, **said}
        document = FetchedManifest(data=json.dumps(manifest).encode(), media_type=MANIFEST)
        registry.repository().push_manifest(document.digest, document)
        yield document.digest
    yield digest_of(b"a manifest that is not there")
    yield "no digest"


@pytest.mark.slow
def test_no_malformed_attachment_hides_a_good_one(registry: FakeRegistry) -> None:
    good = _attached_one(registry)
    entries = [{"digest": digest, "artifactType": KIND} for digest in [*_junk(registry), good]]
    place = LIST if registry.lists_referrers else f"GET /v2/widget/manifests/{TAG}"
    registry.lies[place] = Reply(
        body=json.dumps({"manifests": entries}).encode(), headers={"Content-Type": INDEX}
    )
    found = fetch_attachments(registry.repository(), IMAGE, KIND)
    assert next(found) == b"one"
    with pytest.raises(QuorumsealError):
        next(found)


@pytest.mark.slow
def test_no_long_annotation_of_one_attachment_hides_the_others() -> None:
    """A referrers list repeats every manifest's annotations, which can be as large as a manifest."""
    with small_registry() as registry:
        small_image().place(registry, "1.0")
        good = {"digest": _attached_one(registry), "artifactType": KIND}
        long = {
            **good,
            "digest": small_image().manifests[0].digest,
            "annotations": {"a": "x" * (MAX_MANIFEST_BYTES - 1000)},
        }
        listed = json.dumps({"manifests": [long, long, good]}).encode()
        registry.lies[LIST] = Reply(body=listed, headers={"Content-Type": INDEX})
        assert list(fetch_attachments(registry.repository(), IMAGE, KIND)) == [b"one"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "there",
    [
        {"layers": 1, "manifests": 1},
        {"layers": [{"digest": "none"}]},
        {"manifests": [{"digest": "none"}]},
        {"layers": [{"digest": IMAGE, "annotations": {"a": "x" * (MAX_MANIFEST_BYTES - 500)}}]},
        {"manifests": [{"digest": IMAGE, "annotations": {"a": "x" * (MAX_MANIFEST_BYTES - 500)}}]},
    ],
    ids=["no lists", "a layer without digest", "an entry without digest", "a full layer", "a full entry"],
)
def test_publishing_succeeds_over_malformed_content_at_the_fallback_tags(there: dict[str, object]) -> None:
    with small_registry() as registry:
        registry.lists_referrers = False
        small_image().place(registry, "1.0")
        _publish_over(registry, there)


def _publish_over(registry: FakeRegistry, there: dict[str, object]) -> None:
    for tag, media_type in ((TAG, INDEX), (f"{TAG}.sig", MANIFEST)):
        registry.repository().push_manifest(
            tag, FetchedManifest(data=json.dumps(there).encode(), media_type=media_type)
        )
    push_attachment(registry.repository(), IMAGE, KIND, b"one")
    add_signature(registry.repository(), IMAGE, KIND, b"payload", {"signature": "s"})
    assert list(fetch_attachments(registry.repository(), IMAGE, KIND)) == [b"one"]
    signed = registry.repository().fetch_manifest(f"{TAG}.sig")
    assert signed.read()["layers"][-1]["annotations"] == {"signature": "s"}
    assert len(signed.data) <= MAX_MANIFEST_BYTES


def test_an_overflowing_json_number_does_not_prevent_removing_a_signature(
    registry: FakeRegistry, record: AttachmentRecord
) -> None:
    record.begin()
    push_attachment(registry.repository(), IMAGE, KIND, b"bundle", annotations={"ours": "a"}, record=record)
    layers = [{"digest": IMAGE, "annotations": {"ours": "a"}}, {"digest": IMAGE, "more": 0.5}]
    there = json.dumps({"layers": layers}).replace("0.5", "1e999").encode()
    registry.repository().push_manifest(f"{TAG}.sig", FetchedManifest(data=there, media_type=MANIFEST))
    remove_marked(registry.repository(), IMAGE, {"ours": "a"}, record)
    assert registry.repository().find_manifest(f"{TAG}.sig") is None


def test_a_deeply_nested_entry_is_dropped_when_a_signature_is_removed(
    registry: FakeRegistry, record: AttachmentRecord
) -> None:
    """Near Python's recursion limit, an entry that can be written alone would be too deep for its list."""
    record.begin()
    ours = {"digest": IMAGE, "annotations": {"ours": "a"}}
    theirs = {"digest": IMAGE, "annotations": {"theirs": "b"}}
    nested = {"digest": IMAGE, "more": json.loads("[" * 100 + "]" * 100)}
    planted = build_manifest(MANIFEST, layers=[ours, theirs, nested])
    registry.repository().push_manifest(f"{TAG}.sig", planted)

    remove_marked(registry.repository(), IMAGE, {"ours": "a"}, record)
    assert registry.repository().fetch_manifest(f"{TAG}.sig").read()["layers"] == [theirs]


def test_a_strangers_invalid_text_in_the_fallback_list_does_not_prevent_an_attachment(
    registry: FakeRegistry,
) -> None:
    planted = build_manifest(INDEX, manifests=[{"digest": IMAGE, "annotations": {"a": "\ud800"}}])
    registry.repository().push_manifest(TAG, planted)
    push_attachment(registry.repository(), IMAGE, KIND, b"bundle")
    assert list(fetch_attachments(registry.repository(), IMAGE, KIND)) == [b"bundle"]


@pytest.mark.parametrize("listed", [b"{}", b'{"manifests": [1]}', b'{"manifests": {}}', b"[]"])
def test_a_malformed_referrers_list_is_refused(registry: FakeRegistry, listed: bytes) -> None:
    place = LIST if registry.lists_referrers else f"GET /v2/widget/manifests/{TAG}"
    registry.lies[place] = Reply(body=listed, headers={"Content-Type": INDEX})
    with refuses("image.malformed"):
        list(fetch_attachments(registry.repository(), IMAGE, KIND))


def test_an_attachment_of_another_kind_than_listed_is_skipped(registry: FakeRegistry) -> None:
    entry = {"digest": small_image().manifests[0].digest, "artifactType": KIND}
    place = LIST if registry.lists_referrers else f"GET /v2/widget/manifests/{TAG}"
    listed = json.dumps({"manifests": [entry]}).encode()
    registry.lies[place] = Reply(body=listed, headers={"Content-Type": INDEX})
    assert list(fetch_attachments(registry.repository(), IMAGE, KIND)) == []


def test_a_paginated_referrers_list_is_followed_up_to_its_limits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(registries, "MAX_LIST_BYTES", 1 << 20)
    monkeypatch.setattr(registries, "_MAX_PAGES", 5)
    with small_registry() as registry:
        small_image().place(registry, "1.0")
        push_attachment(registry.repository(), IMAGE, KIND, b"one")
        more = {"Content-Type": INDEX, "Link": '</v2/widget/referrers/next>; rel="next"'}
        registry.lies["GET /v2/widget/referrers/next"] = registry.answer(
            "GET", f"{LIST[4:]}?artifactType={quote(KIND)}", {}, b""
        )
        registry.lies[LIST] = Reply(body=b'{"manifests": []}', headers=more)
        assert list(fetch_attachments(registry.repository(), IMAGE, KIND)) == [b"one"]
        registry.lies["GET /v2/widget/referrers/next"] = registry.lies[LIST]
        with refuses("image.malformed", match="too long a list of referrers"):
            list(fetch_attachments(registry.repository(), IMAGE, KIND))
        long = b'{"manifests": [], "more": "' + bytes(1 << 19).replace(b"\0", b"x") + b'"}'
        registry.lies["GET /v2/widget/referrers/next"] = Reply(body=long, headers=more)
        registry.heard.clear()
        with refuses("image.malformed", match="too long a list of referrers"):
            list(fetch_attachments(registry.repository(), IMAGE, KIND))
        assert len(registry.heard) == 3


@pytest.mark.parametrize("digest", ["../../secret/blobs/1", "latest", ["a"]])
def test_an_annotation_can_name_only_a_digest(registry: FakeRegistry, digest: object) -> None:
    entry = {"digest": IMAGE, "artifactType": KIND, "annotations": {"dev.quorumseal.content": digest}}
    listed = json.dumps({"manifests": [entry]}).encode()
    registry.lies[LIST] = Reply(body=listed, headers={"Content-Type": INDEX})

    with refuses("image.malformed"):
        list(fetch_attachments(registry.repository(), IMAGE, KIND))
    assert len(registry.heard) == 1
