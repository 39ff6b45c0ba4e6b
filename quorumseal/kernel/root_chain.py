# SPDX-License-Identifier: Apache-2.0
"""From one pinned digest to a policy, as in TUF.  Signatures alone decide: no log, no clock."""

from typing import Annotated, Final

from quorumseal.errors import require
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.quorum import count_seats, fill_seats
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Bounds, JsonObject
from quorumseal.proofs.strict_json.values import digest_of

MAX_ROOTS: Final = 1000


class SignedPolicy(JsonObject):
    """A policy with the roots that lead to it, the oldest first; unverified."""

    roots: Annotated[tuple[Envelope, ...], Bounds(1, MAX_ROOTS)]
    policy: Envelope

    @property
    def root_digests(self) -> tuple[str, ...]:
        return tuple(digest_of(envelope.payload) for envelope in self.roots)


def open_policy(signed: SignedPolicy, pinned: str) -> Policy:
    """Return the policy if the pinned root, or a successor, signed it."""
    digests = signed.root_digests
    require(pinned in digests, "root.not_pinned")
    position = digests.index(pinned)
    root = read_payload(signed.roots[position].payload, Root)

    # P1.  Digests vouch for the roots before the pinned one, and signatures for those after it.
    later = root
    for envelope in reversed(signed.roots[:position]):
        require(later.previous == digest_of(envelope.payload), "root.chain")
        later = read_payload(envelope.payload, Root)
    for envelope in signed.roots[position + 1 :]:
        _check_signed_by(root, envelope)
        earlier, root = root, read_payload(envelope.payload, Root)
        require(root.previous == earlier.digest, "root.chain")

    # P2.
    _check_signed_by(root, signed.policy)
    policy = read_payload(signed.policy.payload, Policy)
    require(policy.root == root.digest, "root.chain")

    # P3.
    require(not policy.revokes_any_of(root), "policy.invalid")
    return policy


def seat_root_signers(root: Root, envelope: Envelope) -> dict[str, str]:
    """Return the role in which each signer of a root or policy sits.  Machines and passkeys do not govern."""
    signed = root.signers_of(envelope)
    roles_of = {signer.name: signer.roles for signer, key in signed if not (signer.machine or key.is_passkey)}
    return fill_seats(root.quorum, roles_of)


def _check_signed_by(root: Root, envelope: Envelope) -> None:
    require(len(seat_root_signers(root, envelope)) == count_seats(root.quorum), "root.quorum")
