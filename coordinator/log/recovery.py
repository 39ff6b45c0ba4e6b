# SPDX-License-Identifier: Apache-2.0
"""Rebuilds the database from sources that may be edited, incomplete, or from both sides of a split view.

A source is a log export, a backup, or the current database. Only its entries count, and they are replayed
with the same rules that agents use. An edited snapshot or index in a backup therefore has no effect.

1. The sources are replayed into temporary databases, one for each history. A source that agrees with a longer
   one is only compared with it, so the usual restore replays the log once.
2. The history that has every effective entry of the others wins. If there is none, nothing changes, because
   only a person may discard anything (see ``quorumseal.replay.discards``).
3. If the current database is a prefix of that history, the missing entries are appended, which works while a
   coordinator runs. Otherwise, or if a source is a backup or is discarded, the database is moved aside and
   replaced.

Unsigned data in a backup may be outdated or edited. An old invitation would let someone back in, and a forged
record of progress would silence a service. The services therefore recompute their state from the log, and the
operator invites auditors again. Only two unsigned things are taken from a backup:

* The evidence of a rollback, which can only stop the coordinator from writing.
* The email addresses, if the database has none. Without them, nobody would hear of an emergency release. An
  edited address could hide one from its owner, so the result lists them for the operator to check.

A *mark* records in the restored database what a discarded history had, until a new log starts. Otherwise, an
operator who repeats the command, for example with one more export, would drop those losses unnoticed. For
example, if the discarded history has a veto of app 1.2 and a block of Carol's key, there are three marks:

* ``app@1.2``, a version that the new log's policy must list as discarded.
* The ID of Carol's key, which that policy must keep blocked.
* ``*``, which only says that something was lost.

Each mark is the name of a key-value item, whose value is the origin of the kept log. The rollback detector
looks only at these values, and lets nobody append to a log that they name. Any mark therefore halts that log.
"""

import os
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import datetime
from functools import partial
from itertools import chain, groupby, permutations
from pathlib import Path
from typing import Final

from coordinator.log.backup import (
    find_last_backup,
    is_backup,
    open_backup,
    replace_database,
    temporary_directory,
)
from coordinator.log.log_import import import_log, read_database, read_entries
from coordinator.log.rollback_detector import DISCARDED_KIND, EVIDENCE_KINDS, copy_evidence
from coordinator.log.tip import LogTip, load_tip
from coordinator.storage.database_copy import copy_key_values
from coordinator.storage.storage import Storage
from coordinator.storage.transaction import Transaction
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.messages.discards import loss_texts
from quorumseal.replay.discards import History, Loss, find_losses
from quorumseal.replay.key_blocks import listed_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.policy_lookup import all_logs, find_first_position
from quorumseal.rpc.transfer_files import Item, read_transfer_file
from quorumseal.rpc.transport import LogPage
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.policy_settings import blocks_of, discarded_of
from quorumseal.terminal.screen import count_meter
from quorumseal.terminal.untrusted_text import shell_quote

DATABASE: Final = Path("database")
"""The name by which messages and ``--discard`` refer to the current database."""
_ANY_LOSS: Final = "*"
"""The mark for every loss. Without it, a loss with no version and no key, such as a policy, would leave no
mark, and the rollback detector would let the kept log continue."""
_NEW_DATABASE: Final = Path("new-database")
"""The name of the database to restore into, if it is not the one that was in use until now."""
_DAMAGE: Final = ("coordinator.needs_restore", "coordinator.storage", "backup.unusable")


class RestoreResult(Frozen):
    """The state of the database after a restore."""

    tip: LogTip | None
    former: str | None = None
    """Where the previous database was moved, if it was replaced."""
    is_former_damaged: bool = False
    losses: tuple[Loss, ...] = ()
    """What only the discarded sources have."""
    has_invitations: bool = True
    """Whether the invitations and auditors of the previous database were kept."""
    addresses: tuple[tuple[str, str], ...] = ()
    """The names and email addresses that were taken from a backup, and that nothing authenticates."""
    addresses_from: Path | None = None
    """The source of ``addresses``, if there are any. A member can pass off a backup as a log export."""

    @property
    def entries(self) -> int:
        return 0 if self.tip is None else self.tip.state.size


class _Source(Frozen, kw_only=False):
    name: Path
    read: Callable[[], Generator[Item]]
    log_sizes: tuple[int, ...]
    storage: Storage | None

    @property
    def size(self) -> int:
        return sum(self.log_sizes)


class _Branch(Frozen, kw_only=False):
    """A temporary database with one verified history, and the sources that agree with it."""

    storage: Storage
    sources: list[_Source]


def rebuild_database(
    database: str,
    organization: str,
    files: Sequence[Path],
    discarded: Sequence[Path] = (),
    *,
    at: datetime,
    data_dir: Path = Path(),
    former_database: str | None = None,
    check_tip: Callable[[LogTip], None] = lambda _: None,
    check_stopped: Callable[[], None] = lambda: None,
    restore_signatures: Callable[[Storage, Storage], None] = lambda _source, _target: None,
    restore_addresses: Callable[[Storage, Storage], Mapping[str, str]] = lambda _source, _target: {},
) -> RestoreResult:
    """Give the database the one history that has everything in ``files`` and in the database itself.

    Args:
        database: The path or URL of the database, which may be missing or damaged.
        organization: The name of the organization.
        files: The log exports and backups.
        discarded: The sources that the operator has decided to give up, which may include ``DATABASE``.
        at: The current time.
        data_dir: Where the temporary copies go if the database is not a file.
        former_database: The database that was in use until now, if it differs. It is a source too.
        check_tip: Raises an error if the chosen history must not be restored.
        check_stopped: Raises an error if the database must not be replaced.
        restore_signatures: Verifies the release signatures in a source, and copies them to the new database.
        restore_addresses: Copies a source's email addresses if the new database has none, and returns them.

    Raises:
        UserFacingError: A file is invalid, or the sources conflict (``log.fork``). Nothing is changed.
    """
    with temporary_directory(database, data_dir) as directory:
        with ExitStack() as stack:
            # 1. Replay the sources, and choose the history that has everything.
            # DATABASE always names the database that was in use. Usually, that is also the destination, so
            # the two keys below are equal, and there is one item. A move to another database has two.
            destination = _NEW_DATABASE if former_database else DATABASE
            databases = {DATABASE: former_database or database, destination: database}
            replayer = _Replayer(stack, directory, databases, organization, at)
            kept = replayer.replay([name for name in (*databases, *files) if name not in discarded])
            winner = _choose(kept)
            sources = _distinct_sources(kept)

            # 2. Find what only the discarded sources have.
            related = _replay_related(replayer, discarded, winner)
            losses = tuple(loss for branch in related for loss in _find_losses(branch, winner))

            # 3. Decide whether to append to the current database, or to prepare its replacement.
            # The winner's storage is always a temporary database, so it can become the replacement.
            appendable = _find_storage(winner, destination)
            if appendable is None or former_database or discarded or any(map(is_backup, files)):
                target = winner.storage
            else:
                target = appendable

            # 4. Give the target the chosen history, and the marks of what was discarded.
            if tip := _find_tip(winner.storage):
                check_tip(tip)
                # If the target is the winner's storage, it has these entries, and gains only attachments.
                items = chain(read_database(winner.storage), _read_attachments(sources, but=target))
                tip = import_log(target, items, at=at)
                related_sources = [source for branch in (*kept, *related) for source in branch.sources]
                _store_marks(target, tip, losses, related_sources)
            elif discarded:
                raise UserFacingError(
                    "usage.arguments", "No log is left to restore", "Discard fewer sources."
                )
            if target is appendable:
                return RestoreResult(tip=tip, losses=losses)

            # 5. Add the data that is not in the log, and replace the database.
            # From here on, the target is the temporary database, and every source is only read. Among them,
            # ``intact`` is the database that was in use, if its unsigned data can still be trusted.
            check_stopped()
            intact = _find_intact_database(sources)
            _copy_unlogged_data(sources, intact, target, restore_signatures)
            addresses: Mapping[str, str] = {}
            addresses_from = None
            if newest := _find_newest_copy(sources, but=intact):
                addresses_from, storage = newest
                addresses = restore_addresses(storage, target)
        former = replace_database(database, Path(str(target.engines.file)))

    return RestoreResult(
        tip=tip,
        former=former,
        is_former_damaged=replayer.is_damaged and bool(former or former_database),
        losses=losses,
        has_invitations=intact is not None,
        addresses=tuple(sorted(addresses.items())),
        addresses_from=addresses_from if addresses else None,
    )


def _distinct_sources(branches: Sequence[_Branch]) -> list[_Source]:
    """Return each source once, although it may agree with several branches."""
    by_name = {source.name: source for branch in branches for source in branch.sources}
    return list(by_name.values())


def _replay_related(replayer: _Replayer, names: Sequence[Path], winner: _Branch) -> list[_Branch]:
    """Replay sources, and return the branches that have the same first policy as the winner.

    An invented organization of the same name must not get to block keys or to mark versions.
    """
    first_policy = _first_policy(winner)
    branches = replayer.replay(names)
    if not first_policy:
        return []
    return [branch for branch in branches if _first_policy(branch) == first_policy]


def _find_storage(branch: _Branch, name: Path) -> Storage | None:
    """Return the named database, if it agrees with the branch."""
    for source in branch.sources:
        if source.name == name:
            return source.storage
    return None


def _read_attachments(sources: Sequence[_Source], *, but: Storage) -> Iterator[Attachment]:
    for source in sources:
        if source.storage is not but:
            yield from (item for item in source.read() if isinstance(item, Attachment))


def _copy_unlogged_data(
    sources: Sequence[_Source],
    intact: Storage | None,
    target: Storage,
    restore_signatures: Callable[[Storage, Storage], None],
) -> None:
    """Copy evidence and release signatures from every database, and other items only from the intact one."""
    for source in sources:
        if source.storage is not None and source.storage is not intact:
            _copy_evidence(source.storage, target)
            restore_signatures(source.storage, target)

    if intact is not None:
        _copy_evidence(intact, target)
        copy_key_values(intact.engines, target.engines, omitted={DISCARDED_KIND, *EVIDENCE_KINDS})


def _copy_evidence(source: Storage, target: Storage) -> None:
    with source.reading() as reader, target.writing() as writer:
        copy_evidence(reader, writer)


def _find_intact_database(sources: Sequence[_Source]) -> Storage | None:
    """Return the database that was in use, unless it is lost or a longer backup shows that it is outdated."""
    longest = max((source.size for source in sources if source.storage is not None), default=0)
    for source in sources:
        if source.name == DATABASE and source.size == longest:
            return source.storage
    return None


def _find_newest_copy(sources: Sequence[_Source], *, but: Storage | None) -> tuple[Path, Storage] | None:
    """Return the name and contents of the backup or database with the longest log. The newest wins a tie."""
    ranks = {}
    for source in sources:
        if source.storage is None or source.storage is but:
            continue
        with source.storage.reading() as reader:
            previous_backup = find_last_backup(reader)
        made_after = previous_backup.timestamp() if previous_backup else 0
        ranks[source.name, source.storage] = (source.size, made_after)
    return max(ranks, key=ranks.__getitem__, default=None)


def read_marks(transaction: Transaction, state: LogState) -> tuple[frozenset[str], frozenset[str]]:
    """Return the marks that the next log must still list: the versions, and the IDs of the keys to block.

    A mark is settled once the first policy of a log that follows the halted one lists it. The result never
    has ``_ANY_LOSS``, which is neither a version nor a key.
    """
    # Each item has the position at which a log starts, and the versions and keys that its first policy lists.
    listed = [
        (log.position, discarded_of(log.policy) | blocks_of(log.policy)) for log in all_logs(transaction)
    ]

    pending = set[str]()
    for mark, origin in transaction.kv_items(DISCARDED_KIND).items():
        halted_start = find_first_position(transaction, origin.decode(errors="replace"))
        # A list in the halted log itself, or in an older one, belongs to an earlier recovery.
        if halted_start is None or all(start <= halted_start for start, marks in listed if mark in marks):
            pending.add(mark)

    # Marks have no type. A version has the form PRODUCT@VERSION, and a key matters only while it is listed.
    versions = frozenset(mark for mark in pending if "@" in mark)
    blocks = listed_keys(state.policy, state.root) & pending
    return versions, blocks


def _store_marks(target: Storage, tip: LogTip, losses: Sequence[Loss], sources: Sequence[_Source]) -> None:
    """Store the marks for ``losses``, and those that a database has from an earlier attempt.

    A backup's marks are not taken, because its editor could plant them. They must not vanish unnoticed
    either, so the restore fails if only a backup has a mark.
    """
    origin = tip.state.policy.log.origin.encode()
    marks = {name for loss in losses for name in (_ANY_LOSS, loss.release, *loss.keys) if name}

    in_backups = set[str]()
    for source in sources:
        if source.storage is None:
            continue
        with source.storage.reading() as reader:
            versions, blocks = read_marks(reader, tip.state)
            in_source = set(versions | blocks)
            # No policy lists this mark, so it is pending for as long as the log that it halted is the newest.
            if reader.kv_items(DISCARDED_KIND).get(_ANY_LOSS) == origin:
                in_source.add(_ANY_LOSS)

        if source.name in (DATABASE, _NEW_DATABASE):
            marks |= in_source
        else:
            in_backups |= in_source

    if in_backups - marks:
        reason = "Nothing was changed, because a backup was made while a recovery was discarding a history"
        next_step = "Name that history's files with --new-log and --discard again, or use an earlier backup."
        raise UserFacingError("backup.unusable", reason, next_step)

    with target.writing() as writer:
        for name in marks:
            writer.kv_put(DISCARDED_KIND, name, origin)


class _Replayer:
    """Opens sources, and replays them into temporary databases that stay open until ``stack`` closes."""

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
        """Whether the current database was ignored, because it is missing or cannot be replayed."""

    def replay(self, names: Sequence[Path]) -> list[_Branch]:
        """Return a branch for each different history. There is always one, but its log may be empty."""
        sources = list[_Source]()
        for name in dict.fromkeys(names):
            with self._reading(name):
                sources.append(self._open(name))

        # A finished log cannot grow, so the source with the most entries of the earliest log comes first.
        branches = list[_Branch]()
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

    def _open(self, name: Path) -> _Source:
        storage = None
        if name in self._databases:
            storage = Storage(self._databases[name], self._organization)
            self._stack.enter_context(closing(storage))
            _find_tip(storage)  # Entries cannot be appended to a database whose tip is damaged.
        elif is_backup(name):
            storage = open_backup(name, self._new_file(), self._organization)
            self._stack.enter_context(closing(storage))

        if storage is None:
            read = partial(read_transfer_file, str(name))
        else:
            read = partial(read_database, storage)

        return _Source(name, read, _measure_logs(read()), storage)

    def _new_branch(self) -> _Branch:
        storage = Storage(str(self._new_file()), self._organization, create=True)
        return _Branch(self._stack.enter_context(closing(storage)), [])

    def _new_file(self) -> Path:
        return self._directory / f"{os.urandom(8).hex()}.db"

    @contextmanager
    def _reading(self, name: Path) -> Iterator[None]:
        """Name the source in any error. Damage to the current database only ends the block."""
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


def _add(source: _Source, branch: _Branch, at: datetime) -> None:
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


def _try_to_add(source: _Source, branch: _Branch, at: datetime) -> bool:
    """Return whether the source agrees with the branch. If not, a replay on its own shows if it is valid."""
    with suppress(QuorumsealError):
        _add(source, branch, at)
    return source in branch.sources


def _choose(branches: Sequence[_Branch]) -> _Branch:
    """Return the branch that has every effective entry of the others, or raise ``log.fork``."""
    pairs = [(side, kept, _find_losses(side, kept)) for side, kept in permutations(branches, 2)]
    losers = [kept for _, kept, losses in pairs if losses]
    winners = [branch for branch in branches if branch not in losers]
    if not winners:
        raise _explain_conflict(branches, pairs)

    # Among equally complete histories, prefer the one that the current database agrees with.
    for branch in winners:
        if any(source.name == DATABASE for source in branch.sources):
            return branch
    return winners[0]


def _explain_conflict(
    branches: Sequence[_Branch], pairs: Sequence[tuple[_Branch, _Branch, list[Loss]]]
) -> UserFacingError:
    """Return ``log.fork``. Each item of ``pairs`` has two branches, and what only the first contains."""
    error = UserFacingError(
        "log.fork",
        "Nothing was changed, because the sources have conflicting histories",
        "The policy administrators must decide which history to keep. Prefer the one with the rejections, "
        "holds, and revocations, and give all files to your auditor. Then repeat this command with "
        "--new-log, and with --discard FILE for each source of the other histories.",
    )
    if len({_first_policy(branch) for branch in branches}) > 1:
        error.warnings += ("These sources belong to different organizations that have the same name.",)

    for branch in branches:
        names = []
        for source in branch.sources:
            if any(source not in other.sources for other in branches):
                names.append(shell_quote(str(source.name)))

        texts = list[str]()
        for side, _, losses in pairs:
            if side is branch:
                texts.extend(loss_texts(losses))

        summary = "; ".join(dict.fromkeys(texts)) or "nothing"
        error.warnings += (f"Only in {', '.join(names)}: {summary}.",)
    return error


def _find_losses(discarded: _Branch, kept: _Branch) -> list[Loss]:
    """Return what only ``discarded`` has. Both branches must have a log, so there are always two histories.

    ``_choose`` compares only branches that disagree, and an empty log agrees with every other one.
    ``_replay_related`` returns only branches that share a first policy with the winner.
    """
    with discarded.storage.reading() as old, kept.storage.reading() as new:
        histories = []
        for reader in (old, new):
            if tip := load_tip(reader):
                histories.append(History(tip.state, reader, partial(read_entries, reader)))
        return find_losses(*histories)


def _first_policy(branch: _Branch) -> str | None:
    tip = _find_tip(branch.storage)
    return tip.state.policy.lineage[0] if tip else None


def _find_tip(storage: Storage) -> LogTip | None:
    with storage.reading() as reader:
        return load_tip(reader)
