# SPDX-License-Identifier: Apache-2.0
"""The coordinator service that has releases signed with the release key.

The service is enabled by a release key in the policy, not by a setting. If the ``[release_key]`` settings are
missing, the coordinator therefore reports an error instead of silently publishing unsigned releases.
"""

import threading
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import Final

from coordinator.api.service_calls import ReleaseKeyCalls
from coordinator.publishing.signing_facts import find_unsigned_releases, read_signing_facts
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.release_key.exporter import make_files
from coordinator.release_key.policy_updates import PolicySender
from coordinator.release_key.threshold_signer import CERTIFICATES, ThresholdSigner
from coordinator.services.context import ServiceContext
from quorumseal.errors import QuorumsealError
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import find_backward
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.rpc.transport import MAX_WAITING_SIGNATURES, ReleaseKeyStatus
from quorumseal.statements.policy_settings import threshold_keys_of

_PAUSE_SECONDS: Final = 1.0


def serve(context: ServiceContext, stop: threading.Event) -> None:
    """Send policy updates to signing hosts, and publish the releases' signatures, until ``stop`` is set."""
    signer = ThresholdSigner(context)
    sender = PolicySender(context)
    context.release_keys = ReleaseKeyCalls(
        poll=signer.mailboxes.poll, find_status=partial(_find_status, context, sender)
    )
    if not _wait_for_release_key(context, stop):
        return

    # A new policy must not wait for a backlog of releases, so it is sent from its own thread.
    threading.Thread(target=sender.follow, args=(stop,), name="policy sender", daemon=True).start()
    exporter = ReleaseExporter(context, partial(make_files, context, signer))

    def prepare() -> None:
        # Holders poll only the active coordinator, so they would all seem stopped right after a takeover.
        if not context.is_serving:
            signer.mailboxes.excuse_absences()

        with context.log() as (state, _):
            exporter.acceptances = signer.acceptances(state)
        if signer.mailboxes.has_returned.is_set():
            signer.mailboxes.has_returned.clear()
            exporter.retry_now()
        if context.is_serving:
            signer.certify_keys(state)
            signer.report_absent_holders(state)

    exporter.follow(stop, prepare)


def _wait_for_release_key(context: ServiceContext, stop: threading.Event) -> bool:
    """Wait until any policy in the log has a release key. Return False if ``stop`` is set first.

    A former key counts too, because its signatures may still have to be withdrawn.
    """
    last_checked = -1
    while True:
        # An error means that the organization does not exist yet, or that the database is unavailable.
        with suppress(QuorumsealError), context.log() as (state, history):
            for stored in find_backward(history, index_keys.POLICIES, after=last_checked):
                if LoggedPolicy.of(stored).policy.release_keys:
                    return True
            last_checked = state.size - 1

        if stop.wait(_PAUSE_SECONDS):
            return False


def _find_status(context: ServiceContext, sender: PolicySender, release: str) -> ReleaseKeyStatus:
    """Answer ``GetReleaseKeyStatus`` about one release, or about every key and signature that is waiting."""
    with context.log() as (state, history):
        key_ids = [key.key for key in threshold_keys_of(state.policy).values()]
        if release:
            facts = read_signing_facts(context.get_value, history, release)
            unsigned = [release] if facts.lacks_signature else []
        else:
            all_unsigned = find_unsigned_releases(context.get_value, history)
            unsigned = list(islice(all_unsigned, MAX_WAITING_SIGNATURES))

    receipts = sender.receipts
    certificates = {}
    for key_id in key_ids:
        if signature := context.get_value(CERTIFICATES, key_id):
            certificates[key_id] = signature
    waiting = list(context.find_waiting(release).items())

    return ReleaseKeyStatus(
        receipts=receipts,
        certificates=certificates,
        waiting=dict(waiting[:MAX_WAITING_SIGNATURES]),
        unsigned=tuple(unsigned),
    )
