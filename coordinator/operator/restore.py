# SPDX-License-Identifier: Apache-2.0
"""Restores the database from files. A backup replaces the database, and a log export adds entries to it."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

from coordinator.log.backup import examine_backup, is_backup, restore_backup
from coordinator.log.head import LogHead, load_head
from coordinator.log.recovery import import_log, organization_in
from coordinator.log.rollback_detector import excuse_witness, list_awaited
from coordinator.server.database_checks import other_log_key
from coordinator.server.monitoring_server import fetch_health
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Storage
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.rules.state import LogState
from quorumseal.system.files import open_regular_file
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import count_meter
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import Item, is_transfer_file, read_transfer_file
from quorumseal.wire.transport import LogPage


class RestoreResult(Frozen):
    """The state of the database after a restore."""

    head: LogHead | None
    former: str | None = None
    """Where the previous database was moved, if it was replaced."""

    @property
    def entries(self) -> int:
        return 0 if self.head is None else self.head.state.size

    def require_state(self) -> LogState:
        """Return the log state, or raise an error if the restored database has an empty log."""
        if self.head is None:
            reason = "That backup was made before the organization was created"
            raise UserFacingError("backup.unusable", reason, "Use a newer backup.")
        return self.head.state


def find_organization(files: Sequence[Path]) -> str:
    """Return the organization that the files claim to belong to. They can include at most one backup."""
    organisation, *others = dict.fromkeys(map(_organization_of, files))
    if others:
        reason = f"These files belong to different organizations: {organisation} and {others[0]}"
        raise UserFacingError("usage.arguments", reason, "Specify the files of only one organization.")
    if sum(map(is_backup, files)) > 1:
        raise UserFacingError("usage.arguments", "Only one backup can be restored", "Specify the newest one.")
    return organisation


def restore(settings: CoordinatorSettings, files: Sequence[Path], *, has_key: bool) -> RestoreResult:
    """Restore the backup among ``files``, if there is one, and then import each log export.

    If ``has_key`` is true, an imported log must be signed with one of this coordinator's log keys. Otherwise,
    nothing here proves that the log is authentic, and the policy administrators must confirm it when they
    sign the proposal for a new log.
    """
    former = None
    for backup in filter(is_backup, files):
        check_stopped(settings)
        _, former = restore_backup(settings.database, backup, settings.organisation)

    def check_own(head: LogHead) -> None:
        if has_key and head.state.policy.log.key not in settings.public_log_keys():
            raise other_log_key(settings)

    # Import the longest export first, because a shorter export may end before the log key was rotated.
    lengths = {path: _count_entries(path) for path in files if not is_backup(path)}
    for copy in sorted(lengths, key=lengths.__getitem__, reverse=True):
        with closing(Storage(settings.database, settings.organisation, create=True)) as storage:
            items = _showing_progress(copy, lengths[copy])
            import_log(storage, items, at=datetime.now(UTC), check=check_own)
    with closing(Storage(settings.database, settings.organisation)) as storage, storage.reading() as reader:
        return RestoreResult(head=load_head(reader), former=former)


def continue_without(storage: Storage, names: Sequence[str]) -> None:
    """Stop waiting for these witnesses. Fail without any change if one of them is not being waited for."""
    with storage.writing() as transaction:
        awaited = list_awaited(transaction, load_head(transaction))
        for name in names:
            if name not in awaited:
                raise UserFacingError(
                    "usage.arguments",
                    f"--without specifies {shell_quote(name)}, but the coordinator is waiting for "
                    f"{names_text(awaited) if awaited else 'no witness'}",
                    "Specify only witnesses that have not connected since the restore. To list them:",
                    command="quorumseal coordinator restore",
                )
            excuse_witness(transaction, name)


def is_stopped(settings: CoordinatorSettings) -> bool:
    """Return whether this data directory's coordinator is not running."""
    try:
        return fetch_health(settings) is None
    except TimeoutError:  # The coordinator is running, but is not responding.
        return False


def check_stopped(settings: CoordinatorSettings) -> None:
    """Raise an error if this data directory's coordinator is running."""
    if not is_stopped(settings):
        reason = "Nothing was changed, because the coordinator is still running"
        next_step = "Stop the coordinator and its standbys, and run this command again."
        raise UserFacingError("coordinator.running", reason, next_step)


def _organization_of(file: Path) -> str:
    with open_regular_file(str(file)):
        pass  # Opening the file raises a specific error if it cannot be read.
    if is_backup(file):
        return examine_backup(file, None)[0]
    if is_transfer_file(str(file)):
        return organization_in(read_transfer_file(str(file)))
    reason = f"{shell_quote(str(file))} is neither a backup nor a log export"
    next_step = "To export the log, any member can run:"
    raise UserFacingError("backup.unusable", reason, next_step, command="quorumseal fetch --log FILE")


def _count_entries(copy: Path) -> int:
    return sum(len(item.entries) for item in read_transfer_file(str(copy)) if isinstance(item, LogPage))


def _showing_progress(copy: Path, total: int) -> Iterator[Item]:
    show, done = count_meter("Checking entries"), 0
    try:
        for item in read_transfer_file(str(copy)):
            yield item
            done += len(item.entries) if isinstance(item, LogPage) else 0
            show(done, total)
    finally:
        show(total, total)
