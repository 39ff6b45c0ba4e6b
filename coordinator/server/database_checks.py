# SPDX-License-Identifier: Apache-2.0
"""Whether a database is the one that a directory's coordinator may go on with."""

from datetime import UTC, datetime

from coordinator.log.head import load_head
from coordinator.log.rollback_detector import find_rewind
from coordinator.membership.operations import read_pending
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import UserFacingError
from quorumseal.rules.state import LogState


def check_database(settings: CoordinatorSettings, storage: Storage) -> LogState | None:
    """Refuse one that was set back, or whose log another key signs.  Return None before the founding."""
    with storage.reading() as transaction:
        head = load_head(transaction)
        state = None if head is None else head.state
        if state is not None and _awaits_new_log(settings, transaction, state):
            return state  # nothing more is written to the old log, so it needs neither key nor end
    rewind = find_rewind(storage, settings.high_water_mark)
    if state is not None and state.policy.log.key not in settings.public_log_keys() and rewind is None:
        raise other_log_key(settings)
    if rewind is not None and rewind.code == "log.rewound":  # else it only waits, and must serve for that
        raise rewind
    return state


def _awaits_new_log(settings: CoordinatorSettings, transaction: Transaction, state: LogState) -> bool:
    """Whether the root is asked to start a new log with this directory's key."""
    own, pending = settings.public_log_keys(), read_pending(transaction, state, at=datetime.now(UTC))
    logs = (proposal.policy.log for proposal in pending.proposals)
    return any(log.origin != state.policy.log.origin and log.key in own for log in logs)


def other_log_key(settings: CoordinatorSettings) -> UserFacingError:
    return UserFacingError(
        "coordinator.log_key",
        f"This directory lacks the key of that log: it is another {settings.organisation}'s, or has another key",
        "Check database and log_key in the settings. If the key is lost for good:",
        command="quorumseal coordinator restore FILE status.json --new-log",
    )
