# SPDX-License-Identifier: Apache-2.0
"""The host interfaces, through which an add-on's commands and services use an agent or a coordinator."""

import logging
import threading
from argparse import ArgumentParser
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from importlib import import_module
from pathlib import Path
from typing import Final, Protocol, TypeVar

from quorumseal.cli.options import AgentOptions
from quorumseal.errors import UserFacingError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.rpc.transfer_files import Item
from quorumseal.statements.attachments import Attachment

ADD_ON_FAILED: Final = "add_on.failed"

_Host_contra = TypeVar("_Host_contra", contravariant=True)


class AddOnHost(Protocol):
    """The agent or coordinator in which an add-on runs. A host does not expose a signer's signing key."""

    @property
    def settings_file(self) -> Path:
        """The path of the host's TOML settings file, in which each add-on has its own table."""

    def log(self, *, wait_seconds: float = 0) -> AbstractContextManager[tuple[LogState, LogHistory]]:
        """Open the current state and history of the log.

        The host may first wait up to ``wait_seconds`` for an entry that was added since the previous call.
        """

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        """Return the available attachments that have these digests, keyed by digest."""

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        """Submit a signed statement, and return when it is in the log."""

    def report(self, add_on: str, about: str, error: UserFacingError | None, /) -> bool:
        """Record an add-on's current error for the host's operator, or clear it if ``error`` is None.

        Args:
            add_on: The name of the add-on.
            about: The subject of the error, such as a release. Each subject has at most one current error.

        Returns:
            Whether the recorded error changed, so that callers can avoid logging an error repeatedly.
        """


class AgentHost(AddOnHost, Protocol):
    """An agent as the host of an add-on. The agent has verified the log itself."""

    @property
    def pinned(self) -> str:
        """The digest of the root of trust that the agent's owner has confirmed."""

    @property
    def name(self) -> str:
        """The name of the agent's owner."""

    @property
    def directory(self) -> Path:
        """The agent home directory, in which an add-on may store files."""

    @property
    def fetch_prefixes(self) -> Sequence[str]:
        """The ``fetch`` setting, which lists the permitted private addresses and image repositories."""

    @property
    def agent_key(self) -> PrivateKey:
        """The agent key, which authenticates RPCs and cosigns the log but cannot approve releases.

        An add-on must start everything that it signs with a prefix of its own (domain separation), so that
        the signature cannot be reused for another purpose.
        """

    def call(self, add_on: str, message: bytes, *, wait_seconds: float = 0) -> bytes:
        """Send a message to an add-on's service in the coordinator, and return the response.

        The response is empty if the service has no answer within ``wait_seconds``.
        """

    def stored_log(self) -> tuple[LogState, LogHistory]:
        """Return the state and history in the agent's replica, without contacting the coordinator."""

    def read_all_logs(self) -> UserFacingError | None:
        """Include the logs that the agent skipped, which changes all positions. Return the error, if any."""

    def sync_if_possible(self, *, seconds: float) -> UserFacingError | None:
        """Update the replica within a time limit, and return the error instead of raising it."""

    def download(self, digest: str, path: Path, *, max_bytes: int, seconds: float) -> None:
        """Make ``path`` the file with this digest from the coordinator's storage, or raise an error."""

    def entries(self, position: int) -> Iterator[bytes]:
        """Yield the log entries from ``position`` onward, as of the most recent call to ``log``."""

    def copy(self) -> Iterator[Item]:
        """Yield all logs and the stored attachments, without fetching new entries first."""


class Service(Protocol[_Host_contra]):
    """The interface of an add-on module that runs in a background thread of an agent or a coordinator."""

    def serve(self, host: _Host_contra, stop: threading.Event, /) -> None:
        """Do the add-on's work until ``stop`` is set. The service may return earlier if it has no work."""


class AgentHostProvider(Protocol):
    """The interface of ``signer_agent.context``, which add-ons use through the two functions below."""

    def add_host_options(self, parser: ArgumentParser, /) -> None: ...

    def open_host(self, options: AgentOptions, /) -> AbstractContextManager[AgentHost]: ...


def _load_provider() -> AgentHostProvider:
    # The import is dynamic because neither this library nor an add-on may depend on the agent's package.
    return import_module("signer_agent.context")


def add_host_options(parser: ArgumentParser) -> None:
    """Add ``--home``, ``--from``, and ``--out`` to an add-on's command. See ``AgentOptions``."""
    _load_provider().add_host_options(parser)


def open_host(options: AgentOptions) -> AbstractContextManager[AgentHost]:
    """Open the agent that the options select, as the host of an add-on's command."""
    return _load_provider().open_host(options)


@contextmanager
def reporting(host: AddOnHost, add_on: str, about: str = "") -> Iterator[None]:
    """Catch any exception in the block, report it to the host, and log it unless it is a repeat.

    If the block succeeds, the previously reported error is cleared. An add-on should raise
    ``UserFacingError`` when it can tell the operator how to fix the problem.
    """
    try:
        yield
    except Exception as error:
        subject = f"{add_on} for {about}" if about else add_on
        if isinstance(error, UserFacingError):
            reason, next_step, command = f"{subject}: {error.reason}", error.next_step, error.command
        elif isinstance(error, ModuleNotFoundError):
            reason, next_step, command = f"{subject} cannot import {error.name}", "Reinstall Quorumseal.", ""
        else:
            reason, next_step, command = f"{subject} has failed", "See the application log for details.", ""
        if host.report(add_on, about, UserFacingError(ADD_ON_FAILED, reason, next_step, command=command)):
            is_expected = isinstance(error, UserFacingError)
            advice = f"{next_step} {command}".rstrip()
            logging.getLogger(add_on).error("%s. %s", reason, advice, exc_info=not is_expected)
    else:
        host.report(add_on, about, None)


def start_services(modules: Iterable[str], host: AddOnHost, stop: threading.Event) -> list[threading.Thread]:
    """Start one daemon thread for each ``Service`` module, and return the threads."""

    def serve(module: str) -> None:
        name = module.removeprefix("quorumseal_addons.").partition(".")[0]
        with reporting(host, f"the add-on {name}"):
            try:
                service: Service[AddOnHost] = import_module(module)
                service.serve(host, stop)
            except UserFacingError as error:
                error.reason = f"disabled until the next restart: {error.reason}"
                raise

    threads = [threading.Thread(target=serve, args=(name,), name=name, daemon=True) for name in modules]
    for thread in threads:
        thread.start()
    return threads
