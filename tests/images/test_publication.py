# SPDX-License-Identifier: Apache-2.0
"""Tests that bundles, approvals, and signatures stay attached to an image only while its release is valid."""

import json
from base64 import b64encode
from unittest.mock import Mock

import pytest

from quorumseal.addon_api.export_progress import DeliveryRecord, store_delivered
from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action, ReleaseKey
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.image_file_split import digest_text, images_in
from quorumseal_addons.images import publication
from quorumseal_addons.images.publication import RegistryExporter
from quorumseal_addons.images.referrers import fetch_attachments
from quorumseal_addons.images.verification import BUNDLE_TYPE
from tests.harness.keys import key, secret
from tests.images.fake_registry import Reply
from tests.images.harness import ImageHarness

pytestmark = pytest.mark.slow


def attached(site: ImageHarness, asked: Request) -> tuple[int, ...]:
    """Count the Quorumseal bundles, the Sigstore bundles, and the layers under cosign's two tags."""
    repository, digest = site.registry.repository(), digest_text(asked.artifacts[0])
    tags = (repository.find_manifest(f"{digest.replace(':', '-')}.{end}") for end in ("att", "sig"))
    kinds = (len([*fetch_attachments(repository, digest, kind)]) for kind in (BUNDLE_TYPE, BUNDLE))
    return (*kinds, *(len(manifest.read()["layers"]) if manifest else 0 for manifest in tags))


def sign(site: ImageHarness, asked: Request, label: str) -> None:
    (image,), signature = images_in(asked.artifacts), b64encode(secret(label).sign(b"{}")).decode()
    simple = [
        {"digest": digest_text(subject), "payload": "{}", "signature": signature}
        for subject in image.subjects
    ]
    signed = {"uri": image.uri, "digest": image.digest, "bundle": "{}", "signatures": simple}
    site.host.put_beside(
        "signatures", "widget@1.0", {"images.json": json.dumps({"images": [signed]}).encode()}
    )


@pytest.mark.parametrize("lists_referrers", [True, False])
def test_a_revocation_withdraws_all_of_its_release_and_nothing_else(
    site: ImageHarness, lists_referrers: bool
) -> None:
    site.registry.lists_referrers = lists_referrers
    first, second = (site.commit(version, site.push(version)) for version in ("1.0", "1.1"))
    assert not site.work()
    assert attached(site, first) == (1, 2, 2, 0)
    site.commit("1.0", first.artifacts, Action.REVOKE)
    assert not site.work()
    assert (attached(site, first), attached(site, second)) == ((0, 0, 0, 0), (1, 2, 2, 0))


def test_the_coordinator_writes_only_where_its_settings_say(site: ImageHarness) -> None:
    site.prefix += "/wid"
    site.commit("1.0", site.push("1.0"))
    site.registry.heard.clear()
    assert (site.work(), site.registry.heard) == ([], [])


def test_a_registry_that_is_busy_or_deletes_nothing_is_named_until_the_approvals_are_gone(
    site: ImageHarness,
) -> None:
    asked = site.commit("1.0", site.push("1.0"))
    site.work()
    site.commit("1.0", asked.artifacts, Action.REVOKE)
    for status in (503, 522, 408, 403):  # none of them says that there is no list
        site.registry.lies[f"GET /v2/widget/referrers/{digest_text(asked.artifacts[0])}"] = Reply(status)
        assert site.work()
    site.registry.lies, site.registry.deletes = {}, False
    assert "did not delete" in site.work()[0]
    assert attached(site, asked) == (1, 2, 0, 0)
    site.registry.deletes = True
    assert (site.work(), attached(site, asked)) == ([], (0, 0, 0, 0))


def test_a_tag_that_cannot_be_changed_keeps_no_referrer_from_being_withdrawn(site: ImageHarness) -> None:
    asked = site.commit("1.0", site.push("1.0"))
    site.work()
    site.commit("1.0", asked.artifacts, Action.REVOKE)
    tag = f"{digest_text(asked.artifacts[0]).replace(':', '-')}.att"
    site.registry.lies[f"PUT /v2/widget/manifests/{tag}"] = Reply(400)
    assert "status 400" in site.work()[0]
    assert attached(site, asked) == (0, 0, 2, 0)


def test_what_was_made_for_an_earlier_release_of_a_version_is_not_handed_out_with_the_next(
    site: ImageHarness,
) -> None:
    """Otherwise, the signatures of a revoked image would be attached again and never withdrawn."""
    asked = site.commit("1.0", site.push("1.0"))
    sign(site, asked, "release")
    for request, count in ((digest_of(b"the revoked one"), 0), (asked.digest, 1)):
        store_delivered(
            site.host.put_value, "signatures", "widget@1.0", DeliveryRecord(request=request, edition="")
        )
        assert len(site.host.published(asked.digest).beside) == count


def test_signatures_follow_when_the_listed_key_has_made_them_and_go_with_it(
    site: ImageHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    def list_keys(*keys: ReleaseKey) -> None:
        proposal = site.served.propose(release_keys=keys)
        site.served.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal)).result()
        site.served.witness()

    monkeypatch.setattr(publication, "MAX_SIGNATURE_WAIT_SECONDS", 0)
    list_keys(ReleaseKey(key=key("release"), products=frozenset({"widget"})))
    asked = site.commit("1.0", site.push("1.0"))
    sign(site, asked, "dropped")
    assert "has not signed this release yet" in site.work()[0]
    assert attached(site, asked) == (1, 2, 2, 0)
    sign(site, asked, "release")
    assert (site.work(), attached(site, asked)) == ([], (1, 3, 2, 1))
    list_keys()
    assert (site.work(), attached(site, asked)) == ([], (1, 2, 2, 0))


def test_a_registry_that_is_written_as_a_url_is_quoted_as_it_was_written() -> None:
    with pytest.raises(
        UserFacingError, match=r"'https://r\.example' under \[images\] is not a valid registry"
    ):
        RegistryExporter(Mock(), ["https://r.example"])
