# SPDX-License-Identifier: Apache-2.0
"""Replaces the network connection with transfer files, for an agent on an air-gapped computer."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NoReturn

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transfer_files import (
    CosignedCheckpoint,
    Item,
    SignedItem,
    SplitViewProof,
    read_transfer_file,
    write_transfer_file,
)
from quorumseal.rpc.transport import ArtifactChunk, LogPage, PendingPolicyChanges, PublishedRelease
from quorumseal.rules.proposal_document import Proposal
from quorumseal.statements.attachments import Attachment
from quorumseal.system.files import is_present
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.replica.attachments import select_attachments


class OfflineTransport:
    """A ``Transport`` that reads from the ``--from`` file and appends to the ``--out`` file.

    The contents of a transfer file are untrusted. The agent verifies them in the same way as responses from
    the coordinator. See ``Transport`` for a description of the methods.
    """

    def __init__(self, source: str | None, out: str | None) -> None:
        self.source = source
        self.out = out
        self._pages: Iterator[LogPage] = iter(())
        self._expected: tuple[str, int] | None = None
        """The origin and start index of the next sequential read, which needs no rescan of the file."""

    def read_log(
        self,
        origin: str | None,
        start: int,
        *,
        wait_seconds: float = 0,
        seen: Checkpoint | None = None,  # noqa: ARG002
    ) -> LogPage:
        if wait_seconds:
            raise _needs_network("Waiting")

        if (origin, start) != self._expected:
            self._pages = self._read_pages_after(origin, start)
        page = next(self._pages, LogPage(origin="", start=0, entries=(), is_last=True))
        self._expected = None if page.is_last else (page.origin, page.end)
        return page

    def _read_pages_after(self, origin: str | None, start: int) -> Iterator[LogPage]:
        pages = (item for item in self._read() if isinstance(item, LogPage))
        if not origin:
            yield from pages
            return

        # Skip the entries that the reader has, but hash them, so that the first page can state its frontier.
        tree = Frontier()
        for page in pages:
            if page.origin != origin:
                if page.is_last:  # The file does not contain the requested log.
                    yield replace(page, start=page.end, entries=())
                continue

            known_count = max(start - tree.size, 0)
            tree, _ = tree.extend(map(leaf_hash, page.entries[:known_count]))
            new_entries = page.entries[known_count:]
            if new_entries or page.checkpoint:
                yield replace(page, start=tree.size, entries=new_entries, frontier=tree.nodes)
                break

        yield from pages

    def read_split_view_proofs(self) -> Iterator[SplitViewProof]:
        """Yield the unverified proofs that the exporting agent has saved."""
        return (item for item in self._read() if isinstance(item, SplitViewProof))

    def get_attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        attachments = (item for item in self._read() if isinstance(item, Attachment))
        return select_attachments(attachments, digests)

    def get_pending(self) -> PendingPolicyChanges:
        proposals = []
        enrollments = []
        for item in self._read():
            if isinstance(item, Proposal):
                proposals.append(item)
            elif isinstance(item, SignedItem) and item.is_enrollment:
                enrollments.append(item.envelope)
        return PendingPolicyChanges(proposals=tuple(proposals), enrollments=tuple(enrollments), invited=())

    def get_published(self, request: str | None) -> PublishedRelease:
        raise _needs_network("Downloading the status file" if request is None else "Downloading a bundle")

    def put_artifact(self, request: str, sha256: bytes, offset: int, chunk: ArtifactChunk) -> int:  # noqa: ARG002
        raise _needs_network("Uploading a file")

    def get_artifact(self, sha256: bytes, offset: int) -> ArtifactChunk:  # noqa: ARG002
        raise _needs_network("Downloading a file")

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        self._add(*attachments, SignedItem(envelope=envelope))

    def cosign(self, note: bytes) -> None:
        self._add(CosignedCheckpoint(note=note))

    def put_proposal(self, proposal: Proposal) -> None:
        self._add(proposal)

    def create_invitation(self, name: str, secret: bytes, page: str | None = None, email: str = "") -> None:  # noqa: ARG002
        raise _needs_network("Creating an invitation")

    def get_notification_status(self) -> NoReturn:
        raise _needs_network("This command")

    def enroll(self, enrollment: Envelope) -> None:
        self._add(SignedItem(envelope=enrollment, is_enrollment=True))

    def poll_signing_task(self, request: object) -> NoReturn:  # noqa: ARG002
        raise _needs_network("Holding a key share")

    def get_release_key_status(self, release: str = "") -> NoReturn:  # noqa: ARG002
        raise _needs_network("This command")

    def close(self) -> None:
        self._pages = iter(())
        self._expected = None

    def read_output_file(self) -> tuple[str, list[Item]]:
        """Return the path of the ``--out`` file and the items that the file already contains.

        Raises:
            UserFacingError: ``--out`` is missing, or it names a log export, which must not be overwritten.
        """
        if self.out is None:
            reason = "Nothing was signed, because --from requires an output file for the signature"
            raise UserFacingError("usage.arguments", reason, "Add --out signed.transfer to the command.")
        if not is_present(self.out):
            return self.out, []

        items: list[Item] = []
        for item in read_transfer_file(self.out):
            if isinstance(item, LogPage):
                reason = f"Cannot write to {shell_quote(self.out)} because it is a log export"
                raise UserFacingError("usage.arguments", reason, "Specify a different file with --out.")
            items.append(item)
        return self.out, items

    def _read(self) -> Iterator[Item]:
        return iter(()) if self.source is None else read_transfer_file(self.source)

    def _add(self, *items: Item) -> None:
        path, existing = self.read_output_file()
        if items[-1] not in existing:
            write_transfer_file(path, [*existing, *items])


def _needs_network(operation: str) -> UserFacingError:
    reason = f"{operation} requires a connection to the coordinator"
    return UserFacingError("usage.arguments", reason, "Use a connected computer, without --from or --out.")
