# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal coordinator email`` command, which lists and changes the stored email addresses."""

import sys
from argparse import ArgumentParser
from collections.abc import Collection, Mapping, Set
from typing import Final

from coordinator.commands.mail_setup import read_named_address
from coordinator.membership.addresses import read_addresses, store_address
from coordinator.membership.store import load_membership
from coordinator.notifications.dispatcher import find_settings
from coordinator.server.database_checks import check_database
from coordinator.server.settings import (
    DataDirectory,
    DataDirOption,
    add_directory_option,
    in_directory,
    read_settings,
)
from quorumseal.channels.email_channel import EmailChannel
from quorumseal.channels.notification import AUDIT, recipients
from quorumseal.cli.options import CommandOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json

ABOUT: Final = """\
List, add, or change the addresses to which the coordinator sends email. For a
key share holder or a publisher, give its operator's address. The coordinator
can keep running. For example:

  quorumseal coordinator email alice=alice@acme.example

Confirm a change with the person, because whoever redirects their email can
hide an emergency release from them."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator email``."""

    addresses: list[tuple[str, str]]
    remove: list[str]


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("addresses", metavar="NAME=ADDRESS", type=read_named_address, nargs="*", help="an address to store")
    about = "delete an address (repeatable)"
    add("--remove", metavar="NAME", type=read_name, action="append", default=[], help=about)
    add_directory_option(parser)


def run(options: Options) -> int:
    changes = dict.fromkeys(options.remove, "") | dict(options.addresses)

    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        _check_not_overridden(changes, directory)
        with settings.open_database() as storage:
            state = check_database(settings, storage)
            with storage.writing() as transaction:
                for name, address in changes.items():
                    store_address(transaction, name, address)
                addresses = read_addresses(transaction)
                invited = load_membership(transaction).credentials.values()

    if state is None:
        known = frozenset(credential.name for credential in invited) | {AUDIT}
    else:
        known = recipients(state)

    if options.json:
        print_json({"done": True, "addresses": addresses})
    else:
        _draw(directory, addresses, known)
    return ExitCode.DONE


def _draw(directory: DataDirectory, addresses: Mapping[str, str], known: Set[str]) -> None:
    screen = Screen(sys.stdout)
    count = count_text(len(addresses), "email address", "email addresses")
    screen.say(Severity.FACT, f"The coordinator has stored {count}.")
    for name, address in sorted(addresses.items()):
        screen.add(f"{name}: {address}")

    for name in sorted(addresses.keys() - known):
        screen.say(
            Severity.WARNING, f"{name} is not a member, and gets no email until the policy lists that name."
        )
        screen.command("To delete the address:", directory.command(f"coordinator email --remove {name}"))

    screen.command("To check that everyone can be notified:", directory.command("doctor"))


def _check_not_overridden(names: Collection[str], directory: DataDirectory) -> None:
    """Refuse a change that would have no effect, because the settings file takes precedence."""
    notifications = find_settings(directory.settings_file)
    if notifications is None:
        return

    for channel in notifications.channels.values():
        for name in names:
            if isinstance(channel, EmailChannel) and channel.reaches(name):
                reason = f"Nothing was changed, because coordinator.toml sets the address of {name}"
                next_step = f"Change or delete to.{name} there, and restart the coordinator."
                raise UserFacingError("usage.arguments", reason, next_step)
