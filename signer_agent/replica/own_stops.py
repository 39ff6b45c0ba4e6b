# SPDX-License-Identifier: Apache-2.0
"""Remembers the stops that this agent has signed, so that ``wait --confirmed`` cannot overlook one.

A malicious coordinator could drop a veto and abort its request, abort a revocation that has its quorum, or
withhold a signed policy. The log would then contain no unconfirmed stop, and a script would conclude that
its own stop holds.

The directory ``stops`` has one file for each version, and one for the policy. The file contains the digest of
the owner's last rejection, hold or revocation request, or policy. The owner's next decision replaces it.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from quorumseal.kernel.statements import Decision, Rejection, Request, Statement
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import load_ceremony, release_name
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry
from quorumseal.system.files import read_bytes, remove_file, replace_file
from signer_agent.home.home import AgentHome

POLICY: Final = "policy"
_MAX_FILE_BYTES: Final = 100


def remember_stop(home: AgentHome, subject: str, digest: str) -> None:
    """Record the owner's newest stop of ``subject``, which is ``POLICY`` or ``PRODUCT@VERSION``."""
    home.stops_directory.mkdir(exist_ok=True)
    replace_file(str(home.stops_directory / subject), digest.encode())


def remember_statement(home: AgentHome, statement: Statement, state: LogState) -> None:
    """Record a statement that is meant to stop a version. An approval of its release ends the record."""
    ceremony = state.open_ceremonies.get(statement.request) if isinstance(statement, Decision) else None
    if not isinstance(request := ceremony.request if ceremony else statement, Request):
        return
    if isinstance(statement, Rejection):
        remember_stop(home, release_name(request), statement.digest)
    elif not request.action.releases:
        remember_stop(home, release_name(request), request.digest)
    elif isinstance(statement, Decision):
        remove_file(str(home.stops_directory / release_name(request)))


def list_own_stops(home: AgentHome, history: LogHistory) -> Iterator[tuple[Path, StoredEntry | None]]:
    """Yield each remembered stop's file, and the entry with which the stop took effect, if it did."""
    for file in sorted(home.stops_directory.glob("[!.]*")):
        digest = read_bytes(str(file), _MAX_FILE_BYTES).decode(errors="replace")
        label = index_keys.policy(digest) if file.name == POLICY else index_keys.statement(digest)
        stop = next(iter(history.find(label)), None)
        if (
            stop is not None and stop.entry.ceremony == digest
        ):  # A request stops nothing until it is approved.
            ceremony = load_ceremony(history, digest)
            stop = ceremony.chain[-1] if ceremony.is_committed else None
        yield file, stop
