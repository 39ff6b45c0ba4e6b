# SPDX-License-Identifier: Apache-2.0
"""The link of an air-gapped agent: it reads the transfer file of ``--from``, and adds to that of ``--out``."""

import os
from collections.abc import Collection, Iterator, Mapping, Sequence

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.proposals import Proposal
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import (
    CosignedCheckpoint,
    Item,
    SignedItem,
    read_transfer_file,
    write_transfer_file,
)
from quorumseal.wire.transport import LogPage, PendingPolicyChanges, PublishedRelease


class OfflineTransport:
    """A transfer file is believed no more than a coordinator."""

    def __init__(self, source: str | None, out: str | None) -> None:
        self.source, self.out = source, out
        self._pages: Iterator[LogPage] = iter(())
        self._expected: tuple[str, int] | None = None
        """What a reader asks for who goes on after the last page."""

    def read_log(self, origin: str | None, start: int, *, wait_seconds: float = 0) -> LogPage:
        if wait_seconds:
            raise _needs_network("Waiting")
        if (origin, start) != self._expected:
            self._pages = self._read_pages_after(origin, start)
        page = next(self._pages, LogPage(origin="", start=0, entries=(), is_last=True))
        self._expected = None if page.is_last else (page.origin, page.start + len(page.entries))
        return page

    def _read_pages_after(self, origin: str | None, start: int) -> Iterator[LogPage]:
        pages, tree = (item for item in self._read() if isinstance(item, LogPage)), Frontier()
        for page in pages if origin is not None else ():
            if page.origin != origin:
                if page.is_last:  # it does not have that log
                    yield replace(page, start=page.start + len(page.entries), entries=())
                continue
            known = page.entries[: max(start - tree.size, 0)]
            tree, _ = tree.extend(map(leaf_hash, known))
            if len(known) < len(page.entries) or page.checkpoint:
                yield replace(page, start=tree.size, entries=page.entries[len(known) :], frontier=tree.nodes)
                break
        yield from pages

    def get_attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        attachments = (item for item in self._read() if isinstance(item, Attachment))
        return {digest: attachment for attachment in attachments if (digest := attachment.digest) in digests}

    def get_pending(self) -> PendingPolicyChanges:
        items = [item for item in self._read() if isinstance(item, Proposal | SignedItem)]
        return PendingPolicyChanges(
            proposals=tuple(each for each in items if isinstance(each, Proposal)),
            enrollments=tuple(
                each.envelope for each in items if isinstance(each, SignedItem) and each.is_enrollment
            ),
            invited=(),
        )

    def get_published(self, request: str | None) -> PublishedRelease:
        raise _needs_network("Fetching the status file" if request is None else "Fetching a bundle")

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        self._add(*attachments, SignedItem(envelope=envelope))

    def cosign(self, note: bytes) -> None:
        self._add(CosignedCheckpoint(note=note))

    def put_proposal(self, proposal: Proposal) -> None:
        self._add(proposal)

    def enroll(self, enrollment: Envelope) -> None:
        self._add(SignedItem(envelope=enrollment, is_enrollment=True))

    def call_add_on(self, add_on: str, message: bytes, *, wait_seconds: float = 0) -> bytes:  # noqa: ARG002
        raise _needs_network("This command")

    def close(self) -> None:
        self._pages, self._expected = iter(()), None

    def read_out(self) -> tuple[str, list[Item]]:
        """Return the file of ``--out`` and what it has; refuse one that must not be replaced."""
        if self.out is None:
            reason = "Nothing was signed: with --from, nothing reaches the coordinator"
            raise UserFacingError("usage.arguments", reason, "Run it again with --out signed.transfer")
        items: list[Item] = []
        for item in read_transfer_file(self.out) if os.path.lexists(self.out) else ():
            if isinstance(item, LogPage):
                reason = f"{shell_quote(self.out)} is a copy of the log"
                raise UserFacingError("usage.arguments", reason, "Name another file with --out.")
            items.append(item)
        return self.out, items

    def _read(self) -> Iterator[Item]:
        return iter(()) if self.source is None else read_transfer_file(self.source)

    def _add(self, *items: Item) -> None:
        path, had = self.read_out()
        if items[-1] not in had:
            write_transfer_file(path, [*had, *items])


def _needs_network(doing: str) -> UserFacingError:
    return UserFacingError(
        "usage.arguments", f"{doing} needs the coordinator", "Run it on a connected machine."
    )
