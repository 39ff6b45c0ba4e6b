# SPDX-License-Identifier: Apache-2.0
"""Generates an OpenShift ClusterImagePolicy that requires a signature from the release key."""

from collections.abc import Sequence
from typing import Final

from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal_addons.exports.requirements import SignatureRequirement, as_comment

_NO_PRODUCT: Final = "- Products: a signature that the release key made for another product is also accepted."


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
    return as_comment((*requirement.remarks, _NO_PRODUCT)) + "---\n".join(
        _POLICY.format(
            name=requirement.product.replace("_", "-") + (f"-{number}" if number else ""),
            image=image,
            key=encode_base64(requirement.release_key.to_pem()),
            identity=_identity(image, any_tag, mirror_of),
        )
        for number, image in enumerate(images)
    )


def _identity(image: str, any_tag: bool, mirror_of: str | None) -> str:
    """Return the ``signedIdentity`` value, which determines the image name that a signature must contain."""
    if any_tag:
        return f"{{matchPolicy: ExactRepository, exactRepository: {{repository: {mirror_of or image}}}}}"
    if mirror_of:
        identity = f"{{prefix: {image}, signedPrefix: {mirror_of}}}"
        return f"{{matchPolicy: RemapIdentity, remapIdentity: {identity}}}"
    return "{matchPolicy: MatchRepoDigestOrExact}"


_POLICY: Final = """\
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
