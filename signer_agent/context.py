# SPDX-License-Identifier: Apache-2.0
"""Gives background services access to an agent's verified log, but not to its signing key."""

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from math import inf
from pathlib import Path

from quorumseal.cli.options import AgentOptions
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.rpc.artifact_transfer import download_artifact
from quorumseal.rpc.transport import CoordinatorTimeBudget
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.replica.errors import explain
from signer_agent.startup import open_agent


class AgentContext:
    """A thread-safe view of an agent.

    An ``Agent`` is not thread-safe, so the context opens a separate agent for each thread. Like separate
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
        """The path of ``agent.toml``, in which each service has its own table."""
        return self._agent.home.settings_file

    @property
    def name(self) -> str:
        """The name of the agent's owner."""
        return self._agent.settings.name

    @property
    def home(self) -> AgentHome:
        return self._agent.home

    @property
    def directory(self) -> Path:
        """The agent home directory, in which a service may store files."""
        return self._agent.home.directory

    @property
    def allowed_registries(self) -> Sequence[str]:
        """The ``registries`` setting, which lists the permitted image repositories and private addresses."""
        return self._agent.settings.registries

    def synced_log(self) -> tuple[LogState, LogHistory]:
        """Update the agent's replica, and return its state and history."""
        state = self._agent.sync()
        return state, self._agent.history

    def stored_log(self) -> tuple[LogState, LogHistory]:
        """Return the state and history in the agent's replica, without contacting the coordinator."""
        return self._agent.state, self._agent.history

    def sync_if_possible(self, *, seconds: float) -> UserFacingError | None:
        """Update the replica within a time limit, and return the error instead of raising it."""
        try:
            with self._limited_agent(seconds) as agent:
                agent.sync()
        except QuorumsealError as error:
            return explain(error, self._agent.home.option)
        finally:
            self._agent.refresh()
        return None

    def download(self, digest: str, path: Path, *, max_bytes: int, seconds: float) -> None:
        """Make ``path`` the file with this digest from the coordinator's storage, or raise an error."""
        with self._limited_agent(seconds) as agent:
            sha256 = bytes.fromhex(digest.removeprefix("sha256:"))
            download_artifact(agent.transport, sha256, str(path), room=max_bytes)

    def _limited_agent(self, seconds: float) -> Agent:
        """Open a separate agent with its own time limit, so that a coordinator cannot stall the service."""
        agent = self._agent_factory()
        agent.time_budget = CoordinatorTimeBudget(seconds)
        return agent

    def report(self, service: str, about: str, error: UserFacingError | None) -> bool:
        """Record or clear a service's current error, as ``ErrorReporter`` describes."""
        before = self._last_errors.get((service, about))
        self._last_errors[service, about] = error
        return str(before) != str(error)

    def close(self) -> None:
        """Close the agents that belong to the current thread or to threads that have exited."""
        for thread, agent in list(self._agents.items()):
            if thread is threading.current_thread() or not thread.is_alive():
                agent.close()


@contextmanager
def open_agent_context(options: AgentOptions) -> Iterator[AgentContext]:
    """Open a context for one command, without an overall time limit for the coordinator.

    The monitor reads the whole log. With a time limit, it could mistake data that it had no time to download
    for data that is missing.
    """
    with closing(AgentContext(partial(open_agent, options, waits_seconds=inf))) as context:
        yield context
