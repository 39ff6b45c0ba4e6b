# SPDX-License-Identifier: Apache-2.0
"""Assertions and bounded waits for scripts that run a scenario outside pytest and its timeouts."""

import time
from collections.abc import Callable
from typing import Final

_MAX_WAIT_SECONDS: Final = 180


def expect(what: str, condition: bool) -> None:
    """Print that the expectation ``what`` is met, or exit with an error if ``condition`` is false."""
    if not condition:
        raise SystemExit(f"FAILED: {what}")
    print(f"ok  {what}", flush=True)


def wait_until(what: str, condition: Callable[[], object], *, pause: float = 0.02) -> None:
    """Poll ``condition`` every ``pause`` seconds until it is true. Exit with an error on a timeout."""
    deadline = time.monotonic() + _MAX_WAIT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"FAILED: timed out waiting until {what}")
        time.sleep(pause)
