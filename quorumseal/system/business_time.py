# SPDX-License-Identifier: Apache-2.0
"""Converts a duration such as ``3bd`` (three business days) to the deadline and expiry of a request.

This module is not part of ``quorumseal.rules`` because it reads the time zone database of the system.
"""

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Rule
from quorumseal.kernel.statements import MAX_OPEN_TIME
from quorumseal.replay.receipts import MAX_REQUEST_AGE, published_targets
from quorumseal.statements.calendar import Duration, add_duration
from quorumseal.statements.notes import Unreadable, require_readable
from quorumseal.statements.policy_settings import PolicySettings

_MIN_MARGIN: Final = timedelta(days=7)
"""The minimum time that a request's expiry reserves for each extension, and once more for witnesses."""


def end_of(span: Duration, start: datetime, settings: PolicySettings | Unreadable) -> datetime:
    """Return the time at which a duration ends. Business time is counted in the policy's calendar."""
    if isinstance(span, timedelta):
        return start.astimezone(UTC) + span
    calendar = require_readable(settings).calendar
    return add_duration(start, span, calendar, _load_zone(calendar.zone))


def plan_times(
    span: Duration | None,
    product: str,
    rule: Rule | None,
    settings: PolicySettings | Unreadable,
    *,
    at: datetime,
) -> tuple[datetime, datetime]:
    """Return the deadline and the expiry of a new request.

    A dishonest coordinator can ignore the deadline, but not the expiry. The expiry is therefore set no later
    than is necessary to leave time for the permitted extensions and for a witness to cosign.

    Args:
        span: The time until the deadline, or None for the policy's default.
        product: The product. If it has a publisher, the default deadline leaves time for the delivery.
        rule: The rule for the request. A break-glass or hold rule limits the expiry to its duration.
        settings: The settings of the active policy.
        at: The time at which the request is signed.
    """
    latest = at + (rule.duration if rule and rule.duration else MAX_OPEN_TIME)
    # If the settings are unreadable, only a hold can be requested, and its rule limits its duration.
    if isinstance(settings, Unreadable):
        return latest if span is None else end_of(span, at, settings), latest
    limit = min(latest, at + MAX_REQUEST_AGE) if published_targets(settings, product) else latest
    deadline = (
        min(end_of(settings.deadline, at, settings), limit) if span is None else end_of(span, at, settings)
    )
    margin = min(settings.max_extensions + 1, MAX_OPEN_TIME.days) * max(deadline - at, _MIN_MARGIN)
    return deadline, min(deadline + margin, latest)


def _load_zone(name: str) -> tzinfo:
    if name == "UTC":
        return UTC
    from zoneinfo import ZoneInfo

    try:
        return ZoneInfo(name)
    except (LookupError, ValueError, OSError):
        reason = f"The policy's time zone, {name}, is not in this computer's time zone database"
        next_step = "Install tzdata, or specify a deadline in calendar time, such as --deadline 3d."
        raise UserFacingError("usage.install", reason, next_step, cause="zone") from None
