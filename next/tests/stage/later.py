# SPDX-License-Identifier: Apache-2.0
"""Time passes for a team of real processes, and nobody sleeps."""

import os
import shutil
import subprocess
from datetime import timedelta
from typing import Final

import pytest

from tests.stage.team import Team

_SLEEP: Final = "import select, time\ntime.sleep = lambda seconds: select.select([], [], [], seconds)\n"
"""Python's own fails with EINVAL under libfaketime 0.9.10."""


def skip_time(team: Team, span: timedelta) -> None:
    """Stop the coordinator, put every clock forward, and start it again.

    PostgreSQL keeps its own clock: there a story can skip less than five minutes in all.
    """
    faketime = shutil.which("faketime") or pytest.skip("time that passes, for want of faketime")
    asked = [faketime, "-m", "-f", "+0", "printenv", "LD_PRELOAD"]
    library = subprocess.run(asked, capture_output=True, text=True, check=True).stdout.strip()
    ahead = int(team.environment.get("FAKETIME", "0")) + int(span.total_seconds())
    site = team.machine("site")
    (site / "sitecustomize.py").write_text(_SLEEP)
    team.stop()
    team.environment["PYTHONPATH"] = os.pathsep.join(filter(None, [str(site), os.environ.get("PYTHONPATH")]))
    team.environment.update(LD_PRELOAD=library, FAKETIME=f"+{ahead}", FAKETIME_DONT_FAKE_MONOTONIC="1")
    team.serve()
