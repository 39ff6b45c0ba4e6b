# SPDX-License-Identifier: Apache-2.0
"""Builds policy entries with damaged roots, which the kernel's witness rules alone would accept."""

from collections.abc import Callable
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.proposals import Proposal, build_signed_policy
from tests.harness.in_memory_org import InMemoryOrg

type Roots = tuple[Envelope, ...]
type Damage = Callable[[Roots], Roots]


def omit_first_root(roots: Roots) -> Roots:
    return roots[1:]


def remove_signatures(roots: Roots) -> Roots:
    first, second, *later = roots
    return (first, replace(second, signatures=second.signatures[:1]), *later)


def corrupt_signatures(roots: Roots) -> Roots:
    first, second, *later = roots
    corrupted = tuple(replace(signature, sig=bytes(64)) for signature in second.signatures)
    return (first, replace(second, signatures=corrupted), *later)


DAMAGES: Final = {
    damage.__name__: damage for damage in (omit_first_root, remove_signatures, corrupt_signatures)
}
"""Each of these needs an organization that has already replaced its first root."""


def with_roots(org: InMemoryOrg, proposal: Proposal, damage: Damage) -> Entry:
    """Return the entry for a proposal, with damaged roots."""
    signed = build_signed_policy(proposal, org.state)
    body = PolicyEntryBody(signed=replace(signed, roots=damage(signed.roots)), inherited=proposal.inherited)
    return Entry(type=EntryType.POLICY, at=org.now, policy=proposal.policy.digest, body=body.to_json())
