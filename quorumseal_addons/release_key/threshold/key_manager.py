# SPDX-License-Identifier: Apache-2.0
"""The coordinator's side: it keeps the public copy of the key, and has it made, handed on and used."""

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
"""Of one member; the next displaces the first."""
ASK_AGAIN_SECONDS: Final = 5.0
"""Between two questions whether holders have agreed, or what one of them keeps."""
SECOND_CHANCE_SECONDS: Final = 86400.0
"""Once in this time, holders at fault are asked first: else nobody would learn that they are mended."""
_HANDING_ON: Final = "new holders"


class ThresholdKeyManager:
    """One thread makes keys and hands them on, and another signs."""

    def __init__(self, host: SubscriberHost) -> None:
        self._host, self._room = host, HolderPollQueue()
        self._orders: dict[str, tuple[DkgParams, Future[bytes]]] = {}
        """One for each member, so that all get their turn."""
        self._has_work = threading.Event()
        self._compared: dict[Participant, tuple[object, float]] = {}
        self._at_fault = set[Participant]()
        self._hand_on_at = self._second_chance_at = 0.0
        host.answer_calls(HOLDING, self._room.enter)
        host.answer_calls(ORDERING, self._take_order)

    @contextmanager
    def running(self) -> Iterator[None]:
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
        """Fill one order, compare copies, and hand the key on if that is due."""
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
        """Return the signatures for one release, or raise an error that names the missing holders."""
        holders = require_readable(state.settings).holders
        assert holders is not None  # noqa: S101 - the caller has looked
        due, made = list_holders(state.policy, holders.names), self._find_key(holders.key)
        if made is None:
            raise missing(dict.fromkeys(due, HolderFailure.AWAY))  # any of their agents brings it back
        if is_second_chance := time.monotonic() >= self._second_chance_at:
            self._second_chance_at = time.monotonic() + SECOND_CHANCE_SECONDS
        able = [holder for holder in made.plan.holders if holder in due]
        able.sort(key=lambda participant: (participant in self._at_fault) is not is_second_chance)
        key = ThresholdSigner(made, able, max(made.plan.needed, holders.needed), self._room, request)
        signatures = {message: key.sign(message) for message in messages}
        for each in (key.honest | (self._at_fault - {*able})) - key.faults.keys():
            self._at_fault.discard(each)
            self._host.report(HOLDING, each.name, None)
        for each, fault in key.faults.items():
            self._at_fault.add(each)
            with reporting(self._host, HOLDING, each.name):
                raise missing({each: fault})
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
        unused = [each for each in (*before, newest) if each not in used]
        for each in unused[:-MAX_UNUSED_KEYS]:
            self._host.put_value(HOLDING, each, None)
        self._host.put_value(HOLDING, f"made for {member}", " ".join(unused[-MAX_UNUSED_KEYS:]).encode())

    def _compare_copies(self, policy: Policy, key: str, names: Collection[str]) -> None:
        """Bring holders their shares, and take back what a restored database lacks."""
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
