# SPDX-License-Identifier: Apache-2.0
"""Prints the result of ``coordinator invite NAME --phone``: a link to the approval page, and its QR code."""

import sys
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import segno

from coordinator.dashboard.settings import read_dashboard_settings
from quorumseal.errors import UserFacingError
from quorumseal.proofs.signatures.authenticators import is_page_origin
from quorumseal.record.severity import Severity
from quorumseal.rpc.invitations import Invitation
from quorumseal.terminal.screen import Screen, print_json

_QUIET_MODULES: Final = 2
"""The width of the QR code's blank border. The standard requires 4, but phones need only 1 or 2."""
_BLACK_ON_WHITE: Final = "\x1b[30;107m{}\x1b[0m"
"""Explicit colors, because a dark terminal would invert the QR code, and some phones cannot read that."""


def read_page(settings_file: Path) -> str:
    """Return the origin of the configured approval page, or raise ``UserFacingError`` if there is none."""
    settings = read_dashboard_settings(settings_file)
    if settings is None or not is_page_origin(settings.approval_page):
        raise UserFacingError(
            "usage.settings",
            "Cannot invite a phone user because [dashboard] in coordinator.toml has no valid approval_page",
            'Publish the approval page, and add approval_page = "https://HOST". For instructions, run:',
            command="quorumseal approval-page --help",
        )
    return settings.approval_page


def link_of(invitation: Invitation, page: str) -> str:
    """Return the invitation link. The secret is in the URL fragment, which browsers never send."""
    code = urlsafe_b64encode(invitation.code).decode().rstrip("=")
    return f"{page}/#join/{invitation.organization}/{invitation.name}/{code}"


def show_invitation(invitation: Invitation, page: str, *, as_json: bool) -> None:
    """Print the invitation link and the steps that the operator and the administrators must take next."""
    link, name = link_of(invitation, page), invitation.name
    if as_json:
        print_json({"done": True, "invitation": link})
        return
    screen = Screen(sys.stdout)
    screen.say(Severity.FACT, f"Created an invitation for {name} to join {invitation.organization} by phone.")
    screen.line(f"Send this link to {name} privately. It is secret and works only once.")
    screen.command("", link)
    if sys.stdout.isatty():
        sys.stdout.writelines(_BLACK_ON_WHITE.format(row) + "\n" for row in _qr_rows(link))
    screen.say(
        Severity.WARNING,
        "A phone cannot act as a witness, so a bundle is ready only after a witness's agent comes online."
        " To avoid delays, run such an agent on a server that you, the operator, do not control.",
    )
    screen.line(
        f"{name} gets approval links only by notification. If {name} is not yet listed under "
        "[notifications] in coordinator.toml, add them and restart the coordinator."
    )
    screen.line(f"After joining, {name} reads a key fingerprint to a policy administrator, who then runs:")
    screen.command("", f"quorumseal team add {name} ROLE")


def _qr_rows(text: str) -> Iterator[str]:
    """Yield the lines of a QR code. Each line of text represents two rows of the code."""
    code = segno.make(text, error="l", boost_error=False, micro=False)
    rows = [[*row] for row in code.matrix_iter(border=_QUIET_MODULES)]
    rows.append([0] * len(rows[0]))  # A QR code has an odd number of rows, so pad it to an even number.
    for upper, lower in zip(rows[::2], rows[1::2], strict=True):
        yield "".join(" ▄▀█"[2 * above + below] for above, below in zip(upper, lower, strict=True))
