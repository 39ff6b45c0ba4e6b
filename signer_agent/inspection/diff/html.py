# SPDX-License-Identifier: Apache-2.0
"""Renders a diff as a self-contained HTML page, which has no scripts and loads no other resources."""

from pathlib import Path

from markupsafe import Markup, escape

from quorumseal.pages.rendering import STATIC, environment
from signer_agent.inspection.diff.model import CAVEAT, ReleaseDiff, line_text


def draw_page(change: ReleaseDiff) -> str:
    """Return the HTML page for a diff, with all untrusted text escaped."""
    template = environment().from_string(Path(__file__).with_name("page.html").read_text("utf-8"))
    return template.render(
        change=change,
        caveat=CAVEAT,
        style=Markup((STATIC / "dashboard.css").read_text("utf-8")),  # noqa: S704 - our own file
        text_of=lambda line: escape(line_text(line)),
    )
