# SPDX-License-Identifier: Apache-2.0
"""What the gate asks the quorum, and what it has verified of the answers."""

from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Final

from quorumseal.cli.explanations import explain_to_member
from quorumseal.kernel.files import File
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.kernel.verifier import Question, VerifiedRelease
from quorumseal.refusal import Refusal
from quorumseal.rules import labels
from quorumseal.rules.admission import MAX_FAILURES_PER_DAY
from quorumseal.rules.cases import Case, Ending, cases_of, labelled_cases
from quorumseal.rules.standing import Condition, standing_of
from quorumseal.rules.turns import whose_turn
from quorumseal.seams.requests import MachineHost, MachineWish
from quorumseal.value import replace
from quorumseal_addons.forges.answer import JobRelease, SeenRequest
from quorumseal_addons.forges.pipeline_job import JOB_FILE

MAX_REQUESTS_PER_PERSON: Final = 16
"""Open, or failed within a day.  The coordinator counts by the gate's key, which all people share."""
_CODES_OF_RULES: Final = ("request.", "release.", "policy.")


class QuorumConnection:
    """The quorum, as this machine's agent reaches it.  All is as of the last ``read_log``."""

    def __init__(self, host: MachineHost) -> None:
        self._host, self.name = host, host.name
        self.read_log()

    def read_log(self, *, wait_seconds: float = 0) -> None:
        with self._host.log(wait_seconds=wait_seconds) as (state, history):
            self.state, self._history = state, history

    def ask(self, wish: MachineWish, *, at: datetime) -> str | None:
        """Return why the rules refuse it, if they do: people at the forge can change that."""
        person = wish.on_behalf_of
        if sum(each.on_behalf_of == person for each in self._counted_requests(at)) >= MAX_REQUESTS_PER_PERSON:
            return f"{MAX_REQUESTS_PER_PERSON} requests for {person} are open, or have failed within a day"
        try:
            self._host.ask(wish)
        except Refusal as refusal:
            if not refusal.code.startswith(_CODES_OF_RULES):
                raise
            return explain_to_member(refusal).reason
        self.read_log()
        return None

    def open_downloads(self) -> list[str]:
        """Return where the open requests send their approvers."""
        return [each.notes.download for each in self.state.open.values() if each.notes.download]

    def see_requests(self, release: JobRelease, *, at: datetime) -> list[SeenRequest]:
        cases = cases_of(self._history, release.product, release.version)
        cases = [each for each in cases if each.request.action.releases]
        seen = [self._see(each, at) for each in cases]  # first, since a proof moves the replica on
        for number, each in enumerate(seen):
            if release.may_run_by(each) and each.condition in (Condition.GOOD, Condition.PROVISIONAL):
                seen[number] = replace(each, proof=self._prove(release, cases[number]))
                self.read_log()
        return seen

    def _see(self, case: Case, at: datetime) -> SeenRequest:
        noes = {
            each.decision.signer for each in case.ceremony.decisions if isinstance(each.decision, Rejection)
        }
        standing = standing_of(case, self.state, self._history, at=at) if case.is_committed else None
        return SeenRequest(
            request=case.request,
            job=self._find_job(case),
            awaits={} if case.ending else whose_turn(case, self.state),
            # Why it ended is the coordinator's word: that must not turn a no into a new request.
            ending=Ending.REJECTED if noes and case.ending is Ending.VOID else case.ending,
            ended_at=case.ended_at,
            rejected_by=tuple(sorted(noes)) if case.ending is not Ending.EXPIRED else (),
            condition=standing.condition if standing else None,
        )

    def _find_job(self, case: Case) -> bytes | None:
        named = [each.attachment for each in case.notes.evidence if each.name == JOB_FILE]
        if len(named) != 1:
            return b""
        found = self._host.attachments(named).get(named[0])
        return found.content if found is not None and found.digest == named[0] else None

    def _prove(self, release: JobRelease, case: Case) -> VerifiedRelease | str:
        files = (each for each in release.artifacts if each.uri is None)
        question = Question(
            files=tuple(File(path=each.name, sha256=each.digest.sha256, in_folder=True) for each in files),
            product=release.product,
            version=release.version,
            allow_break_glass=release.is_reversible,
        )
        try:
            return self._host.verify(case, question)
        except Refusal as refusal:
            return refusal.code  # its words may name what outsiders need not know

    def _counted_requests(self, at: datetime) -> Iterator[Request]:
        yield from (each.request for each in self.state.open.values() if each.request.signer == self.name)
        keys = (key for each in self.state.policy.signers if each.name == self.name for key in each.keys)
        for key in keys:
            for case in labelled_cases(self._history, labels.failures(key.id), newest=MAX_FAILURES_PER_DAY):
                if case.ended_at and at < case.ended_at + timedelta(days=1):
                    yield case.request
