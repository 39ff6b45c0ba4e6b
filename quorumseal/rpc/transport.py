# SPDX-License-Identifier: Apache-2.0
"""Defines the operations that an agent can request from the coordinator, and the types of their results.

All results are unverified. Callers must verify them before relying on them.

This module also limits the total time that one command spends waiting for the coordinator. With only a
timeout for each RPC, a malicious coordinator could stall a command with many slow responses.
"""

import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from math import inf
from typing import TYPE_CHECKING, Annotated, Final, Protocol

from quorumseal.frozen import Frozen, field
from quorumseal.proofs.log.merkle import HASH_SIZE
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import Base64, decode_base64, encode_base64
from quorumseal.proofs.strict_json.objects import JsonObject, text_format
from quorumseal.record.awaited_holders import AwaitedHolder
from quorumseal.rpc.recipients import NotificationStatus
from quorumseal.rules.proposal_document import Proposal
from quorumseal.statements.attachments import Attachment

if TYPE_CHECKING:
    from quorumseal.rpc.v1 import coordinator_pb2 as wire

_FULL_PAGE_BYTES: Final = 1 << 20
MAX_WAITING_SIGNATURES: Final = 100
MIN_BYTES_PER_SECOND: Final = 100_000
"""The speed of the slowest supported connection, by which time limits grow with the size of the data."""
COMMAND_SECONDS: Final = 40.0
STATEMENT_SECONDS: Final = 5.0
"""Extra time for submitting a signed statement, so it is sent even if earlier RPCs used up the budget."""


def split_hashes(data: bytes) -> tuple[bytes, ...]:
    """Split concatenated SHA-256 hashes into individual hashes."""
    return tuple(data[start : start + HASH_SIZE] for start in range(0, len(data), HASH_SIZE))


_JOINED: Final = text_format(
    lambda text: split_hashes(decode_base64(text)), lambda hashes: encode_base64(b"".join(hashes))
)
Hashes = Annotated[tuple[bytes, ...], _JOINED]


class LogPage(JsonObject, kw_only=True):
    """A range of consecutive entries from one transparency log."""

    origin: str
    start: int
    """The index of the page's first entry in the log that ``origin`` names."""
    entries: tuple[Base64, ...]
    frontier: Hashes = ()
    """The Merkle subtree hashes of the entries before ``start``, which are needed to prove a split view."""
    checkpoint: Base64 = b""
    """The log's signed checkpoint. It is empty except on the last page of each log."""
    is_last: bool
    """Whether this is the final page, with no more entries in this log or in a successor log."""
    history_bytes: int | None = None
    """The unverified size of the entries in all logs. The final page and transfer files omit it."""

    @property
    def end(self) -> int:
        """The index of the entry that follows the page."""
        return self.start + len(self.entries)


def split_into_pages(
    origin: str, entries: Iterable[bytes], checkpoint: bytes, *, is_last: bool
) -> Iterator[LogPage]:
    """Split a whole log into pages, with page boundaries that depend only on the entries."""
    start = 0
    page = list[bytes]()
    size = 0
    for data in entries:
        if size > _FULL_PAGE_BYTES:
            yield LogPage(origin=origin, start=start, entries=tuple(page), is_last=False)
            start += len(page)
            page = []
            size = 0
        page.append(data)
        size += len(data)

    yield LogPage(origin=origin, start=start, entries=tuple(page), checkpoint=checkpoint, is_last=is_last)


class PendingPolicyChanges(Frozen):
    """The proposals, enrollments, and invitations that have not yet become part of the policy."""

    proposals: tuple[Proposal, ...]
    enrollments: tuple[Envelope, ...]
    """The enrollments whose keys have not been listed in any policy."""
    invited: tuple[str, ...]
    """The names of the people who have been invited but have not enrolled yet."""


class PublishedRelease(Frozen):
    """One release's bundle, the status file, and the release key's signatures."""

    bundle_name: str
    bundle: bytes
    status: bytes
    places: tuple[str, ...]
    """The locations where the coordinator has published the files."""
    raw_signatures: bytes = b""
    """The unverified content of ``raw-signatures.json``. It is empty unless the release is valid."""
    signing_delay: str | None = None
    """Why the signatures are not ready. It is empty while they are being made, and None if none are due."""
    signature_files: Mapping[str, bytes] = field(default_factory=dict)
    """The files that the agent has rebuilt from verified signatures. A transport never sets them."""


class ReleaseKeyStatus(Frozen):
    """What the coordinator reports about the signing hosts and the threshold keys."""

    receipts: tuple[Envelope, ...]
    """The signing hosts' receipts for the active policy."""
    certificates: Mapping[str, bytes]
    """The signature of each threshold key's OpenPGP certificate, by the key's ID."""
    waiting: Mapping[str, Sequence[AwaitedHolder]]
    """The awaited holders of each signature, by ``PRODUCT@VERSION``, or by product for a certificate."""
    unsigned: tuple[str, ...] = ()
    """Each ``PRODUCT@VERSION`` that lacks its signature, unless it is older than its release key."""


class ArtifactChunk(Frozen):
    """A part of a release file, and the size of the complete file."""

    size: int
    data: bytes


class LogSource(Protocol):
    """Anything from which a replica can read unverified pages of the log."""

    def read_log(
        self, origin: str | None, start: int, *, wait_seconds: float = 0, seen: Checkpoint | None = None
    ) -> LogPage:
        """Return the page that follows the first ``start`` entries of the log named ``origin``.

        If ``origin`` is None, the page is from the organization's first log. If the caller has reached
        the end of a log that has a successor, the page is from the successor. Before the organization exists,
        the page has no origin and no entries. If nothing is new, the call may wait up to ``wait_seconds``.

        ``seen`` is the newest checkpoint that the agent knows, which may be far beyond ``start``. A restored
        coordinator publishes nothing while a witness has seen entries that the database lacks.
        """


class Transport(LogSource, Protocol):
    """An agent's means of communicating with the coordinator: a gRPC connection or transfer files."""

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        """Send a signed request, decision, or declaration, with the attachments that it refers to."""

    def cosign(self, note: bytes) -> None:
        """Send a checkpoint that this agent has cosigned as a witness."""

    def get_attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        """Return the available attachments by digest. The download stops at ``MAX_FETCHED_BYTES``."""

    def put_artifact(self, request: str, sha256: bytes, offset: int, chunk: ArtifactChunk) -> int:
        """Upload a chunk, and return how much of the file the coordinator has. See ``artifact_transfer``."""

    def get_artifact(self, sha256: bytes, offset: int) -> ArtifactChunk:
        """Download the chunk of a stored file that starts at ``offset``. See ``artifact_transfer``."""

    def get_published(self, request: str | None) -> PublishedRelease:
        """Return the status file, and the bundle for the approved and witnessed request with this digest.

        If ``request`` is None, only the status file is returned.
        """

    def get_pending(self) -> PendingPolicyChanges:
        """Return the proposals, enrollments, and invitations that are not yet part of the policy."""

    def put_proposal(self, proposal: Proposal) -> None:
        """Propose a policy change, or add signatures to an existing proposal."""

    def create_invitation(self, name: str, secret: bytes, page: str | None = None, email: str = "") -> None:
        """As a policy administrator, register the secret of an invitation for the signer ``name``.

        For a passkey, ``page`` is the origin of the approval page. Only a new signer can get an ``email``.
        """

    def get_notification_status(self) -> NotificationStatus:
        """Return the coordinator's report on whom it can notify."""

    def enroll(self, enrollment: Envelope) -> None:
        """Submit the public keys of a new signer, or the replacement keys of an existing signer."""

    def poll_signing_task(self, request: wire.PollSigningTaskRequest) -> wire.SigningTask:
        """Send a holder's reply, and wait briefly for its next task. If none comes, the ID is empty."""

    def get_release_key_status(self, release: str = "") -> ReleaseKeyStatus:
        """Return the release keys' status, optionally with only one release in ``waiting``."""

    def close(self) -> None: ...


class CoordinatorTimeBudget:
    """A countdown that runs only during RPCs, and not while the user reads a screen or files are hashed.

    Threads may share a budget only if it is unlimited, which is the default.
    """

    def __init__(self, seconds: float = inf) -> None:
        self._seconds = seconds
        self._since: float | None = None

    @property
    def seconds_left(self) -> float:
        since = self._since
        if since is None:
            return self._seconds
        return self._seconds - (time.monotonic() - since)

    def add(self, seconds: float) -> None:
        """Extend the budget, forgiving any overrun.

        Call this only for data that the client sends, so that the coordinator cannot extend its own budget.
        """
        overrun = max(-self.seconds_left, 0)
        self._seconds += seconds + overrun

    @contextmanager
    def running(self) -> Iterator[None]:
        """Charge the time spent in the block to the budget. Nested blocks are counted only once."""
        if self._since is not None:
            yield
            return

        began = time.monotonic()
        self._since = began
        try:
            yield
        finally:
            self._since = None
            self._seconds -= time.monotonic() - began
