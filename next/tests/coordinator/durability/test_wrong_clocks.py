# SPDX-License-Identifier: Apache-2.0
"""A coordinator whose clock is wrong ends nothing and writes nothing, and goes on once it is right."""

import shutil
import subprocess
import time
from contextlib import closing

import pytest

from coordinator.storage.storage import Storage
from tests.coordinator.durability.site import UNREACHABLE, Site
from tests.stage.agents import code_of
from tests.stage.desk import eventually
from tests.stage.documents import HOUR, approval, sign
from tests.stage.office import ROLES
from tests.stage.served import now
from tests.stage.team import Team

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

OTHER_SLEEP = "import select, time; time.sleep = lambda seconds: select.select([], [], [], seconds)"
"""Python's own fails with EINVAL under libfaketime 0.9.10, if that leaves the elapsed time alone."""


class FakeClock:
    """The wall clock of the processes that start from now on.  Their elapsed time stays right."""

    def __init__(self, team: Team) -> None:
        if shutil.which("faketime") is None:
            pytest.skip("wrong clocks, for want of faketime")
        library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True)
        folder = team.machine("clock")
        (folder / "sitecustomize.py").write_text(OTHER_SLEEP)
        self._file = folder / "clock"
        self.set("+0")
        team.environment |= {
            "PYTHONPATH": str(folder),
            "LD_PRELOAD": library.strip(),
            "FAKETIME_TIMESTAMP_FILE": str(self._file),
            "FAKETIME_CACHE_DURATION": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        }

    def set(self, off: str) -> None:
        self._file.with_suffix(".next").write_text(f"{off}\n")
        self._file.with_suffix(".next").replace(self._file)


def stored_size(site: Site) -> int:
    with closing(Storage(site.database, "acme")) as storage, storage.reading() as transaction:
        return transaction.size


@pytest.mark.parametrize(
    ("database_url", "off"),
    [*(("sqlite", off) for off in ("+5h", "-5h", "+3y", "-3y")), ("postgresql", "+3y")],
    indirect=["database_url"],
)
def test_a_clock_that_jumps_or_is_wrong_from_the_start_ends_nothing(site: Site, off: str) -> None:
    clock, asked = FakeClock(site.team), site.draft("2.0", lasts=2 * HOUR)
    link, approved = site.link("alice", "one", patience=0), approval("alice", asked, now(), ROLES, "")
    site.start("one")
    eventually(lambda: code_of(lambda: link.submit(sign(asked, "rita"), ())) is None)
    size = stored_size(site)

    def check_nothing_is_written(alarms: int) -> None:
        eventually(lambda: code_of(link.get_pending) == "caller.clock")
        assert code_of(lambda: link.submit(approved, ())) in ("caller.clock", UNREACHABLE)
        eventually(lambda: site.running_log("one").count("nothing is written") >= alarms)
        time.sleep(1.5)  # it looks for what is due each second, also without a caller
        assert stored_size(site) == size

    clock.set(off)
    check_nothing_is_written(alarms=1)
    site.team.stop("one")
    site.start("one")
    time.sleep(1.5)  # no caller has contradicted it yet
    check_nothing_is_written(alarms=2)

    clock.set("+0")
    eventually(lambda: code_of(lambda: link.submit(approved, ())) is None)
    with site.agent("dan") as agent:
        assert len(agent.sync().open[asked.digest].ceremony.decisions) == 1
