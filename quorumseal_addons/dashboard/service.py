# SPDX-License-Identifier: Apache-2.0
"""The coordinator's service.  Without ``[dashboard]`` it loads no web server."""

import logging
import threading
from contextlib import closing

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal_addons.dashboard.settings import read_pages_settings


def serve(host: SubscriberHost, stop: threading.Event) -> None:
    if (settings := read_pages_settings(host.settings_file)) is None:
        return
    from quorumseal_addons.dashboard.web.app import make_app
    from quorumseal_addons.dashboard.web.server import PagesServer

    with closing(PagesServer(settings.listen, make_app(host, settings))) as server:
        server.start()
        logging.getLogger("dashboard").info("The pages are at %s", settings.url or server.url)
        stop.wait()
