# SPDX-License-Identifier: Apache-2.0
"""What stands at which address."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from starlette.applications import Starlette
from starlette.types import ASGIApp

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal_addons.dashboard.phone import routes as relay
from quorumseal_addons.dashboard.settings import PagesSettings
from quorumseal_addons.dashboard.web.page_routes import apologise, page_routes
from quorumseal_addons.dashboard.web.queries import NOT_FOUND
from quorumseal_addons.dashboard.web.render_pool import RenderPool
from quorumseal_addons.dashboard.web.security_middleware import SecurityMiddleware


def make_app(host: SubscriberHost, settings: PagesSettings) -> ASGIApp:
    for_readers, for_phones = RenderPool(), RenderPool()  # so readers of pages cannot hold up a decision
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
    return SecurityMiddleware(app, settings.hosts, writable)
