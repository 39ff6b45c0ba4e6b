# SPDX-License-Identifier: Apache-2.0
"""An agent's service: once a day it compares each approval page that the policy names with its own.

This finds a page that was changed for all, and none that is shown to one person only.
"""

import secrets
import threading
from contextlib import suppress
from typing import Final

from quorumseal.addon_api.host import AddOnHost, reporting
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.terminal.formatting import names_text

_ADD_ON: Final = "approval page"
_HOUR: Final = 3600
_MAX_PAGE_BYTES: Final = 1 << 20
_MAX_SECONDS: Final = 10
_LEADING_HEADERS: Final = frozenset({"location", "refresh"})
"""They let a browser show another page than the one in the answer."""


def serve(host: AddOnHost, stop: threading.Event) -> None:
    while not stop.is_set():
        pause = _HOUR
        with reporting(host, _ADD_ON):
            if compare_pages(host):
                pause = 20 * _HOUR + secrets.randbelow(8 * _HOUR)  # so a page's owner cannot foresee it
        stop.wait(pause)


def compare_pages(host: AddOnHost) -> bool:
    """Report each page that is not ours; return whether there are pages, and all are ours."""
    people: dict[str, list[str]] = {}
    with suppress(QuorumsealError), host.log() as (state, _):  # the agent itself says why it has no log
        for signer in state.policy.signers:
            for page in {key.application or "" for key in signer.keys if key.is_passkey}:
                people.setdefault(page, []).append(signer.name)
    right = 0
    for page, names in people.items():
        with reporting(host, _ADD_ON, names_text(names)):
            _check_page(page)
            right += 1
    return 0 < right == len(people)


def _check_page(page: str) -> None:
    from quorumseal.system.http_client import HttpClient, HttpRequestError, read_http_address
    from quorumseal_addons.dashboard.phone.page_file import is_our_page

    client, body = HttpClient(seconds=_MAX_SECONDS), bytearray()
    try:
        with client.open("GET", read_http_address(f"{page}/"), {}) as (response, pieces):
            for piece in pieces:
                body += piece
                if len(body) > _MAX_PAGE_BYTES:
                    break
    except HttpRequestError as error:
        reason = f"{page} was not compared: {error}"
        raise UserFacingError("phone.page", reason, "Let this machine reach it.") from None
    if not is_our_page(bytes(body)) or not _LEADING_HEADERS.isdisjoint(response.headers):
        raise UserFacingError(
            "phone.page",
            f"{page} shows another page than this version writes, so it could deceive them",
            "Call its publisher, and until you know why, trust no approval by passkey. After an upgrade,"
            " they publish it anew with approval-page.",
        )
