# SPDX-License-Identifier: Apache-2.0
"""Renders the dashboard's Jinja templates.

Every value is treated as untrusted: hidden characters are made visible, long text is truncated, and HTML is
escaped. Sanitizing every value prevents cross-site scripting (XSS), and spoofing with invisible or
bidirectional characters.
"""

from datetime import datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Final

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup, escape

from quorumseal.frozen import Frozen, format_timestamp
from quorumseal.record.key_kinds import KEY_KIND_LIMITS
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import visible

STATIC: Final = Path(__file__).parent / "static"
MAX_TEXT_CHARS: Final = 1000
_MAX_LINES: Final = 12


class PageLayout(Frozen):
    """The values that every page needs for its header, footer, and links."""

    organization: str
    is_demo: bool
    at: datetime
    size: int
    """The log's size, which the page's script polls to detect changes."""
    shows_quotes: bool
    """Whether findings are shown with their excerpts from files and reports."""
    critical_findings: tuple[tuple[str, str], ...] = ()
    """The critical findings about the whole organization, each with its next step."""


def render(template: str, frame: PageLayout, **values: object) -> bytes:
    """Render a template, named without its ``.html`` suffix, as UTF-8."""
    return environment().get_template(f"{template}.html").render(frame=frame, **values).encode()


@cache
def environment() -> Environment:
    """Return the shared Jinja environment, which sanitizes the result of every template expression."""
    jinja = Environment(
        autoescape=True,
        auto_reload=False,
        loader=FileSystemLoader(Path(__file__).parent / "templates"),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=_make_visible,
    )

    jinja.filters.update(
        counted=count_text,
        day=_day,
        instant=format_timestamp,
        lines=_lines,
        moment=time_text,
        names=names_text,
        span=span_text,
        whole=lambda text: escape(visible(text, limit=len(text))),
    )
    jinja.globals["KEY_KIND_LIMITS"] = KEY_KIND_LIMITS
    return jinja


def _make_visible(value: object) -> object:
    """Truncate a value and reveal its hidden characters. Jinja calls this for every template expression."""
    return value if isinstance(value, Markup) else visible(str(value), limit=MAX_TEXT_CHARS)


def _lines(text: str, max_lines: int | None = None) -> list[Markup]:
    """Split text into a limited number of escaped lines. The last line says how much text was omitted."""
    *first, last = text[:MAX_TEXT_CHARS].split("\n", (max_lines or _MAX_LINES) - 1)
    lines = [visible(line, limit=len(line)) for line in first]

    rest = last.replace("\n", " ") + text[MAX_TEXT_CHARS:]
    lines.append(visible(rest, limit=len(last)))
    return [escape(line) for line in lines]


def _day(at: datetime, now: datetime) -> str:
    day = f"{at.day} {at:%b}"
    return day if at.year == now.year else f"{day} {at.year}"


def span_text(span: timedelta) -> str:
    """Format a duration, rounded down, as ``19 min``, ``3 h 05``, ``1 day 11 h``, or ``5 days``."""
    total_minutes = max(span, timedelta()) // timedelta(minutes=1)
    total_hours, minutes = divmod(total_minutes, 60)
    days, hours = divmod(total_hours, 24)

    if days:
        text = count_text(days, "day")
        if hours and days < 3:
            text += f" {hours} h"
        return text
    if hours:
        return f"{hours} h {minutes:02}" if minutes else f"{hours} h"
    return f"{minutes} min" if minutes else "under 1 min"
