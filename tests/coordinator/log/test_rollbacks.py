# SPDX-License-Identifier: Apache-2.0
"""Tests that a rolled-back database never gets a second history, and can be recovered from a replica."""

from contextlib import closing
from pathlib import Path

import pytest

from coordinator.log.backup import write_backup
from coordinator.log.log_import import import_log
from coordinator.log.recovery import rebuild_database
from coordinator.log.restore_sources import DATABASE
from coordinator.log.rollback_detector import DISCARDED_KIND, find_rollback
from coordinator.storage.restore_detection import remember_location
from coordinator.storage.storage import Storage
from quorumseal.kernel.policy import LogConfig
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.replay import index_keys
from quorumseal.rpc.transport import LogPage
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.documents import DAY
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import key, secret
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow

ORIGIN = "log.acme.example/1"
NEXT_ORIGIN = "log.acme.example/2"
RETIRING_LOG = witnessed_log(origin=NEXT_ORIGIN)
RECOVERED_LOG = witnessed_log(origin=NEXT_ORIGIN, by="next log")


def roll_back(db_org: DatabaseOrg, *, loses_mark: bool = False, in_place: bool = False) -> list[LogPage]:
    """Roll back one release, and return a replica that has it. ``in_place`` simulates a disk snapshot."""
    backup = db_org.mark.with_name("backup")
    write_backup(db_org.database, backup, "acme")
    db_org.release()
    replica = db_org.pages()
    db_org.stop()
    restore(db_org, backup)
    if loses_mark:
        db_org.mark.unlink()
    if in_place:
        with closing(Storage(db_org.database, "acme")) as storage, storage.writing() as transaction:
            remember_location(transaction.connection)
    db_org.restart()
    return replica


def restore(db_org: DatabaseOrg, backup: Path) -> None:
    """Put an old copy of the database in place, leaving no record of the loss, like a database tool."""
    with closing(Storage(db_org.database, "acme")) as storage:
        eventually(lambda: not storage.coordinators())
    rebuild_database(db_org.database, "acme", [backup], [DATABASE], at=db_org.now)
    with closing(Storage(db_org.database, "acme")) as storage, storage.writing() as transaction:
        for name in transaction.kv_items(DISCARDED_KIND):
            transaction.kv_put(DISCARDED_KIND, name, None)


def prove_split_view(db_org: DatabaseOrg) -> None:
    other_history = sign_checkpoint(Checkpoint(ORIGIN, 1, bytes(32)), secret("log"))
    with refuses("log.rolled_back", "two histories"):
        db_org.writer.cosign(other_history).result(MAX_WAIT_SECONDS)


def replace_log_key(db_org: DatabaseOrg) -> None:
    """Restart the coordinator with only a new key, as after ``restore --new-log``."""
    db_org.keys = ["next log"]
    db_org.log_key = "next log"
    db_org.restart()


def hear_every_witness(db_org: DatabaseOrg, size: int) -> None:
    with refuses("log.restored"):
        db_org.submit_request(version="2.0")
    for name in ("alice", "bob", "carol"):
        db_org.writer.record_witness_positions(key(f"{name}/witness").id, (ORIGIN, size))


def test_a_database_behind_the_high_water_mark_refuses_writes_until_the_entries_are_imported(
    db_org: DatabaseOrg,
) -> None:
    replica = roll_back(db_org, in_place=True)
    with refuses("log.rolled_back", "it has 2 entries, but the high-water mark has seen 8"):
        db_org.submit_request(version="2.0")
    assert "coordinator restore" in db_org.writer.obstacles()[0].command
    assert find_rollback(db_org.writer.storage, db_org.mark) is not None
    import_log(db_org.writer.storage, replica, at=db_org.now)
    hear_every_witness(db_org, 8)
    db_org.release("2.0")
    db_org.check_stored()


def test_timers_append_no_entries_to_a_rolled_back_log(db_org: DatabaseOrg) -> None:
    roll_back(db_org)
    db_org.wait(2 * DAY)
    assert db_org.head.state.size == 2


def test_a_members_checkpoint_reveals_a_rollback_without_the_mark_and_it_survives_a_restart(
    db_org: DatabaseOrg,
) -> None:
    replica = roll_back(db_org, loses_mark=True, in_place=True)
    with refuses("log.rolled_back", "a member has seen 8"):
        db_org.writer.cosign(db_org.checkpoint()).result(MAX_WAIT_SECONDS)
    db_org.restart()
    with refuses("log.rolled_back"):
        db_org.submit_request(version="2.0")
    import_log(db_org.writer.storage, replica, at=db_org.now)
    hear_every_witness(db_org, 8)
    db_org.release("2.0")


def test_an_old_or_forged_checkpoint_does_not_trigger_rollback_detection(db_org: DatabaseOrg) -> None:
    earlier = db_org.cosignature("bob")
    db_org.release()
    db_org.writer.cosign(earlier).result(MAX_WAIT_SECONDS)
    with refuses("log.proof"):
        db_org.writer.cosign(sign_checkpoint(Checkpoint(ORIGIN, 99, bytes(32)), secret("mallory"))).result(
            MAX_WAIT_SECONDS
        )
    db_org.release("2.0")


def test_a_split_view_stops_writes_until_a_new_log_starts(db_org: DatabaseOrg) -> None:
    prove_split_view(db_org)
    with refuses("log.rolled_back"):
        db_org.submit_request()
    replace_log_key(db_org)
    db_org.change(log=RECOVERED_LOG)
    assert not db_org.writer.obstacles()
    db_org.release()


def test_a_log_that_is_missing_after_a_restore_cannot_be_started_a_second_time(
    db_org: DatabaseOrg, tmp_path: Path
) -> None:
    proposal = db_org.propose(log=RECOVERED_LOG)
    write_backup(db_org.database, tmp_path / "backup", "acme")
    replace_log_key(db_org)
    db_org.adopt(proposal)
    db_org.stop()
    restore(db_org, tmp_path / "backup")
    db_org.restart()
    with refuses("log.rolled_back", "does not contain the log"):
        db_org.adopt(proposal)


@pytest.mark.parametrize(("loses_mark", "code"), [(True, "log.restored"), (False, "log.rolled_back")])
@pytest.mark.parametrize("log", [RETIRING_LOG, RECOVERED_LOG], ids=["retirement", "abandoned recovery"])
def test_no_new_log_overrides_a_loss_while_the_coordinator_has_the_old_log_key(
    db_org: DatabaseOrg, log: LogConfig, loses_mark: bool, code: str
) -> None:
    db_org.keys.append("next log")
    proposal = db_org.propose(log=log)
    roll_back(db_org, loses_mark=loses_mark)

    with refuses(code):
        db_org.adopt(proposal)
    assert db_org.head.log.origin == ORIGIN


def test_a_proposal_from_before_a_recovery_cannot_start_in_its_place(db_org: DatabaseOrg) -> None:
    proposal = db_org.propose(log=RETIRING_LOG)
    roll_back(db_org)
    replace_log_key(db_org)

    with refuses("coordinator.log_key"):
        db_org.adopt(proposal)
    assert db_org.head.log.origin == ORIGIN


def test_a_restored_database_without_a_high_water_mark_waits_for_its_witnesses(
    db_org: DatabaseOrg,
) -> None:
    roll_back(db_org, loses_mark=True)
    db_org.writer.record_witness_positions(key("bob/witness").id, (ORIGIN, 2))
    db_org.writer.record_witness_positions(key("carol/witness").id, (None, 0))
    db_org.writer.record_witness_positions(key("alice/witness").id, (ORIGIN, 8))
    with refuses("log.restored", "alice"):
        db_org.submit_request(version="2.0")
    db_org.writer.record_witness_positions(key("alice/witness").id, (ORIGIN, 2))
    db_org.submit_request(version="2.0")
    db_org.mark.unlink()
    db_org.restart()
    assert not db_org.writer.obstacles()


@pytest.mark.parametrize("ahead", [(ORIGIN, 8), (NEXT_ORIGIN, 1)])
def test_a_witness_confirms_a_restored_database_only_if_it_has_every_reported_position(
    db_org: DatabaseOrg, ahead: tuple[str, int]
) -> None:
    roll_back(db_org, loses_mark=True)
    db_org.writer.record_witness_positions(key("alice/witness").id, (ORIGIN, 2), ahead)
    db_org.writer.record_witness_positions(key("bob/witness").id, ahead, (ORIGIN, 2))
    db_org.writer.record_witness_positions(key("carol/witness").id, (None, 0), (ORIGIN, 2))

    with refuses("log.restored", "connected: alice and bob"):
        db_org.submit_request(version="2.0")


def test_a_restored_database_waits_for_every_witness_regardless_of_the_threshold(
    db_org: DatabaseOrg,
) -> None:
    db_org.change(log=witnessed_log(threshold=2))
    roll_back(db_org, loses_mark=True)
    for name in ("alice", "bob"):
        db_org.writer.record_witness_positions(key(f"{name}/witness").id, (ORIGIN, 2))
    with refuses("log.restored", "carol"):
        db_org.submit_request(version="2.0")


def test_witness_confirmations_survive_a_restart_but_not_a_second_restore(
    db_org: DatabaseOrg, tmp_path: Path
) -> None:
    roll_back(db_org, loses_mark=True)
    for name in ("alice", "bob"):
        db_org.writer.record_witness_positions(key(f"{name}/witness").id, (ORIGIN, 2))
    with refuses("log.restored", "connected: carol"):
        db_org.submit_request(version="2.0")
    db_org.restart()
    with refuses("log.restored", "connected: carol"):
        db_org.submit_request(version="2.0")
    write_backup(db_org.database, tmp_path / "second", "acme")
    db_org.stop()
    restore(db_org, tmp_path / "second")
    db_org.restart()
    with refuses("log.restored", "connected: alice, bob, and carol"):
        db_org.submit_request(version="2.0")


def test_a_high_water_mark_restored_with_its_database_does_not_skip_the_wait_for_witnesses(
    db_org: DatabaseOrg, tmp_path: Path
) -> None:
    write_backup(db_org.database, tmp_path / "backup", "acme")
    copy = db_org.mark.read_bytes()
    db_org.release()
    db_org.stop()
    restore(db_org, tmp_path / "backup")
    db_org.mark.write_bytes(copy)
    db_org.restart()
    with refuses("log.restored"):
        db_org.submit_request(version="2.0")


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_an_empty_database_is_refused_if_a_high_water_mark_already_exists(
    db_org: DatabaseOrg, tmp_path: Path
) -> None:
    db_org.stop()
    with refuses("log.rolled_back", "does not contain the log"):
        DatabaseOrg(str(tmp_path / "empty.db"), tmp_path)


def test_an_entry_is_not_acknowledged_or_served_until_the_high_water_mark_is_written(
    db_org: DatabaseOrg,
) -> None:
    db_org.mark.unlink()
    db_org.mark.mkdir()
    with refuses("coordinator.cannot_write", "high-water mark"):
        db_org.submit_request()
    db_org.check_stored()
    db_org.mark.rmdir()
    eventually(lambda: db_org.head.state.open_ceremonies)
    assert find_rollback(db_org.writer.storage, db_org.mark) is None


def test_a_stop_stays_unconfirmed_after_a_takeover_until_the_last_witness_has_it(db_org: DatabaseOrg) -> None:
    db_org.reject(db_org.submit_request(), "carol")
    db_org.cosign_checkpoint("alice carol")
    (veto,) = db_org.store.find(index_keys.STOPS)
    if db_org.writer.storage.engines.postgresql:
        standby = db_org.start()
        db_org.writer.close()
        db_org.writer = standby
        eventually(lambda: standby.is_serving)
    else:
        db_org.restart()
    assert not db_org.head.state.is_confirmed(veto)
    assert [shortfall.names for shortfall in db_org.head.state.shortfalls(veto)] == [{"bob"}]
    db_org.cosign_checkpoint("bob")
    assert db_org.head.state.is_confirmed(veto)
