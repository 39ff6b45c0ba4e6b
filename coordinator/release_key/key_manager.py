# SPDX-License-Identifier: Apache-2.0
"""The coordinator's side of a threshold key: stores its public record, and drives DKG and signing."""

import os
import threading
import time
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Final

from coordinator.api.service_calls import ServiceCall
from coordinator.release_key.long_polling import HolderPollQueue, holders_error
from coordinator.release_key.orchestration import ThresholdSigner, make_key, reshare_key
from coordinator.services.context import WAIT_SECONDS, ServiceContext
from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key
from quorumseal.policy.key_share_holders import agents_of
from quorumseal.release_key.dkg import (
    DkgParams,
    Participant,
    ThresholdKey,
    read_threshold_key,
)
from quorumseal.release_key.resharing import (
    check_key_record,
    is_newer,
    list_holders,
    list_remaining,
    matches_policy,
)
from quorumseal.release_key.threshold_protocol import (
    HOLDER_POLL_RPC,
    KEY_GENERATION_RPC,
    HolderFailure,
    HolderRequest,
    HoldersMissingError,
    KeyGenerationRequest,
    StoredThresholdKey,
    write_message,
)
from quorumseal.replay.log_state import LogState
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.rpc.json_messages import read_object
from quorumseal.statements.notes import Unreadable, require_readable
from quorumseal.system.services import reporting

MAX_UNUSED_KEYS: Final = 10
"""How many keys that no policy has listed are stored per administrator. The oldest key is deleted first."""
RETRY_SECONDS: Final = 5.0
"""The minimum interval between attempts to reshare, and between attempts to synchronize with one holder."""
RETRY_FAILED_HOLDERS_SECONDS: Final = 86400.0
"""Once per interval, holders who failed earlier are asked first, so that their recovery is detected."""
_RESHARE_REPORT: Final = "new holders"


class ThresholdKeyManager:
    """Creates, reshares, and signs with threshold keys by sending requests to the holders' agents.

    A background thread creates and reshares keys. The thread that publishes signatures calls ``sign``.
    """

    def __init__(self, context: ServiceContext) -> None:
        self._context, self._polls = context, HolderPollQueue()
        self._pending: dict[str, tuple[DkgParams, Future[bytes]]] = {}
        """The pending key generation requests. Each administrator has at most one, so that none starves."""
        self._has_work = threading.Event()
        self._compared: dict[Participant, tuple[object, float]] = {}
        self._failed_holders = set[Participant]()
        self._reshare_at = self._retry_failed_at = 0.0
        context.answer_calls(HOLDER_POLL_RPC, self._polls.enter)
        context.answer_calls(KEY_GENERATION_RPC, self._queue_key_request)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the background thread for the duration of the ``with`` block."""
        stop = threading.Event()

        def keep() -> None:
            while not stop.is_set():
                self._has_work.clear()
                with reporting(self._context, HOLDER_POLL_RPC):
                    self.work()
                if not self._pending and not stop.is_set():
                    self._has_work.wait(WAIT_SECONDS)

        thread = threading.Thread(target=keep, name=HOLDER_POLL_RPC, daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            self._has_work.set()
            thread.join()

    def work(self) -> None:
        """Serve one key generation request, synchronize key records, and reshare if the holders changed."""
        if self._pending:
            administrator = next(iter(self._pending))
            self._generate_key(administrator, *self._pending.pop(administrator))
        if not self._polls.list_present() or not self._context.is_serving:
            return
        with self._context.log() as (state, _):
            holders = None if isinstance(state.settings, Unreadable) else state.settings.holders
        if holders is None:
            self._context.report(HOLDER_POLL_RPC, _RESHARE_REPORT, None)
            return
        self._sync_records(state.policy, holders.key, holders.names)
        if time.monotonic() >= self._reshare_at and (old := self._find_key(holders.key)):
            with reporting(self._context, HOLDER_POLL_RPC, _RESHARE_REPORT):
                if not matches_policy(old.plan, state.policy):
                    self._reshare_at = time.monotonic() + RETRY_SECONDS
                    params = _new_params(state, holders.names, holders.needed)
                    self._store(reshare_key(self._polls, old, list_remaining(old.plan, state.policy), params))

    def sign(self, state: LogState, request: str, messages: Sequence[bytes]) -> dict[bytes, bytes]:
        """Sign the messages of one release, and return the signatures by message.

        Args:
            request: The digest of the release request.

        Raises:
            HoldersMissingError: Too few holders provided valid signature shares.
        """
        holders = require_readable(state.settings).holders
        assert holders is not None  # noqa: S101 - The caller has checked that the policy has a threshold key.
        expected, record = list_holders(state.policy, holders.names), self._find_key(holders.key)
        if record is None:
            raise holders_error(
                dict.fromkeys(expected, HolderFailure.AWAY)
            )  # Any holder's agent can restore the record.
        if retries_failed := time.monotonic() >= self._retry_failed_at:
            self._retry_failed_at = time.monotonic() + RETRY_FAILED_HOLDERS_SECONDS
        candidates = [holder for holder in record.plan.holders if holder in expected]
        candidates.sort(key=lambda participant: (participant in self._failed_holders) is not retries_failed)
        key = ThresholdSigner(
            record, candidates, max(record.plan.needed, holders.needed), self._polls, request
        )
        signatures = {message: key.sign(message) for message in messages}
        for holder in (key.honest | (self._failed_holders - {*candidates})) - key.faults.keys():
            self._failed_holders.discard(holder)
            self._context.report(HOLDER_POLL_RPC, holder.name, None)
        for holder, fault in key.faults.items():
            self._failed_holders.add(holder)
            with reporting(self._context, HOLDER_POLL_RPC, holder.name):
                raise holders_error({holder: fault})
        return signatures

    def _queue_key_request(self, call: ServiceCall) -> "Future[bytes]":
        request, record = read_object(call.message, KeyGenerationRequest), Future[bytes]()
        with self._context.log() as (state, _):
            root = agents_of((signer.name for signer in state.root.signers), state.policy)
        require(any(key.key.id == call.key.id for key in root), "caller.not_allowed")
        self._pending[call.caller] = _new_params(state, request.names, request.needed), record
        self._has_work.set()
        return record

    def _generate_key(self, administrator: str, params: DkgParams, response: "Future[bytes]") -> None:
        if not response.set_running_or_notify_cancel():
            return
        try:
            record = make_key(self._polls, params)
            self._store(record)
            self._forget_unused(administrator, Key.of(record.public_key).id)
            response.set_result(write_message(record))
        except Exception as error:
            response.set_exception(error)

    def _forget_unused(self, administrator: str, newest: str) -> None:
        with self._context.log() as (_, history):
            used = {key.key.id for logged in all_policies(history) for key in logged.policy.release_keys}
        before = (
            (self._context.get_value(HOLDER_POLL_RPC, f"made for {administrator}") or b"").decode().split()
        )
        unused = [key_id for key_id in (*before, newest) if key_id not in used]
        for key_id in unused[:-MAX_UNUSED_KEYS]:
            self._context.put_value(HOLDER_POLL_RPC, key_id, None)
        value = " ".join(unused[-MAX_UNUSED_KEYS:]).encode()
        self._context.put_value(HOLDER_POLL_RPC, f"made for {administrator}", value)

    def _sync_records(self, policy: Policy, key: str, names: Collection[str]) -> None:
        """Send the key's record to holders who lack it, and store any newer record that they return.

        Exchanging the records carries new shares to the holders, and recovers the record after a database
        restore.
        """
        record, now = self._find_key(key), time.monotonic()
        digest = record and record.digest
        expected = record.plan.holders if record else list_holders(policy, names)
        differing = []
        for participant, shares in self._polls.list_present().items():
            was, again_at = self._compared.get(participant, (None, 0.0))
            is_due = was != (key, digest) or now >= again_at
            if is_due and (shares or participant in expected) and (shares is None or shares != digest):
                self._compared[participant] = (key, digest), now + RETRY_SECONDS
                differing.append(participant)
        taken = self._polls.take(differing, len(differing), seconds=0)
        for response in self._polls.ask(
            taken, HolderRequest(compare=StoredThresholdKey(key=record))
        ).values():
            if response.newer and self._is_later(response.newer, record):
                self._store(record := response.newer)

    def _is_later(self, received: ThresholdKey, current: ThresholdKey | None) -> bool:
        with self._context.log() as (_, history):
            policies = [policy.policy for policy in all_policies(history)]
        try:
            check_key_record(received, policies)
        except QuorumsealError:
            return False
        return current is None or is_newer(received, current, policies)

    def _find_key(self, key: str) -> ThresholdKey | None:
        stored = self._context.get_value(HOLDER_POLL_RPC, key)
        return None if stored is None else read_threshold_key(stored)

    def _store(self, record: ThresholdKey) -> None:
        self._context.put_value(HOLDER_POLL_RPC, Key.of(record.public_key).id, write_message(record))


def _new_params(state: LogState, names: Collection[str], needed: int) -> DkgParams:
    holders = list_holders(state.policy, names)
    if len(holders) < needed:
        raise HoldersMissingError(
            dict.fromkeys({*names} - {participant.name for participant in holders}, HolderFailure.AWAY)
        )
    return DkgParams(
        organization=state.root.organization, needed=needed, holders=holders, session=os.urandom(32)
    )
