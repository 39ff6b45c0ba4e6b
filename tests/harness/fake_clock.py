# SPDX-License-Identifier: Apache-2.0
"""The clock of a team of real processes is put forward or wrong, and nobody sleeps."""

import os
import shutil
import subprocess
from datetime import timedelta
from typing import Final

import pytest

from tests.harness.process_org import ProcessOrg

_SLEEP: Final = "import select, time\ntime.sleep = lambda seconds: select.select([], [], [], seconds)\n"
"""Python's own fails with EINVAL under libfaketime 0.9.10, if that leaves the elapsed time alone."""


def set_clock(team: ProcessOrg, off: timedelta) -> None:
    """Set the wall clock of all processes that start after the first call; their elapsed time stays right.

    Those that run already notice within a second.
    """
    directory = team.machine("clock")
    (directory / "next").write_text(f"{int(off.total_seconds()):+}\n")
    (directory / "next").replace(directory / "off")
    if "LD_PRELOAD" in team.environment:
        return
    faketime = shutil.which("faketime") or pytest.skip("another clock, for want of faketime")
    library = subprocess.check_output([faketime, "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True)
    (directory / "sitecustomize.py").write_text(_SLEEP)
    team.environment |= {
        "PYTHONPATH": os.pathsep.join(filter(None, [str(directory), os.environ.get("PYTHONPATH")])),
        "LD_PRELOAD": library.strip(),
        "FAKETIME_TIMESTAMP_FILE": str(directory / "off"),
        "FAKETIME_CACHE_DURATION": "1",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
    }


def skip_time(team: ProcessOrg, span: timedelta) -> None:
    """Stop the coordinator, put every clock forward, and start it again.

    PostgreSQL keeps its own clock: there a story can skip less than five minutes in all.
    """
    file = team.machine("clock") / "off"
    team.stop()
    set_clock(team, timedelta(seconds=int(file.read_text()) if file.exists() else 0) + span)
    team.serve()
