# SPDX-License-Identifier: Apache-2.0
"""Tests that the image parser refuses manifests and configurations that runtimes read differently."""

from base64 import b64encode

import pytest

from quorumseal.oci.errors import ImageError
from quorumseal.oci.image_parser import Image, read_image
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from tests.oci.hostile_images import (
    ATTACKS,
    BASE,
    IN_TOTO,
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


def with_attestation(statement: bytes) -> ImageDraft:
    add_attestation(draft := ImageDraft(), statement)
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
