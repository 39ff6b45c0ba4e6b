# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal team roles``, which proposes a new list of roles for a signer."""

from argparse import ArgumentParser

from quorumseal.cli.options import read_name
from quorumseal.policy.team_changes import set_accounts, set_roles
from signer_agent.organization.edit_command import propose
from signer_agent.startup import open_agent
from signer_agent.team import arguments

ABOUT = """\
Propose to give a signer exactly these roles. The other administrators then
sign the change with "quorumseal policy sign".

To cover for an absent colleague, list that colleague's role as well. To end
the cover, run this command again without that role. To remove all roles from
a person, use the role "everyone"."""


class Options(arguments.AccountOptions):
    """The options of ``quorumseal team roles``."""

    name: str
    roles: frozenset[str]


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("name", metavar="NAME", type=read_name, help="the signer whose roles to set")
    add("roles", metavar="ROLES", type=arguments.read_roles, help="all of their roles, separated by commas")
    arguments.add_account_option(parser)
    arguments.add_team_options(parser)


def run(options: Options) -> int:
    with open_agent(options) as agent:
        config = arguments.read_config_to_change(agent)
        config = set_roles(config, options.name, options.roles)
        numbers = arguments.choose_accounts(config, options.name, options)
        config = set_accounts(config, options.name, numbers)
        return propose(agent, config, options.to_edit_options(), as_json=options.json)
