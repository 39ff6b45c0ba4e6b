# SPDX-License-Identifier: Apache-2.0
"""The coordinator's service, and ``[timestamps]`` of its settings."""

import threading

from quorumseal.cli.settings import reading_settings
from quorumseal.seams.outlets import OutletHost


def serve(host: OutletHost, stop: threading.Event) -> None:
    with reading_settings(host.settings_file, "timestamps") as fields:
        if not fields.names():
            return
        from quorumseal_addons.timestamps.delivery import Authority, deliver_timestamps

        authority = Authority.read(fields, host.settings_file.parent)
    deliver_timestamps(host, authority, stop)
