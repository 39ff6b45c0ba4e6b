# SPDX-License-Identifier: Apache-2.0
"""The input to every audit query: a verified log, the audit period, and the available attachments.

The period only filters results; the whole log is always verified. The Merkle trees of the replayed logs are
built on demand, for inclusion proofs and split-view proofs.
"""

import re
from argparse import ArgumentTypeError
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import cached_property
from itertools import islice
from typing import Final, TypeAlias

from auditor.log_verification.coordinator_violations import Violation
from auditor.log_verification.replay import Replay, SignedLog
from auditor.log_verification.temporary_store import AttachmentKind
from quorumseal.kernel.signers import Key
from quorumseal.proofs.log.merkle import HASH_SIZE, Frontier, frontier_nodes, leaf_hash, prove_inclusion
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.record.attachment_reader import AttachmentSet
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, make_record
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.cosignatures import open_cosignature
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.replay.stops import witness_owner
from quorumseal.rpc.transfer_files import SplitViewProof
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.policy_settings import agent_keys_of
from quorumseal.terminal.times import time_text

_MONTH: Final = r"2\d{3}-\d\d"
_DAY: Final = rf"{_MONTH}-\d\d"
_INSTANT: Final = rf"{_DAY}T\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)"


class Period(JsonObject):
    """A time range that includes ``since`` and excludes ``until``. A bound of None means no limit."""

    since: datetime | None = None
    until: datetime | None = None

    def has(self, at: datetime) -> bool:
        """Return whether a point in time is within the period."""
        return (self.since is None or self.since <= at) and (self.until is None or at < self.until)

    def contains(self, other: "Period") -> bool:
        """Return whether another period is entirely within this period."""
        starts_within = self.since is None or (other.since is not None and self.since <= other.since)
        return starts_within and (
            self.until is None or (other.until is not None and other.until <= self.until)
        )

    def overlaps(self, start: datetime, end: datetime | None) -> bool:
        """Return whether a time range overlaps the period.

        An ``end`` of None means that the time range is ongoing.
        """
        has_begun = self.until is None or start < self.until
        return has_begun and (self.since is None or end is None or self.since < end)


def read_start(text: str) -> datetime:
    """Parse a month, day, or time, and return the moment at which it starts."""
    return _read_span(text)[0]


def read_end(text: str) -> datetime:
    """Parse a month, day, or time, and return its end, so that a period includes the whole month or day."""
    return _read_span(text)[1]


def _read_span(text: str) -> tuple[datetime, datetime]:
    with suppress(ValueError):
        if re.fullmatch(_MONTH, text, re.ASCII):
            first = datetime.fromisoformat(f"{text}-01T00:00Z")
            return first, (first + timedelta(days=31)).replace(day=1)
        if re.fullmatch(_DAY, text, re.ASCII):
            first = datetime.fromisoformat(f"{text}T00:00Z")
            return first, first + timedelta(days=1)
        if re.fullmatch(_INSTANT, text, re.ASCII):
            instant = truncate_to_milliseconds(datetime.fromisoformat(text).astimezone(UTC))
            return instant, instant
    raise ArgumentTypeError("expected a month, day, or time: 2027-01, 2027-01-04, or 2027-01-04T09:00Z")


class MerkleTree:
    """The complete Merkle tree of one log, which uses about 64 bytes of memory per entry."""

    def __init__(self, replay: Replay, log: SignedLog) -> None:
        self._levels: dict[int, bytearray] = defaultdict(bytearray)
        edge = Frontier()
        for data in replay.store.entries(log.first, log.first + log.size):
            edge, nodes = edge.extend([leaf_hash(data)])
            for node in nodes:
                self._levels[node.level] += node.hash

    def node(self, level: int, index: int) -> bytes:
        """Return the hash of a node. Level 0 contains the leaves."""
        return bytes(self._levels[level][index * HASH_SIZE : (index + 1) * HASH_SIZE])

    def frontier(self, size: int) -> Frontier:
        """Return the roots of the complete subtrees that together cover the first ``size`` entries."""
        return Frontier(size, tuple(self.node(*node) for node in frontier_nodes(size)))


class MerkleTreeCache:
    """Caches one Merkle tree for each log, keyed by the position of the log's first entry."""

    def __init__(self, replay: Replay) -> None:
        self._replay, self._built = replay, dict[int, MerkleTree]()

    def of(self, first: int) -> MerkleTree:
        """Return the tree of the log that starts at position ``first``."""
        if first not in self._built:
            log = next(log for log in self._replay.logs if log.first == first)
            self._built[first] = MerkleTree(self._replay, log)
        return self._built[first]

    def prove(self, first: int, index: int, size: int) -> Sequence[bytes]:
        """Return the inclusion proof for an entry, in the log that starts at position ``first``."""
        return prove_inclusion(index, size, self.of(first).node)


Fetcher: TypeAlias = Callable[[Collection[str]], Mapping[str, Attachment]]
_TEXTS_AT_ONCE: Final = 200


class AuditContext:
    """Gives queries access to a verified log, and collects the violations and gaps that the audit finds.

    Everything is evaluated at the time of the last log entry instead of the current time. The same log
    therefore produces the same results on any day and on any computer.

    Args:
        replay: The verified log.
        period: The period to report on.
        fetch: A function that downloads attachments, or None if the audit is offline.
        is_partial: Whether the source contains only the attachments that an agent happened to download.
    """

    def __init__(
        self, replay: Replay, period: Period, fetch: Fetcher | None = None, *, is_partial: bool = False
    ) -> None:
        self.replay, self.period, self.fetch = replay, period, fetch
        self.state, self.store, self.trees = replay.state, replay.store, MerkleTreeCache(replay)
        self.at = replay.state.witness_state.at
        self.violations: list[Violation] = [
            violation for violation in replay.detector.violations if period.has(violation.at)
        ]
        self.split_views: dict[str, SplitViewProof] = {}
        """The verified split-view proofs, keyed by the message that describes each one."""
        self.gaps: list[str] = [
            f"This version cannot read {content}, so the audit is incomplete. Upgrade Quorumseal"
            for content, times in replay.detector.unreadable.items()
            if any(map(period.has, times))
        ]
        """The reasons why the results may be incomplete."""
        self.remarks: list[str] = [
            f"This version cannot read the notes of a rejection or block that {signer} signed"
            for signer, times in replay.detector.unreadable_objections.items()
            if any(map(period.has, times))
        ]
        """Additional information that does not affect the results."""
        self._is_partial = is_partial
        self.has_missing_attachments = False
        self._unavailable: set[str] = set()

    @property
    def period_text(self) -> str:
        """The audit period, as a phrase such as ``since the initial setup``."""
        start, until = self.period.since, self.period.until
        since = "the initial setup" if start is None else time_text(start)
        return f"since {since}" if until is None else f"from {since} to {time_text(until)}"

    def attachments(self, digests: Collection[str]) -> dict[str, Attachment]:
        """Return the available attachments by digest, and mark them for inclusion in an audit pack."""
        self._fetch_missing(digests)
        self.has_missing_attachments |= any(map(self.is_omitted, digests))
        found = ((digest, self.store.use_attachment(digest)) for digest in digests)
        return {digest: attachment for digest, attachment in found if attachment is not None}

    def is_omitted(self, digest: str | None) -> bool:
        """Return whether a partial copy omits an attachment, which may still exist elsewhere."""
        return self._is_partial and bool(digest) and not self.store.has_attachment(digest or "")

    def fetch_texts(self) -> None:
        """Download the period's texts and findings in batches, to avoid one RPC per attachment."""
        references = self.store.references()
        named = (reference for reference in references if reference.content is not AttachmentKind.EVIDENCE)
        digests = (
            reference.digest for reference in named if reference.digest and self.period.has(reference.at)
        )
        while self.fetch and (batch := list(islice(digests, _TEXTS_AT_ONCE))):
            self._fetch_missing(batch)

    def _fetch_missing(self, digests: Collection[str]) -> None:
        unasked = (digest for digest in digests if digest not in self._unavailable)
        if self.fetch and (
            missing := {digest for digest in unasked if not self.store.has_attachment(digest)}
        ):
            fetched = self.fetch(missing)
            for attachment in fetched.values():
                self.store.add_attachment(attachment)
            self._unavailable |= missing - fetched.keys()

    def attached(self, ceremony: CeremonyState) -> AttachmentSet:
        """Return the findings and texts that are attached to a ceremony's statements."""
        return AttachmentSet(self.attachments(digests_to_read([ceremony])))

    def text(self, digest: str | None) -> str | None:
        """Return the text of an attachment for display. See ``AttachmentSet.text``."""
        return AttachmentSet(self.attachments([digest] if digest else [])).text(digest)

    def ceremonies(self, label: str) -> Iterator[CeremonyState]:
        """Yield each ceremony that has an entry with the given index key, without duplicates."""
        return self.load(stored.entry.ceremony or "" for stored in self.store.scan(label))

    def load(self, requests: Iterable[str]) -> Iterator[CeremonyState]:
        """Yield the ceremony for each request digest, without duplicates."""
        return map(self.store.ceremony, dict.fromkeys(requests))

    def committed(self, ceremonies: Iterable[CeremonyState]) -> Iterator[CeremonyState]:
        """Yield the ceremonies that were committed during the audit period."""
        committed = (ceremony for ceremony in ceremonies if ceremony.is_committed)
        return (ceremony for ceremony in committed if self.period.has(ceremony.chain[-1].entry.at))

    def record(self, product: str, version: str) -> ReleaseRecord:
        """Build the record of a release as of the last log entry."""
        ceremonies = list(self.ceremonies(index_keys.requests(product, version)))
        return make_record(
            ceremonies, self.state, self.store, self.attachments(digests_to_read(ceremonies)), at=self.at
        )

    def policies(self) -> Iterator[LoggedPolicy]:
        """Yield every policy in the log, oldest first."""
        entries = self.store.scan(index_keys.POLICIES)
        return (LoggedPolicy.of(stored) for stored in entries)

    @cached_property
    def owners(self) -> dict[str, tuple[str, Key]]:
        """Maps the ID of every key that a policy has ever listed to the owner's name and the public key."""
        found: dict[str, tuple[str, Key]] = {}
        for logged in self.policies():
            policy = logged.policy
            held = [
                *(
                    (signer.name, key)
                    for signer in (*policy.signers, *logged.root.signers)
                    for key in signer.keys
                ),
                *((key.name, key.key) for key in agent_keys_of(policy)),
                *((witness_owner(witness.name), witness.key) for witness in policy.log.witnesses),
                *(("the release key", key.key) for key in policy.release_keys),
                ("the coordinator", policy.log.key),
            ]
            for name, key in held:
                found.setdefault(key.id, (name, key))
        return found

    @cached_property
    def witnessed_until(self) -> datetime | None:
        """The time of the last cosignature by a witness. Only the log's key authenticates later entries."""
        for logged in self.store.find(index_keys.COSIGNATURES, newest=1):
            policies = (adopted.policy for adopted in self.policies())
            policy = next(policy for policy in policies if policy.digest == logged.entry.policy)
            return open_cosignature(logged.entry, policy.log).at
        return None
