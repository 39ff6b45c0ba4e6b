# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal.addon_api.host_interfaces``, through which add-ons use the agent."""

import threading
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import partial
from math import inf
from pathlib import Path

from quorumseal.addon_api.host_interfaces import AgentHost
from quorumseal.cli.options import AgentOptions
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.rpc.artifact_transfer import download_artifact
from quorumseal.rpc.transfer_files import Item
from quorumseal.rpc.transport import CoordinatorTimeBudget
from quorumseal.statements.attachments import Attachment
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.replica.errors import explain

add_host_options = add_agent_options


class AgentAddOnHost:
    """Implements ``AgentHost``, whose docstrings describe the methods of this class.

    An ``Agent`` is not thread-safe, so the host opens a separate agent for each thread. Like separate
    processes, the threads share only the agent home directory.
    """

    def __init__(self, agent_factory: Callable[[], Agent]) -> None:
        self._agent_factory = agent_factory
        self._agents: dict[threading.Thread, Agent] = {}
        self._last_errors: dict[tuple[str, str], UserFacingError | None] = {}

    @property
    def _agent(self) -> Agent:
        thread = threading.current_thread()
        if thread not in self._agents:
            self._agents[thread] = self._agent_factory()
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
    def fetch_prefixes(self) -> Sequence[str]:
        return self._agent.settings.fetch

    @property
    def agent_key(self) -> PrivateKey:
        return self._agent.agent_key

    def call(self, add_on: str, message: bytes, *, wait_seconds: float = 0) -> bytes:
        """Send a message to the coordinator's part of an add-on, and return the response.

        If the RPC fails and the settings have changed, the next call opens a new agent, because
        ``quorumseal join`` may have saved a new address for the coordinator.
        """
        agent = self._agent
        try:
            return agent.transport.call_add_on(add_on, message, wait_seconds=wait_seconds)
        except QuorumsealError:
            if agent.home.read_settings() != agent.settings:
                self._agents.pop(threading.current_thread()).close()
            raise

    @contextmanager
    def log(self, *, wait_seconds: float = 0) -> Iterator[tuple[LogState, LogHistory]]:
        yield self._agent.sync(wait_seconds=wait_seconds), self._agent.history

    def stored_log(self) -> tuple[LogState, LogHistory]:
        return self._agent.state, self._agent.history

    def read_all_logs(self) -> UserFacingError | None:
        return self._agent.read_all_logs()

    def sync_if_possible(self, *, seconds: float) -> UserFacingError | None:
        try:
            with self._limited_agent(seconds) as agent:
                agent.sync()
        except QuorumsealError as error:
            return explain(error, self._agent.home.option)
        finally:
            self._agent.refresh()
        return None

    def download(self, digest: str, path: Path, *, max_bytes: int, seconds: float) -> None:
        with self._limited_agent(seconds) as agent:
            sha256 = bytes.fromhex(digest.removeprefix("sha256:"))
            download_artifact(agent.transport, sha256, str(path), room=max_bytes)

    def _limited_agent(self, seconds: float) -> Agent:
        """Open a separate agent with its own time limit, so that a coordinator cannot stall the add-on."""
        agent = self._agent_factory()
        agent.time_budget = CoordinatorTimeBudget(seconds)
        return agent

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        return self._agent.attachments(digests)

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        self._agent.send(envelope, attachments)

    def report(self, add_on: str, about: str, error: UserFacingError | None) -> bool:
        before = self._last_errors.get((add_on, about))
        self._last_errors[add_on, about] = error
        return str(before) != str(error)

    def entries(self, position: int) -> Iterator[bytes]:
        replica = self._agent.history
        for log in replica.logs():
            yield from replica.entries(log, max(position - log.first, 0), log.size)

    def copy(self) -> Iterator[Item]:
        return self._agent.copy()

    def close(self) -> None:
        """Close the agents that belong to the current thread or to threads that have exited."""
        for thread, agent in list(self._agents.items()):
            if thread is threading.current_thread() or not thread.is_alive():
                agent.close()


@contextmanager
def open_host(options: AgentOptions) -> Iterator[AgentHost]:
    """Open an add-on host for one command, without an overall time limit for the coordinator.

    An audit reads the whole log. With a time limit, it could mistake data that it had no time to download
    for data that is missing.
    """
    with closing(AgentAddOnHost(partial(open_agent, options, waits_seconds=inf))) as host:
        yield host
