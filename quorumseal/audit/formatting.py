# SPDX-License-Identifier: Apache-2.0
"""Describes requests, statements, and errors for use in audit messages."""

from collections.abc import Collection
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.entries import Entry, read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Decision, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import EndReason, release_name
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.replay.statement_checks import read_statement
from quorumseal.replay.vetoes import LoggedVeto
from quorumseal.statements.notes import RequestDeclaration, Veto
from quorumseal.terminal.formatting import count_text, names_text

_REASONS: Final = {
    "key.blocked": "the key was blocked",
    "ceremony.expired": "the deadline had passed",
    "request.expired": "the deadline had passed",
    "policy.expired": "the policy had expired",
    "break_glass.quota": "the quota of break-glass releases was used up",
    "break_glass.report_due": "the report for an earlier break-glass release was overdue",
    "request.version_used other_files": "that version was already approved with different files",
    "request.already_approved": "that version was already approved",
    "request.not_allowed": "the policy does not allow its signer to make such a request",
    "request.not_allowed waiver": "the policy does not allow the check to be waived",
    "release.revoked": "the version or its files were revoked",
    "request.vetoes": "the request did not list the vetoes of its version",
    "release.held": "the version or its files were on hold",
    "request.repeated hold": "its signer had already reached the limit of holds on the release",
    "decision.not_allowed requester": "the requester's own approval is not allowed",
    "decision.not_allowed no_role": "its signer has none of the required roles",
    "decision.checks": "a required check was missing",
    "decision.unreviewed": "a passkey approved before anyone but the requester had approved on a computer",
    "decision.final": "its signer had already rejected the request",
    "statement.not_allowed extension": "only the requester or an approver can extend the deadline",
    "statement.quota extensions": "the signer had no deadline extensions left",
    "statement.repeated": "the same statement was already in the log",
    "request.target_files": "a pattern of one of the product's targets matched no file",
    "proposal.unsigned": "it lacked required signatures, or counted one by a blocked key",
    "proposal.stale expired": "it had already expired",
    "cosignature.not_needed": "its checkpoint is redundant or belongs to a different history",
}


def reason_text(error: QuorumsealError) -> str:
    """Return a clause that explains why the rules refuse something, followed by the error code."""
    reason = _REASONS.get(error.code_and_cause, "the rules do not allow it")
    return f"{reason} [{error.code_and_cause}]"


def ending_text(ending: EndReason | None) -> str:
    """Return the word that describes how a request ended, or ``still open`` if it has not ended."""
    words = {
        None: "still open",
        EndReason.CANCELED: "canceled",
        EndReason.VOID: "invalid",
        EndReason.NO_ROOM: "refused for lack of room",
    }
    return words.get(ending, str(ending))


def request_text(request: Request | Veto | LoggedVeto) -> str:
    """Describe what is requested or vetoed, for example as ``widget@1.0`` or ``the hold on widget@1.0``."""
    if request.action is Action.RELEASE:
        return release_name(request)
    kinds = {Action.REVOKE: "revocation of", Action.HOLD: "hold on"}
    return f"the {kinds.get(request.action, 'break-glass release of')} {release_name(request)}"


def statement_noun(statement: Statement) -> str:
    """Return the kind of a statement, such as ``approval``, from its type URI."""
    return statement.TYPE.split("/")[-2]


def request_of(statement: Statement) -> str | None:
    """Return the digest of the request that a statement refers to, or None if there is no such request."""
    if isinstance(statement, Request):
        return statement.digest
    if isinstance(statement, Decision | RequestDeclaration):
        return statement.request
    return None


def statement_in(entry: Entry) -> Statement:
    """Return the statement in a statement entry or a note entry, without verifying its signature."""
    return read_statement(read_body(entry, Envelope).payload)


def find_request(digest: str | None, history: LogHistory) -> Request | None:
    """Look up a request in the log by digest. The request's signature was verified when it was stored."""
    if not digest:
        return None
    logged = history.find(index_keys.statement(digest))
    if not logged:
        return None

    statement = statement_in(logged[0].entry)
    return statement if isinstance(statement, Request) else None


def release_in(statement: Statement, history: LogHistory) -> str | None:
    """Return the PRODUCT@VERSION that a statement refers to, or None if its request is not in the log."""
    if isinstance(statement, Request):
        return release_name(statement)
    request = find_request(request_of(statement), history)
    return None if request is None else release_name(request)


def signers_of(logged: LoggedPolicy) -> tuple[str, ...]:
    """Return the names of the policy administrators who signed a policy."""
    return tuple(sorted({listed.signer.name for listed in logged.root.signers_of(logged.signed.policy)}))


def warnings_text(codes: Collection[str]) -> str:
    """Return the number of warnings, followed by the first few warning codes."""
    return f"{count_text(len(codes), 'warning')}: {names_text(sorted(codes), limit=4)}"
