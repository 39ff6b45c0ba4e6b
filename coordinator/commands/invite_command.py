# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal coordinator invite`` command, which creates or withdraws an invitation."""

import sys
from argparse import ArgumentParser
from typing import Final

from coordinator.commands.invitations import INVITATION_LIMITS, draw_invitations, invite_all, make_invitations
from coordinator.membership.operator_changes import set_absent, withdraw
from coordinator.server.bootstrap import store_first_policy_draft
from coordinator.server.database_checks import check_database
from coordinator.server.settings import (
    POLICY_FILE,
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    in_directory,
    read_settings,
)
from coordinator.storage.storage import Storage, Transaction
from quorumseal.cli.options import CommandOptions, read_name
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.messages.policy_errors import explain_policy_error
from quorumseal.policy.report_types import PolicyError
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.statements.policy_settings import agent_keys_of
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Invite an auditor or an initial signer. This replaces their earlier invitation.
If an initial signer is away, --withdraw lets the setup continue, and the first
policy lists that signer without keys. The coordinator can keep running.

After the setup, administrators invite signers with "quorumseal team add". For
an existing signer, this command prints an invitation that only gives their
agent the coordinator's address and certificate."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator invite``."""

    name: str
    auditor: bool
    locked_out: bool
    withdraw: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", type=read_name, help="the name to use for them in the policy")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--auditor", action="store_true", help="invite a read-only member with no signing key")
    kind.add_argument(
        "--locked-out", action="store_true", help="invite an administrator whom no colleague can invite"
    )
    kind.add_argument("--withdraw", action="store_true", help="cancel the invitation and any pending keys")
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        with settings.open_database() as storage:
            if options.withdraw:
                _withdraw(settings, storage, options.name, as_json=options.json)
            else:
                _invite(settings, storage, options)
    return ExitCode.DONE


def _invite(settings: CoordinatorSettings, storage: Storage, options: Options) -> None:
    name = options.name
    state = check_database(settings, storage)
    if state is None or options.auditor:
        _register(settings, storage, options, is_created=state is not None)
    elif options.locked_out:
        # Inviting needs an administrator's agent key. If those are all lost or blocked, the administrators
        # could otherwise never use their spare or offline keys.
        if name not in state.root.persons:
            raise _ask_administrator_error(state, name)
        _register(settings, storage, options, is_created=True)
    elif any(agent.name == name for agent in agent_keys_of(state.policy)):
        _show_address(settings, name, as_json=options.json)
    else:
        raise _ask_administrator_error(state, name)


def _register(settings: CoordinatorSettings, storage: Storage, options: Options, *, is_created: bool) -> None:
    """Store and print an invitation that can enroll keys."""
    name = options.name
    auditor = options.auditor
    with storage.writing() as transaction:
        if not is_created:
            initial_signers = store_first_policy_draft(transaction, settings)
            is_allowed = name not in initial_signers if auditor else name in initial_signers
            if not is_allowed:
                raise _initial_setup_error(settings, name, auditor=auditor)
            set_absent(transaction, name, is_absent=False)
        invitations = invite_all(transaction, settings, [name], auditor=auditor)

    if options.json:
        print_json({"done": True, "invitation": str(invitations[name])})
        return

    screen = Screen(sys.stdout)
    role = " as an auditor" if auditor else ""
    screen.say(Severity.FACT, f"Invited {name} to {settings.organization}{role}.")
    screen.line(f"Send them this invitation privately. It {INVITATION_LIMITS}.")
    draw_invitations(screen, invitations.values())


def _show_address(settings: CoordinatorSettings, name: str, *, as_json: bool) -> None:
    """Print an invitation that is not registered, and therefore gives no access."""
    invitation = make_invitations(settings, [name])[name]
    if as_json:
        print_json({"done": True, "invitation": str(invitation)})
        return

    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"This invitation points the existing agent of {name} to this coordinator.")
    screen.line(f'It cannot enroll keys. For new keys, an administrator runs "quorumseal team reset {name}".')
    draw_invitations(screen, [invitation])


def _ask_administrator_error(state: LogState, name: str) -> UserFacingError:
    is_signer = any(signer.name == name for signer in state.policy.signers)
    subcommand = f"reset {name}" if is_signer else f"add {name} ROLE"
    return UserFacingError(
        "invitation.not_allowed",
        f"After the initial setup, only a policy administrator can invite {name} as a signer",
        "For read-only access, use --auditor. Otherwise, ask an administrator to run:",
        command=f"quorumseal team {subcommand}",
    )


def _initial_setup_error(settings: CoordinatorSettings, name: str, *, auditor: bool) -> UserFacingError:
    if auditor:
        reason = f"{name} is an initial signer, so they cannot be invited as an auditor"
        return UserFacingError("usage.arguments", reason, "Run the command again without --auditor.")

    policy_file = shell_quote(str(settings.directory.path / POLICY_FILE))
    return UserFacingError(
        "usage.arguments",
        f"{settings.organization} has not been created yet, and {name} is not one of its initial signers",
        f"An administrator can invite {name} after the setup. To invite {name} now, add them to "
        f"{policy_file}, and run:",
        command=f"quorumseal coordinator invite {name}",
    )


def _withdraw(settings: CoordinatorSettings, storage: Storage, name: str, *, as_json: bool) -> None:
    is_created = check_database(settings, storage) is not None
    with storage.writing() as transaction:
        is_initial = False
        if not is_created:
            initial_signers = store_first_policy_draft(transaction, settings)
            is_initial = name in initial_signers
        if is_initial:
            _continue_without(transaction, name)

        was_invited = withdraw(transaction, name)
        if not was_invited and not is_initial:
            next_step = (
                f'To block keys that are in the policy, members can run "quorumseal key block {name}".'
            )
            raise UserFacingError("invitation.unknown", f"{name} has no invitation to withdraw", next_step)

    if as_json:
        print_json({"done": True})
        return

    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"Withdrew the invitation for {name}.")
    screen.add("Keys that were enrolled with this invitation are now rejected, unless the policy lists them.")
    if is_initial:
        screen.add(f"The setup continues, and the first policy lists {name} without keys.")
        screen.command("To add the keys later, an administrator runs:", f"quorumseal team add {name}")


def _continue_without(transaction: Transaction, name: str) -> None:
    try:
        set_absent(transaction, name, is_absent=True)
    except PolicyError as unworkable:
        error = explain_policy_error(unworkable)
        error.lead = f"Nothing was changed, because the setup cannot continue without {name}"
        raise error from None
