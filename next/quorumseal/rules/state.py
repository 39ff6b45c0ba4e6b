# SPDX-License-Identifier: Apache-2.0
"""The log, folded: what the coordinator, every agent and the audit know after the same entries.

A state is as large as what is open.  What grows with the years stays in the store.
"""

from collections.abc import Mapping
from datetime import datetime

from quorumseal.kernel.entries import Entry, Outcome
from quorumseal.kernel.ledger import Ledger
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.roots import SignedPolicy
from quorumseal.proofs.log.note import Checkpoint
from quorumseal.rules.cases import Case
from quorumseal.rules.history import History, Store
from quorumseal.rules.terms import Terms
from quorumseal.value import Value


class LogState(Value):
    """The kernel's ledger, and what the coordinator's rules need beside it."""

    ledger: Ledger
    """Without its outcomes: ``outcomes_of`` reads them."""
    signed: SignedPolicy
    root: Root
    terms: Terms
    first: int
    """The position of this log's first entry."""
    open: Mapping[str, Case]
    """By the digests of their requests, the oldest first."""
    blocked: frozenset[str]
    """The ids of keys that the policy still lists."""

    @property
    def policy(self) -> Policy:
        return self.ledger.policy

    @property
    def checkpoint(self) -> Checkpoint:
        return self.ledger.checkpoint

    @property
    def size(self) -> int:
        """The position of the next entry."""
        return self.first + self.ledger.tree.size

    def awaits_witness(self, name: str) -> bool:
        """Whether this witness's cosignature would help a commit or a status entry to its threshold."""
        raise NotImplementedError


def begin(entry: Entry, store: Store, *, pinned: str | None, at: datetime) -> LogState:
    """Store an organisation's first entry.  Its root is the pinned one, or its first; None pins nothing."""
    raise NotImplementedError


def advance(state: LogState, entry: Entry, store: Store, *, at: datetime) -> LogState:
    """Store one more entry, of this log or as the first of the next; a refused one is not stored."""
    raise NotImplementedError


def write_snapshot(state: LogState) -> bytes:
    """Return what a store keeps with its last entry, so that nobody folds the whole log again."""
    raise NotImplementedError


def read_snapshot(data: bytes, history: History) -> LogState:
    raise NotImplementedError


def outcomes_of(state: LogState, history: History, *, before: int | None = None) -> tuple[Outcome, ...]:
    """Return this log's outcomes, the inherited ones first: all, or those before a position."""
    raise NotImplementedError
