# SPDX-License-Identifier: Apache-2.0
"""Draws the parts that several policy and key commands display: policies, reviews, and verification codes."""

import sys
from collections.abc import Iterable
from datetime import datetime
from functools import partial
from typing import Final

from quorumseal.cli.prompts import declined, is_confirmed
from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Policy, Root
from quorumseal.messages.first_policy import describe_first_policy
from quorumseal.messages.policy_changes import describe_change
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.policy_warnings import find_warnings
from quorumseal.policy.proposal_review import ProposalReview
from quorumseal.policy.report_types import PolicyChange
from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen

TRANSFER_HINT: Final = 'Take the transfer file to any connected agent, and run "quorumseal submit FILE".'
_GROUPS_IN_LINE: Final = 8


def open_screen(*, as_json: bool) -> Screen:
    """Return the screen for human-readable output, which goes to standard error if ``--json`` is used."""
    return Screen(sys.stderr if as_json else sys.stdout)


def draw_policy(screen: Screen, root: Root, policy: Policy, *, at: datetime) -> None:
    """Draw the summary of a policy, followed by the warnings about it."""
    screen.facts(describe_policy(root, policy))
    draw_marked(screen, Severity.WARNING, notice_texts(find_warnings(root, policy, at=at)))


def draw_first_policy(screen: Screen, root: Root, policy: Policy, *, at: datetime) -> None:
    """Ask whether to create an organization, and draw the short summary of its policy with the warnings."""
    screen.say(Severity.WAITING, f"Create the organization {root.organization}?")
    screen.facts(describe_first_policy(root, policy, at=at))
    draw_marked(screen, Severity.WARNING, notice_texts(find_warnings(root, policy, at=at)))
    screen.say(Severity.FACT, "All other settings are the defaults.", indent=GAP)


def draw_marked(screen: Screen, severity: Severity, sentences: Iterable[str]) -> None:
    """Draw each sentence indented, after the mark of the given severity."""
    for sentence in sentences:
        screen.say(severity, sentence, indent=GAP)


def draw_code(screen: Screen, heading: str, code: str) -> None:
    """Draw a verification code on two right-aligned lines, so that it is easy to read aloud."""
    groups = code.split()
    first = " ".join(groups[:-_GROUPS_IN_LINE])
    second = " ".join(groups[-_GROUPS_IN_LINE:])

    screen.line()
    screen.line(heading)
    screen.add(first, indent=GAP)
    screen.add(second, indent=GAP + " " * (len(first) - len(second)))


def code_as_argument(code: str) -> str:
    """Return a verification code as a single word, which can be pasted after ``--code`` without quotes."""
    return code.replace(": ", ":").replace(" ", "-")


def draw_review(screen: Screen, review: ProposalReview, *, if_unchanged: str) -> None:
    """Draw the changes in a proposal, followed by its consequences, warnings, and open questions."""
    for change in review.differences:
        if change.weakens:
            draw = partial(_draw_change, screen, Severity.WARNING, change)
            screen.keep_in_view(draw, is_urgent=change.kind.startswith("rule_"))
        else:
            _draw_change(screen, Severity.FACT, change)
    if not review.differences:
        screen.say(Severity.FACT, if_unchanged, indent=GAP)

    if review.consequences or review.warnings or review.unknowns:
        screen.line()
    draw_marked(screen, Severity.FACT, notice_texts(review.consequences))
    draw_marked(screen, Severity.WARNING, notice_texts(review.warnings))
    draw_marked(screen, Severity.UNKNOWN, notice_texts(review.unknowns))


def _draw_change(screen: Screen, severity: Severity, change: PolicyChange) -> None:
    heading, details = describe_change(change)
    screen.say(severity, heading, indent=GAP)

    # A long text continues to the right of its label, so that it cannot imitate another label.
    for detail in details:
        screen.item(detail.label, detail.text, indent=GAP * 2)


def confirm_no_spare(*, yes: bool) -> None:
    """Make the user type "no spare" to sign a policy that one lost key would lock. ``--yes`` is refused."""
    if yes:
        raise UserFacingError(
            "proposal.needs_review",
            "Nothing was signed, because --yes cannot agree to a policy that leaves no spare administrator",
            'Keep one more administrator, for example with the --successor option of "team remove". To '
            "accept the risk instead, run this command again in a terminal without --yes.",
            cause="no_spare",
        )

    if not is_confirmed("sign", word="no spare"):
        raise declined()
