# SPDX-License-Identifier: Apache-2.0
"""When the passing of time next demands something, without asking every open ceremony in every batch."""

from datetime import datetime

from quorumseal.frozen import replace
from quorumseal.rules.state import LogState
from quorumseal.rules.state_machine import next_timer_at


class TimerSchedule:
    """Keeps an instant before which nothing is due."""

    def __init__(self) -> None:
        self._known: tuple[LogState, datetime] | None = None

    def is_due(self, state: LogState, *, at: datetime) -> bool:
        due = None
        if self._known is not None:
            old, old_due = self._known
            if at < old_due and old.policy is state.policy and old.blocked == state.blocked:
                changed = {
                    name: ceremony_state
                    for name, ceremony_state in state.open_ceremonies.items()
                    if old.open_ceremonies.get(name) is not ceremony_state
                }
                due = min(old_due, next_timer_at(replace(state, open_ceremonies=changed)))
        self._known = state, due or next_timer_at(state)
        return self._known[1] <= at
