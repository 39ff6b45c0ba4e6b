# SPDX-License-Identifier: Apache-2.0
"""Draws a release's timeline, using the timestamps that are recorded in the log."""

from collections.abc import Sequence
from datetime import UTC
from typing import Final

from quorumseal.record.timeline import TimelineEvent
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import day_text, time_text

MAX_SHOWN_EVENTS: Final = 30


def draw_timeline(screen: Screen, events: Sequence[TimelineEvent], *, whole: bool = False) -> None:
    """Draw the most recent events, or all events if ``whole`` is true."""
    shown = events if whole else events[-MAX_SHOWN_EVENTS:]
    screen.line("Timeline (UTC)")
    if earlier := len(events) - len(shown):
        screen.add(f"{count_text(earlier, 'earlier event')} (use --explain to see all events)")
    width, day = max((len(day_text(event.at)) for event in shown), default=0), ""
    for event in shown:
        before, day = day, day_text(event.at)
        label = f"{day if day != before else '':>{width}} {event.at.astimezone(UTC):%H:%M}"
        screen.item(label, event_text(event))
        if event.wrote is not None:
            screen.quote(event.wrote, indent=" " * (len(label) + 4), max_lines=6)


def event_text(event: TimelineEvent) -> str:
    """Describe an event in one line, such as ``alice approved (accepted 1 warning)``."""
    accepted = f" (accepted {count_text(len(event.despite), 'warning')})" if event.despite else ""
    until = "" if event.until is None else f" to {time_text(event.until)}"
    return f"{event.who} {event.description}{accepted}{until}" if event.who else event.description
