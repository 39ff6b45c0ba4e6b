# SPDX-License-Identifier: Apache-2.0
"""Tests the list of attachments after a registry's garbage collection has deleted some of its entries."""

import pytest

from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.manifests import MAX_MANIFEST_BYTES
from quorumseal.oci.referrers import push_attachment
from quorumseal.oci.tagged_lists import FallbackIndex
from quorumseal.oci.withdrawal import remove_marked
from tests.harness.database_org import refuses
from tests.oci.fake_registry import FakeRegistry, Reply, refusal
from tests.oci.small_image import small_image

IMAGE = small_image().digest


def attach(registry: FakeRegistry, release: str) -> None:
    push_attachment(
        registry.repository(), IMAGE, "any/kind", release.encode(), annotations={"release": release}
    )


def listed(registry: FakeRegistry) -> dict[str, str]:
    """Map each release in the list to the digest of its attachment."""
    index = FallbackIndex(registry.repository(), IMAGE)
    return {entry["annotations"]["release"]: entry["digest"] for entry in index.entries_in(index.find())}


@pytest.fixture
def first(registry: FakeRegistry) -> str:
    """Attach something for 1.0 and 1.1, and return the request for the manifest of the first."""
    registry.lists_referrers = False
    small_image().place(registry, "1.0")
    attach(registry, "1.0")
    attach(registry, "1.1")
    return f"GET /v2/widget/manifests/{listed(registry)['1.0']}"


@pytest.mark.parametrize(
    ("answer", "is_dropped"),
    [
        (refusal("MANIFEST_UNKNOWN", "manifest unknown", 404), True),
        (refusal("MANIFEST_UNKNOWN", "manifest unknown", 500), False),
        (refusal("DENIED", "not for you", 404), False),
        (refusal("DENIED", "not for you", 403), False),
        (Reply(404), False),
        (Reply(503), False),
        (Reply(body=bytes(MAX_MANIFEST_BYTES + 1)), False),
    ],
)
def test_an_entry_is_dropped_only_if_the_registry_clearly_says_that_it_is_gone(
    registry: FakeRegistry, first: str, answer: Reply, is_dropped: bool
) -> None:
    registry.lies[first] = answer
    attach(registry, "1.2")
    assert list(listed(registry)) == (["1.1", "1.2"] if is_dropped else ["1.0", "1.1", "1.2"])


def test_a_list_that_the_registry_refuses_stays_as_it_was(registry: FakeRegistry, first: str) -> None:
    registry.lies[first] = Reply(404)
    tag = IMAGE.replace(":", "-")
    registry.lies[f"PUT /v2/widget/manifests/{tag}"] = refusal("MANIFEST_BLOB_UNKNOWN", "blob unknown", 400)
    with refuses("image.unreachable"):
        attach(registry, "1.2")
    assert list(listed(registry)) == ["1.0", "1.1"]


def test_a_withdrawal_drops_what_is_gone(
    registry: FakeRegistry, first: str, record: AttachmentRecord
) -> None:
    registry.lies[first] = refusal("MANIFEST_UNKNOWN", "manifest unknown", 404)
    record.begin()
    record.add(IMAGE, listed(registry)["1.1"])
    remove_marked(registry.repository(), IMAGE, {"release": "1.1"}, record)
    assert listed(registry) == {}
