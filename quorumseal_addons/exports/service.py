# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that publishes each release's approvals in ``PRODUCT@VERSION.approvals``."""

import threading

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.addon_api.release_exporters import ReleaseExporter
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.system.settings import reading_settings


def serve(host: SubscriberHost, stop: threading.Event) -> None:
    """Publish approvals until ``stop`` is set, if ``approvals`` is enabled under ``[exports]``."""
    with reading_settings(host.settings_file, "exports") as fields:
        is_enabled = "approvals" in fields and fields.flag("approvals")
    if is_enabled:
        ReleaseExporter(host, "approvals", _make_files).follow(stop)


def _make_files(ceremony: CeremonyState) -> dict[str, bytes]:
    from quorumseal_addons.exports.approval_files import files_for_cosign
    from quorumseal_addons.images.approvals import approvals_of

    return files_for_cosign(approvals_of(ceremony.ceremony, (stored.entry for stored in ceremony.chain)))
