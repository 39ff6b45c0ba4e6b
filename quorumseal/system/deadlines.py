# SPDX-License-Identifier: Apache-2.0
"""From ``3bd`` to the instants that a request signs."""

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Rule
from quorumseal.kernel.statements import MAX_OPEN_TIME
from quorumseal.rules.calendar import Span, add_span
from quorumseal.rules.notes import Unreadable, require_readable
from quorumseal.rules.policy_settings import PolicySettings

MIN_ROOM: Final = timedelta(days=7)
"""For each extension, and once more for a witness to come: after the expiry, none helps."""


def end_of(span: Span, start: datetime, settings: PolicySettings | Unreadable) -> datetime:
    if isinstance(span, timedelta):
        return start.astimezone(UTC) + span
    calendar = require_readable(settings).calendar
    return add_span(start, span, calendar, _load_zone(calendar.zone))


def plan_times(
    span: Span | None, rule: Rule | None, settings: PolicySettings | Unreadable, *, at: datetime
) -> tuple[datetime, datetime]:
    """Return the deadline and the expiry.  Only the expiry binds a dishonest coordinator, so it is near."""
    latest = at + (rule.lasts if rule and rule.lasts else MAX_OPEN_TIME)
    if isinstance(
        settings, Unreadable
    ):  # Only a hold is admitted then, and its rule limits how long it lasts.
        return latest if span is None else end_of(span, at, settings), latest
    deadline = (
        min(end_of(settings.deadline, at, settings), latest) if span is None else end_of(span, at, settings)
    )
    room = min(settings.max_extensions + 1, MAX_OPEN_TIME.days) * max(deadline - at, MIN_ROOM)
    return deadline, min(deadline + room, latest)


def _load_zone(name: str) -> tzinfo:
    if name == "UTC":
        return UTC
    from zoneinfo import ZoneInfo

    try:
        return ZoneInfo(name)
    except (LookupError, ValueError, OSError):
        reason = f"This machine does not know the time zone {name}"
        raise UserFacingError("usage.zone", reason, "Install tzdata, or say --deadline 3d.") from None
