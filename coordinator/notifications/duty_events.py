# SPDX-License-Identifier: Apache-2.0
"""Tells people what they newly owe, according to the next steps of all unfinished releases.

One policy change can interrupt a hundred requests, so each person gets one message for all their new duties.
This module never decides who can do what, and takes all advice from ``quorumseal.terminal.duty_text``.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime, timedelta
from typing import Final

from coordinator.publishing.signing_facts import find_unsigned_releases
from quorumseal.channels.notification import COMMAND_INDENT, Notification
from quorumseal.frozen import Frozen, replace
from quorumseal.messages.duties import explain_duty
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.terminal.duty_text import find_command, offer_revocation
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.summary_line import Viewer

_ANNOUNCED_SEPARATELY: Final = (
    PendingAction.DECIDE,
    PendingAction.VETO,
    PendingAction.WITNESS,
    PendingAction.REPORT,
    PendingAction.WITHDRAW,
)
"""These steps have messages of their own, with deadlines, reminders, or links for phones."""
_DELAYS: Final = {
    PendingAction.RERUN_JOB: timedelta(minutes=1),
    PendingAction.ATTEND_HOLDER: timedelta(minutes=1),
}
"""The time in which the coordinator can resume a CI job's request, or a holder can restart, unannounced."""
_URGENT: Final = (PendingAction.ESCALATE_AGAIN, PendingAction.REVOKE, PendingAction.HOLD)
_MAX_LISTED_DUTIES: Final = 10


class DutyMessage(Frozen):
    """One step of a release, in the words for one recipient."""

    recipient: str
    release: str
    step: NextStep
    explanation: str
    label: str
    command: str

    @property
    def identity(self) -> str:
        """A text that changes only if the recipient has to be told again."""
        holders = [holder.name for holder in self.step.holders]
        places = " ".join([*holders, *self.step.targets])
        return f"{self.recipient} {self.step.action} {self.step.request} {places} {self.command}"

    @property
    def delay(self) -> timedelta:
        """How long the duty must have existed before it is announced."""
        return _DELAYS.get(self.step.action, timedelta(0))


def list_unfinished_releases(
    get_value: Callable[[str, str], bytes | None], state: LogState, history: LogHistory, *, at: datetime
) -> list[str]:
    """Return each ``PRODUCT@VERSION`` for which anyone may have a duty."""
    unfinished = find_unfinished_versions(state, history, at=at)
    releases = {f"{product}@{version}" for product, version in unfinished}
    releases.update(find_unsigned_releases(get_value, history))
    return sorted(releases)


def assign_duties(
    record: ReleaseRecord, state: LogState, reaches: Callable[[str], bool]
) -> Iterator[DutyMessage]:
    """Yield each owed step for its signers, or for the administrators if no signer can be notified."""
    for step in _owed_steps(record):
        reachable_signers = {name for name in step.signers if reaches(name)}
        recipients = reachable_signers or state.root.persons

        for name in sorted(recipients):
            viewer = Viewer(name=name)
            if suggestion := find_command(step, record, viewer):
                label, command = suggestion
                yield DutyMessage(
                    recipient=name,
                    release=f"{record.product}@{record.version}",
                    step=step,
                    explanation=_explain_with_alternative(step, record, viewer),
                    label=label,
                    command=command,
                )


def _explain_with_alternative(step: NextStep, record: ReleaseRecord, viewer: Viewer) -> str:
    explanation = explain_duty(step, record, viewer)
    if revocation := offer_revocation(record, viewer):
        label, command = revocation
        return f"{explanation}\n{label}\n{COMMAND_INDENT}{command}"
    return explanation


def _owed_steps(record: ReleaseRecord) -> Iterator[NextStep]:
    for step in record.next_steps:
        is_owed = bool(step.signers) and not step.is_optional
        if not is_owed or step.action in _ANNOUNCED_SEPARATELY:
            continue

        if step.holders:
            # Each holder has its own operator, and may need a different command.
            for holder in step.holders:
                yield replace(step, signers=(holder.name,), holders=(holder,))
        else:
            yield step


def summarize_duties(duties: Sequence[DutyMessage], *, since: datetime) -> Notification:
    """Return one message for some duties of one recipient, the newest of which was found at ``since``."""
    # Several requests can lead to the same advice, such as the holds of two people.
    distinct = {(duty.explanation, duty.command): duty for duty in duties}.values()
    ordered = sorted(distinct, key=lambda duty: list(PendingAction).index(duty.step.action), reverse=True)
    first = ordered[0]
    releases = list(dict.fromkeys(duty.release.replace("@", " ") for duty in ordered))

    tasks = defaultdict(list)
    for duty in ordered:
        tasks[duty.label, duty.command].append(duty.explanation)

    if len(tasks) == 1:
        (explanations,) = tasks.values()
        paragraphs = [_describe_task(explanations, first.label)]
        command = first.command
    else:
        paragraphs = [f"You have {len(tasks)} new tasks for {names_text(releases)}."]
        for (label, task_command), explanations in list(tasks.items())[:_MAX_LISTED_DUTIES]:
            paragraphs.append(f"{_describe_task(explanations, label)}\n{COMMAND_INDENT}{task_command}")
        paragraphs.append("To see everything that is waiting:")
        command = "quorumseal list"

    headline = "Urgent action needed" if first.step.action in _URGENT else "Action needed"
    scope = releases[0] if len(releases) == 1 else f"{len(releases)} releases"
    return Notification(
        kind="duties",
        about=" ".join([str(since), *(duty.identity for duty in duties)]),
        at=since,
        to=frozenset({first.recipient}),
        subject=f"{headline}: {scope}",
        paragraphs=tuple(paragraphs),
        command=command,
    )


def _describe_task(explanations: Sequence[str], label: str) -> str:
    """Give the reasons for one command, followed by the advice that they share."""
    return "\n".join([*explanations[:_MAX_LISTED_DUTIES], label])
