# SPDX-License-Identifier: Apache-2.0
"""Tests that the image parser refuses manifests and configurations that runtimes read differently."""

from base64 import b64encode
from dataclasses import replace
from typing import Any

import pytest

from quorumseal.oci.errors import ImageError
from quorumseal.oci.image_parser import Image, read_image
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from tests.oci.hostile_images import (
    ATTACKS,
    BASE,
    IN_TOTO,
    INDEX,
    LAYER,
    NO_PLATFORM,
    STATEMENT,
    ImageDraft,
    LayerDraft,
    add_attestation,
)


def read(draft: ImageDraft) -> Image:
    top = draft.write_top_descriptor()
    return read_image(draft.files[top["digest"]], top["mediaType"], lambda part: draft.files[part.digest])


def with_attestation(statement: bytes, **index_entry: Any) -> ImageDraft:
    add_attestation(draft := ImageDraft(), statement, **index_entry)
    return draft


def with_attestation_as_artifact() -> ImageDraft:
    """Newer versions of BuildKit give an attestation the empty configuration of an OCI artifact."""
    draft = ImageDraft()
    empty = draft.add_blob(b"{}", "application/vnd.oci.empty.v1+json")
    attestation = ImageDraft([LayerDraft(STATEMENT, IN_TOTO)], manifest={"config": empty}, files=draft.files)
    draft.siblings.append(attestation.write_top_descriptor() | {"platform": NO_PLATFORM})
    return draft


@pytest.mark.parametrize("attack", ATTACKS)
def test_an_image_that_runtimes_read_differently_is_refused(attack: str) -> None:
    draft = with_attestation_as_artifact()
    (change, reason) = ATTACKS[attack]
    change(draft)
    with pytest.raises(ImageError, match=reason):
        read(draft)


HONEST_IMAGES = {
    "an attestation": with_attestation(STATEMENT),
    "a large attestation": with_attestation(STATEMENT + b" " * (5 << 20)),
    "the attestation of an official image": with_attestation(
        STATEMENT, annotations={"com.docker.official-images.bashbrew.arch": "amd64"}
    ),
    "other letters in names that are not fields": ImageDraft(
        settings={"Labels": {"größe": "1"}, "Volumes": {"/größe": {}}},
        manifest={"annotations": {"größe": "1"}},
    ),
    "a compressed layer": ImageDraft([LayerDraft(BASE, f"{LAYER}+gzip")]),
    "an empty layer, twice": ImageDraft([LayerDraft(BASE), LayerDraft(b""), LayerDraft(b"")]),
    "labels and annotations": ImageDraft(
        settings={"User": "app", "Labels": {"version": "1.0"}},
        manifest={"annotations": {"org.opencontainers.image.revision": "1.0"}},
    ),
    "an attestation that is an artifact": with_attestation_as_artifact(),
    "a variable that is repeated with its value": ImageDraft(settings={"Env": ["A=1", "A=1"]}),
    "an embedded copy": ImageDraft([LayerDraft(BASE, descriptor={"data": b64encode(BASE).decode()})]),
    "a Helm chart": ImageDraft(
        [
            LayerDraft(BASE, "application/vnd.cncf.helm.chart.content.v1.tar+gzip"),
            LayerDraft(b"A signature", "application/vnd.cncf.helm.chart.provenance.v1.prov"),
        ],
        config=dict.fromkeys(("os", "architecture", "config", "rootfs")),
        config_type="application/vnd.cncf.helm.config.v1+json",
    ),
}


@pytest.mark.parametrize("kind", HONEST_IMAGES)
def test_an_unusual_but_unambiguous_image_is_accepted(kind: str) -> None:
    assert len(read(HONEST_IMAGES[kind]).platforms) == 1


def test_an_unknown_setting_is_returned_with_the_known_ones() -> None:
    (platform,) = read(ImageDraft(settings={"User": "app", "NetworkDisabled": True})).platforms
    assert platform.configuration.settings == {"User": "app", "config NetworkDisabled": "true"}


def settings_of(draft: ImageDraft) -> dict[str, str]:
    (platform,) = read(draft).platforms
    return platform.configuration.settings


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"config": {"hook": [1]}}, {"Config field hook": "[1]"}),
        ({"config": {"Created": 1}}, {"Config field Created": "1"}),
        ({"settings": {"Hook": None}}, {"config Hook": "null"}),
        ({"manifest": {"artifactType": "a/b"}}, {"Manifest field artifactType": '"a/b"'}),
        ({"manifest": {"schemaVersion": 1}}, {"Manifest field schemaVersion": "1"}),
        ({"layers": [LayerDraft(BASE, descriptor={"hook": 0})]}, {"Layer 1 field hook": "0"}),
        (
            {"layers": [], "config": {"rootfs": {"type": "other", "base": 1}}},
            {"Rootfs field type": '"other"', "Rootfs field base": "1"},
        ),
        ({"config": {"config": None, "container_config": {}}}, {"Config field container_config": "{}"}),
        ({"config": {"container_config": {"Cmd": ["step 2"]}}}, {}),
        ({"config": {"created": "now", "history": [], "moby.buildkit.cache.v0": "e30="}}, {}),
        ({"settings": {"Tty": False, "Domainname": "", "Hostname": "a1"}}, {}),
    ],
)
def test_a_field_is_a_setting_unless_it_is_interpreted_or_only_records_the_build(
    changes: dict[str, Any], expected: dict[str, str]
) -> None:
    assert settings_of(replace(ImageDraft(settings={}), **changes)) == expected


def test_an_unknown_field_in_the_descriptor_of_the_configuration_is_a_setting() -> None:
    draft = ImageDraft(settings={})
    draft.manifest["config"] = draft.write_manifest()["config"] | {"hook": 1}
    assert settings_of(draft) == {"Config descriptor field hook": "1"}


def test_the_configuration_of_an_oci_artifact_is_only_a_label() -> None:
    chart = ImageDraft(
        config=dict.fromkeys(("os", "architecture", "config", "rootfs")) | {"version": "1.0", "größe": 1},
        config_type="application/vnd.cncf.helm.config.v1+json",
    )
    (platform,) = read(chart).platforms
    assert list(platform.configuration.settings) == ["Artifact type", "Layer types"]
    assert '"version": "1.0"' in platform.configuration.labels["Artifact config"]


OTHER_IMAGE = ImageDraft(settings={"User": "other"}).write_top_descriptor()


def with_referring_attestation(changes: dict[str, object]) -> ImageDraft:
    """Current versions of BuildKit also give an attestation a type, and its image as the subject."""
    draft = ImageDraft()
    fields = {
        "artifactType": "application/vnd.docker.attestation.manifest.v1+json",
        "config": draft.add_blob(b"{}", "application/vnd.oci.empty.v1+json"),
        "subject": draft.write_top_descriptor(),
    }
    attestation = ImageDraft([LayerDraft(STATEMENT, IN_TOTO)], manifest=fields | changes, files=draft.files)
    draft.siblings.append(attestation.write_top_descriptor() | {"platform": NO_PLATFORM})
    return draft


def test_the_configuration_of_an_attestation_cannot_be_an_index() -> None:
    config = ImageDraft().add_blob(b"{}", INDEX)
    with pytest.raises(ImageError, match="layer or configuration of the type"):
        read(with_referring_attestation({"config": config}))


def test_a_buildkit_attestation_may_refer_to_an_image_in_its_index() -> None:
    assert len(read(with_referring_attestation({})).platforms) == 1


@pytest.mark.parametrize(
    "changes",
    [
        {"subject": OTHER_IMAGE},
        {"artifactType": BUNDLE},
        {"artifactType": ""},
        {"annotations": {"a": "b"}},
        {"padding": "a" * (64 << 10)},
        {"anywhere": {"dev.quorumseal.release": "widget@1.0"}},
    ],
)
def test_any_other_attestation_with_a_subject_is_refused(changes: dict[str, object]) -> None:
    with pytest.raises(ImageError, match="has a subject"):
        read(with_referring_attestation(changes))


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ({"subject": OTHER_IMAGE}, "has a subject"),
        ({"\u017fubject": OTHER_IMAGE}, "some runtimes read as"),
        ({"artifactType": BUNDLE}, "type of a signature"),
        ({"ArtifactType": BUNDLE}, "some runtimes read as"),
        ({"config": {"mediaType": BUNDLE}}, "type of a signature"),
    ],
)
def test_an_image_that_poses_as_an_attachment_is_refused(fields: dict[str, object], reason: str) -> None:
    with pytest.raises(ImageError, match=reason):
        read(ImageDraft(manifest=fields))
