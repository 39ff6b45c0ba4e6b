# SPDX-License-Identifier: Apache-2.0
"""Writes years of an organization's history into a coordinator's database. ``ten_years`` describes it.

The history is a list of steps, each of which has a time and is one database transaction. The steps depend
only on the ``Plan``, so an interrupted run continues with the first step that is later than the last entry.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from datetime import datetime
from functools import partial
from math import floor
from random import Random
from typing import Final
from unittest.mock import patch

from coordinator.log.tip import LogTip
from coordinator.process.clock import LogClock
from coordinator.server.bootstrap import origin_of
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Storage
from coordinator.storage.transaction import IndexCache, Transaction
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.policy import MAX_WITNESSES, Policy
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Approval, Rejection
from quorumseal.policy.defaults import suggest_policy_config
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.proposal_builder import DraftBase, Keyring, draft
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.retirement import draft_new_log, select_retired
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.signed_note import sign_checkpoint
from quorumseal.proofs.signatures import mldsa44
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.record.finding_types import Finding, write_findings
from quorumseal.record.severity import Severity
from quorumseal.replay import index_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import StoredEntry
from quorumseal.rules.proposals import Proposal, sign_proposal
from quorumseal.statements.attachments import SALT_BYTES, Attachment
from quorumseal.statements.notes import DecisionNotes, RequestNotes
from quorumseal.statements.policy_settings import PolicySettings
from signer_agent.replica.replica import Replica
from tests.harness.documents import DAY, HOUR, MINUTE, names, request, subject
from tests.harness.keys import key, secret

PRODUCTS: Final = ("widget", "gadget", "firmware", "installer")
ROLES: Final = ("engineering", "security", "release")
ADMINISTRATORS: Final = ("alice", "bob", "carol", "dan")
"""The administrators who never leave. They are a quorum, and the first three have the three roles."""
NEWCOMER: Final = "nina"
"""The person who joined last."""
MIN_PEOPLE: Final = 12
DAYS_PER_YEAR: Final = 366
_ROOT_MEMBERS: Final = 7
_FINDINGS: Final = write_findings(
    [Finding(code="files", severity=Severity.PROVED, message="The files match")]
)

type Signed = tuple[Envelope, list[Attachment]]
type Step = tuple[datetime, Callable[[Batch], None]]


class Plan(Frozen):
    """The parameters that determine a history."""

    end: datetime
    days: int
    per_day: float
    people: int
    keep_days: int
    """A new log retires the releases that are older than this, except the first release of each year."""

    @property
    def start(self) -> datetime:
        return self.end - self.days * DAY

    @property
    def month_starts(self) -> list[int]:
        """The days on which a month begins, except the first month."""
        days = (month * DAYS_PER_YEAR // 12 for month in range(1, self.days))
        return [day for day in days if day < self.days]

    def releases_before(self, day: int) -> int:
        """Return the number of regular releases before a day, which is the number of the next release."""
        return floor(day * self.per_day)

    def staff(self, month: int) -> list[str]:
        """Return the people of a month. The position in the list determines a person's role.

        The first seven are the administrators, of whom one is replaced each year. In the other months, the
        person who is replaced is the one who has been there the longest.
        """
        staff = [*ADMINISTRATORS, *(f"person{seat}" for seat in range(len(ADMINISTRATORS), self.people))]
        seat = self.people - 1
        for change in range(1, month + 1):
            if change % 12 == 6:  # This is the middle of the year.
                seat = len(ADMINISTRATORS) + change // 12 % (_ROOT_MEMBERS - len(ADMINISTRATORS))
            else:
                seat = _ROOT_MEMBERS + change % (self.people - _ROOT_MEMBERS)
            staff[seat] = f"person{self.people + change}"
        if month == len(self.month_starts):
            staff[seat] = NEWCOMER
        return staff


def signing_label(name: str) -> str:
    """Return the label from which ``tests.harness.keys`` derives a person's signing key."""
    return f"{name}/hybrid"


def agent_label(name: str) -> str:
    """Return the label from which ``tests.harness.keys`` derives a person's agent key."""
    return f"{name}/hybrid/witness"


def state_of(batch: Batch) -> LogState:
    """Return the state after the batch's latest entry."""
    if batch.state_machine.state is None:
        raise RuntimeError("the organization has not been created")
    return batch.state_machine.state


def sign_ceremony(
    policy: Policy, release: str, people: Sequence[str], at: datetime, *, action: str = "release"
) -> list[Signed]:
    """Sign a request by the first of the people, and an approval by each of the others, in ``ROLES``."""
    product, _, version = release.partition("@")
    # The history stores no files, and an archive would get a warning without the previous release's file.
    artifact = subject(f"{product}-{version}.txt", f"{product} {version}\n".encode())
    fields = {"product": product, "version": version, "artifacts": (artifact,)}
    notes = RequestNotes(deadline=at + 3 * DAY).to_json()
    sent_request = request(people[0], policy, at, action, notes=notes, **fields)
    signed: list[Signed] = [(sign_payload(write_payload(sent_request), secret(signing_label(people[0]))), [])]
    for name, role in zip(people[1:], ROLES, strict=False):
        findings = Attachment.of(_FINDINGS, salt=os.urandom(SALT_BYTES))
        approval = Approval(
            signer=name,
            signed_at=at,
            request=sent_request.digest,
            roles=names(role),
            checks=frozenset(),
            notes=DecisionNotes(findings=findings.digest, organization="acme", product=product).to_json(),
        )
        payload = write_payload(approval, sent_request.approval_subjects)
        signed.append((sign_payload(payload, secret(signing_label(name))), [findings]))
    return signed


def _regular_release(number: int) -> str:
    return f"{PRODUCTS[number % len(PRODUCTS)]}@{number // len(PRODUCTS) + 1}.0"


class _LastingCache(IndexCache):
    """A cache that never drops the long lists, which the rules read for each policy or each request."""

    _LASTING: Final = {index_keys.COMMITS, *map(index_keys.revocations, (None, *PRODUCTS))}

    def __init__(self) -> None:
        super().__init__()
        self._lasting: dict[str, list[StoredEntry]] = {}

    def find(self, index_key: str) -> Sequence[StoredEntry] | None:
        return self._lasting.get(index_key) if index_key in self._LASTING else super().find(index_key)

    def keep(self, index_key: str, found: Sequence[StoredEntry]) -> None:
        if index_key in self._LASTING:
            self._lasting[index_key] = [*found]
        else:
            super().keep(index_key, found)

    def add(self, index_key: str, logged: StoredEntry) -> None:
        if index_key in self._lasting:
            self._lasting[index_key].append(logged)
        else:
            super().add(index_key, logged)


@contextmanager
def _copying_entries(writer: Writer, replica: Replica) -> Iterator[None]:
    """Store each committed entry and its index keys in a replica, which saves replaying the whole history."""
    added: dict[int, tuple[StoredEntry, list[str]]] = {}
    add = Transaction.add

    def record(transaction: Transaction, stored: StoredEntry, indexed_under: Iterable[str]) -> None:
        added[stored.position] = stored, [*indexed_under]
        add(transaction, *added[stored.position])

    def store(head: LogTip) -> None:
        with replica.write_transaction():
            missing = range(replica.state.size if replica.state else 0, head.state.size)
            # An interruption can leave the replica behind. It then catches up during its first command.
            if missing and missing[0] in added:
                for position in missing:
                    replica.add(*added[position])
                replica.save_state(head.state, head.checkpoint)
        added.clear()

    writer.watch(store)
    with patch.object(Transaction, "add", record):
        yield


class Simulation:
    """Plays the people of an organization and their clock."""

    def __init__(self, plan: Plan, settings: CoordinatorSettings) -> None:
        self._plan = plan
        self._settings = settings
        self._log_key = settings.open_log_key(settings.log_key[0])
        self._now = plan.end

    def run(self, replica: Replica, observe: Callable[[Batch], None]) -> None:
        """Write the missing steps. Call ``observe`` at the end of each month, and after the last step."""
        with self._open_writer() as writer, _copying_entries(writer, replica):
            written = writer.tip.state.witness_state.at if writer.tip else self._plan.start - DAY
            self._set_clock(writer, written)
            for at, step in self._steps(observe):
                if at > written:
                    writer.run(partial(self._run_step, at, step)).result()
            writer.run(observe).result()

    @contextmanager
    def _open_writer(self) -> Iterator[Writer]:
        with ExitStack() as stack:
            # This process has just made every signature that it would verify. Agents verify them all later.
            stack.enter_context(patch.object(PublicKey, "verify", lambda *_: None))
            stack.enter_context(patch.object(mldsa44, "verify", lambda *_: None))
            stack.enter_context(patch("coordinator.writer.writer.IndexCache", _LastingCache))
            # The steps run the timers, at simulated times.
            stack.enter_context(patch("coordinator.writer.writer.TimerSchedule.is_due", return_value=False))
            storage = stack.enter_context(closing(Storage(self._settings.database, "acme", create=True)))
            clock = LogClock(lambda: self._now, lambda: self._now.timestamp())
            mark = self._settings.high_water_mark
            writer = Writer(storage, lambda: [self._log_key], clock=clock, high_water_mark=mark)
            writer.start()
            stack.callback(writer.close)
            yield writer

    def _set_clock(self, writer: Writer, at: datetime) -> None:
        def work(_: Batch) -> None:
            self._now = at
            writer.clock.record_agreement()

        writer.run(work).result()

    def _steps(self, observe: Callable[[Batch], None]) -> Iterator[Step]:
        plan = self._plan
        month = 0
        month_starts = set(self._plan.month_starts)
        yield plan.start, partial(self._change_staff, month)
        for day in range(plan.days):
            midnight = plan.start + day * DAY
            if day in month_starts:
                month += 1
                yield midnight, observe
                yield midnight, partial(self._change_staff, month)
            if day and day % DAYS_PER_YEAR == 0:
                yield midnight + HOUR, partial(self._start_new_log, day)
            yield midnight + 2 * HOUR, partial(self._work_one_day, day, plan.staff(month))

    def _run_step(self, at: datetime, step: Callable[[Batch], None], batch: Batch) -> None:
        self._advance(batch, at)
        step(batch)

    def _advance(self, batch: Batch, at: datetime) -> None:
        """Move the time forward within a batch, so that a whole day needs only one transaction."""
        self._now = batch.state_machine.at = at

    def _change_staff(self, month: int, batch: Batch) -> None:
        """Adopt the default policy for a month's people, which expires a year later."""
        staff = self._plan.staff(month)
        state = batch.state_machine.state
        roles = {name: {ROLES[seat % len(ROLES)]} for seat, name in enumerate(staff)}
        config = replace(
            suggest_policy_config("acme", PRODUCTS, roles, PolicySettings()),
            root=frozenset(staff[:_ROOT_MEMBERS]),
            root_threshold=len(ADMINISTRATORS),
            witnesses=frozenset(staff[:MAX_WITNESSES]),
        )
        log_key = Key.of(self._log_key.public)
        keyring = Keyring(
            signing={name: (key(signing_label(name)),) for name in staff},
            agents={name: key(agent_label(name)) for name in staff},
            origin=state.policy.log.origin if state else origin_of("acme", log_key),
            log_key=log_key,
        )
        if state is None:
            self._adopt(batch, draft(config, keyring, DraftBase(), at=self._now), staff[:_ROOT_MEMBERS])
        else:
            base = DraftBase(root=state.root, history=state.policy.lineage, seen=state.witness_state.head)
            self._adopt(batch, draft(config, keyring, base, at=self._now), ADMINISTRATORS)

    def _start_new_log(self, day: int, batch: Batch) -> None:
        """Do what ``policy edit --retire-before DATE --keep ...`` does, including a signer's checks."""
        plan = self._plan
        state = state_of(batch)
        at = self._now
        context = PolicyContext(state=state, history=batch.transaction, stored_before=lambda _: state.size)
        retired = set[str]()
        if plan.releases_before(day - plan.keep_days) > 1:
            keep = {_regular_release(plan.releases_before(first)) for first in range(0, day, DAYS_PER_YEAR)}
            retired = select_retired(context, at - plan.keep_days * DAY, keep)
        proposal = draft_new_log(context, retired, origin=f"acme/log/{at:%Y%m%d-%H%M%S}-{state.size}", at=at)
        check_change(proposal, context, at=at)
        self._adopt(batch, proposal, ADMINISTRATORS)

    def _adopt(self, batch: Batch, proposal: Proposal, signers: Sequence[str]) -> None:
        for name in signers:
            proposal = sign_proposal(proposal, secret(signing_label(name)), batch.state_machine.state)
        batch.state_machine.adopt_policy(proposal)
        self._cosign(batch, signers[0])

    def _work_one_day(self, day: int, staff: Sequence[str], batch: Batch) -> None:
        """Make the day's releases. A weekly request is vetoed, and two releases a month are replaced."""
        numbers = range(self._plan.releases_before(day), self._plan.releases_before(day + 1))
        ceremonies = [(_regular_release(number), "release") for number in numbers]
        if ceremonies and day % 7 == 3:
            ceremonies.append((f"{ceremonies[-1][0]}.9", "veto"))
        if ceremonies and day % 15 == 5:
            ceremonies += [(ceremonies[0][0], "revoke"), (f"{ceremonies[0][0]}.1", "release")]
        random = Random(day)
        began = self._now
        for index, (release, action) in enumerate(ceremonies):
            self._advance(batch, began + 20 * 60 * index // len(ceremonies) * MINUTE)
            approvers = [random.choice(staff[seat :: len(ROLES)]) for seat in range(len(ROLES))]
            requester = random.choice([name for name in staff if name not in approvers])
            if action == "veto":
                self._veto(batch, release, [requester, approvers[0]], approvers[1])
            else:
                policy = state_of(batch).policy
                people = [requester, *approvers]
                _submit(batch, sign_ceremony(policy, release, people, self._now, action=action))
                self._cosign(batch, random.choice(staff[:MAX_WITNESSES]))
        batch.state_machine.process_timers()
        if state_of(batch).cosignatures.is_waiting:
            self._cosign(batch, random.choice(staff[:MAX_WITNESSES]))
        if state_of(batch).open_ceremonies or state_of(batch).cosignatures.is_waiting:
            raise RuntimeError("a request was not decided, or not witnessed")

    def _veto(self, batch: Batch, release: str, people: Sequence[str], by: str) -> None:
        _submit(batch, sign_ceremony(state_of(batch).policy, release, people, self._now))
        (digest,) = state_of(batch).open_ceremonies
        rejection = Rejection(signer=by, signed_at=self._now, request=digest, roles=names(ROLES[1]))
        batch.state_machine.submit(sign_payload(write_payload(rejection), secret(signing_label(by))))

    def _cosign(self, batch: Batch, witness: str) -> None:
        checkpoint = state_of(batch).checkpoint
        lines = cosign(checkpoint, secret(agent_label(witness)), f"acme/{witness}", at=self._now)
        batch.state_machine.add_cosignature(sign_checkpoint(checkpoint, self._log_key) + lines.encode())


def _submit(batch: Batch, statements: Sequence[Signed]) -> None:
    for envelope, attachments in statements:
        batch.state_machine.submit(envelope)
        for attachment in attachments:
            batch.transaction.put_attachment(attachment)
