# SPDX-License-Identifier: Apache-2.0
"""A policy.json for podman, skopeo and CRI-O, which demands the release key."""

import json
from collections.abc import Sequence
from typing import Final

from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal_addons.exports.requirements import SignatureRequirement

PODMAN_REMARKS: Final = (
    "It refuses all other images: add those that you trust.",
    "A file in /etc/containers/registries.d must say docker: {REGISTRY: {use-sigstore-attachments: true}}",
)


def write_podman_policy(
    requirement: SignatureRequirement,
    images: Sequence[str],
    *,
    any_tag: bool = False,
    mirror_of: str | None = None,
) -> str:
    """Return a policy that accepts signed images of some repositories, and nothing else.

    A signature names the image with its tag.  So by default an old release does not pass under a new tag.
    """
    signed = {"type": "sigstoreSigned", "keyData": encode_base64(requirement.release_key.to_pem())}
    scopes = {image: [signed | _identity(image, any_tag, mirror_of)] for image in images}
    return json.dumps({"default": [{"type": "reject"}], "transports": {"docker": scopes}}, indent=2) + "\n"


def _identity(image: str, any_tag: bool, mirror_of: str | None) -> dict[str, object]:
    """Return which name must have been signed, unless it is that of the image."""
    if any_tag:
        said = {"type": "exactRepository", "dockerRepository": mirror_of or image}
    elif mirror_of:
        said = {"type": "remapIdentity", "prefix": image, "signedPrefix": mirror_of}
    else:
        return {}
    return {"signedIdentity": said}
