# SPDX-License-Identifier: Apache-2.0
"""The arguments and prompts that several ``team`` commands share: roles and CI accounts."""

import re
import sys
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Set
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options, read_name
from quorumseal.cli.prompts import YesOption, add_yes_option, ask, can_ask
from quorumseal.errors import UserFacingError
from quorumseal.messages.formatting import all_of
from quorumseal.policy.policy_config import PolicyConfig, policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent
from signer_agent.organization import proposals

_ACCOUNT_ID: Final = "[1-9][0-9]{0,19}"


class TeamOptions(AgentOptions, YesOption, proposals.KeyChangeOptions):
    """The options that every ``team`` command has."""

    @property
    def is_interactive(self) -> bool:
        return not self.yes and can_ask()

    def to_edit_options(self) -> PolicyEditOptions:
        return PolicyEditOptions(confirmed=frozenset(self.key), since=self.since, is_unattended=self.yes)


class AccountOptions(TeamOptions):
    """The options of the commands that can set a person's CI account."""

    account: list[tuple[str, str]]


def add_team_options(parser: ArgumentParser) -> None:
    proposals.add_key_change_options(parser)
    add_yes_option(parser)
    add_agent_options(parser)


def add_account_option(parser: ArgumentParser, whose: str = "their") -> None:
    about = f"{whose} numeric account ID at the CI provider, which lets them start the CI job"
    parser.add_argument(
        "--account", action="append", default=[], type=_read_account, metavar="[HOST=]ID", help=about
    )


def read_roles(text: str) -> frozenset[str]:
    """Parse a list of roles, such as ``engineering,security``."""
    return frozenset(map(read_name, text.split(",")))


def read_config_to_change(agent: Agent) -> PolicyConfig:
    """Return the active policy's configuration, or fail before any prompt if the user cannot change it."""
    state = agent.sync_if_possible()
    proposals.check_may_propose(agent)
    return policy_config_of(state.root, state.policy)


def choose_accounts(
    config: PolicyConfig, name: str, options: AccountOptions, *, asks_for: Set[str] = frozenset()
) -> dict[str, str]:
    """Return a person's account IDs by host, from ``--account`` or from prompts for ``asks_for``."""
    numbers = _accounts_from_options(config, options)
    if not options.is_interactive:
        return numbers

    known_hosts = {account.host for account in config.settings.accounts or () if account.name == name}
    hosts_without_id = asks_for - known_hosts - numbers.keys()
    for host in sorted(hosts_without_id):
        if number := _ask_for_account(name, host):
            numbers[host] = number
    return numbers


def _accounts_from_options(config: PolicyConfig, options: AccountOptions) -> dict[str, str]:
    """Return the IDs in ``--account`` by host. The host may be omitted if the CI jobs have only one."""
    hosts = {job.host for job in config.settings.jobs or ()}
    only_host = min(hosts) if len(hosts) == 1 else ""
    numbers = {host or only_host: number for host, number in options.account}

    if numbers.keys() - hosts:
        reason = "Cannot tell which of the policy's CI jobs the account is for"
        choices = all_of({f"--account {host}=ID" for host in hosts}, "or")
        next_step = f"Use {choices}." if hosts else "The policy has no CI job, so omit --account."
        raise UserFacingError("usage.arguments", reason, next_step)
    return numbers


def _ask_for_account(name: str, host: str) -> str | None:
    prompt = f"To let {name} start the CI job, type their account ID at {host}, or press Enter to skip: "
    while answer := ask(prompt):
        if re.fullmatch(_ACCOUNT_ID, answer):
            return answer
        Screen(sys.stderr).line("An account ID is a number, such as 583231, and not a user name.")
    return None


def _read_account(text: str) -> tuple[str, str]:
    host, _, number = text.rpartition("=")
    if not re.fullmatch(_ACCOUNT_ID, number):
        raise ArgumentTypeError("expected a numeric account ID, like 583231 or github.com=583231")
    return host, number
