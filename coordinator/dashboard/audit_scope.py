# SPDX-License-Identifier: Apache-2.0
"""Lets the auditor's queries for exceptions run on the coordinator's database.

An auditor replays the whole log, and indexes every statement. A page cannot afford that, so this scope
indexes only the releases to which something happened in the period.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import Final

from coordinator.dashboard.periods import Days
from coordinator.dashboard.queries import LogSnapshot
from quorumseal.audit.formatting import statement_in
from quorumseal.audit.scope import AuditScope
from quorumseal.audit.statement_index import AttachmentReference, audit_keys_of, references_of
from quorumseal.kernel.entries import EntryType
from quorumseal.kernel.statements import MAX_OPEN_TIME, Request
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, approved_request, load_ceremony
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.vetoes import list_vetoes
from quorumseal.statements.attachments import Attachment

MAX_STATEMENTS: Final = 6000


class DashboardScope(AuditScope):
    """The part of the log that matters for a period. ``is_complete`` is false if a limit cut it short."""

    def __init__(self, snapshot: LogSnapshot, days: Days, *, shows_excerpts: bool) -> None:
        self.state = snapshot.state
        self.store = snapshot.history
        self.at = snapshot.at
        self.period = days.period
        self.shows_excerpts = shows_excerpts

        self._context = snapshot.context
        self._ceremonies: dict[str, CeremonyState] = {}
        self._index: dict[str, list[StoredEntry]] = defaultdict(list)
        self._references: list[AttachmentReference] = []

        # An emergency is an exception on the day it ends, even if only a timeout or a new policy ends it.
        emergencies = index_keys.BREAK_GLASS_REQUESTS, Days(days.start - MAX_OPEN_TIME, days.end)
        searches = (index_keys.STATEMENTS, days), (index_keys.COMMITS, days), emergencies
        names, has_all_requests = snapshot.find_names(searches, MAX_STATEMENTS)
        vetoed, has_all_vetoes = snapshot.find_vetoed(days, MAX_STATEMENTS)
        self.is_complete = has_all_requests and has_all_vetoes

        names += vetoed
        names += [(request.product, request.version) for request in self._with_revoked_files()]
        versions = {(product, version.lower()) for product, version in names}
        entries = [*self._entries_about(versions), *self.store.find(index_keys.BLOCKS)]

        for stored in sorted(entries, key=lambda stored: stored.position):
            if stored.entry.type is EntryType.COMMIT:
                self._index[index_keys.COMMITS].append(stored)
            elif stored.entry.type is not EntryType.ABORT:
                self._add_statement(stored)

    def _entries_about(self, versions: Collection[tuple[str, str]]) -> list[StoredEntry]:
        """Return the entries of all ceremonies for these versions, and the notes that veto them."""
        entries: list[StoredEntry] = []
        for product, version in versions:
            for request in self.store.find(index_keys.requests_in_any_case(product, version)):
                index_key = index_keys.ceremony(request.entry.ceremony or "")
                entries += [stored for stored in self.store.find(index_key) if stored.entry.ceremony]

            vetoes = list_vetoes(self.store, product, version)
            entries += [veto.stored for veto in vetoes if veto.stored.entry.type is EntryType.NOTE]
        return entries

    def _with_revoked_files(self) -> Iterator[Request]:
        """Yield the releases that contain a file that was revoked in the period, under any version."""
        for revocation in self.store.find(index_keys.revocations()):
            if self.period.has(revocation.entry.at):
                request = approved_request(self.store, revocation)
                for file in request.artifacts:
                    commits = self.store.find(index_keys.released_file(request.product, file.digest.sha256))
                    yield from (approved_request(self.store, commit) for commit in commits)

    def _add_statement(self, stored: StoredEntry) -> None:
        statement = statement_in(stored.entry)
        for index_key in audit_keys_of(statement):
            self._index[index_key].append(stored)
        self._references += references_of(statement, stored.entry.at)

    def scan(self, index_key: str) -> list[StoredEntry]:
        return self._index[index_key]

    def references(self) -> list[AttachmentReference]:
        return self._references

    def read_ceremony(self, request: str) -> CeremonyState:
        if request not in self._ceremonies:
            self._ceremonies[request] = load_ceremony(self.store, request)
        return self._ceremonies[request]

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        return self._context.attachments(digests)

    def is_omitted(self, digest: str | None) -> bool:  # noqa: ARG002 - the database is not a partial copy
        return False
