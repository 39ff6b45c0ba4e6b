# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal coordinator rotate-key`` command, which replaces the log key in two steps."""

import sys
from argparse import ArgumentParser
from pathlib import Path
from typing import Final

from coordinator.commands.log_proposals import make_hybrid, make_log_key, propose_log
from coordinator.server.database_checks import check_database
from coordinator.server.settings import (
    CoordinatorSettings,
    DataDirOption,
    add_directory_option,
    change_setting,
    in_directory,
    read_settings,
)
from coordinator.storage.storage import Storage
from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import read_public_key, resolve_source
from quorumseal.messages.formatting import root_text
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Replace the key that signs the log. The coordinator can keep running.

Run this command twice. The first run generates a key and proposes it to the
policy administrators. Once they have signed the proposal, the coordinator uses
the new key, and the second run removes the old key from the settings."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator rotate-key``."""

    key: str | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--key", metavar="SOURCE", help="use this existing Ed25519 key: a file, or ssh-agent:SHA256:…"
    )
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        with settings.open_database() as storage:
            state = check_database(settings, storage)
            keys = settings.public_log_keys()
            if state is None or state.policy.log.key not in keys:
                reason = "The policy administrators have not yet signed the first policy of this log"
                raise UserFacingError("coordinator.not_set_up", reason, "Try again after they have signed.")

            is_new_key_approved = len(keys) > 1 and keys[-1] == state.policy.log.key
            if is_new_key_approved and options.key is None:
                _retire(settings, as_json=options.json)
            else:
                _propose(settings, storage, state, options.key, as_json=options.json)
    return ExitCode.DONE


def _propose(
    settings: CoordinatorSettings, storage: Storage, state: LogState, given: str | None, *, as_json: bool
) -> None:
    """Propose a new log key. A repeated run reuses the key, in case a policy change voided the proposal."""
    if given is not None:
        source = resolve_source(given, Path.cwd())
    elif len(settings.log_key) > 1:
        source = settings.log_key[-1]
    else:
        source = make_log_key(settings)

    key_id = settings.open_log_key(source).public.id
    if any(listed.id == key_id for listed in state.policy.keys):
        raise UserFacingError("usage.arguments", "The policy already lists that key", "Use a different key.")

    source = make_hybrid(settings, source)
    key = Key.of(read_public_key(settings.source_of(source)))

    # Update the settings first, so that the administrators never approve a key that the coordinator lacks.
    other_keys = [log_key for log_key in settings.log_key if log_key != source]
    change_setting(settings.directory, "log_key", [*other_keys, source])
    propose_log(storage, key, origin=state.policy.log.origin)

    if as_json:
        print_json({"done": True, "proposed": fingerprint(key), "key": settings.source_of(source)})
        return

    screen = Screen(sys.stdout)
    screen.say(Severity.WAITING, f"Proposed a new log key. It must be approved by {root_text(state.root)}.")
    screen.facts([("Fingerprint", fingerprint(key)), ("Key", shell_quote(settings.source_of(source)))])
    screen.add("Read the fingerprint to the administrators, and keep a backup of the key.")
    screen.add("Before they sign, copy the key and the new log_key setting to every standby.")
    screen.command("Ask the administrators to run:", "quorumseal policy sign")
    screen.command("Then, to finish on this server:", settings.directory.command("coordinator rotate-key"))


def _retire(settings: CoordinatorSettings, *, as_json: bool) -> None:
    *former, current = settings.log_key
    change_setting(settings.directory, "log_key", current)

    retired = [settings.source_of(log_key) for log_key in former]
    if as_json:
        print_json({"done": True, "key": settings.source_of(current), "retired": retired})
        return

    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, "The new key now signs the log, and is the only log key in the settings.")
    screen.facts(("Destroy this old key", shell_quote(source)) for source in retired)
    command = settings.directory.command("coordinator backup FILE")
    screen.command("To make a backup that includes the change:", command)
