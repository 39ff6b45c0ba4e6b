# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal team reset``, which invites a signer again and proposes to replace their keys."""

from argparse import ArgumentParser
from collections.abc import Sequence
from datetime import datetime
from math import inf

from quorumseal.cli.options import read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_and_release_history import find_keys_of
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.policy.team_changes import check_can_reset, check_listed
from quorumseal.rules.proposals import Enrollment
from signer_agent.agent import Agent
from signer_agent.organization.edit_command import propose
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
--since here, which revokes all of the signer's everyday keys. With --phone,
only the signer's passkey is added, replaced, or revoked.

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

        enrollments = await_enrollments(agent, options, f"team reset {name}")
        if not enrollments:
            return ExitCode.WAITING

        edit_options = replace(options.to_edit_options(), new_keys_for=frozenset({name}))
        # Only the user's options decide what is revoked, because a thief can affect blocks and enrollments.
        if options.since and options.phone:
            passkeys = [key for key in find_keys_of(agent.history, name).values() if key.is_passkey]
            edit_options = replace(edit_options, revoke=frozenset(map(fingerprint, passkeys)))
        elif options.since:
            _check_joined_with_new_key(agent, name, enrollments, options.since)
            edit_options = replace(edit_options, revoke=frozenset({name}))

        config = arguments.read_config_to_change(agent)
        return propose(agent, config, edit_options, enrollments, as_json=options.json)


def _check_joined_with_new_key(
    agent: Agent, name: str, enrollments: Sequence[Enrollment], since: datetime
) -> None:
    """Fail if the signer has joined with a key that is still valid, such as a spare.

    The draft would revoke that key and drop its enrollment, so the signer's true reply would look forged.
    """
    listed = keyring_of(agent.state.policy).keys_of(name)
    valid = {key.id for key in listed} - agent.state.blocked
    if all(enrollment.key and enrollment.key.id in valid for enrollment in enrollments):
        raise UserFacingError(
            "usage.arguments",
            f"Nothing was signed, because {name} joined with one of their current keys, and"
            ' "team reset --since" would revoke that key too',
            f"Ask {name} whether that key is safe. If it is not, add --new-invitation, and have {name} join"
            " with a new key. If it is safe, block any stolen key that is not blocked yet, and then revoke"
            " only the blocked keys:",
            command=agent.home.command(f"policy sign --since {since.isoformat()}"),
        )
