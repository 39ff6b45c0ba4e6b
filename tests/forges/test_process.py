# SPDX-License-Identifier: Apache-2.0
import json
import re

import pytest

from scripts.measurements.gate import measure_gate
from tests.stage.team import Team


@pytest.mark.slow
def test_the_real_gate_lets_only_the_approved_job_run_and_loads_no_reader_of_archives(team: Team) -> None:
    assert [*measure_gate(team, 1, 1, PYTHONPROFILEIMPORTTIME="1").answers.values()] == [
        ["approved"],
        ["rejected"],
        ["rejected"],
    ]
    log = (team.machine("gate") / "gate.log").read_text()
    events = {json.loads(line)["event"] for line in log.splitlines() if line.startswith("{")}
    assert events >= {"guarding", "held", "requested", "waits", "released", "rejected"}
    loaded = set(re.findall(r"(?m)^import time:.*\| +([\w.]+)$", log))
    assert "quorumseal_addons.forges.clients.archive" in loaded
    assert not loaded & {"zipfile", "tarfile", "xml", "quorumseal_addons.images"}
