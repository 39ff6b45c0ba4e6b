# SPDX-License-Identifier: Apache-2.0
"""Describes statements in a few words, for warnings and results.

A description names the action, so that nobody takes a lost revocation for a request to release. It is safe to
display, because product names and versions are limited to safe characters.
"""

from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Decision, Request, Statement
from quorumseal.replay.vetoes import LoggedVeto
from quorumseal.statements.notes import KeyBlock, Veto
from signer_agent.replica.own_requests import find_own_request
from signer_agent.replica.replica import Replica

_REQUEST_PREFIXES: Final = {
    Action.RELEASE: "",
    Action.BREAK_GLASS: "the break-glass release of ",
    Action.HOLD: "the hold on ",
    Action.REVOKE: "the revocation of ",
}


def describe_request(request: Request) -> str:
    """Describe what a request is for, such as ``widget 1.0`` or ``the revocation of widget 1.0``."""
    return f"{_REQUEST_PREFIXES[request.action]}{request.product} {request.version}"


def describe_vetoed(veto: Veto | LoggedVeto) -> str:
    """Describe what a veto opposes, such as ``widget 1.0`` or ``any emergency release of widget 1.0``."""
    release = f"{veto.product} {veto.version}"
    return release if veto.action is Action.RELEASE else f"any emergency release of {release}"


def describe_statement(statement: Statement, history: Replica) -> str:
    """Return a description such as ``approval of widget 1.0`` or ``request for the hold on widget 1.0``."""
    kind = type(statement).__name__.lower()
    if isinstance(statement, Request):
        return f"{kind} for {describe_request(statement)}"
    if isinstance(statement, Veto):
        return f"{kind} of {describe_vetoed(statement)}"
    if isinstance(statement, KeyBlock):
        return f"block of the keys of {statement.owner}"
    if isinstance(statement, Decision):
        if request := _find_request(statement.request, history):
            return f"{kind} of {describe_request(request)}"
    return kind


def _find_request(digest: str, history: Replica) -> Request | None:
    """Return a request that is in the log, or that the owner sent and that has not arrived."""
    if ceremony := history.find_ceremony(digest):
        return ceremony.request

    with suppress(QuorumsealError):  # A warning with fewer details is better than none.
        return find_own_request(history.database.home, digest)
    return None
