# SPDX-License-Identifier: Apache-2.0
"""What the gate tells its operator: a line for each event."""

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import Final

from quorumseal.cli.explanations import explain_to_member
from quorumseal.record.marks import Mark
from quorumseal.refusal import FormatError, Refusal
from quorumseal.terminal.foreign_text import visible
from quorumseal.terminal.screen import Screen
from quorumseal.value import Value, instant_text
from quorumseal_addons.forges.held_job import GuardedJob, HeldJob, Protection

_MAX_LINE_CHARS: Final = 1500


class GateEvent(StrEnum):
    """What a message of the gate is about."""

    HELD = "held"
    REQUESTED = "requested"
    WAITS = "waits"
    RELEASED = "released"
    REJECTED = "rejected"
    GONE = "gone"
    """The forge holds the job no more, without an answer of the gate."""
    TROUBLE = "trouble"
    """A forge or the coordinator does not answer: nothing is released, and the gate goes on."""
    BACK = "back"
    FLOODED = "flooded"
    """More jobs wait at the forge than the gate can see."""


class GateMessage(Value):
    """A line for the gate's operator."""

    type: GateEvent | Protection
    at: datetime
    guarded: GuardedJob
    held: HeldJob | None = None
    text: str = ""


_LINES: Final[Mapping[GateEvent | Protection, tuple[Mark, str]]] = {
    Protection.GUARDING: (Mark.FACT, "Guarding {environment}"),
    Protection.UNGUARDED: (Mark.ALARM, "Nothing guards {environment}. {text}"),
    Protection.UNSURE: (Mark.UNKNOWN, "Cannot see whether the gate guards {environment}. {text}"),
    GateEvent.HELD: (Mark.WAITING, "{job} waits at {repository}"),
    GateEvent.REQUESTED: (Mark.WAITING, "{text}"),
    GateEvent.WAITS: (Mark.WAITING, "{text}"),
    GateEvent.RELEASED: (Mark.PROVED, "{job} may run: {text}"),
    GateEvent.REJECTED: (Mark.ALARM, "{job} may not run: {text}"),
    GateEvent.GONE: (Mark.FACT, "{job} waits no more: it was cancelled, or started anew"),
    GateEvent.TROUBLE: (Mark.WARNING, "{job} must wait: {text}"),
    GateEvent.BACK: (Mark.FACT, "{job} can be asked again"),
    GateEvent.FLOODED: (Mark.WARNING, "{job}: {text}"),
}


def draw_message(screen: Screen, told: GateMessage) -> None:
    (mark, words), guarded, held = _LINES[told.type], told.guarded, told.held
    line = words.format(
        job=f"{guarded.product} {held.tag or held.runs.commit} (run {held.key})"
        if held
        else guarded.repository,
        repository=guarded.repository,
        environment=f"the environment {guarded.environment} of {guarded.repository}",
        text=told.text,
    )
    screen.say(mark, f"{told.at.astimezone():%H:%M:%S} {visible(line, limit=_MAX_LINE_CHARS)}")


def message_json(told: GateMessage) -> dict[str, str]:
    guarded, held = told.guarded, told.held
    said = {"at": instant_text(told.at), "event": str(told.type), "text": told.text}
    said |= {"product": guarded.product, "repository": guarded.repository, "environment": guarded.environment}
    return said | ({"key": held.key, "tag": held.tag, "account": held.account} if held else {})


def trouble_text(error: Exception) -> str:
    if isinstance(error, FormatError):
        return f"An answer cannot be read: {error.facts['detail']}."
    if isinstance(error, Refusal):
        explained = explain_to_member(error)
        return f"{explained.reason}. {explained.next_step} {explained.command}".rstrip()
    return str(error)
