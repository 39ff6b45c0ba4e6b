# SPDX-License-Identifier: Apache-2.0
"""The coordinator's service for the table ``[exports]``: the folder ``PRODUCT@VERSION.approvals``."""

import threading

from quorumseal.cli.settings import reading_settings
from quorumseal.rules.cases import Case
from quorumseal.seams.outlets import OutletHost
from quorumseal.seams.releases import publish_beside


def serve(host: OutletHost, stop: threading.Event) -> None:
    with reading_settings(host.settings_file, "exports") as fields:
        is_wanted = "approvals" in fields and fields.flag("approvals")
    if is_wanted:
        publish_beside(host, "approvals", _make_files, stop)


def _make_files(case: Case) -> dict[str, bytes]:
    from quorumseal_addons.exports.approval_files import files_for_cosign
    from quorumseal_addons.images.approvals import approvals_of

    return files_for_cosign(approvals_of(case.ceremony, (each.entry for each in case.chain)))
