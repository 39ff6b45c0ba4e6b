# SPDX-License-Identifier: Apache-2.0
"""Caches the members in a running coordinator, and polls the database for membership changes.

This module also collects the policy administrators' signatures on proposals until they are adopted or become
invalid.
"""

import logging
import os
import threading
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Final

from coordinator.log.marks import read_marks
from coordinator.log.tip import LogTip, load_tip
from coordinator.membership.enrollments import enroll, invite_as, retire_credentials
from coordinator.membership.members import Caller, MemberDirectory
from coordinator.membership.store import (
    MembershipSnapshot,
    StoredProposal,
    find_version,
    load_membership,
    put,
    remove,
)
from coordinator.process.logging_setup import log_fields
from coordinator.process.threads import Worker
from coordinator.storage.storage import Transaction
from coordinator.writer.batch import Batch, LogKeys
from coordinator.writer.writer import Writer
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import Key
from quorumseal.messages.policy_errors import explain_policy_error
from quorumseal.policy.bootstrap import draft_first_policy, read_initial_signers
from quorumseal.policy.report_types import PolicyError
from quorumseal.proofs.signatures.dsse import Envelope, Signature
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.log_state import LogState
from quorumseal.replay.salt import LOG_SALT_BYTES
from quorumseal.rules.proposals import (
    Proposal,
    awaited_signers,
    check_valid_successor,
    merge_proposals,
    open_enrollment,
)
from quorumseal.rules.state_machine import CoordinatorStateMachine
from quorumseal.statements.policy_settings import blocks_of, discarded_of

MAX_PROPOSALS_PER_CALLER: Final = 3
"""The per-caller limit. Exceeding it evicts the caller's oldest proposal, unless others also sent it."""
MAX_NEW_PROPOSAL_BYTES: Final = 2 << 20
"""This excludes the outcomes that a new log inherits, which the status file's size limits."""
PROPOSAL_LIFETIME: Final = timedelta(days=30)
_log = logging.getLogger(__name__)
_POLL_SECONDS: Final = 0.4
"""The polling interval. It is shorter than an unknown caller's delay, so a new invitation works at once."""


def take_proposal(sent: Proposal, keys: LogKeys, account: str, batch: Batch) -> None:
    """Add valid signatures to a stored proposal, or store a new proposal that an administrator has signed."""
    transaction = batch.transaction
    members = _members_of(batch)
    at = batch.state_machine.at
    state = members.state
    name = digest_of(sent.policy_payload)
    if state is not None and name in state.policy.lineage:
        return  # The policy is already adopted, so this is a retry after a lost response.

    stored = members.snapshot.proposals.get(name)
    if stored is not None:
        # Only the policy's digest was matched, so take nothing but the signatures from the request.
        signed = replace(
            stored.proposal, root_signatures=sent.root_signatures, policy_signatures=sent.policy_signatures
        )
        merged = merge_proposals(stored.proposal, signed, state)
        if stored.accounts and account not in stored.accounts:
            _make_room(transaction, members, account, is_large=bool(stored.proposal.inherited))
            stored = replace(stored, accounts=(*stored.accounts, account))
        put(transaction, name, replace(stored, proposal=merged))
        return

    if state is None:  # Only the coordinator can draft the first policy.
        raise QuorumsealError("proposal.stale")

    check_valid_successor(sent, state, transaction)  # This also bounds the cost of verifying signatures.
    sent = _with_valid_signatures(sent, state)
    require(at < sent.policy.expires, "proposal.stale", cause="expired", expired=sent.policy.expires)
    size = len(canonical_json(replace(sent, inherited=()).to_json()))
    require(size <= MAX_NEW_PROPOSAL_BYTES, "proposal.too_large", limit=MAX_NEW_PROPOSAL_BYTES)

    is_new_log = sent.policy.log.origin != state.policy.log.origin
    if is_new_log or sent.policy.log.key != state.policy.log.key:
        require(_holds_key(keys, sent), "proposal.log_key")
    if is_new_log:  # A thief could copy a recovery without its marks.
        versions, blocks = read_marks(transaction, state)
        require(versions <= discarded_of(sent.policy), "proposal.incomplete")
        require(blocks <= blocks_of(sent.policy), "proposal.incomplete")

    _make_room(transaction, members, account, is_large=bool(sent.inherited))
    put(transaction, name, StoredProposal(proposal=sent, at=at, accounts=(account,)))


def _make_room(transaction: Transaction, members: MemberDirectory, account: str, *, is_large: bool) -> None:
    """Evict a caller's oldest proposals. A caller gets only one that inherits megabytes of outcomes."""
    proposals = members.snapshot.proposals
    sent = [name for name, stored in proposals.items() if account in stored.accounts]
    newest_first = sorted(sent, key=lambda name: (proposals[name].at, name), reverse=True)

    evicted = set(newest_first[MAX_PROPOSALS_PER_CALLER - 1 :])
    if is_large:
        evicted.update(name for name in sent if proposals[name].proposal.inherited)

    for name in evicted:
        other_senders = tuple(sender for sender in proposals[name].accounts if sender != account)
        if other_senders:
            put(transaction, name, replace(proposals[name], accounts=other_senders))
        else:
            remove(transaction, StoredProposal, name)


def complete_proposals(members: MemberDirectory) -> list[Proposal]:
    """Return the fully signed proposals. Those for a new log come first, since the old log may be stuck."""
    complete = []
    state = members.state
    for stored in sorted(members.snapshot.proposals.values(), key=lambda stored_proposal: stored_proposal.at):
        with suppress(QuorumsealError):
            if _has_enough_signatures(stored.proposal, state) and not awaited_signers(stored.proposal, state):
                complete.append(stored.proposal)

    origin = None if state is None else state.policy.log.origin
    return sorted(complete, key=lambda proposal: proposal.policy.log.origin == origin)


def _has_enough_signatures(proposal: Proposal, state: LogState | None) -> bool:
    """Count signatures without verifying them, so that a minority cannot keep the writer busy verifying."""
    return state is None or len(_current_root_signatures(proposal)) >= count_seats(state.root.quorum)


def _current_root_signatures(proposal: Proposal) -> tuple[Signature, ...]:
    return proposal.root_signatures if proposal.root_payload else proposal.policy_signatures


def adopt_first_valid(
    state_machine: CoordinatorStateMachine, complete: list[Proposal], keys: LogKeys
) -> None:
    """Adopt the first of the fully signed proposals that is still valid, if any."""
    is_first = state_machine.state is None
    for proposal in complete:
        with suppress(QuorumsealError):  # The proposal is stale or expired, or its log key is missing.
            keys.key_for(proposal.policy.log)
            state_machine.adopt_policy(proposal)
            if is_first:
                state_machine.add_salt(os.urandom(LOG_SALT_BYTES))
            return


def maintain_proposals(transaction: Transaction, members: MemberDirectory, *, at: datetime) -> None:
    """Delete stale proposals, and draft the first policy once all initial signers have enrolled."""
    if members.state is None:
        _draft_first_policy(transaction, members, at=at)
        return

    for name, stored in members.snapshot.proposals.items():
        try:
            if stored.accounts:  # The lifetime does not apply to the operator's drafts.
                require(at < stored.at + PROPOSAL_LIFETIME, "proposal.stale")
            _check_again(stored, members.state, transaction)
        except QuorumsealError as error:
            if not error.code.endswith(".unreadable"):  # An upgraded coordinator can still adopt it.
                remove(transaction, StoredProposal, name)


def _check_again(stored: StoredProposal, state: LogState, transaction: Transaction) -> None:
    """Revalidate a stored proposal if it starts a new log, or if the policy has changed since it arrived."""
    policy = stored.proposal.policy
    if policy.log.origin != state.policy.log.origin or policy.history != state.policy.lineage:
        check_valid_successor(stored.proposal, state, transaction)


def _draft_first_policy(transaction: Transaction, members: MemberDirectory, *, at: datetime) -> None:
    bootstrap = members.snapshot.bootstrap
    if bootstrap is None:
        return

    absent = bootstrap.absent or frozenset()
    _, founders = read_initial_signers(bootstrap.policy_file, absent=absent)
    enrolled = {
        enrollment.name: enrollment for enrollment in members.enrollments if enrollment.key is not None
    }
    enrollments = [enrolled[name] for name in founders if name in enrolled]

    # An earlier draft stays, with its signatures, until it expires or its inputs change.
    digests = [enrollment.digest for enrollment in enrollments]
    source = digest_of(canonical_json([bootstrap.to_json(), *digests]))
    for name, stored in members.snapshot.proposals.items():
        if stored.drafted_from == source and at < stored.at + PROPOSAL_LIFETIME:
            return
        remove(transaction, StoredProposal, name)

    if len(enrollments) < len(founders):
        return

    try:
        draft = draft_first_policy(
            bootstrap.policy_file,
            enrollments,
            origin=bootstrap.origin,
            log_key=bootstrap.log_key,
            absent=absent,
            at=at,
        )
    except QuorumsealError as error:
        message = explain_policy_error(error) if isinstance(error, PolicyError) else error
        _log.error("Cannot draft the first policy: %s", message, extra=log_fields(reason=error))
    else:
        put(transaction, draft.policy.digest, StoredProposal(proposal=draft, at=at, drafted_from=source))


def _with_valid_signatures(proposal: Proposal, state: LogState) -> Proposal:
    """Drop invalid signatures, and require at least one signature from a current policy administrator.

    Signatures from the administrators that the proposal itself names are not enough, because anyone can name
    themselves.
    """
    valid = merge_proposals(None, proposal, state)
    require(bool(_current_root_signatures(valid)), "proposal.unsigned", cause="no_signature")
    return valid


def _holds_key(keys: LogKeys, proposal: Proposal) -> bool:
    with suppress(QuorumsealError):
        keys.key_for(proposal.policy.log)
        return True
    return False


class _DatabaseRead(Frozen):
    """Membership data and the log tip, read together because adopting a policy changes both."""

    snapshot: MembershipSnapshot
    stored: LogTip | None = None
    announced: LogTip | None = None
    """The writer's tip at the time of the read.

    This tip can be older than ``stored``, but the writer's next tip cannot.
    """


class Membership:
    """A thread-safe view of the members. Methods that take a ``Batch`` must run in the writer thread."""

    def __init__(self, writer: Writer) -> None:
        self._writer = writer
        self.organization = writer.storage.organization
        self._reading = _DatabaseRead(
            snapshot=MembershipSnapshot(version=None, bootstrap=None, credentials={}, proposals={})
        )
        self._cached: MemberDirectory | None = None
        self._refreshing = threading.Lock()
        self._last_maintained: object = None
        self._worker = Worker("membership", self._follow)

    def start(self) -> None:
        self.refresh()
        self._worker.start()

    def close(self) -> None:
        self._worker.close()

    @property
    def is_alive(self) -> bool:
        return self._worker.is_alive

    @property
    def directory(self) -> MemberDirectory:
        """The member directory, based on the last read of the database and the current policy and blocks."""
        known = self._cached
        reading = self._reading
        announced = self._writer.tip
        tip = reading.stored if announced is reading.announced else announced
        state = None if tip is None else tip.state

        if known is None or not known.matches(reading.snapshot, state):
            known = MemberDirectory(reading.snapshot, state)
            self._cached = known
        return known

    def find_caller(self, bare_key: bytes) -> Caller | None:
        """Return the caller that has this raw public key, or None. This does not access the database."""
        caller = self.directory.callers.get(bare_key)
        # Maintenance also ends expired access, but it does not run while the coordinator cannot write.
        if caller and caller.expires and caller.expires <= self._writer.clock.now():
            return None
        return caller

    def refresh(self) -> None:
        """Reload the membership data from the database if it has changed."""
        with self._refreshing, self._writer.storage.reading() as transaction:
            if find_version(transaction) == self._reading.snapshot.version:
                return

            announced = self._writer.tip
            announced_size = 0 if announced is None else announced.state.size
            stored = load_tip(transaction) if announced_size < transaction.size else announced
            snapshot = load_membership(transaction)
            self._reading = _DatabaseRead(snapshot=snapshot, stored=stored, announced=announced)

    def adopt(self, batch: Batch) -> None:
        """Adopt a fully signed proposal, if there is one."""
        before = batch.state_machine.state
        complete = complete_proposals(_members_of(batch))
        adopt_first_valid(batch.state_machine, complete, self._writer.keys)
        if batch.state_machine.state is not before:
            run_maintenance(batch)

    def _follow(self) -> float:
        """Run maintenance when the membership data, policy, or blocked keys change, and once a minute."""
        self.refresh()
        members = self.directory

        moment = members, self._writer.clock.now().minute, self._writer.clock.is_confirmed
        if moment != self._last_maintained and self._writer.is_serving:
            with suppress(QuorumsealError):  # The writer already logs why it cannot write.
                self._writer.run(run_maintenance).result()
                if complete_proposals(members):
                    self._writer.run(self.adopt).result()
                self._last_maintained = moment
        return _POLL_SECONDS


def _members_of(batch: Batch) -> MemberDirectory:
    return MemberDirectory(load_membership(batch.transaction), batch.state_machine.state)


def take_invitation(
    name: str, key: Key, page: str | None, email: str | None, sponsor: Caller, batch: Batch
) -> None:
    """Store an invitation that a policy administrator has created. This is a work item for the writer."""
    invite_as(
        sponsor,
        batch.transaction,
        _members_of(batch),
        name,
        key,
        page=page,
        email=email,
        at=batch.state_machine.at,
    )


def take_enrollment(envelope: Envelope, organization: str, batch: Batch) -> str:
    """Verify a signed enrollment, store it, and return its name. This is a work item for the writer."""
    enrollment = open_enrollment(envelope)
    require(enrollment.organization == organization, "enrollment.unauthorized")
    enroll(batch.transaction, _members_of(batch), envelope, enrollment, at=batch.state_machine.at)
    run_maintenance(batch)
    return enrollment.name


def run_maintenance(batch: Batch) -> None:
    """Retire ended credentials, and update proposals. This runs in the writer."""
    members = _members_of(batch)
    retire_credentials(batch.transaction, members, at=batch.state_machine.at)
    maintain_proposals(batch.transaction, members, at=batch.state_machine.at)
