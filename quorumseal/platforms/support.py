# SPDX-License-Identifier: Apache-2.0
"""Refuses the features that are available only on Unix.

These features run on servers, and rely on process groups, resource limits, and shell scripts.
"""

import sys

from quorumseal.errors import UserFacingError


def check_unix(feature: str) -> None:
    """Raise ``usage.platform`` on Windows. ``feature`` is the subject of the error message."""
    if sys.platform == "win32":
        next_step = "Run it on Linux, for example in the Windows Subsystem for Linux (WSL)."
        raise UserFacingError("usage.platform", f"{feature} is not available on Windows", next_step)
