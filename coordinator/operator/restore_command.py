# SPDX-License-Identifier: Apache-2.0
"""``quorumseal coordinator restore``."""

import os
import sys
from argparse import ArgumentParser
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from coordinator.log.backup import abandon_database
from coordinator.log.rollback_detector import list_awaited
from coordinator.operator.invitations import direct_members, draw_invitations
from coordinator.operator.log_proposals import make_log_key, propose_log
from coordinator.operator.new_data_dir import (
    DataDirOptions,
    LayoutOptions,
    add_layout_options,
    making_directory,
    open_unused_database,
    read_layout,
)
from coordinator.operator.published_status import (
    compare_with_published,
    find_status_files,
    is_status_file,
)
from coordinator.operator.restore import (
    RestoreResult,
    check_stopped,
    continue_without,
    find_organization,
    is_stopped,
    restore,
)
from coordinator.publication.documents import STATUS_NAME
from coordinator.server.addresses import is_loopback
from coordinator.server.bootstrap import origin_of
from coordinator.server.database_checks import check_database
from coordinator.server.settings import (
    CoordinatorSettings,
    DataDirectory,
    DataDirOption,
    add_directory_option,
    change_setting,
    in_directory,
    read_settings,
)
from coordinator.storage.engines import address_of
from coordinator.storage.storage import Storage
from quorumseal.cli.options import CommandOptions
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.kernel.signers import Key
from quorumseal.policy_text.formatting import root_text
from quorumseal.record.severity import Severity
from quorumseal.rules.policy_settings import agent_keys_of
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Bring the log back, from a backup or from any agent's copy (fetch --log FILE).

A backup replaces the database, which is put aside; stop the coordinator
first. Each copy adds the entries that the database lacks. With --database,
the log moves there, and the settings name it.

A restored database answers only reads until every witness has confirmed that
it has no newer entries. Without FILE, this command lists the witnesses that
have not answered. It fails if the database lacks a policy or an outcome that
is in the published status.json, and the coordinator then writes nothing. For
--new-log and --without, download that file and name it as a FILE, because the
one in publish_to may be outdated.

If a witness cannot be reached, or the log's key or its last entries are lost
for good, --new-log proposes a new log to the root. Name every member's copy:
what none of them has is lost. It makes the directory if there is none; the other
options are for that case."""
_RISK: Final = (
    "Entries that only an absent witness has are lost. If there are any, the coordinator stops "
    "when that witness returns, until the root starts a new log."
)


class Options(CommandOptions, DataDirOption, LayoutOptions):
    """The options of ``quorumseal coordinator restore``."""

    files: list[str]
    new_log: bool
    without: list[str]
    no_status: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("files", nargs="*", metavar="FILE", help="a backup, agents' copies, or status.json")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--new-log", action="store_true", help="go on in a new log, with a new key")
    choice.add_argument(
        "--without",
        action="append",
        default=[],
        metavar="NAME",
        help="stop waiting for this witness; if it has newer entries, its return stops the coordinator",
    )
    parser.add_argument(
        "--no-status",
        action="store_true",
        help="continue without the published status.json; a revoked release may verify again",
    )
    add_layout_options(parser)
    add_directory_option(parser)


def run(options: Options) -> int:
    files, layout = [*map(Path, options.files)], read_layout(options)
    with in_directory(options.data_dir) as directory:
        has_settings = os.path.lexists(directory.settings_file)
        if logs := _backups_and_copies(files):
            organisation = find_organization(logs)
        elif has_settings and layout.database is None:
            organisation = read_settings(directory).organisation
        else:
            reason = "A new directory or database needs a backup or a copy of the log, and none was named"
            next_step = "Name one as FILE, or name the coordinator's existing directory with --data-dir."
            raise UserFacingError("usage.arguments", reason, next_step)
        _require_status_file(options, files)
        if has_settings:
            settings = _choose_settings(directory, layout, organisation)
            if options.new_log:
                begun = _begin_in_place(settings, files, no_status=options.no_status)
                _report_new_log(*begun, files, as_json=options.json)
            else:
                _continue_log(
                    settings, files, options.without, no_status=options.no_status, as_json=options.json
                )
        elif options.new_log:
            begun = _begin_in_new_directory(
                directory, organisation, layout, files, no_status=options.no_status
            )
            _report_new_log(*begun, files, as_json=options.json)
        else:
            named = " ".join(map(shell_quote, _with_status_file(files)))
            raise UserFacingError(
                "usage.settings",
                f"{shell_quote(str(directory.path))} has no settings, and no key for the log",
                "Put your copy of its settings and keys back. If those are lost for good:",
                command=f"quorumseal coordinator restore {named} --new-log --address HOST",
            )
    return ExitCode.DONE


def _require_status_file(options: Options, files: Sequence[Path]) -> None:
    """Refuse to give up entries unless the operator names the status file, or explicitly does without it."""
    if not (options.new_log or options.without) or options.no_status or any(map(is_status_file, files)):
        return
    words = [*_with_status_file(files), *(["--new-log"] if options.new_log else [])]
    given = [
        *(("--without", name) for name in options.without),
        *(("--address", options.address), ("--listen", options.listen), ("--database", options.database)),
        *(("--publish-to", options.publish_to), ("--passphrase-file", options.passphrase_file)),
    ]
    words += [word for option, value in given if value for word in (option, value)]
    raise UserFacingError(
        "usage.arguments",
        "Nothing was changed: without the published status.json, a lost revocation could go unnoticed",
        "If you cannot get that file, add --no-status. Otherwise, download it from where consumers get it, "
        "save it in this directory, and run:",
        command=f"quorumseal coordinator restore {' '.join(map(shell_quote, words))}",
    )


def _with_status_file(files: Sequence[Path]) -> list[str]:
    return [*map(str, files), *([] if any(map(is_status_file, files)) else [STATUS_NAME])]


def _backups_and_copies(files: Sequence[Path]) -> list[Path]:
    return [file for file in files if not is_status_file(file)]


def _choose_settings(
    directory: DataDirectory, layout: DataDirOptions, organisation: str
) -> CoordinatorSettings:
    settings = read_settings(directory)
    if layout.address or layout.listen or layout.publish_to or layout.passphrase_file:
        reason = (
            f"{shell_quote(str(directory.settings_file))} is there already, so only --database can be changed"
        )
        raise UserFacingError(
            "usage.arguments", reason, "Edit that file, or name a new directory with --data-dir."
        )
    if organisation != settings.organisation:
        reason = (
            f"That file has the log of {organisation}, and this is the coordinator of {settings.organisation}"
        )
        raise UserFacingError(
            "coordinator.other_organization", reason, "Name another file, or another directory."
        )
    if layout.database in (None, settings.database):
        return settings
    check_stopped(settings)
    return replace(settings, database=layout.database or "")


def _restore_in_place(
    settings: CoordinatorSettings, files: Sequence[Path], *, has_key: bool = True
) -> RestoreResult:
    restored = restore(settings, _backups_and_copies(files), has_key=has_key)
    if settings.database != (former := read_settings(settings.directory).database):
        change_setting(settings.directory, "database", settings.database)
        abandon_database(former)
    return restored


def _begin_in_place(
    settings: CoordinatorSettings, files: Sequence[Path], *, no_status: bool
) -> tuple[CoordinatorSettings, RestoreResult]:
    """The high-water mark stays: it holds until the root has given up what the old log lacks."""
    check_stopped(settings)
    restored = _restore_in_place(settings, files, has_key=False)
    restored.require_state()
    with _explaining(restored, "no new log was proposed"):
        if error := compare_with_published(settings, files, forget_earlier=no_status):
            raise error
    # The former key stays in the settings if it is there: the root may prefer to wait for the lost entries.
    kept = [each for each in settings.log_key if not settings.is_missing(each)]
    change_setting(settings.directory, "log_key", [*kept, make_log_key(settings)])
    settings = read_settings(settings.directory)
    _propose_new_log(settings)
    return settings, restored


def _begin_in_new_directory(
    directory: DataDirectory,
    organisation: str,
    layout: DataDirOptions,
    files: Sequence[Path],
    *,
    no_status: bool,
) -> tuple[CoordinatorSettings, RestoreResult]:
    with making_directory(directory, organisation, layout) as settings:
        if layout.database is not None:
            open_unused_database(settings).close()
        restored = restore(settings, _backups_and_copies(files), has_key=False)
        restored.require_state()
        try:
            if loss := compare_with_published(settings, files, forget_earlier=no_status):
                raise loss
        except UserFacingError as error:
            error.lead = "No new log was proposed"
            raise
        _propose_new_log(settings)
    return settings, restored


def _propose_new_log(settings: CoordinatorSettings) -> None:
    key = Key.of(settings.open_log_key(settings.log_key[-1]).public)
    with closing(Storage(settings.database, settings.organisation)) as storage:
        propose_log(storage, key, origin=origin_of(settings.organisation, key))


@contextmanager
def _explaining(restored: RestoreResult, consequence: str) -> Iterator[None]:
    """Add to an error that the database was restored nevertheless."""
    try:
        yield
    except UserFacingError as error:
        error.lead = f"{_entries_text(restored)} restored, but {consequence}"
        error.warnings += _former_text(restored)
        raise


def _continue_log(
    settings: CoordinatorSettings,
    files: Sequence[Path],
    without: Sequence[str],
    *,
    no_status: bool,
    as_json: bool,
) -> None:
    restored = _restore_in_place(settings, files)
    with (
        _explaining(restored, "the coordinator cannot go on"),
        closing(Storage(settings.database, settings.organisation)) as storage,
    ):
        if error := compare_with_published(settings, files, forget_earlier=no_status):
            raise error
        check_database(settings, storage)
        if without:
            continue_without(storage, without)
        with storage.reading() as transaction:
            awaited = list_awaited(transaction, restored.head)
    if as_json:
        print_json({**_restored_json(settings, restored, files), "waits": bool(awaited), "awaited": awaited})
        return
    screen, directory = Screen(sys.stdout), settings.directory
    screen.say(Severity.FACT, f"{_entries_text(restored)} in {shell_quote(address_of(settings.database))}.")
    for text in _former_text(restored):
        screen.add(text)
    if without:
        screen.say(Severity.WARNING, f"The coordinator no longer waits for {names_text(without)}. {_RISK}")
        _warn_if_not_compared(screen, files)
    if awaited:
        _draw_wait(screen, directory, awaited)
    if is_stopped(settings):
        screen.command("Start it:", directory.command("coordinator run"))
    else:
        screen.command("See that it goes on:", directory.command("doctor"))


def _draw_wait(screen: Screen, directory: DataDirectory, awaited: Sequence[str]) -> None:
    screen.say(
        Severity.WAITING, f"These witnesses have not answered: {names_text(awaited, limit=len(awaited))}."
    )
    screen.add(
        "Until they have, the coordinator answers only reads. While it runs, a witness answers "
        "by running any command, such as quorumseal list."
    )
    screen.line()
    screen.command(
        "If a witness cannot be reached, download the status.json that consumers get into this directory, "
        "stop the coordinator, and propose a new log to the root:",
        directory.command("coordinator restore status.json --new-log"),
    )
    # Naming one of several witnesses here would suggest giving up on that one.
    name = shell_quote(awaited[0]) if len(awaited) == 1 else "NAME"
    screen.command(
        f"If the root cannot be reached either, continue without that witness. {_RISK}",
        directory.command(f"coordinator restore status.json --without {name}"),
    )
    screen.line()


def _warn_if_not_compared(screen: Screen, files: Sequence[Path]) -> None:
    if not any(map(is_status_file, files)):
        screen.say(
            Severity.WARNING,
            "You did not name the published status.json, so a lost revocation could go unnoticed. "
            "If you can download that file, repeat this command and name it too.",
        )


def _report_new_log(
    settings: CoordinatorSettings, restored: RestoreResult, files: Sequence[Path], *, as_json: bool
) -> None:
    state, key = restored.require_state(), fingerprint(settings.public_log_keys()[-1])
    lines = direct_members(settings, (key.name for key in agent_keys_of(state.policy)))
    if as_json:
        invitations = {name: str(invitation) for name, invitation in lines.items()}
        print_json({**_restored_json(settings, restored, files), "proposed": key, "invitations": invitations})
        return
    screen = Screen(sys.stdout)
    screen.say(
        Severity.WAITING,
        f"A new log for {settings.organisation} is proposed. It takes {root_text(state.root)}.",
    )
    screen.say(
        Severity.WARNING, f"Whatever happened after {time_text(state.witness_state.at)} is given up with it."
    )
    screen.add("If a member's copy is missing, run this again with it before anybody signs.")
    screen.add("Requests that were open must be made again in the new log.")
    _warn_if_not_compared(screen, files)
    for text in _former_text(restored):
        screen.add(text)
    if all(map(is_loopback, settings.address.split(","))):
        screen.say(
            Severity.WARNING, "Only this machine reaches it. For members elsewhere, it needs --address."
        )
    screen.line()
    screen.line("Send each member their line. It moves their agent here, and shows what to sign.")
    draw_invitations(screen, lines.values())
    screen.command("Read the log's new key to them:", key)
    screen.line()
    screen.command("Before they do, run it:", settings.directory.command("coordinator run"))


def _entries_text(restored: RestoreResult) -> str:
    return count_text(restored.entries, "entry is", "entries are")


def _former_text(restored: RestoreResult) -> tuple[str, ...]:
    return (f"The former database is kept in {restored.former}.",) if restored.former else ()


def _restored_json(
    settings: CoordinatorSettings, restored: RestoreResult, files: Sequence[Path]
) -> dict[str, object]:
    compared = [str(file) for file in find_status_files(settings, files)]
    return {"done": True, "entries": restored.entries, "former": restored.former, "compared_with": compared}
