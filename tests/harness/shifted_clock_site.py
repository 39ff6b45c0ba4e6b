# SPDX-License-Identifier: Apache-2.0
"""Completes libfaketime's work. ``fake_clock.py`` installs this file as ``sitecustomize.py``."""

import os
import select
import time
from pathlib import Path
from typing import Any


def _sleep(seconds: float) -> None:
    """Replace ``time.sleep``, which fails with EINVAL if libfaketime leaves the monotonic clock real."""
    select.select([], [], [], seconds)


def _stat(path: Path, **options: Any) -> os.stat_result:
    """Replace ``Path.stat``, because the kernel's real clock would make a new file look weeks old."""
    found = os.stat(path, **options)  # noqa: PTH116
    offset_file = os.environ.get("FAKETIME_TIMESTAMP_FILE")
    if offset_file is None or found.st_mtime < os.stat(offset_file).st_mtime:  # noqa: PTH116
        return found
    pickled: Any = found.__reduce__()  # This is the only way to get all fields for a modified copy.
    fields, named = pickled[1]
    shifted = found.st_mtime + int(Path(offset_file).read_text())
    return os.stat_result(fields, named | {"st_mtime": shifted})


if __name__ == "sitecustomize":
    time.sleep = _sleep  # type: ignore[assignment]
    Path.stat = _stat  # type: ignore[assignment, method-assign]
