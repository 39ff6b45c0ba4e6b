# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator invite``."""

import sys
from argparse import ArgumentParser
from contextlib import closing
from typing import Final

from coordinator.membership.operations import withdraw
from coordinator.operator.invitations import SECRET_WARNING, draw_invitations, invite_all
from coordinator.server.bootstrap import offer_founding
from coordinator.server.database_checks import check_database
from coordinator.server.settings import (
    POLICY_FILE,
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    in_directory,
    read_settings,
)
from coordinator.storage.storage import Storage
from quorumseal.addon_api.hooks import PASSKEY_INVITER
from quorumseal.cli.options import CommandOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Print the command by which a newcomer or an auditor joins. It replaces their
earlier invitation, and the coordinator may run meanwhile.

Whoever joins can read the log. Only the root can give them a role."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator invite``."""

    name: str
    auditor: bool
    phone: bool
    withdraw: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", type=read_name, help="as the policy will name them")
    how = parser.add_mutually_exclusive_group()
    how.add_argument("--auditor", action="store_true", help="they only read, and need no signing key")
    how.add_argument("--phone", action="store_true", help="they approve with a passkey, and install nothing")
    how.add_argument("--withdraw", action="store_true", help="end their invitation, and what it has let in")
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        with closing(Storage(settings.database, settings.organisation)) as storage:
            if options.withdraw:
                _withdraw(storage, options.name, as_json=options.json)
            elif options.phone:
                _invite_passkey(settings, storage, options.name, as_json=options.json)
            else:
                _invite(settings, storage, options.name, auditor=options.auditor, as_json=options.json)
    return ExitCode.DONE


def _invite(
    settings: CoordinatorSettings, storage: Storage, name: str, *, auditor: bool, as_json: bool
) -> None:
    is_founded = check_database(settings, storage) is not None
    with storage.writing() as transaction:
        if not is_founded and (name in offer_founding(transaction, settings)) == auditor:
            raise _not_before_founding(settings, name, auditor=auditor)
        invitations = invite_all(transaction, settings, [name], auditor=auditor)
    if as_json:
        print_json({"done": True, "invitation": str(invitations[name])})
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"{name} is invited to {settings.organisation}{', to read its log' * auditor}.")
    screen.line(f"Send them this line. {SECRET_WARNING}")
    draw_invitations(screen, invitations.values())


def _invite_passkey(settings: CoordinatorSettings, storage: Storage, name: str, *, as_json: bool) -> None:
    if check_database(settings, storage) is None:
        reason = f"{settings.organisation} is not founded yet, and founders need keys of their own"
        raise UserFacingError("usage.arguments", reason, "Invite phones after the founding.")
    inviter = PASSKEY_INVITER.load()
    page = inviter.read_page(settings.directory.settings_file)
    with storage.writing() as transaction:
        invitations = invite_all(transaction, settings, [name], page=page)
    inviter.show_invitation(invitations[name], page, as_json=as_json)


def _not_before_founding(settings: CoordinatorSettings, name: str, *, auditor: bool) -> UserFacingError:
    if auditor:
        return UserFacingError(
            "usage.arguments", f"{name} is a founder, not an auditor", "Leave out --auditor."
        )
    return UserFacingError(
        "usage.arguments",
        f"{settings.organisation} is not founded yet, and {name} is no founder",
        f"Wait for the founding; or add them to {shell_quote(str(settings.directory.path / POLICY_FILE))}, and:",
        command=f"quorumseal coordinator invite {name}",
    )


def _withdraw(storage: Storage, name: str, *, as_json: bool) -> None:
    with storage.writing() as transaction:
        if not withdraw(transaction, name):
            next_step = f"If the policy lists their keys, two members stop those: quorumseal key block {name}"
            raise UserFacingError("invitation.unknown", f"{name} has no invitation to withdraw", next_step)
    if as_json:
        print_json({"done": True})
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"The invitation of {name} is withdrawn.")
    screen.add("Keys that came by it are refused, unless the policy lists them.")
