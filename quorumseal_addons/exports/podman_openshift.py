# SPDX-License-Identifier: Apache-2.0
"""Generates policies for podman and OpenShift that require a signature from the release key.

The policy for podman is a policy.json file, which skopeo and CRI-O also read. The policy for OpenShift is a
ClusterImagePolicy.
"""

import json
from collections.abc import Sequence
from typing import Final

from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal_addons.exports.requirements import SignatureRequirement, as_comment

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
    scopes = {image: [signed | _podman_identity(image, any_tag, mirror_of)] for image in images}
    return json.dumps({"default": [{"type": "reject"}], "transports": {"docker": scopes}}, indent=2) + "\n"


def _podman_identity(image: str, any_tag: bool, mirror_of: str | None) -> dict[str, object]:
    """Return the ``signedIdentity`` field, or no field if the signature must contain the image's own name."""
    if any_tag:
        identity = {"type": "exactRepository", "dockerRepository": mirror_of or image}
    elif mirror_of:
        identity = {"type": "remapIdentity", "prefix": image, "signedPrefix": mirror_of}
    else:
        return {}
    return {"signedIdentity": identity}


def write_openshift_policy(
    requirement: SignatureRequirement,
    images: Sequence[str],
    *,
    any_tag: bool = False,
    mirror_of: str | None = None,
) -> str:
    """Return a policy in YAML for each repository in ``images``.

    OpenShift converts these policies to podman's format on every node. ``any_tag`` and ``mirror_of`` have the
    same meaning as in ``write_podman_policy``.
    """
    return as_comment(requirement.remarks) + "---\n".join(
        _OPENSHIFT_POLICY.format(
            name=requirement.product.replace("_", "-") + (f"-{number}" if number else ""),
            image=image,
            key=encode_base64(requirement.release_key.to_pem()),
            identity=_openshift_identity(image, any_tag, mirror_of),
        )
        for number, image in enumerate(images)
    )


def _openshift_identity(image: str, any_tag: bool, mirror_of: str | None) -> str:
    """Return the ``signedIdentity`` value, which determines the image name that a signature must contain."""
    if any_tag:
        return f"{{matchPolicy: ExactRepository, exactRepository: {{repository: {mirror_of or image}}}}}"
    if mirror_of:
        identity = f"{{prefix: {image}, signedPrefix: {mirror_of}}}"
        return f"{{matchPolicy: RemapIdentity, remapIdentity: {identity}}}"
    return "{matchPolicy: MatchRepoDigestOrExact}"


_OPENSHIFT_POLICY: Final = """\
apiVersion: config.openshift.io/v1
kind: ClusterImagePolicy
metadata: {{name: {name}-released}}
spec:
  scopes: [{image}]
  policy:
    rootOfTrust:
      policyType: PublicKey
      publicKey:
        keyData: {key}
    signedIdentity: {identity}
"""
