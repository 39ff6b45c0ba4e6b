# SPDX-License-Identifier: Apache-2.0
"""Reduces a policy to the signatures that a third-party tool must require.

The requirement is either the product's release key, or the product's quorum. A quorum is expressed as groups
of signers with a minimum count for each group, because the tools can only count signatures.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from itertools import combinations
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.signers import load_key
from quorumseal.kernel.statements import Approval
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules.policy_settings import is_demo, products_of
from quorumseal.suggestions import did_you_mean
from quorumseal.terminal.formatting import names_text

_RELEASE_KEY: Final = "release-key"
_RELEASE_KEY_LIMITATIONS: Final = (
    "- Versions: an old release is accepted in place of a newer release.",
    "- Revocations: a revoked release, or a release key that was replaced later, is still accepted.",
)
_QUORUM_LIMITATIONS: Final = (
    "- The requester: an approval from the person who requested the release always counts.",
    "- Versions: an old release is accepted in place of a newer release.",
    "- Vetoes, deadlines, required checks, and the role in which each person approved.",
    "- The log: approvals that were never logged still count, and logged rejections are ignored.",
    "- Revocations: a release or key that was revoked later is still accepted.",
    "- Former keys: approvals from keys that this policy no longer lists do not count.",
)


class SignerGroup(Frozen):
    """A requirement that at least ``count`` of ``people`` sign. ``roles`` describes the group in words."""

    roles: str
    count: int
    people: tuple[str, ...]


class SignatureRequirement(Frozen):
    """The signatures that a third-party tool must require for each release of a product."""

    organisation: str
    policy: Policy
    product: str
    by_release_key: bool
    groups: tuple[SignerGroup, ...]
    keys: Mapping[str, tuple[PublicKey, ...]]
    """The public keys of each person in ``groups``, by name."""

    @property
    def image_type(self) -> str:
        """The predicate type of the attestations that the tool must accept for an image."""
        return "https://quorumseal.dev/released-image/v1" if self.by_release_key else Approval.TYPE

    @property
    def file_type(self) -> str:
        """The predicate type of the attestations that the tool must accept for a file."""
        return "https://quorumseal.dev/released-files/v1" if self.by_release_key else Approval.TYPE

    @property
    def signed_fields(self) -> dict[str, str]:
        """The fields that each signed statement must contain, in the order in which they are serialized.

        A person may use one key in several organizations, so a valid signature alone is not sufficient.
        """
        return {"organisation": self.organisation, "product": self.product}

    @property
    def release_key(self) -> PublicKey:
        return self.keys[_RELEASE_KEY][0]

    @property
    def remarks(self) -> tuple[str, ...]:
        """The lines of the comment at the top of the generated file, which lists the file's limitations."""
        return (
            f"Verifies releases of {self.product}. Generated from this policy of {self.organisation}:",
            self.policy.digest,
            f"Requires: {'; '.join(f'{group.count} of {group.roles}' for group in self.groups)}.",
            f"Export this file again after every policy change, and by {self.policy.expires:%Y-%m-%d}.",
            "",
            "Unlike `quorumseal verify`, this file does not take the following into account:",
            *(_RELEASE_KEY_LIMITATIONS if self.by_release_key else _QUORUM_LIMITATIONS),
        )


def build_requirement(
    organisation: str, policy: Policy, product: str, blocked: Set[str], *, by_release_key: bool
) -> SignatureRequirement:
    """Return the signatures that a third-party tool must require for ``product``.

    Args:
        blocked: The IDs of blocked keys, which are left out of the quorum.
        by_release_key: Require the product's release key instead of its quorum.

    Raises:
        UserFacingError: The policy is a demo, or the requirement cannot be expressed or met.
    """
    if is_demo(policy):
        reason = "Cannot export a demo policy, because one person has all of its keys"
        raise UserFacingError("release.demo", reason, "Export the policy of a real organization.")
    groups, keys = _release_key(policy, product) if by_release_key else _quorum(policy, product, blocked)
    return SignatureRequirement(
        organisation=organisation,
        policy=policy,
        product=product,
        by_release_key=by_release_key,
        groups=groups,
        keys=keys,
    )


def as_comment(lines: Sequence[str]) -> str:
    """Format lines as a shell or YAML comment."""
    return "".join(f"# {line}".rstrip() + "\n" for line in lines)


def _release_key(
    policy: Policy, product: str
) -> tuple[tuple[SignerGroup, ...], dict[str, tuple[PublicKey, ...]]]:
    keys = tuple(filter(None, (load_key(key.key) for key in policy.release_keys if product in key.products)))
    if not keys:
        reason = f"The policy has no release key for {product}"
        next_step = 'Create a release key with "quorumseal release-key create", and add it to the policy.'
        raise UserFacingError("export.no_release_key", reason, next_step)
    return (SignerGroup(roles="the release keys", count=1, people=(_RELEASE_KEY,)),), {_RELEASE_KEY: keys}


def _quorum(
    policy: Policy, product: str, blocked: Set[str]
) -> tuple[tuple[SignerGroup, ...], dict[str, tuple[PublicKey, ...]]]:
    rule = policy.find_rule(Action.RELEASE, product)
    if rule is None:
        reason = f"The policy has no release rule for {product}"
        next_step = f"{did_you_mean(product, products_of(policy))}Check the product name."
        raise UserFacingError("usage.arguments", reason, next_step)
    roles = {requirement.role for requirement in rule.quorum}
    # A machine signer that can request a release does not count toward its quorum (C4).
    with_role = (signer for signer in policy.signers if signer.roles & roles)
    eligible = [signer for signer in with_role if not (signer.machine and signer.roles & rule.requesters)]
    listed = {
        signer.name: [load_key(key) for key in signer.keys if key.id not in blocked] for signer in eligible
    }
    unsupported = sorted(name for name in listed if not all(key and key.is_plain for key in listed[name]))
    if unsupported:
        reason = f"Other tools cannot verify the security keys or passkeys of {names_text(unsupported)}"
        raise UserFacingError("export.not_countable", reason, "Add --release-key to require the release key.")
    keys = {name: tuple(filter(None, listed[name])) for name in sorted(listed) if listed[name]}
    members = {
        role: {signer.name for signer in eligible if role in signer.roles} & keys.keys() for role in roles
    }
    groups = tuple(_group_roles(rule.quorum, members))
    if short := next((group for group in groups if len(group.people) < group.count), None):
        reason = f"Too few signers with unblocked keys remain for {short.roles}"
        raise UserFacingError("export.unreachable", reason, "Replace the blocked keys, and export again.")
    return groups, keys


def _group_roles(quorum: Sequence[RoleRequirement], members: Mapping[str, Set[str]]) -> Iterator[SignerGroup]:
    """Yield the groups of signers whose minimum counts are together equivalent to the quorum.

    By Hall's marriage theorem, distinct people can provide all required approvals exactly when every subset
    of the roles has at least as many approvers as it requires. Each group represents one subset of the roles,
    so a verification tool only has to count the signers in each group, and a person who has two roles still
    counts only once.
    """
    for size in range(1, len(quorum) + 1):
        for subset in combinations(quorum, size):
            people = set(members[subset[0].role])
            for _ in subset:
                role_members = [members[requirement.role] for requirement in subset]
                people = people.union(*(names for names in role_members if names & people))
            # Skip a subset that splits into parts with no common member. The groups for its parts imply it.
            if size == 1 or all(members[requirement.role] & people for requirement in subset):
                role_names = names_text([requirement.role for requirement in subset], limit=size)
                roles = f"{role_names} together" if size > 1 else role_names
                threshold = sum(requirement.threshold for requirement in subset)
                yield SignerGroup(roles=roles, count=threshold, people=tuple(sorted(people)))
