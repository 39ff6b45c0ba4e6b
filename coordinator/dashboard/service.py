# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that runs the dashboard.

The web server is imported only if the dashboard is configured.
"""

import logging
import threading
from contextlib import closing

from coordinator.dashboard.settings import read_dashboard_settings
from coordinator.services.context import ServiceContext


def serve(context: ServiceContext, stop: threading.Event) -> None:
    """Serve the dashboard until ``stop`` is set. Return immediately if there is no ``[dashboard]`` table."""
    settings = read_dashboard_settings(context.settings_file)
    if settings is None:
        return

    from coordinator.dashboard.app import make_app
    from coordinator.dashboard.server import DashboardServer

    with closing(DashboardServer(settings.listen, make_app(context, settings))) as server:
        server.start()
        logging.getLogger("dashboard").info("The dashboard is available at %s", settings.url or server.url)
        stop.wait()
