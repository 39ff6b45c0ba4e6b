# SPDX-License-Identifier: Apache-2.0
"""From the items of a transfer file to a verified log.  Nothing in them is believed, not even an agent's own."""

from collections.abc import Iterable, Iterator
from datetime import datetime
from enum import StrEnum
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Entry, EntryType, read_body, read_entry
from quorumseal.kernel.log_proofs import load_note_key
from quorumseal.kernel.policy import Action
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Approval, Decision, Rejection, Request, Statement
from quorumseal.proofs.log.signed_note import open_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules import index_keys
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.notes import (
    DecisionNotes,
    Extension,
    KeyBlock,
    RequestNotes,
    Unreadable,
    attachments_of,
    statement_notes,
)
from quorumseal.rules.policy_settings import unblocks_of
from quorumseal.rules.state import LogState, StagedEntry, apply_note, stage_entry, start_log
from quorumseal.rules.statements import open_declaration
from quorumseal.terminal.screen import endless_meter
from quorumseal.wire.transfer_files import Item, SplitViewProof
from quorumseal.wire.transport import LogPage, cut_pages
from quorumseal_addons.audit.log_verification.coordinator_violations import ViolationDetector
from quorumseal_addons.audit.log_verification.formatting import request_of
from quorumseal_addons.audit.log_verification.temporary_store import (
    AttachmentKind,
    AttachmentReference,
    TemporaryStore,
)

MAX_FORK_PROOFS: Final = 8
"""Of one copy.  One is enough to convict, and each may be large."""


class AuditIndexKey(StrEnum):
    """The audit's own labels: by these it finds what is unusual, and reads no plain release twice."""

    DECISION = "audit decision"
    REJECTION = "audit rejection"
    BREAK_GLASS = "audit break-glass"
    WAIVER = "audit waiver"
    LIFT = "audit lift"
    EXTENSION = "audit extension"


def signed_by(name_or_key: str) -> str:
    """Return the label of the statements of a signer, or of a key's id."""
    return f"audit by {name_or_key}"


class SignedLog(Frozen):
    """One log of the organization, up to a checkpoint that its key has signed."""

    origin: str
    first: int
    size: int
    checkpoint: bytes


class Replay:
    """All logs of an organization, folded into a store."""

    state: LogState

    def __init__(self, items: Iterable[Item], store: TemporaryStore, *, at: datetime) -> None:
        """Refuse what no agent would have kept.  The caller checks whose log it is."""
        self.store, self.conduct, self._at = store, ViolationDetector(store), at
        self.logs: list[SignedLog] = []
        self.forks: list[SplitViewProof] = []
        """Unverified."""
        self.blocked_at: dict[str, datetime] = {}
        self.unblocked_at: dict[str, datetime] = {}
        self.size = 0
        self._show = endless_meter("Entries replayed")
        try:
            for item in items:
                self._read_item(item)
        finally:
            self._show(None)
        require(self.size > 0, "log.empty")
        require(self._is_covered, "log.proof")
        self.conduct.pause(self.state)

    @property
    def _is_covered(self) -> bool:
        """Whether a signed checkpoint covers all entries so far."""
        return self.size == sum(log.size for log in self.logs)

    def _read_item(self, item: Item) -> None:
        match item:
            case LogPage():
                self._read_page(item)
            case Attachment():
                self.store.keep(item)
            case SplitViewProof() if len(self.forks) < MAX_FORK_PROOFS:
                self.forks.append(item)
            case _:
                pass  # what is still on its way to the log

    def _read_page(self, page: LogPage) -> None:
        for data in page.entries:
            self._read_entry(read_entry(data))
            self.size += 1
            self._show(self.size)
        if page.checkpoint and self.size:
            state, log = self.state, self.state.policy.log
            keys = filter(None, [load_note_key(log.key)])
            require(open_checkpoint(page.checkpoint, log.origin, keys) == state.checkpoint, "log.proof")
            size = state.size - state.first
            signed = SignedLog(origin=log.origin, first=state.first, size=size, checkpoint=page.checkpoint)
            self.logs = [*(signed_log for signed_log in self.logs if signed_log.origin != log.origin), signed]

    def _read_entry(self, entry: Entry) -> None:
        if not self.size:
            self.state = start_log(entry, self.store, pinned=None, at=self._at)
            return
        before = self.state
        staged = stage_entry(before, entry, self.store, at=self._at)
        is_next_log = staged.state.first != before.first
        require(not is_next_log or self._is_covered, "log.proof")
        if entry.at > before.witness_state.at:
            self.conduct.pause(before)
        self.state = self._judge(staged, before).save(self.store)
        self.conduct.follow(entry, before, self.state)
        for key in self.state.blocked - before.blocked:
            self.blocked_at.setdefault(key, entry.at)
            self.unblocked_at.pop(key, None)
        for key in (before.blocked - self.state.blocked).intersection(unblocks_of(self.state.policy)):
            self.unblocked_at[key] = entry.at

    def _judge(self, staged: StagedEntry, before: LogState) -> StagedEntry:
        """Return what counts of an entry, as ``advance`` does."""
        entry = staged.entry
        match entry.type:
            case EntryType.STATEMENT:
                ceremony_state = staged.state.open_ceremonies[entry.ceremony or ""]
                said: tuple[Statement, Key] = ceremony_state.request, ceremony_state.ceremony.request_key
                if entry.previous is not None:
                    said = (
                        ceremony_state.ceremony.decisions[-1].decision,
                        ceremony_state.ceremony.decisions[-1].key,
                    )
                self.conduct.judge_statement(*said, ceremony_state, entry, before)
                self._index(*said, entry)
            case EntryType.COMMIT | EntryType.ABORT:
                self.conduct.judge_ending(entry, before)
                self.store.keep_ended(before.open_ceremonies[entry.ceremony or ""], before.size)
            case EntryType.NOTE:
                try:
                    staged = apply_note(staged, self.store)
                except QuorumsealError as error:
                    self.conduct.refuse_note(error, entry, before)
                    return staged
                if index_keys.COSIGNATURES not in staged.labels:
                    self._index(*open_declaration(read_body(entry, Envelope), before.policy), entry)
            case _:
                pass  # the kernel has judged a status entry
        return staged

    def _index(self, statement: Statement, key: Key, entry: Entry) -> None:
        signer, request = statement.signer, request_of(statement)
        if isinstance(statement_notes(statement), Unreadable):
            # An honest coordinator admits these two with any notes, so one member could spoil every audit.
            if isinstance(statement, Rejection | KeyBlock):
                self.conduct.unreadable_stops[signer].append(entry.at)
            else:
                self.conduct.unreadable[f"notes that {signer} signed"].append(entry.at)
        for label in (signed_by(signer), signed_by(key.id), *_signs_of(statement)):
            self.store.label(self.size, str(label))
        for content, digest in _attached_to(statement):
            self.store.mention(
                AttachmentReference(
                    at=entry.at, signer=signer, request=request, content=content, digest=digest
                )
            )

    def pages(self) -> Iterator[LogPage]:
        """Yield all logs again, in pages that depend on the entries alone."""
        for log in self.logs:
            entries = self.store.entries(log.first, log.first + log.size)
            yield from cut_pages(log.origin, entries, log.checkpoint, is_last=log is self.logs[-1])


def _signs_of(statement: Statement) -> list[AuditIndexKey]:
    request = statement if isinstance(statement, Request) else None
    holds = {
        AuditIndexKey.DECISION: isinstance(statement, Decision),
        AuditIndexKey.REJECTION: isinstance(statement, Rejection),
        AuditIndexKey.EXTENSION: isinstance(statement, Extension),
        AuditIndexKey.BREAK_GLASS: request is not None and request.action is Action.BREAK_GLASS,
        AuditIndexKey.WAIVER: request is not None and bool(request.waivers),
        AuditIndexKey.LIFT: request is not None and bool(request.lifts),
    }
    return [sign for sign in AuditIndexKey if holds[sign]]


def _attached_to(statement: Statement) -> Iterator[tuple[AttachmentKind, str | None]]:
    notes = statement_notes(statement)
    if isinstance(notes, RequestNotes):
        yield from ((AttachmentKind.EVIDENCE, evidence.attachment) for evidence in notes.evidence)
        texts = [notes.reason]
    elif isinstance(notes, DecisionNotes):
        if notes.findings or isinstance(statement, Approval):
            yield AttachmentKind.FINDINGS, notes.findings
        texts = [notes.reason]
    else:
        texts = [*attachments_of(statement)]
    yield from ((AttachmentKind.TEXT, digest) for digest in texts if digest)
