# SPDX-License-Identifier: Apache-2.0
"""Defines the veto of a version (ADR 64).

1. A veto names a product and a version, and needs no open request.
2. A request that does not list every veto of its version, in the note ``vetoes``, is dead. It gets no
   approval, commit entry, new delivery, or threshold signature.
3. A request that lists a veto has a warning, whatever its files are, which each approver must accept.

The coordinator decides which requests are open. If a veto answered one request, a malicious coordinator could
deflect it with a decoy, or prevent it with an invented ending. It could also collect approvals on a branch
without the veto, and copy them behind the veto. Rule 2 prevents that: if their request omits the veto,
readers of the real log refuse its commit entry, and if it lists the veto, approvers on the branch refuse it.

A veto that precedes the approval outlives its key. One that follows the approval pauses the release only
until a policy revokes its key, or removes its signer.

A veto has two forms. The agent signs a ``Veto``. A phone can sign only decisions, so a rejection in a veto
role is a veto too, unless it has the note ``cancels``. It does not matter whether its signer is a requester,
because the coordinator can name anyone as the requester of a CI job. ``LoggedVeto`` hides the difference.

Both notes are read even if the other notes are unreadable, so that all versions accept the same logs.
"""

from collections.abc import Iterable
from datetime import datetime

from quorumseal.errors import require
from quorumseal.frozen import Frozen
from quorumseal.kernel.ceremony import Ceremony, SignedDecision
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.entries import EntryType, read_body
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Rejection, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.replay.policy_lookup import policy_with_digest
from quorumseal.replay.statement_checks import read_statement
from quorumseal.statements.notes import DecisionNotes, Veto, decision_notes


class LoggedVeto(Frozen):
    """A veto in the log, in either of its forms."""

    stored: StoredEntry
    digest: str
    signer: str
    product: str
    version: str
    action: Action
    reason: str | None
    """The digest of the attachment that contains the reason."""

    @property
    def at(self) -> datetime:
        return self.stored.entry.at


def read_veto(stored: StoredEntry, history: LogHistory) -> LoggedVeto:
    """Read an entry that is indexed as a veto. Its signature was verified when it was stored."""
    statement: Veto | Rejection
    subject: Veto | Request
    reason: str | None
    if stored.entry.type is EntryType.NOTE:
        statement = subject = read_payload(_payload_of(stored), Veto)
        reason = statement.reason
    else:
        statement = read_payload(_payload_of(stored), Rejection)
        request_entry = history.find(index_keys.statement(statement.request))[0]
        subject = read_payload(_payload_of(request_entry), Request)
        notes = decision_notes(statement)
        reason = notes.reason if isinstance(notes, DecisionNotes) else None

    return LoggedVeto(
        stored=stored,
        digest=statement.digest,
        signer=statement.signer,
        product=subject.product,
        version=subject.version,
        action=subject.action,
        reason=reason,
    )


def list_vetoes(history: LogHistory, product: str, version: str) -> list[LoggedVeto]:
    """Return the vetoes of a version, including those of only its emergencies, oldest first."""
    entries = _find_entries(history, Action.BREAK_GLASS, product, version)
    return [read_veto(stored, history) for stored in entries]


def vetoes_among(stops: Iterable[StoredEntry]) -> list[Veto]:
    """Return the ``Veto`` statements in some entries with the index key ``STOPS``."""
    notes = (stored for stored in stops if stored.entry.type is EntryType.NOTE)
    statements = (read_statement(_payload_of(stored)) for stored in notes)
    return [statement for statement in statements if isinstance(statement, Veto)]


def omitted_vetoes(request: Request, history: LogHistory) -> list[LoggedVeto]:
    """Return the vetoes that make a request dead. No later entry can revive such a request."""
    listed = (request.notes or {}).get("vetoes")
    if not isinstance(listed, list):
        listed = []

    entries = _find_entries(history, request.action, request.product, request.version)
    vetoes = (read_veto(stored, history) for stored in entries)
    return [veto for veto in vetoes if veto.digest not in listed]


def late_vetoes(approved: Request, history: LogHistory, policy: Policy) -> list[LoggedVeto]:
    """Return the vetoes that followed a request's approval, and that still pause its delivery and signing."""
    standing = []
    for veto in omitted_vetoes(approved, history):
        entry = veto.stored.entry
        signatures = policy_with_digest(history, entry.policy).signers_of(read_body(entry, Envelope))
        if any(may_pause(veto.signer, signature.key, policy) for signature in signatures):
            standing.append(veto)
    return standing


def may_pause(name: str, key: Key, policy: Policy) -> bool:
    """Return whether one signer's earlier objection can still hold up a release that a quorum has approved.

    The administrators end every such pause when they revoke a stolen key, or remove its owner. Rotating the
    key ends nothing. Neither does blocking it, which a thief could do alone to undo its owner's objection.
    """
    is_member = any(signer.name == name for signer in policy.signers)
    is_revoked = any(revoked.id == key.id for revoked in policy.revoked_keys)
    return is_member and not is_revoked


def may_veto(policy: Policy, name: str, key: Key, action: Action, product: str) -> bool:
    """Return whether a signer has a veto role in the rule for an action and a product."""
    rule = policy.find_rule(action, product)
    return rule is not None and bool(policy.roles_held(name, key) & rule.veto)


def check_veto(veto: Veto, key: Key, policy: Policy) -> None:
    """Check a veto against the active policy. Nothing that the coordinator decides may matter here."""
    require(veto.first_policy == policy.lineage[0], "statement.policy")

    is_allowed = veto.action.releases and may_veto(policy, veto.signer, key, veto.action, veto.product)
    release = f"{veto.product}@{veto.version}"
    require(is_allowed, "decision.not_allowed", cause="no_role", signer=veto.signer, release=release)


def is_cancellation(statement: Statement) -> bool:
    """Return whether the signer of a rejection meant to end only the request that it answers."""
    return (statement.notes or {}).get("cancels") is True


def is_veto(signed: SignedDecision, ceremony: Ceremony) -> bool:
    """Return whether a decision is a veto under its ceremony's policy."""
    decision = signed.decision
    rule = ceremony.rule
    if not isinstance(decision, Rejection) or is_cancellation(decision) or rule is None:
        return False
    return bool(decision.roles & ceremony.policy.roles_held(decision.signer, signed.key) & rule.veto)


def rejecters_of(ceremony: Ceremony) -> set[str]:
    """Return the signers who rejected, vetoed, or canceled a request."""
    return {signed.decision.signer for signed in ceremony.decisions if isinstance(signed.decision, Rejection)}


def veto_applies(vetoed: Request | Veto | LoggedVeto, other: Request) -> bool:
    """Return whether a veto of this action and version ends a request that does not list the veto."""
    is_same_version = vetoed.product == other.product and vetoed.version.lower() == other.version.lower()
    return is_same_version and vetoed.action in _stopped_by(other.action)


def vetoes_of(history: LogHistory, action: Action, product: str, version: str) -> frozenset[str]:
    """Return the digests of the vetoes that a request with this action and version must list."""
    entries = _find_entries(history, action, product, version)
    return frozenset(digest_of(_payload_of(stored)) for stored in entries)


def lists_vetoes(request: Request, history: LogHistory) -> bool:
    """Return whether a request lists exactly the vetoes that apply to it in this log."""
    vetoes = vetoes_of(history, request.action, request.product, request.version)
    return (request.notes or {}).get("vetoes", []) == sorted(vetoes)


def check_vetoes(request: Request, history: LogHistory) -> None:
    """Raise ``request.vetoes`` unless a request lists exactly the vetoes that apply to it in this log."""
    require(lists_vetoes(request, history), "request.vetoes", release=f"{request.product}@{request.version}")


def _find_entries(history: LogHistory, action: Action, product: str, version: str) -> list[StoredEntry]:
    """Return the entries of the vetoes that apply to a request with this action and version, oldest first."""
    entries: list[StoredEntry] = []
    for vetoed in _stopped_by(action):
        entries += history.find(index_keys.vetoes(vetoed, product, version))
    return sorted(entries, key=lambda stored: stored.position)


def _payload_of(stored: StoredEntry) -> bytes:
    return read_body(stored.entry, Envelope).payload


def _stopped_by(action: Action) -> set[Action]:
    """Return the actions whose vetoes apply to a request.

    Whoever vetoes a break-glass release may object only to the shortcut, and other roles may have that veto.
    """
    return {Action.RELEASE, action} if action.releases else set()
