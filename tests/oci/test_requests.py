# SPDX-License-Identifier: Apache-2.0
"""Tests for requesting and approving the release of an image that is in a registry."""

import pytest

from quorumseal.frozen import replace
from quorumseal.oci.image import hash_of
from quorumseal.statements.image_file_split import digest_text
from signer_agent.inspection.images.lookup import ImageQuery, describe
from signer_agent.inspection.images.lookup_worker import describe_all
from tests.harness.cli_org import CliOrg
from tests.oci.fake_registry import FakeRegistry, Reply, small_registry
from tests.oci.small_image import small_image

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def allow_registry(people: CliOrg, registry: FakeRegistry) -> None:
    for name in ("alice", "carol"):
        home = people.agent_factory.home(name)
        home.write_settings(replace(home.read_settings(), registries=(f"oci://{registry.host}",)))


def test_an_image_can_be_requested_approved_and_verified_with_the_suggested_command(
    people: CliOrg, registry: FakeRegistry
) -> None:
    made = small_image()
    address = f"{registry.host}/widget:1.0"
    made.place(registry, "1.0")
    assert address in people.run("rita", f"request widget@1.0 --image {address} --yes").text
    names = [subject.name for subject in people.ceremony_states()[0].request.artifacts]
    assert names == ["widget", "widget/linux-amd64", "widget/linux-arm64"]
    shown = people.run("alice", "review widget@1.0").text
    for part in ("Settings that control how a container starts", "User: 1000"):
        assert part in shown
    assert f"Images │ {address}" in people.run("alice", "approve widget@1.0 --yes").text
    people.run("carol", "approve widget@1.0 --yes")
    people.org.cosign_checkpoint()
    fetched = people.run("rita", "fetch widget@1.0")
    assert f"--image {registry.host}/widget@{made.digest}" in fetched.out
    assert "is widget 1.0" in people.paste("rita", fetched).text

    small_image("1.1", config={"config": {"User": "0"}}).place(registry, "1.1")
    people.run("rita", f"request widget@1.1 --image {registry.host}/widget:1.1 --yes")
    assert "- │ User: 1000 + │ User: 0" in people.run("alice", "review widget@1.1").text


def test_an_image_that_differs_from_the_registrys_cannot_be_approved_with_any_option(
    people: CliOrg, registry: FakeRegistry
) -> None:
    small_image().place(registry, "good")
    small_image(manifest={"layers": [1]}).place(registry, "broken")
    small_image("evil").place(registry, "moved")
    (good,) = describe_all([ImageQuery(address=f"{registry.host}/widget:good")])
    hidden = replace(good.artifacts[1], name="widget/linux-s390x", digest=hash_of(small_image("evil").digest))
    forged = {
        "1.0": (*good.artifacts, hidden),
        "1.1": good.artifacts[:2],
        "1.2": tuple(
            replace(subject, uri=f"oci://{registry.host}/widget:moved") for subject in good.artifacts
        ),
        "1.3": tuple(
            replace(subject, uri=f"oci://{registry.host}/widget:broken") for subject in good.artifacts
        ),
        "1.4": tuple(replace(subject, uri="file:///etc/passwd") for subject in good.artifacts),
        "1.5": tuple(replace(subject, uri=f"{registry.host}/widget:good") for subject in good.artifacts),
    }
    for version, artifacts in forged.items():
        people.org.submit_request(version=version, artifacts=artifacts)
        line = f"approve widget@{version} --yes --accept-warnings other-bytes,files-missing --reason Because."
        assert people.refused("alice", line).code == "artifact.other"
    assert "cannot be approved" in people.run("alice", "review widget@1.3").text
    registry.heard.clear()
    people.run("alice", "reject widget@1.3 --reason No. --yes")
    assert not registry.heard


def test_an_image_that_cannot_be_fetched_for_review_is_a_warning(
    people: CliOrg, registry: FakeRegistry
) -> None:
    small_image().place(registry, "1.0")
    people.run("rita", f"request widget@1.0 widget.tar.gz --image {registry.host}/widget:1.0 --yes")
    registry.lies["GET /v2/widget/manifests/1.0"] = Reply(503)
    refused = people.refused("alice", "approve widget@1.0 --yes")
    assert "An image was not checked" in refused.text
    assert "accepting 1 warning" in people.paste("alice", refused).text


def test_requesting_an_unknown_malformed_or_duplicate_image_is_refused(
    people: CliOrg, registry: FakeRegistry
) -> None:
    small_image().place(registry, "1.0")
    start = "request widget@1.0 --yes --image"
    image = f"{registry.host}/widget"
    assert people.refused("rita", f"{start} {image}:2.0").code == "image.unknown"
    assert people.refused("rita", f"{start} Widget", exit_code=2).code == "image.reference"
    assert (
        people.refused("rita", f"{start} {image}:1.0 --image {image}:1.0", exit_code=2).code
        == "usage.arguments"
    )


def test_an_empty_allowlist_reaches_the_child_process_and_allows_nothing(registry: FakeRegistry) -> None:
    (described,) = describe([ImageQuery(address=f"{registry.host}/widget:1.0", registries=())])
    assert described.failure is not None
    assert described.failure.code == "image.not_allowed"
    assert registry.heard == []


def test_a_child_process_reads_registries_and_tells_images_of_one_path_apart(
    registry: FakeRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    with small_registry() as second:
        made = small_image(platforms=["linux/amd64"])
        for target in (registry, second):
            made.place(target, "1.0")
        wanted = [
            ImageQuery(address=f"{fake_registry.host}/widget:1.0") for fake_registry in (registry, second)
        ]
        found = [
            (description.artifacts[0].name, digest_text(description.artifacts[0]))
            for description in describe(wanted)
        ]
    assert found == [
        (f"{fake_registry.host.replace(':', '-')}/widget", made.digest)
        for fake_registry in (registry, second)
    ]
    for worker in ("no.such.module", "this"):
        monkeypatch.setattr("signer_agent.inspection.images.lookup._WORKER", worker)
        assert {
            description.failure and description.failure.is_unavailable for description in describe(wanted)
        } == {True}
