# SPDX-License-Identifier: Apache-2.0
"""From ``3bd`` to the instants that a request signs."""

from argparse import ArgumentParser, ArgumentTypeError
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.kernel.policy import Rule
from quorumseal.kernel.statements import MAX_OPEN_TIME
from quorumseal.rules.calendar import Span, add_span, read_span
from quorumseal.rules.notes import Unreadable, require_readable
from quorumseal.rules.policy_settings import PolicySettings

MIN_ROOM: Final = timedelta(days=7)
"""For each extension, and once more for a witness to come: after the expiry, none helps."""


def add_deadline_option(parser: ArgumentParser, about: str, *, required: bool = False) -> None:
    about += ", such as 12h, 2d or 3bd (business days)"
    parser.add_argument("--deadline", type=_read_span, required=required, metavar="TIME", help=about)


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


def _read_span(text: str) -> Span:
    try:
        return read_span(text)
    except FormatError as error:
        raise ArgumentTypeError(str(error.facts["detail"])) from None
