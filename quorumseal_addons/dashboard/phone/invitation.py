# SPDX-License-Identifier: Apache-2.0
"""What ``coordinator invite NAME --phone`` shows: a link to the approval page, also as a QR code."""

import sys
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import segno

from quorumseal.errors import UserFacingError
from quorumseal.proofs.signatures.authenticators import is_page_origin
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.wire.invitations import Invitation
from quorumseal_addons.dashboard.settings import read_pages_settings

_QUIET_MODULES: Final = 2
"""The empty edge of a code: four belong there, and phones need one or two."""
_BLACK_ON_WHITE: Final = "\x1b[30;107m{}\x1b[0m"
"""On a dark terminal the code would be a negative, which some phones cannot read."""


def read_page(settings_file: Path) -> str:
    settings = read_pages_settings(settings_file)
    if settings is None or not is_page_origin(settings.approval_page):
        raise UserFacingError(
            "usage.settings",
            "Phones need an approval page, and [dashboard] in coordinator.toml names none",
            'Publish one, and add approval_page = "https://HOST" there:',
            command="quorumseal approval-page --help",
        )
    return settings.approval_page


def link_of(invitation: Invitation, page: str) -> str:
    """Browsers send nothing after ``#``, so the page's host does not log the code."""
    code = urlsafe_b64encode(invitation.code).decode().rstrip("=")
    return f"{page}/#join/{invitation.organisation}/{invitation.name}/{code}"


def show_invitation(invitation: Invitation, page: str, *, as_json: bool) -> None:
    link, name = link_of(invitation, page), invitation.name
    if as_json:
        print_json({"done": True, "invitation": link})
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"{name} is invited to {invitation.organisation}, with a phone.")
    screen.line(f"This link is secret, and works once. Send it by a way that only {name} reads.")
    screen.command("", link)
    if sys.stdout.isatty():
        sys.stdout.writelines(_BLACK_ON_WHITE.format(row) + "\n" for row in _qr_rows(link))
    screen.say(
        Severity.WARNING,
        "A phone is no witness: what it approves last is published once an agent runs. For nights, keep one"
        " running on a server that you, the operator, do not control.",
    )
    screen.line(f"Only a message leads {name} to a release: add {name} under [notifications], and restart.")
    screen.line(f"{name} then reads a code to a member of the root, who runs:")
    screen.command("", f"quorumseal policy edit --add {name}=ROLE")


def _qr_rows(text: str) -> Iterator[str]:
    """Yield two rows of the code in each line."""
    code = segno.make(text, error="l", boost_error=False, micro=False)
    rows = [[*row] for row in code.matrix_iter(border=_QUIET_MODULES)]
    rows.append([0] * len(rows[0]))  # their number is odd
    for upper, lower in zip(rows[::2], rows[1::2], strict=True):
        yield "".join(" ▄▀█"[2 * above + below] for above, below in zip(upper, lower, strict=True))
