# SPDX-License-Identifier: Apache-2.0
"""The options of ``coordinator init`` that enroll the holders of a threshold key with the initial signers.

A holder that the first policy lists needs no policy change of its own. These options create no key. Each
holder's operator still creates a share, and accepts the rule and the approvers.
"""

from argparse import ArgumentParser
from collections.abc import Mapping
from typing import Final

from coordinator.commands.invitations import draw_invitations
from quorumseal.cli.options import read_name
from quorumseal.errors import UserFacingError
from quorumseal.messages.formatting import all_of
from quorumseal.policy.policy_config import PolicyConfig
from quorumseal.policy.satisfiability import roles_in
from quorumseal.rpc.invitations import Invitation
from quorumseal.statements.policy_settings import HOLDERS, MAX_HOLDERS, MIN_HOLDERS
from quorumseal.terminal.screen import Screen

MIN_WITNESSING_HOLDERS: Final = 3
"""A majority of two holders is both of them, so one stopped server would stall every release."""


class HolderOptions:
    """The options that ``add_holder_options`` adds."""

    holder: list[str]
    holders_as_witnesses: bool


def add_holder_options(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--holder",
        metavar="NAME",
        type=read_name,
        action="append",
        default=[],
        help="a server for one share of a threshold key (repeatable)",
    )
    parser.add_argument(
        "--holders-as-witnesses",
        action="store_true",
        help="make the holders the only witnesses, and require a majority",
    )


def check_holder_options(options: HolderOptions, config: PolicyConfig) -> None:
    """Raise ``usage.arguments`` unless the holders fit into a policy."""
    holders = set(options.holder)
    if options.holders_as_witnesses and len(holders) < MIN_WITNESSING_HOLDERS:
        reason = f"--holders-as-witnesses needs at least {MIN_WITNESSING_HOLDERS} holders"
        raise UserFacingError("usage.arguments", reason, "Give --holder once for each role's server.")

    if not holders:
        return

    if not MIN_HOLDERS <= len(holders) <= MAX_HOLDERS:
        reason = f"A threshold key needs {MIN_HOLDERS} to {MAX_HOLDERS} holders"
        raise UserFacingError("usage.arguments", reason, "Give --holder once for each role's server.")

    if taken := holders & config.roles_of.keys():
        reason = f"Another signer already has the name {min(taken)}"
        raise UserFacingError("usage.arguments", reason, "Give each holder its own name, such as sec-1.")

    # A rule that uses this role would let the holders request, approve, or veto.
    people_have_role = any(HOLDERS in roles for roles in config.people.values())
    if people_have_role or HOLDERS in roles_in(*config.rules):
        reason = f"The role {HOLDERS} is reserved for the servers that --holder names"
        raise UserFacingError("usage.arguments", reason, "Use another role for people and in rules.")


def select_invitations(config: PolicyConfig, invitations: Mapping[str, Invitation]) -> dict[str, Invitation]:
    """Return the invitations of the machine signers that have the role ``holders``."""
    return {name: line for name, line in invitations.items() if HOLDERS in config.machines.get(name, ())}


def draw_holders(screen: Screen, config: PolicyConfig, invitations: Mapping[str, Invitation]) -> None:
    """Print the holders' invitations, and what depends on the holders if they are the only witnesses."""
    if not invitations:
        return

    screen.line("These are for the key share holders. Each needs a server that only its own role controls.")
    draw_invitations(screen, invitations.values(), "join --no-passphrase")

    if config.witnesses == frozenset(invitations):
        screen.line(
            f"The only witnesses are {all_of(invitations)}. Releases, emergencies, and status files wait "
            f"unless {config.witness_threshold} of them are running."
        )
