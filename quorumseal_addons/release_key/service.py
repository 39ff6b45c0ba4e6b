# SPDX-License-Identifier: Apache-2.0
"""The coordinator's service.  The policy switches it on, so a missing setting is said, and not overlooked."""

import threading
from contextlib import suppress
from typing import Final

from quorumseal.addon_api.delivery_state import AGENDA
from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.errors import QuorumsealError
from quorumseal_addons.release_key import DIRECTORY
from quorumseal_addons.release_key.policy_updates import PolicySender
from quorumseal_addons.release_key.threshold.key_manager import ThresholdKeyManager

_PAUSE_SECONDS: Final = 1.0


def serve(host: SubscriberHost, stop: threading.Event) -> None:
    key_manager, policy_sender = ThresholdKeyManager(host), PolicySender(host)
    with key_manager.running():  # a key in shares is made before any policy lists it
        while not _has_work(host):
            if stop.wait(_PAUSE_SECONDS):
                return
        from quorumseal_addons.release_key.delivery import deliver

        # A new policy must not wait for a backlog of releases, so it is sent from its own thread.
        threading.Thread(target=policy_sender.follow, args=(stop,), name="policy sender", daemon=True).start()
        deliver(host, stop, key_manager)


def _has_work(host: SubscriberHost) -> bool:
    """What a former key has signed must still be withdrawn."""
    with suppress(QuorumsealError):  # not founded yet, or the database is away
        with host.log() as (state, _):
            has_key = bool(state.policy.release_keys)
        return has_key or host.get_value(DIRECTORY, AGENDA) is not None
    return False
