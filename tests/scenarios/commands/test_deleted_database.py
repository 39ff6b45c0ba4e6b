# SPDX-License-Identifier: Apache-2.0
"""Tests that a running coordinator does not acknowledge entries that it can no longer keep."""

from pathlib import Path

import pytest

from tests.harness.process_org import OPERATOR, open_process_org
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def test_a_coordinator_stops_writing_when_its_sqlite_file_is_deleted(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        team.create_organization()
        (database,) = (team.computer(OPERATOR) / "quorumseal-coordinator").glob("*.db")
        database.unlink()
        assert team.run("alice", f"request widget@1 {team.build('1')} --yes", exit_code=None).exit != 0
        assert team.run("bob", "show widget@1", exit_code=None).exit != 0
        log = team.computer(OPERATOR) / "coordinator.log"
        eventually(lambda: "its file was deleted" in log.read_text())
