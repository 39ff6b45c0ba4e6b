# SPDX-License-Identifier: Apache-2.0
"""How much the tests count: bounded by default, to the end where ``QUORUMSEAL_DEEP`` is set."""

import os
import signal
from collections.abc import Callable

import pytest
from hypothesis import HealthCheck, settings

DEEP = bool(os.environ.get("QUORUMSEAL_DEEP"))

# Started in the background, this process ignores interrupts, and so would every program that it starts.
signal.signal(signal.SIGINT, signal.default_int_handler)
# What a screen looks like is for each test to say.
os.environ.pop("NO_COLOR", None)

settings.register_profile("bounded", max_examples=100, deadline=None, derandomize=True, print_blob=True)
settings.register_profile(
    "deep", max_examples=10_000, deadline=None, print_blob=True, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("deep" if DEEP else "bounded")


@pytest.fixture
def count() -> Callable[..., int]:
    """How many times: ``count(200, deep=10_000)``."""

    def choose(bounded: int, *, deep: int) -> int:
        return deep if DEEP else bounded

    return choose


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say loudly what was not looked at for want of a program."""
    skipped = {
        str(report.longrepr[2]) for report in terminalreporter.stats.get("skipped", []) if report.longrepr
    }
    for reason in sorted(reason for reason in skipped if "for want of" in reason):
        what = f"NOT TESTED: {reason.removeprefix('Skipped: ')}; .ci/run gets it"
        terminalreporter.write_line(what, red=True, bold=True)
