# SPDX-License-Identifier: Apache-2.0
"""Renders a screen to a string, and checks that it fits in 80 columns."""

from collections.abc import Callable
from io import StringIO

from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer

CAROL = Viewer(name="carol")


def render(draw: Callable[[Screen], object]) -> str:
    draw(Screen(stream := StringIO()))
    assert max(map(len, stream.getvalue().splitlines())) < 80
    return stream.getvalue()
