# SPDX-License-Identifier: Apache-2.0
"""Verifies the chain of signatures from a pinned root to a policy (specification rules P1 and P2).

The chain of signatures works as in The Update Framework.

Only digests and signatures are checked. The result does not depend on the log or on the current time.
"""

from collections.abc import Iterable
from typing import Annotated, Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.quorum import count_seats, fill_seats
from quorumseal.kernel.signers import ListedKey
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Bounds, JsonObject
from quorumseal.proofs.strict_json.values import digest_of

MAX_ROOTS: Final = 1000


class SignedPolicy(JsonObject):
    """An unverified policy and the chain of roots that leads to it, oldest root first."""

    roots: Annotated[tuple[Envelope, ...], Bounds(1, MAX_ROOTS)]
    policy: Envelope

    @property
    def root_digests(self) -> tuple[str, ...]:
        return tuple(digest_of(envelope.payload) for envelope in self.roots)


def open_policy(signed: SignedPolicy, pinned: str) -> Policy:
    """Verify that the pinned root, or one of its successors, signed the policy, and return the policy.

    ``pinned`` is the digest of a root that the caller trusts. The policy's expiry is not checked here.
    """
    return open_chain(signed, pinned)[0]


def open_chain(signed: SignedPolicy, pinned: str) -> tuple[Policy, bool]:
    """Do what ``open_policy`` does, and also return whether the chain of signatures is post-quantum.

    The chain is post-quantum if hybrid keys alone fill every quorum from the pinned root to the policy
    (specification rule V8).
    """
    digests = signed.root_digests
    require(pinned in digests, "root.not_pinned")
    position = digests.index(pinned)
    root = read_payload(signed.roots[position].payload, Root)

    # Roots before the pinned root are authenticated by digests (P1).
    later = root
    for envelope in reversed(signed.roots[:position]):
        require(later.previous == digest_of(envelope.payload), "root.chain")
        later = read_payload(envelope.payload, Root)

    # Each root after the pinned root must be signed by a quorum of its predecessor (P1).
    is_post_quantum = True
    for envelope in signed.roots[position + 1 :]:
        is_post_quantum &= _check_signed_by(root, envelope)
        earlier = root
        root = read_payload(envelope.payload, Root)
        require(root.previous == earlier.digest, "root.chain")

    # A quorum of the newest root must have signed the policy (P2).
    is_post_quantum &= _check_signed_by(root, signed.policy)
    policy = read_payload(signed.policy.payload, Policy)
    require(policy.root == root.digest, "root.chain")

    # The policy must not revoke a key that its own root still lists (P3).
    require(not policy.revokes_any_of(root), "policy.invalid")
    return policy, is_post_quantum


def _check_signed_by(root: Root, envelope: Envelope) -> bool:
    """Require the root's quorum to have signed an envelope, and return whether its hybrid keys suffice."""
    signed = root.signers_of(envelope)
    if not _is_quorum(root, signed):
        root.check_schemes_known(envelope)
        raise QuorumsealError("root.quorum")

    hybrid_keys = [listed for listed in signed if listed.key.is_hybrid]
    return _is_quorum(root, hybrid_keys)


def _is_quorum(root: Root, signed: Iterable[ListedKey]) -> bool:
    """Return whether signatures fill the root's quorum. Machine signers and passkeys do not count."""
    roles_of = {signer.name: signer.roles for signer, key in signed if not (signer.machine or key.is_passkey)}
    return len(fill_seats(root.quorum, roles_of)) == count_seats(root.quorum)
