# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that runs the dashboard, which is imported only if it is configured."""

import logging
import threading
from contextlib import closing

from coordinator.dashboard.server import HttpServer
from coordinator.dashboard.settings import read_dashboard_settings
from coordinator.services.context import ServiceContext
from quorumseal.system.files import on_os_error


def serve(context: ServiceContext, stop: threading.Event) -> None:
    """Serve the dashboard until ``stop`` is set. Return immediately if there is no ``[dashboard]`` table."""
    settings = read_dashboard_settings(context.settings_file)
    if settings is None:
        return

    from coordinator.dashboard.app import make_app

    app = make_app(context, settings)
    next_step = "Change the listen setting under [dashboard], or stop the program that uses this address."
    with on_os_error(f"The dashboard cannot listen on {settings.listen}", next_step, code="usage.settings"):
        server = HttpServer(settings.listen, app)

    with closing(server):
        server.start()
        logging.getLogger("dashboard").info("The dashboard is available at %s", settings.url or server.url)
        stop.wait()
