# SPDX-License-Identifier: Apache-2.0
"""Generates a policy.json for podman, skopeo, and CRI-O that requires a signature from the release key."""

import json
from collections.abc import Sequence
from typing import Final

from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal_addons.exports.requirements import SignatureRequirement

PODMAN_REMARKS: Final = (
    "This policy rejects all other images. Add any other repositories that you trust.",
    "Add to a file in /etc/containers/registries.d: docker: {REGISTRY: {use-sigstore-attachments: true}}",
)


def write_podman_policy(
    requirement: SignatureRequirement,
    images: Sequence[str],
    *,
    any_tag: bool = False,
    mirror_of: str | None = None,
) -> str:
    """Return a policy that accepts only signed images from the repositories that ``images`` lists.

    A signature contains the image's name and tag, so by default an old release is rejected under a new tag.

    Args:
        any_tag: Accept a signed image under any tag, such as ``latest``.
        mirror_of: The original repository that the signatures name, if ``images`` are mirrors.
    """
    signed = {"type": "sigstoreSigned", "keyData": encode_base64(requirement.release_key.to_pem())}
    scopes = {image: [signed | _identity(image, any_tag, mirror_of)] for image in images}
    return json.dumps({"default": [{"type": "reject"}], "transports": {"docker": scopes}}, indent=2) + "\n"


def _identity(image: str, any_tag: bool, mirror_of: str | None) -> dict[str, object]:
    """Return the ``signedIdentity`` field, or no field if the signature must contain the image's own name."""
    if any_tag:
        identity = {"type": "exactRepository", "dockerRepository": mirror_of or image}
    elif mirror_of:
        identity = {"type": "remapIdentity", "prefix": image, "signedPrefix": mirror_of}
    else:
        return {}
    return {"signedIdentity": identity}
