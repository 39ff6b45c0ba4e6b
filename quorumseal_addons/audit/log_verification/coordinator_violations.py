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
from quorumseal.rules.admission import admit
from quorumseal.rules.ceremony_state import CeremonyState, EndReason, ending_of
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import Unreadable, find_superseded, request_notes, statement_notes
from quorumseal.rules.state import LogState
from quorumseal.rules.state_machine import MAX_STATUS_AGE, may_overtake
from quorumseal.rules.statements import read_statement
from quorumseal.rules.termination import commits_at, ends_at, find_ending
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
        self, statement: Statement, key: Key, case: CeremonyState, entry: Entry, before: LogState
    ) -> None:
        excused = {"policy.unreadable"}  # A newer coordinator may have been right to admit it.
        if any(isinstance(notes, Unreadable) for notes in (case.notes, statement_notes(statement))):
            statement = replace(statement, notes=None)
            excused.add("request.open_exists")  # The notes may say that it supersedes the open request.
            if earlier := before.open.get(case.request.digest):
                before = replace(
                    before, open={**before.open, case.request.digest: _without_unreadable(earlier)}
                )
        try:
            admit(statement, key, before, self._history, at=entry.at)
        except QuorumsealError as error:
            if error.code in excused:
                return
            about = request_text(case.request)
            about = f"for {about}" if isinstance(statement, Request) else f"of {about}"
            what = f"{statement.signer}'s {statement_noun(statement)} {about}"
            self._add("admitted", f"It took {what}, though {reason_text(error)}", entry.at, before.size)

    def judge_ending(self, entry: Entry, before: LogState) -> None:
        case, written = before.open[entry.ceremony or ""], ending_of(entry)
        if isinstance(case.notes, Unreadable) and written in (EndReason.EXPIRED, EndReason.SUPERSEDED):
            return  # The notes of requests set deadlines and name replacements.
        case = _without_unreadable(case)
        due, about = find_ending(case, before, self._history, at=entry.at), request_text(case.request)
        if due is written or isinstance(before.settings, Unreadable):
            return
        if written is not EndReason.COMMITTED:
            truth = {None: "was still open", EndReason.COMMITTED: "had its quorum"}.get(due, f"was {due}")
            code, says = "aborted", f"It ended {about} as {written}, though that {truth}"
        elif due is not None:
            code, says = "committed", f"It committed {about}, though that was {due}"
        elif until := commits_at(case, before):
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
            signers = [each.signer.name for each in before.policy.signers_of(envelope)]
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
        for name in before.open.keys() - after.open.keys():
            self._late_from.pop(name, None)
            self._reported.discard(name)
        if case := after.open.get(entry.ceremony or ""):
            self._expect(case, after, is_shaken=_ends_with_rejection(case))
        for other in _shaken_by(entry, before, after):
            self._expect(other, after, is_shaken=True)

    def _expect(self, case: CeremonyState, state: LogState, *, is_shaken: bool) -> None:
        """What an entry causes is written with it; what the time causes, soon after."""
        at, ends = state.ledger.at, ends_at(case, state)
        is_due = ends <= at or (is_shaken and find_ending(case, state, self._history, at=at) is not None)
        if case.request.digest not in self._reported:
            self._late_from[case.request.digest] = at if is_due else ends + MAX_CLOCK_SKEW

    def pause(self, state: LogState) -> None:
        """Judge what is left undone when all of one instant is written.  To be away breaks no rule."""
        at, position = state.ledger.at, state.size - 1
        for name in [name for name, late in self._late_from.items() if late <= at]:
            del self._late_from[name]
            case = state.open[name]
            due = find_ending(case, state, self._history, at=at)
            if due and not isinstance(state.settings, Unreadable):
                self._reported.add(name)
                about = request_text(case.request)
                if due is EndReason.COMMITTED:
                    self._add(
                        "withheld", f"It withheld the commit of {about}, which had its quorum", at, position
                    )
                else:
                    self._add("left-open", f"It left {about} open, though that was {due}", at, position)
        last = state.witnessing.last_status_at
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


def _without_unreadable(case: CeremonyState) -> CeremonyState:
    """Return a case as if its request had no unreadable notes, so that its deadline is the signed expiry.

    Notes can only restrict a request. Whatever is a breach without them is therefore a breach with them,
    and a coordinator cannot hide it behind an unknown field.
    """
    if not isinstance(case.notes, Unreadable):
        return case
    request = replace(case.request, notes=None)
    return replace(case, ceremony=replace(case.ceremony, request=request), notes=request_notes(request))


def _ends_with_rejection(case: CeremonyState) -> bool:
    return any(isinstance(each.decision, Rejection) for each in case.ceremony.decisions[-1:])


def _shaken_by(entry: Entry, before: LogState, after: LogState) -> Iterable[CeremonyState]:
    """Return the other open cases that an entry may end.  To ask about all would square the work."""
    name = entry.ceremony or ""
    if after.blocked != before.blocked:
        return after.open.values()
    if entry.type is EntryType.COMMIT:
        request = before.open[name].request
        return [each for each in after.open.values() if may_overtake(request, each.request)]
    if entry.type is EntryType.STATEMENT and entry.previous is None:
        replaced = after.open.get(find_superseded(after.open[name].request) or "")
        return [replaced] if replaced else []
    return []
