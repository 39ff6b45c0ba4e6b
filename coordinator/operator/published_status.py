# SPDX-License-Identifier: Apache-2.0
"""Compares a restored database with the status files that consumers may already have.

If a restored database were missing a published revocation, the coordinator would sign a fresh status file
without it, and the revoked release would verify again. The published status file reveals such a loss even if
every witness that knows about the revocation is offline.
"""

import os
from collections.abc import Sequence
from contextlib import closing
from datetime import timedelta
from hashlib import sha256
from pathlib import Path
from typing import Final

from coordinator.log.head import load_head
from coordinator.log.rollback_detector import MISSING_STATUS_KIND
from coordinator.membership.operations import withdraw_drafted
from coordinator.publication.documents import STATUS_NAME
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.errors import RESTORE
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.status import VerifiedStatus, open_status
from quorumseal.kernel.trust import TrustFile
from quorumseal.rules import index_keys
from quorumseal.rules.state import LogState, outcomes_of
from quorumseal.system.files import read_bytes
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.untrusted_text import shell_quote

_DESCRIPTION: Final = "the published status file"


def is_status_file(file: Path) -> bool:
    """Return whether the file's name suggests a status file. Its contents are verified later."""
    return file.suffix == ".json"


def find_status_files(settings: CoordinatorSettings, files: Sequence[Path]) -> list[Path]:
    """Return the status files among ``files``, followed by the status files in the publish directories."""
    published = (directory / STATUS_NAME for directory in settings.publish_to)
    return [*filter(is_status_file, files), *filter(os.path.lexists, published)]


def compare_with_published(
    settings: CoordinatorSettings, files: Sequence[Path], *, forget_earlier: bool
) -> UserFacingError | None:
    """Return an error if a status file contains a policy or an outcome that is missing from the database.

    Such a file is stored in the database, which stops all coordinators from writing. Every later comparison
    checks the stored file again, and deletes it once the entries have been recovered. With
    ``forget_earlier``, the operator accepts the loss, and the stored files are deleted without being checked.
    """
    # The files are read first, because a running coordinator may publish newer ones at any time.
    contents = {file: _read_status_file(file) for file in find_status_files(settings, files)}
    failure = unverifiable = None
    with closing(Storage(settings.database, settings.organisation)) as storage, storage.writing() as writer:
        if (head := load_head(writer)) is None:
            return _incomplete(_DESCRIPTION, "the organization's policy") if contents else None
        compared = [(f"{_DESCRIPTION} {shell_quote(str(file))}", data) for file, data in contents.items()]
        for name, data in writer.kv_items(MISSING_STATUS_KIND).items():
            writer.kv_put(MISSING_STATUS_KIND, name, None)
            if not forget_earlier:
                compared.append((f"{_DESCRIPTION} from an earlier comparison", data))
        for description, data in compared:
            try:
                status = _verify(description, data, head.state)
            except UserFacingError as error:  # Raising now would roll back the results for the other files.
                unverifiable = unverifiable or error
                continue
            if lost := _find_lost(status, head.state, writer):
                writer.kv_put(MISSING_STATUS_KIND, sha256(data).hexdigest(), data)
                failure = failure or _incomplete(description, lost)
        if failure is not None:
            withdraw_drafted(writer)
        elif unverifiable is not None:
            raise unverifiable
    return failure


def _read_status_file(file: Path) -> bytes:
    """Treat an unreadable file as an empty one, which fails verification like any other invalid file."""
    try:
        return read_bytes(str(file), MAX_DOCUMENT_BYTES)
    except QuorumsealError:
        return b""


def _verify(description: str, data: bytes, state: LogState) -> VerifiedStatus:
    # Pin the first root of trust, because the file may predate the current root. The file's age is
    # irrelevant.
    trust = TrustFile(
        organisation=state.root.organisation,
        root=state.signed.root_digests[0],
        status_required=True,
        max_signed_age=timedelta.max,
        max_witnessed_age=timedelta.max,
    )
    try:
        return open_status(data, trust)
    except QuorumsealError:
        raise _unverifiable(description) from None


def _find_lost(status: VerifiedStatus, state: LogState, reader: Transaction) -> str | None:
    """Describe what the status file contains that is missing from the database, or return None."""
    stored = {outcome.commit for outcome in outcomes_of(state, reader)}
    if revocations := {outcome.commit for outcome in status.revocations} - stored:
        return count_text(len(revocations), "revocation or hold", "revocations or holds")
    if not reader.find(index_keys.policy(status.policy.digest)):
        return "a policy"
    if releases := set(status.commits) - stored:
        return count_text(len(releases), "release", "releases")
    return None


def _incomplete(description: str, lost: str) -> UserFacingError:
    return UserFacingError(
        "backup.behind_status",
        f"{description} contains {lost} that the database does not have",
        "The coordinator has stopped writing, and any proposal for a new log has been withdrawn. If no "
        "member has the missing entries, move that file away, repeat this command with --no-status, and "
        "then immediately repeat the lost decisions. Otherwise, ask a member for a newer log export "
        '("quorumseal fetch --log FILE"), and restore it:',
        command=RESTORE,
    )


def _unverifiable(description: str) -> UserFacingError:
    return UserFacingError(
        "backup.unusable",
        f"{description} cannot be verified as a status file of this organization",
        "Replace that file with the status.json that your users download, and run this command again.",
    )
