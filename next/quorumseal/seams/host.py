# SPDX-License-Identifier: Apache-2.0
"""What the agent and the coordinator offer to an add-on's commands and services."""

import logging
import threading
from argparse import ArgumentParser, Namespace
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from importlib import import_module
from pathlib import Path
from typing import Final, Protocol

from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState
from quorumseal.wire.parcels import Item

_AGENT_HOST: Final = "signer_agent.host"
"""It has ``add_host_options`` and ``open_host``.  No add-on imports it, so none depends on its insides."""


class Host(Protocol):
    """The program in which an add-on runs.  It offers no signing key."""

    @property
    def settings_file(self) -> Path:
        """In it, each add-on has one table of its own."""

    def log(self, *, wait_seconds: float = 0) -> AbstractContextManager[tuple[LogState, History]]:
        """Return the log as it is now; it may wait for an entry that the last call did not have."""

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]: ...

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        """Return once a statement stands in the log."""


class AgentHost(Host, Protocol):
    """A host that has verified the log for itself."""

    @property
    def pinned(self) -> str:
        """The root that its owner has confirmed."""

    def entries(self, position: int) -> Iterator[bytes]:
        """Yield the entries from a position on, as of the last ``log``."""

    def copy(self) -> Iterator[Item]:
        """Yield all that the replica has, without asking the coordinator for new entries."""


def add_host_options(parser: ArgumentParser) -> None:
    """Add the options by which an add-on's command finds its agent."""
    import_module(_AGENT_HOST).add_host_options(parser)


def open_host(arguments: Namespace) -> AbstractContextManager[AgentHost]:
    opened: AbstractContextManager[AgentHost] = import_module(_AGENT_HOST).open_host(arguments)
    return opened


def start_services(modules: Iterable[str], host: Host, stop: threading.Event) -> list[threading.Thread]:
    """Call ``serve(host, stop)`` of each module in a thread of its own."""

    def serve(module: str) -> None:
        try:
            import_module(module).serve(host, stop)
        except Exception:
            logging.getLogger(module).exception("This add-on has stopped; all else goes on")

    threads = [threading.Thread(target=serve, args=(each,), name=each, daemon=True) for each in modules]
    for thread in threads:
        thread.start()
    return threads
