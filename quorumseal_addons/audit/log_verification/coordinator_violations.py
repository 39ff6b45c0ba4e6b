# SPDX-License-Identifier: Apache-2.0
"""Did the coordinator keep its own rules?  Each entry is judged by the functions that should have made it.

No verifier and no witness stops for these rules, so only here does a breach come to light.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from datetime import date, datetime
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.entries import Entry, EntryType, read_body
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Decision, Rejection, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.admission import check_admissible
from quorumseal.rules.ceremony_state import CeremonyState, EndReason, ending_of
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import Unreadable, find_superseded, request_notes, statement_notes
from quorumseal.rules.state import LogState
from quorumseal.rules.state_machine import MAX_STATUS_AGE, may_supersede
from quorumseal.rules.statements import read_statement
from quorumseal.rules.termination import commits_at, find_end_reason, scheduled_end
from quorumseal.terminal.times import time_text
from quorumseal_addons.audit.log_verification.formatting import (
    reason_text,
    release_in,
    request_text,
    statement_noun,
)

MAX_BREACHES_PER_DAY: Final = 100
"""Of one kind.  A flood of one kind then fills no memory, and hides no other."""


class Violation(Frozen):
    """Something that no honest coordinator does."""

    at: datetime
    code: str
    says: str
    position: int | None = None


class ViolationDetector:
    """It sees each entry with the state before it, and then the state after it."""

    def __init__(self, history: LogHistory) -> None:
        self._history = history
        self.breaches: list[Violation] = []
        self.unreadable: defaultdict[str, list[datetime]] = defaultdict(list)
        """The signed content that this version cannot judge, with the times of the affected entries."""
        self.unreadable_stops: defaultdict[str, list[datetime]] = defaultdict(list)
        """By signer, the times of rejections and blocks with unreadable notes. These grant nothing."""
        self._counts: Counter[tuple[str, date]] = Counter()
        self._late_from: dict[str, datetime] = {}
        """For each open request: if the coordinator is at work then, it must have ended it."""
        self._reported: set[str] = set()
        self._owes_status = False
        self._overdue_status: datetime | None = None

    def judge_statement(
        self, statement: Statement, key: Key, ceremony_state: CeremonyState, entry: Entry, before: LogState
    ) -> None:
        excused = {"policy.unreadable"}  # A newer coordinator may have been right to admit it.
        if any(isinstance(notes, Unreadable) for notes in (ceremony_state.notes, statement_notes(statement))):
            statement = replace(statement, notes=None)
            excused.add("request.open_exists")  # The notes may say that it supersedes the open request.
            if earlier := before.open_ceremonies.get(ceremony_state.request.digest):
                before = replace(
                    before,
                    open_ceremonies={
                        **before.open_ceremonies,
                        ceremony_state.request.digest: _without_unreadable(earlier),
                    },
                )
        try:
            check_admissible(statement, key, before, self._history, at=entry.at)
        except QuorumsealError as error:
            if error.code in excused:
                return
            about = request_text(ceremony_state.request)
            about = f"for {about}" if isinstance(statement, Request) else f"of {about}"
            what = f"{statement.signer}'s {statement_noun(statement)} {about}"
            self._add("admitted", f"It took {what}, though {reason_text(error)}", entry.at, before.size)

    def judge_ending(self, entry: Entry, before: LogState) -> None:
        ceremony_state, written = before.open_ceremonies[entry.ceremony or ""], ending_of(entry)
        if isinstance(ceremony_state.notes, Unreadable) and written in (
            EndReason.EXPIRED,
            EndReason.SUPERSEDED,
        ):
            return  # The notes of requests set deadlines and name replacements.
        ceremony_state = _without_unreadable(ceremony_state)
        due, about = (
            find_end_reason(ceremony_state, before, self._history, at=entry.at),
            request_text(ceremony_state.request),
        )
        if due is written or isinstance(before.settings, Unreadable):
            return
        if written is not EndReason.COMMITTED:
            truth = {None: "was still open", EndReason.COMMITTED: "had its quorum"}.get(due, f"was {due}")
            code, says = "aborted", f"It ended {about} as {written}, though that {truth}"
        elif due is not None:
            code, says = "committed", f"It committed {about}, though that was {due}"
        elif until := commits_at(ceremony_state, before):
            code = "veto-window"
            says = f"It committed {about}, though a veto was open until {time_text(until)}"
        else:
            code, says = "committed", f"It committed {about} with an approval by a blocked key"
        self._add(code, says, entry.at, before.size)

    def refuse_note(self, error: QuorumsealError, entry: Entry, before: LogState) -> None:
        """A decision in a note seems to have arrived, and counts for nothing: a way to lose a veto."""
        code, says = "note", f"It logged a note that does not count, since {reason_text(error)}"
        with suppress(QuorumsealError):
            envelope = read_body(entry, Envelope)
            signers = [listed.signer.name for listed in before.policy.signers_of(envelope)]
            try:
                said = read_statement(envelope.payload)
            except QuorumsealError:
                if not signers:
                    raise
                self.unreadable[f"a statement that {signers[0]} signed"].append(entry.at)
                return
            if said.signer not in signers:
                code, says = "forged", f"It logged a note in {said.signer}'s name, without that signature"
            elif isinstance(said, Request | Decision):
                release = release_in(said, self._history) or "an unknown request"
                what = f"{said.signer}'s {statement_noun(said)} about {release}"
                code, says = "parked", f"It put {what} into a note, where it does not count"
        self._add(code, says, entry.at, before.size)

    def follow(self, entry: Entry, before: LogState, after: LogState) -> None:
        """Work out what the coordinator owes after an entry that is stored."""
        if isinstance(after.settings, Unreadable):
            self.unreadable["the settings of a policy"].append(entry.at)
        if entry.type in (EntryType.COMMIT, EntryType.POLICY, EntryType.STATUS):
            self._owes_status = entry.type is not EntryType.STATUS
        for name in before.open_ceremonies.keys() - after.open_ceremonies.keys():
            self._late_from.pop(name, None)
            self._reported.discard(name)
        if ceremony_state := after.open_ceremonies.get(entry.ceremony or ""):
            self._expect(ceremony_state, after, is_shaken=_ends_with_rejection(ceremony_state))
        for other in _shaken_by(entry, before, after):
            self._expect(other, after, is_shaken=True)

    def _expect(self, ceremony_state: CeremonyState, state: LogState, *, is_shaken: bool) -> None:
        """What an entry causes is written with it; what the time causes, soon after."""
        at, ends = state.witness_state.at, scheduled_end(ceremony_state, state)
        is_due = ends <= at or (
            is_shaken and find_end_reason(ceremony_state, state, self._history, at=at) is not None
        )
        if ceremony_state.request.digest not in self._reported:
            self._late_from[ceremony_state.request.digest] = at if is_due else ends + MAX_CLOCK_SKEW

    def pause(self, state: LogState) -> None:
        """Judge what is left undone when all of one instant is written.  To be away breaks no rule."""
        at, position = state.witness_state.at, state.size - 1
        for name in [name for name, late in self._late_from.items() if late <= at]:
            del self._late_from[name]
            ceremony_state = state.open_ceremonies[name]
            due = find_end_reason(ceremony_state, state, self._history, at=at)
            if due and not isinstance(state.settings, Unreadable):
                self._reported.add(name)
                about = request_text(ceremony_state.request)
                if due is EndReason.COMMITTED:
                    self._add(
                        "withheld", f"It withheld the commit of {about}, which had its quorum", at, position
                    )
                else:
                    self._add("left-open", f"It left {about} open, though that was {due}", at, position)
        last = state.cosignatures.last_status_at
        is_overdue = (
            last is not None and last != self._overdue_status and last + MAX_STATUS_AGE + MAX_CLOCK_SKEW < at
        )
        if self._owes_status or is_overdue:
            self._owes_status, self._overdue_status = False, last
            self._add(
                "status", "It withheld a status entry, by which consumers learn what is new", at, position
            )

    def _add(self, code: str, says: str, at: datetime, position: int) -> None:
        self._counts[code, at.date()] += 1
        count = self._counts[code, at.date()]
        if count <= MAX_BREACHES_PER_DAY:
            more = "; more of this kind on that day are not listed" if count == MAX_BREACHES_PER_DAY else ""
            self.breaches.append(Violation(at=at, code=code, says=says + more, position=position))


def _without_unreadable(ceremony_state: CeremonyState) -> CeremonyState:
    """Return a case as if its request had no unreadable notes, so that its deadline is the signed expiry.

    Notes can only restrict a request. Whatever is a breach without them is therefore a breach with them,
    and a coordinator cannot hide it behind an unknown field.
    """
    if not isinstance(ceremony_state.notes, Unreadable):
        return ceremony_state
    request = replace(ceremony_state.request, notes=None)
    return replace(
        ceremony_state,
        ceremony=replace(ceremony_state.ceremony, request=request),
        notes=request_notes(request),
    )


def _ends_with_rejection(ceremony_state: CeremonyState) -> bool:
    return any(
        isinstance(decision.decision, Rejection) for decision in ceremony_state.ceremony.decisions[-1:]
    )


def _shaken_by(entry: Entry, before: LogState, after: LogState) -> Iterable[CeremonyState]:
    """Return the other open cases that an entry may end.  To ask about all would square the work."""
    name = entry.ceremony or ""
    if after.blocked != before.blocked:
        return after.open_ceremonies.values()
    if entry.type is EntryType.COMMIT:
        request = before.open_ceremonies[name].request
        return [
            ceremony_state
            for ceremony_state in after.open_ceremonies.values()
            if may_supersede(request, ceremony_state.request)
        ]
    if entry.type is EntryType.STATEMENT and entry.previous is None:
        replaced = after.open_ceremonies.get(find_superseded(after.open_ceremonies[name].request) or "")
        return [replaced] if replaced else []
    return []
