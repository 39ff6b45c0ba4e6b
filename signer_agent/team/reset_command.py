# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal team reset``, which invites a signer again and proposes to replace their keys."""

from argparse import ArgumentParser
from math import inf

from quorumseal.cli.options import read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.messages.pending_blocks import list_pending_blocks
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.policy.team_changes import check_can_reset, check_listed
from signer_agent.agent import Agent
from signer_agent.organization.edit_command import propose
from signer_agent.signing.statements import now
from signer_agent.startup import open_agent
from signer_agent.team import arguments
from signer_agent.team.invitations import (
    InvitationOptions,
    add_invitation_options,
    await_enrollments,
    check_may_invite,
    find_enrollments,
)

ABOUT = """\
Give a signer new keys, after a forgotten passphrase or for a new computer.
This invites the signer, waits until they have joined again, and proposes the
new keys. The other administrators then sign with "quorumseal policy sign".

The old keys are removed, but their earlier approvals stay valid. If someone
else may have the old keys, first use "quorumseal key block", and then add
--since here. With --phone, only the signer's passkey is added or replaced.

You can interrupt this command and run it again. With --yes, or without a
terminal, it does not wait, and exits with code 5 until the signer has joined."""


class Options(InvitationOptions):
    """The options of ``quorumseal team reset``."""


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", type=read_name, help="the signer who needs new keys")
    add_invitation_options(parser)
    arguments.add_team_options(parser)


def run(options: Options) -> int:
    name = options.name
    with open_agent(options, waits_seconds=inf if options.is_interactive else 0) as agent:
        check_may_invite(agent)
        pending = []
        if not options.new_invitation:
            pending = find_enrollments(agent, agent.transport.get_pending(), name)

        # A passkey has no agent key, and replaces no other key.
        replaces_keys = not options.phone
        if pending:
            replaces_keys = any(enrollment.agent_key for enrollment in pending)

        if replaces_keys:
            check_can_reset(agent.state.root, agent.state.policy, name)
        else:
            check_listed(policy_config_of(agent.state.root, agent.state.policy), {name})

        has_enrolled_passkey = bool(pending) and not replaces_keys
        if name == agent.settings.name and not has_enrolled_passkey:
            command = f"quorumseal team reset {name}"
            if options.phone:
                command += f" --phone {options.phone}"
            reason = "You cannot reset your own keys"
            next_step = "Ask another administrator to run:"
            raise UserFacingError("proposal.not_allowed", reason, next_step, command=command)

        if options.since:
            _check_blocked(agent, name)

        enrollments = await_enrollments(agent, options, f"team reset {name}")
        if not enrollments:
            return ExitCode.WAITING

        edit_options = replace(options.to_edit_options(), new_keys_for=frozenset({name}))
        config = arguments.read_config_to_change(agent)
        return propose(agent, config, edit_options, enrollments, as_json=options.json)


def _check_blocked(agent: Agent, name: str) -> None:
    """Refuse ``--since`` until the block is complete, because a reset revokes only blocked keys."""
    state = agent.state
    listed = {key.id for key in keyring_of(state.policy).keys_of(name)}
    is_pending = any(block.vote.owner == name for block in list_pending_blocks(state, at=now()))
    if is_pending or (listed and not listed & state.blocked):
        raise UserFacingError(
            "usage.arguments",
            f"--since revokes only blocked keys, and the keys of {name} are not all blocked",
            "If the stolen keys are already revoked, omit --since. Otherwise, two people first run:",
            command=agent.home.command(f"key block {name}"),
        )
