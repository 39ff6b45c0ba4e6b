# SPDX-License-Identifier: Apache-2.0
"""The agent as add-ons see it: ``quorumseal.addon_api.host`` says what it offers."""

import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import partial
from math import inf
from pathlib import Path

from quorumseal.addon_api.host import AgentHost
from quorumseal.cli.options import AgentOptions
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.state import LogState
from quorumseal.wire.transfer_files import Item
from signer_agent.agent import Agent, add_agent_options, open_agent

add_host_options = add_agent_options


class AgentAddOnHost:
    """Each thread gets an agent of its own, as each process does; they share only the home."""

    def __init__(self, open_one: Callable[[], Agent]) -> None:
        self._open_one = open_one
        self._agents: dict[threading.Thread, Agent] = {}
        self._troubles: dict[tuple[str, str], UserFacingError | None] = {}

    @property
    def _agent(self) -> Agent:
        thread = threading.current_thread()
        if thread not in self._agents:
            self._agents[thread] = self._open_one()
        return self._agents[thread]

    @property
    def settings_file(self) -> Path:
        return self._agent.home.settings_file

    @property
    def pinned(self) -> str:
        return self._agent.trust.root

    @property
    def name(self) -> str:
        return self._agent.settings.name

    @property
    def directory(self) -> Path:
        return self._agent.home.directory

    @property
    def agent_key(self) -> PrivateKey:
        return self._agent.agent_key

    def call(self, add_on: str, message: bytes, *, wait_seconds: float = 0) -> bytes:
        """After a failure the agent is opened anew: ``join`` may have written another address."""
        agent = self._agent
        try:
            return agent.link.call_add_on(add_on, message, wait_seconds=wait_seconds)
        except QuorumsealError:
            if agent.home.read_settings() != agent.settings:
                self._agents.pop(threading.current_thread()).close()
            raise

    @contextmanager
    def log(self, *, wait_seconds: float = 0) -> Iterator[tuple[LogState, LogHistory]]:
        yield self._agent.sync(wait_seconds=wait_seconds), self._agent.history

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        return self._agent.attachments(digests)

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        self._agent.send(envelope, attachments)

    def report(self, add_on: str, about: str, trouble: UserFacingError | None) -> bool:
        before = self._troubles.get((add_on, about))
        self._troubles[add_on, about] = trouble
        return str(before) != str(trouble)

    def entries(self, position: int) -> Iterator[bytes]:
        replica = self._agent.replica
        for log in replica.logs():
            yield from replica.entries(log, max(position - log.first, 0), log.size)

    def copy(self) -> Iterator[Item]:
        return self._agent.copy()

    def close(self) -> None:
        """Close the agents of this thread, and of those that have ended."""
        for thread, agent in list(self._agents.items()):
            if thread is threading.current_thread() or not thread.is_alive():
                agent.close()


@contextmanager
def open_host(options: AgentOptions) -> Iterator[AgentHost]:
    """An audit reads everything, and must not take for missing what it had no time to fetch."""
    with closing(AgentAddOnHost(partial(open_agent, options, waits_seconds=inf))) as host:
        yield host
