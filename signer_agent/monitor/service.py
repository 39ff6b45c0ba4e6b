# SPDX-License-Identifier: Apache-2.0
"""The agent service that checks every minute, if ``agent.toml`` has a ``[monitor]`` table."""

import threading
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.system.settings import read_all_settings
from quorumseal.terminal.error_screen import draw_error
from signer_agent.context import AgentContext

_RETRY_SECONDS: Final = 60.0


def serve(context: AgentContext, stop: threading.Event) -> None:
    """Run checks until ``stop`` is set. An agent without the table loads nothing else of the monitor."""
    if "monitor" in read_all_settings(context.settings_file):
        from signer_agent.monitor.watcher import Watcher

        while not stop.is_set():
            try:
                Watcher(context).run(stop)
            except UserFacingError as error:  # The agent keeps running, so the error must not scroll away.
                error.lead = "Nothing is being monitored"
                draw_error(error)
                stop.wait(_RETRY_SECONDS)
