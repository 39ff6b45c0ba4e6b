# SPDX-License-Identifier: Apache-2.0
"""An organization with a threshold key, real holders on real replicas, and a key manager."""

import os
import threading
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future, wait
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any, cast

from coordinator.api.service_calls import CallHandler, ServiceCall
from coordinator.release_key.key_manager import ThresholdKeyManager
from coordinator.services.context import ServiceContext
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey
from quorumseal.release_key.dkg import DkgParams, Participant, ThresholdKey, deal_new_secret
from quorumseal.release_key.signatures import messages_of
from quorumseal.release_key.threshold_protocol import (
    HOLDER_POLL_RPC,
    HolderRequest,
    HolderResponse,
    write_message,
)
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.policy_settings import DkgAttestation, KeyShareHolders
from signer_agent.agent import Agent
from signer_agent.context import AgentContext
from signer_agent.release_key.threshold.holder import KeyShareHolder, StoredShares
from signer_agent.release_key.threshold.holder_service import respond_or_refuse
from tests.harness.agents import AgentFactory
from tests.harness.documents import names
from tests.harness.in_memory_org import POLICY
from tests.harness.keys import secret
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

HOLDERS = "alice bob carol dan"
Change = Callable[[HolderResponse], HolderResponse | None]
"""How a malicious holder alters an honest response. Returning None means that it does not respond."""


def agent_key(label: str) -> Ed25519PrivateKey:
    return cast("Ed25519PrivateKey", secret(f"{label}/witness"))


def plan_for(who: str = HOLDERS, needed: int = 3, *, laptop: str = "", **changes: Any) -> DkgParams:
    holders = tuple(Participant(name=name, agent=agent_key(name + laptop).public.raw) for name in who.split())
    return replace(
        DkgParams(organization="acme", needed=needed, holders=holders, session=os.urandom(32)), **changes
    )


def dealt(params: DkgParams, laptop: str = "") -> ThresholdKey:
    keys = {
        participant.name: agent_key(participant.name + laptop)
        for participant in (*params.dealers, *params.holders)
    }
    dealings = tuple(
        deal_new_secret(params, participant.name, keys[participant.name], os.urandom)
        for participant in params.dealers
    )
    made = ThresholdKey(plan=params, dealings=dealings)
    return replace(
        made, confirmations=tuple(made.confirm(keys[participant.name]) for participant in params.holders)
    )


MADE = dealt(plan_for())
KEY = Key.of(MADE.public_key)


class ThresholdHarness:
    """The test organization and its holders. This object also acts as the key manager's host."""

    is_serving = True

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        self.agent_factory, self._stack = AgentFactory(directory, stack), stack
        self.org = self.agent_factory.org
        self.org.now = datetime.now(UTC).replace(microsecond=0) - timedelta(minutes=50)
        self.papers = {KEY.id: write_message(MADE)}
        self.troubles: dict[str, str] = {}
        self.handlers: dict[str, CallHandler] = {}
        self._turn = threading.Lock()  # The holders read and cosign one log in memory, which has no lock.
        self.keeper = ThresholdKeyManager(cast(ServiceContext, self))
        self.name_holders(HOLDERS)
        for name in HOLDERS.split():
            self.kept(name).save_key(MADE)

    def name_holders(self, who: str, needed: int = 3, products: str = "widget") -> None:
        making = DkgAttestation(dealings=MADE.digest, confirmations=MADE.confirmations)
        holders = KeyShareHolders(
            key=KEY.id, names=names(who), needed=needed, one_administrator=frozenset(), making=making
        )
        notes = replace(self.org.settings, holders=holders).to_json()
        self.org.change(notes=notes, release_keys=(ReleaseKey(key=KEY, products=names(products)),))
        self.org.cosign_checkpoint()

    def kept(self, name: str) -> StoredShares:
        return StoredShares(self.agent_factory.home(name).directory)

    def messages(self, asked: Request) -> tuple[bytes, ...]:
        return messages_of("acme", asked, POLICY, MADE.public_key)

    def sign(self, asked: Request) -> None:
        for message, signature in self.keeper.sign(
            self.org.state, asked.digest, self.messages(asked)
        ).items():
            MADE.public_key.verify(signature, message)

    def host(self, name: str) -> AgentContext:
        return AgentContext(partial(Agent, self.agent_factory.home(name), self.agent_factory.link))

    def holder(
        self, name: str = "alice", now: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> KeyShareHolder:
        return KeyShareHolder(self._stack.enter_context(closing(self.host(name))), now)

    def call(self, name: str, service: str, message: bytes) -> "Future[bytes]":
        answer = self.handlers[service](ServiceCall(caller=name, key=agent_key(name).public, message=message))
        assert isinstance(answer, Future)
        return answer

    def run(self, who: str, changes: Mapping[str, Change] = {}) -> None:
        """Start agents, each of which answers in a thread until the test ends."""
        for name in who.split():
            calls, stop = list[Future[bytes]](), threading.Event()
            thread = threading.Thread(
                target=self._hold,
                args=(name, self.host(name), changes.get(name, lambda same: same), calls, stop),
            )
            thread.start()
            self._stack.callback(thread.join)
            self._stack.callback(stop.set)
            eventually(calls.__len__)

    def _hold(
        self,
        name: str,
        host: AgentContext,
        change: Change,
        calls: list[Future[bytes]],
        stop: threading.Event,
    ) -> None:
        with closing(host):
            holder, answer = KeyShareHolder(host, partial(datetime.now, UTC)), None
            while not stop.is_set():
                calls.append(self.call(name, HOLDER_POLL_RPC, write_message(holder.next_poll(answer))))
                while not (stop.is_set() or wait(calls[-1:], 0.02).done):
                    pass
                if calls[-1].done():
                    with self._turn:
                        honest = respond_or_refuse(holder, calls[-1].result(MAX_WAIT_SECONDS), print)
                    answer = change(honest)

    def work_until(self, holds: Callable[[], object]) -> None:
        def work_unless_done() -> bool:
            if holds():
                return True
            self.keeper.work()
            return False

        eventually(work_unless_done)

    @contextmanager
    def log(self) -> Iterator[tuple[LogState, LogHistory]]:
        yield self.org.state, self.org.store

    def answer_calls(self, service: str, handler: CallHandler) -> None:
        self.handlers[service] = handler

    def get_value(self, _service: str, name: str) -> bytes | None:
        return self.papers.get(name)

    def put_value(self, _service: str, name: str, data: bytes | None) -> None:
        self.papers.pop(name, None)
        self.papers |= {name: data} if data else {}

    def report(self, _service: str, about: str, trouble: UserFacingError | None) -> bool:
        self.troubles.pop(about, None)
        self.troubles |= {about: trouble.reason} if trouble else {}
        return False


def ask(holder: KeyShareHolder, **question: Any) -> HolderResponse:
    return holder.answer(write_message(HolderRequest(**question)))
