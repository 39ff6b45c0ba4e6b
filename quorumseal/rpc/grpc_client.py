# SPDX-License-Identifier: Apache-2.0
"""The gRPC client with which an agent calls the coordinator.

The coordinator is untrusted, so the client limits the duration and size of every response and checks its
structure. The client does not verify signatures or log entries. The agent's replica of the log does that.
"""

import random
import socket
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import cached_property
from typing import Final

from google.protobuf.message import DecodeError, Message

from quorumseal.errors import FormatError, QuorumsealError, require
from quorumseal.kernel.signers import MAX_SIGNERS
from quorumseal.proofs.log.merkle import HASH_SIZE
from quorumseal.proofs.log.signed_note import MAX_NOTE_BYTES, Checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER, canonical_json
from quorumseal.proofs.strict_json.values import check_artifact_name, check_log_origin, check_name
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.rpc.artifact_transfer import upload_release
from quorumseal.rpc.invitations import SERVER_NAME, Invitation, certificate_fingerprint, read_addresses
from quorumseal.rpc.json_messages import read_object
from quorumseal.rpc.protobuf_conversion import (
    MAX_DIGESTS_PER_CALL,
    MAX_WAIT_SECONDS,
    at_most,
    read_envelope,
    write_duration,
    write_envelope,
)
from quorumseal.rpc.recipients import NotificationStatus
from quorumseal.rpc.rpc_failover import RETRY_SECONDS, ChannelPool
from quorumseal.rpc.transport import (
    COMMAND_SECONDS,
    MAX_WAITING_SIGNATURES,
    MIN_BYTES_PER_SECOND,
    ArtifactChunk,
    CoordinatorTimeBudget,
    LogPage,
    PendingPolicyChanges,
    PublishedRelease,
    ReleaseKeyStatus,
)
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.rules.proposal_document import Proposal
from quorumseal.statements.attachments import MAX_FETCHED_BYTES, Attachment
from quorumseal.statements.policy_settings import MAX_HOLDERS, check_release_name

CALL_SECONDS: Final = 10.0
TRANSFER_SECONDS: Final = 45.0
"""The total time allowed for one ``get_attachments`` call, which may download large attachments."""
PUT_ARTIFACT_SECONDS: Final = 120.0
"""The coordinator may have to hash the largest possible file before it responds."""
MAX_PAGE_ENTRIES: Final = 10_000
MAX_FRONTIER_HASHES: Final = 64
MAX_PROPOSALS: Final = 256
MAX_PLACES: Final = 16
MAX_RECEIPTS: Final = 1000


class GrpcTransport:
    """A thread-safe implementation of ``Transport`` over gRPC. See ``Transport`` for its methods."""

    def __init__(self, channels: ChannelPool) -> None:
        self._channels = channels

    def read_log(
        self, origin: str | None, start: int, *, wait_seconds: float = 0, seen: Checkpoint | None = None
    ) -> LogPage:
        wait_seconds = max(0, min(wait_seconds, MAX_WAIT_SECONDS))
        max_wait = write_duration(wait_seconds)
        request = wire.ReadLogRequest(origin=origin or "", start_index=start, max_wait=max_wait, seen_size=0)
        if seen is not None:
            request.seen_origin = seen.origin
            request.seen_size = seen.size
        page = self._call(request, wire.ReadLogResponse, CALL_SECONDS + wait_seconds)

        with _parsing_response():
            frontier = at_most(MAX_FRONTIER_HASHES, page.frontier)
            require(all(len(node_hash) == HASH_SIZE for node_hash in frontier), "coordinator.response")
            require(page.start_index <= MAX_INTEGER, "coordinator.response")
            require(len(page.checkpoint) <= MAX_NOTE_BYTES, "coordinator.response")
            return LogPage(
                origin=check_log_origin(page.origin) if page.origin else "",
                start=page.start_index,
                entries=at_most(MAX_PAGE_ENTRIES, page.entries),
                frontier=frontier,
                checkpoint=page.checkpoint,
                is_last=page.is_last_page,
                history_bytes=page.history_bytes or None,
            )

    def submit(self, envelope: Envelope, attachments: Sequence[Attachment]) -> None:
        attached = [attachment.data for attachment in attachments]
        request = wire.SubmitStatementRequest(statement=write_envelope(envelope), attachments=attached)
        self._call(request, wire.SubmitStatementResponse)

    def cosign(self, note: bytes) -> None:
        self._call(wire.SubmitCosignatureRequest(checkpoint=note), wire.SubmitCosignatureResponse)

    def get_attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        attachments: dict[str, Attachment] = {}
        remaining = sorted(set(digests))
        allow_large = False
        ends_at = time.monotonic() + TRANSFER_SECONDS

        while remaining and sum(len(received.data) for received in attachments.values()) < MAX_FETCHED_BYTES:
            batch = remaining[:MAX_DIGESTS_PER_CALL]
            remaining = remaining[MAX_DIGESTS_PER_CALL:]
            call_seconds = TRANSFER_SECONDS if allow_large else CALL_SECONDS
            seconds = min(call_seconds, ends_at - time.monotonic())
            if seconds <= 0:
                raise self._channels.unreachable("slow")

            request = wire.BatchGetAttachmentsRequest(digests=batch, allow_large=allow_large)
            answer = self._call(request, wire.BatchGetAttachmentsResponse, seconds)
            with _parsing_response():
                sent = [Attachment(data=data) for data in at_most(len(batch), answer.attachments)]
                deferred = set(at_most(len(batch), answer.deferred_digests)).intersection(batch)
            for attachment in sent:
                digest = attachment.digest
                if digest in batch:
                    attachments[digest] = attachment

            # A coordinator that deferred the whole batch again would keep this loop from making progress.
            if allow_large:
                require(len(deferred) < len(batch), "coordinator.response")
            remaining = [*sorted(deferred), *remaining]
            allow_large = bool(deferred)
        return attachments

    def put_artifact(self, request: str, sha256: bytes, offset: int, chunk: ArtifactChunk) -> int:
        sent = wire.PutArtifactRequest(
            request_digest=request,
            digest=f"sha256:{sha256.hex()}",
            size=chunk.size,
            offset=offset,
            data=chunk.data,
        )
        answer = self._call(sent, wire.PutArtifactResponse, PUT_ARTIFACT_SECONDS, self._transfer_channels)
        return answer.received_size

    def get_artifact(self, sha256: bytes, offset: int) -> ArtifactChunk:
        request = wire.GetArtifactRequest(digest=f"sha256:{sha256.hex()}", offset=offset)
        answer = self._call(request, wire.GetArtifactResponse, TRANSFER_SECONDS, self._transfer_channels)
        return ArtifactChunk(size=answer.size, data=answer.data)

    @cached_property
    def _transfer_channels(self) -> ChannelPool:
        return self._channels.for_transfers()

    def get_published(self, request: str | None) -> PublishedRelease:
        answer = self._call(wire.GetBundleRequest(request_digest=request or ""), wire.GetBundleResponse)
        with _parsing_response():
            require("/" not in answer.bundle_name, "coordinator.response")
            return PublishedRelease(
                bundle_name=check_artifact_name(answer.bundle_name) if answer.bundle_name else "",
                bundle=answer.bundle,
                status=answer.status_file,
                places=at_most(MAX_PLACES, answer.published_locations),
                raw_signatures=answer.raw_signatures,
                signing_delay=answer.signing_delay if answer.HasField("signing_delay") else None,
            )

    def get_pending(self) -> PendingPolicyChanges:
        answer = self._call(wire.GetPendingChangesRequest(), wire.GetPendingChangesResponse)
        with _parsing_response():
            proposals = at_most(MAX_PROPOSALS, answer.proposals)
            return PendingPolicyChanges(
                proposals=tuple(read_object(proposal, Proposal) for proposal in proposals),
                enrollments=tuple(map(read_envelope, at_most(2 * MAX_SIGNERS, answer.enrollments))),
                invited=tuple(map(check_name, at_most(2 * MAX_SIGNERS, answer.invited_names))),
            )

    def put_proposal(self, proposal: Proposal) -> None:
        request = wire.SubmitProposalRequest(proposal=canonical_json(proposal.to_json()))
        self._call(request, wire.SubmitProposalResponse)

    def create_invitation(self, name: str, secret: bytes, page: str | None = None, email: str = "") -> None:
        request = wire.CreateInvitationRequest(
            name=name, secret=secret, approval_page=page or "", email=email
        )
        self._call(request, wire.CreateInvitationResponse)

    def get_notification_status(self) -> NotificationStatus:
        answer = self._call(wire.GetNotificationStatusRequest(), wire.GetNotificationStatusResponse)
        with _parsing_response():
            return NotificationStatus(
                reachable=frozenset(map(check_name, at_most(2 * MAX_SIGNERS, answer.reachable_names))),
                refused=frozenset(map(check_name, at_most(2 * MAX_SIGNERS, answer.refused_names))),
                is_channel_down=answer.is_channel_down,
            )

    def needs_signing_key(self) -> bool:
        """Ask whether the caller's invitation is for a signer. An auditor does not need a signing key."""
        return self._call(wire.GetInvitationRequest(), wire.GetInvitationResponse).needs_signing_key

    def enroll(self, enrollment: Envelope) -> None:
        self._call(wire.EnrollRequest(enrollment=write_envelope(enrollment)), wire.EnrollResponse)

    def poll_signing_task(self, request: wire.PollSigningTaskRequest) -> wire.SigningTask:
        return self._call(request, wire.PollSigningTaskResponse).task

    def get_release_key_status(self, release: str = "") -> ReleaseKeyStatus:
        request = wire.GetReleaseKeyStatusRequest(release=release)
        answer = self._call(request, wire.GetReleaseKeyStatusResponse)

        with _parsing_response():
            waiting: dict[str, list[AwaitedHolder]] = {}
            for holder in at_most(MAX_WAITING_SIGNATURES * MAX_HOLDERS, answer.awaited_holders):
                is_release = "@" in holder.subject
                subject = check_release_name(holder.subject) if is_release else check_name(holder.subject)
                awaited = AwaitedHolder(name=check_name(holder.name), reason=HolderReason.read(holder.reason))
                waiting.setdefault(subject, []).append(awaited)

            unsigned = at_most(MAX_WAITING_SIGNATURES, answer.unsigned_releases)
            return ReleaseKeyStatus(
                receipts=tuple(map(read_envelope, at_most(MAX_RECEIPTS, answer.policy_receipts))),
                certificates=answer.certificate_signatures,
                waiting=waiting,
                unsigned=tuple(map(check_release_name, unsigned)),
            )

    def close(self) -> None:
        self._channels.close()

    def _call[T: Message](
        self,
        request: Message,
        kind: type[T],
        seconds: float = CALL_SECONDS,
        channels: ChannelPool | None = None,
    ) -> T:
        channels = channels or self._channels
        method = type(request).__name__.removesuffix("Request")
        data = request.SerializeToString()

        sending_seconds = len(data) / MIN_BYTES_PER_SECOND
        channels.time_budget.add(sending_seconds)
        answer = channels.call(method, data, seconds=seconds + sending_seconds)
        with _parsing_response():
            return kind.FromString(answer)


def connect(
    address: str,
    certificate_pem: bytes | None,
    organization: str,
    agent_key: PrivateKey,
    *,
    patience: float = RETRY_SECONDS,
    allowance: CoordinatorTimeBudget | None = None,
) -> GrpcTransport:
    """Create a transport to the coordinator. No network connection is made until the first RPC.

    Args:
        address: One or more ``HOST:PORT`` addresses, separated by commas.
        certificate_pem: The coordinator's pinned certificate, or None to use the system's authorities.
        organization: The organization's name.
        agent_key: The key that authenticates the RPCs.
        patience: How many seconds to keep retrying after all addresses have failed once.
        allowance: The limit on the total time spent in RPCs. By default, there is no limit.
    """
    time_budget = allowance or CoordinatorTimeBudget()
    pool = ChannelPool(address, certificate_pem, organization, agent_key, patience, time_budget)
    return GrpcTransport(pool)


def fetch_needs_signing_key(invitation: Invitation, certificate_pem: bytes | None) -> bool:
    """Ask the coordinator whether an invitation is for a signer, as opposed to an auditor.

    Raises ``QuorumsealError`` if the invitation has been used or has expired.
    """
    budget = CoordinatorTimeBudget(COMMAND_SECONDS)
    transport = connect(
        invitation.address, certificate_pem, invitation.organization, invitation.key, allowance=budget
    )
    with closing(transport) as connection:
        return connection.needs_signing_key()


def start_for_job(
    address: str,
    fingerprint: bytes,
    header: str,
    request: wire.RequestReleaseForJobRequest,
    files: Mapping[bytes, str] | None = None,
) -> bool:
    """Request a release for a CI job, which authenticates with the OIDC token in ``header``.

    Then upload ``files``, which maps hashes to paths. The result is whether the coordinator issued a ticket
    for the upload. It issues none for a token that was already in the log.
    """
    certificate = fetch_certificate(address, fingerprint)
    channels = ChannelPool(address, certificate, "", header, RETRY_SECONDS, CoordinatorTimeBudget())
    with closing(GrpcTransport(channels)) as connection:
        answer = connection._call(request, wire.RequestReleaseForJobResponse, TRANSFER_SECONDS)  # noqa: SLF001
        require(answer.upload_token.isascii() and answer.upload_token.isprintable(), "coordinator.response")

        if answer.upload_token and files:
            uploader = GrpcTransport(channels.for_transfers(answer.upload_token))
            upload_release(uploader, answer.request_digest, files)
    return bool(answer.upload_token)


def fetch_certificate(address_list: str, fingerprint: bytes) -> bytes | None:
    """Download the coordinator's certificate, and return it as PEM if it matches the fingerprint.

    Each of the comma-separated addresses is tried in order. If the fingerprint is empty, the function returns
    None, which means that the coordinator's certificate must come from a public certificate authority.
    """
    if not fingerprint:
        return None

    addresses = read_addresses(address_list)
    seconds_per_address = min(CALL_SECONDS, COMMAND_SECONDS / len(addresses))
    cause = "closed"
    impostor = None
    for address in addresses:
        try:
            certificate = _find_certificate(address, seconds_per_address)
        except socket.gaierror:
            cause = "name"
            continue

        if certificate is None:
            continue
        if certificate_fingerprint(certificate) == fingerprint:
            return certificate
        impostor = address

    if impostor:
        raise QuorumsealError("coordinator.other_certificate", address=impostor)
    raise QuorumsealError("coordinator.unreachable", address=address_list, cause=cause)


def _find_certificate(address: str, seconds: float) -> bytes | None:
    """Return a server's certificate, or None if it does not answer. An unknown name raises ``gaierror``."""
    import ssl

    host, _, port = address.rpartition(":")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE  # The caller compares the certificate with the expected fingerprint.
    context.set_alpn_protocols(["h2"])

    ends_at = time.monotonic() + seconds
    while (seconds := ends_at - time.monotonic()) > 0:
        try:
            with (
                socket.create_connection((host.strip("[]"), int(port)), timeout=seconds) as plain,
                context.wrap_socket(plain, server_hostname=SERVER_NAME) as wrapped,
            ):
                der = wrapped.getpeercert(binary_form=True) or b""
                return ssl.DER_cert_to_PEM_cert(der).encode()
        except ssl.SSLEOFError, ConnectionResetError, BrokenPipeError:
            # During a flood, the coordinator drops connections that have not authenticated.
            time.sleep(random.uniform(0.1, 0.5))  # noqa: S311 - retry jitter is not security-sensitive
        except socket.gaierror:
            raise
        except OSError, ValueError:
            break
    return None


@contextmanager
def _parsing_response() -> Iterator[None]:
    """Report a malformed response as ``coordinator.response``, without quoting its untrusted content."""
    try:
        yield
    except DecodeError, FormatError:
        raise QuorumsealError("coordinator.response") from None
