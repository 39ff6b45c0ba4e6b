# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that has releases signed with the release key.

The service is enabled by a release key in the policy, not by a setting. If the ``[release_key]`` settings are
missing, the coordinator therefore reports an error instead of silently publishing unsigned releases.
"""

import threading
from contextlib import suppress
from functools import partial
from typing import Final

from coordinator.publishing.export_progress import CURSOR_KEY
from coordinator.release_key.exporter import edition_of, make_files
from coordinator.release_key.key_manager import ThresholdKeyManager
from coordinator.release_key.policy_updates import PolicySender
from coordinator.services.context import ServiceContext
from coordinator.services.release_exporters import ReleaseExporter
from quorumseal.errors import QuorumsealError
from quorumseal.release_key import DIRECTORY

_PAUSE_SECONDS: Final = 1.0


def serve(context: ServiceContext, stop: threading.Event) -> None:
    """Manage threshold keys, send policy updates, and publish signatures until ``stop`` is set."""
    key_manager, policy_sender = ThresholdKeyManager(context), PolicySender(context)
    with key_manager.running():  # This starts first, because a threshold key exists before a policy lists it.
        while not _has_work(context):
            if stop.wait(_PAUSE_SECONDS):
                return
        # A new policy must not wait for a backlog of releases, so it is sent from its own thread.
        threading.Thread(target=policy_sender.follow, args=(stop,), name="policy sender", daemon=True).start()
        make = partial(make_files, context, key_manager=key_manager)
        ReleaseExporter(context, DIRECTORY, make, edition=edition_of).follow(stop)


def _has_work(context: ServiceContext) -> bool:
    """Return whether the policy has a release key, or a former key's signatures may need to be withdrawn."""
    with suppress(QuorumsealError):  # The organization does not exist yet, or the database is unavailable.
        with context.log() as (state, _):
            has_key = bool(state.policy.release_keys)
        return has_key or context.get_value(DIRECTORY, CURSOR_KEY) is not None
    return False
