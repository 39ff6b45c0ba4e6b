# SPDX-License-Identifier: Apache-2.0
"""The agent service that checks every minute, if ``agent.toml`` has a ``[monitor]`` table."""

import threading

from quorumseal.addon_api.host_interfaces import AgentHost
from quorumseal.system.settings import read_all_settings


def serve(host: AgentHost, stop: threading.Event) -> None:
    """Run checks until ``stop`` is set. An agent without the table loads nothing else of the add-on."""
    if "monitor" in read_all_settings(host.settings_file):
        from quorumseal_addons.monitor.watcher import Watcher

        Watcher(host).run(stop)
