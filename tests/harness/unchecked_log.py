# SPDX-License-Identifier: Apache-2.0
"""A log that accepts any entry, as a malicious coordinator would, and an honest witness that checks it."""

from collections.abc import Sequence
from copy import copy
from datetime import datetime

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.entries import Entry, EntryType, Outcome, heads_of
from quorumseal.kernel.log_proofs import MAX_PROOFS, InclusionProof
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status_file import RecentCeremony, Status, StatusFile
from quorumseal.kernel.verifier import Bundle
from quorumseal.kernel.witness_checks import PolicyEntryBody, WitnessState, append, open_witness_state
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.merkle import Frontier, leaf_hash, prove_inclusion
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from tests.harness.documents import PolicyFixture, sign, witness_name
from tests.harness.keys import secret


class UncheckedLog:
    """Stores entries and produces checkpoints, proofs, bundles, and status files, but enforces no rules."""

    def __init__(
        self, governance: PolicyFixture, at: datetime, *, by: str = "log", inherited: Sequence[Outcome] = ()
    ) -> None:
        self.by = by
        """The label of the log key."""
        self.entries: list[Entry] = []
        self.ceremonies: dict[str, tuple[Entry, ...]] = {}
        self._tree = Frontier()
        self._nodes: dict[tuple[int, int], bytes] = {}
        self._cosigned: list[tuple[int, bytes]] = []
        self.adopt(governance, at, inherited)

    def fork(self) -> UncheckedLog:
        """Return an independent copy of the log, which can then diverge from the original."""
        other = copy(self)
        other.entries = [*self.entries]
        other.ceremonies = {**self.ceremonies}
        other._nodes = {**self._nodes}
        other._cosigned = [*self._cosigned]
        return other

    def adopt(self, governance: PolicyFixture, at: datetime, inherited: Sequence[Outcome] = ()) -> Entry:
        self.governance = governance
        body = PolicyEntryBody(signed=governance.signed, inherited=tuple(inherited))
        return self.write("policy", at, body=body.to_json())

    def add(self, asked: Request, statement: Envelope, at: datetime) -> Entry:
        return self.write("statement", at, asked.digest, statement.to_json())

    def commit(self, asked: Request, at: datetime) -> Entry:
        return self.write("commit", at, asked.digest)

    def state(self, outcomes: Sequence[Outcome], at: datetime) -> Entry:
        """Append a status entry that covers these outcomes."""
        return self.write("status", at, body={"head": heads_of(outcomes)[-1]})

    def write(
        self, kind: str, at: datetime, ceremony: str | None = None, body: dict[str, JsonValue] | None = None
    ) -> Entry:
        """Append an entry under the active policy, linked to the previous entry of the same ceremony."""
        before = self.ceremonies.get(ceremony or "", ())
        previous = before[-1].digest if before else None
        policy = self.governance.policy.digest
        return self.append(
            Entry(type=EntryType(kind), at=at, policy=policy, ceremony=ceremony, previous=previous, body=body)
        )

    def append(self, entry: Entry) -> Entry:
        if entry.ceremony:
            self.ceremonies[entry.ceremony] = (*self.ceremonies.get(entry.ceremony, ()), entry)
        self.entries.append(entry)
        self._tree, nodes = self._tree.extend([leaf_hash(entry.data)])
        self._nodes |= {(node.level, node.index): node.hash for node in nodes}
        return entry

    @property
    def checkpoint(self) -> Checkpoint:
        return Checkpoint(self.governance.policy.log.origin, self._tree.size, self._tree.root())

    def cosign(self, laptops: str, at: datetime) -> None:
        """Cosign the current checkpoint without checking the log, as an attacker with stolen keys would."""
        lines = (
            cosign(self.checkpoint, secret(f"{laptop}/witness"), witness_name(laptop), at=at)
            for laptop in laptops.split()
        )
        self._cosigned.append((self._tree.size, self._sign_checkpoint() + "".join(lines).encode()))

    def proofs(self, entry: Entry) -> tuple[InclusionProof, ...]:
        """Return an entry's inclusion proofs for the earliest cosigned checkpoints that include the entry.

        If there is no such checkpoint, return a proof for the current checkpoint, without cosignatures.
        """
        index = max(index for index, logged in enumerate(self.entries) if logged == entry)
        notes = [(size, note) for size, note in self._cosigned if size > index][:MAX_PROOFS]
        return tuple(
            InclusionProof(
                index=index, inclusion=tuple(prove_inclusion(index, size, self._node)), checkpoint=note
            )
            for size, note in notes or [(self._tree.size, self._sign_checkpoint())]
        )

    def bundle(self, asked: Request, governance: PolicyFixture | None = None) -> bytes:
        entries = self.ceremonies[asked.digest]
        signed = (governance or self.governance).signed
        return write_file(Bundle(signed=signed, entries=entries, proofs=self.proofs(entries[-1])))

    def status_file(
        self,
        entry: Entry,
        outcomes: Sequence[Outcome],
        at: datetime,
        *,
        recent: Sequence[Request] = (),
        governance: PolicyFixture | None = None,
    ) -> bytes:
        status = Status(
            signed_at=at,
            outcomes=tuple(outcomes),
            entry=entry,
            proofs=self.proofs(entry),
            recent=tuple(RecentCeremony(entries=self.ceremonies[request.digest]) for request in recent),
        )
        return write_file(
            StatusFile(signed=(governance or self.governance).signed, status=sign(status, self.by))
        )

    def _sign_checkpoint(self) -> bytes:
        return sign_checkpoint(self.checkpoint, secret(self.by))

    def _node(self, level: int, index: int) -> bytes:
        return self._nodes[level, index]


class HonestWitness:
    """A witness that checks new entries, and cosigns only a checkpoint that it has computed itself."""

    def __init__(self, laptop: str, pinned: str) -> None:
        self.laptop = laptop
        self._pinned = pinned
        self.ledger: WitnessState | None = None
        self.error: str | None = None
        """The code of the error that made the witness reject the log in its latest check, if any."""

    def check_and_cosign(self, log: UncheckedLog, at: datetime) -> bool:
        """Check the new entries, cosign the checkpoint if they are valid, and return whether they were."""
        try:
            self.ledger = self._read(log, at)
            self.error = None
        except QuorumsealError as error:
            self.error = error.code
            return False
        log.cosign(self.laptop, at)
        return True

    def _read(self, log: UncheckedLog, at: datetime) -> WitnessState:
        witness_state = self.ledger or open_witness_state(log.entries[0], self._pinned, at=at)
        is_same_log = self.ledger is None or witness_state.checkpoint.origin == log.checkpoint.origin
        for entry in log.entries[witness_state.tree.size if is_same_log else 0 :]:
            witness_state = append(witness_state, entry, at=at)
        require(witness_state.checkpoint == log.checkpoint, "log.fork")
        return witness_state
