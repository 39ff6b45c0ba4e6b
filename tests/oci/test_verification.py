# SPDX-License-Identifier: Apache-2.0
"""Tests for ``quorumseal verify --image``."""

import json
import shlex
from collections.abc import Callable

import pytest

from quorumseal.cli.main import main
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.oci.referrers import push_attachment
from quorumseal.statements.image_file_split import digest_text
from quorumseal.verification import images as verification
from quorumseal.verification.images import BUNDLE_TYPE
from tests.oci.fake_registry import Reply
from tests.oci.harness import ImageHarness

pytestmark = pytest.mark.slow
Verify = Callable[[str], str]


@pytest.fixture
def verify(site: ImageHarness, capsys: pytest.CaptureFixture[str]) -> Verify:
    """Return a function that verifies an image, and returns the version or the error code."""

    def run(line: str) -> str:
        main(shlex.split(f"verify --trust trust.json --json --image {site.registry.host}/{line}"))
        said = json.loads(capsys.readouterr().out)
        return str(said["version"] if said["verified"] else said["code"])

    return run


def test_an_image_verifies_only_under_its_approved_name_product_and_version(
    site: ImageHarness, verify: Verify
) -> None:
    widget = site.push("1.0.3")
    site.commit("1.0.3", (*widget, *site.push("1.0.3", "tools", "tools"), *site.push("7", "base", "base")))
    site.push("evil")
    site.attach_bundles()
    for tag in ("latest", "1.0", "v1.0.3", "1.0.3-2", "1.1", "v2", "1.0.30"):
        site.push(tag, "1.0.3")
    site.push("1.0.3", name="mirror/widget")
    site.push("swapped", "1.0.3", "tools")
    bundle = "--bundle widget@1.0.3.quorumseal.json"
    expected = {
        **dict.fromkeys(["widget:1.0.3", "widget", "widget:1.0", "widget:v1.0.3", "base:7"], "1.0.3"),
        **dict.fromkeys(["widget:1.0.3-2", "widget:1.1", "widget:v2", "widget:1.0.30"], "artifact.renamed"),
        "widget:1.1 --renamed": "1.0.3",
        f"widget@{digest_text(widget[1])} {bundle}": "1.0.3",
        f"mirror/widget:1.0.3 {bundle}": "1.0.3",
        f"tools:swapped {bundle}": "artifact.renamed",
        "widget:evil": "bundle.missing",
        f"widget:evil {bundle}": "artifact.other",
        "widget:none": "image.unknown",
        "widget:1.0.3 --version 1.1": "release.other",
        "widget:1.0.3 --product gadget": "release.other",
        "widget:1.0.3 some.file": "usage.arguments",
    }
    assert {line: verify(line) for line in expected} == expected


def test_an_approved_image_is_refused_under_a_tag_for_another_version(
    site: ImageHarness, verify: Verify
) -> None:
    site.commit("r27", site.push("r27"))
    site.attach_bundles()
    expected = {"vr27": "r27", **dict.fromkeys(["s27", "r28", "V28", "build-28"], "artifact.renamed")}
    for tag in expected:
        site.push(tag, "r27")
    assert {tag: verify(f"widget:{tag}") for tag in expected} == expected


def test_a_mirror_cannot_swap_two_images_whose_paths_end_in_the_same_name(
    site: ImageHarness, verify: Verify
) -> None:
    site.commit("1.0", (*site.push("1.0", "debug", "debug/api"), *site.push("1.0", "plain", "shop/api")))
    expected = {
        "mirror/debug/api": "1.0",
        **dict.fromkeys(["mirror/shop/api", "mirror/api"], "artifact.renamed"),
    }
    for name in expected:
        site.push("1.0", "debug", name)
    assert {name: verify(f"{name}:1.0 --bundle widget@1.0.quorumseal.json") for name in expected} == expected


def test_a_manifest_that_was_approved_as_a_file_never_passes_as_an_image(
    site: ImageHarness, verify: Verify
) -> None:
    site.commit("1.0", (replace(site.push("1.0")[0], uri=None),))
    assert verify("widget:1.0 --bundle widget@1.0.quorumseal.json --renamed") == "artifact.other"


def test_a_revocation_applies_to_an_image_by_version_or_by_a_shared_platform_digest(
    site: ImageHarness, verify: Verify
) -> None:
    first = site.push("1.0")
    second = site.push("1.1")
    site.commit("1.0", first)
    site.commit("1.1", (second[0], replace(first[1], uri=second[0].uri)))
    site.attach_bundles()
    assert verify("widget:1.1 --status status.json") == "1.1"
    site.commit("1.0", first, Action.REVOKE)
    push_attachment(site.registry.repository(), digest_text(first[0]), BUNDLE_TYPE, b"rubbish")
    assert [verify(f"widget:{tag} --status status.json") for tag in ("1.0", "1.1")] == ["release.revoked"] * 2


def test_a_junk_attachment_does_not_hide_a_bundle_and_a_slow_registry_times_out(
    site: ImageHarness, verify: Verify, monkeypatch: pytest.MonkeyPatch
) -> None:
    image = site.push("1.0")
    push_attachment(site.registry.repository(), digest_text(image[0]), BUNDLE_TYPE, b"{")
    assert verify("widget:1.0") == "format.malformed"
    site.commit("1.0", image)
    site.attach_bundles()
    assert verify("widget:1.0") == "1.0"
    monkeypatch.setattr(verification, "MAX_VERIFICATION_SECONDS", 0.2)
    for digest in site.registry.blobs:
        site.registry.lies[f"GET /v2/widget/blobs/{digest}"] = Reply(pause_seconds=5)
    assert verify("widget:1.0") == "image.unreachable"


def test_verify_manifest_checks_each_listed_container_image(
    site: ImageHarness, capsys: pytest.CaptureFixture[str]
) -> None:
    site.commit("1.0", site.push("1.0"))
    site.push("1.1")
    site.attach_bundles()
    listed = [{"type": "container", "image": f"{site.registry.host}/widget:{tag}"} for tag in ("1.0", "1.1")]
    (site.directory / "list.json").write_text(json.dumps({"artifacts": listed}))
    assert main(["verify", "--manifest", "list.json", "--trust", "trust.json", "--json"]) == 3
    rows = json.loads(capsys.readouterr().out)["artifacts"]
    assert [(row["verified"], row.get("code")) for row in rows] == [
        (True, None),
        (False, "bundle.missing"),
    ]


def test_verify_manifest_names_the_digest_of_a_tag(
    site: ImageHarness, capsys: pytest.CaptureFixture[str]
) -> None:
    subjects = site.push("1.0")
    site.commit("1.0", subjects)
    site.attach_bundles()
    image = f"{site.registry.host}/widget:1.0"
    (site.directory / "list.json").write_text(
        json.dumps({"artifacts": [{"type": "container", "image": image}]})
    )

    command = ["verify", "--manifest", "list.json", "--trust", "trust.json"]
    assert main(command) == 0
    assert f"pull this image by digest:\n  {image}@{digest_text(subjects[0])}\n" in capsys.readouterr().out
    assert main([*command, "--json"]) == 0
    (row,) = json.loads(capsys.readouterr().out)["artifacts"]
    assert [file["sha256"] for file in row["files"]] == [subjects[0].digest.sha256.hex()]


def test_a_classical_proof_of_an_image_is_refused_if_required(site: ImageHarness, verify: Verify) -> None:
    site.commit("1.0", site.push("1.0"))
    site.attach_bundles()
    assert verify("widget:1.0") == "1.0"
    trust = site.directory / "trust.json"
    trust.write_text(json.dumps({**json.loads(trust.read_text()), "post_quantum_required": True}))
    assert verify("widget:1.0") == "release.not_post_quantum"


def test_an_image_without_a_usable_bundle_is_reported_as_revoked_only_if_a_revocation_lists_it(
    site: ImageHarness, verify: Verify
) -> None:
    for version, action in ("1.0", Action.REVOKE), ("1.1", Action.HOLD):
        artifacts = site.push(version)
        site.commit(version, artifacts)
        site.commit(version, artifacts, action)
    site.push("other")
    revoked = digest_text(site.releases["1.0"].artifacts[0])
    push_attachment(site.registry.repository(), revoked, BUNDLE_TYPE, b"rubbish")

    expected = {
        "widget:1.0": "release.revoked",
        f"deleted@{revoked}": "release.revoked",
        f"deleted@{revoked} --product gadget": "image.unknown",
        "widget:1.1": "bundle.missing",
        "widget:other": "bundle.missing",
    }
    assert {line: verify(f"{line} --status status.json") for line in expected} == expected


def test_the_bundle_of_a_held_release_does_not_disguise_a_revocation(
    site: ImageHarness, verify: Verify
) -> None:
    for version, action in ("1.0", Action.REVOKE), ("1.1", Action.HOLD):
        artifacts = site.push(version)
        site.commit(version, artifacts)
        site.commit(version, artifacts, action)

    revoked = digest_text(site.releases["1.0"].artifacts[0])
    push_attachment(site.registry.repository(), revoked, BUNDLE_TYPE, site.org.bundle(site.releases["1.1"]))
    assert verify("widget:1.0 --status status.json") == "release.revoked"


def test_a_revoked_image_is_accepted_only_with_a_bundle_that_lifts_the_revocation(
    site: ImageHarness, verify: Verify
) -> None:
    artifacts = site.push("1.0")
    site.commit("1.0", artifacts)
    revocation = site.commit("1.0", artifacts, Action.REVOKE)
    lifts = frozenset({site.org.ceremony_state_of(revocation).chain[-1].entry.digest})
    site.commit("1.0", artifacts, lifts=lifts)
    site.attach_bundles()
    assert verify("widget:1.0 --status status.json") == "1.0"

    site.registry.lies[f"GET /v2/widget/referrers/{digest_text(artifacts[0])}"] = Reply(503)
    assert verify("widget:1.0 --status status.json") == "release.revoked"


def test_the_bundle_of_another_version_with_the_same_image_does_not_disguise_a_revocation(
    site: ImageHarness, verify: Verify
) -> None:
    artifacts = site.push("2.0")
    site.commit("1.0", artifacts)
    site.attach_bundles()
    site.commit("2.0", artifacts)
    site.commit("2.0", artifacts, Action.REVOKE)
    assert verify("widget:2.0 --status status.json") == "release.revoked"


def test_the_bundle_of_a_ratification_is_preferred_to_that_of_its_emergency(
    site: ImageHarness, capsys: pytest.CaptureFixture[str]
) -> None:
    artifacts = site.push("1.0")
    line = f"verify --trust trust.json --allow-break-glass --image {site.registry.host}/widget:1.0"
    for action in Action.BREAK_GLASS, Action.RELEASE:
        site.commit("1.0", artifacts, action)
        site.attach_bundles()
        assert main(line.split()) == 0
        assert ("emergency" in capsys.readouterr().out) == (action is Action.BREAK_GLASS)


def test_the_bundle_of_a_revoked_release_does_not_make_another_image_look_revoked(
    site: ImageHarness, verify: Verify
) -> None:
    revoked = site.commit("1.0", site.push("1.0"))
    bundle = site.org.bundle(revoked)
    site.commit("1.0", revoked.artifacts, Action.REVOKE)

    push_attachment(site.registry.repository(), digest_text(site.push("1.1")[0]), BUNDLE_TYPE, bundle)
    assert verify("widget:1.1 --status status.json") == "bundle.missing"
