# SPDX-License-Identifier: Apache-2.0
"""An agent at work: its home, its replica, and its link to the coordinator.  Every command has one."""

from argparse import ArgumentParser, Namespace
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager

from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.record.record import Record
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.history import History
from quorumseal.rules.state import LogState
from quorumseal.wire.link import Link
from quorumseal.wire.parcels import Item
from signer_agent.home.home import AgentSettings, Home


class Agent:
    """What a command knows is what the replica has verified."""

    home: Home
    settings: AgentSettings
    link: Link
    history: History
    """The replica."""
    is_air_gapped: bool
    """What it sends goes into the file of ``--out``, and does not arrive while it runs."""

    @property
    def state(self) -> LogState:
        """As of the last ``sync``, of this process or another."""
        raise NotImplementedError

    def sync(self, *, wait_seconds: float = 0) -> LogState:
        """Read what is new, send again what has not arrived, and cosign if that helps."""
        raise NotImplementedError

    def read_unconfirmed(self) -> LogState | None:
        """Read the log without a pinned root, and cosign nothing: for ``join``.  None before the founding."""
        raise NotImplementedError

    def send(self, envelope: Envelope, attachments: Sequence[Attachment]) -> LogState:
        """Keep a statement, send it, and return a state in which it stands; refuse otherwise."""
        raise NotImplementedError

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        """Return those that the replica has, or can get."""
        raise NotImplementedError

    def record(self, product: str, version: str) -> Record:
        raise NotImplementedError

    def listed_key(self) -> Key:
        """Return the signing key that the policy lists for this signer, without opening it."""
        raise NotImplementedError

    def open_signing_key(self) -> PrivateKey:
        """Open that key, once for each process; before the policy lists one, the key of the settings."""
        raise NotImplementedError

    def open_agent_key(self) -> PrivateKey:
        raise NotImplementedError

    def copy(self) -> Iterator[Item]:
        """Yield the replica as a parcel's items: all logs, the attachments, and proofs of forks."""
        raise NotImplementedError


def add_agent_options(parser: ArgumentParser) -> None:
    """Add ``--home``, and for air-gapped signers ``--from FILE`` and ``--out FILE``."""
    raise NotImplementedError


def open_agent(arguments: Namespace) -> AbstractContextManager[Agent]:
    """Open the agent that these options name.  Nothing is read from the coordinator yet."""
    raise NotImplementedError
