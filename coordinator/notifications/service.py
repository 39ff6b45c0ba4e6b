# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that sends notifications."""

import threading

from coordinator.services.context import ServiceContext
from quorumseal.system.settings import reading_settings


def serve(context: ServiceContext, stop: threading.Event) -> None:
    """Run a dispatcher thread for each configured channel until ``stop`` is set."""
    with reading_settings(context.settings_file, "notifications") as fields:
        if not fields.names():
            return
        from coordinator.notifications.dispatcher import ChannelDispatcher
        from quorumseal.channels.settings import read_settings

        settings = read_settings(fields, context.settings_file.parent)
    dispatchers = {name: ChannelDispatcher(context, settings, name) for name in settings.channels}
    threads = [
        threading.Thread(target=dispatcher.follow, args=(stop,), name=name, daemon=True)
        for name, dispatcher in dispatchers.items()
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
