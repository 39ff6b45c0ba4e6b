# SPDX-License-Identifier: Apache-2.0
"""A machine's two clocks, which a test moves."""

from datetime import datetime, timedelta

from coordinator.process.clock import LogClock


class Time:
    """Assign ``now`` to set the clock, as an operator would."""

    def __init__(self, now: datetime) -> None:
        self.now, self.elapsed = now, 0.0

    def pass_by(self, duration: timedelta) -> None:
        self.now += duration
        self.elapsed += duration.total_seconds()

    def clock(self, *, agreed: bool = True) -> LogClock:
        clock = LogClock(now=lambda: self.now, elapsed=lambda: self.elapsed)
        if agreed:
            clock.record_agreement()
        return clock
