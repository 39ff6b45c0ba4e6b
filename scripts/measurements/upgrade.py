# SPDX-License-Identifier: Apache-2.0
"""Create an organization with an older commit, and upgrade it as described in docs/install/upgrade.md.

The upgrade is killed partway through and then repeated. The test runs on SQLite, and on the PostgreSQL server
in $QUORUMSEAL_TEST_POSTGRESQL (see scripts/with-postgresql).
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from unittest.mock import patch

import psycopg
from sqlalchemy import inspect

from coordinator.storage.engines import Engines
from scripts.expectations import expect, wait_until
from scripts.measurements.older import adapt_command, has_old_names, unpack_commit
from tests.harness.postgresql import empty_database
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg, free_address, open_process_org

_LAST_OF_VERSION_1: Final = "57cf5fdc"
"""The last commit whose database schema has version 1."""
_KINDS: Final = ("SQLite", "PostgreSQL")
_DIRECTORY: Final = "quorumseal-coordinator"
# Runs the unmodified program, but kills it after the Nth SQL statement that changes the real database.
# Statements that write to the backup copy are not counted.
_KILLED: Final = """
import os, runpy, signal, sys
from sqlalchemy import Engine, event
left = int(sys.argv.pop(1))
@event.listens_for(Engine, "after_cursor_execute")
def count(connection, cursor, statement, *_):
    global left
    words, is_copy = statement.split(), ".draft" in str(connection.engine.url)
    if words[0] in ("ALTER", "CREATE", "DROP", "INSERT", "UPDATE") and not is_copy:
        left -= 1
        if not left:
            print(*words[:6], flush=True)
            os.kill(os.getpid(), signal.SIGKILL)
runpy.run_module("quorumseal", run_name="__main__")
"""


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure upgrade", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="kill the upgrade after each statement in turn")
    parser.add_argument("--only", choices=_KINDS, help="test only this database")
    parser.add_argument("--commit", default=_LAST_OF_VERSION_1, help="the older commit in the Git history.")
    arguments = parser.parse_args()
    with TemporaryDirectory() as scratch:
        older = unpack_commit(arguments.commit, Path(scratch, "older"))
        for kind in [arguments.only] if arguments.only else _KINDS:
            if kind == "PostgreSQL" and "QUORUMSEAL_TEST_POSTGRESQL" not in os.environ:
                sys.exit("NOT RUN on PostgreSQL, because QUORUMSEAL_TEST_POSTGRESQL is not set")
            print(kind)
            directory = Path(scratch) / kind
            directory.mkdir()
            with (
                _new_database(kind, directory / "first.db") as database,
                _new_database(kind, directory / "second.db") as empty,
            ):
                _run_scenario(directory, older, database, empty, is_deep=arguments.deep)


def _run_scenario(directory: Path, older: Path, database: str, empty: str, *, is_deep: bool) -> None:
    with open_process_org(directory) as team:
        with _installed(team, older):
            _populate(team, database)
            bundle = (team.computer("consumer") / "widget@1.0.quorumseal.json").read_bytes()
        _refused(team, "coordinator run", "coordinator.running", "the older coordinator runs")
        team.stop()
        with _installed(team, older):
            team.run(OPERATOR, "coordinator backup before-upgrade.backup")
            standby = _put_standby_to_sleep(team, database) if "://" in database else None
        before = _read_rows(database)
        _refused(team, "coordinator invite erin", "coordinator.database_older", "not upgraded yet")
        for statements in range(1, 6) if is_deep else (3,):
            last = _kill_upgrade(team, statements)
            expect(f"killed after {last}: every row is as before", _read_rows(database) == before)
        team.serve()
        _check_upgraded(team, before, database, bundle)
        team.stop()
        if standby is not None:
            after = _read_rows(database)
            standby.send_signal(signal.SIGCONT)
            has_ended = team.finish(standby, exit_code=None).exit != 0
            expect("an older standby exits without writing", has_ended and _read_rows(database) == after)
        team.run("carol", f"fetch --log {team.computer(OPERATOR)}/carol.transfer")
        # An older agent cannot read an upgraded replica, so the agents must download the log again.
        for file in directory.glob("*/.quorumseal/replica.sqlite*"):
            file.unlink()
        with _installed(team, older):
            _check_downgrade(team, database, empty)


def _populate(team: ProcessOrg, database: str) -> None:
    """Create a published release, an open request, and an unused invitation."""
    team.create_organization(options=f"--database {database}").release("1.0")
    team.publish("widget@1.0")
    team.release("2.0", approvers="bob")
    team.run(OPERATOR, "coordinator invite dan")


def _check_upgraded(team: ProcessOrg, before: dict[str, set[object]], database: str, bundle: bytes) -> None:
    after = _read_rows(database)
    tables = before.keys() - {"head", "identity"}
    rows = sum(len(before[name]) for name in tables)
    expect(f"upgraded: all {rows} rows are there", all(before[name] <= after[name] for name in tables))
    expect("the old bundle verifies", team.verify("1.0").exit == 0)
    fetch = "fetch widget@1.0 --to ."
    for name in THREE:  # On PostgreSQL, the upgraded coordinator waits until its witnesses have contacted it.
        team.run(name, "list", exit_code=None)
    wait_until("the coordinator serves", lambda: not team.run("alice", fetch, exit_code=None).exit)
    expect(
        "the downloaded bundle is unchanged",
        (team.computer("alice") / "widget@1.0.quorumseal.json").read_bytes() == bundle,
    )
    team.run("carol", "approve widget@2.0 --yes")
    team.publish("widget@2.0")
    expect("the open request is finished, and its release verifies", team.verify("2.0").exit == 0)


def _check_downgrade(team: ProcessOrg, database: str, empty: str) -> None:
    after = _read_rows(database)
    _refused(team, "coordinator run", "coordinator.database_format", "a downgrade")
    expect("the refused downgrade changed nothing", _read_rows(database) == after)
    backup = f"{_DIRECTORY}/acme-version-1.backup"
    team.run(OPERATOR, f"coordinator restore {backup} carol.transfer --database {empty}")
    team.serve()
    team.release("3.0")
    team.publish("widget@3.0")
    expect("the older program resumes from the backup and an agent's replica", team.verify("3.0").exit == 0)


def _put_standby_to_sleep(team: ProcessOrg, database: str) -> subprocess.Popen[str]:
    """Start an older standby, freeze it, and close its database connections so that it cannot be detected."""
    shutil.copytree(team.computer(OPERATOR) / _DIRECTORY, team.computer("standby") / _DIRECTORY)
    settings = team.computer("standby") / _DIRECTORY / "coordinator.toml"
    settings.write_text(settings.read_text().replace(team.address, free_address()))
    standby = team.serve("standby")
    standby.send_signal(signal.SIGSTOP)
    with psycopg.connect(database) as connection:
        connection.execute(
            "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity "
            "WHERE datname = current_database() AND usename = current_user AND pid <> pg_backend_pid()"
        )
    return standby


def _kill_upgrade(team: ProcessOrg, statements: int) -> str:
    command = [sys.executable, "-c", _KILLED, str(statements), "coordinator", "run"]
    ended = subprocess.run(
        command, cwd=team.computer(OPERATOR), capture_output=True, text=True, timeout=300, check=False
    )
    if ended.returncode != -signal.SIGKILL:
        sys.exit(f"FAILED: the upgrade was not killed\n{ended.stderr}")
    return ended.stdout.strip()


def _refused(team: ProcessOrg, line: str, code: str, reason: str) -> None:
    expect(f"{reason}: refused with {code}", team.run(OPERATOR, line, exit_code=None).code == code)


def _read_rows(database: str) -> dict[str, set[object]]:
    with closing(Engines(database)) as engines, engines.reading() as connection:
        queries = {name: f"SELECT * FROM {name}" for name in inspect(connection).get_table_names()}  # noqa: S608
        return {name: {*map(tuple, connection.exec_driver_sql(query))} for name, query in queries.items()}


@contextmanager
def _installed(team: ProcessOrg, tree: Path) -> Iterator[None]:
    """Run all commands with the older source tree, using the command and setting names that it expects."""
    spawn, setting = team.spawn, "organisation" if has_old_names(tree) else "organization"

    def spawn_older(machine: str, line: str, **options: Any) -> subprocess.Popen[str]:
        return spawn(machine, adapt_command(line, tree), **options)

    team.environment["PYTHONPATH"] = str(tree)
    _rename_organization_setting(team, setting)
    with patch.object(team, "spawn", spawn_older):
        yield
    _rename_organization_setting(team, "organization")
    del team.environment["PYTHONPATH"]


def _rename_organization_setting(team: ProcessOrg, name: str) -> None:
    for file in team.directory.glob("*/*/*.toml"):
        file.write_text(re.sub(r"(?m)^organi[sz]ation\b", name, file.read_text()))


def _new_database(kind: str, file: Path) -> AbstractContextManager[str]:
    if kind == "SQLite":
        return nullcontext(str(file))
    return empty_database(os.environ["QUORUMSEAL_TEST_POSTGRESQL"])


if __name__ == "__main__":
    main()
