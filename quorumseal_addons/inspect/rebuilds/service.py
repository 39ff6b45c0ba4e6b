# SPDX-License-Identifier: Apache-2.0
"""Starts rebuilds, if the agent's settings have ``[rebuild]``."""

import threading

from quorumseal.cli.refusals import ExplainedError
from quorumseal.cli.settings import read_all_settings, reading_settings
from quorumseal.seams.host import AgentHost


def serve(host: AgentHost, stop: threading.Event) -> None:
    with reading_settings(host.settings_file, "rebuild") as fields:
        if not fields.names():
            return
        command = fields.texts("command")
    agents = read_all_settings(host.settings_file)  # the agent has checked its own
    if not (command and agents.get("approve_matching") and "artifacts" in agents):
        reason = "[rebuild] needs a command, and the agent needs artifacts and approve_matching"
        raise ExplainedError("usage.settings", reason, "Set them in agent.toml, and start the agent again.")

    from quorumseal_addons.inspect.rebuilds.rebuilder import Rebuilder

    Rebuilder(host, command, host.folder / str(agents["artifacts"]), stop).run()
