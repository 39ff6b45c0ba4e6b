# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator rotate-key``."""

import sys
from argparse import ArgumentParser
from contextlib import closing
from pathlib import Path
from typing import Final

from coordinator.operator.log_proposals import make_log_key, propose_log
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
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.kernel.signers import Key
from quorumseal.keys.sources import resolve_source
from quorumseal.policy_text.formatting import root_text
from quorumseal.record.severity import Severity
from quorumseal.rules.state import LogState
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Replace the key that signs the log. The coordinator may run meanwhile.

The first run makes a key, and proposes it to the root. Once the root has
signed, the new key signs, and a second run takes the old one out of use."""


class Options(CommandOptions, DataDirOption):
    """The options of ``quorumseal coordinator rotate-key``."""

    key: str | None


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--key", metavar="SOURCE", help="take this Ed25519 key: a file, or ssh-agent:SHA256:…"
    )
    add_directory_option(parser)


def run(options: Options) -> int:
    with in_directory(options.data_dir) as directory:
        settings = read_settings(directory)
        with closing(Storage(settings.database, settings.organisation)) as storage:
            state, keys = check_database(settings, storage), settings.public_log_keys()
            if state is None or state.policy.log.key not in keys:
                reason = "The root has not yet signed the first policy of this log"
                raise UserFacingError("coordinator.not_founded", reason, "Run this again once it has.")
            if len(keys) > 1 and keys[-1] == state.policy.log.key and options.key is None:
                _retire(settings, as_json=options.json)
            else:
                _propose(settings, storage, state, options.key, as_json=options.json)
    return ExitCode.DONE


def _propose(
    settings: CoordinatorSettings, storage: Storage, state: LogState, given: str | None, *, as_json: bool
) -> None:
    """A run after the first proposes the same key again: another policy may have come in between."""
    if given is not None:
        source = resolve_source(given, Path.cwd())
    else:
        source = settings.log_key[-1] if len(settings.log_key) > 1 else make_log_key(settings)
    key = Key.of(settings.open_log_key(source).public)
    if key.id in {key.id for key in state.policy.keys}:
        raise UserFacingError("usage.arguments", "The policy lists that key already", "Name another one.")
    # The settings first: the root must never sign for a key that the coordinator cannot find.
    change_setting(
        settings.directory, "log_key", [*(each for each in settings.log_key if each != source), source]
    )
    propose_log(storage, key, origin=state.policy.log.origin)
    if as_json:
        print_json({"done": True, "proposed": fingerprint(key), "key": settings.source_of(source)})
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.WAITING, f"A new key for the log is proposed. It takes {root_text(state.root)}.")
    screen.facts(
        [("read to them", fingerprint(key)), ("keep a copy", shell_quote(settings.source_of(source)))]
    )
    screen.add("Each standby needs that key, and the new log_key in its settings, before they sign.")
    screen.command("They run:", "quorumseal policy sign")
    screen.command("Then, here:", settings.directory.command("coordinator rotate-key"))


def _retire(settings: CoordinatorSettings, *, as_json: bool) -> None:
    *former, present = settings.log_key
    change_setting(settings.directory, "log_key", present)
    retired = [settings.source_of(each) for each in former]
    if as_json:
        print_json({"done": True, "key": settings.source_of(present), "retired": retired})
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, "The new key signs the log, and the settings name it alone.")
    screen.facts(("destroy", shell_quote(each)) for each in retired)
    screen.command(
        "Make a backup that has the change:", settings.directory.command("coordinator backup FILE")
    )
