# SPDX-License-Identifier: Apache-2.0
import socket
import sqlite3
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from coordinator.log.rollback_detector import HighWaterMark, find_rollback
from coordinator.server.coordinator import running
from coordinator.storage.storage import Storage
from quorumseal.errors import UserFacingError
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.operator_cli import (
    DIRECTORY,
    THREE,
    copy_log,
    org_of_yesterday,
    run_operator_command,
    set_up,
    set_up_with_log,
    settings,
)
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR_DOCTOR

pytestmark = pytest.mark.slow

DATABASE = DIRECTORY / "coordinator.db"


def go_on_without_the_database(org: InMemoryOrg) -> None:
    """Simulate a release that the coordinator acknowledged, but that only the agents still have."""
    org.release("2.0")
    HighWaterMark(settings().high_water_mark).raise_to(org.state.checkpoint)


def entries() -> int:
    return int(run_operator_command("coordinator backup . --json").json["entries"])


def execute(statement: str) -> None:
    with closing(sqlite3.connect(DATABASE)) as connection, connection:
        connection.execute(statement)


def take_database_of(organization: str) -> None:
    run_operator_command(f"coordinator init {organization} {THREE} --data-dir other")
    Path("other/coordinator.db").replace(DATABASE)


def take_another_key(_: InMemoryOrg) -> None:
    run_operator_command(f"coordinator init acme {THREE} --data-dir other")
    Path("other/log.key").replace(DIRECTORY / "log.key")


@pytest.mark.parametrize(
    ("mishap", "code", "helps"),
    [
        (go_on_without_the_database, "log.rolled_back", "restore FILE"),
        (lambda _: DATABASE.unlink(), "coordinator.needs_restore no_database", "restore FILE"),
        (lambda _: execute("DROP TABLE papers"), "coordinator.needs_restore incomplete", "restore FILE"),
        (lambda _: take_database_of("other"), "coordinator.other_organization", ""),
        (lambda _: (DIRECTORY / "log.key").unlink(), "usage.settings", "restore FILE status.json --new-log"),
        (take_another_key, "coordinator.log_key", "restore FILE status.json --new-log"),
    ],
)
def test_startup_refuses_an_unusable_database_and_suggests_the_command_that_fixes_it(
    mishap: Callable[[InMemoryOrg], None], code: str, helps: str
) -> None:
    mishap(set_up_with_log())
    with pytest.raises(UserFacingError) as refused, running(settings()):
        pass
    assert refused.value.code_and_cause == code
    command = settings().directory.complete(refused.value).command
    assert command == (helps and f"quorumseal coordinator {helps} --data-dir {DIRECTORY}")


def test_restoring_a_backup_behind_the_high_water_mark_requires_a_log_export(database_url: str) -> None:
    org = set_up_with_log(f"--database {database_url}")
    run_operator_command("coordinator backup monday")
    go_on_without_the_database(org)
    assert run_operator_command("coordinator restore monday", exit_code=3).code == "log.rolled_back"
    assert run_operator_command("coordinator restore first.transfer", exit_code=3).code == "log.rolled_back"
    restored = run_operator_command(
        f"coordinator restore first.transfer {copy_log(org, 'copy')} monday --json"
    ).json
    assert restored["entries"] == org.state.size
    assert restored["waits"] is True


def test_a_restore_does_not_need_the_system_temporary_directory(
    database_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    size = set_up_with_log(f"--database {database_url}").state.size
    run_operator_command("coordinator backup backup")
    monkeypatch.setattr("tempfile.tempdir", str(Path("missing").absolute()))
    run_operator_command("coordinator restore backup")
    assert entries() == size


@pytest.mark.parametrize("file", ["backup", "first.transfer"])
def test_a_log_moves_to_postgresql_and_back_and_the_settings_follow(file: str, postgresql_url: str) -> None:
    size = set_up_with_log().state.size
    run_operator_command("coordinator backup backup")
    run_operator_command(f"coordinator restore {file} --database {postgresql_url}")
    assert settings().database == postgresql_url
    run_operator_command("coordinator backup back")
    run_operator_command("coordinator restore back --database again.db")
    assert settings().database == str(Path("again.db").absolute())
    assert entries() == size


def test_a_standby_refuses_the_old_database_after_a_move(postgresql_url: str) -> None:
    set_up_with_log(f"--database {postgresql_url}")
    with closing(Storage(postgresql_url, "acme")) as former:
        assert find_rollback(former, None) is None
        run_operator_command("coordinator restore first.transfer --database new.db")
        assert "restored or moved" in str(find_rollback(former, None))


def test_a_missing_postgresql_driver_error_shows_the_install_command(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "psycopg", None)
    refused = run_operator_command(
        f"coordinator init acme {THREE} --database postgresql://alice@db.acme.example/a", exit_code=2
    )
    assert "pip install 'psycopg[binary]'" in refused.err


def test_restore_refuses_a_log_signed_by_another_key_even_into_an_empty_database() -> None:
    set_up()
    refused = run_operator_command(
        f"coordinator restore {copy_log(org_of_yesterday(), 'forged')}", exit_code=3
    )
    assert refused.code == "coordinator.log_key"
    assert entries() == 0


@pytest.mark.parametrize(
    "words", ["backup", "first.transfer --database new.db", "first.transfer --new-log --no-status"]
)
def test_a_running_coordinators_database_and_key_are_not_replaced(words: str) -> None:
    set_up_with_log()
    before = settings()
    with running(before):
        run_operator_command("coordinator backup backup")
        assert run_operator_command(f"coordinator restore {words}", exit_code=3).code == "coordinator.running"
    assert settings() == before


@pytest.mark.parametrize(
    ("words", "code"),
    [
        ("missing", "usage.file"),
        (f"{DIRECTORY}/coordinator.toml", "backup.unusable"),
        ("first.transfer --address a.example", "usage.arguments"),
        ("first.transfer --data-dir empty", "usage.settings"),
        ("first.transfer others", "usage.arguments"),
        ("first.transfer --discard database", "usage.arguments"),
        ("--discard database --new-log --no-status", "usage.arguments"),
        ("others", "coordinator.other_organization"),
        ("others --new-log --no-status --data-dir empty", "backup.unusable"),
        ("cut --new-log --no-status --data-dir empty", "transfer.unreadable damaged"),
    ],
)
def test_a_refused_restore_changes_nothing(words: str, code: str) -> None:
    size = set_up_with_log().state.size
    run_operator_command(f"coordinator init other {THREE} --data-dir other")
    run_operator_command("coordinator backup others --data-dir other")
    Path("cut").write_bytes(Path("first.transfer").read_bytes()[:-3])
    assert run_operator_command(f"coordinator restore {words}", exit_code=None).code_and_cause == code
    assert entries() == size
    assert not Path("empty").exists()


@pytest.mark.parametrize("is_directory_left", [True, False])
def test_a_new_log_can_start_without_the_old_log_key_or_the_latest_entries(is_directory_left: bool) -> None:
    if is_directory_left:
        go_on_without_the_database(set_up_with_log())
        (DIRECTORY / "log.key").unlink()
    else:
        copy_log(org_of_yesterday(), "first.transfer")
    place = "" if is_directory_left else f"--listen {free_address()}"
    lines = run_operator_command(
        f"coordinator restore first.transfer --new-log --no-status {place} --json"
    ).json["invitations"]
    assert list(lines) == ["alice", "bob", "carol", "dan", "rita", "ci"]
    with running(settings()) as coordinator:
        assert coordinator.health().is_serving
        assert (
            "The proposal for a new log is waiting for 2 of alice, bob, and carol"
            in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text
        )


def test_a_log_export_can_be_restored_while_the_health_endpoint_hangs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = set_up_with_log()
    monkeypatch.setattr("coordinator.server.monitoring_server._MAX_SECONDS", 0.01)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        (DIRECTORY / "health-address").write_text(f"127.0.0.1:{silent.getsockname()[1]}")
        assert (
            "quorumseal doctor"
            in run_operator_command(f"coordinator restore {copy_log(org, 'log.transfer')}").text
        )


@pytest.mark.parametrize(
    ("prefix", "last_line"),
    [
        ("", "status.json"),
        ("as-acme", "as-acme rm -f status.json && tar -c status.json | as-acme tar -x"),
    ],
)
def test_the_advice_to_add_the_status_file_repeats_no_file_name_and_replaces_an_earlier_copy(
    prefix: str, last_line: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    export = copy_log(org_of_yesterday(), "chosen-by-a-member")
    monkeypatch.setenv("QUORUMSEAL_COMMAND_PREFIX", prefix)

    refused = run_operator_command(f"coordinator restore {export} --new-log", exit_code=2)

    assert refused.err.endswith(f":\n  {last_line}\n")
    assert "chosen-by-a-member" not in refused.err
