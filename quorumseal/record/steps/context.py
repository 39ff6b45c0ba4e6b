# SPDX-License-Identifier: Apache-2.0
"""What is known about one version while its next steps are worked out.

A version can have many requests. The *main request* is the one that determines the status that screens show.
If the version has been approved, that is the approval whose bundle users rely on. For example, an approved
emergency is the main request until its ratification has been approved and witnessed. Without any approval, it
is usually the open request, or else the one that ended last.

A *draft* is an unsigned statement. ``context.trial.try_each`` puts each person's name into it, and returns
who would be admitted. Nobody is given a step that the rules would refuse.

The *reader* is the signer for whom the steps are computed. The log may lack an objection that the reader has
signed, and ``UnloggedFacts.opposed`` then names the request. The reader is never asked to support such a
request, but to object again, or to stop the release if it was approved meanwhile.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Action
from quorumseal.record.next_steps import NextStep, PendingAction, UnloggedFacts
from quorumseal.record.request_summary import RequestRecord
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.vetoes import late_vetoes
from quorumseal.rules.delivery import Delivery
from quorumseal.rules.release_validity import Validity
from quorumseal.rules.trial_run import TrialRun

FOLLOW_UP_TIME: Final = timedelta(days=7)
"""How long people are asked to follow up on an emergency that has expired, or on a failed withdrawal."""
VERIFIES: Final = (Validity.GOOD, Validity.PROVISIONAL, Validity.AWAITS_WITNESS)
"""The conditions in which users accept a release, or soon will."""
FIXED_BY_NEW_APPROVAL: Final = (Validity.REVOKED_KEY, Validity.UNLISTED, Validity.UNWITNESSED)
"""The conditions in which users refuse a release although nobody has decided against it."""
STOP_ACTIONS: Final = {Action.HOLD: PendingAction.HOLD, Action.REVOKE: PendingAction.REVOKE}
_SETTLED_BY_QUORUM: Final = (
    "release.revoked",
    "request.already_approved",
    "request.repeated revocation",
    "request.version_used letter_case",
    "request.version_used other_files",
)
"""The refusals which mean that a quorum has decided the matter, so that nothing is left to do."""


class VersionProgress(Frozen):
    """What the release record has found out about one version."""

    ceremonies: Sequence[CeremonyState]
    """All requests, oldest first, with the endings that signed statements give them."""
    open_requests: Sequence[RequestRecord]
    """The open requests, but only the most advanced of several that ask for the same thing."""
    main: CeremonyState
    validity: Validity | None
    """The validity of the main request, if it is an approved release."""
    deliveries: Sequence[Delivery]
    has_rejected_build: bool
    """Whether the main request is an emergency whose files a rebuilder has rejected."""


class DutyContext(Frozen):
    """One version, and the log against which the drafts for its next steps are tried."""

    progress: VersionProgress
    facts: UnloggedFacts
    state: LogState
    history: LogHistory
    trial: TrialRun
    abandoned: Sequence[CeremonyState]
    """The requests that ended without a decision and are still wanted, even if their deadline has passed."""
    approvable: Sequence[CeremonyState] = ()
    """The open requests that the rules would let someone approve.

    Only these can make another step unnecessary, because a request that nobody can approve may be a decoy.
    """

    @property
    def main(self) -> CeremonyState:
        return self.progress.main

    @property
    def validity(self) -> Validity | None:
        """The validity of the main request, or None if that is not an approved release."""
        return self.progress.validity

    @property
    def people(self) -> frozenset[str]:
        return self.state.policy.persons

    @property
    def at(self) -> datetime:
        return self.trial.at

    def open_for(self, action: Action) -> list[CeremonyState]:
        """Return the approvable requests for an action."""
        return [ceremony for ceremony in self.approvable if ceremony.request.action is action]

    def is_vetoed(self) -> bool:
        """Return whether the approved files are vetoed, so that nobody may be advised to advance them."""
        if not self.main.is_committed:
            return False
        return bool(late_vetoes(self.main.request, self.history, self.state.policy))

    def unless_opposed(self, step: NextStep) -> Iterator[NextStep]:
        """Yield a step without a reader who has objected to its request, if anyone else is left to take it.

        This is for the steps that support a request: to approve, repeat, or publish it. Other steps, such as
        to witness, to report, or to withdraw, are owed whatever the reader thinks of the request.
        """
        if step.request in self.facts.opposed:
            step = replace(step, signers=tuple(name for name in step.signers if name != self.facts.reader))
        if step.signers:
            yield step

    def cannot_finish(self, work: CeremonyState, refusal: QuorumsealError | None) -> Iterator[NextStep]:
        """Yield what remains if the rules refuse everyone: a wait, a step for the administrators, or none."""
        code = refusal.code_and_cause if refusal else ""
        if code == "release.held":
            yield NextStep((), PendingAction.WAIT, work.request.digest, refusal=refusal)
        elif code not in _SETTLED_BY_QUORUM:
            administrators = tuple(sorted(signer.name for signer in self.state.root.signers))
            yield NextStep(administrators, PendingAction.CANNOT_FINISH, work.request.digest, refusal=refusal)


def prefer(able: Sequence[str], involved: frozenset[str]) -> tuple[str, ...]:
    """Return those who were involved and are still able to act, or else everyone who is able."""
    return tuple(name for name in able if name in involved) or tuple(able)


def as_optional(steps: Iterable[NextStep]) -> Iterator[NextStep]:
    """Turn duties into possibilities, which screens offer but nobody owes."""
    return (replace(step, is_optional=True) for step in steps)
