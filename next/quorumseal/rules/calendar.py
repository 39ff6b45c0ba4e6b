# SPDX-License-Identifier: Apache-2.0
"""Deadlines as people say them: ``3d`` by the clock, ``3bd`` or ``8bh`` by working time.

The requester resolves working time once; everybody else reads instants.
"""

from datetime import datetime, timedelta, tzinfo
from typing import Annotated, TypeAlias

from quorumseal.proofs.strict_json.objects import JsonObject, text_format
from quorumseal.value import Value


class WorkingTime(Value):
    """A number of business days or hours."""

    count: int
    in_days: bool


def read_span(text: str) -> timedelta | WorkingTime:
    """Read ``90s``, ``10m``, ``72h``, ``3d``, ``3bd`` or ``8bh``."""
    raise NotImplementedError


def write_span(span: timedelta | WorkingTime) -> str:
    raise NotImplementedError


Span: TypeAlias = Annotated[timedelta | WorkingTime, text_format(read_span, write_span)]


class Calendar(JsonObject):
    """When an organisation works.  It lists its own holidays, so all programs agree."""

    zone: str = "UTC"
    days: tuple[str, ...] = ("monday", "tuesday", "wednesday", "thursday", "friday")
    starts: str = "09:00"
    ends: str = "17:00"
    holidays: tuple[str, ...] = ()
    """Such as ``2027-01-01``."""


def add_span(start: datetime, span: Span, calendar: Calendar, zone: tzinfo) -> datetime:
    """Return when a span ends.  The caller loads the calendar's zone: no pure function knows its rules."""
    raise NotImplementedError
