# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that publishes timestamps, as configured under ``[timestamps]``."""

import threading

from coordinator.services.log_subscribers import SubscriberHost
from quorumseal.system.settings import reading_settings


def serve(host: SubscriberHost, stop: threading.Event) -> None:
    """Publish timestamps until ``stop`` is set. Return immediately if no authority is configured."""
    with reading_settings(host.settings_file, "timestamps") as fields:
        if not fields.names():
            return
        from coordinator.services.timestamps import TimestampAuthority, deliver_timestamps

        authority = TimestampAuthority.read(fields, host.settings_file.parent)
    deliver_timestamps(host, authority, stop)
