# SPDX-License-Identifier: Apache-2.0
"""The rule of the gate: what it answers to a held job.  The first row that fits decides.

| what the gate has verified | answer |
|---|---|
| approved for these files and this job, and a bundle proves it with a fresh status | release |
| the same, but it is held, awaits a witness, or no bundle proves it | hold |
| a request for these files and this job is open | hold |
| the version is revoked | reject |
| it is approved, and the coordinator withholds for which job | hold |
| it is approved for other files, another commit or another workflow | reject |
| the request was rejected or cancelled, or it expired, since this attempt began | reject |
| the files were replaced while people decided | reject |
| anything else | ask the quorum |

A break-glass is an approval only for a job that is reversible; else it settles just the files.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from enum import StrEnum
from typing import Final

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerifiedRelease
from quorumseal.proofs.strict_json.values import check_version
from quorumseal.refusal import FormatError
from quorumseal.rules.cases import Ending
from quorumseal.rules.standing import Condition
from quorumseal.terminal.foreign_text import as_word
from quorumseal.terminal.words import names_text
from quorumseal.value import Value, field
from quorumseal_addons.forges.held_job import HeldJob, RejectedError

_TAG: Final = re.compile(r"v(\d.*)")
_COUNTING: Final = (Condition.GOOD, Condition.PROVISIONAL, Condition.AWAITS_WITNESS, Condition.HELD)
_ENDED: Final = {
    Ending.REJECTED: "was rejected",
    Ending.CANCELLED: "was cancelled",
    Ending.EXPIRED: "was not approved in time",
    Ending.SUPERSEDED: "was replaced by another request",
}
"""Not ``VOID``: after a new policy, the gate asks again by itself."""


class AnswerKind(StrEnum):
    """What the gate does with a held job."""

    REQUEST = "request"
    HOLD = "hold"
    RELEASE = "release"
    REJECT = "reject"


class JobAnswer(Value, kw_only=False):
    """What the gate does, with the text that people read at the forge."""

    kind: AnswerKind
    text: str = ""
    supersedes: str | None = None
    """The digest of the gate's own open request, which a new one replaces."""


class SeenRequest(Value):
    """A request for a release or break-glass of the version, as the gate's replica has it."""

    request: Request
    job: bytes | None
    """Its ``job.json``: empty if it names none, None if that is not to be had."""
    awaits: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Whose turn it is, by role."""
    ending: Ending | None = None
    ended_at: datetime | None = None
    rejected_by: tuple[str, ...] = ()
    condition: Condition | None = None
    """Once it is committed."""
    proof: VerifiedRelease | str = "the coordinator has sent none"
    """What the gate's trust file says about its bundle."""


class JobRelease(Value):
    """What a held job would publish.  The gate asks the quorum for exactly this."""

    product: str
    version: str
    artifacts: frozenset[Subject]
    job: bytes
    """``job.json``: the code that would run."""
    started_at: datetime
    is_reversible: bool = False

    def __str__(self) -> str:
        return f"{self.product} {self.version}"

    def has_files_of(self, seen: SeenRequest) -> bool:
        return {*seen.request.artifacts} == self.artifacts

    def may_run_by(self, seen: SeenRequest) -> bool:
        """Whether a request names these files and this job, whoever made it, and could let it run."""
        is_enough = seen.request.action is Action.RELEASE or self.is_reversible
        return is_enough and self.has_files_of(seen) and seen.job == self.job


def read_version(held: HeldJob) -> str:
    """Return the version that a job's tag names; reject a job that no such tag has started."""
    if found := _TAG.fullmatch(held.tag):
        with suppress(FormatError):
            return check_version(found[1])
    what = f"{as_word(held.tag)} names no version" if held.tag else "its commit has no such tag"
    raise RejectedError(f"Only a pushed tag such as v1.0 is released, and {what}.")


def find_requester(held: HeldJob, people: Mapping[str, str], policy: Policy) -> str:
    """Return the person who started a job, by their name in the policy; reject an unknown account."""
    name = {account.casefold(): name for account, name in people.items()}.get(held.account.casefold(), "")
    if not any(each.name == name and not each.machine for each in policy.signers):
        raise RejectedError(
            f"{as_word(held.account)} started this job, and is no person of the policy. "
            "The operator of the gate can add the account to [gate.people]. Then run the job again."
        )
    return name


def answer_job(job: JobRelease, requests: Sequence[SeenRequest], *, gate: str) -> JobAnswer:
    """Answer a held job by the requests for its version, oldest first; ``gate`` is the gate's own name."""
    same = [each for each in requests if job.may_run_by(each)]
    if approved := [each for each in same if each.condition in _COUNTING]:
        return _answer_approved(job, min(approved, key=lambda each: _COUNTING.index(each.condition)))
    if waiting := [each for each in same if each.ending is None]:
        return _answer_waiting(job, waiting[0], requests)
    counting = [each for each in requests if each.condition in _COUNTING]
    if not counting and any(each.condition is Condition.REVOKED for each in requests):
        return JobAnswer(AnswerKind.REJECT, f"{job} is revoked. Release a new version.")
    settled = [
        each for each in counting if each.request.action is Action.RELEASE or not job.has_files_of(each)
    ]
    if any(each.job is None and job.has_files_of(each) for each in settled):
        return JobAnswer(
            AnswerKind.HOLD, f"{job} is approved, but the coordinator does not say for which job."
        )
    if settled:
        return JobAnswer(
            AnswerKind.REJECT,
            f"{job} was approved for other files, another commit or another workflow than this job has. "
            "Release this commit as a new version.",
        )
    for each in reversed(same):
        if each.ending in _ENDED and each.ended_at and each.ended_at >= job.started_at:
            by = f" by {names_text(each.rejected_by)}" if each.rejected_by else ""
            return JobAnswer(
                AnswerKind.REJECT, f"{job} {_ENDED[each.ending]}{by}. Run the job again to ask anew."
            )
    own = [each for each in requests if each.request.signer == gate]
    if own and _was_replaced(job, own[-1]):
        return JobAnswer(
            AnswerKind.REJECT,
            f"The files of {job} were replaced while people decided. Run the job again to ask anew.",
        )
    still_open = [each.request.digest for each in own if each.ending is None]
    return JobAnswer(AnswerKind.REQUEST, supersedes=still_open[-1] if still_open else None)


def _answer_approved(job: JobRelease, seen: SeenRequest) -> JobAnswer:
    proof = seen.proof
    if seen.condition is Condition.HELD:
        return JobAnswer(
            AnswerKind.HOLD, f"{job} is held. To see why: quorumseal show {job.product}@{job.version}"
        )
    if seen.condition is Condition.AWAITS_WITNESS:
        return JobAnswer(AnswerKind.HOLD, f"{job} is approved, and waits for a witness.")
    if isinstance(proof, str):
        return JobAnswer(AnswerKind.HOLD, f"{job} is approved, and no bundle proves it yet: {proof}.")
    if proof.commit.ceremony.request.digest != seen.request.digest:
        return JobAnswer(AnswerKind.HOLD, f"{job} is approved, but the bundle is another request's.")
    how = "approved" if seen.request.action is Action.RELEASE else "released by break-glass"
    people = "; ".join(f"{each.role}: {', '.join(each.signers)}" for each in proof.tally.seats)
    return JobAnswer(AnswerKind.RELEASE, f"{job} is {how}. {people}")


def _answer_waiting(job: JobRelease, seen: SeenRequest, requests: Sequence[SeenRequest]) -> JobAnswer:
    turns = (f"{role}: {names_text(names, 'or')}" for role, names in seen.awaits.items() if names)
    says = f"{job} waits for its quorum ({'; '.join(turns) or 'it is being counted'})."
    if not job.is_reversible and any(each.condition is Condition.PROVISIONAL for each in requests):
        says += " A break-glass is not enough: what this job publishes cannot be taken back."
    return JobAnswer(AnswerKind.HOLD, f"{says} To approve it: quorumseal approve {job.product}@{job.version}")


def _was_replaced(job: JobRelease, seen: SeenRequest) -> bool:
    """Whether the gate asked for other files of this same attempt."""
    return seen.job == job.job and seen.request.signed_at >= job.started_at and not job.has_files_of(seen)
