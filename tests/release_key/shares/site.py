# SPDX-License-Identifier: Apache-2.0
"""An office whose release key is in shares: real holders on real replicas, and a keeper beside the office."""

import os
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future, wait
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any, cast

from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState
from quorumseal.rules.terms import KeyHolders, Making
from quorumseal.seams.calls import AddOnCall, CallHandler
from quorumseal.seams.outlets import OutletHost
from quorumseal.value import replace
from quorumseal_addons.release_key.shares.holder import ShareHolder
from quorumseal_addons.release_key.shares.keeper import Keeper
from quorumseal_addons.release_key.shares.kept import KeptShares
from quorumseal_addons.release_key.shares.questions import (
    HOLDING,
    HolderAnswer,
    HolderQuestion,
    write_message,
)
from quorumseal_addons.release_key.shares.service import answer_or_refuse
from quorumseal_addons.release_key.shares.sharing import Holder, SharedKey, SharingPlan, deal_new_secret
from quorumseal_addons.release_key.signatures import messages_of
from signer_agent.agent import Agent
from signer_agent.host import HostingAgent
from tests.stage.agents import Laptops
from tests.stage.desk import eventually
from tests.stage.documents import names
from tests.stage.keys import secret

HOLDERS = "alice bob carol dan"
Change = Callable[[HolderAnswer], HolderAnswer | None]
"""What a hostile holder makes of an honest answer; None is silence."""


def agent_key(label: str) -> Ed25519PrivateKey:
    return cast("Ed25519PrivateKey", secret(f"{label}/witness"))


def plan_for(who: str = HOLDERS, needed: int = 3, *, laptop: str = "", **changes: Any) -> SharingPlan:
    holders = tuple(Holder(name=each, agent=agent_key(each + laptop).public.raw) for each in who.split())
    return replace(
        SharingPlan(organisation="acme", needed=needed, holders=holders, session=os.urandom(32)), **changes
    )


def dealt(plan: SharingPlan, laptop: str = "") -> SharedKey:
    keys = {each.name: agent_key(each.name + laptop) for each in (*plan.dealers, *plan.holders)}
    dealings = tuple(deal_new_secret(plan, each.name, keys[each.name], os.urandom) for each in plan.dealers)
    made = SharedKey(plan=plan, dealings=dealings)
    return replace(made, confirmations=tuple(made.confirm(keys[each.name]) for each in plan.holders))


MADE = dealt(plan_for())
KEY = Key.of(MADE.public_key)


class Site:
    """It is also the keeper's host."""

    is_serving = True

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self.laptops, self._stack = Laptops(folder, stack), stack
        self.office = self.laptops.office
        self.office.now = datetime.now(UTC).replace(microsecond=0) - timedelta(minutes=50)
        self.papers = {KEY.id: write_message(MADE)}
        self.troubles: dict[str, str] = {}
        self.handlers: dict[str, CallHandler] = {}
        self.keeper = Keeper(cast("OutletHost", self))
        self.name_holders(HOLDERS)
        for each in HOLDERS.split():
            self.kept(each).keep(MADE)

    def name_holders(self, who: str, needed: int = 3, products: str = "widget") -> None:
        making = Making(dealings=MADE.digest, confirmations=MADE.confirmations)
        holders = KeyHolders(
            key=KEY.id, names=names(who), needed=needed, one_administrator=frozenset(), making=making
        )
        notes = replace(self.office.terms, holders=holders).to_json()
        self.office.change(notes=notes, release_keys=(ReleaseKey(key=KEY, products=names(products)),))
        self.office.look()

    def kept(self, name: str) -> KeptShares:
        return KeptShares(self.laptops.home(name).folder)

    def messages(self, asked: Request) -> tuple[bytes, ...]:
        return messages_of("acme", asked, MADE.public_key)

    def sign(self, asked: Request) -> None:
        for message, signature in self.keeper.sign(
            self.office.state, asked.digest, self.messages(asked)
        ).items():
            MADE.public_key.verify(signature, message)

    def host(self, name: str) -> HostingAgent:
        return HostingAgent(partial(Agent, self.laptops.home(name), self.laptops.link))

    def holder(
        self, name: str = "alice", now: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> ShareHolder:
        return ShareHolder(self._stack.enter_context(closing(self.host(name))), now)

    def call(self, name: str, add_on: str, message: bytes) -> "Future[bytes]":
        answer = self.handlers[add_on](AddOnCall(caller=name, key=agent_key(name).public, message=message))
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
        self, name: str, host: HostingAgent, change: Change, calls: list[Future[bytes]], stop: threading.Event
    ) -> None:
        with closing(host):
            holder, answer = ShareHolder(host, partial(datetime.now, UTC)), None
            while not stop.is_set():
                calls.append(self.call(name, HOLDING, write_message(holder.make_call(answer))))
                while not (stop.is_set() or wait(calls[-1:], 0.02).done):
                    pass
                answer = (
                    change(answer_or_refuse(holder, calls[-1].result(), print)) if calls[-1].done() else None
                )

    def work_until(self, holds: Callable[[], object]) -> None:
        while not holds():
            self.keeper.work()
            time.sleep(0.01)

    @contextmanager
    def log(self) -> Iterator[tuple[LogState, History]]:
        yield self.office.state, self.office.store

    def answer_calls(self, add_on: str, handler: CallHandler) -> None:
        self.handlers[add_on] = handler

    def recall(self, _add_on: str, name: str) -> bytes | None:
        return self.papers.get(name)

    def remember(self, _add_on: str, name: str, data: bytes | None) -> None:
        self.papers.pop(name, None)
        self.papers |= {name: data} if data else {}

    def report(self, _add_on: str, about: str, trouble: ExplainedError | None) -> bool:
        self.troubles.pop(about, None)
        self.troubles |= {about: trouble.reason} if trouble else {}
        return False


def ask(holder: ShareHolder, **question: Any) -> HolderAnswer:
    return holder.answer(write_message(HolderQuestion(**question)))
