# SPDX-License-Identifier: Apache-2.0
"""When people are reminded: at half time, and shortly before the end.  Only what is urgent wakes anybody."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final
from zoneinfo import ZoneInfo

from quorumseal.rules.calendar import BusinessCalendar, shifts
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.state import LogState

LAST_CALL: Final = timedelta(hours=2)
MIN_REMINDER_GAP: Final = timedelta(hours=1)


def find_calendar(state: LogState) -> BusinessCalendar | None:
    """Return the organization's calendar. If it is unreadable, notifications are sent at any hour."""
    return None if isinstance(state.settings, Unreadable) else state.settings.calendar


def in_working_time(at: datetime, calendar: BusinessCalendar | None) -> datetime:
    """Return the instant itself, or else when work starts next."""
    if calendar is None:
        return at
    zone = ZoneInfo(calendar.zone)
    return next(
        max(starts, at) for starts, ends in shifts(calendar, zone, at.astimezone(zone).date()) if at < ends
    )


def half_time(start: datetime, end: datetime, calendar: BusinessCalendar | None) -> datetime:
    """Without a calendar, any hour will do."""
    return in_working_time(start + (end - start) / 2, calendar)


def reminder_times(start: datetime, end: datetime, calendar: BusinessCalendar | None) -> list[datetime]:
    """The last call comes while people still work, even if the end is on a Sunday."""
    last = end - LAST_CALL if calendar is None else _last_call(start, end, calendar)
    times = [start]
    for instant in sorted((half_time(start, end, calendar), last)):
        if times[-1] + MIN_REMINDER_GAP <= instant < end:
            times.append(instant)
    return times[1:]


def newest_of(start: datetime, times: Iterable[datetime], *, at: datetime) -> datetime:
    """Who has missed several reminders gets only one."""
    return max([start, *(instant for instant in times if instant <= at)])


def _last_call(start: datetime, end: datetime, calendar: BusinessCalendar) -> datetime:
    zone, call = ZoneInfo(calendar.zone), start
    for starts, ends in shifts(calendar, zone, start.astimezone(zone).date()):
        if starts + MIN_REMINDER_GAP > end:
            break
        call = max(starts, min(ends, end) - LAST_CALL)
    return call
