# SPDX-License-Identifier: Apache-2.0
"""What the agent and the coordinator offer to an add-on's commands and services."""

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
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.state import LogState
from quorumseal.wire.transfer_files import Item

ADD_ON_FAILED: Final = "add_on.failed"

_Host_contra = TypeVar("_Host_contra", contravariant=True)


class AddOnHost(Protocol):
    """The program in which an add-on runs.  It offers no signing key."""

    @property
    def settings_file(self) -> Path:
        """In it, each add-on has one table of its own."""

    def log(self, *, wait_seconds: float = 0) -> AbstractContextManager[tuple[LogState, LogHistory]]:
        """Return the log as it is now; it may wait for an entry that the last call did not have."""

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]: ...

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        """Return once a statement stands in the log."""

    def report(self, add_on: str, about: str, trouble: UserFacingError | None) -> bool:
        """Keep a trouble, or that it is over, for those who can mend it; return whether that is news."""


class AgentHost(AddOnHost, Protocol):
    """A host that has verified the log for itself."""

    @property
    def pinned(self) -> str:
        """The root that its owner has confirmed."""

    @property
    def name(self) -> str:
        """Its owner's."""

    @property
    def directory(self) -> Path:
        """Its home, in which an add-on may keep files."""

    @property
    def agent_key(self) -> PrivateKey:
        """It calls and cosigns, and approves nothing.  What an add-on signs must begin with its own words."""

    def call(self, add_on: str, message: bytes, *, wait_seconds: float = 0) -> bytes:
        """Return the answer of an add-on's service in the coordinator; nothing if it has none in time."""

    def entries(self, position: int) -> Iterator[bytes]:
        """Yield the entries from a position on, as of the last ``log``."""

    def copy(self) -> Iterator[Item]:
        """Yield all that the replica has, without asking the coordinator for new entries."""


class Service(Protocol[_Host_contra]):
    """The interface of an add-on module that runs in a background thread of an agent or a coordinator."""

    def serve(self, host: _Host_contra, stop: threading.Event, /) -> None:
        """Do the add-on's work until ``stop`` is set. The service may return earlier if it has no work."""


class AgentHostProvider(Protocol):
    """The interface of ``signer_agent.addon_host``, which add-ons use through the two functions below."""

    def add_host_options(self, parser: ArgumentParser, /) -> None: ...

    def open_host(self, options: AgentOptions, /) -> AbstractContextManager[AgentHost]: ...


def _load_provider() -> AgentHostProvider:
    # The import is dynamic because neither this library nor an add-on may depend on the agent's package.
    return import_module("signer_agent.addon_host")


def add_host_options(parser: ArgumentParser) -> None:
    """Add the options by which an add-on's command finds its agent."""
    _load_provider().add_host_options(parser)


def open_host(options: AgentOptions) -> AbstractContextManager[AgentHost]:
    return _load_provider().open_host(options)


@contextmanager
def reporting(host: AddOnHost, add_on: str, about: str = "") -> Iterator[None]:
    """Let no failure out of the block.  An add-on raises ``UserFacingError`` to say how it is mended."""
    try:
        yield
    except Exception as error:
        what = f"{add_on} for {about}" if about else add_on
        if isinstance(error, UserFacingError):
            reason, next_step, command = f"{what}: {error.reason}", error.next_step, error.command
        elif isinstance(error, ModuleNotFoundError):
            reason, next_step, command = f"{what} lacks {error.name}", "Install Quorumseal again.", ""
        else:
            reason, next_step, command = f"{what} has failed", "The running log says more.", ""
        if host.report(add_on, about, UserFacingError(ADD_ON_FAILED, reason, next_step, command=command)):
            is_foreseen = isinstance(error, UserFacingError)
            advice = f"{next_step} {command}".rstrip()
            logging.getLogger(add_on).error("%s. %s", reason, advice, exc_info=not is_foreseen)
    else:
        host.report(add_on, about, None)


def start_services(modules: Iterable[str], host: AddOnHost, stop: threading.Event) -> list[threading.Thread]:
    """Call ``serve(host, stop)`` of each module in a thread of its own."""

    def serve(module: str) -> None:
        name = module.removeprefix("quorumseal_addons.").partition(".")[0]
        with reporting(host, f"the add-on {name}"):
            try:
                service: Service[AddOnHost] = import_module(module)
                service.serve(host, stop)
            except UserFacingError as error:
                error.reason = f"it is off until a restart: {error.reason}"
                raise

    threads = [threading.Thread(target=serve, args=(each,), name=each, daemon=True) for each in modules]
    for thread in threads:
        thread.start()
    return threads
