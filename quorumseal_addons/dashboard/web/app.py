# SPDX-License-Identifier: Apache-2.0
"""Builds the ASGI application that serves the dashboard and the approval page's API."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from starlette.applications import Starlette
from starlette.types import ASGIApp

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal_addons.dashboard.phone import routes as phone_routes
from quorumseal_addons.dashboard.settings import DashboardSettings
from quorumseal_addons.dashboard.web.page_routes import error_page, page_routes
from quorumseal_addons.dashboard.web.queries import NOT_FOUND
from quorumseal_addons.dashboard.web.render_pool import RenderPool
from quorumseal_addons.dashboard.web.security_middleware import SecurityMiddleware


def make_app(host: SubscriberHost, settings: DashboardSettings) -> ASGIApp:
    """Return the application. The API has its own thread pool, so page views cannot delay a decision."""
    page_pool, phone_pool = RenderPool(), RenderPool()
    routes = [*page_routes(host, settings, page_pool), *phone_routes.routes(host, settings, phone_pool)]

    @asynccontextmanager
    async def lifespan(_: Starlette) -> AsyncIterator[None]:
        yield
        page_pool.close()
        phone_pool.close()

    writable = [route.path_regex for route in routes if "POST" in (route.methods or ())]
    app = Starlette(
        routes=routes, lifespan=lifespan, exception_handlers={404: lambda *_: error_page(host, NOT_FOUND)}
    )
    app.router.redirect_slashes = False  # Behind a TLS proxy, this would redirect from HTTPS to HTTP.
    return SecurityMiddleware(app, settings.hosts, writable)
