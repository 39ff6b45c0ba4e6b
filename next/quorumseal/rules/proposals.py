# SPDX-License-Identifier: Apache-2.0
"""What comes before a policy: an enrolment brings keys, and a proposal collects the root's signatures."""

from quorumseal.kernel.documents import Predicate
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.roots import SignedPolicy
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope, Signature
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import JsonObject, Name
from quorumseal.rules.state import LogState


class Enrolment(Predicate):
    """Who joins with which keys.  All three sign it, so nobody joins with another's key, or swaps one."""

    TYPE = "https://quorumseal.dev/enrolment/v1"

    organisation: Name
    name: Name
    key: Key | None = None
    """Signs statements; an auditor has none."""
    agent_key: Key
    voucher: Key
    """The key of an invitation, or a key that the policy lists for this signer."""


def open_enrolment(envelope: Envelope) -> Enrolment:
    """Return an enrolment that all its keys have signed.  The caller checks its voucher."""
    raise NotImplementedError


class Proposal(JsonObject):
    """The next policy, perhaps under a next root, with the signatures so far; unverified."""

    root_payload: Base64 | None = None
    policy_payload: Base64
    root_signatures: tuple[Signature, ...] = ()
    policy_signatures: tuple[Signature, ...] = ()
    inherited: tuple[Outcome, ...] = ()
    """Only one that starts a new log has any."""

    @property
    def root(self) -> Root | None:
        raise NotImplementedError

    @property
    def policy(self) -> Policy:
        """Its digest is the proposal's name."""
        raise NotImplementedError


def check_follows(proposal: Proposal, state: LogState | None) -> None:
    """Refuse a proposal that cannot be the next policy, whoever signs it, or whose root could never sign."""
    raise NotImplementedError


def merge_proposals(kept: Proposal | None, sent: Proposal, state: LogState | None) -> Proposal:
    """Return a proposal with the valid signatures of both, and no others."""
    raise NotImplementedError


def awaited_signers(proposal: Proposal, state: LogState | None) -> tuple[str, ...]:
    """Return whose signature would still help; nobody once it is complete.  All founders sign a founding."""
    raise NotImplementedError


def signed_policy_of(proposal: Proposal, state: LogState | None) -> SignedPolicy:
    """Return the body of the entry; refuse while signatures are missing."""
    raise NotImplementedError
