# SPDX-License-Identifier: Apache-2.0
"""Checks that the computers that hold release keys have received the active policy."""

from typing import Final

from quorumseal.policy.fingerprints import fingerprint
from quorumseal.release_key.policy_receipts import fetch_unconfirmed_keys
from signer_agent.agent import Agent

NEXT_STEP: Final = 'Ask the coordinator\'s operator to run "quorumseal doctor", which shows the cause.'
_WAIT_SECONDS: Final = 15.0


def fetch_outdated_release_keys(agent: Agent) -> list[str]:
    """Return the fingerprints of release keys whose holders have not confirmed the active policy."""
    if not agent.state.policy.release_keys or agent.is_air_gapped:
        return []
    keys = fetch_unconfirmed_keys(agent.transport.call_add_on, agent.state, wait_seconds=_WAIT_SECONDS)
    return [fingerprint(key) for key in keys]


def outdated_key_warning(key_fingerprint: str) -> str:
    """Return the warning for a release key whose holder may still be using an old policy."""
    return (
        f"The computer that holds the release key {key_fingerprint} has not confirmed the active policy. "
        "Until it does, it may still trust people and keys that have been removed"
    )
