# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal coordinator init`` command, which creates a data directory and invites the signers."""

import sys
from argparse import SUPPRESS, ArgumentParser, ArgumentTypeError
from collections import defaultdict
from collections.abc import Mapping
from contextlib import closing
from typing import Final

from coordinator.operator.invitations import INVITATION_LIMITS, LOOPBACK_WARNING, draw_invitations, invite_all
from coordinator.operator.new_data_dir import (
    LayoutOptions,
    add_layout_options,
    making_directory,
    open_unused_database,
    read_layout,
    write_new_file,
)
from coordinator.server.bootstrap import read_policy_file, store_first_policy_draft
from coordinator.server.settings import (
    POLICY_FILE,
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    in_directory,
    is_loopback,
)
from quorumseal.cli.options import CommandOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.governance.bootstrap import read_initial_signers, suggest_policy_file
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.invitations import Invitation

ABOUT: Final = """\
Create a coordinator's data directory, and print an invitation for each initial
signer. The signers generate their keys and sign the first policy on their own
computers. For example:

  quorumseal coordinator init acme --product widget \\
    --signer alice=engineering --signer bob=security --signer carol=release \\
    --address coordinator.acme.example"""


class Options(CommandOptions, DataDirOption, LayoutOptions):
    """The options of ``quorumseal coordinator init``."""

    organization: str
    product: list[str]
    signer: list[tuple[str, set[str]]]
    policy: str | None
    demo: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("organization", metavar="ORGANIZATION", type=read_name, help="a name, such as acme")
    parser.add_argument(
        "--product",
        metavar="NAME",
        type=read_name,
        action="append",
        default=[],
        help="a product that you release (repeatable)",
    )
    parser.add_argument(
        "--signer",
        metavar="NAME=ROLE",
        type=_read_signer,
        action="append",
        default=[],
        help="an initial signer and their comma-separated roles (repeatable)",
    )
    parser.add_argument("--policy", metavar="FILE", help="use this policy instead of --product and --signer")
    add_layout_options(parser)
    add_directory_option(parser)
    parser.add_argument("--demo", action="store_true", help=SUPPRESS)


def run(options: Options) -> int:
    policy_file = _choose_policy_file(options)
    organisation, _ = read_initial_signers(policy_file, options.policy or POLICY_FILE)
    if options.policy is not None and organisation != options.organization:
        reason = f"{shell_quote(options.policy)} is for {organisation}, not for {options.organization}"
        raise UserFacingError("usage.arguments", reason, "Use the same organization name in both places.")
    with (
        in_directory(options.data_dir) as directory,
        making_directory(directory, organisation, read_layout(options)) as settings,
    ):
        write_new_file(directory, POLICY_FILE, policy_file.encode())
        with closing(open_unused_database(settings)) as storage, storage.writing() as transaction:
            invitations = invite_all(transaction, settings, store_first_policy_draft(transaction, settings))
    if options.json:
        lines = {name: str(invitation) for name, invitation in invitations.items()}
        path = str(directory.path)
        print_json({"done": True, "directory": path, "address": settings.address, "invitations": lines})
    else:
        _draw(settings, invitations)
    return ExitCode.DONE


def _choose_policy_file(options: Options) -> str:
    if options.policy is not None and not (options.product or options.signer or options.demo):
        return read_policy_file(options.policy)
    if options.policy is not None or not (options.product and options.signer):
        reason = "This command needs either both --product and --signer, or --policy alone"
        command = "quorumseal coordinator init --help"
        raise UserFacingError("usage.arguments", reason, "To see an example:", command=command)
    roles_of: dict[str, set[str]] = defaultdict(set)
    for name, roles in options.signer:
        roles_of[name] |= roles
    products = list(dict.fromkeys(options.product))
    return suggest_policy_file(options.organization, products, roles_of, demo=options.demo)


def _read_signer(text: str) -> tuple[str, set[str]]:
    name, _, roles = text.partition("=")
    if not roles:
        raise ArgumentTypeError("expected NAME=ROLE, such as alice=engineering")
    return read_name(name), set(map(read_name, roles.split(",")))


def _draw(settings: CoordinatorSettings, invitations: Mapping[str, Invitation]) -> None:
    screen, directory = Screen(sys.stdout), settings.directory
    name, path = settings.organisation, shell_quote(str(directory.path))
    screen.say(Severity.FACT, f"Created the coordinator for {name} in the directory {path}.")
    if all(map(is_loopback, settings.address.split(","))):
        screen.say(Severity.WARNING, LOOPBACK_WARNING)
    screen.line()
    screen.line(f"Send each signer their invitation privately. Each one {INVITATION_LIMITS}.")
    draw_invitations(screen, invitations.values())
    screen.line()
    screen.command("Start the coordinator before they join:", directory.command("coordinator run"))
