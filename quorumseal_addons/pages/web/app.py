# SPDX-License-Identifier: Apache-2.0
"""What stands at which address."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from starlette.applications import Starlette
from starlette.types import ASGIApp

from quorumseal.seams.outlets import OutletHost
from quorumseal_addons.pages.phone import relay
from quorumseal_addons.pages.settings import PagesSettings
from quorumseal_addons.pages.web.page_routes import apologise, page_routes
from quorumseal_addons.pages.web.reading import NOT_FOUND
from quorumseal_addons.pages.web.request_filter import RequestFilter
from quorumseal_addons.pages.web.threads import PageThreads


def make_app(host: OutletHost, settings: PagesSettings) -> ASGIApp:
    for_readers, for_phones = PageThreads(), PageThreads()  # so readers of pages cannot hold up a decision
    routes = [*page_routes(host, settings, for_readers), *relay.routes(host, settings, for_phones)]

    @asynccontextmanager
    async def lifespan(_: Starlette) -> AsyncIterator[None]:
        yield
        for_readers.close()
        for_phones.close()

    writable = [route.path_regex for route in routes if "POST" in (route.methods or ())]
    app = Starlette(
        routes=routes, lifespan=lifespan, exception_handlers={404: lambda *_: apologise(host, NOT_FOUND)}
    )
    app.router.redirect_slashes = False  # it would lead from https to http
    return RequestFilter(app, settings.hosts, writable)
