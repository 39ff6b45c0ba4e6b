# SPDX-License-Identifier: Apache-2.0
"""Tests that the log's clock is trusted only when another clock confirms it."""

from datetime import UTC, datetime, timedelta

import pytest

from coordinator.process.clock import LogClock

NOW = datetime(2027, 3, 1, 9, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
YEAR = timedelta(days=365)
SKEW = 5 * MINUTE
MOMENT = timedelta(milliseconds=1)
far_off = pytest.mark.parametrize("off", [HOUR, -HOUR, YEAR, -YEAR])


class Time:
    """A fake wall clock and monotonic clock. Assign to ``now`` to simulate setting the system time."""

    def __init__(self, now: datetime) -> None:
        self.now = now
        self.elapsed = 0.0

    def pass_by(self, duration: timedelta) -> None:
        self.now += duration
        self.elapsed += duration.total_seconds()

    def clock(self, *, agreed: bool = True) -> LogClock:
        clock = LogClock(now=lambda: self.now, elapsed=lambda: self.elapsed)
        if agreed:
            clock.record_agreement()
        return clock


def objection(clock: LogClock, head: datetime | None = None) -> str:
    return str(clock.find_error(head) or clock.find_unconfirmed_error() or "")


def test_the_clock_may_lag_the_newest_entry_by_at_most_the_allowed_skew() -> None:
    clock = Time(NOW).clock()
    assert not objection(clock, NOW + SKEW)
    assert "according to the newest log entry" in objection(clock, NOW + SKEW + MOMENT)


@pytest.mark.parametrize("off", [YEAR, -YEAR, SKEW + MINUTE + MOMENT, -SKEW - MOMENT])
def test_a_wrong_clock_blocks_writes_until_it_is_corrected_and_a_caller_confirms_it(off: timedelta) -> None:
    time = Time(NOW + off)
    clock = time.clock(agreed=False)
    assert "has not been confirmed by any caller" in objection(clock)
    clock.compare_with_caller(NOW)
    assert "according to the last caller's clock" in objection(clock)
    time.now = NOW
    clock.compare_with_caller(NOW)
    assert not objection(clock)


@far_off
def test_one_caller_with_a_wrong_clock_does_not_undo_another_callers_confirmation(off: timedelta) -> None:
    clock = Time(NOW).clock(agreed=False)
    clock.compare_with_caller(NOW + off)
    assert objection(clock)
    clock.compare_with_caller(NOW)
    clock.compare_with_caller(NOW + off)
    assert not objection(clock)


@far_off
def test_a_clock_jump_blocks_writes_until_it_is_undone_or_a_caller_confirms_the_new_time(
    off: timedelta,
) -> None:
    time = Time(NOW)
    clock = time.clock()
    time.pass_by(timedelta(days=3))
    assert not objection(clock), "through a quiet night no caller is needed"
    time.now += off
    assert "according to the time elapsed" in objection(clock)
    time.now -= off
    assert not objection(clock)
    time.now += HOUR  # The server was paused for an hour, so its monotonic clock did not advance.
    clock.compare_with_caller(time.now)
    assert not objection(clock)


@far_off
def test_one_caller_cannot_confirm_a_clock_jump_while_others_disagree(off: timedelta) -> None:
    time = Time(NOW)
    clock = time.clock()
    time.now += off
    for _ in range(20):
        clock.compare_with_caller(time.now)
        assert objection(clock)
        time.pass_by(MINUTE)
        clock.compare_with_caller(time.now - off)
    time.pass_by(6 * MINUTE)  # No other caller connects, so the server may really have been paused.
    clock.compare_with_caller(time.now)
    assert not objection(clock)


@far_off
def test_writes_are_blocked_while_the_clock_differs_from_the_database_clock(off: timedelta) -> None:
    clock = Time(NOW).clock()
    clock.compare_with_database(lambda: NOW + off)
    assert not clock.is_near_database
    assert "according to the database's clock" in objection(clock)
    clock.compare_with_database(lambda: NOW + timedelta(seconds=1))
    assert not objection(clock)


def test_a_slow_database_response_is_not_mistaken_for_clock_skew() -> None:
    time = Time(NOW)
    clock = time.clock()

    def answer() -> datetime:
        time.pass_by(HOUR)
        return time.now - HOUR / 2

    clock.compare_with_database(answer)
    assert clock.is_near_database


def test_agreement_with_the_database_alone_does_not_confirm_the_clock() -> None:
    clock = Time(NOW).clock(agreed=False)
    clock.compare_with_database(lambda: NOW)
    assert objection(clock)


def test_small_forward_clock_jumps_accumulate_until_they_block_writes() -> None:
    time = Time(NOW)
    clock = time.clock()
    for _ in range(7):
        assert not objection(clock)
        time.pass_by(MINUTE)
        time.now += timedelta(seconds=45)
    assert objection(clock)


def test_times_are_cut_to_whole_milliseconds() -> None:
    assert Time(NOW + timedelta(microseconds=999)).clock().now() == NOW
