# SPDX-License-Identifier: Apache-2.0
"""Finds what the operator of a key share holder has to accept. Only the holder's own files can say so."""

from quorumseal.policy.threshold_keys import find_unaccepted
from quorumseal.statements.policy_settings import threshold_keys_of
from signer_agent.agent import Agent


def describe_unaccepted(agent: Agent) -> dict[str, str]:
    """Return a message for each product that needs ``release-key accept`` on this computer."""
    policy = agent.state.policy
    held = {
        product: key
        for product, key in threshold_keys_of(policy).items()
        if agent.settings.name in key.holders
    }
    if not held:
        return {}

    from signer_agent.release_key.threshold.share_files import ShareFiles  # Only holders pay for this import.

    messages = {}
    for product, key in held.items():
        policies = ShareFiles(agent.home).find_policies(product, key, agent.history)
        if find_unaccepted(policies, policy, product):
            subject = "a policy change" if policies else "the key"
            messages[product] = f"You have not accepted {subject} for {product}"
    return messages
