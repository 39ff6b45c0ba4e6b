# SPDX-License-Identifier: Apache-2.0
"""Restores the database from backups and log exports (see ``coordinator.log.recovery``).

The restored database is then compared with the status files that consumers may already have. If a restored
database were missing a published revocation, the coordinator would sign a fresh status file without it, and
the revoked release would verify again. The published status file reveals such a loss even if every witness
that knows about the revocation is offline.
"""

import os
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Final

from coordinator.log.backup import is_backup, organization_of_backup
from coordinator.log.log_import import organization_in
from coordinator.log.recovery import RestoreResult, rebuild_database
from coordinator.log.rollback_detector import MISSING_STATUS_KIND, excuse_witness, list_awaited
from coordinator.log.tip import LogTip, load_tip
from coordinator.membership.addresses import restore_addresses
from coordinator.membership.operator_changes import withdraw_drafted
from coordinator.publishing.documents import STATUS_NAME
from coordinator.release_key.restored_signatures import restore_signatures
from coordinator.server.database_checks import other_log_key
from coordinator.server.monitoring_server import fetch_health
from coordinator.server.settings import CoordinatorSettings, read_settings
from coordinator.storage.errors import RESTORE
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import FormatError, QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.status_file import VerifiedStatus, open_status
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.replay import index_keys
from quorumseal.replay.log_state import LogState, outcomes_of
from quorumseal.rpc.transfer_files import is_transfer_file, read_transfer_file
from quorumseal.system.files import open_regular_file, read_bytes
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.untrusted_text import shell_quote

_DESCRIPTION: Final = "the published status file"


def find_organization(files: Sequence[Path]) -> str:
    """Return the organization that the files claim to belong to."""
    organization, *others = dict.fromkeys(map(_organization_of, files))
    if others:
        reason = f"These files belong to different organizations: {organization} and {others[0]}"
        raise UserFacingError("usage.arguments", reason, "Specify the files of only one organization.")
    return organization


def restore(
    settings: CoordinatorSettings, files: Sequence[Path], discarded: Sequence[Path], *, has_key: bool
) -> RestoreResult:
    """Restore the history that has everything in ``files`` and in the database, except for ``discarded``.

    If ``has_key`` is true, that history must be signed with one of this coordinator's log keys. Otherwise,
    nothing here proves that it is authentic, and the policy administrators must confirm it when they sign the
    proposal for a new log.
    """

    def check_log_key(tip: LogTip) -> None:
        if has_key and tip.state.policy.log.key not in settings.public_log_keys():
            raise other_log_key(settings)

    if not files and not discarded:
        with settings.open_database() as storage, storage.reading() as reader:
            return RestoreResult(tip=load_tip(reader))

    if any(map(is_backup, files)):
        check_stopped(settings)  # Fail before the replay, which can take minutes.

    configured = read_settings(settings.directory).database
    former = None if configured == settings.database else configured
    now = datetime.now(UTC)
    return rebuild_database(
        settings.database,
        settings.organization,
        files,
        discarded,
        at=now,
        data_dir=settings.directory.path,
        former_database=former,
        check_tip=check_log_key,
        check_stopped=partial(check_stopped, settings),
        restore_signatures=partial(restore_signatures, at=now),
        restore_addresses=restore_addresses,
    )


def continue_without(storage: Storage, names: Sequence[str]) -> None:
    """Stop waiting for these witnesses to report, after a restore, how much of the log they had read.

    If the coordinator is not waiting for one of the named witnesses, this function fails and changes nothing.
    """
    with storage.writing() as transaction:
        awaited = list_awaited(transaction, load_tip(transaction))
        for name in names:
            if name not in awaited:
                witnesses = names_text(awaited) if awaited else "no witness"
                raise UserFacingError(
                    "usage.arguments",
                    f"--without specifies {shell_quote(name)}, "
                    f"but the coordinator is waiting for {witnesses}",
                    "Specify only witnesses that have not connected since the restore. To list them:",
                    command="quorumseal coordinator restore",
                )
            excuse_witness(transaction, name)


def is_stopped(settings: CoordinatorSettings) -> bool:
    """Return whether this data directory's coordinator is not running."""
    try:
        return fetch_health(settings) is None
    except TimeoutError:  # The coordinator is running, but is not responding.
        return False


def check_stopped(settings: CoordinatorSettings) -> None:
    """Raise an error if this data directory's coordinator is running."""
    if not is_stopped(settings):
        reason = "Nothing was changed, because the coordinator is still running"
        next_step = "Stop the coordinator and its standbys, and run this command again."
        raise UserFacingError("coordinator.running", reason, next_step)


def _organization_of(file: Path) -> str:
    with open_regular_file(str(file)):
        pass  # Opening the file raises a specific error if it cannot be read.

    if is_backup(file):
        return organization_of_backup(file)
    if is_transfer_file(str(file)):
        return organization_in(read_transfer_file(str(file)))

    reason = f"{shell_quote(str(file))} is neither a backup nor a log export"
    next_step = "To export the log, any member can run:"
    raise UserFacingError("backup.unusable", reason, next_step, command="quorumseal fetch --log FILE")


def is_status_file(file: Path) -> bool:
    """Return whether the file's name suggests a status file. The file's contents are verified later."""
    return file.suffix == ".json"


def find_status_files(settings: CoordinatorSettings, files: Sequence[Path]) -> list[Path]:
    """Return the status files among ``files``, followed by the status files in the publish directories."""
    published = (directory / STATUS_NAME for directory in settings.publish_to)
    return [*filter(is_status_file, files), *filter(os.path.lexists, published)]


def compare_with_published(
    settings: CoordinatorSettings, files: Sequence[Path], *, forget_earlier: bool
) -> None:
    """Raise an error if a status file contains a policy or an outcome that is missing from the database.

    Such a file is stored in the database, which stops all coordinators from writing. Every later comparison
    checks the stored file again, and deletes it once the entries have been recovered. With
    ``forget_earlier``, the operator accepts the loss, and the stored files are deleted without being checked.
    """
    # The files are read first, because a running coordinator may publish newer ones at any time.
    contents = {}
    unreadable = []
    for file in find_status_files(settings, files):
        try:
            contents[file] = _read_status_file(file)
        except UserFacingError as error:  # One bad file must not hide what the others prove.
            unreadable.append(error)

    with settings.open_database() as storage, storage.writing() as writer:
        tip = load_tip(writer)
        if tip is None:
            if unreadable:
                raise unreadable[0]
            if contents:
                raise _incomplete(_DESCRIPTION, "the organization's policy")
            return

        compared = [(f"{_DESCRIPTION} {shell_quote(str(file))}", data) for file, data in contents.items()]
        for name, data in writer.kv_items(MISSING_STATUS_KIND).items():
            writer.kv_put(MISSING_STATUS_KIND, name, None)
            if not forget_earlier:
                compared.append((f"{_DESCRIPTION} from an earlier comparison", data))

        loss = _record_losses(compared, tip.state, writer)

    if loss is not None:  # This waits until the transaction has stored the file.
        raise loss
    if unreadable:
        raise unreadable[0]


def _record_losses(
    status_files: Iterable[tuple[str, bytes]], state: LogState, writer: Transaction
) -> UserFacingError | None:
    """Store each status file that reveals a loss, and return the error for the first one, if there is any.

    ``status_files`` has the description and the contents of each file. A loss also withdraws the proposal
    that the operator drafted.

    Raises:
        UserFacingError: No file reveals a loss, but one of them cannot be verified.
    """
    losses = []
    unverifiable = []
    for description, data in status_files:
        try:
            status = _verify(description, data, state)
        except UserFacingError as error:  # Raising now would roll back the results for the other files.
            unverifiable.append(error)
            continue

        if lost := _find_lost(status, state, writer):
            writer.kv_put(MISSING_STATUS_KIND, sha256(data).hexdigest(), data)
            losses.append(_incomplete(description, lost))

    if losses:
        withdraw_drafted(writer)
        return losses[0]
    if unverifiable:
        raise unverifiable[0]
    return None


def _read_status_file(file: Path) -> bytes:
    try:
        return read_bytes(str(file), MAX_DOCUMENT_BYTES)
    except FormatError:
        raise _damaged(f"{_DESCRIPTION} {shell_quote(str(file))}") from None
    except UserFacingError as error:
        error.next_step = "Make it a regular file that the coordinator can read, and run this command again."
        raise


def _verify(description: str, data: bytes, state: LogState) -> VerifiedStatus:
    # Pin the first root of trust, because the file may predate the current root. The file's age is
    # irrelevant.
    trust = TrustFile(
        organization=state.root.organization,
        root=state.signed.root_digests[0],
        status_required=True,
        max_signed_age=timedelta.max,
        max_witnessed_age=timedelta.max,
    )

    try:
        return open_status(data, trust)
    except QuorumsealError as error:
        if error.code == "root.not_pinned":
            reason = f"{description} belongs to another organization"
            next_step = f"Move that file away, and try again with the status.json of {trust.organization}."
            raise UserFacingError("backup.unusable", reason, next_step) from None
        raise _damaged(description) from None


def _find_lost(status: VerifiedStatus, state: LogState, reader: Transaction) -> str | None:
    """Describe what the status file contains that is missing from the database, or return None."""
    stored = {outcome.commit for outcome in outcomes_of(state, reader)}
    lost_revocations = {outcome.commit for outcome in status.revocations} - stored
    if lost_revocations:
        return count_text(len(lost_revocations), "revocation or hold", "revocations or holds")

    if not reader.find(index_keys.policy(status.policy.digest)):
        return "a policy"

    lost_releases = set(status.commits) - stored
    if lost_releases:
        return count_text(len(lost_releases), "release", "releases")
    return None


def _incomplete(description: str, lost: str) -> UserFacingError:
    return UserFacingError(
        "backup.behind_status",
        f"{description} contains {lost} that the database does not have",
        "The coordinator has stopped writing, and any proposal for a new log has been withdrawn. If no "
        "member has the missing entries, move that status file away, repeat this command with "
        "--no-status, and then immediately repeat any lost revocations, holds, and policy changes. "
        'Otherwise, ask a member for a newer log export ("quorumseal fetch --log FILE"), and restore it:',
        command=RESTORE,
    )


def _damaged(description: str) -> UserFacingError:
    return UserFacingError(
        "backup.unusable",
        f"{description} is damaged, or is not a status file",
        "Move that file away, and run this command again. If an intact copy is left, put the status.json "
        "that your users download in its place first.",
    )
