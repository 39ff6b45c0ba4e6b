# SPDX-License-Identifier: Apache-2.0
"""Restores the release key's signatures from a backup, without trusting the backup.

Signatures cannot always be made again, because a release key refuses an old release whose approvers have
left. They can be verified instead. Only the raw signatures are read, and the published files are rebuilt from
them, so someone who edits a backup cannot make the coordinator publish anything else.
"""

from datetime import datetime
from functools import partial

from coordinator.log.tip import load_tip
from coordinator.publishing.export_progress import ExportRecord, store_export
from coordinator.publishing.service_store import read_signature_files, store_signature_files, write_value
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import QuorumsealError
from quorumseal.release_key.signatures import RAW_SIGNATURES, open_release_key_file
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, approved_request, load_ceremony
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import find_backward
from quorumseal.rules.release_validity import Validity, validity_of


def restore_signatures(source: Storage, target: Storage, *, at: datetime) -> None:
    """Copy the genuine signatures of the releases that are valid according to the log in ``target``."""
    with source.reading() as backup, target.writing() as restored:
        tip = load_tip(restored)
        if tip is None or not tip.state.policy.release_keys:
            return

        for commit in find_backward(restored, index_keys.COMMITS):
            request = approved_request(restored, commit)
            if not request.action.releases:
                continue

            release = load_ceremony(restored, request.digest)
            validity = validity_of(release, tip.state, restored, at=at)
            if validity.condition is Validity.GOOD:
                _restore_release(release, tip.state, backup, restored)


def _restore_release(
    release: CeremonyState, state: LogState, backup: Transaction, restored: Transaction
) -> None:
    key = find_release_key(state.policy, release.request.product)
    raw_signatures = read_signature_files(backup, release.release).get(RAW_SIGNATURES)
    if key is None or raw_signatures is None:
        return

    try:
        files = open_release_key_file(raw_signatures, state.root.organization, release.ceremony, state.policy)
    except QuorumsealError:
        return  # The exporter will have this release signed again.

    store_signature_files(restored, release.release, files)
    record = ExportRecord(request=release.request.digest, key=key.id, is_done=True)
    store_export(partial(write_value, restored), release.release, record)
    restored.flush()  # Otherwise, the files of all releases would stay in memory.
