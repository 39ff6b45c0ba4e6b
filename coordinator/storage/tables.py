# SPDX-License-Identifier: Apache-2.0
"""The fields of each row, the table with a column for each field, and its indexes.

``ceremonies`` is a projection of the entries: ``audit fsck`` derives it anew, and compares.  The other tables
are the only source of what they hold.
"""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from enum import StrEnum, unique
from types import GenericAlias, UnionType
from typing import Any, Final, TypeAlias, get_args

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Index,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
    TextClause,
    TypeDecorator,
    UniqueConstraint,
    text,
)

from quorumseal.proofs.log.merkle import Frontier
from quorumseal.rules.entries.entries import CONCLUSIONS, Entry
from quorumseal.rules.entries.lost_entries import lost_entry_line, read_leaf_hash
from quorumseal.rules.releases.publication import Publication, PublicationState
from quorumseal.rules.statements.signed import Annex
from quorumseal.value import Value

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND: Final = timedelta(milliseconds=1)


class Instant(TypeDecorator[datetime]):
    """Whole milliseconds since 1970."""

    impl = BigInteger
    cache_ok = True

    def process_bind_param(self, value: datetime | None, *_: object) -> int | None:
        return None if value is None else (value - EPOCH) // _MILLISECOND

    def process_result_value(self, value: int | None, *_: object) -> datetime | None:
        return None if value is None else EPOCH + value * _MILLISECOND


class NameList(TypeDecorator[tuple[str, ...]]):
    """Names without white space, a line for each."""

    impl = Text
    cache_ok = True

    def process_bind_param(self, value: tuple[str, ...] | None, *_: object) -> str:
        return "\n".join(value or ())

    def process_result_value(self, value: str | None, *_: object) -> tuple[str, ...]:
        return tuple((value or "").split())


_TYPES: Final[Mapping[object, Any]] = {
    # 64 bits; SQLite makes only its own INTEGER the key that rows are ordered by
    int: BigInteger().with_variant(Integer, "sqlite"),
    str: Text,
    bytes: LargeBinary,
    bool: Boolean,
    datetime: Instant,
    tuple[str, ...]: NameList,
}
_Fields: TypeAlias = Mapping[str, type | GenericAlias | UnionType]
_KEY, _UNIQUE = "%(table_name)s_pkey", "%(table_name)s_%(column_0_N_name)s_key"
metadata: Final = MetaData(naming_convention={"pk": _KEY, "uq": _UNIQUE})


def _table(name: str, fields: _Fields, *constraints: UniqueConstraint, key: int = 1, **options: Any) -> Table:
    """Make a table with a column for each field; the first ``key`` of them are its primary key."""
    columns = []
    for number, (field, kind) in enumerate(fields.items()):
        plain, *none = (kind,) if kind in _TYPES else get_args(kind)
        columns.append(
            Column(field, _TYPES[plain], primary_key=number < key, autoincrement=False, nullable=bool(none))
        )
    return Table(name, metadata, *columns, *constraints, **options)


def _part(name: str, condition: str, *columns: Column[Any], unique: bool = False) -> TextClause:
    """Index the rows that meet a condition; return it for queries, which must use the same words."""
    where = text(condition)
    Index(name, *columns, unique=unique, sqlite_where=where, postgresql_where=where)
    return where


schema = _table("quorumseal_schema", {"version": int, "moved_to": str | None})
"""One row: the version of the tables, and the database that replaces this one."""


place = _table("place", {"lives_in": str})
"""One row, once a coordinator ran: where the database was then."""


# The log


class EntryRow(Value, kw_only=False):
    """An entry with its index, and with what it is looked up by."""

    index: int
    type: str
    ceremony: str | None
    seq: int
    payload: bytes
    lost: bool = False
    """The log has only its hash.  The entry is stored here if its ceremony counts again."""

    @classmethod
    def of(cls, index: int, entry: Entry, *, lost: bool = False) -> "EntryRow":
        return cls(index, entry.type, entry.ceremony, entry.seq, entry.payload, lost)

    @classmethod
    def of_lost(cls, index: int, leaf: bytes) -> "EntryRow":
        return cls(index, "lost", "", index, lost_entry_line(leaf), lost=True)

    @property
    def in_log(self) -> "EntryRow":
        """The row as it is in the log, and in every copy of it."""
        return EntryRow.of_lost(self.index, read_leaf_hash(self.payload)) if self.lost else self


class CheckpointRow(Value, kw_only=False):
    """A signed checkpoint."""

    size: int
    root: bytes
    note: bytes


class LogHead(Value):
    """The end of the log: the right edge of its tree, and the time of its last entry."""

    frontier: Frontier
    root: bytes
    at: datetime

    @property
    def size(self) -> int:
        return self.frontier.size


EMPTY_HEAD: Final = LogHead(frontier=Frontier(), root=Frontier().root(), at=EPOCH)

entries = _table("entries", EntryRow.__annotations__, UniqueConstraint("ceremony", "seq"))
_ends = ", ".join(f"'{each}'" for each in sorted(CONCLUSIONS))
LOST = _part("entries_lost", "entries.type = 'lost'", entries.c.index)
_part("entries_lost_lines", "entries.type = 'lost'", entries.c.payload)
# A ceremony ends once, even if a program has a defect.
_part("entries_one_conclusion", f"type IN ({_ends})", entries.c.ceremony, unique=True)
tree_nodes = _table("tree_nodes", {"level": int, "index": int, "hash": bytes}, key=2, sqlite_with_rowid=False)
log_head = _table("log_head", {"size": int, "root": bytes, "at": datetime})
"""One row."""
checkpoints = _table("checkpoints", CheckpointRow.__annotations__)


# Ceremonies, and what belongs to them


class CeremonyRow(Value, kw_only=False):
    """A ceremony as the lists and the rules of admission see it."""

    ceremony: str
    product: str
    version: str
    kind: str
    mode: str
    state: str
    requester: str
    on_behalf_of: str | None
    request: str
    opened_at: datetime
    deadline: datetime
    due_at: datetime | None
    ended_at: datetime | None
    stopped_by: str | None
    report_due: datetime | None
    opened_index: int | None
    concluded_index: int | None


class AnnexRow(Value, kw_only=False):
    """A text that a statement of a ceremony commits to."""

    ceremony: str
    commitment: str
    salt: bytes
    text: str

    @classmethod
    def of(cls, ceremony: str, annex: Annex) -> "AnnexRow":
        return cls(ceremony, annex.commitment, annex.salt, annex.text)

    @property
    def annex(self) -> Annex:
        return Annex(salt=self.salt, text=self.text)


class TimestampRow(Value, kw_only=False):
    """A token by which an authority says when a ceremony had concluded."""

    ceremony: str
    authority: str
    token: bytes


class CosignatureRow(Value, kw_only=False):
    """A witness's line under the checkpoint of a size."""

    witness: str
    size: int
    line: str


ceremonies = _table("ceremonies", CeremonyRow.__annotations__)
TOPIC = ceremonies.c.product, ceremonies.c.version, ceremonies.c.kind
Index("ceremonies_opened", ceremonies.c.opened_index, unique=True)
# A list reads each state's newest by one of these, so it reads no more of a long log than of a short one.
_newest = ceremonies.c.state, ceremonies.c.opened_index
Index("ceremonies_in_state", *_newest)
Index("ceremonies_of_product", ceremonies.c.product, *_newest)
Index("ceremonies_of_version", ceremonies.c.version, *_newest)
Index("ceremonies_of_release", ceremonies.c.product, ceremonies.c.version, *_newest)
Index("ceremonies_opened_at", ceremonies.c.opened_at)
Index("ceremonies_ended_at", ceremonies.c.ended_at)
Index("ceremonies_due", ceremonies.c.state, ceremonies.c.due_at)
Index("ceremonies_of_requester", ceremonies.c.requester, ceremonies.c.ended_at)
OPEN = _part("ceremonies_open", "ceremonies.state = 'open'", ceremonies.c.requester)
EMERGENCY = _part("ceremonies_emergencies", "ceremonies.mode = 'break-glass'", ceremonies.c.opened_index)
CHANGE = _part("ceremonies_changes", "ceremonies.kind = 'policy-change'", ceremonies.c.opened_index)
REVOCATION = _part(
    "ceremonies_revocations",
    "ceremonies.kind IN ('release-revocation', 'release-hold')",
    ceremonies.c.opened_index,
)
_part("ceremonies_one_open", "state = 'open'", *TOPIC, ceremonies.c.requester, unique=True)
_part(
    "ceremonies_one_approved",
    "state = 'approved' AND kind NOT LIKE 'policy-%' AND kind NOT IN ('re-approval', 'release-hold')",
    *TOPIC,
    unique=True,
)
annexes = _table("annexes", AnnexRow.__annotations__, key=2)
timestamps = _table("timestamps", TimestampRow.__annotations__)
cosignatures = _table("cosignatures", CosignatureRow.__annotations__, key=2)

evidence = _table(
    "evidence", {"digest": str, "size": int, "uploader": str, "named": bool, "kept_until": datetime}
)
"""Evidence that a request has ``named`` is kept, and counts against no quota."""
Index("evidence_sent", evidence.c.uploader, evidence.c.kept_until)
UNNAMED = _part("evidence_unnamed", "NOT evidence.named", evidence.c.kept_until)
evidence_chunks = _table("evidence_chunks", {"digest": str, "number": int, "data": bytes}, key=2)
evidence_awaited = _table("evidence_awaited", {"digest": str})
"""Evidence of recovered requests: it is kept once it is uploaded again."""


# What is on its way


class OutboxRow(Value, kw_only=False):
    """A bundle on its way to one destination."""

    ceremony: str
    destination: str
    state: str
    detail: str
    attempts: int
    due_at: datetime
    missing_witnesses: tuple[str, ...] = ()

    @property
    def publication(self) -> Publication:
        return Publication(
            destination=self.destination,
            state=PublicationState(self.state),
            detail=self.detail,
            missing_witnesses=self.missing_witnesses,
        )


@unique
class DeliveryState(StrEnum):
    """How far a notice is on its way along one route."""

    PENDING = "pending"
    DELIVERED = "delivered"
    DEAD = "dead"


class NoticeRow(Value, kw_only=False):
    """A notice on its way to one address of one channel."""

    id: str
    channel: str
    address: str
    instead_of: str
    """The route that failed before; empty for the first one."""
    caused_by: str
    notice: str
    state: str
    attempts: int
    due_at: datetime
    detail: str


outbox = _table("outbox", OutboxRow.__annotations__, key=2)
RETIRED: Final = "retired"
"""It waits for a destination that the settings no longer name: it counts nowhere."""
UNPUBLISHED = _part("outbox_due", "outbox.state <> 'published'", outbox.c.due_at) & (
    outbox.c.state.not_in((RETIRED, PublicationState.WITHDRAWN))
)
notices = _table("notices", NoticeRow.__annotations__, key=3)
UNDELIVERED = _part(
    "notices_due", "notices.state = 'pending'", notices.c.channel, notices.c.caused_by, notices.c.due_at
)
DEAD = _part("notices_dead", "notices.state = 'dead'", notices.c.due_at)

marks = _table("marks", {"ceremony": str, "mark": str, "person": str, "at": datetime}, key=3)


# Who belongs to the organisation


class InvitationRow(Value, kw_only=False):
    """An invitation, by the key (SubjectPublicKeyInfo) that its code proves."""

    key: bytes
    signer: str
    kind: str
    founder: bool
    made_at: datetime
    expires_at: datetime
    used_at: datetime | None = None
    withdrawn_at: datetime | None = None


class EnrolmentRow(Value, kw_only=False):
    """A member's enrolment, by the invitation that it used; keys are SubjectPublicKeyInfo."""

    invitation: bytes
    signer: str
    kind: str
    founder: bool
    at: datetime
    envelope: bytes
    agent_key: bytes
    """Empty for a passkey: its page forgets the agent key, and a changed page must not call with it."""


invitations = _table("invitations", InvitationRow.__annotations__)
enrolments = _table("enrolments", EnrolmentRow.__annotations__)
# A key belongs to one person, for one use, even if a program has a defect.
enrolled_keys = _table("enrolled_keys", {"spki": bytes, "signer": str, "witness": bool})
shut_out = _table("shut_out", {"name": str, "at": datetime})
"""Excluded members: their agent keys count no more, unless they enrolled another one since."""
first_policies = _table("first_policies", {"number": int, "payload": bytes, "at": datetime})
"""Each payload that founders were asked to sign; the newest counts."""
founders_signatures = _table(
    "founders_signatures", {"number": int, "signer": str, "envelope": bytes, "at": datetime}, key=2
)


# A log that lost its end: all of this is empty while all is well


class ShownRow(Value, kw_only=False):
    """A checkpoint of this log that it does not contain, and who or what showed it."""

    size: int
    root: bytes
    note: bytes
    shown_by: str


class HandedRow(Value, kw_only=False):
    """What a signer's agent says was at an index of the log."""

    index: int
    signer: str
    payload: bytes


class UnplacedRow(Value, kw_only=False):
    """An entry that an agent hands back without its index; its leaf hash may place it."""

    hash: bytes
    signer: str
    payload: bytes


class HandedHashesRow(Value, kw_only=False):
    """What a signer's agent says are the hashes of entries from an index on."""

    index: int
    signer: str
    hashes: bytes


class AgentProgressRow(Value, kw_only=False):
    """How far a signer's agent has seen the log."""

    signer: str
    size: int
    at: datetime


shown = _table("shown", ShownRow.__annotations__, key=2)
"""While there is any, nothing is appended."""
handed_back = _table("handed_back", HandedRow.__annotations__, key=2)
unplaced = _table("unplaced", UnplacedRow.__annotations__, key=2)
handed_hashes = _table("handed_hashes", HandedHashesRow.__annotations__, key=2)
handed_texts = _table("handed_texts", {**AnnexRow.__annotations__, "signer": str}, key=2)
heard = _table("heard", AgentProgressRow.__annotations__)


# Release keys that no machine has


class SharedKeyRow(Value, kw_only=False):
    """A release key as its holders have confirmed it; one that was handed on has another digest."""

    digest: str
    key_id: str
    document: bytes
    made_at: datetime
    asked_by: str
    """The member who had a new key made; empty for one that was handed on, or given back."""


shared_keys = _table("shared_keys", SharedKeyRow.__annotations__)
seals = _table("seals", {"request": str, "key_id": str, "seal": bytes}, key=2)
"""Shared keys sign differently each time, and each destination gets the same seal."""
holder_faults = _table("holder_faults", {"holder": str, "fault": str, "at": datetime})
