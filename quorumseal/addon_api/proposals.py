# SPDX-License-Identifier: Apache-2.0
"""How an add-on's command proposes a policy.  It gets no signing key: the agent shows, asks and signs."""

from importlib import import_module
from typing import Final

from quorumseal.cli.options import AgentOptions
from quorumseal.governance.changes import PolicyEditOptions
from quorumseal.governance.policy_config import PolicyConfig

_POLICY_EDIT: Final = "signer_agent.organization.edit_command"


def propose(
    options: AgentOptions, config: PolicyConfig, edit_options: PolicyEditOptions, *, yes: bool
) -> None:
    """Go on as ``policy edit`` does."""
    import_module(_POLICY_EDIT).propose_for_add_on(options, config, edit_options, yes=yes)
