# SPDX-License-Identifier: Apache-2.0
"""An agent service that checks about once a day that the hosted approval pages have not been modified.

A modified page could trick approvers into signing a request that they have not seen. This check detects a
page that is modified for all visitors. The check cannot detect a modified page that is served to only one
person.
"""

import secrets
import threading
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.system.services import reporting
from quorumseal.terminal.formatting import names_text
from signer_agent.context import AgentContext

_SERVICE: Final = "approval page"
_HOUR: Final = 3600
_MAX_PAGE_BYTES: Final = 1 << 20
_MAX_SECONDS: Final = 10
_REDIRECT_HEADERS: Final = frozenset({"location", "refresh"})
"""HTTP headers that can redirect a browser to a page other than the one that was checked."""


def serve(context: AgentContext, stop: threading.Event) -> None:
    """Check the pages until ``stop`` is set: daily after a successful check, and hourly otherwise."""
    while not stop.is_set():
        pause = _HOUR
        with reporting(context, _SERVICE):
            if compare_pages(context):
                pause = 20 * _HOUR + secrets.randbelow(8 * _HOUR)  # The page's host must not predict this.
        stop.wait(pause)


def compare_pages(context: AgentContext) -> bool:
    """Check the approval page of each passkey in the policy, and report pages that differ or are unreachable.

    Returns:
        True if the policy uses at least one approval page and all pages passed the check.
    """
    people: dict[str, list[str]] = {}
    with suppress(QuorumsealError):  # The agent reports an unavailable log itself.
        state, _ = context.synced_log()
        for signer in state.policy.signers:
            pages = {key.application or "" for key in signer.keys if key.is_passkey}
            for page in pages:
                people.setdefault(page, []).append(signer.name)

    passed = 0
    for page, names in people.items():
        with reporting(context, _SERVICE, names_text(names)):
            _check_page(page)
            passed += 1
    return bool(people) and passed == len(people)


def _check_page(page: str) -> None:
    from quorumseal.pages.approval_page import is_our_page
    from quorumseal.system.http_client import HttpClient, HttpRequestError, parse_http_url

    client = HttpClient(seconds=_MAX_SECONDS)
    body = bytearray()
    try:
        with client.open("GET", parse_http_url(f"{page}/"), {}) as (response, chunks):
            for chunk in chunks:
                body += chunk
                if len(body) > _MAX_PAGE_BYTES:
                    break
    except HttpRequestError as error:
        reason = f"{page} could not be checked: {error}"
        raise UserFacingError(
            "phone.page", reason, "Make sure that this computer can reach the approval page."
        ) from None

    redirects = not _REDIRECT_HEADERS.isdisjoint(response.headers)
    if not is_our_page(bytes(body)) or redirects:
        raise UserFacingError(
            "phone.page",
            f"{page} differs from the page that this version generates, so it could deceive approvers",
            "Contact whoever hosts the page, and do not trust passkey approvals until you know the cause."
            ' After an upgrade, the page must be regenerated with "quorumseal approval-page".',
        )
