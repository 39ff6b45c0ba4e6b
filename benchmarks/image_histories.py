# SPDX-License-Identifier: Apache-2.0
"""Ordinary updates of a Python image, which ``false_alarms --images`` reviews through a coordinator.

Only the first release is approved, so every update is compared with it.
"""

import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from benchmarks.image_team import ImageTeam, open_image_team
from benchmarks.large import watch_terminal
from benchmarks.python_image import FIXED_LINE, PythonImage
from benchmarks.reviews import warnings_in
from quorumseal.frozen import Frozen

MAX_FIRST_LINE: Final = 60
"""The last line of the screen on which the change that an approver looks for may begin."""
_PATTERNS: Final = {
    "the fix": rf"\+.* {FIXED_LINE}$",
    "Django's version": r"\+.* Django==4\.2\.16$",
    "the package versions": r"The versions of the system packages",
}


class ImageRelease(Frozen):
    """A release of the image, and the changes that an approver must find in its diff."""

    name: str
    image: PythonImage
    changes: tuple[str, ...] = ()
    """Keys of ``_PATTERNS``."""


FIRST_RELEASE: Final = ImageRelease(name="first-release", image=PythonImage())
UPDATES: Final = (
    ImageRelease(name="fix", image=PythonImage(has_fix=True), changes=("the fix",)),
    ImageRelease(name="fix-and-rebuild", image=PythonImage(has_fix=True, pip_run=2), changes=("the fix",)),
    ImageRelease(name="dependency-update", image=PythonImage(django="4.2.16"), changes=("Django's version",)),
    # A builder cannot reuse the layers above a new base.
    ImageRelease(
        name="base-update",
        image=PythonImage(has_security_updates=True, pip_run=2),
        changes=("the package versions",),
    ),
    ImageRelease(
        name="base-update-and-fix",
        image=PythonImage(has_security_updates=True, pip_run=2, has_fix=True),
        changes=("the fix", "the package versions"),
    ),
)


def review_images(downloads: Path, only: str | None) -> bool:
    """Print a summary of each review, and return whether all updates are readable and without false alarms.

    The screens and the review pages are saved in ``downloads``, for a person to read.
    """
    updates = [update for update in UPDATES if only in (None, update.name)]
    screens = downloads / "screens"
    screens.mkdir(parents=True, exist_ok=True)

    with open_image_team() as team:
        team.org.environment.update(COLUMNS="80", TERM="dumb")  # A dumb terminal has no pager and no color.
        first = team.request("1.0.0", FIRST_RELEASE.image.build_layers(downloads))
        _, first_warnings = _review(team, first, FIRST_RELEASE.name, screens)
        team.approve(first)

        passed = 0
        for number, update in enumerate(updates, 1):
            release = team.request(f"1.0.{number}", update.image.build_layers(downloads))
            lines, warnings = _review(team, release, update.name, screens)
            is_readable = _report_positions(update.changes, lines)
            passed += is_readable and not warnings

    print(f"{passed} of {len(updates)} updates begin within {MAX_FIRST_LINE} lines and have no false alarm")
    has_critical_finding = any(warning["severity"] == "critical" for warning in first_warnings)
    return bool(updates) and passed == len(updates) and not has_critical_finding


def _review(team: ImageTeam, release: str, name: str, screens: Path) -> tuple[list[str], list[Any]]:
    """Save and summarize Bob's review, and return the lines of its screen and its warnings."""
    screen = _read_screen(team, f"review {release} --diff")
    (screens / f"{name}.txt").write_text(screen)
    page = screens / f"{name}.html"
    page.unlink(missing_ok=True)
    review = team.org.run("bob", f"review {release} --html '{page}' --json").json
    warnings = warnings_in(review["findings"])

    lines = screen.splitlines()
    print(f"{name:22}{len(lines):7,} lines, warnings: {len(warnings)}", flush=True)
    for warning in warnings:
        print(
            f"      {warning['severity']} {warning['code']}: {warning['message']}: {warning['details'][:3]}"
        )
    return lines, warnings


def _read_screen(team: ImageTeam, line: str) -> str:
    """Run Bob's command at a terminal, because output to a pipe has a fixed width."""
    terminal, program_end = os.openpty()
    process = team.org.spawn("bob", line, stdout=program_end, close_fds=True)
    os.close(program_end)
    screen, _ = watch_terminal(terminal)
    os.close(terminal)

    team.org.finish(process)
    return screen.replace("\r\n", "\n")


def _report_positions(changes: Sequence[str], lines: Sequence[str]) -> bool:
    """Print the line on which each change begins, and return whether all of them are early enough."""
    is_readable = True
    for change in changes:
        numbers = [number for number, line in enumerate(lines, 1) if re.search(_PATTERNS[change], line)]
        if not numbers:
            print(f"      {change}: NOT SHOWN")
            is_readable = False
        elif numbers[0] > MAX_FIRST_LINE:
            print(f"      {change}: line {numbers[0]:,}, which is TOO LATE")
            is_readable = False
        else:
            print(f"      {change}: line {numbers[0]}")
    return is_readable
