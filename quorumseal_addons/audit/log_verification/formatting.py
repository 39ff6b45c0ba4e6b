# SPDX-License-Identifier: Apache-2.0
"""What the audit calls requests, statements and errors."""

from collections.abc import Collection
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Decision, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import release_name
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import Extension, Reminder, Report
from quorumseal.rules.statements import read_statement
from quorumseal.terminal.formatting import count_text, names_text

_REASONS: Final = {
    "key.blocked": "the key was blocked",
    "ceremony.expired": "the deadline had passed",
    "request.expired": "the deadline had passed",
    "policy.expired": "the policy had expired",
    "break_glass.quota": "the quota of break-glass was used up",
    "break_glass.report_due": "the report on an earlier break-glass was overdue",
    "request.other_bytes": "that version was approved with other bytes",
    "request.already_approved": "that version was approved already",
    "request.not_allowed": "that signer may not ask for it",
    "request.waiver": "that check cannot be waived",
    "release.revoked": "the version or its bytes were revoked",
    "release.held": "the version or its bytes were held",
    "hold.repeated": "that signer had held it too often",
    "decision.requester": "the requester does not count",
    "decision.no_role": "that signer has no role in it",
    "decision.checks": "it lacked a check",
    "decision.final": "that signer had rejected it",
    "extension.not_allowed": "only the requester may extend",
    "extension.too_many": "all extensions were used up",
    "statement.repeated": "it stood in the log already",
    "cosignature.needless": "its checkpoint is of another history, or adds nothing",
}


def reason_text(error: QuorumsealError) -> str:
    return f"{_REASONS.get(error.code, 'the rules refuse it')} [{error.code}]"


def request_text(request: Request) -> str:
    """Return ``widget@1.0``, or ``the hold of widget@1.0``."""
    if request.action is Action.RELEASE:
        return release_name(request)
    kind = "revocation" if request.action is Action.REVOKE else request.action
    return f"the {kind} of {release_name(request)}"


def statement_noun(statement: Statement) -> str:
    """Return ``approval``, as its type has it."""
    return statement.TYPE.split("/")[-2]


def request_of(statement: Statement) -> str | None:
    """Return the digest of the request that a statement is about."""
    if isinstance(statement, Request):
        return statement.digest
    return statement.request if isinstance(statement, Decision | Extension | Reminder | Report) else None


def find_request(digest: str | None, history: LogHistory) -> Request | None:
    """Return a logged request, whose signature was verified when it was stored."""
    found = history.find(index_keys.statement(digest)) if digest else ()
    said = read_statement(read_body(found[0].entry, Envelope).payload) if found else None
    return said if isinstance(said, Request) else None


def release_in(statement: Statement, history: LogHistory) -> str | None:
    request = statement if isinstance(statement, Request) else find_request(request_of(statement), history)
    return None if request is None else release_name(request)


def warnings_text(codes: Collection[str]) -> str:
    return f"{count_text(len(codes), 'warning')}: {names_text(sorted(codes), limit=4)}"
