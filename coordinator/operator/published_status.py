# SPDX-License-Identifier: Apache-2.0
"""Compares a restored database with the status files that consumers may already have.

A database that lacks a published revocation would sign a fresh status file without it, and the revoked
release would verify again.  The published file reveals this loss even if every witness that knows is away.
"""

import os
from collections.abc import Sequence
from contextlib import closing
from datetime import timedelta
from hashlib import sha256
from pathlib import Path
from typing import Final

from coordinator.log.head import load_head
from coordinator.log.rollback_detector import LACKED_STATUS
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
    """Return whether the operator means this file as a status file.  Its content is verified later."""
    return file.suffix == ".json"


def find_status_files(settings: CoordinatorSettings, files: Sequence[Path]) -> list[Path]:
    """Return the status files among ``files``, and those in the directories that the coordinator publishes to."""
    published = (directory / STATUS_NAME for directory in settings.publish_to)
    return [*filter(is_status_file, files), *filter(os.path.lexists, published)]


def compare_with_published(
    settings: CoordinatorSettings, files: Sequence[Path], *, forget_earlier: bool
) -> UserFacingError | None:
    """Return an error if the database lacks the policy or an outcome of a status file.

    Such a file is stored in the database, where it stops every coordinator.  Each later comparison includes
    it, and removes it once the entries are back, or if the operator gives them up with ``forget_earlier``.
    """
    # The files are read first, because a running coordinator may publish newer ones at any time.
    contents = {file: _read_status_file(file) for file in find_status_files(settings, files)}
    failure = unverifiable = None
    with closing(Storage(settings.database, settings.organisation)) as storage, storage.writing() as writer:
        if (head := load_head(writer)) is None:
            return _incomplete(_DESCRIPTION, "the organization's policy") if contents else None
        compared = [(f"{_DESCRIPTION} {shell_quote(str(file))}", data) for file, data in contents.items()]
        for name, data in writer.kv_items(LACKED_STATUS).items():
            writer.kv_put(LACKED_STATUS, name, None)
            if not forget_earlier:
                compared.append((f"{_DESCRIPTION} from an earlier comparison", data))
        for description, data in compared:
            try:
                status = _verify(description, data, head.state)
            except UserFacingError as error:  # Raising here would roll back the proofs in the other files.
                unverifiable = unverifiable or error
                continue
            if lost := _find_lost(status, head.state, writer):
                writer.kv_put(LACKED_STATUS, sha256(data).hexdigest(), data)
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
    # The first root is pinned because the file may be older than the current one.  Its age does not matter.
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
    """Describe what the status file contains and the database lacks."""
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
        f"{description} contains {lost} that the database lacks",
        "The coordinator now writes nothing, and any proposal for a new log is withdrawn. "
        "If no member has the missing entries, move that file away, repeat this command with --no-status "
        "instead, and then repeat the lost decisions at once. Otherwise, ask a member for a newer copy "
        "(quorumseal fetch --log FILE), and restore it:",
        command=RESTORE,
    )


def _unverifiable(description: str) -> UserFacingError:
    return UserFacingError(
        "backup.unusable",
        f"{description} cannot be verified as a status file of this organization",
        "Download the status.json that consumers get, save it under that name, and repeat this command.",
    )
