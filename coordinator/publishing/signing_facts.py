# SPDX-License-Identifier: Apache-2.0
"""Tells ``quorumseal.record.duties`` which signatures of release keys are missing. The log does not say."""

from collections.abc import Callable, Iterator

from coordinator.publishing.export_progress import CURSOR_KEY, ExportCursor, find_export
from quorumseal.kernel.documents import read_file
from quorumseal.record.next_steps import UnloggedFacts
from quorumseal.release_key import DIRECTORY
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.log_store import LogHistory

type _GetValue = Callable[[str, str], bytes | None]


def read_signing_facts(get_value: _GetValue, history: LogHistory, release: str) -> UnloggedFacts:
    """Return what the export record says about ``PRODUCT@VERSION``.

    A release that is older than its product's key does not count as lacking a signature. Otherwise, a new key
    would have everyone asked to approve years of releases again.
    """
    export = find_export(get_value, release)
    if export is None or export.is_done or not history.find(index_keys.statement(export.request)):
        return UnloggedFacts()

    ceremony = load_ceremony(history, export.request)
    key_at_approval = find_release_key(ceremony.policy, ceremony.request.product)
    return UnloggedFacts(
        lacks_signature=key_at_approval is not None and key_at_approval.id == export.key,
        awaited_holders=export.awaited or (),
    )


def find_unsigned_releases(get_value: _GetValue, history: LogHistory) -> Iterator[str]:
    """Yield each ``PRODUCT@VERSION`` that lacks its signature, and that the exporter is still trying."""
    stored = get_value(DIRECTORY, CURSOR_KEY)
    if stored is None:
        return

    for release in read_file(stored, ExportCursor).due:
        if read_signing_facts(get_value, history, release).lacks_signature:
            yield release
