# SPDX-License-Identifier: Apache-2.0
"""Reads the monitor's settings from ``agent.toml``."""

from collections.abc import Mapping
from pathlib import Path

from quorumseal.frozen import Frozen, Hidden
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.system.settings import reading_settings
from signer_agent.context import AgentContext


class MonitorSettings(Frozen):
    """The ``[monitor]`` table of ``agent.toml``. The heartbeat URL is usually a secret."""

    heartbeat: Hidden[str]
    interval_seconds: int
    token_files: Mapping[str, Path]


def read_monitor_settings(context: AgentContext) -> MonitorSettings:
    """Read the ``[monitor]`` table, in which everything is optional."""
    with reading_settings(context.settings_file, "monitor") as fields:
        fields.require_known("heartbeat", "interval_seconds", "token_files")
        files = fields.object("token_files") if "token_files" in fields else FieldReader({})
        has_interval = "interval_seconds" in fields
        interval = fields.integer("interval_seconds", at_least=1, at_most=3600) if has_interval else 60
        return MonitorSettings(
            heartbeat=fields.text("heartbeat") if "heartbeat" in fields else "",
            interval_seconds=interval,
            token_files={name: context.directory / files.text(name) for name in files.names()},
        )
