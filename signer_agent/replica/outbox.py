# SPDX-License-Identifier: Apache-2.0
"""What this agent has signed, until it stands in its own ceremony in the replica, or cannot matter.

The coordinator's acknowledgement counts for nothing.  Its error ends any statement but a rejection: that
is sent for as long as its request is open, since silence about a no is what a hostile coordinator wants.

A coordinator could drop a rejection, let the request end, and then collect approvals for another request for
the same files. A lost rejection therefore applies to every such request (see ``_applies_to``), and the
journal keeps it until its signer decides on one of them. While none of them can be approved, the rejection is
*dormant*, and no command mentions it.
"""

from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.statements import MAX_OPEN_TIME, Decision, Rejection, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.document import canonical_json, read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.rules.admission import check_admissible
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.ceremony_state import CeremonyState, cases_of, load_case
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import attachments_of
from quorumseal.rules.state import LogState
from quorumseal.rules.state_machine import is_logged
from quorumseal.rules.statements import read_statement
from quorumseal.wire.transport import Transport
from signer_agent.replica.attachments import find_attachments, keep_attachments
from signer_agent.replica.errors import damaged, is_passing
from signer_agent.replica.replica import Replica

_MAX_ALARM_TIME: Final = timedelta(days=7)
"""For so long, every command says that something was approved without a rejection of this agent."""


class OutboxItem(Frozen):
    """A statement of the journal."""

    envelope: Envelope
    statement: Statement
    is_dormant: bool = False


class Outbox:
    """It tells its owner by ``warn`` what did not go as they were told."""

    def __init__(self, replica: Replica, warn: Callable[[str], None]) -> None:
        self._replica, self._file, self._warn = replica, replica.file, warn

    def keep(self, envelope: Envelope, attachments: Sequence[Attachment]) -> OutboxItem:
        kept = OutboxItem(envelope=envelope, statement=read_statement(envelope.payload))
        row = kept.statement.digest, canonical_json(envelope.to_json())
        with self._file.writing():
            keep_attachments(self._file, attachments)
            self._file.run("INSERT OR IGNORE INTO journal (digest, envelope) VALUES (?, ?)", *row)
        return kept

    def unarrived(self, *, with_dormant: bool = False) -> list[OutboxItem]:
        """Return what is not in the log, the oldest first, and forget the rest."""
        found = []
        query = "SELECT envelope, is_dormant FROM journal WHERE ? OR NOT is_dormant ORDER BY rowid"
        for data, is_dormant in self._file.run(query, with_dormant):
            try:
                envelope = Envelope.read(FieldReader(read_json(data, max_bytes=MAX_DOCUMENT_BYTES)))
                statement = read_statement(envelope.payload)
            except QuorumsealError:
                raise damaged(self._file.home) from None
            kept = OutboxItem(envelope=envelope, statement=statement, is_dormant=bool(is_dormant))
            if is_logged(envelope, self._replica):
                self._forget(kept)
            else:
                found.append(kept)
        return found

    def lost_rejections(self, request: Request) -> list[OutboxItem]:
        """Return this agent's rejections that apply to a request, but that the log does not have."""
        return [
            kept
            for kept in self.unarrived(with_dormant=True)
            if (rejected := _find_rejected(kept.statement, self._replica))
            and _applies_to(request, rejected.request, kept.statement.signer)
        ]

    def withdraw_rejections(self, request: Request) -> None:
        """Forget lost rejections of other requests whose files the signer has now knowingly approved."""
        for kept in self.lost_rejections(request):
            ceremony_state = _find_rejected(kept.statement, self._replica)
            if (
                ceremony_state
                and ceremony_state.request.digest != request.digest
                and _has_all_files(request, ceremony_state.request)
            ):
                self._forget(kept)

    def send(self, kept: OutboxItem, transport: Transport) -> None:
        attachments = find_attachments(self._file, attachments_of(kept.statement))
        try:
            transport.submit(kept.envelope, list(attachments.values()))
        except QuorumsealError as error:
            if not is_passing(error) and not isinstance(kept.statement, Rejection):
                self._forget(kept)
            raise

    def send_again(self, state: LogState, transport: Transport, *, at: datetime) -> bool:
        """Send what can still matter, and drop the rest; return whether the log may have grown."""
        has_sent, on_their_way = False, set[str]()
        # One statement that the coordinator cannot take holds back all later ones, so each no goes first.
        unarrived = self.unarrived(with_dormant=True)
        for kept in sorted(unarrived, key=lambda item: not _rejects_open(item.statement, state)):
            statement = kept.statement
            follows_its_request = isinstance(statement, Decision) and statement.request in on_their_way
            if not follows_its_request and not self._can_matter(kept, state, at):
                self._drop(kept, at)
                continue
            on_their_way.add(statement.digest)
            try:
                self.send(kept, transport)
                has_sent = True
            except QuorumsealError as error:
                if is_passing(error):
                    break
                self._warn(f"The coordinator refused your {self.describe(kept)} [{error.code}].")
        return has_sent

    def warn_of_unarrived(self, state: LogState) -> None:
        for kept in self.unarrived():
            if not isinstance(kept.statement, Rejection):
                self._warn(f"Your {self.describe(kept)} is not in the log yet. It will be sent again.")
            elif kept.statement.request in state.open_ceremonies:
                self._warn(f"Your {self.describe(kept)} is NOT in the log. Tell your colleagues yourself.")

    def describe(self, kept: OutboxItem) -> str:
        return describe_statement(kept.statement, self._replica)

    def _can_matter(self, kept: OutboxItem, state: LogState, at: datetime) -> bool:
        statement, signed = kept.statement, state.policy.signers_of(kept.envelope)
        # A no ends by no clock, and by no rule that the coordinator can bring about.
        if isinstance(statement, Rejection):
            return statement.request in state.open_ceremonies
        if not signed or at - statement.signed_at > MAX_OPEN_TIME:
            return False
        try:
            check_admissible(
                statement, signed[0].key, state, self._replica, at=max(at, state.witness_state.at)
            )
        except QuorumsealError:
            return False
        return True

    def _drop(self, kept: OutboxItem, at: datetime) -> None:
        if rejected := _find_rejected(kept.statement, self._replica):
            self._follow_lost_rejection(kept, rejected, at)
        else:
            self._warn(f"Your {self.describe(kept)} never reached the log, and can no longer count.")
            self._forget(kept)

    def _follow_lost_rejection(self, kept: OutboxItem, rejected: CeremonyState, at: datetime) -> None:
        """Tell the signer what has become of the files since the request ended without the rejection."""
        request, signer = rejected.request, kept.statement.signer
        lost = f"Your {self.describe(kept)} never reached the log"
        of_version = cases_of(self._replica, request.product, request.version)
        cases = [
            ceremony_state
            for ceremony_state in of_version
            if _applies_to(ceremony_state.request, request, signer)
            and (
                ceremony_state.ending is None
                or ceremony_state.chain[-1].position >= rejected.chain[0].position
            )
        ]
        unaware = [
            ceremony_state
            for ceremony_state in cases
            if not _has_reconsidered(kept.statement, ceremony_state)
        ]
        # A cancellation warns nobody, so it cannot take the place of an objection.
        has_objection = signer in cases[-1].objectors or (
            signer in request.requesters and _has_reconsidered(kept.statement, cases[-1])
        )
        commits = [
            ceremony_state.chain[-1].entry.at for ceremony_state in unaware if ceremony_state.is_committed
        ]
        is_dormant = False
        if commits:
            self._warn(f"{lost}, and it was APPROVED. Tell your colleagues.")
            if at - max(commits) >= _MAX_ALARM_TIME:
                self._forget(kept)
        elif has_objection and _has_all_files(cases[-1].request, request):
            self._forget(kept)  # The log now warns every later approver.
        elif any(ceremony_state.ending is None for ceremony_state in unaware):
            self._warn(f"{lost}, and the same files were requested again. Reject the open request too.")
        elif cases[-1] is of_version[-1] and cases[-1].is_interrupted and at < cases[-1].request.expires:
            self._warn(f"{lost}. If the request is resumed, reject it again.")
        else:
            is_dormant = True
            if not kept.is_dormant:
                self._warn(f"{lost}, and can no longer count.")
        if is_dormant != kept.is_dormant:
            self._file.run(
                "UPDATE journal SET is_dormant = ? WHERE digest = ?", is_dormant, kept.statement.digest
            )

    def _forget(self, kept: OutboxItem) -> None:
        self._file.run("DELETE FROM journal WHERE digest = ?", kept.statement.digest)


def describe_statement(statement: Statement, history: LogHistory) -> str:
    """Return ``approval of widget 1.0``.  Names have a strict spelling, so it is safe to show."""
    kind = type(statement).__name__.lower()
    if isinstance(statement, Request):
        return f"{kind} for {statement.product} {statement.version}"
    ceremony_state = _find_case(statement, history) if isinstance(statement, Decision) else None
    return (
        f"{kind} of {ceremony_state.request.product} {ceremony_state.request.version}"
        if ceremony_state
        else kind
    )


def _rejects_open(statement: Statement, state: LogState) -> bool:
    return isinstance(statement, Rejection) and statement.request in state.open_ceremonies


def _applies_to(request: Request, rejected: Request, signer: str) -> bool:
    """Return whether a signer's rejection of one request also objects to another request.

    One shared file is enough, because an attacker could otherwise add a harmless file. A requester who
    cancels objects to nothing, so a cancellation applies only where the coordinator resumes the requester's
    CI job. Such a resumption keeps the expiry.
    """
    if request.digest == rejected.digest:
        return True
    if (request.product, request.version) != (rejected.product, rejected.version):
        return False
    if signer in rejected.requesters and (request.signer == signer or request.expires != rejected.expires):
        return False
    if not rejected.action.releases:
        return request.action is rejected.action
    hashes = {artifact.digest.sha256 for artifact in rejected.artifacts}
    return request.action.releases and any(artifact.digest.sha256 in hashes for artifact in request.artifacts)


def _has_all_files(request: Request, rejected: Request) -> bool:
    hashes = {artifact.digest.sha256 for artifact in request.artifacts}
    return all(artifact.digest.sha256 in hashes for artifact in rejected.artifacts)


def _has_reconsidered(rejection: Statement, ceremony_state: CeremonyState) -> bool:
    """Return whether the signer of a lost rejection has rejected a request, or has approved it since."""
    return any(
        isinstance(decision, Rejection) or decision.signed_at > rejection.signed_at
        for decision in (signed.decision for signed in ceremony_state.ceremony.decisions)
        if decision.signer == rejection.signer
    )


def _find_rejected(statement: Statement, history: LogHistory) -> CeremonyState | None:
    return _find_case(statement, history) if isinstance(statement, Rejection) else None


def _find_case(decision: Decision, history: LogHistory) -> CeremonyState | None:
    try:
        return load_case(history, decision.request)
    except QuorumsealError:
        return None
