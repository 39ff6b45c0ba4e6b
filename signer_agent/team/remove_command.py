# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal team remove``, which proposes to remove signers and to hand over their duties."""

from argparse import ArgumentParser
from collections.abc import Set

from quorumseal.cli.options import read_name
from quorumseal.cli.prompts import ask
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.messages.formatting import all_of
from quorumseal.policy.policy_config import PolicyConfig
from quorumseal.policy.team_changes import Vacancies, find_vacancies, remove_signers, set_accounts
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from signer_agent.organization.edit_command import RevocationOptions, add_revocation_options, propose
from signer_agent.organization.screens import open_screen
from signer_agent.startup import open_agent
from signer_agent.team import arguments

ABOUT = """\
Propose to remove a signer. The other administrators then sign the change with
"quorumseal policy sign". The signer's earlier approvals stay valid, unless you
add --revoke-key.

A successor takes the signer's place as an administrator, and gets each of the
signer's roles that would otherwise have too few members. They also sign policy
changes for those of the signer's protected roles that they then have. The
command asks for a successor and their CI account if they are needed."""


class Options(arguments.AccountOptions, RevocationOptions):
    """The options of ``quorumseal team remove``."""

    names: list[str]
    successor: str | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("names", metavar="NAME", nargs="+", type=read_name, help="the signer who leaves")
    parser.add_argument("--successor", metavar="NAME", type=read_name, help="the person who takes over")
    arguments.add_account_option(parser, "the successor's")
    add_revocation_options(parser)
    arguments.add_team_options(parser)


def run(options: Options) -> int:
    leaving = frozenset(options.names)
    with open_agent(options) as agent:
        config = arguments.read_config_to_change(agent)
        vacancies = find_vacancies(config, leaving)

        if agent.settings.name in leaving:
            command = f"quorumseal team remove {' '.join(options.names)}"
            if options.successor:
                command += f" --successor {options.successor}"
            next_step = "You can sign the change after a remaining administrator has proposed it with:"
            reason = "You cannot propose your own removal"
            raise UserFacingError("proposal.not_allowed", reason, next_step, command=command)

        successor = options.successor
        if successor is None and options.is_interactive:
            successor = _ask_for_successor(open_screen(as_json=options.json), config, leaving, vacancies)
        config = remove_signers(config, leaving, successor)

        if successor is not None:
            numbers = arguments.choose_accounts(config, successor, options, asks_for=vacancies.hosts)
            config = set_accounts(config, successor, numbers)
        elif options.account:
            raise UserFacingError(
                "usage.arguments", "--account requires a successor", "Add --successor NAME."
            )

        revoke = frozenset(options.revoke_key)
        unblock = frozenset(options.unblock)
        edit_options = replace(options.to_edit_options(), revoke=revoke, unblock=unblock)
        return propose(agent, config, edit_options, as_json=options.json)


def _ask_for_successor(
    screen: Screen, config: PolicyConfig, leaving: Set[str], vacancies: Vacancies
) -> str | None:
    """Say what the departure would leave vacant, if anything, and return the person whom the user chooses."""
    effects = [f"The {role} role would have too few members." for role in sorted(vacancies.roles)]
    if vacancies.has_no_spare_administrator:
        effects.append("No administrator would be left to spare.")
    effects += [f"No one could start the CI job at {host}." for host in sorted(vacancies.hosts)]
    if not effects:
        return None

    screen.say(Severity.WAITING, f"Someone should take over from {all_of(leaving)}.")
    for effect in effects:
        screen.say(Severity.WARNING, effect, indent=GAP)

    people = sorted(config.people.keys() - leaving - config.without_keys)
    prompt = "Type the successor's name, or press Enter to continue without one: "
    while answer := ask(prompt):
        if answer in people:
            return answer
        screen.line(
            f'Choose {names_text(people, "or")}. To add someone new, first use "quorumseal team add".'
        )
    return None
