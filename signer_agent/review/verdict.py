# SPDX-License-Identifier: Apache-2.0
"""The verdict of a review: how many things must, or should, be explained before its signer approves."""

from collections import Counter
from collections.abc import Iterator

from quorumseal.artifacts.contents.change import Weight
from quorumseal.artifacts.contents.changes_screen import NOT_CLEARED
from quorumseal.refusal import Refusal
from quorumseal.rules.ceremony.losses import explain_losses
from quorumseal.rules.policy.policy import KINDS_OF_RELEASE
from quorumseal.rules.statements.signed import Signed
from quorumseal.rules.statements.statements import Check, CheckOutcome, Decision
from quorumseal.terminal import Mark
from quorumseal.terminal.amounts import count_text
from quorumseal.value import Value
from signer_agent.review.review import Involvement, Review, find_changed_digests


class ReviewVerdict(Value):
    """What a signer needs to know first."""

    dangers: int
    questions: int
    can_sign: bool
    """Whether this signer is asked to decide."""

    @property
    def warnings(self) -> int:
        return self.dangers + self.questions

    @property
    def mark(self) -> Mark:
        return Mark.FAILED if self.dangers else Mark.WARNING if self.questions else Mark.UNKNOWN

    @property
    def text(self) -> str:
        if self.dangers:
            explained = f"{count_text(self.dangers, 'thing')} must be explained"
            return f"Do not sign yet: {explained}" if self.can_sign else explained
        if self.questions:
            asked = f"{count_text(self.questions, 'thing')} to explain"
            return f"Ask before you sign: {asked}" if self.can_sign else asked
        return NOT_CLEARED


def find_verdict(review: Review) -> ReviewVerdict | None:
    """Return the verdict; None for a review that has not looked into the release."""
    if review.comparison is None or review.request.statement.kind not in KINDS_OF_RELEASE:
        return None
    weights = Counter(_weigh(review))
    deciding = (Involvement.AWAITED, Involvement.NOT_NEEDED, Involvement.DECIDED, Involvement.CONFLICT)
    return ReviewVerdict(
        dangers=weights[Weight.DANGER],
        questions=weights[Weight.QUESTION],
        can_sign=review.involvement in deciding,
    )


def require_no_warning(review: Review) -> None:
    """Refuse an approval by ``--yes`` under any ✗ or !: only a person who saw it may sign despite it."""
    if (verdict := find_verdict(review)) is not None and verdict.warnings:
        raise Refusal(
            "decision.warnings",
            f"--yes overrides no warning, and the review shows {verdict.warnings}: nothing was signed",
            hint="read them, then approve at a terminal, without --yes",
        )


def _weigh(review: Review) -> Iterator[Weight]:
    """Yield the weight of everything that the screen marks with ✗ or !."""
    assert review.comparison is not None  # noqa: S101 - the caller has looked
    yield from (change.weight for change in review.comparison.changes)
    for check in review.checks:
        if check.outcome is not CheckOutcome.PASS:
            yield Weight.DANGER if check.name in review.own_checks else Weight.QUESTION
    yield from (Weight.QUESTION for _ in find_waivers(review))
    request, about, replaced = review.request.statement, review.background.earlier, review.superseded
    questions = (
        review.changed_pages,
        explain_losses(review.ceremony, at=review.at, say=str),
        about and request.earlier and find_changed_digests(about.chain.ceremony.request.statement, request),
        request.supersedes and (replaced is None or find_changed_digests(replaced, request)),
    )
    yield from (Weight.QUESTION for is_so in questions if is_so)
    dangers = (
        review.background.refusal is not None,
        review.findings.refusal is not None or review.findings.outcome is CheckOutcome.FAIL,
        bool(review.history.bad_files),
        review.conflict is not None,
        review.has_unknown_decision,
    )
    yield from (Weight.DANGER for is_so in dangers if is_so)


def find_waivers(review: Review) -> Iterator[tuple[Signed[Decision], Check]]:
    """Yield the checks that others waived, with their approvals."""
    for decision in review.other_decisions:
        for check in decision.statement.checks:
            if check.outcome is CheckOutcome.WAIVED:
                yield decision, check
