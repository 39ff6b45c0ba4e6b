# SPDX-License-Identifier: Apache-2.0
"""Decides which version a Git tag states, and which products it belongs to.

A tag belongs to the owners of its longest prefix, or to all products if it has no prefix. Only their releases
apply to it, so the quorum of another product cannot move the tag. A revocation of the tag's version counts
only if it is an owner's, but any product's revocation of its commit overrides the label ``kept``.

A product keeps its prefixes when the policy changes, because users still install the earlier tags.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence, Set

from quorumseal.frozen import Frozen
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.statements.policy_settings import Target, tag_prefix_in, targets_in
from signer_agent.monitor.approvals import Release

PrefixOwners = Mapping[str, Set[str]]
"""The products that own each tag prefix of a repository."""


class ParsedTag(Frozen, kw_only=False):
    """The version that a tag states, and the owners of its prefix if it has one."""

    version: str
    owners: Set[str] | None = None

    def belongs_to(self, product: str) -> bool:
        return self.owners is None or product in self.owners


def parse_tag(tag: str, owners: PrefixOwners) -> ParsedTag:
    """Split a tag after the longest prefix that is followed by a letter or a digit."""
    for prefix in sorted(owners, key=len, reverse=True):
        version = tag.removeprefix(prefix)
        if tag.startswith(prefix) and version[:1].isalnum():
            return ParsedTag(version, owners[prefix])
    return ParsedTag(tag)


def released_prefixes(releases: Sequence[Release]) -> set[tuple[str, str]]:
    """Return each prefix under which a release was approved, together with the release's product."""
    pairs = set()
    for release in releases:
        product = release.target.product
        pairs.add((tag_prefix_in(release.ceremony.policy, product), product))
    return pairs


def prefix_owners(
    history: LogHistory, location: str, targets: Sequence[Target], releases: Sequence[Release]
) -> PrefixOwners:
    """Return each prefix's owners: the first product to have it, and any that shared it with an owner."""
    if not location.startswith("git:"):
        return {}

    products = {target.product for target in targets}
    released_under = defaultdict[str, set[str]](set)
    for release in releases:
        if release.is_listed:  # A release that a new log left out may be a thief's.
            released_under[release.ceremony.policy.digest].add(release.target.product)

    owners = defaultdict[str, set[str]](set)
    for logged in all_policies(history):
        policy = logged.policy
        # A product must not acquire the default prefix from the policies before it was in use.
        in_use = {target.product for target in targets_in(policy) if target.location == location}
        in_use |= released_under[policy.digest]

        for product in products & in_use:
            prefix = tag_prefix_in(policy, product)
            is_shared = any(tag_prefix_in(policy, owner) == prefix for owner in owners[prefix])
            if is_shared or not owners[prefix]:
                owners[prefix].add(product)
    return dict(owners)
