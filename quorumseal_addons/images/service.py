# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that publishes to container registries, as configured under ``[images]``."""

import threading

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.system.settings import reading_settings


def serve(host: SubscriberHost, stop: threading.Event) -> None:
    """Run both registry exporters until ``stop`` is set. Return immediately if no registry is configured."""
    with reading_settings(host.settings_file, "images") as fields:
        prefixes = fields.texts("registries") if "registries" in fields else []
    if prefixes:
        from quorumseal_addons.images.publication import RegistryExporter

        approvals, signatures = RegistryExporter(host, prefixes).exporters()
        second = threading.Thread(target=signatures.follow, args=(stop,), daemon=True)
        second.start()
        approvals.follow(stop)
        second.join()
