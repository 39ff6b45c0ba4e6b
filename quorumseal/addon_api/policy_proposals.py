# SPDX-License-Identifier: Apache-2.0
"""Lets an add-on's command propose a policy change without access to the signing key.

The add-on only describes the change. The agent displays the change, asks for confirmation, and signs it.
"""

from importlib import import_module
from typing import Protocol

from quorumseal.cli.options import AgentOptions
from quorumseal.policy.policy_config import PolicyConfig
from quorumseal.policy.policy_edits import PolicyEditOptions


class PolicyProposer(Protocol):
    """The interface of the agent's ``policy edit`` module, which add-ons use through ``propose``."""

    def propose_for_add_on(
        self, options: AgentOptions, config: PolicyConfig, edit_options: PolicyEditOptions, /, *, yes: bool
    ) -> None: ...


def propose(
    options: AgentOptions, config: PolicyConfig, edit_options: PolicyEditOptions, *, yes: bool
) -> None:
    """Propose ``config`` as the new policy, as ``quorumseal policy edit`` does. ``yes`` skips the prompt."""
    proposer: PolicyProposer = import_module("signer_agent.organization.edit_command")
    proposer.propose_for_add_on(options, config, edit_options, yes=yes)
