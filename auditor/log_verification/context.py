# SPDX-License-Identifier: Apache-2.0
"""The input to every audit query: a verified log, the audit period, and the available attachments.

The whole log is always verified. The period selects the results, and decides which gaps in the evidence make
an audit incomplete. The Merkle trees of the replayed logs are built on demand, for inclusion proofs and
split-view proofs.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from datetime import datetime
from itertools import islice, takewhile
from typing import Final, TypeAlias

from auditor.log_verification.coordinator_violations import Violation
from auditor.log_verification.replay import Replay, SignedLog
from auditor.log_verification.temporary_store import TemporaryStore
from quorumseal.audit.period import Period
from quorumseal.audit.scope import AuditScope
from quorumseal.audit.statement_index import AttachmentKind, AttachmentReference
from quorumseal.kernel.entries import EntryType, read_entry
from quorumseal.proofs.log.merkle import HASH_SIZE, Frontier, frontier_nodes, leaf_hash, prove_inclusion
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import find_witnessed_status
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.rpc.transfer_files import SplitViewProof
from quorumseal.statements.attachments import Attachment
from quorumseal.terminal.times import time_text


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


Fetcher: TypeAlias = Callable[[Collection[str]], Mapping[str, Attachment]]
_TEXTS_AT_ONCE: Final = 200


class AuditContext(AuditScope):
    """Gives queries access to a verified log, and collects the violations and gaps that the audit finds.

    Everything is evaluated at the time of the last log entry instead of the current time. The same log
    therefore produces the same results on any day and on any computer.

    Args:
        replay: The verified log.
        period: The period to report on.
        fetch: A function that downloads attachments, or None if the audit is offline.
        is_partial: Whether the source contains only the attachments that an agent happened to download.
    """

    store: TemporaryStore

    def __init__(
        self, replay: Replay, period: Period, fetch: Fetcher | None = None, *, is_partial: bool = False
    ) -> None:
        self.replay, self.period, self.fetch = replay, period, fetch
        self.state, self.store, self._trees = replay.state, replay.store, dict[int, MerkleTree]()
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

    def tree_of(self, first: int) -> MerkleTree:
        """Return the cached Merkle tree of the log that starts at position ``first``."""
        if first not in self._trees:
            log = next(log for log in self.replay.logs if log.first == first)
            self._trees[first] = MerkleTree(self.replay, log)
        return self._trees[first]

    def prove(self, first: int, index: int, size: int) -> Sequence[bytes]:
        """Return the inclusion proof for an entry, in the log that starts at position ``first``."""
        return prove_inclusion(index, size, self.tree_of(first).node)

    def scan(self, label: str) -> Iterator[StoredEntry]:
        return self.store.scan(label)

    def references(self) -> Iterator[AttachmentReference]:
        return self.store.references()

    def ceremony(self, request: str) -> CeremonyState:
        return self.store.ceremony(request)

    def attachments(self, digests: Collection[str]) -> dict[str, Attachment]:
        """Return the available attachments by digest, and mark them for inclusion in an audit pack."""
        self._fetch_missing(digests)
        found = {digest: self.store.use_attachment(digest) for digest in digests if digest}
        self.has_missing_attachments |= None in found.values()
        return {digest: attachment for digest, attachment in found.items() if attachment is not None}

    def is_omitted(self, digest: str | None) -> bool:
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

    def may_be_backdated(self, since: datetime) -> bool:
        """Return whether a commit, policy, or violation that is dated before ``since`` may have come later.

        The coordinator chooses the date of each entry. If it writes nothing for a while, it can date its next
        entries as early as the previous one. Only a cosignature proves that an entry existed at some time.
        """
        proved = max((status for status, at in self.replay.witnessed_at.items() if at < since), default=-1)
        later = map(read_entry, self.store.entries(proved + 1, self.replay.size))
        types = {entry.type for entry in takewhile(lambda entry: entry.at < since, later)}
        violations = (found for found in self.replay.detector.violations if (found.position or 0) > proved)
        return bool(types & {EntryType.COMMIT, EntryType.POLICY}) or any(one.at < since for one in violations)

    @property
    def witnessed_until(self) -> datetime | None:
        """The date of the last status entry with enough cosignatures. Later entries need only the log's key.

        The date of a cosignature would prove less, because a witness also cosigns an old checkpoint. Only the
        current witnesses count. A former one could cosign a fork in which its removal comes after the period.
        """
        status = find_witnessed_status(self.state, self.store)
        if status and load_policy(self.store, status.entry.policy).policy.log == self.state.policy.log:
            return status.entry.at
        return None
