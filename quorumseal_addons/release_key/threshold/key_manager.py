# SPDX-License-Identifier: Apache-2.0
"""The coordinator's side of a threshold key: stores its public record, and drives DKG and signing."""

import os
import threading
import time
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from typing import Final

from quorumseal.addon_api.host import reporting
from quorumseal.addon_api.log_subscribers import WAIT_SECONDS, SubscriberHost
from quorumseal.addon_api.rpc import AddOnCall
from quorumseal.errors import QuorumsealError, require
from quorumseal.governance.key_share_holders import agents_of
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key
from quorumseal.rules.notes import Unreadable, require_readable
from quorumseal.rules.policies import all_policies
from quorumseal.rules.state import LogState
from quorumseal.wire.messages import read_object
from quorumseal_addons.release_key.threshold.dkg import DkgParams, Participant, ThresholdKey, read_shared_key
from quorumseal_addons.release_key.threshold.dkg_orchestration import hand_key_on, make_key
from quorumseal_addons.release_key.threshold.long_polling import (
    HolderFailure,
    HolderPollQueue,
    HoldersMissingError,
    missing,
)
from quorumseal_addons.release_key.threshold.protocol import (
    HOLDING,
    ORDERING,
    HolderRequest,
    KeyGenerationRequest,
    StoredThresholdKey,
    write_message,
)
from quorumseal_addons.release_key.threshold.resharing import (
    check_copy,
    is_handed_on,
    is_newer,
    list_holders,
    list_remaining,
)
from quorumseal_addons.release_key.threshold.signing import ThresholdSigner

MAX_UNUSED_KEYS: Final = 10
"""How many keys that no policy has listed are stored per administrator. The oldest key is deleted first."""
ASK_AGAIN_SECONDS: Final = 5.0
"""The minimum interval between attempts to reshare, and between attempts to synchronize with one holder."""
SECOND_CHANCE_SECONDS: Final = 86400.0
"""Once per interval, holders who failed earlier are asked first, so that their recovery is detected."""
_HANDING_ON: Final = "new holders"


class ThresholdKeyManager:
    """Creates, reshares, and signs with threshold keys by sending requests to the holders' agents.

    A background thread creates and reshares keys. The thread that publishes signatures calls ``sign``.
    """

    def __init__(self, host: SubscriberHost) -> None:
        self._host, self._room = host, HolderPollQueue()
        self._orders: dict[str, tuple[DkgParams, Future[bytes]]] = {}
        """The pending key generation requests. Each administrator has at most one, so that none starves."""
        self._has_work = threading.Event()
        self._compared: dict[Participant, tuple[object, float]] = {}
        self._at_fault = set[Participant]()
        self._hand_on_at = self._second_chance_at = 0.0
        host.answer_calls(HOLDING, self._room.enter)
        host.answer_calls(ORDERING, self._take_order)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Run the background thread for the duration of the ``with`` block."""
        stop = threading.Event()

        def keep() -> None:
            while not stop.is_set():
                self._has_work.clear()
                with reporting(self._host, HOLDING):
                    self.work()
                if not self._orders and not stop.is_set():
                    self._has_work.wait(WAIT_SECONDS)

        thread = threading.Thread(target=keep, name=HOLDING, daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            self._has_work.set()
            thread.join()

    def work(self) -> None:
        """Serve one key generation request, synchronize key records, and reshare if the holders changed."""
        if self._orders:
            member = next(iter(self._orders))
            self._fill(member, *self._orders.pop(member))
        if not self._room.list_present() or not self._host.is_serving:
            return
        with self._host.log() as (state, _):
            holders = None if isinstance(state.settings, Unreadable) else state.settings.holders
        if holders is None:
            self._host.report(HOLDING, _HANDING_ON, None)
            return
        self._compare_copies(state.policy, holders.key, holders.names)
        if time.monotonic() >= self._hand_on_at and (old := self._find_key(holders.key)):
            with reporting(self._host, HOLDING, _HANDING_ON):
                if not is_handed_on(old.plan, state.policy):
                    self._hand_on_at = time.monotonic() + ASK_AGAIN_SECONDS
                    params = _plan(state, holders.names, holders.needed)
                    self._store(hand_key_on(self._room, old, list_remaining(old.plan, state.policy), params))

    def sign(self, state: LogState, request: str, messages: Sequence[bytes]) -> dict[bytes, bytes]:
        """Sign the messages of one release, and return the signatures by message.

        Args:
            request: The digest of the release request.

        Raises:
            HoldersMissingError: Too few holders provided valid signature shares.
        """
        holders = require_readable(state.settings).holders
        assert holders is not None  # noqa: S101 - The caller has checked that the policy has a threshold key.
        due, made = list_holders(state.policy, holders.names), self._find_key(holders.key)
        if made is None:
            raise missing(dict.fromkeys(due, HolderFailure.AWAY))  # Any holder's agent can restore the record.
        if is_second_chance := time.monotonic() >= self._second_chance_at:
            self._second_chance_at = time.monotonic() + SECOND_CHANCE_SECONDS
        able = [holder for holder in made.plan.holders if holder in due]
        able.sort(key=lambda participant: (participant in self._at_fault) is not is_second_chance)
        key = ThresholdSigner(made, able, max(made.plan.needed, holders.needed), self._room, request)
        signatures = {message: key.sign(message) for message in messages}
        for holder in (key.honest | (self._at_fault - {*able})) - key.faults.keys():
            self._at_fault.discard(holder)
            self._host.report(HOLDING, holder.name, None)
        for holder, fault in key.faults.items():
            self._at_fault.add(holder)
            with reporting(self._host, HOLDING, holder.name):
                raise missing({holder: fault})
        return signatures

    def _take_order(self, call: AddOnCall) -> "Future[bytes]":
        order, made = read_object(call.message, KeyGenerationRequest), Future[bytes]()
        with self._host.log() as (state, _):
            root = agents_of((signer.name for signer in state.root.signers), state.policy)
        require(any(key.key == Key.of(call.key) for key in root), "caller.not_allowed")
        self._orders[call.caller] = _plan(state, order.names, order.needed), made
        self._has_work.set()
        return made

    def _fill(self, member: str, params: DkgParams, answer: "Future[bytes]") -> None:
        if not answer.set_running_or_notify_cancel():
            return
        try:
            made = make_key(self._room, params)
            self._store(made)
            self._forget_unused(member, Key.of(made.public_key).id)
            answer.set_result(write_message(made))
        except Exception as error:
            answer.set_exception(error)

    def _forget_unused(self, member: str, newest: str) -> None:
        with self._host.log() as (_, history):
            used = {key.key.id for logged in all_policies(history) for key in logged.policy.release_keys}
        before = (self._host.get_value(HOLDING, f"made for {member}") or b"").decode().split()
        unused = [key_id for key_id in (*before, newest) if key_id not in used]
        for key_id in unused[:-MAX_UNUSED_KEYS]:
            self._host.put_value(HOLDING, key_id, None)
        self._host.put_value(HOLDING, f"made for {member}", " ".join(unused[-MAX_UNUSED_KEYS:]).encode())

    def _compare_copies(self, policy: Policy, key: str, names: Collection[str]) -> None:
        """Send the key's record to holders who have a different record, and store any newer record they return.

        This delivers new shares to the holders, and recovers the record after a database restore.
        """
        made, now = self._find_key(key), time.monotonic()
        digest, due = made and made.digest, made.plan.holders if made else list_holders(policy, names)
        differing = []
        for participant, shares in self._room.list_present().items():
            was, again_at = self._compared.get(participant, (None, 0.0))
            is_due = was != (key, digest) or now >= again_at
            if is_due and (shares or participant in due) and (shares is None or shares != digest):
                self._compared[participant] = (key, digest), now + ASK_AGAIN_SECONDS
                differing.append(participant)
        taken = self._room.take(differing, len(differing), seconds=0)
        for answer in self._room.ask(taken, HolderRequest(compare=StoredThresholdKey(key=made))).values():
            if answer.newer and self._is_later(answer.newer, made):
                self._store(made := answer.newer)

    def _is_later(self, sent: ThresholdKey, here: ThresholdKey | None) -> bool:
        with self._host.log() as (_, history):
            policies = [policy.policy for policy in all_policies(history)]
        try:
            check_copy(sent, policies)
        except QuorumsealError:
            return False
        return here is None or is_newer(sent, here, policies)

    def _find_key(self, key: str) -> ThresholdKey | None:
        kept = self._host.get_value(HOLDING, key)
        return None if kept is None else read_shared_key(kept)

    def _store(self, made: ThresholdKey) -> None:
        self._host.put_value(HOLDING, Key.of(made.public_key).id, write_message(made))


def _plan(state: LogState, names: Collection[str], needed: int) -> DkgParams:
    holders = list_holders(state.policy, names)
    if len(holders) < needed:
        raise HoldersMissingError(
            dict.fromkeys({*names} - {participant.name for participant in holders}, HolderFailure.AWAY)
        )
    return DkgParams(
        organisation=state.root.organisation, needed=needed, holders=holders, session=os.urandom(32)
    )
