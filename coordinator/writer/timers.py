# SPDX-License-Identifier: Apache-2.0
"""Tracks when the next timer is due, so that the writer need not scan all open requests in every batch."""

from datetime import datetime

from quorumseal.frozen import replace
from quorumseal.rules.state import LogState
from quorumseal.rules.state_machine import next_timer_at


class TimerSchedule:
    """Caches a lower bound on the time at which the next timer, such as a request's deadline, is due."""

    def __init__(self) -> None:
        self._cached: tuple[LogState, datetime] | None = None

    def is_due(self, state: LogState, *, at: datetime) -> bool:
        """Return whether a timer may be due at the given time.

        The cached bound is updated from only the requests that changed since the last call. All requests are
        scanned when the bound has passed, or when the policy or the set of blocked keys has changed.
        """
        due = None
        if self._cached is not None:
            old, old_due = self._cached
            if at < old_due and old.policy is state.policy and old.blocked == state.blocked:
                changed = {
                    name: ceremony_state
                    for name, ceremony_state in state.open_ceremonies.items()
                    if old.open_ceremonies.get(name) is not ceremony_state
                }
                due = min(old_due, next_timer_at(replace(state, open_ceremonies=changed)))
        self._cached = state, due or next_timer_at(state)
        return self._cached[1] <= at
