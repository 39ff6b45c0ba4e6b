# SPDX-License-Identifier: Apache-2.0
"""Schedules reminders halfway to a deadline and shortly before it.

With a business calendar, reminders are sent during working hours. Urgent requests pass no calendar.
"""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final
from zoneinfo import ZoneInfo

from quorumseal.rules.calendar import BusinessCalendar, working_periods
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.state import LogState

LAST_CALL: Final = timedelta(hours=2)
MIN_REMINDER_GAP: Final = timedelta(hours=1)


def find_calendar(state: LogState) -> BusinessCalendar | None:
    """Return the organization's calendar. If it is unreadable, notifications are sent at any hour."""
    return None if isinstance(state.settings, Unreadable) else state.settings.calendar


def in_working_time(at: datetime, calendar: BusinessCalendar | None) -> datetime:
    """Return ``at`` if it is within working hours, or else the start of the next working period."""
    if calendar is None:
        return at
    zone = ZoneInfo(calendar.zone)
    return next(
        max(starts, at)
        for starts, ends in working_periods(calendar, zone, at.astimezone(zone).date())
        if at < ends
    )


def half_time(start: datetime, end: datetime, calendar: BusinessCalendar | None) -> datetime:
    """Return the midpoint between two times, postponed to working hours if there is a calendar."""
    return in_working_time(start + (end - start) / 2, calendar)


def reminder_times(start: datetime, end: datetime, calendar: BusinessCalendar | None) -> list[datetime]:
    """Return the reminder times for a deadline. With a calendar, even the last is within working hours."""
    last = end - LAST_CALL if calendar is None else _last_call(start, end, calendar)
    times = [start]
    for instant in sorted((half_time(start, end, calendar), last)):
        if times[-1] + MIN_REMINDER_GAP <= instant < end:
            times.append(instant)
    return times[1:]


def newest_of(start: datetime, times: Iterable[datetime], *, at: datetime) -> datetime:
    """Return the latest of the times that has passed, so that several missed reminders result in only one."""
    return max([start, *(instant for instant in times if instant <= at)])


def _last_call(start: datetime, end: datetime, calendar: BusinessCalendar) -> datetime:
    zone, call = ZoneInfo(calendar.zone), start
    for starts, ends in working_periods(calendar, zone, start.astimezone(zone).date()):
        if starts + MIN_REMINDER_GAP > end:
            break
        call = max(starts, min(ends, end) - LAST_CALL)
    return call
