# SPDX-License-Identifier: Apache-2.0
"""Maps the dashboard's URLs to their handlers, and converts errors into error pages."""

import logging
from collections.abc import Callable
from functools import partial
from typing import Final

from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.errors import QuorumsealError
from quorumseal_addons.dashboard.rendering import STATIC, PageLayout, render
from quorumseal_addons.dashboard.settings import DashboardSettings
from quorumseal_addons.dashboard.web.handlers import TOO_LARGE, PageHandlers
from quorumseal_addons.dashboard.web.queries import NOT_FOUND, LogSnapshot
from quorumseal_addons.dashboard.web.render_pool import BUSY, RenderPool

_HANDLERS: Final = {
    "/releases": PageHandlers.releases,
    "/releases.csv": PageHandlers.spreadsheet,
    "/releases/{product}/{version}": PageHandlers.release,
    "/releases/{product}/{version}/bundle": PageHandlers.bundle,
    "/search": PageHandlers.search,
    "/people": PageHandlers.people,
    "/audit": PageHandlers.audit,
    "/size": PageHandlers.size,
}
_FILES: Final = {"dashboard.css": "text/css", "dashboard.js": "text/javascript", "icon.svg": "image/svg+xml"}
_ERROR_PAGES: Final = {
    NOT_FOUND: (404, "Page not found", "Check the URL, or find the release in the list of releases."),
    BUSY: (503, "The dashboard is busy", "Try again in a moment."),
    TOO_LARGE: (500, "This page is too large", "To get all the data, run: quorumseal audit export"),
    "coordinator.not_founded": (503, "Setup is not complete", "Not all initial signers have signed yet."),
}
_INTERNAL_ERROR_PAGE: Final = (
    500,
    "Internal error",
    "Ask the coordinator's operator to check the application log.",
)


def page_routes(host: SubscriberHost, settings: DashboardSettings, threads: RenderPool) -> list[Route]:
    """Return the routes for the dashboard's pages and static files."""

    def make(handler: Callable[[PageHandlers], Response], params: dict[str, str]) -> Response:
        with host.log() as (state, history):
            return handler(
                PageHandlers(host, settings, LogSnapshot(host, state, history, at=host.now()), params)
            )

    async def show(handler: Callable[[PageHandlers], Response], request: Request) -> Response:
        try:
            return await threads.run(partial(make, handler, {**request.query_params, **request.path_params}))
        except Exception as error:
            code = error.code if isinstance(error, QuorumsealError) else ""
            if code not in _ERROR_PAGES:
                logging.getLogger("dashboard").exception("Failed to render a dashboard page")
            return error_page(host, code)

    files = (
        Route(f"/static/{name}", partial(_send, (STATIC / name).read_bytes(), kind))
        for name, kind in _FILES.items()
    )
    pages = (Route(path, partial(show, handler)) for path, handler in _HANDLERS.items())
    return [Route("/", _redirect_to_releases), *files, *pages]


def error_page(host: SubscriberHost, code: str) -> Response:
    """Return the error page for a code. An error's own message is never shown, as it could leak paths."""
    status, title, advice = _ERROR_PAGES.get(code, _INTERNAL_ERROR_PAGE)
    frame = PageLayout(organisation="Quorumseal", is_demo=False, at=host.now(), size=0, shows_quotes=False)
    return HTMLResponse(render("error", frame, title=title, advice=advice), status)


async def _send(content: bytes, kind: str, _: Request) -> Response:
    return Response(content, media_type=kind, headers={"Cache-Control": "private, max-age=300"})


async def _redirect_to_releases(_: Request) -> Response:
    return RedirectResponse("/releases")
