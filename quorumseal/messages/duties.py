# SPDX-License-Identifier: Apache-2.0
"""Explains a duty, including the rule that keeps work from finishing."""

from quorumseal.messages.errors import explain_to_member
from quorumseal.record.next_steps import NextStep
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.terminal.duty_text import situation_text
from quorumseal.terminal.summary_line import Viewer


def explain_duty(step: NextStep, record: ReleaseRecord, viewer: Viewer) -> str:
    """Say in complete sentences why a step is needed."""
    situation = situation_text(step, record, viewer)
    if step.refusal is None:
        return situation
    return f"{situation} {explain_to_member(step.refusal).reason}."
