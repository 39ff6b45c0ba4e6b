# SPDX-License-Identifier: Apache-2.0
"""The addresses that the approval page calls, from another origin.

No cookie and no sign-in counts here: a signature says who decides or joins.  So another page in a victim's
browser can do no more than its owner could from any computer.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from http import HTTPStatus
from typing import Final, TypeAlias, cast

from starlette.middleware import Middleware
from starlette.middleware.cors import CORSMiddleware
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from quorumseal.refusal import Refusal, require
from quorumseal.seams.outlets import OutletHost
from quorumseal.seams.passkeys import PasskeyHost
from quorumseal_addons.pages.phone import answers
from quorumseal_addons.pages.settings import PagesSettings
from quorumseal_addons.pages.web.threads import BUSY, PageThreads

MAX_BODY_BYTES: Final = 1 << 20
"""The largest approval with its findings and reason, in base64."""
MAX_BODY_SECONDS: Final = 15.0
_WORTH_ANOTHER_TRY: Final = (BUSY, "coordinator.", "storage.", "limit.")

_Work: TypeAlias = Callable[[Mapping[str, str], bytes], answers.Answer]


def routes(outlet_host: OutletHost, settings: PagesSettings, threads: PageThreads) -> list[Route]:
    if not (page := settings.approval_page):
        return []
    host = cast("PasskeyHost", outlet_host)  # every coordinator is one
    works: dict[tuple[str, str], _Work] = {
        ("GET", "requests/{digest}/{name}"): lambda path, _: answers.read_request(
            host, page, f"sha256:{path['digest']}", path["name"]
        ),
        ("POST", "decisions"): lambda _, body: answers.take_decision(host, page, body),
        ("GET", "invitations/{key}"): lambda path, _: answers.check_invitation(host, f"sha256:{path['key']}"),
        ("POST", "enrolments"): lambda _, body: answers.take_enrolment(host, body),
    }
    shared = Middleware(CORSMiddleware, allow_origins=[page], allow_methods=["GET", "POST"], max_age=600)
    return [
        Route(
            f"/phone/{path}", _answer(work, page, threads), methods=[method, "OPTIONS"], middleware=[shared]
        )
        for (method, path), work in works.items()
    ]


def _answer(work: _Work, page: str, threads: PageThreads) -> Callable[[Request], Awaitable[Response]]:
    async def answer(request: Request) -> Response:
        try:
            # A victim's browser may reach a coordinator that another page's owner cannot.
            require(request.headers.get("origin") == page, "phone.other_page")
            # The body comes before a thread is taken, or half-sent ones would stop all phones.
            body = await _read_body(request)
            return JSONResponse(await threads.run(partial(work, request.path_params, body)))
        except Refusal as refusal:
            is_passing = refusal.code.startswith(_WORTH_ANOTHER_TRY)
            status = HTTPStatus.SERVICE_UNAVAILABLE if is_passing else HTTPStatus.BAD_REQUEST
            return JSONResponse({"code": refusal.code}, status)
        except (TimeoutError, ClientDisconnect, asyncio.CancelledError):  # callers must not fill the log
            return JSONResponse({"code": BUSY}, HTTPStatus.SERVICE_UNAVAILABLE)
        except Exception:
            logging.getLogger("pages").exception("The approval page got no answer")
            return JSONResponse({"code": "pages.broken"}, HTTPStatus.INTERNAL_SERVER_ERROR)

    return answer


async def _read_body(request: Request) -> bytes:
    body = bytearray()
    async with asyncio.timeout(MAX_BODY_SECONDS):
        async for piece in request.stream():
            body += piece
            require(len(body) <= MAX_BODY_BYTES, answers.TOO_LARGE)
    return bytes(body)
