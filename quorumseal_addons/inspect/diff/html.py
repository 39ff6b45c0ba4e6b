# SPDX-License-Identifier: Apache-2.0
"""A change as one file for a browser.  It has no script, and loads nothing."""

from pathlib import Path

from markupsafe import Markup, escape

from quorumseal_addons.dashboard.rendering import STATIC, environment
from quorumseal_addons.inspect.diff.model import CAVEAT, ReleaseDiff, line_text


def draw_page(change: ReleaseDiff) -> str:
    template = environment().from_string(Path(__file__).with_suffix(".html").read_text("utf-8"))
    return template.render(
        change=change,
        caveat=CAVEAT,
        style=Markup((STATIC / "pages.css").read_text("utf-8")),  # noqa: S704 - our own file
        text_of=lambda line: escape(line_text(line)),
    )
