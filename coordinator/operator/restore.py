# SPDX-License-Identifier: Apache-2.0
"""From a file to a database: a backup replaces it, and an agent's copy of the log adds to it."""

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
from quorumseal.system.files import open_plain_file
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import count_meter
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import Item, is_transfer_file, read_transfer_file
from quorumseal.wire.transport import LogPage


class RestoreResult(Frozen):
    """What the database holds now."""

    head: LogHead | None
    former: str | None = None
    """Where a replaced database was put."""

    @property
    def entries(self) -> int:
        return 0 if self.head is None else self.head.state.size

    def require_state(self) -> LogState:
        if self.head is None:
            raise UserFacingError(
                "backup.unusable", "That backup is from before the founding", "Name another."
            )
        return self.head.state


def find_organization(files: Sequence[Path]) -> str:
    """Return whose log the files hold, by their own word."""
    organisation, *others = dict.fromkeys(map(_organization_of, files))
    if others:
        reason = f"These files have the logs of {organisation} and of {others[0]}"
        raise UserFacingError("usage.arguments", reason, "Name only those of one organization.")
    if sum(map(is_backup, files)) > 1:
        raise UserFacingError("usage.arguments", "Only one backup can be restored", "Name the newest one.")
    return organisation


def restore(settings: CoordinatorSettings, files: Sequence[Path], *, has_key: bool) -> RestoreResult:
    """Without ``has_key``, nothing shows that the log is the true one: the root's members will know."""
    former = None
    for backup in filter(is_backup, files):
        check_stopped(settings)
        _, former = restore_backup(settings.database, backup, settings.organisation)

    def check_own(head: LogHead) -> None:
        if has_key and head.state.policy.log.key not in settings.public_log_keys():
            raise other_log_key(settings)

    # The longest first: a shorter one may end under a key of the log that has been replaced since.
    lengths = {path: _count_entries(path) for path in files if not is_backup(path)}
    for copy in sorted(lengths, key=lengths.__getitem__, reverse=True):
        with closing(Storage(settings.database, settings.organisation, create=True)) as storage:
            items = _showing_progress(copy, lengths[copy])
            import_log(storage, items, at=datetime.now(UTC), check=check_own)
    with closing(Storage(settings.database, settings.organisation)) as storage, storage.reading() as reader:
        return RestoreResult(head=load_head(reader), former=former)


def continue_without(storage: Storage, names: Sequence[str]) -> None:
    """Stop waiting for these witnesses.  Nothing changes unless the database waits for all of them."""
    with storage.writing() as transaction:
        awaited = list_awaited(transaction, load_head(transaction))
        for name in names:
            if name not in awaited:
                raise UserFacingError(
                    "usage.arguments",
                    f"--without names {shell_quote(name)}, but the database waits for "
                    f"{names_text(awaited) if awaited else 'no witness'}",
                    "Name only witnesses that have not answered. This command lists them:",
                    command="quorumseal coordinator restore",
                )
            excuse_witness(transaction, name)


def is_stopped(settings: CoordinatorSettings) -> bool:
    try:
        return fetch_health(settings) is None
    except TimeoutError:  # it runs, and hangs
        return False


def check_stopped(settings: CoordinatorSettings) -> None:
    if not is_stopped(settings):
        next_step = "Stop it and its standbys, and run this again."
        raise UserFacingError(
            "coordinator.running", "Nothing was changed: the coordinator still runs", next_step
        )


def _organization_of(file: Path) -> str:
    with open_plain_file(str(file)):
        pass  # says why it cannot be read
    if is_backup(file):
        return examine_backup(file, None)[0]
    if is_transfer_file(str(file)):
        return organization_in(read_transfer_file(str(file)))
    reason = f"{shell_quote(str(file))} is neither a backup nor a copy of the log"
    raise UserFacingError(
        "backup.unusable", reason, "Any member makes one:", command="quorumseal fetch --log FILE"
    )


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
