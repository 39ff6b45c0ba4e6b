# SPDX-License-Identifier: Apache-2.0
"""Defines the HTTP endpoints that the approval page calls from its own origin.

These endpoints do not use cookies or sessions. A signature identifies the person who approves, rejects, or
joins, so cross-site request forgery (CSRF) gives an attacker none of the victim's authority.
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
from quorumseal_addons.dashboard.settings import DashboardSettings
from quorumseal_addons.dashboard.web.render_pool import BUSY, RenderPool

MAX_BODY_BYTES: Final = 1 << 20
"""Enough for the largest possible approval, including its findings and reason, in base64."""
MAX_BODY_SECONDS: Final = 15.0
_TRANSIENT_CODE_PREFIXES: Final = (BUSY, "coordinator.", "storage.", "limit.")

_Handler: TypeAlias = Callable[[Mapping[str, str], bytes], handlers.Answer]


def routes(subscriber_host: SubscriberHost, settings: DashboardSettings, threads: RenderPool) -> list[Route]:
    """Return the routes under ``/phone/``, or an empty list if no approval page is configured."""
    if not (page := settings.approval_page):
        return []
    host = cast("PasskeyHost", subscriber_host)  # The coordinator's host object implements both protocols.
    endpoints: dict[tuple[str, str], _Handler] = {
        ("GET", "requests/{digest}/{name}"): lambda path, _: handlers.read_request(
            host, page, f"sha256:{path['digest']}", path["name"]
        ),
        ("POST", "decisions"): lambda _, body: handlers.take_decision(host, page, body),
        ("GET", "invitations/{key}"): lambda path, _: handlers.check_invitation(
            host, f"sha256:{path['key']}"
        ),
        ("POST", "enrollments"): lambda _, body: handlers.take_enrollment(host, body),
    }
    cors = Middleware(CORSMiddleware, allow_origins=[page], allow_methods=["GET", "POST"], max_age=600)
    route = partial(Route, middleware=[cors])
    return [
        route(f"/phone/{path}", _make_endpoint(handler, page, threads), methods=[method, "OPTIONS"])
        for (method, path), handler in endpoints.items()
    ]


def _make_endpoint(
    handler: _Handler, page: str, threads: RenderPool
) -> Callable[[Request], Awaitable[Response]]:
    async def answer(request: Request) -> Response:
        try:
            # Without this check, a malicious site could reach an internal coordinator via a victim's browser.
            require(request.headers.get("origin") == page, "phone.other_page")
            # Read the body before taking a thread. Otherwise, slow uploads could occupy all the threads.
            body = await _read_body(request)
            return JSONResponse(await threads.run(partial(handler, request.path_params, body)))
        except QuorumsealError as error:
            is_transient = error.code.startswith(_TRANSIENT_CODE_PREFIXES)
            status = HTTPStatus.SERVICE_UNAVAILABLE if is_transient else HTTPStatus.BAD_REQUEST
            return JSONResponse({"code": error.code}, status)
        except (TimeoutError, ClientDisconnect, asyncio.CancelledError):
            # These errors are not logged, because anyone could cause them to flood the application log.
            return JSONResponse({"code": BUSY}, HTTPStatus.SERVICE_UNAVAILABLE)
        except Exception:
            logging.getLogger("dashboard").exception("Failed to handle a request from the approval page")
            return JSONResponse({"code": "dashboard.broken"}, HTTPStatus.INTERNAL_SERVER_ERROR)

    return answer


async def _read_body(request: Request) -> bytes:
    body = bytearray()
    async with asyncio.timeout(MAX_BODY_SECONDS):
        async for chunk in request.stream():
            body += chunk
            require(len(body) <= MAX_BODY_BYTES, handlers.TOO_LARGE)
    return bytes(body)
