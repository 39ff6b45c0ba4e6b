# SPDX-License-Identifier: Apache-2.0
"""What other tools must demand: a policy's quorum as groups of people, or the product's release key."""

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
from quorumseal.rules.policy_settings import is_demo
from quorumseal.terminal.formatting import names_text

_RELEASE_KEY: Final = "release-key"
_MISSED_BY_RELEASE_KEY: Final = (
    "- versions: an old release passes for a new one;",
    "- that the release was revoked, or the release key replaced, since.",
)
_MISSED_BY_APPROVALS: Final = (
    "- who asked for the release: they would count here;",
    "- versions: an old release passes for a new one;",
    "- vetoes, deadlines, checks, and the roles in which people approved;",
    "- the log: approvals count that it never had, and a no in it does not;",
    "- that the release or a key was revoked since;",
    "- approvals by keys that this policy no longer lists: they do not count here.",
)


class SignerGroup(Frozen):
    """Some roles, and how many different people they need together."""

    roles: str
    count: int
    people: tuple[str, ...]


class SignatureRequirement(Frozen):
    """What a tool must demand of each release of a product."""

    organisation: str
    policy: Policy
    product: str
    by_release_key: bool
    groups: tuple[SignerGroup, ...]
    keys: Mapping[str, tuple[PublicKey, ...]]
    """The keys of each person in the groups."""

    @property
    def image_type(self) -> str:
        return "https://quorumseal.dev/released-image/v1" if self.by_release_key else Approval.TYPE

    @property
    def file_type(self) -> str:
        return "https://quorumseal.dev/released-files/v1" if self.by_release_key else Approval.TYPE

    @property
    def signed_fields(self) -> dict[str, str]:
        """What each signature must say, in its order: people may use one key in several organizations."""
        return {"organisation": self.organisation, "product": self.product}

    @property
    def release_key(self) -> PublicKey:
        return self.keys[_RELEASE_KEY][0]

    @property
    def remarks(self) -> tuple[str, ...]:
        """The comment at the top of the file."""
        return (
            f"Releases of {self.product}, by this policy of {self.organisation}:",
            self.policy.digest,
            f"Demanded: {'; '.join(f'{group.count} of {group.roles}' for group in self.groups)}.",
            f"Export it again after each change of the policy, and by {self.policy.expires:%Y-%m-%d}.",
            "",
            "What `quorumseal verify` sees, and this does not:",
            *(_MISSED_BY_RELEASE_KEY if self.by_release_key else _MISSED_BY_APPROVALS),
        )


def make_demand(
    organisation: str, policy: Policy, product: str, blocked: Set[str], *, by_release_key: bool
) -> SignatureRequirement:
    if is_demo(policy):
        reason = "This policy is a demo, in which one person has all the keys"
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


def commented(lines: Sequence[str]) -> str:
    return "".join(f"# {line}".rstrip() + "\n" for line in lines)


def _release_key(
    policy: Policy, product: str
) -> tuple[tuple[SignerGroup, ...], dict[str, tuple[PublicKey, ...]]]:
    keys = tuple(filter(None, (load_key(key.key) for key in policy.release_keys if product in key.products)))
    if not keys:
        reason = f"The policy has no release key for {product}"
        raise UserFacingError(
            "export.no_release_key", reason, "The manual on the release key says how to get one."
        )
    return (SignerGroup(roles="the release keys", count=1, people=(_RELEASE_KEY,)),), {_RELEASE_KEY: keys}


def _quorum(
    policy: Policy, product: str, blocked: Set[str]
) -> tuple[tuple[SignerGroup, ...], dict[str, tuple[PublicKey, ...]]]:
    rule = policy.find_rule(Action.RELEASE, product)
    if rule is None:
        raise UserFacingError("usage.arguments", f"The policy has no product {product}", "Check its name.")
    roles = {requirement.role for requirement in rule.quorum}
    # A machine that may ask has no seat (C4).
    seated = [
        signer
        for signer in policy.signers
        if signer.roles & roles and not (signer.machine and signer.roles & rule.requesters)
    ]
    listed = {
        signer.name: [load_key(key) for key in signer.keys if key.id not in blocked] for signer in seated
    }
    if uncounted := sorted(
        name for name, keys in listed.items() if not all(key and key.is_plain for key in keys)
    ):
        reason = f"Other tools cannot count {names_text(uncounted)}, who sign with security keys or passkeys"
        raise UserFacingError("export.not_countable", reason, "Demand the release key: add --release-key.")
    keys = {name: tuple(filter(None, listed[name])) for name in sorted(listed) if listed[name]}
    members = {
        role: {signer.name for signer in seated if role in signer.roles} & keys.keys() for role in roles
    }
    groups = tuple(_group_roles(rule.quorum, members))
    if short := next((group for group in groups if len(group.people) < group.count), None):
        reason = f"Without blocked keys, too few people are left for {short.roles}"
        raise UserFacingError("export.unreachable", reason, "Export it once they have new keys.")
    return groups, keys


def _group_roles(quorum: Sequence[RoleRequirement], members: Mapping[str, Set[str]]) -> Iterator[SignerGroup]:
    """By Hall's theorem, different people fill a quorum if each group of roles has as many people as seats.

    So a person in two roles counts once, and the tool only has to count.
    """
    for size in range(1, len(quorum) + 1):
        for needs in combinations(quorum, size):
            people = set(members[needs[0].role])
            for _ in needs:
                people = people.union(
                    *(
                        members[requirement.role]
                        for requirement in needs
                        if members[requirement.role] & people
                    )
                )
            # Else the group falls into parts without a common member, which demand the same.
            if size == 1 or all(members[requirement.role] & people for requirement in needs):
                roles = names_text([requirement.role for requirement in needs], limit=size) + " together" * (
                    size > 1
                )
                yield SignerGroup(
                    roles=roles,
                    count=sum(requirement.threshold for requirement in needs),
                    people=tuple(sorted(people)),
                )
