# SPDX-License-Identifier: Apache-2.0
"""Explains a duty, including the rule that keeps work from finishing."""

from typing import Final

from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.terminal.duty_text import remark_text, severity_of, situation_text, still_published_text
from quorumseal.terminal.summary_line import Viewer

_CLEAR_FROM_STATUS: Final = (PendingAction.REPORT, PendingAction.PUBLISH, PendingAction.RATIFY)


def explain_duty(step: NextStep, record: ReleaseRecord, viewer: Viewer) -> str:
    """Say in complete sentences why a step is needed."""
    explanation = _with_refusal(situation_text(step, record, viewer), step)
    warning = still_published_text(record)
    if warning and step.action is not PendingAction.REPORT:
        return f"{explanation} {warning}"
    return explanation


def list_remarks(record: ReleaseRecord) -> list[tuple[Severity, str]]:
    """Return what a screen must add to a release's status to explain its next steps, most urgent first."""
    remarks = []
    if warning := still_published_text(record):
        remarks.append((Severity.WARNING, warning))

    for step in reversed(record.next_steps):
        remark = remark_text(step, record)
        if remark and step.action not in _CLEAR_FROM_STATUS:
            remarks.append((severity_of(step), _with_refusal(remark, step)))
    return list(dict.fromkeys(remarks))


def _with_refusal(text: str, step: NextStep) -> str:
    if step.refusal is None:
        return text

    from quorumseal.messages.errors import explain_to_member  # This import is slow.

    return f"{text} {explain_to_member(step.refusal).reason}."
