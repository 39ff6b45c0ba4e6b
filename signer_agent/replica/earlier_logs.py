# SPDX-License-Identifier: Apache-2.0
"""Builds a complete copy of the logs on demand, for an agent whose replica has only the recent logs.

The complete copy is a second replica in its own file. It reads the earlier logs from the coordinator, and
then continues with the entries of the agent's main replica. It is therefore verified in the same way and has
the same limits, and it always ends in the history that the main replica has verified. The main replica alone
decides what the agent cosigns, so a missing or altered earlier log cannot stop vetoes or witnessing.
"""

from collections.abc import Callable
from copy import copy
from itertools import islice

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.entries import read_entry
from quorumseal.rpc.transport import FIRST_LOG, LogPage, LogSource, split_into_pages
from signer_agent.home.home import AgentHome
from signer_agent.replica.database import ReplicaDatabase
from signer_agent.replica.errors import unverifiable_response_error
from signer_agent.replica.replica import Replica


def open_complete_replica(home: AgentHome) -> Replica:
    """Open or create the second replica. Errors about its database name its own file."""
    other = copy(home)
    other.replica_file = home.all_logs_file
    return Replica(ReplicaDatabase(other))


class AllLogs:
    """A source of log pages that asks the coordinator only for the logs that the main replica lacks.

    Args:
        recent: A private view of the main replica, which must not be empty.
        coordinator: Returns the connection to the coordinator, which is needed only for the earlier logs.
    """

    def __init__(self, recent: Replica, coordinator: Callable[[], LogSource]) -> None:
        self._recent, self._coordinator = recent, coordinator
        self._expected: tuple[str, int] | None = None

    def read_log(self, origin: str | None, start: int, *, wait_seconds: float = 0) -> LogPage:  # noqa: ARG002
        """Return the next page, as ``LogSource.read_log`` does."""
        state = self._recent.refresh()
        logs = self._recent.logs()
        origins = [log.origin for log in logs]
        if origin not in origins:
            page = self._coordinator().read_log(origin or FIRST_LOG, start)
            # The main replica knows the first policy's digest, so the coordinator cannot start anywhere else.
            if origin is None and not (state and _starts_with_policy(page, state.policy.lineage[0])):
                reason = "The coordinator does not have the organization's first log"
                raise UserFacingError("log.missing", reason, "Ask the operator to restore the earlier logs.")
            # If the download could end here, the agent would act on an old state that lacks revocations, and
            # that former members can extend with a retired log key.
            if not page.origin or (page.is_last and page.origin not in origins):
                raise unverifiable_response_error("sent earlier logs that do not lead to the recent logs")
            if page.origin not in origins:
                return page
            origin, start = origins[0], 0
        number = origins.index(origin)
        if start >= logs[number].size and number + 1 < len(logs):
            number, start = number + 1, 0
        log = logs[number]
        start = min(start, log.size)
        remaining = self._recent.entries(log, start, log.size)
        entries = next(split_into_pages(log.origin, remaining, b"", is_last=False)).entries
        # As in a transfer file, only the first page states the frontier, which is slow to compute.
        frontier = () if self._expected == (log.origin, start) else self._recent.tree_at(log, start).nodes
        self._expected = log.origin, start + len(entries)
        ends_log = start + len(entries) == log.size
        return LogPage(
            origin=log.origin,
            start=start,
            entries=entries,
            frontier=frontier,
            checkpoint=log.checkpoint if ends_log else b"",
            is_last=ends_log and log is logs[-1],
        )


def _starts_with_policy(page: LogPage, digest: str) -> bool:
    try:
        return any(read_entry(data).policy == digest for data in islice(page.entries, 1))
    except QuorumsealError:
        return False
