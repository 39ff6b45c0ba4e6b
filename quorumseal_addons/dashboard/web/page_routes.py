# SPDX-License-Identifier: Apache-2.0
"""The addresses of the pages, and what a reader is told when there is none."""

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
from quorumseal_addons.dashboard.settings import PagesSettings
from quorumseal_addons.dashboard.web.handlers import TOO_LARGE, PageHandlers
from quorumseal_addons.dashboard.web.queries import NOT_FOUND, LogSnapshot
from quorumseal_addons.dashboard.web.render_pool import BUSY, RenderPool

_ANSWERS: Final = {
    "/releases": PageHandlers.releases,
    "/releases.csv": PageHandlers.spreadsheet,
    "/releases/{product}/{version}": PageHandlers.release,
    "/releases/{product}/{version}/bundle": PageHandlers.bundle,
    "/search": PageHandlers.search,
    "/people": PageHandlers.people,
    "/audit": PageHandlers.audit,
    "/size": PageHandlers.size,
}
_FILES: Final = {"pages.css": "text/css", "pages.js": "text/javascript", "icon.svg": "image/svg+xml"}
_APOLOGIES: Final = {
    NOT_FOUND: (404, "There is no such page", "Check the address, or look in the list of releases."),
    BUSY: (503, "Not now", "Approvals go first. Try again in a moment."),
    TOO_LARGE: (500, "This is too much for a page", "An audit pack has it all: quorumseal audit export"),
    "coordinator.not_founded": (503, "Nothing is here yet", "The founders have not all signed."),
}
_UNFORESEEN: Final = (500, "This page could not be made", "Tell your operator. The running log says why.")


def page_routes(host: SubscriberHost, settings: PagesSettings, threads: RenderPool) -> list[Route]:
    def make(answer: Callable[[PageHandlers], Response], asked: dict[str, str]) -> Response:
        with host.log() as (state, history):
            return answer(
                PageHandlers(host, settings, LogSnapshot(host, state, history, at=host.now()), asked)
            )

    async def show(answer: Callable[[PageHandlers], Response], request: Request) -> Response:
        try:
            return await threads.run(partial(make, answer, {**request.query_params, **request.path_params}))
        except Exception as error:
            code = error.code if isinstance(error, QuorumsealError) else ""
            if code not in _APOLOGIES:
                logging.getLogger("dashboard").exception("A page could not be made")
            return apologise(host, code)

    files = (
        Route(f"/static/{name}", partial(_send, (STATIC / name).read_bytes(), kind))
        for name, kind in _FILES.items()
    )
    pages = (Route(path, partial(show, answer)) for path, answer in _ANSWERS.items())
    return [Route("/", _lead_to_releases), *files, *pages]


def apologise(host: SubscriberHost, code: str) -> Response:
    """Say only our own sentences: an error's may name paths and databases."""
    status, title, advice = _APOLOGIES.get(code, _UNFORESEEN)
    frame = PageLayout(organisation="Quorumseal", is_demo=False, at=host.now(), size=0, shows_quotes=False)
    return HTMLResponse(render("sorry", frame, title=title, advice=advice), status)


async def _send(content: bytes, kind: str, _: Request) -> Response:
    return Response(content, media_type=kind, headers={"Cache-Control": "private, max-age=300"})


async def _lead_to_releases(_: Request) -> Response:
    return RedirectResponse("/releases")
