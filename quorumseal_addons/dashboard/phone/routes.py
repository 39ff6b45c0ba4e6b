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

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.addon_api.passkeys import PasskeyHost
from quorumseal.errors import QuorumsealError, require
from quorumseal_addons.dashboard.phone import handlers
from quorumseal_addons.dashboard.settings import PagesSettings
from quorumseal_addons.dashboard.web.render_pool import BUSY, RenderPool

MAX_BODY_BYTES: Final = 1 << 20
"""The largest approval with its findings and reason, in base64."""
MAX_BODY_SECONDS: Final = 15.0
_WORTH_ANOTHER_TRY: Final = (BUSY, "coordinator.", "storage.", "limit.")

_Work: TypeAlias = Callable[[Mapping[str, str], bytes], handlers.Answer]


def routes(outlet_host: SubscriberHost, settings: PagesSettings, threads: RenderPool) -> list[Route]:
    if not (page := settings.approval_page):
        return []
    host = cast("PasskeyHost", outlet_host)  # every coordinator is one
    works: dict[tuple[str, str], _Work] = {
        ("GET", "requests/{digest}/{name}"): lambda path, _: handlers.read_request(
            host, page, f"sha256:{path['digest']}", path["name"]
        ),
        ("POST", "decisions"): lambda _, body: handlers.take_decision(host, page, body),
        ("GET", "invitations/{key}"): lambda path, _: handlers.check_invitation(
            host, f"sha256:{path['key']}"
        ),
        ("POST", "enrollments"): lambda _, body: handlers.take_enrollment(host, body),
    }
    shared = Middleware(CORSMiddleware, allow_origins=[page], allow_methods=["GET", "POST"], max_age=600)
    return [
        Route(
            f"/phone/{path}", _answer(work, page, threads), methods=[method, "OPTIONS"], middleware=[shared]
        )
        for (method, path), work in works.items()
    ]


def _answer(work: _Work, page: str, threads: RenderPool) -> Callable[[Request], Awaitable[Response]]:
    async def answer(request: Request) -> Response:
        try:
            # A victim's browser may reach a coordinator that another page's owner cannot.
            require(request.headers.get("origin") == page, "phone.other_page")
            # The body comes before a thread is taken, or half-sent ones would stop all phones.
            body = await _read_body(request)
            return JSONResponse(await threads.run(partial(work, request.path_params, body)))
        except QuorumsealError as error:
            is_passing = error.code.startswith(_WORTH_ANOTHER_TRY)
            status = HTTPStatus.SERVICE_UNAVAILABLE if is_passing else HTTPStatus.BAD_REQUEST
            return JSONResponse({"code": error.code}, status)
        except (TimeoutError, ClientDisconnect, asyncio.CancelledError):  # callers must not fill the log
            return JSONResponse({"code": BUSY}, HTTPStatus.SERVICE_UNAVAILABLE)
        except Exception:
            logging.getLogger("dashboard").exception("The approval page got no answer")
            return JSONResponse({"code": "dashboard.broken"}, HTTPStatus.INTERNAL_SERVER_ERROR)

    return answer


async def _read_body(request: Request) -> bytes:
    body = bytearray()
    async with asyncio.timeout(MAX_BODY_SECONDS):
        async for piece in request.stream():
            body += piece
            require(len(body) <= MAX_BODY_BYTES, handlers.TOO_LARGE)
    return bytes(body)
