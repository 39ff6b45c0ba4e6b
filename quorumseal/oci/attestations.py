# SPDX-License-Identifier: Apache-2.0
"""Checks the parts of an image that reviews skip, and keeps an image from posing as a signature.

BuildKit, Docker's builder, adds *attestations* to an index. They are manifests under the platform
``unknown/unknown``, whose layers describe the build. Reviews skip them, so an attacker could hide a real
image there. ``check_attestation`` therefore refuses one that a runtime could choose as an image.

A manifest with a ``subject`` field is a *referrer*. A registry attaches it to the image that the field names,
which is how signatures are stored. The registry Harbor can be told to serve only signed images. If a release
contained a referrer, Harbor could count that as a signature, and serve an image that nobody has approved.
``check_not_referrer`` therefore refuses referrers. The only exception is the kind that BuildKit itself makes,
which attaches an attestation to an image in the same index.
"""

import json
import re
from collections.abc import Mapping
from typing import Any, Final, NoReturn

from quorumseal.errors import quoted
from quorumseal.oci.image_settings import (
    DESCRIPTIVE_ANNOTATION,
    read_configuration,
    unknown_config_fields,
    unknown_fields,
    unknown_manifest_fields,
)
from quorumseal.oci.manifests import (
    DESCRIPTOR_FIELDS,
    FetchDocument,
    digest_in,
    fetch_checked,
    objects_in,
    read_blob_descriptor,
    read_descriptor,
    read_manifest,
    read_object,
    refuse_image,
)

_ATTESTATION_LAYER: Final = "application/vnd.in-toto+json"
_ATTESTATION_ANNOTATION: Final = re.compile(
    rf"vnd\.docker\.reference\.|com\.docker\.official-images\.|{DESCRIPTIVE_ANNOTATION.pattern}"
)
"""Matches the annotations allowed on an attestation. With others, a runtime could import it as an image."""
_ATTESTATION_TYPE: Final = "application/vnd.docker.attestation.manifest.v1+json"
_MAX_ATTESTATION_MANIFEST_BYTES: Final = 64 << 10
_SIGNATURE_TYPES: Final = (
    "application/vnd.dev.sigstore.bundle.v0.3+json",
    "application/vnd.dev.cosign.artifact.sig.v1+json",
    "application/vnd.cncf.notary.signature",
)
"""The artifact types that Harbor counts as signatures."""


def check_not_referrer(fields: Mapping[str, Any]) -> None:
    """Refuse a manifest or an index that a registry could attach to an image, or count as a signature."""
    if fields.get("subject") is not None:
        refuse_image("it has a subject, so a registry would attach it to another image")

    config = read_object(fields.get("config", {}), *DESCRIPTOR_FIELDS)
    if fields.get("artifactType") in _SIGNATURE_TYPES or config.get("mediaType") in _SIGNATURE_TYPES:
        refuse_image("it has the type of a signature")


def _is_buildkit_referrer(fields: Mapping[str, Any], size: int, images: set[str]) -> bool:
    """Return whether a manifest is a referrer that looks exactly like one from BuildKit.

    The conditions are strict because of revocations. To withdraw an image, our publisher lists its referrers,
    and deletes those that the publisher itself has attached. A hostile referrer must not make that fail.
    """
    if fields.get("artifactType") != _ATTESTATION_TYPE:
        return False

    # Large referrers could make the registry's list too long for the publisher to read.
    if size > _MAX_ATTESTATION_MANIFEST_BYTES or fields.get("annotations"):
        return False

    # The publisher marks its own referrers with this prefix, and would try to delete this one too. A registry
    # can refuse that, because the index refers to it.
    if '"dev.quorumseal.' in json.dumps(fields):
        return False

    # The subject must be one of the platforms in the same index.
    subject = fields.get("subject")
    return subject is not None and digest_in(subject) in images


def check_attestation(entry: Mapping[str, Any], data: bytes, fetch: FetchDocument, images: set[str]) -> None:
    """Refuse an image that poses as an attestation manifest.

    Args:
        entry: The attestation's entry in the index.
        data: The manifest that the entry refers to.
        fetch: The function that loads the manifest's configuration.
        images: The digests of the real images in the same index.
    """
    descriptor = read_descriptor(entry)
    fields = read_manifest(data, descriptor.media_type)
    if not _is_buildkit_referrer(fields, descriptor.size, images):
        check_not_referrer(fields)

    statements = [read_blob_descriptor(layer) for layer in objects_in(fields, "layers")]
    config_data = fetch_checked(read_blob_descriptor(fields.get("config")), fetch)
    configuration = read_configuration(config_data)

    # An attestation has no name by which a runtime could find it, only layers of one type, and no platform.
    for name, _ in descriptor.annotations:
        if not _ATTESTATION_ANNOTATION.match(name):
            _refuse_attestation("annotation", name)
    for statement in statements:
        if statement.media_type != _ATTESTATION_LAYER:
            _refuse_attestation("layer type", statement.media_type)
    if configuration.platform not in ("", "unknown/unknown"):
        _refuse_attestation("platform", configuration.platform)

    # It also has no settings or labels. The annotations of its manifest and its blobs are not checked here.
    settings = configuration.settings | configuration.labels
    settings |= unknown_fields("Entry", entry, *DESCRIPTOR_FIELDS, "artifactType")
    settings |= unknown_manifest_fields(fields, "artifactType", "subject")
    settings |= unknown_config_fields(config_data)
    if settings:
        _refuse_attestation("setting", min(settings))


def _refuse_attestation(kind: str, name: str) -> NoReturn:
    refuse_image(f"its index lists an image with the {kind} {quoted(name)} as if it were an attestation")
