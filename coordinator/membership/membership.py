# SPDX-License-Identifier: Apache-2.0
"""Membership in a running coordinator: it knows the callers from memory, and follows the papers."""

import threading
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from coordinator.log.head import LogHead, load_head
from coordinator.membership.enrollments import enroll, take_sponsored, tend_vouchers
from coordinator.membership.members import Caller, MemberDirectory
from coordinator.membership.proposals import (
    adopt_first_valid,
    complete_proposals,
    take_proposal,
    tend_proposals,
)
from coordinator.membership.store import MembershipSnapshot, find_version, load_papers
from coordinator.process.threads import Worker
from coordinator.writer.writer import Batch, Writer
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.proposals import Proposal, open_enrollment

_POLL_SECONDS: Final = 0.4
"""Shorter than a stranger's wait, so that a new invitation works at once."""


class _Reading(Frozen):
    """The papers, and the head of the same moment: a policy ends enrollments as it is stored."""

    papers: MembershipSnapshot
    stored: LogHead | None = None
    announced: LogHead | None = None
    """The writer's head then.  It may be older than the stored one, but the next is not."""


class _Known(Frozen):
    """A roll, with what is asked of it too often to find out each time."""

    roll: MemberDirectory
    callers: Mapping[bytes, Caller]


class Membership:
    """Any thread may ask.  The methods that take a batch are work for the writer."""

    def __init__(self, writer: Writer) -> None:
        self._writer, self.organisation = writer, writer.storage.organisation
        self._reading = _Reading(
            papers=MembershipSnapshot(version=None, founding=None, vouchers={}, proposals={})
        )
        self._known: _Known | None = None
        self._refreshing = threading.Lock()
        self._tended: object = None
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
    def roll(self) -> MemberDirectory:
        """By the papers as they were last read, and by the policy and blocks of this instant."""
        return self._know().roll

    def find_caller(self, bare_key: bytes) -> Caller | None:
        return self._know().callers.get(bare_key)

    def refresh(self) -> None:
        """Read the papers again, if any has changed."""
        with self._refreshing, self._writer.storage.reading() as transaction:
            if find_version(transaction) != self._reading.papers.version:
                announced = self._writer.head
                is_behind = (0 if announced is None else announced.state.size) < transaction.size
                stored = load_head(transaction) if is_behind else announced
                self._reading = _Reading(papers=load_papers(transaction), stored=stored, announced=announced)

    def take_proposal(self, sent: Proposal, caller: Caller, batch: Batch) -> None:
        keys, at = self._writer.keys, batch.step.at
        take_proposal(batch.transaction, _roll_of(batch), sent, keys, account=caller.account, at=at)

    def adopt(self, batch: Batch) -> None:
        """Adopt a fully signed proposal, if there is one."""
        before, complete = batch.step.state, complete_proposals(_roll_of(batch))
        adopt_first_valid(batch.step, complete, self._writer.keys)
        if batch.step.state is not before:
            tend(batch)

    def _follow(self) -> float:
        """Tend the papers when they, the policy or the blocks have changed, and once a minute."""
        self.refresh()
        members = self.roll
        moment = members, self._writer.clock.now().minute, self._writer.clock.has_agreed
        if moment != self._tended and self._writer.is_serving:
            with suppress(QuorumsealError):  # the writer logs why it writes nothing
                self._writer.run(tend).result()
                if complete_proposals(members):
                    self._writer.run(self.adopt).result()
                self._tended = moment
        return _POLL_SECONDS

    def _know(self) -> _Known:
        known, reading, announced = self._known, self._reading, self._writer.head
        snapshot, head = reading.papers, reading.stored if announced is reading.announced else announced
        state = None if head is None else head.state
        if known is None or not known.roll.is_of(snapshot, state):
            members = MemberDirectory(snapshot, state)
            self._known = known = _Known(roll=members, callers=members.callers())
        return known


def _roll_of(batch: Batch) -> MemberDirectory:
    return MemberDirectory(load_papers(batch.transaction), batch.step.state)


def take_enrollment(envelope: Envelope, organisation: str, batch: Batch) -> None:
    enrollment = open_enrollment(envelope)
    require(enrollment.organisation == organisation, "enrollment.voucher")
    enroll(batch.transaction, _roll_of(batch), envelope, enrollment, at=batch.step.at)
    tend(batch)


def tend(batch: Batch) -> None:
    members = _roll_of(batch)
    take_sponsored(batch.transaction, members, at=batch.step.at)
    tend_vouchers(batch.transaction, members, at=batch.step.at)
    tend_proposals(batch.transaction, members, at=batch.step.at)
