# SPDX-License-Identifier: Apache-2.0
"""Entries as lines of JSON, for other programs.  A reader goes on at the last position plus one."""

import json
import sys
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from quorumseal.addon_api.host import AgentHost
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import plain
from quorumseal.kernel.entries import Entry, EntryType, read_body, read_entry
from quorumseal.kernel.statements import Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.record.severity import Severity
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import ending_of
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.statements import read_statement
from quorumseal.terminal.screen import Screen
from quorumseal_addons.audit.log_verification.formatting import find_request, request_of, statement_noun

_WAIT_SECONDS: Final = 30
_SECONDS_BETWEEN_TRIES: Final = 2


def follow_log(host: AgentHost, position: int) -> None:
    """Write entries until interrupted.  A coordinator that is away is waited for; one that lies ends it."""
    wait, is_away = 0, False
    while True:
        try:
            with host.log(wait_seconds=wait) as (_, history):
                position = write_entries(host.entries(position), position, history)
            wait, is_away = _WAIT_SECONDS, False
        except QuorumsealError as error:
            if error.code != "coordinator.unreachable":
                raise
            if not is_away:
                Screen(sys.stderr).say(Severity.UNKNOWN, "The coordinator does not answer. Trying on.")
            is_away = True
            time.sleep(_SECONDS_BETWEEN_TRIES)


def write_entries(entries: Iterable[bytes], position: int, history: LogHistory) -> int:
    """Write a line for each, and return the next position."""
    for data in entries:
        entry = read_entry(data)
        said = _find_statement(entry, position, history)
        has_ended = entry.type in (EntryType.COMMIT, EntryType.ABORT)
        about = request_of(said) if said else None
        request = find_request(entry.ceremony if has_ended else about, history)
        line = {
            "position": position,
            "at": entry.at,
            "type": entry.type,
            "statement": statement_noun(said) if said else None,
            "signer": said.signer if said else None,
            "ending": ending_of(entry) if has_ended else None,
            "action": request.action if request else None,
            "product": request.product if request else None,
            "version": request.version if request else None,
            "request": request.digest if request else None,
            "entry": data.decode(),
        }
        sys.stdout.write(json.dumps(plain(line)) + "\n")
        position += 1
    sys.stdout.flush()
    return position


def _find_statement(entry: Entry, position: int, history: LogHistory) -> Statement | None:
    """Return only one that counts where it stands: a note may be forged, or hold a parked decision."""
    with suppress(QuorumsealError):
        if entry.type in (EntryType.STATEMENT, EntryType.NOTE):
            said = read_statement(read_body(entry, Envelope).payload)
            if any(stored.position == position for stored in history.find(index_keys.statement(said.digest))):
                return said
    return None
