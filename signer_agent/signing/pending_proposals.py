# SPDX-License-Identifier: Apache-2.0
"""The proposals that a member could sign.  Until they are checked, they are the coordinator's word."""

from quorumseal.errors import QuorumsealError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.proposals import Proposal, check_valid_successor, merge_proposals
from quorumseal.rules.state import LogState
from quorumseal.wire.transport import PendingPolicyChanges
from signer_agent.agent import Agent


def open_proposals(pending: PendingPolicyChanges, agent: Agent) -> list[Proposal]:
    """Return those that could be the next policy, with their valid signatures alone."""
    state, found = agent.state, {}
    for proposal in pending.proposals:
        if _has_made_up_root(proposal, state):
            continue
        try:
            check_valid_successor(proposal, state, agent.history)
            found[proposal.policy.digest] = merge_proposals(None, proposal, state)
        except QuorumsealError as error:
            # This is only a warning, because one member's proposal must not stop the other proposals.
            if error.code == "proposal.unreadable":
                agent.warn(
                    "A proposal has settings that this version cannot read. Upgrade Quorumseal to sign it."
                )
    return list(found.values())


def _has_made_up_root(proposal: Proposal, state: LogState) -> bool:
    """Nobody may sign one that no member has signed, and seating its signers could take hours."""
    payload = proposal.root_payload
    return payload is not None and not any(
        state.root.signers_of(Envelope(payload=payload, signatures=(signature,)))
        for signature in proposal.root_signatures
    )
