# SPDX-License-Identifier: Apache-2.0
"""Extracts a release's individual approvals for third-party tools such as cosign.

Third-party tools only verify signatures against public keys, so they never learn that a release has been
revoked.
"""

from collections.abc import Iterable

from quorumseal.frozen import Frozen
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.entries import Entry, read_body
from quorumseal.kernel.signers import load_key
from quorumseal.kernel.statements import Approval, Rejection
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.signatures.sigstore_export import sigstore_bundle


class SignedApproval(Frozen):
    """One signer's approval in its original signed envelope, with the key that signed it."""

    signer: str
    key: PublicKey
    envelope: Envelope

    @property
    def bundle(self) -> bytes:
        """The approval in the Sigstore bundle format."""
        return sigstore_bundle(self.envelope, self.key)


def approvals_of(ceremony: Ceremony, entries: Iterable[Entry]) -> list[SignedApproval]:
    """Return the most recent approval of each signer who did not reject the request, sorted by name.

    Args:
        entries: The ceremony's log entries in order, starting with the request.
    """
    statements = (decision.decision for decision in ceremony.decisions)
    rejecting = {statement.signer for statement in statements if isinstance(statement, Rejection)}
    found = {
        decision.decision.signer: SignedApproval(
            signer=decision.decision.signer, key=key, envelope=read_body(entry, Envelope)
        )
        for decision, entry in zip(ceremony.decisions, [*entries][1:], strict=False)
        if isinstance(decision.decision, Approval) and (key := load_key(decision.key))
    }
    return [found[name] for name in sorted(found.keys() - rejecting)]
