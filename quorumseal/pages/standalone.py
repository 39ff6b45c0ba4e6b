# SPDX-License-Identifier: Apache-2.0
"""Renders a page as one file, which an agent writes from data that it has verified.

Such a page shows text that an attacker wrote. Every value is escaped, and the page's Content Security Policy
is a second defense: it allows the page's own style sheet, and nothing else. No script can run, and nothing
can be loaded. A ``style`` attribute has no effect either, so templates use classes and SVG attributes.
"""

from base64 import b64encode
from hashlib import sha256

from markupsafe import Markup

from quorumseal.pages.rendering import STATIC, environment


def render_standalone(name: str, **values: object) -> bytes:
    """Render ``NAME.html``, which extends ``standalone.html``, with the shared style and ``NAME.css``."""
    sheets = [(STATIC / f"{sheet}.css").read_text(encoding="utf-8") for sheet in ("dashboard", name)]
    style = "\n".join(sheets)
    style_hash = b64encode(sha256(style.encode()).digest()).decode()

    template = environment().get_template(f"{name}.html")
    page = template.render(style=Markup(style), style_hash=style_hash, **values)  # noqa: S704 - our own files
    return page.encode()
