# SPDX-License-Identifier: Apache-2.0
"""A database that was set back signs no second history, and comes back from a replica."""

from contextlib import closing
from pathlib import Path

import pytest

from coordinator.log.backup import restore_backup, write_backup
from coordinator.log.recovery import import_log
from coordinator.log.rollback_detector import find_rewind
from coordinator.storage.location import remember_location
from coordinator.storage.storage import Storage
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.wire.transport import LogPage
from tests.harness.database_org import DatabaseOrg, eventually, refuses
from tests.harness.documents import DAY
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import key, secret

ORIGIN = "log.acme.example/1"


def set_back(desk: DatabaseOrg, *, loses_mark: bool = False, in_place: bool = False) -> list[LogPage]:
    """Lose a release, and return a replica that has it.  A machine's snapshot comes back in place."""
    backup = desk.mark.with_name("backup")
    write_backup(desk.database, backup, "acme")
    desk.release()
    replica = desk.pages()
    desk.stop()
    restore(desk, backup)
    if loses_mark:
        desk.mark.unlink()
    if in_place:
        with closing(Storage(desk.database, "acme")) as storage, storage.writing() as transaction:
            remember_location(transaction.connection)
    desk.restart()
    return replica


def restore(desk: DatabaseOrg, backup: Path) -> None:
    with closing(Storage(desk.database, "acme")) as storage:
        eventually(lambda: not storage.coordinators())
    restore_backup(desk.database, backup, "acme")


def hear_every_witness(desk: DatabaseOrg, size: int) -> None:
    with refuses("log.restored"):
        desk.ask(version="2.0")
    for name in ("alice", "bob", "carol"):
        desk.writer.hear(key(f"{name}/witness").id, ORIGIN, size)


def test_the_mark_stops_all_entries_until_the_lost_end_is_back(desk: DatabaseOrg) -> None:
    replica = set_back(desk, in_place=True)
    with refuses("log.rewound", "it has 2 entries, and the high-water mark knows of 8"):
        desk.ask(version="2.0")
    assert "coordinator restore" in desk.writer.obstacles()[0].command
    assert find_rewind(desk.writer.storage, desk.mark) is not None
    import_log(desk.writer.storage, replica, at=desk.now)
    hear_every_witness(desk, 8)
    desk.release("2.0")
    desk.check_stored()


def test_not_even_time_writes_into_a_log_that_was_set_back(desk: DatabaseOrg) -> None:
    set_back(desk)
    desk.wait(2 * DAY)
    assert desk.head.state.size == 2


def test_a_member_shows_it_where_the_mark_was_lost_too_and_no_restart_forgets(desk: DatabaseOrg) -> None:
    replica = set_back(desk, loses_mark=True, in_place=True)
    with refuses("log.rewound", "a member knows of 8"):
        desk.writer.cosign(desk.checkpoint()).result()
    desk.restart()
    with refuses("log.rewound"):
        desk.ask(version="2.0")
    import_log(desk.writer.storage, replica, at=desk.now)
    hear_every_witness(desk, 8)
    desk.release("2.0")


def test_only_the_logs_own_key_can_stop_it(desk: DatabaseOrg) -> None:
    earlier = desk.cosignature("bob")
    desk.release()
    desk.writer.cosign(earlier).result()
    with refuses("log.proof"):
        desk.writer.cosign(sign_checkpoint(Checkpoint(ORIGIN, 99, bytes(32)), secret("mallory"))).result()
    desk.release("2.0")


def test_a_second_history_ends_a_log_and_the_next_one_goes_on(desk: DatabaseOrg) -> None:
    with refuses("log.rewound", "two histories"):
        desk.writer.cosign(sign_checkpoint(Checkpoint(ORIGIN, 1, bytes(32)), secret("log"))).result()
    with refuses("log.rewound"):
        desk.ask()
    desk.change(log=witnessed_log(origin="log.acme.example/2"))
    assert not desk.writer.obstacles()
    desk.release()


def test_a_log_that_was_lost_whole_is_not_begun_again(desk: DatabaseOrg, tmp_path: Path) -> None:
    proposal = desk.propose(log=witnessed_log(origin="log.acme.example/2"))
    write_backup(desk.database, tmp_path / "backup", "acme")
    desk.adopt(proposal)
    desk.stop()
    restore(desk, tmp_path / "backup")
    desk.restart()
    with refuses("log.rewound", "lacks the log"):
        desk.adopt(proposal)


def test_a_restored_database_without_its_mark_waits_while_a_witness_may_know_more(desk: DatabaseOrg) -> None:
    set_back(desk, loses_mark=True)
    desk.writer.hear(key("bob/witness").id, ORIGIN, 2)
    desk.writer.hear(key("carol/witness").id, None, 0)
    desk.writer.hear(key("alice/witness").id, ORIGIN, 8)
    with refuses("log.restored", "alice"):
        desk.ask(version="2.0")
    desk.writer.hear(key("alice/witness").id, ORIGIN, 2)
    desk.ask(version="2.0")
    desk.mark.unlink()
    desk.restart()
    assert not desk.writer.obstacles()


def test_it_waits_for_the_last_witness_who_may_know_of_a_veto_whatever_their_threshold(
    desk: DatabaseOrg,
) -> None:
    desk.change(log=witnessed_log(threshold=2))
    set_back(desk, loses_mark=True)
    for name in ("alice", "bob"):
        desk.writer.hear(key(f"{name}/witness").id, ORIGIN, 2)
    with refuses("log.restored", "carol"):
        desk.ask(version="2.0")


def test_answers_outlast_a_restart_but_not_a_second_restore(desk: DatabaseOrg, tmp_path: Path) -> None:
    set_back(desk, loses_mark=True)
    for name in ("alice", "bob"):
        desk.writer.hear(key(f"{name}/witness").id, ORIGIN, 2)
    with refuses("log.restored", "answered: carol"):
        desk.ask(version="2.0")
    desk.restart()
    with refuses("log.restored", "answered: carol"):
        desk.ask(version="2.0")
    write_backup(desk.database, tmp_path / "second", "acme")
    desk.stop()
    restore(desk, tmp_path / "second")
    desk.restart()
    with refuses("log.restored", "answered: alice, bob and carol"):
        desk.ask(version="2.0")


def test_a_mark_that_was_put_back_with_its_database_vouches_for_nothing(
    desk: DatabaseOrg, tmp_path: Path
) -> None:
    write_backup(desk.database, tmp_path / "backup", "acme")
    copy = desk.mark.read_bytes()
    desk.release()
    desk.stop()
    restore(desk, tmp_path / "backup")
    desk.mark.write_bytes(copy)
    desk.restart()
    with refuses("log.restored"):
        desk.ask(version="2.0")


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_nothing_is_founded_beside_the_mark_of_a_lost_database(desk: DatabaseOrg, tmp_path: Path) -> None:
    desk.stop()
    with refuses("log.rewound", "lacks the log"):
        DatabaseOrg(str(tmp_path / "empty.db"), tmp_path)


def test_nothing_is_acknowledged_or_served_before_the_mark_has_it(desk: DatabaseOrg) -> None:
    desk.mark.unlink()
    desk.mark.mkdir()
    with refuses("coordinator.cannot_write", "high-water mark"):
        desk.ask()
    desk.check_stored()
    desk.mark.rmdir()
    eventually(lambda: desk.head.state.open)
    assert find_rewind(desk.writer.storage, desk.mark) is None
