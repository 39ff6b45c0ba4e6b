# SPDX-License-Identifier: Apache-2.0
"""Compares a restored database with the status files that consumers may already have.

A database that lacks a published revocation would sign a fresh status file without it, and the revoked
release would verify again.  The published file reveals this loss even if every witness that knows is away.
"""

import os
from collections.abc import Sequence
from contextlib import closing
from datetime import timedelta
from pathlib import Path

from coordinator.log.head import load_head
from coordinator.publication.documents import STATUS_NAME
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.failures import RESTORE
from coordinator.storage.storage import Storage, Transaction
from quorumseal.cli.files import read_bytes
from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.status import VerifiedStatus, open_status
from quorumseal.kernel.trust import Trust
from quorumseal.refusal import Refusal
from quorumseal.rules import labels
from quorumseal.rules.state import LogState, outcomes_of
from quorumseal.terminal.foreign_text import as_word
from quorumseal.terminal.words import count_text


def is_status_file(file: Path) -> bool:
    """Return whether the operator means this file as a status file.  Its content is verified later."""
    return file.suffix == ".json"


def find_status_files(settings: CoordinatorSettings, files: Sequence[Path]) -> list[Path]:
    """Return the status files among ``files``, and those in the folders that the coordinator publishes to."""
    published = (folder / STATUS_NAME for folder in settings.publish_to)
    return [*filter(is_status_file, files), *filter(os.path.lexists, published)]


def check_nothing_published_is_lost(settings: CoordinatorSettings, status_files: Sequence[Path]) -> None:
    """Refuse a database that lacks the policy or an outcome of one of these status files."""
    # The files are read first, because a running coordinator may publish newer ones at any time.
    contents = {file: _read_status_file(file) for file in status_files}
    with closing(Storage(settings.database, settings.organisation)) as storage, storage.reading() as reader:
        head = load_head(reader)
        for file, data in contents.items():
            if head is None:
                raise _incomplete(file, "the organization's policy")
            if lost := _find_lost(_verify(file, data, head.state), head.state, reader):
                raise _incomplete(file, lost)


def _read_status_file(file: Path) -> bytes:
    try:
        return read_bytes(str(file), MAX_DOCUMENT_BYTES)
    except Refusal:
        raise _unverifiable(file) from None


def _verify(file: Path, data: bytes, state: LogState) -> VerifiedStatus:
    # The first root is pinned because the file may be older than the current one.  Its age does not matter.
    trust = Trust(
        organisation=state.root.organisation,
        root=state.signed.root_digests[0],
        status_required=True,
        max_signed_age=timedelta.max,
        max_witnessed_age=timedelta.max,
    )
    try:
        return open_status(data, trust)
    except Refusal:
        raise _unverifiable(file) from None


def _find_lost(status: VerifiedStatus, state: LogState, reader: Transaction) -> str | None:
    """Describe what the status file contains and the database lacks."""
    stored = {outcome.commit for outcome in outcomes_of(state, reader)}
    if revocations := {outcome.commit for outcome in status.revocations} - stored:
        return count_text(len(revocations), "revocation or hold", "revocations or holds")
    if not reader.find(labels.policy(status.policy.digest)):
        return "a policy"
    if releases := set(status.commits) - stored:
        return count_text(len(releases), "release", "releases")
    return None


def _incomplete(file: Path, lost: str) -> ExplainedError:
    return ExplainedError(
        "backup.behind_status",
        f"the published status file {as_word(str(file))} contains {lost} that the database lacks",
        "If no member has the missing entries, move that file away, repeat this command without it, "
        "and then repeat the lost decisions at once. Otherwise, ask a member for a newer copy "
        "(quorumseal fetch --log FILE), and restore it:",
        command=RESTORE,
    )


def _unverifiable(file: Path) -> ExplainedError:
    return ExplainedError(
        "backup.unusable",
        f"{as_word(str(file))} cannot be verified as a status file of this organization",
        "Replace it with the status.json that consumers download, and repeat this command.",
    )
