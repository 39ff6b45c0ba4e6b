# SPDX-License-Identifier: Apache-2.0
"""What an agent asks of its coordinator.  Every answer is unverified."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Annotated, Final, Protocol, TypeAlias

from quorumseal.frozen import Frozen
from quorumseal.proofs.log.merkle import HASH_SIZE
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import Base64, decode_base64, encode_base64
from quorumseal.proofs.strict_json.objects import JsonObject, text_format
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.proposals import Proposal

_FULL_PAGE_BYTES: Final = 1 << 20


def split_hashes(data: bytes) -> tuple[bytes, ...]:
    return tuple(data[start : start + HASH_SIZE] for start in range(0, len(data), HASH_SIZE))


_JOINED: Final = text_format(
    lambda text: split_hashes(decode_base64(text)), lambda hashes: encode_base64(b"".join(hashes))
)
Hashes: TypeAlias = Annotated[tuple[bytes, ...], _JOINED]


class LogPage(JsonObject, kw_only=True):
    """Some entries of one log."""

    origin: str
    start: int
    """The index of the first entry, in that log."""
    entries: tuple[Base64, ...]
    frontier: Hashes = ()
    """Of the tree before ``start``: with it, a checkpoint that does not fit proves a fork."""
    checkpoint: Base64 = b""
    """Signed; only the last page of a log has one."""
    is_last: bool
    """No page follows, of this log or of a next one."""


def cut_pages(
    origin: str, entries: Iterable[bytes], checkpoint: bytes, *, is_last: bool
) -> Iterator[LogPage]:
    """Yield a whole log, in pages that depend on its entries alone."""
    start, page, size = 0, list[bytes](), 0
    for data in entries:
        if size > _FULL_PAGE_BYTES:
            yield LogPage(origin=origin, start=start, entries=tuple(page), is_last=False)
            start, page, size = start + len(page), [], 0
        page.append(data)
        size += len(data)
    yield LogPage(origin=origin, start=start, entries=tuple(page), checkpoint=checkpoint, is_last=is_last)


class PendingPolicyChanges(Frozen):
    """What is not yet policy."""

    proposals: tuple[Proposal, ...]
    enrollments: tuple[Envelope, ...]
    """Those whose keys no policy has listed."""
    invited: tuple[str, ...]
    """Who has not yet enrolled."""


class PendingDelivery(Frozen):
    """What an add-on still owes for a release."""

    add_on: str
    trouble: str
    """Empty while it is on its way."""


class PublishedRelease(Frozen):
    """What consumers need of one release."""

    bundle_name: str
    bundle: bytes
    status: bytes
    places: tuple[str, ...]
    """Where the coordinator has put them."""
    beside: tuple[tuple[str, bytes], ...] = ()
    """What add-ons have made for stock tools, by ``ADD_ON/NAME``; only of a release that stands."""
    undelivered: tuple[PendingDelivery, ...] = ()


class Transport(Protocol):
    """A connection to the coordinator, or files that are carried to it and from it."""

    def read_log(self, origin: str | None, start: int, *, wait_seconds: float = 0) -> LogPage:
        """Return the page after what the caller has: of the first log for None, of the next after the end.

        Before the founding it has no origin and no entries.  It may wait for something new.
        """

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        """Send a request, decision or declaration, with the attachments that it names."""

    def cosign(self, note: bytes) -> None: ...

    def get_attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        """Return those that are there."""

    def get_published(self, request: str | None) -> PublishedRelease:
        """Return the bundle of a witnessed ceremony with the status file; for None, the status file alone."""

    def get_pending(self) -> PendingPolicyChanges: ...

    def put_proposal(self, proposal: Proposal) -> None: ...

    def enroll(self, enrollment: Envelope) -> None: ...

    def call_add_on(self, add_on: str, message: bytes, *, wait_seconds: float = 0) -> bytes:
        """Return the answer of an add-on's service; nothing if it has none in time."""

    def close(self) -> None: ...
