# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator init``."""

import sys
from argparse import SUPPRESS, ArgumentParser, ArgumentTypeError
from collections import defaultdict
from collections.abc import Mapping
from contextlib import closing
from typing import Final

from coordinator.operator.invitations import SECRET_WARNING, draw_invitations, invite_all
from coordinator.operator.new_data_dir import (
    LayoutOptions,
    add_layout_options,
    making_directory,
    open_unused_database,
    read_layout,
    write_new_file,
)
from coordinator.server.addresses import is_loopback
from coordinator.server.bootstrap import offer_founding, read_policy_file
from coordinator.server.settings import (
    POLICY_FILE,
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    in_directory,
)
from quorumseal.cli.options import CommandOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.governance.bootstrap import read_founders, suggest_policy_file
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.invitations import Invitation

ABOUT: Final = """\
Set up a coordinator's directory, and print an invitation for each founder. They
make their keys on their own machines, and sign the first policy there.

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
    parser.add_argument("organization", metavar="ORGANIZATION", type=read_name, help="such as acme")
    parser.add_argument(
        "--product", metavar="NAME", type=read_name, action="append", default=[], help="what is released"
    )
    parser.add_argument(
        "--signer",
        metavar="NAME=ROLE",
        type=_read_signer,
        action="append",
        default=[],
        help="a founder; several roles have commas between them",
    )
    parser.add_argument("--policy", metavar="FILE", help="your own policy.toml, instead of those two")
    add_layout_options(parser)
    add_directory_option(parser)
    parser.add_argument("--demo", action="store_true", help=SUPPRESS)


def run(options: Options) -> int:
    policy_file = _choose_policy_file(options)
    organisation, _ = read_founders(policy_file, options.policy or POLICY_FILE)
    if options.policy is not None and organisation != options.organization:
        reason = f"{shell_quote(options.policy)} is for {organisation}, not for {options.organization}"
        raise UserFacingError("usage.arguments", reason, "Correct one of the two names.")
    with (
        in_directory(options.data_dir) as directory,
        making_directory(directory, organisation, read_layout(options)) as settings,
    ):
        write_new_file(directory, POLICY_FILE, policy_file.encode())
        with closing(open_unused_database(settings)) as storage, storage.writing() as transaction:
            invitations = invite_all(transaction, settings, offer_founding(transaction, settings))
    if options.json:
        lines = {name: str(invitation) for name, invitation in invitations.items()}
        print_json(
            {
                "done": True,
                "directory": str(directory.path),
                "address": settings.address,
                "invitations": lines,
            }
        )
    else:
        _draw(settings, invitations)
    return ExitCode.DONE


def _choose_policy_file(options: Options) -> str:
    if options.policy is not None and not (options.product or options.signer or options.demo):
        return read_policy_file(options.policy)
    if options.policy is not None or not (options.product and options.signer):
        reason = "It takes --product and a --signer for each founder, or else only --policy"
        raise UserFacingError("usage.arguments", reason, "For an example: quorumseal coordinator init --help")
    roles_of: dict[str, set[str]] = defaultdict(set)
    for name, roles in options.signer:
        roles_of[name] |= roles
    products = list(dict.fromkeys(options.product))
    return suggest_policy_file(options.organization, products, roles_of, demo=options.demo)


def _read_signer(text: str) -> tuple[str, set[str]]:
    name, _, roles = text.partition("=")
    if not roles:
        raise ArgumentTypeError("write it like alice=engineering")
    return read_name(name), set(map(read_name, roles.split(",")))


def _draw(settings: CoordinatorSettings, invitations: Mapping[str, Invitation]) -> None:
    screen, directory = Screen(sys.stdout), settings.directory
    screen.say(
        Severity.FACT,
        f"The coordinator of {settings.organisation} is set up in {shell_quote(str(directory.path))}",
    )
    if all(map(is_loopback, settings.address.split(","))):
        screen.say(
            Severity.WARNING, "Only this machine reaches it. Colleagues elsewhere need another --address."
        )
    screen.line()
    screen.line(f"Send each founder their line. {SECRET_WARNING}")
    draw_invitations(screen, invitations.values())
    screen.line()
    screen.command("Before they join, run it:", directory.command("coordinator run"))
