# SPDX-License-Identifier: Apache-2.0
"""Finds the release key that a third-party tool must require for a product."""

from collections.abc import Sequence

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import load_key
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules.policy_settings import is_demo, products_of
from quorumseal.suggestions import did_you_mean


class SignatureRequirement(Frozen):
    """The release key whose signature a third-party tool must require for each release of a product."""

    organisation: str
    policy: Policy
    product: str
    release_key: PublicKey

    @property
    def remarks(self) -> tuple[str, ...]:
        """The lines of the comment at the top of the generated file, which lists the file's limitations."""
        return (
            f"Requires the release key of {self.product}. Generated from this policy of {self.organisation}:",
            self.policy.digest,
            "Export this file again when the release key is replaced.",
            "",
            "Unlike `quorumseal verify`, this file does not take the following into account:",
            "- Versions: an old release is accepted in place of a newer release.",
            "- Revocations: a revoked release, or a release key that was replaced later, is still accepted.",
        )


def build_requirement(organisation: str, policy: Policy, product: str) -> SignatureRequirement:
    """Return the signature that a third-party tool must require for ``product``.

    A key that also signs another product is refused, because the tool would accept that product's releases.

    Raises:
        UserFacingError: The policy is a demo, or the product has no release key of its own.
    """
    if is_demo(policy):
        reason = "Cannot export a demo policy, because one person has all of its keys"
        raise UserFacingError("release.demo", reason, "Export the policy of a real organization.")
    if product not in products_of(policy):
        next_step = f"{did_you_mean(product, products_of(policy))}Check the product name."
        raise UserFacingError("usage.arguments", f"The policy has no release rule for {product}", next_step)
    keys = (load_key(listed.key) for listed in policy.release_keys if listed.products == {product})
    if (key := next(filter(None, keys), None)) is None:
        reason = f"The policy has no release key that signs only {product}"
        next_step = 'Create a release key with "quorumseal release-key create", and add it to the policy.'
        raise UserFacingError("export.no_release_key", reason, next_step)
    return SignatureRequirement(organisation=organisation, policy=policy, product=product, release_key=key)


def as_comment(lines: Sequence[str]) -> str:
    """Format lines as a YAML comment."""
    return "".join(f"# {line}".rstrip() + "\n" for line in lines)
