# SPDX-License-Identifier: Apache-2.0
"""What ``doctor`` finds in an agent's home or a coordinator's folder."""

from quorumseal.cli.explanations import explain_to_member
from quorumseal.record.marks import Mark
from quorumseal.refusal import Refusal
from quorumseal.value import Value


class Diagnosis(Value):
    """One thing that was tried, in words that are safe to show."""

    mark: Mark
    says: str
    """A sentence without its full stop."""
    next_step: str = ""
    command: str = ""


def fine(says: str) -> Diagnosis:
    return Diagnosis(mark=Mark.FACT, says=says)


def warning(says: str, next_step: str, command: str = "") -> Diagnosis:
    return Diagnosis(mark=Mark.WARNING, says=says, next_step=next_step, command=command)


def wrong(says: str, next_step: str, command: str = "") -> Diagnosis:
    return Diagnosis(mark=Mark.ALARM, says=says, next_step=next_step, command=command)


def refused(refusal: Refusal) -> Diagnosis:
    explained = explain_to_member(refusal)
    return wrong(explained.reason, explained.next_step, explained.command)
