# SPDX-License-Identifier: Apache-2.0
"""A store for one replay.  It is a nameless file, so a log of any length needs bounded memory."""

import sqlite3
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from enum import StrEnum
from functools import lru_cache
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import read_entry
from quorumseal.proofs.strict_json.document import MAX_INTEGER
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.ceremony_state import CeremonyState, load_case, resume_case
from quorumseal.rules.log_store import StoredEntry

MAX_REMEMBERED_BYTES: Final = 24 << 20
"""Of the entries that also stay in memory as they were read: some 1,000 releases with 16 approvals each."""
_BYTES_PER_VALUE: Final = 16
_MAX_RECENT_BYTES: Final = 8 << 10
_read_recent: Final = lru_cache(maxsize=512)(read_entry)
"""For older entries that are asked for again and again, such as a policy."""
_TABLES: Final = """
    PRAGMA journal_mode = OFF;
    CREATE TABLE entries (position INTEGER PRIMARY KEY, data BLOB);
    CREATE TABLE labels (label TEXT, position INTEGER, PRIMARY KEY (label, position)) WITHOUT ROWID;
    CREATE TABLE attachments (digest TEXT PRIMARY KEY, data BLOB);
    CREATE TABLE used (digest TEXT PRIMARY KEY);
    CREATE TABLE mentions (at REAL, signer TEXT, request TEXT, content TEXT, digest TEXT);
    BEGIN;
"""


class AttachmentKind(StrEnum):
    """What an attachment holds."""

    FINDINGS = "findings"
    TEXT = "text"
    EVIDENCE = "evidence"


class AttachmentReference(Frozen):
    """A statement's word that an attachment belongs to it."""

    at: datetime
    signer: str
    request: str | None
    content: AttachmentKind
    digest: str | None
    """None where an approval names no findings."""


class TemporaryStore:
    """Entries by their labels, and attachments by their digests."""

    def __init__(self, database: sqlite3.Connection) -> None:
        self._run = database.execute
        self._remembered: OrderedDict[int, StoredEntry] = OrderedDict()
        self._remembered_bytes = 0
        self._ended: dict[str, tuple[CeremonyState, int]] = {}
        """Each case as it stood before its end, and where that is, while its request is remembered."""
        database.executescript(_TABLES)

    def add(self, logged: StoredEntry, labels: Iterable[str]) -> None:
        self._run("INSERT INTO entries VALUES (?, ?)", (logged.position, logged.entry.data))
        for label in labels:
            self.label(logged.position, label)
        self._remember(logged)

    def keep_ended(self, ceremony_state: CeremonyState, position: int) -> None:
        """Spare every question the signatures that the replay has verified."""
        if ceremony_state.chain[0].position in self._remembered:
            self._ended[ceremony_state.request.digest] = ceremony_state, position

    def case(self, request: str) -> CeremonyState:
        return (
            resume_case(self, *self._ended[request]) if request in self._ended else load_case(self, request)
        )

    def label(self, position: int, label: str) -> None:
        self._run("INSERT OR IGNORE INTO labels VALUES (?, ?)", (label, position))

    def find(
        self, label: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        query = "SELECT position FROM labels WHERE label = ? AND position < ? ORDER BY position DESC LIMIT ?"
        limits = MAX_INTEGER if before is None else before, -1 if newest is None else newest
        return [
            self._load(position) for (position,) in reversed(self._run(query, (label, *limits)).fetchall())
        ]

    def scan(self, label: str, start: int = 0) -> Iterator[StoredEntry]:
        """Yield the entries with a label one by one, the oldest first."""
        query = "SELECT position FROM labels WHERE label = ? AND position >= ? ORDER BY position"
        return (self._load(position) for (position,) in self._run(query, (label, start)))

    def entries(self, start: int, end: int) -> Iterator[bytes]:
        query = "SELECT data FROM entries WHERE position >= ? AND position < ? ORDER BY position"
        return (data for (data,) in self._run(query, (start, end)))

    def _load(self, position: int) -> StoredEntry:
        if position in self._remembered:
            return self._remembered[position]
        (data,) = self.entries(position, position + 1)
        read = _read_recent if len(data) <= _MAX_RECENT_BYTES else read_entry
        return StoredEntry(position=position, entry=read(data))

    def _remember(self, logged: StoredEntry) -> None:
        """The newest stay.  If questions could push them out, each pass over a long log would find none."""
        self._remembered[logged.position] = logged
        self._remembered_bytes += _weigh(logged)
        while self._remembered_bytes > MAX_REMEMBERED_BYTES:
            _, oldest = self._remembered.popitem(last=False)
            self._remembered_bytes -= _weigh(oldest)
            self._ended.pop(oldest.entry.ceremony or "", None)

    def mention(self, mention: AttachmentReference) -> None:
        row = mention.at.timestamp(), mention.signer, mention.request, str(mention.content), mention.digest
        self._run("INSERT INTO mentions VALUES (?, ?, ?, ?, ?)", row)

    def mentions(self) -> Iterator[AttachmentReference]:
        for seconds, signer, request, content, digest in self._run("SELECT * FROM mentions ORDER BY rowid"):
            at = datetime.fromtimestamp(seconds, UTC)
            yield AttachmentReference(
                at=at, signer=signer, request=request, content=AttachmentKind(content), digest=digest
            )

    def keep(self, attachment: Attachment) -> None:
        """Only the digest of its own bytes finds it, so one that was changed is missing."""
        self._run("INSERT OR IGNORE INTO attachments VALUES (?, ?)", (attachment.digest, attachment.data))

    def has_attachment(self, digest: str) -> bool:
        return bool(self._run("SELECT 1 FROM attachments WHERE digest = ?", (digest,)).fetchall())

    def use_attachment(self, digest: str) -> Attachment | None:
        self._run("INSERT OR IGNORE INTO used VALUES (?)", (digest,))
        found = self._run("SELECT data FROM attachments WHERE digest = ?", (digest,)).fetchall()
        return Attachment(data=found[0][0]) if found else None

    def used_attachments(self) -> Iterator[Attachment]:
        """Yield those that some answer rests on; a pack has no others."""
        query = "SELECT data FROM used JOIN attachments USING (digest) ORDER BY used.digest"
        return (Attachment(data=data) for (data,) in self._run(query))


def _weigh(logged: StoredEntry) -> int:
    """A value of three bytes takes twenty times that once it is read, so values count beside bytes."""
    data = logged.entry.data
    return len(data) + _BYTES_PER_VALUE * sum(map(data.count, b",[{"))


@contextmanager
def open_scratch() -> Iterator[TemporaryStore]:
    try:
        with closing(sqlite3.connect("", isolation_level=None)) as database:
            yield TemporaryStore(database)
    except sqlite3.OperationalError as error:
        reason = f"The audit cannot write its temporary file: {error}"
        raise UserFacingError(
            "usage.file", reason, "Make room, or name another directory in TMPDIR."
        ) from None
