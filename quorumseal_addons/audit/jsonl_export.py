# SPDX-License-Identifier: Apache-2.0
"""Prints log entries as JSON Lines for other programs, such as a SIEM.

Each line contains the entry's position. To resume, a consumer passes the last position plus one.
"""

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
from quorumseal.rules.ceremony_state import end_reason_of
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.statements import read_statement
from quorumseal.terminal.screen import Screen
from quorumseal_addons.audit.log_verification.formatting import find_request, request_of, statement_noun

_WAIT_SECONDS: Final = 30
_RETRY_SECONDS: Final = 2


def follow_log(host: AgentHost, position: int) -> None:
    """Print entries until interrupted. Retry while the coordinator is unreachable, and raise other errors."""
    wait, is_unreachable = 0, False
    while True:
        try:
            with host.log(wait_seconds=wait) as (_, history):
                position = write_entries(host.entries(position), position, history)
            wait, is_unreachable = _WAIT_SECONDS, False
        except QuorumsealError as error:
            if error.code != "coordinator.unreachable":
                raise
            if not is_unreachable:
                Screen(sys.stderr).say(Severity.UNKNOWN, "The coordinator is not responding. Retrying.")
            is_unreachable = True
            time.sleep(_RETRY_SECONDS)


def write_entries(entries: Iterable[bytes], position: int, history: LogHistory) -> int:
    """Print one line for each entry, numbered from ``position``, and return the next position."""
    for data in entries:
        entry = read_entry(data)
        statement = _find_statement(entry, position, history)
        has_ended = entry.type in (EntryType.COMMIT, EntryType.ABORT)
        about = request_of(statement) if statement else None
        request = find_request(entry.ceremony if has_ended else about, history)
        line = {
            "position": position,
            "at": entry.at,
            "type": entry.type,
            "statement": statement_noun(statement) if statement else None,
            "signer": statement.signer if statement else None,
            "ending": end_reason_of(entry) if has_ended else None,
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
    """Return the statement in an entry, but only if the rules accepted the statement at this position.

    A note entry can contain a forged statement, or a real decision, which has no effect inside a note.
    """
    with suppress(QuorumsealError):
        if entry.type in (EntryType.STATEMENT, EntryType.NOTE):
            statement = read_statement(read_body(entry, Envelope).payload)
            if any(
                stored.position == position for stored in history.find(index_keys.statement(statement.digest))
            ):
                return statement
    return None
