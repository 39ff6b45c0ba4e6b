# SPDX-License-Identifier: Apache-2.0
"""A standby answers a caller who was connected to the writer.  ``pytest -s`` shows after how many seconds."""

import signal
import sys
import time

import pytest

from tests.coordinator.durability.site import Site, is_acknowledged
from tests.stage.desk import eventually
from tests.stage.documents import approval, sign
from tests.stage.office import ROLES
from tests.stage.served import now

pytestmark = pytest.mark.slow

FATES = {"killed": signal.SIGKILL, "stopped": signal.SIGTERM, "frozen": signal.SIGSTOP}


@pytest.mark.parametrize("database_url", ["postgresql"], indirect=True)
@pytest.mark.parametrize("fate", FATES)
def test_a_standby_goes_on_where_the_writer_was(site: Site, fate: str) -> None:
    site.start()
    link, asked = site.link("alice"), site.draft("2.0")
    eventually(lambda: is_acknowledged(link, sign(asked, "rita")))
    writer, approved = site.processes[site.find_writer()], approval("alice", asked, now(), ROLES, "")

    began = time.monotonic()
    writer.send_signal(FATES[fate])
    if fate == "stopped":
        site.team.finish(writer)  # until then it may answer itself
    eventually(lambda: is_acknowledged(link, approved))
    sys.stdout.write(f"\n{fate}: the caller has its answer after {time.monotonic() - began:.1f} s\n")

    with site.agent("dan") as agent:
        assert len(agent.sync().open[asked.digest].ceremony.decisions) == 1
