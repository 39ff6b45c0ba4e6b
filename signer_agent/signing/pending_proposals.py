# SPDX-License-Identifier: Apache-2.0
"""Validates the policy proposals that the coordinator reports, before a signer is asked to sign them."""

from quorumseal.errors import QuorumsealError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import Proposal, check_valid_successor, merge_proposals
from signer_agent.agent import Agent


def open_proposals(pending: PendingPolicyChanges, agent: Agent) -> list[Proposal]:
    """Return the proposals that could become the next policy, with any invalid signatures removed."""
    state = agent.state
    valid_proposals = {}
    for proposal in pending.proposals:
        if _has_unsigned_root(proposal, state):
            continue

        try:
            check_valid_successor(proposal, state, agent.history)
            valid_proposals[proposal.policy.digest] = merge_proposals(None, proposal, state)
        except QuorumsealError as error:
            # This is only a warning, because one member's proposal must not stop the other proposals.
            if error.code == "proposal.unreadable":
                agent.warn(
                    "A proposal has settings that this version cannot read. Upgrade Quorumseal to sign it."
                )

    return list(valid_proposals.values())


def _has_unsigned_root(proposal: Proposal, state: LogState) -> bool:
    """Return whether a proposal has a new root of trust that no current policy administrator has signed.

    The coordinator could have fabricated such a proposal, so it must not be offered for signing. Checking it
    further would also allow a denial of service, because matching its signers to approvals could take hours.
    """
    payload = proposal.root_payload
    if payload is None:
        return False

    return not any(
        state.root.signers_of(Envelope(payload=payload, signatures=(signature,)))
        for signature in proposal.root_signatures
    )
