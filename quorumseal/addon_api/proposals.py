# SPDX-License-Identifier: Apache-2.0
"""How an add-on's command proposes a policy.  It gets no signing key: the agent shows, asks and signs."""

from argparse import Namespace
from importlib import import_module
from typing import Final

from quorumseal.governance.changes import PolicyEditOptions
from quorumseal.governance.policy_config import PolicyConfig

_POLICY_EDIT: Final = "signer_agent.organization.edit_command"


def propose(arguments: Namespace, config: PolicyConfig, edit_options: PolicyEditOptions) -> None:
    """Go on as ``policy edit`` does.  The arguments have the host's options, and ``--yes``."""
    import_module(_POLICY_EDIT).propose_for_add_on(arguments, config, edit_options)
