# SPDX-License-Identifier: Apache-2.0
"""The format of a proposal, without the rules in ``proposals``.

Every command loads the transports, which only carry proposals. They import this module, so that a command
such as ``approve`` does not load the code that checks and signs policies. Other code imports ``proposals``.

``tests/rules/test_proposals.py`` tests this format.
"""

from functools import cached_property
from typing import Annotated, Final

from quorumseal.errors import require
from quorumseal.kernel.documents import are_distinct, read_payload
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.policy import Policy, Root
from quorumseal.proofs.signatures.dsse import MAX_SIGNATURES, Signature
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import Bounds, JsonObject

MAX_ROOT_MEMBERS: Final = MAX_SIGNATURES
"""Each member's signature costs the coordinator and every agent a verification and a quorum calculation."""


class Proposal(JsonObject, dict=True, kw_only=True):
    """A proposed policy, optionally with a new root, and the unverified signatures collected so far."""

    root_payload: Base64 | None = None
    policy_payload: Base64
    root_signatures: Annotated[tuple[Signature, ...], Bounds(0, MAX_ROOT_MEMBERS)] = ()
    policy_signatures: Annotated[tuple[Signature, ...], Bounds(0, MAX_ROOT_MEMBERS)] = ()
    inherited: tuple[Outcome, ...] = ()
    """The outcomes to carry over from the old log. This is empty unless the proposal starts a new log."""

    def check(self) -> None:
        # Without this check, one message could force many signature verifications for the same key.
        for signatures in (self.root_signatures, self.policy_signatures):
            require(are_distinct(signature.keyid for signature in signatures), "format.malformed")

    @cached_property
    def root(self) -> Root | None:
        return None if self.root_payload is None else read_payload(self.root_payload, Root)

    @cached_property
    def policy(self) -> Policy:
        """The proposed policy. Its digest also identifies the proposal."""
        # The shared cache of policies would also keep the proposals that are refused.
        return read_payload(self.policy_payload, Policy)
