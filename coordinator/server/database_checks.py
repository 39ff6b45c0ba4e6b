# SPDX-License-Identifier: Apache-2.0
"""Checks that a database belongs to this coordinator and can be used to continue the log."""

from datetime import UTC, datetime

from coordinator.log.rollback_detector import find_rollback
from coordinator.log.tip import load_tip
from coordinator.membership.operator_changes import read_pending
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import UserFacingError
from quorumseal.replay.log_state import LogState


def check_database(settings: CoordinatorSettings, storage: Storage) -> LogState | None:
    """Return the log state, or None if the organization has not been created yet.

    Raises:
        UserFacingError: The database was rolled back, or its log uses a key that this coordinator does not
            have.
    """
    with storage.reading() as transaction:
        tip = load_tip(transaction)
        state = None if tip is None else tip.state
        if state is not None and _awaits_new_log(settings, transaction, state):
            return state  # The old log will not be extended, so its key and its last entries are not needed.

    rollback = find_rollback(storage, settings.high_water_mark)
    lacks_log_key = state is not None and state.policy.log.key not in settings.public_log_keys()
    if lacks_log_key and rollback is None:
        raise other_log_key(settings)

    # A database that is only waiting for witnesses is accepted, because they need a server to connect to.
    if rollback is not None and rollback.code == "log.rolled_back":
        raise rollback
    return state


def _awaits_new_log(settings: CoordinatorSettings, transaction: Transaction, state: LogState) -> bool:
    """Return whether the log key was replaced, and a pending proposal would start a log with the new key."""
    log_keys = settings.public_log_keys()
    if state.policy.log.key in log_keys:
        return False

    pending = read_pending(transaction, state, at=datetime.now(UTC))
    logs = (proposal.policy.log for proposal in pending.proposals)
    return any(log.origin != state.policy.log.origin and log.key in log_keys for log in logs)


def other_log_key(settings: CoordinatorSettings) -> UserFacingError:
    """Return the error for a log whose signing key is not among this coordinator's keys."""
    return UserFacingError(
        "coordinator.log_key",
        "This coordinator does not have the key that signs that log. Either the log belongs to another "
        f"organization named {settings.organization}, or it uses a different key",
        "Check the database and log_key settings. If the key is permanently lost, propose a new log:",
        command="quorumseal coordinator restore FILE status.json --new-log",
    )
