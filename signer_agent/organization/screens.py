# SPDX-License-Identifier: Apache-2.0
"""What the screens of this directory have in common."""

import sys
from collections.abc import Iterable
from datetime import datetime
from typing import Final

from quorumseal.governance.policy_warnings import advise, cost_of_lost_key
from quorumseal.governance.review import ProposalReview
from quorumseal.kernel.policy import Policy, Root
from quorumseal.policy_text.summary import describe
from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen

CARRY: Final = "Carry the file to a colleague, who sends it by quorumseal submit."
_GROUPS_IN_LINE: Final = 8


def open_screen(*, as_json: bool) -> Screen:
    """With ``--json``, what people must see goes to standard error."""
    return Screen(sys.stderr if as_json else sys.stdout)


def draw_policy(screen: Screen, root: Root, policy: Policy, *, at: datetime) -> None:
    screen.facts([*describe(root, policy), ("a lost key", cost_of_lost_key(root))])
    draw_marked(screen, Severity.WARNING, advise(root, policy, at=at))


def draw_marked(screen: Screen, severity: Severity, sentences: Iterable[str]) -> None:
    for sentence in sentences:
        screen.say(severity, sentence, indent=GAP)


def draw_code(screen: Screen, heading: str, code: str) -> None:
    groups = code.split()
    first, second = " ".join(groups[:-_GROUPS_IN_LINE]), " ".join(groups[-_GROUPS_IN_LINE:])
    screen.line(heading)
    screen.add(first, indent=GAP)
    screen.add(second, indent=GAP + " " * (len(first) - len(second)))


def draw_review(screen: Screen, review: ProposalReview) -> None:
    width = max((len(change.about) for change in review.differences), default=0)
    for policy_change in review.differences:
        screen.item(
            policy_change.about.ljust(width),
            policy_change.text,
            mark=Severity.WARNING if policy_change.weakens else Severity.FACT,
        )
    if not review.differences:
        screen.say(Severity.FACT, "Nothing changes", indent=GAP)
    if review.facts or review.warnings or review.unknowns:
        screen.line()
    draw_marked(screen, Severity.FACT, review.facts)
    draw_marked(screen, Severity.WARNING, review.warnings)
    draw_marked(screen, Severity.UNKNOWN, review.unknowns)
