# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal team add``, which invites a new signer and proposes to add them to the policy."""

from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Mapping
from math import inf

from quorumseal.cli.options import read_name
from quorumseal.errors import ExitCode
from quorumseal.frozen import replace
from quorumseal.policy.policy_config import PolicyConfig
from quorumseal.policy.satisfiability import check_policy_config
from quorumseal.policy.team_changes import add_signer, set_accounts
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.recipients import ADDRESS
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.organization.edit_command import propose
from signer_agent.startup import open_agent
from signer_agent.team import arguments
from signer_agent.team.invitations import (
    InvitationOptions,
    add_invitation_options,
    await_enrollments,
    check_may_invite,
)

ABOUT = """\
Invite a new signer, wait until they have joined, and propose to add them. The
other administrators then sign the change with "quorumseal policy sign".

A person also becomes a witness if all people are witnesses, and becomes an
administrator if the administrators, or one of the person's protected roles,
have no one to spare.

You can interrupt this command and run it again. With --yes, or without a
terminal, it does not wait, and exits with code 5 until the signer has joined."""


class Options(InvitationOptions, arguments.AccountOptions):
    """The options of ``quorumseal team add``."""

    roles: frozenset[str]
    machine: bool
    email: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("name", metavar="NAME", type=read_name, help="the name to use for them in the policy")
    about = "their roles, separated by commas"
    add("roles", metavar="ROLES", nargs="?", default=frozenset(), type=arguments.read_roles, help=about)
    add("--machine", action="store_true", help="add a machine signer, such as a publisher")
    add("--email", metavar="ADDRESS", type=_read_email, help="where to notify them, or a machine's operator")
    arguments.add_account_option(parser)
    add_invitation_options(parser)
    arguments.add_team_options(parser)


def _read_email(text: str) -> str:
    if not ADDRESS.fullmatch(text):
        raise ArgumentTypeError("expected one email address, such as dave@acme.example")
    return text


def run(options: Options) -> int:
    name = options.name
    with open_agent(options, waits_seconds=inf if options.is_interactive else 0) as agent:
        check_may_invite(agent)
        config = _add(agent.state, options, {}, has_agent=not options.phone)

        hosts: set[str] = set()
        if name in config.people:
            hosts = {job.host for job in config.settings.jobs or ()}
        numbers = arguments.choose_accounts(config, name, options, asks_for=hosts)
        # A change that cannot work must fail now, and not after the person has joined.
        check_policy_config(set_accounts(config, name, numbers), is_first_policy=False)

        enrollments = await_enrollments(agent, options, _command_of(options, numbers), options.email or "")
        if not enrollments:
            return ExitCode.WAITING

        has_agent = all(enrollment.agent_key for enrollment in enrollments)
        config = _add(agent.sync_if_possible(), options, numbers, has_agent=has_agent)
        edit_options = replace(options.to_edit_options(), new_keys_for=frozenset({name}))
        return propose(agent, config, edit_options, enrollments, as_json=options.json)


def _add(state: LogState, options: Options, numbers: Mapping[str, str], *, has_agent: bool) -> PolicyConfig:
    config = add_signer(
        state.root, state.policy, options.name, options.roles, is_machine=options.machine, has_agent=has_agent
    )
    return set_accounts(config, options.name, numbers)


def _command_of(options: Options, numbers: Mapping[str, str]) -> str:
    """Return the arguments that repeat this command, including the answers to its prompts."""
    command = f"team add {options.name}"
    if options.roles:
        command += " " + ",".join(sorted(options.roles))
    if options.machine:
        command += " --machine"
    for host, number in numbers.items():
        command += f" --account {host}={number}"
    if options.email:
        command += f" --email {shell_quote(options.email)}"
    return command
