# SPDX-License-Identifier: Apache-2.0
"""Caches the members in a running coordinator, and polls the database for membership changes."""

import threading
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from coordinator.log.head import LogHead, load_head
from coordinator.membership.enrollments import enroll, retire_credentials, store_sponsored_invitations
from coordinator.membership.members import Caller, MemberDirectory
from coordinator.membership.proposals import (
    adopt_first_valid,
    complete_proposals,
    maintain_proposals,
    take_proposal,
)
from coordinator.membership.store import MembershipSnapshot, find_version, load_membership
from coordinator.process.threads import Worker
from coordinator.writer.writer import Batch, Writer
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.proposals import Proposal, open_enrollment

_POLL_SECONDS: Final = 0.4
"""The polling interval. It is shorter than an unknown caller's delay, so a new invitation works at once."""


class _DatabaseRead(Frozen):
    """Membership data and the log head, read together because adopting a policy changes both."""

    snapshot: MembershipSnapshot
    stored: LogHead | None = None
    announced: LogHead | None = None
    """The writer's head at the time of the read.

    It can be older than ``stored``, but its successor is not.
    """


class _CachedMembers(Frozen):
    """A member directory with its precomputed table of callers, which every RPC needs."""

    directory: MemberDirectory
    callers: Mapping[bytes, Caller]


class Membership:
    """A thread-safe view of the members. Methods that take a ``Batch`` must run in the writer thread."""

    def __init__(self, writer: Writer) -> None:
        self._writer, self.organisation = writer, writer.storage.organisation
        self._reading = _DatabaseRead(
            snapshot=MembershipSnapshot(version=None, bootstrap=None, credentials={}, proposals={})
        )
        self._cached: _CachedMembers | None = None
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
        return self._cached_members().directory

    def find_caller(self, bare_key: bytes) -> Caller | None:
        """Return the caller that has this raw public key, or None. This does not access the database."""
        return self._cached_members().callers.get(bare_key)

    def refresh(self) -> None:
        """Reload the membership data from the database if it has changed."""
        with self._refreshing, self._writer.storage.reading() as transaction:
            if find_version(transaction) != self._reading.snapshot.version:
                announced = self._writer.head
                is_behind = (0 if announced is None else announced.state.size) < transaction.size
                stored = load_head(transaction) if is_behind else announced
                self._reading = _DatabaseRead(
                    snapshot=load_membership(transaction), stored=stored, announced=announced
                )

    def take_proposal(self, sent: Proposal, caller: Caller, batch: Batch) -> None:
        """Store a policy proposal that a caller sent, or add its signatures to the stored proposal."""
        keys, at = self._writer.keys, batch.state_machine.at
        take_proposal(batch.transaction, _members_of(batch), sent, keys, account=caller.account, at=at)

    def adopt(self, batch: Batch) -> None:
        """Adopt a fully signed proposal, if there is one."""
        before, complete = batch.state_machine.state, complete_proposals(_members_of(batch))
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

    def _cached_members(self) -> _CachedMembers:
        known, reading, announced = self._cached, self._reading, self._writer.head
        snapshot, head = reading.snapshot, reading.stored if announced is reading.announced else announced
        state = None if head is None else head.state
        if known is None or not known.directory.matches(snapshot, state):
            members = MemberDirectory(snapshot, state)
            self._cached = known = _CachedMembers(directory=members, callers=members.callers())
        return known


def _members_of(batch: Batch) -> MemberDirectory:
    return MemberDirectory(load_membership(batch.transaction), batch.state_machine.state)


def take_enrollment(envelope: Envelope, organisation: str, batch: Batch) -> None:
    """Verify a signed enrollment and store it. This is a work item for the writer."""
    enrollment = open_enrollment(envelope)
    require(enrollment.organisation == organisation, "enrollment.voucher")
    enroll(batch.transaction, _members_of(batch), envelope, enrollment, at=batch.state_machine.at)
    run_maintenance(batch)


def run_maintenance(batch: Batch) -> None:
    """Store sponsored invitations, retire ended credentials, and update proposals.

    This runs in the writer.
    """
    members = _members_of(batch)
    store_sponsored_invitations(batch.transaction, members, at=batch.state_machine.at)
    retire_credentials(batch.transaction, members, at=batch.state_machine.at)
    maintain_proposals(batch.transaction, members, at=batch.state_machine.at)
