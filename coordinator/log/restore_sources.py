# SPDX-License-Identifier: Apache-2.0
"""Opens the sources of a restore, and sorts them into the histories that they contain.

A *source* is a log export, a backup, or a database. A *branch* is one history, which has been verified by
replaying it into a temporary database. No source is changed here.

For example, an operator restores from a backup with 90 entries and from Alice's export with 100. The export
is replayed, and the backup is only compared with the result, so there is one branch with two sources. If Bob
adds an export whose entry 95 differs from Alice's, there is a second branch, and the backup belongs to both.
"""

import os
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import datetime
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Final

from coordinator.log.backup import is_backup, open_backup
from coordinator.log.log_import import import_log, read_database
from coordinator.log.tip import LogTip, load_tip
from coordinator.storage.storage import Storage
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.rpc.transfer_files import Item, read_transfer_file
from quorumseal.rpc.transport import LogPage
from quorumseal.terminal.screen import count_meter
from quorumseal.terminal.untrusted_text import shell_quote

DATABASE: Final = Path("database")
"""The name of the database that has been in use until now. Messages and ``--discard`` use this name too."""
NEW_DATABASE: Final = Path("new-database")
"""The name of the database to restore into, if the operator is moving to another one."""
_DAMAGE: Final = ("coordinator.needs_restore", "coordinator.storage", "backup.unusable")
"""The error codes that mean that a database is missing or damaged."""


class Source(Frozen, kw_only=False):
    """A log export, a backup, or a database, none of which has been verified."""

    name: Path
    """The path of a file, or else ``DATABASE`` or ``NEW_DATABASE``."""
    read: Callable[[], Generator[Item]]
    """Yields the pages of the log and the attachments. Each call starts from the beginning."""
    log_sizes: tuple[int, ...]
    """The number of entries in each of the organization's logs, oldest first."""
    storage: Storage | None
    """The database, or the opened backup. A log export has none."""

    @property
    def size(self) -> int:
        return sum(self.log_sizes)


class Branch(Frozen, kw_only=False):
    """A temporary database with one verified history, and the sources that agree with it."""

    storage: Storage
    sources: list[Source]


class Replayer:
    """Opens sources, and replays them into temporary databases that stay open until ``stack`` closes.

    ``databases`` gives the path or URL for ``DATABASE``, and for ``NEW_DATABASE`` if there is one. All other
    names are files.
    """

    def __init__(
        self,
        stack: ExitStack,
        directory: Path,
        databases: Mapping[Path, str],
        organization: str,
        at: datetime,
    ) -> None:
        self._stack = stack
        self._directory = directory
        self._at = at
        self._databases = databases
        self._organization = organization
        self.is_damaged = False
        """Whether ``DATABASE`` was ignored, because it is missing or cannot be replayed."""

    def replay(self, names: Sequence[Path]) -> list[Branch]:
        """Return a branch for each different history. There is always one, but its log may be empty."""
        sources = list[Source]()
        for name in dict.fromkeys(names):
            with self._reading(name):
                sources.append(self._open(name))

        # Longer sources come first, so that shorter ones only need to be compared. The size of the oldest log
        # decides, because a branch takes no more entries for a log once it has started the next one.
        branches = list[Branch]()
        for source in sorted(sources, key=lambda source: source.log_sizes, reverse=True):
            # A source that ends before a split agrees with several branches, and joins all of them.
            has_branch = False
            for branch in branches:
                if _try_to_add(source, branch, self._at):
                    has_branch = True

            if not has_branch:
                with self._reading(source.name):
                    branch = self._new_branch()
                    _add(source, branch, self._at)
                    branches.append(branch)

        return branches or [self._new_branch()]

    def _open(self, name: Path) -> Source:
        storage = None
        if name in self._databases:
            storage = Storage(self._databases[name], self._organization)
            self._stack.enter_context(closing(storage))
            find_tip(storage)  # Entries cannot be appended to a database whose tip is damaged.
        elif is_backup(name):
            storage = open_backup(name, self._new_file(), self._organization)
            self._stack.enter_context(closing(storage))

        if storage is None:
            read = partial(read_transfer_file, str(name))
        else:
            read = partial(read_database, storage)

        return Source(name, read, _measure_logs(read()), storage)

    def _new_branch(self) -> Branch:
        storage = Storage(str(self._new_file()), self._organization, create=True)
        return Branch(self._stack.enter_context(closing(storage)), [])

    def _new_file(self) -> Path:
        return self._directory / f"{os.urandom(8).hex()}.db"

    @contextmanager
    def _reading(self, name: Path) -> Iterator[None]:
        """Name the source in any error. A missing or damaged database is expected, and is only skipped."""
        try:
            yield
        except QuorumsealError as error:
            if not isinstance(error, UserFacingError):
                # A slow clock must not make an intact database count as damaged.
                code = "clock.behind" if error.code == "log.time" else "backup.unusable"
                next_step = "Check this computer's clock. If it is correct, give that file to your auditor."
                error = UserFacingError(code, f"its log is invalid ({error.code_and_cause})", next_step)

            if name in self._databases and error.code in _DAMAGE:
                if name == DATABASE:
                    self.is_damaged = True
                return

            error.lead = f"Nothing was changed, because {shell_quote(str(name))} cannot be restored"
            raise error from None


def _measure_logs(items: Iterator[Item]) -> tuple[int, ...]:
    """Return the size of each log in a source, oldest first.

    A log's pages count only until the next log begins, because an import does not verify any later ones.
    """
    pages = (item for item in items if isinstance(item, LogPage) and item.origin)
    sizes = dict[str, int]()
    for origin, consecutive_pages in groupby(pages, key=lambda page: page.origin):
        sizes.setdefault(origin, max(page.end for page in consecutive_pages))
    return tuple(sizes.values())


def _add(source: Source, branch: Branch, at: datetime) -> None:
    """Import a source's entries, atomically. This only compares the entries that the branch already has."""
    show = count_meter("Checking entries")
    items = source.read()

    def read_pages() -> Iterator[LogPage]:
        done = 0
        for item in items:
            if isinstance(item, LogPage):
                yield item
                done += len(item.entries)
                show(done, source.size)

    try:
        if source.size:
            import_log(branch.storage, read_pages(), at=at)
    finally:
        items.close()  # If the import failed, the reader still has its connection to the database.
        show(source.size, source.size)
    branch.sources.append(source)


def _try_to_add(source: Source, branch: Branch, at: datetime) -> bool:
    """Return whether the source agrees with the branch. If not, a replay on its own shows if it is valid."""
    with suppress(QuorumsealError):
        _add(source, branch, at)
    return source in branch.sources


def find_tip(storage: Storage) -> LogTip | None:
    with storage.reading() as reader:
        return load_tip(reader)
