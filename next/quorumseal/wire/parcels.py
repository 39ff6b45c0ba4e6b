# SPDX-License-Identifier: Apache-2.0
"""A parcel is a file that somebody carries: to an air-gapped signer and back, to an auditor, to a restore.

It has one item on each line, so a log of any length is read in little memory.  It imports no gRPC.
"""

from collections.abc import Iterable, Iterator
from typing import TypeAlias

from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.proposals import Proposal
from quorumseal.value import Value
from quorumseal.wire.link import LogPage


class SignedItem(Value):
    """A statement, or an enrolment."""

    envelope: Envelope
    is_enrolment: bool = False


class Cosigned(Value):
    """A checkpoint with a witness's line."""

    note: bytes


class ForkProof(Value):
    """Two checkpoints that the log's key signed, and what shows that no log has both."""

    smaller: bytes
    larger: bytes
    frontier: tuple[bytes, ...]
    """Of the larger tree, at the size of the smaller."""
    leaves: tuple[bytes, ...]
    """The hashes of its entries from there on."""


Item: TypeAlias = LogPage | Attachment | Proposal | SignedItem | Cosigned | ForkProof


def write_parcel(path: str, items: Iterable[Item]) -> None:
    raise NotImplementedError


def read_parcel(path: str) -> Iterator[Item]:
    """Yield the items, unverified; refuse a file that is cut short."""
    raise NotImplementedError
