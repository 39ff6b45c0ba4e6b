# SPDX-License-Identifier: Apache-2.0
"""Rebuilds the database from sources that may be edited, incomplete, or from both sides of a split view.

A *source* is a log export, a backup, or the database that has been in use. Only its entries count, and they
are replayed with the same rules that agents use, so an edited snapshot or index in a backup has no effect.

1. Each different history among the sources is replayed into a temporary database, which is called a *branch*
   (see ``restore_sources``). Usually, there is only one.
2. The branch that has every effective entry of the others is the *winner*. If there is none, nothing changes,
   because only a person may discard anything (see ``quorumseal.replay.discards``). What a person discards is
   remembered in ``marks``.
3. The restore ends in one of two ways. If the database only lacks the end of the winner's history, and log
   exports supply it, the missing entries are *appended*, which works while a coordinator runs. In every other
   case, the database is moved aside, and the winner's temporary database *replaces* it.

A replacement also needs the data that is not in the log. The database that has been in use can be trusted for
that, but unsigned data in a backup may be outdated or edited. An old invitation would let someone back in,
and a forged record of progress would silence a service. The services therefore recompute their state from the
log, and the operator invites auditors again. Only two unsigned things are taken from a backup:

* The evidence of a rollback, which can only stop the coordinator from writing.
* The email addresses, if the database has none. Without them, nobody would hear of an emergency release. An
  edited address could hide one from its owner, so the result lists them for the operator to check.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from datetime import datetime
from functools import partial
from itertools import chain, permutations
from pathlib import Path

from coordinator.log.backup import find_last_backup, is_backup, replace_database, temporary_directory
from coordinator.log.log_import import import_log, read_database, read_entries
from coordinator.log.marks import store_marks
from coordinator.log.restore_sources import DATABASE, NEW_DATABASE, Branch, Replayer, Source, find_tip
from coordinator.log.rollback_detector import DISCARDED_KIND, EVIDENCE_KINDS, copy_evidence
from coordinator.log.tip import LogTip, load_tip
from coordinator.storage.database_copy import copy_key_values
from coordinator.storage.storage import Storage
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.messages.discards import loss_texts
from quorumseal.replay.discards import History, Loss, find_losses
from quorumseal.statements.attachments import Attachment
from quorumseal.terminal.untrusted_text import shell_quote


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
    """The source of ``addresses``, if there are any. It can be a backup that was sent as a log export."""

    @property
    def entries(self) -> int:
        return 0 if self.tip is None else self.tip.state.size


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
        database: The path or URL of the database to restore into, which may be missing or damaged.
        organization: The name of the organization.
        files: The log exports and backups.
        discarded: The sources that the operator has decided to give up, which may include ``DATABASE``.
        at: The current time.
        data_dir: Where the temporary copies go if the database is not a file.
        former_database: The database that has been in use, if the operator is moving away from it, for
            example from SQLite to PostgreSQL. Both databases are then sources.
        check_tip: Raises an error if the chosen history must not be restored.
        check_stopped: Raises an error if the database must not be replaced.
        restore_signatures: Verifies the release signatures in a source, and copies them to the new database.
        restore_addresses: Copies a source's email addresses if the new database has none, and returns them.

    Raises:
        UserFacingError: A file is invalid, or the sources conflict (``log.fork``). Nothing is changed.
    """
    if former_database:
        databases = {DATABASE: former_database, NEW_DATABASE: database}
    else:
        databases = {DATABASE: database}

    with temporary_directory(database, data_dir) as directory:
        with ExitStack() as stack:
            # 1. Replay the sources, and choose the history that has everything.
            replayer = Replayer(stack, directory, databases, organization, at)
            kept = replayer.replay([name for name in (*databases, *files) if name not in discarded])
            winner = _choose(kept)
            sources = _distinct_sources(kept)

            # 2. Find what only the discarded sources have.
            given_up = _replay_related(replayer, discarded, winner)
            losses = tuple(loss for branch in given_up for loss in _find_losses(branch, winner))

            # 3. Choose the target: the database itself to append to it, or else its replacement.
            # An append keeps the database's unsigned data and takes none from elsewhere. It therefore cannot
            # move to another database, discard a history, or restore a backup.
            appendable = None
            if not former_database and not discarded and not any(map(is_backup, files)):
                appendable = _find_agreeing_database(winner)
            target = winner.storage if appendable is None else appendable

            # 4. Give the target the winner's entries, all attachments, and the marks of what was discarded.
            if tip := find_tip(winner.storage):
                check_tip(tip)
                # A replacement already has these entries, and gains only the attachments.
                items = chain(read_database(winner.storage), _read_attachments(sources, but=target))
                tip = import_log(target, items, at=at)
                all_sources = [source for branch in (*kept, *given_up) for source in branch.sources]
                store_marks(target, tip, losses, all_sources)
            elif discarded:
                raise UserFacingError(
                    "usage.arguments", "No log is left to restore", "Discard fewer sources."
                )
            if appendable is not None:
                return RestoreResult(tip=tip, losses=losses)

            # 5. Give the replacement the data that is not in the log.
            check_stopped()
            intact = _find_intact_database(sources)
            _copy_unlogged_data(sources, intact, target, restore_signatures)
            addresses: Mapping[str, str] = {}
            addresses_from = None
            if newest := _find_newest_copy(sources, but=intact):
                addresses_from, storage = newest
                addresses = restore_addresses(storage, target)

        # 6. Replace the database, now that every connection is closed.
        former = replace_database(database, Path(str(target.engines.file)))

    # A database that never existed, as on a new server, is not reported as damaged.
    had_database = bool(former or former_database)
    return RestoreResult(
        tip=tip,
        former=former,
        is_former_damaged=replayer.is_damaged and had_database,
        losses=losses,
        has_invitations=intact is not None,
        addresses=tuple(sorted(addresses.items())),
        addresses_from=addresses_from if addresses else None,
    )


def _distinct_sources(branches: Sequence[Branch]) -> list[Source]:
    """Return each source once, although it may agree with several branches."""
    by_name = {source.name: source for branch in branches for source in branch.sources}
    return list(by_name.values())


def _replay_related(replayer: Replayer, names: Sequence[Path], winner: Branch) -> list[Branch]:
    """Replay sources, and return the branches that have the same first policy as the winner.

    An invented organization of the same name must not get to block keys or to mark versions.
    """
    first_policy = _first_policy(winner)
    branches = replayer.replay(names)
    if not first_policy:
        return []
    return [branch for branch in branches if _first_policy(branch) == first_policy]


def _find_agreeing_database(branch: Branch) -> Storage | None:
    """Return the database that has been in use, unless it is damaged or belongs to another branch."""
    for source in branch.sources:
        if source.name == DATABASE:
            return source.storage
    return None


def _read_attachments(sources: Sequence[Source], *, but: Storage) -> Iterator[Attachment]:
    for source in sources:
        if source.storage is not but:
            yield from (item for item in source.read() if isinstance(item, Attachment))


def _copy_unlogged_data(
    sources: Sequence[Source],
    intact: Storage | None,
    target: Storage,
    restore_signatures: Callable[[Storage, Storage], None],
) -> None:
    """Copy the key-value items of the intact database, and from the others only what cannot do harm.

    That is the evidence of a rollback, and the release signatures, which can be verified. The intact database
    has its signatures among its items. Its marks have already been stored, and its evidence is merged.
    """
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


def _find_intact_database(sources: Sequence[Source]) -> Storage | None:
    """Return the database that was in use, unless it is lost or a longer backup shows that it is outdated."""
    longest = max((source.size for source in sources if source.storage is not None), default=0)
    for source in sources:
        if source.name == DATABASE and source.size == longest:
            return source.storage
    return None


def _find_newest_copy(sources: Sequence[Source], *, but: Storage | None) -> tuple[Path, Storage] | None:
    """Return the name and contents of the backup or database with the longest log. The newest wins a tie."""
    ranks = {}
    for source in sources:
        if source.storage is None or source.storage is but:
            continue

        # A backup lacks its own time, but has that of the backup before it, which gives the same order.
        with source.storage.reading() as reader:
            previous_backup = find_last_backup(reader)
        made_after = previous_backup.timestamp() if previous_backup else 0
        ranks[source.name, source.storage] = (source.size, made_after)
    return max(ranks, key=ranks.__getitem__, default=None)


def _choose(branches: Sequence[Branch]) -> Branch:
    """Return the branch that has every effective entry of the others, or raise ``log.fork``."""
    # Each item says what would be lost from the first branch if the second were kept.
    pairs = [(side, kept, _find_losses(side, kept)) for side, kept in permutations(branches, 2)]
    losers = [kept for _, kept, losses in pairs if losses]
    winners = [branch for branch in branches if branch not in losers]
    if not winners:
        raise _explain_conflict(branches, pairs)

    # Among equally complete histories, prefer the one that the current database agrees with.
    for branch in winners:
        if _find_agreeing_database(branch) is not None:
            return branch
    return winners[0]


def _explain_conflict(
    branches: Sequence[Branch], pairs: Sequence[tuple[Branch, Branch, list[Loss]]]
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
        # A source that every branch shares is not part of the conflict, so it is not named.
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


def _find_losses(discarded: Branch, kept: Branch) -> list[Loss]:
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


def _first_policy(branch: Branch) -> str | None:
    tip = find_tip(branch.storage)
    return tip.state.policy.lineage[0] if tip else None
