# SPDX-License-Identifier: Apache-2.0
"""Saves and restores a ``LogState``, so that a program need not replay the whole log when it starts.

A store keeps one *snapshot*, which is the serialized state after its last entry. A snapshot contains only
digests for the active policy and the open ceremonies, because their entries are in the store.
"""

from datetime import datetime

from quorumseal.errors import require
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.kernel.witness_checks import WitnessState
from quorumseal.proofs.log.merkle import Frontier
from quorumseal.proofs.strict_json.objects import Digest, Hash
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.cosignatures import CosignatureTracker
from quorumseal.replay.key_blocks import BlockVote
from quorumseal.replay.log_state import Interruption, LogState, read_settings
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.outcome_list import InheritedOutcomes
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.replay.stops import StopTracker


class Snapshot(Document, kw_only=True):
    """The serialized form of a ``LogState``. It omits everything that can be reloaded from the store."""

    TYPE = "https://quorumseal.dev/snapshot/v1"

    policy: Digest
    size: int
    edge: tuple[Hash, ...]
    """The right edge of the Merkle tree, as in ``Frontier.nodes``."""
    at: datetime
    head: Digest
    settled_head: Digest
    open: tuple[Digest, ...]
    interrupted: tuple[Interruption, ...] | None = None
    blocked: frozenset[Digest]
    votes: tuple[BlockVote, ...]
    witnessing: CosignatureTracker
    stops: StopTracker
    outcome_bytes: int
    revocation_bytes: int | None = None
    seal: Digest


def write_snapshot(state: LogState) -> bytes:
    """Serialize a state. A store saves the result with its last entry, to avoid replaying the whole log."""
    witness_state = state.witness_state
    snapshot = Snapshot(
        policy=witness_state.policy.digest,
        size=witness_state.tree.size,
        edge=witness_state.tree.nodes,
        at=witness_state.at,
        head=witness_state.head,
        settled_head=witness_state.settled,
        open=tuple(state.open_ceremonies),
        interrupted=state.interrupted or None,
        blocked=state.blocked,
        votes=state.votes,
        witnessing=state.cosignatures,
        stops=state.stops,
        outcome_bytes=state.outcome_bytes,
        revocation_bytes=state.revocation_bytes or None,
        seal=state.seal,
    )
    return write_file(snapshot)


def read_snapshot(data: bytes, history: LogHistory) -> LogState:
    """Restore a state from the output of ``write_snapshot`` and the store that it was saved with."""
    snapshot = read_file(data, Snapshot)
    logged = load_policy(history, snapshot.policy)
    policy = logged.policy

    first_entries = history.find(index_keys.origin(policy.log.origin))
    require(len(first_entries) == 1 and len(snapshot.edge) == snapshot.size.bit_count(), "format.malformed")
    first = first_entries[0]
    snapshot_end = first.position + snapshot.size
    ceremonies = {digest: load_ceremony(history, digest, before=snapshot_end) for digest in snapshot.open}
    inherited = InheritedOutcomes.of(first)

    witness_state = WitnessState(
        policy=policy,
        tree=Frontier(snapshot.size, snapshot.edge),
        at=snapshot.at,
        open={digest: ceremony_state.ceremony for digest, ceremony_state in ceremonies.items()},
        opened={},
        outcomes=(),
        head=snapshot.head,
        settled=snapshot.settled_head,
    )

    return LogState(
        witness_state=witness_state,
        signed=logged.signed,
        root=logged.root,
        settings=read_settings(policy, logged.root),
        inherited=inherited,
        open_ceremonies=ceremonies,
        interrupted=snapshot.interrupted or (),
        blocked=snapshot.blocked,
        votes=snapshot.votes,
        cosignatures=snapshot.witnessing,
        stops=snapshot.stops,
        policy_bytes=logged.file_bytes,
        outcome_bytes=snapshot.outcome_bytes,
        revocation_bytes=snapshot.revocation_bytes or 0,
        seal=snapshot.seal,
    )
