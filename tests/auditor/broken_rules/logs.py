# SPDX-License-Identifier: Apache-2.0
"""Offers an input to an honest coordinator, or logs it without any check, and audits the result."""

from collections.abc import Callable, Iterable
from datetime import datetime

from auditor.log_verification.coordinator_violations import ViolationDetector
from auditor.log_verification.replay import Replay
from auditor.log_verification.temporary_store import open_temporary_store
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.statements import Decision, Request
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import sign_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.appending import apply_note, stage_entry, start_log
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.statement_checks import read_statement
from quorumseal.rpc.transfer_files import Item
from quorumseal.rpc.transport import LogPage
from quorumseal.rules.admission import check_admissible
from quorumseal.rules.proposals import Proposal
from quorumseal.rules.state_machine import CoordinatorStateMachine
from quorumseal.statements.notes import RequestDeclaration
from tests.auditor.broken_rules.rows import Input
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import secret


def find_error(step: Callable[[], object]) -> QuorumsealError | None:
    try:
        step()
    except QuorumsealError as error:
        return error
    return None


def offer(org: InMemoryOrg, sent: Input, *, is_first: bool) -> None:
    """Run the checks that an honest coordinator runs for an input."""
    store = MemoryStore() if is_first else org.store
    state_machine = CoordinatorStateMachine(None if is_first else org.state, store, at=org.now)
    if isinstance(sent, Envelope):
        state_machine.submit(sent)
    elif isinstance(sent, Proposal):
        state_machine.adopt_policy(sent)
    elif is_first:
        start_log(sent, store, pinned=None, at=org.now)
    else:
        staged = stage_entry(org.state, sent, store, at=org.now)
        if sent.type is EntryType.NOTE:
            apply_note(staged, store)


def predict(org: InMemoryOrg, envelope: Envelope) -> None:
    """Run only the admission rules for a statement, as an agent does before it signs."""
    (signed,) = org.state.policy.signers_of(envelope)
    check_admissible(read_statement(envelope.payload), signed.key, org.state, org.store, at=org.now)


def build_entry(org: InMemoryOrg, sent: Input, *, is_first: bool = False) -> Entry:
    """Return the entry that a coordinator without any checks would write for an input."""
    if isinstance(sent, Entry):
        return sent

    if isinstance(sent, Proposal):
        roots = () if is_first else org.state.signed.roots
        if sent.root_payload:
            roots = (*roots, Envelope(payload=sent.root_payload, signatures=sent.root_signatures))
        policy = Envelope(payload=sent.policy_payload, signatures=sent.policy_signatures)
        body = PolicyEntryBody(signed=SignedPolicy(roots=roots, policy=policy), inherited=sent.inherited)
        return Entry(type=EntryType.POLICY, at=org.now, policy=sent.policy.digest, body=body.to_json())

    note = Entry(type=EntryType.NOTE, at=org.now, policy=org.state.policy.digest, body=sent.to_json())
    match statement := read_statement(sent.payload):
        case Request():
            return replace(note, type=EntryType.STATEMENT, ceremony=statement.digest)
        case Decision():
            previous = org.state.open_ceremonies[statement.request].ceremony.last_entry
            return replace(note, type=EntryType.STATEMENT, ceremony=statement.request, previous=previous)
        case RequestDeclaration():
            return replace(note, ceremony=statement.request)
        case _:
            return note


def export_with(org: InMemoryOrg, sent: Input, *, is_first: bool) -> list[LogPage]:
    """Return the organization's logs with one more entry, under a valid checkpoint."""
    pages = [] if is_first else [*org.ended_logs, org.page()]
    origin = sent.policy.log.origin if isinstance(sent, Proposal) else org.state.policy.log.origin
    earlier = pages.pop().entries if pages and pages[-1].origin == origin else ()
    entries = (*earlier, build_entry(org, sent, is_first=is_first).data)

    tree, _ = Frontier().extend(map(leaf_hash, entries))
    checkpoint = replace(org.state.checkpoint, origin=origin, size=tree.size, root=tree.root())
    signed = sign_checkpoint(checkpoint, secret(org.log_key))
    return [*pages, LogPage(origin=origin, start=0, entries=entries, checkpoint=signed, is_last=True)]


def audit(items: Iterable[Item], *, at: datetime) -> ViolationDetector:
    """Replay a log export as the audit does, and return what the replay found."""
    with open_temporary_store() as store:
        return Replay(items, store, at=at).detector
