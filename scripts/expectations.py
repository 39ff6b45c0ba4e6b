# SPDX-License-Identifier: Apache-2.0
"""For scripts that play a story outside pytest, where no test's timeout ends a wait."""

import time
from collections.abc import Callable
from typing import Final

_MAX_WAIT_SECONDS: Final = 180


def expect(what: str, holds: bool) -> None:
    if not holds:
        raise SystemExit(f"FAILED: {what}")
    print(f"ok  {what}", flush=True)


def wait_until(what: str, holds: Callable[[], object], *, pause: float = 0.02) -> None:
    end = time.monotonic() + _MAX_WAIT_SECONDS
    while not holds():
        if time.monotonic() > end:
            raise SystemExit(f"FAILED: waited in vain until {what}")
        time.sleep(pause)
