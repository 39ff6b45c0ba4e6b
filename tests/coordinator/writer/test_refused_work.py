# SPDX-License-Identifier: Apache-2.0
"""The writer refuses work that it could not sign or store, and leaves the log unchanged."""

import logging
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from unittest.mock import Mock

import pytest

from coordinator.process.clock import LogClock
from coordinator.storage.errors import CannotWriteError
from coordinator.storage.storage import Storage
from coordinator.writer.batch import Batch
from coordinator.writer.writer import Writer
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import secret
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

DISK_FULL = CannotWriteError("No space left on device")


def test_work_that_begins_a_log_cannot_also_append_to_the_previous_log(db_org: DatabaseOrg) -> None:
    """No checkpoint would cover the last entry of the previous log."""
    proposal = db_org.propose(log=witnessed_log(origin="log.acme.example/2"))

    def append_and_begin(batch: Batch) -> None:
        batch.state_machine.refresh_status(timedelta(0))
        batch.state_machine.adopt_policy(proposal)

    with pytest.raises(ValueError, match="starts a new log"):
        db_org.writer.run(append_and_begin).result(MAX_WAIT_SECONDS)
    db_org.check_stored()


def test_a_policy_whose_log_key_is_missing_is_refused_without_an_outage(
    db_org: DatabaseOrg, caplog: pytest.LogCaptureFixture
) -> None:
    with refuses("coordinator.log_key"):
        db_org.change(log=witnessed_log(by="log/lost"))
    assert [record for record in caplog.records if record.levelno >= logging.CRITICAL] == []
    db_org.check_stored()


def test_a_writer_does_not_start_on_a_database_file_that_it_cannot_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(Storage(str(tmp_path / "database"), "acme", create=True)) as storage:
        monkeypatch.setattr(storage, "writing_in", Mock(side_effect=DISK_FULL))
        with closing(Writer(storage, lambda: [secret("log")], clock=LogClock())) as writer:
            with refuses(DISK_FULL.code):
                writer.start()
            assert not writer.is_serving


@pytest.mark.slow
def test_an_outage_lasts_until_the_disk_has_room_again(
    db_org: DatabaseOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An empty commit succeeds even on a full disk, so it must not end the outage."""
    writer = db_org.writer
    check_free_space = Mock(side_effect=DISK_FULL)
    with monkeypatch.context() as patch:
        patch.setattr(writer.storage.engines, "check_free_space", check_free_space)
        writer.run(lambda _: writer._record_failure(DISK_FULL)).result(MAX_WAIT_SECONDS)
        eventually(lambda: check_free_space.call_count > 1 or not writer.obstacles())
        assert [obstacle.code for obstacle in writer.obstacles()] == [DISK_FULL.code]
    eventually(lambda: not writer.obstacles())
