# SPDX-License-Identifier: Apache-2.0
"""Builds the ASGI application that serves the dashboard and the approval page's API.

The routes map the dashboard's URLs to their handlers, and convert errors into error pages. A middleware
validates every HTTP request, and adds security headers to every response.
"""

import logging
import re
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from contextlib import asynccontextmanager
from functools import partial
from typing import Final

from starlette.applications import Starlette
from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, RedirectResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from coordinator.dashboard import phone_routes
from coordinator.dashboard.handlers import BAD_QUERY, TOO_LARGE, PageHandlers
from coordinator.dashboard.periods import NOT_FOUND
from coordinator.dashboard.queries import LogSnapshot
from coordinator.dashboard.render_pool import BUSY, RenderPool
from coordinator.dashboard.settings import DashboardSettings
from coordinator.services.context import ServiceContext
from quorumseal.errors import QuorumsealError, require
from quorumseal.pages.rendering import STATIC, PageLayout, render


def make_app(context: ServiceContext, settings: DashboardSettings) -> ASGIApp:
    """Return the application. The API has its own thread pool, so page views cannot delay a decision."""
    page_pool = RenderPool()
    phone_pool = RenderPool()
    routes = [*page_routes(context, settings, page_pool), *phone_routes.routes(context, settings, phone_pool)]

    @asynccontextmanager
    async def lifespan(_: Starlette) -> AsyncIterator[None]:
        yield
        page_pool.close()
        phone_pool.close()

    # Starlette would run a plain function in threads of its own, which have no CPU budget.
    async def show_not_found(*_: object) -> Response:
        return error_page(context, NOT_FOUND)

    app = Starlette(routes=routes, lifespan=lifespan, exception_handlers={404: show_not_found})
    app.router.redirect_slashes = False  # Behind a TLS proxy, this would redirect from HTTPS to HTTP.

    writable = [route.path_regex for route in routes if "POST" in (route.methods or ())]
    return SecurityMiddleware(app, settings.hosts, writable)


MAX_QUERY_BYTES: Final = 4 << 10
"""A parsed query can take 100 times as much memory, for as long as its page waits to be rendered."""
_HANDLERS: Final = {
    "/releases": PageHandlers.releases,
    "/releases/{product}/{version}": PageHandlers.release,
    "/search": PageHandlers.search,
    "/people": PageHandlers.people,
    "/audit": PageHandlers.audit,
    "/size": PageHandlers.size,
}
_FILES: Final = {"dashboard.css": "text/css", "dashboard.js": "text/javascript", "icon.svg": "image/svg+xml"}
_ERROR_PAGES: Final = {
    NOT_FOUND: (404, "Page not found", "Check the URL, or find the release in the list of releases."),
    BAD_QUERY: (400, "This search is not valid", "Search for a few short words, or for one SHA-256."),
    BUSY: (503, "The dashboard is busy", "Try again in a moment."),
    TOO_LARGE: (500, "This page is too large", "To get all the data, run: quorumseal audit export pack"),
    "coordinator.not_set_up": (503, "Setup is not complete", "Not all initial signers have signed yet."),
}
_INTERNAL_ERROR_PAGE: Final = (
    500,
    "Internal error",
    "Ask the coordinator's operator to check the application log.",
)


def page_routes(context: ServiceContext, settings: DashboardSettings, threads: RenderPool) -> list[Route]:
    """Return the routes for the dashboard's pages and static files."""

    def respond(handler: Callable[[PageHandlers], Response], params: dict[str, str]) -> Response:
        with context.log() as (state, history):
            snapshot = LogSnapshot(context, state, history, at=context.now())
            return handler(PageHandlers(settings, snapshot, params))

    async def show(handler: Callable[[PageHandlers], Response], request: Request) -> Response:
        try:
            require(len(request.scope["query_string"]) <= MAX_QUERY_BYTES, BAD_QUERY)
            params = {**request.query_params, **request.path_params}
            return await threads.run(partial(respond, handler, params))
        except Exception as error:
            code = error.code if isinstance(error, QuorumsealError) else ""
            if code not in _ERROR_PAGES:
                logging.getLogger("dashboard").exception("Failed to render a dashboard page")
            return error_page(context, code)

    routes = [Route("/", _redirect_to_releases)]
    for name, media_type in _FILES.items():
        content = (STATIC / name).read_bytes()
        routes.append(Route(f"/static/{name}", partial(_send, content, media_type)))
    for path, handler in _HANDLERS.items():
        routes.append(Route(path, partial(show, handler)))
    return routes


def error_page(context: ServiceContext, code: str) -> Response:
    """Return the error page for a code. An error's own message is never shown, as it could leak paths."""
    status, title, advice = _ERROR_PAGES.get(code, _INTERNAL_ERROR_PAGE)
    frame = PageLayout(organization="Quorumseal", is_demo=False, at=context.now(), size=0, shows_quotes=False)
    return HTMLResponse(render("error", frame, title=title, advice=advice), status)


async def _send(content: bytes, kind: str, _: Request) -> Response:
    return Response(content, media_type=kind, headers={"Cache-Control": "private, max-age=300"})


async def _redirect_to_releases(_: Request) -> Response:
    return RedirectResponse("/releases")


METHODS: Final = ("GET", "HEAD")
CONTENT_SECURITY_POLICY: Final = "; ".join(
    (
        "default-src 'none'",
        "style-src 'self'",
        "script-src 'self'",
        "img-src 'self'",
        "connect-src 'self'",
        "form-action 'self'",
        "base-uri 'none'",
        "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
        "trusted-types 'none'",
    )
)
HEADERS: Final[Mapping[str, str]] = {
    "Content-Security-Policy": CONTENT_SECURITY_POLICY,
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Embedder-Policy": "require-corp",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=(), payment=(), usb=()",
    "X-Robots-Tag": "noindex, nofollow",
}


class SecurityMiddleware:
    """Rejects requests with an unexpected host name, path, or method, and adds security headers.

    Checking the host name prevents a malicious site from reading the dashboard through DNS rebinding.
    """

    def __init__(self, app: ASGIApp, hosts: Collection[str], writable: Collection[re.Pattern[str]]) -> None:
        self._app = app
        self._hosts = hosts
        self._writable = writable
        """Patterns for the paths that also accept methods other than GET and HEAD."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers.update(HEADERS)
                headers.setdefault("Cache-Control", "no-store")
            await send(message)

        response: ASGIApp = self._app
        host = _host(Headers(scope=scope).get("host", ""))
        if host not in self._hosts:
            advice = "Unknown host name. Ask the operator for the dashboard's URL.\n"
            response = PlainTextResponse(advice, 421)
        elif ".." in scope["path"].split("/"):  # A proxy may have authorized only the normalized path.
            response = PlainTextResponse("Page not found.\n", 404)
        elif scope["method"] not in METHODS and not self._is_writable(scope["path"]):
            allowed = {"Allow": ", ".join(METHODS)}
            response = PlainTextResponse("The dashboard is read-only.\n", 405, headers=allowed)

        await response(scope, receive, send_with_headers)

    def _is_writable(self, path: str) -> bool:
        return any(pattern.fullmatch(path) for pattern in self._writable)


def _host(header: str) -> str:
    """Return the name in a Host header, without its port."""
    name, colon, port = header.rpartition(":")
    host = name if colon and port.isdecimal() else header
    return host.strip("[]").lower()
