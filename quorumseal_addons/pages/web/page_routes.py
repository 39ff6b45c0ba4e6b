# SPDX-License-Identifier: Apache-2.0
"""The addresses of the pages, and what a reader is told when there is none."""

import logging
from collections.abc import Callable
from functools import partial
from typing import Final

from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from quorumseal.refusal import Refusal
from quorumseal.seams.outlets import OutletHost
from quorumseal_addons.pages.rendering import STATIC, PageFrame, render
from quorumseal_addons.pages.settings import PagesSettings
from quorumseal_addons.pages.web.answers import TOO_LARGE, PageAnswers
from quorumseal_addons.pages.web.reading import NOT_FOUND, LogReading
from quorumseal_addons.pages.web.threads import BUSY, PageThreads

_ANSWERS: Final = {
    "/releases": PageAnswers.releases,
    "/releases.csv": PageAnswers.spreadsheet,
    "/releases/{product}/{version}": PageAnswers.release,
    "/releases/{product}/{version}/bundle": PageAnswers.bundle,
    "/search": PageAnswers.search,
    "/people": PageAnswers.people,
    "/audit": PageAnswers.audit,
    "/size": PageAnswers.size,
}
_FILES: Final = {"pages.css": "text/css", "pages.js": "text/javascript", "icon.svg": "image/svg+xml"}
_APOLOGIES: Final = {
    NOT_FOUND: (404, "There is no such page", "Check the address, or look in the list of releases."),
    BUSY: (503, "Not now", "Approvals go first. Try again in a moment."),
    TOO_LARGE: (500, "This is too much for a page", "An audit pack has it all: quorumseal audit export"),
    "coordinator.not_founded": (503, "Nothing is here yet", "The founders have not all signed."),
}
_UNFORESEEN: Final = (500, "This page could not be made", "Tell your operator. The running log says why.")


def page_routes(host: OutletHost, settings: PagesSettings, threads: PageThreads) -> list[Route]:
    def make(answer: Callable[[PageAnswers], Response], asked: dict[str, str]) -> Response:
        with host.log() as (state, history):
            return answer(PageAnswers(host, settings, LogReading(host, state, history, at=host.now()), asked))

    async def show(answer: Callable[[PageAnswers], Response], request: Request) -> Response:
        try:
            return await threads.run(partial(make, answer, {**request.query_params, **request.path_params}))
        except Exception as error:
            code = error.code if isinstance(error, Refusal) else ""
            if code not in _APOLOGIES:
                logging.getLogger("pages").exception("A page could not be made")
            return apologise(host, code)

    files = (
        Route(f"/static/{name}", partial(_send, (STATIC / name).read_bytes(), kind))
        for name, kind in _FILES.items()
    )
    pages = (Route(path, partial(show, answer)) for path, answer in _ANSWERS.items())
    return [Route("/", _lead_to_releases), *files, *pages]


def apologise(host: OutletHost, code: str) -> Response:
    """Say only our own sentences: an error's may name paths and databases."""
    status, title, advice = _APOLOGIES.get(code, _UNFORESEEN)
    frame = PageFrame(organisation="Quorumseal", is_drill=False, at=host.now(), size=0, shows_quotes=False)
    return HTMLResponse(render("sorry", frame, title=title, advice=advice), status)


async def _send(content: bytes, kind: str, _: Request) -> Response:
    return Response(content, media_type=kind, headers={"Cache-Control": "private, max-age=300"})


async def _lead_to_releases(_: Request) -> Response:
    return RedirectResponse("/releases")
