# SPDX-License-Identifier: Apache-2.0
"""Fills the templates.  They treat every text as foreign: it is made visible, cut short and escaped."""

from datetime import datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Final

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from markupsafe import Markup, escape

from quorumseal.frozen import Frozen, instant_text
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import visible
from quorumseal_addons.dashboard.views.row import ReleaseRow

STATIC: Final = Path(__file__).parent / "static"
MAX_TEXT_CHARS: Final = 1000
_MAX_LINES: Final = 12


class PageLayout(Frozen):
    """What stands around every page."""

    organisation: str
    is_demo: bool
    at: datetime
    size: int | None
    """Of the log, which a page's script asks for again; None in a pack, whose pages are files."""
    shows_quotes: bool

    @property
    def is_pack(self) -> bool:
        return self.size is None

    def address(self, page: str) -> str:
        if self.is_pack:
            return "index.html" if page == "audit" else f"{page}.html"
        return f"/{page}"

    def address_of(self, row: ReleaseRow) -> str:
        """In a pack it has no version: file systems take two for one.  Names need no quoting."""
        if self.is_pack:
            return f"release-{row.first_request.partition(':')[2][:32]}.html"
        return f"/releases/{row.product}/{row.version}"


def render(template: str, frame: PageLayout, **values: object) -> bytes:
    return environment().get_template(f"{template}.html").render(frame=frame, **values).encode()


@cache
def environment() -> Environment:
    made = Environment(
        autoescape=True,
        auto_reload=False,
        loader=FileSystemLoader(Path(__file__).parent / "templates"),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=_make_visible,
    )
    made.filters.update(
        counted=count_text,
        day=_day,
        instant=instant_text,
        lines=_lines,
        moment=time_text,
        names=names_text,
        span=span_text,
        whole=lambda text: escape(visible(text, limit=len(text))),
    )
    return made


def _make_visible(value: object) -> object:
    """Every expression of every template passes here."""
    return value if isinstance(value, Markup) else visible(str(value), limit=MAX_TEXT_CHARS)


def _lines(text: str) -> list[Markup]:
    """Return a few lines; the last says how much is left out."""
    *first, last = text[:MAX_TEXT_CHARS].split("\n", _MAX_LINES - 1)
    rest = visible(last.replace("\n", " ") + text[MAX_TEXT_CHARS:], limit=len(last))
    return [*(escape(visible(each, limit=len(each))) for each in first), escape(rest)]


def _day(at: datetime, now: datetime) -> str:
    return f"{at.day} {at:%b}" + ("" if at.year == now.year else f" {at.year}")


def span_text(span: timedelta) -> str:
    """Return ``19 min``, ``3 h 05``, ``1 day 11 h`` or ``5 days``, rounded down."""
    hours, minutes = divmod(max(span, timedelta()) // timedelta(minutes=1), 60)
    days, hours = divmod(hours, 24)
    if days:
        return count_text(days, "day") + (f" {hours} h" if hours and days < 3 else "")
    if hours:
        return f"{hours} h {minutes:02}" if minutes else f"{hours} h"
    return f"{minutes} min"
