# SPDX-License-Identifier: Apache-2.0
"""Draws what this agent found in a release: the verdict first, then what is new, then the checks."""

from quorumseal.artifacts.contents.changes_screen import draw_changes
from quorumseal.evidence.checks import CheckResult
from quorumseal.rules.policy.policy import ARTIFACTS_CHECK
from quorumseal.rules.policy.quorum import join_words
from quorumseal.rules.statements.statements import CheckOutcome
from quorumseal.terminal import Foreign, Mark, Screen
from quorumseal.terminal.times import day_text
from quorumseal.value import Plain, plain
from signer_agent.review.review import Review
from signer_agent.review.verdict import find_verdict, find_waivers

_MAX_DETAILS = 3
_MAX_CHARS = 300


def draw_verdict(screen: Screen, review: Review) -> None:
    """Draw the verdict, and who waived which check: those who approve later have to agree."""
    if (verdict := find_verdict(review)) is not None:
        screen.verdict(verdict.mark, verdict.text)
    for decision, check in find_waivers(review):
        reason = review.observation.texts.get(decision.statement.reason or "")
        said = Foreign(reason, _MAX_CHARS) if reason else "the coordinator does not show why"
        screen.item(Mark.WARNING, f"{decision.signer} waived {check.name}:", said)


def draw_comparison(screen: Screen, review: Review) -> None:
    comparison = review.comparison
    if comparison is None:
        return
    screen.heading(_describe_last(review))
    if comparison.last is None:
        screen.item(Mark.RECORD, "Compared with no earlier release: everything in it counts as new")
    draw_changes(screen, comparison.changes)


def _describe_last(review: Review) -> str:
    assert review.comparison is not None  # noqa: S101 - the caller has looked
    last = review.comparison.last
    if last is None:
        return "What is new"
    who = "which you approved" if last.has_own_approval else "which was approved"
    return f"What is new since {last.request.version}, {who} on {day_text(last.approved_at)}"


def draw_checks(screen: Screen, review: Review) -> None:
    """Draw what this signer must state, and what else this agent found in the evidence."""
    needed = find_needed_checks(review)
    if review.comparison is None or not (needed or review.checks):
        return
    screen.heading("What must be checked" if needed else "What the evidence says")
    found = {result.name: result for result in review.checks}
    own = [name for name in needed if name in review.own_checks]
    rows = [*own, *(name for name in found if name not in own)]
    width = max(map(len, rows), default=0)
    for name in rows:
        if name in found:
            _draw_result(screen, found[name], width, is_own=name in own)
        else:
            screen.item(Mark.WAITING, f"{name:<{width}}  you answer for this: approve with --checked {name}")
    if others := [f"{name} ({join_words(needed[name])})" for name in needed if name not in rows]:
        screen.item(Mark.RECORD, f"Others answer for {join_words(others)}")


def find_needed_checks(review: Review) -> dict[str, tuple[str, ...]]:
    """Return each check that approvals must state, with the roles that answer for it."""
    needed = dict[str, tuple[str, ...]]()
    for role in (threshold.role for threshold in review.ceremony.quorum):
        for name in review.ceremony.needed_checks({role}):
            needed[name] = (*needed.get(name, ()), role)
    return {name: roles for name, roles in needed.items() if name != ARTIFACTS_CHECK}


def _draw_result(screen: Screen, result: CheckResult, width: int, *, is_own: bool) -> None:
    is_passed = result.outcome is CheckOutcome.PASS
    mark = result.mark if is_passed or is_own else Mark.WARNING
    says = f" {result.word_of} reports:" if result.word_of else ""
    screen.item(mark, f"{result.name:<{width}} {says}", Foreign(result.text, _MAX_CHARS))
    for detail in () if is_passed else result.details[:_MAX_DETAILS]:
        screen.quote(detail, limit=_MAX_CHARS)


def findings_json(review: Review) -> dict[str, Plain]:
    """Return what the screen says, for programs."""
    verdict, comparison = find_verdict(review), review.comparison
    last = comparison.last if comparison else None
    return {
        "verdict": {
            "dangers": verdict.dangers,
            "questions": verdict.questions,
            "text": verdict.text,
        }
        if verdict
        else None,
        "compared_with": {
            "version": last.request.version,
            "approved_at": plain(last.approved_at),
            "approved_by_you": last.has_own_approval,
        }
        if last
        else None,
        "changes": plain(comparison.changes) if comparison else None,
        "checks": plain(review.checks),
        "own_checks": plain(review.own_checks),
        "waivers": [
            {
                "signer": decision.signer,
                "check": check.name,
                "reason": review.observation.texts.get(decision.statement.reason or ""),
            }
            for decision, check in find_waivers(review)
        ],
    }
