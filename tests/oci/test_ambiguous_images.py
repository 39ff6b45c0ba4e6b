# SPDX-License-Identifier: Apache-2.0
"""Tests that the image parser refuses manifests and configurations that runtimes read differently."""

from base64 import b64encode

import pytest

from quorumseal.oci.errors import ImageError
from quorumseal.oci.image_parser import Image, read_image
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


def test_unknown_settings_and_unpaired_surrogates_are_returned_as_printable_text() -> None:
    (platform,) = read(ImageDraft(settings={"User": "app\ud800", "NetworkDisabled": True})).platforms
    assert platform.configuration.settings == {"User": "app\\ud800", "config NetworkDisabled": "true"}
