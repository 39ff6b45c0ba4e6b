# SPDX-License-Identifier: Apache-2.0
"""Put one's signature on a proposal."""

from quorumseal.kernel.policy import Root
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.rules.proposals import Proposal, merge_proposals
from quorumseal.rules.state import LogState
from quorumseal.value import replace


def sign_proposal(proposal: Proposal, state: LogState | None, keys: list[PrivateKey]) -> Proposal:
    """Sign the next root with a key of the present one, and the policy with a key of its own root."""
    present = proposal.root if state is None else state.root
    for key in keys:
        signed = replace(proposal, root_signatures=(), policy_signatures=())
        if proposal.root_payload is not None and _lists(present, key):
            signed = replace(signed, root_signatures=sign_payload(proposal.root_payload, key).signatures)
        if _lists(proposal.root or present, key):
            signed = replace(signed, policy_signatures=sign_payload(proposal.policy_payload, key).signatures)
        proposal = merge_proposals(proposal, signed, state)
    return proposal


def _lists(root: Root | None, key: PrivateKey) -> bool:
    return root is not None and Key.of(key.public) in root.keys
