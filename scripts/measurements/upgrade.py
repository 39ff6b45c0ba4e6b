# SPDX-License-Identifier: Apache-2.0
"""Found an organization with an older commit, and upgrade it as docs/manuals/upgrading.md says.

The upgrade is killed in the middle, and done again.  It runs on SQLite, and on the PostgreSQL server that
$QUORUMSEAL_TEST_POSTGRESQL names (see scripts/with-postgresql).
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import psycopg
from sqlalchemy import inspect

from coordinator.storage.engines import Engines
from scripts.expectations import expect
from scripts.measurements.older import LAST_OF_VERSION_1, unpack_commit
from tests.harness.postgresql import empty_database
from tests.harness.process_org import OPERATOR, ProcessOrg, free_address, gather

_KINDS: Final = ("SQLite", "PostgreSQL")
_DIRECTORY: Final = "quorumseal-coordinator"
# The program as it is.  It only dies after one of the statements that change the real database, not a copy.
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
    parser.add_argument("--deep", action="store_true", help="kill it after each statement, not after one")
    parser.add_argument("--only", choices=_KINDS, help="one of the databases")
    parser.add_argument("--commit", default=LAST_OF_VERSION_1, help="the older one, from git's history.")
    arguments = parser.parse_args()
    with TemporaryDirectory() as scratch:
        older = unpack_commit(arguments.commit, Path(scratch, "older"))
        for kind in [arguments.only] if arguments.only else _KINDS:
            if kind == "PostgreSQL" and "QUORUMSEAL_TEST_POSTGRESQL" not in os.environ:
                sys.exit("NOT RUN on PostgreSQL, for want of a server")
            print(kind)
            directory = Path(scratch) / kind
            directory.mkdir()
            with (
                _new_database(kind, directory / "first.db") as database,
                _new_database(kind, directory / "second.db") as empty,
            ):
                _play(directory, older, database, empty, is_deep=arguments.deep)


def _play(directory: Path, older: Path, database: str, empty: str, *, is_deep: bool) -> None:
    with gather(directory) as team:
        with _installed(team, older):
            _work(team, database)
            bundle = (team.machine("consumer") / "widget@1.0.quorumseal.json").read_bytes()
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
        _go_on(team, before, database, bundle)
        team.stop()
        if standby is not None:
            after = _read_rows(database)
            standby.send_signal(signal.SIGCONT)
            has_ended = team.finish(standby, ends=None).exit != 0
            expect(
                "an older standby wakes, ends, and wrote nothing", has_ended and _read_rows(database) == after
            )
        with _installed(team, older):
            _go_back(team, database, empty)


def _work(team: ProcessOrg, database: str) -> None:
    """Leave a release, an open request, and an invitation."""
    team.found(options=f"--database {database}").release("1.0")
    team.publish("widget@1.0")
    team.release("2.0", approvers="bob")
    team.run(OPERATOR, "coordinator invite dan")


def _go_on(team: ProcessOrg, before: dict[str, set[object]], database: str, bundle: bytes) -> None:
    after = _read_rows(database)
    kept = before.keys() - {"head", "identity"}
    rows = sum(len(before[name]) for name in kept)
    expect(f"upgraded: all {rows} rows are there", all(before[name] <= after[name] for name in kept))
    expect("the old bundle verifies", team.verify("1.0").exit == 0)
    team.run("alice", "fetch widget@1.0 --to .")
    expect(
        "it is fetched again as it was",
        (team.machine("alice") / "widget@1.0.quorumseal.json").read_bytes() == bundle,
    )
    team.run("carol", "approve widget@2.0 --yes")
    team.publish("widget@2.0")
    expect("the open request is finished, and its release verifies", team.verify("2.0").exit == 0)


def _go_back(team: ProcessOrg, database: str, empty: str) -> None:
    after = _read_rows(database)
    _refused(team, "coordinator run", "coordinator.database_format", "a downgrade")
    expect("it has changed nothing", _read_rows(database) == after)
    team.run("carol", f"fetch --log {team.machine(OPERATOR)}/carol.transfer")
    backup = f"{_DIRECTORY}/acme-version-1.backup"
    team.run(OPERATOR, f"coordinator restore {backup} carol.transfer --database {empty}")
    team.serve()
    team.release("3.0")
    team.publish("widget@3.0")
    expect("the older program goes on from the backup and an agent's copy", team.verify("3.0").exit == 0)


def _put_standby_to_sleep(team: ProcessOrg, database: str) -> subprocess.Popen[str]:
    """Return an older coordinator that has started, and of which the database then knows nothing."""
    shutil.copytree(team.machine(OPERATOR) / _DIRECTORY, team.machine("standby") / _DIRECTORY)
    settings = team.machine("standby") / _DIRECTORY / "coordinator.toml"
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
    words = [sys.executable, "-c", _KILLED, str(statements), "coordinator", "run"]
    ended = subprocess.run(
        words, cwd=team.machine(OPERATOR), capture_output=True, text=True, timeout=300, check=False
    )
    if ended.returncode != -signal.SIGKILL:
        sys.exit(f"FAILED: it was not killed\n{ended.stderr}")
    return ended.stdout.strip()


def _refused(team: ProcessOrg, line: str, code: str, why: str) -> None:
    expect(f"{why}: refused with {code}", team.run(OPERATOR, line, ends=None).code == code)


def _read_rows(database: str) -> dict[str, set[object]]:
    with closing(Engines(database)) as engines, engines.reading() as connection:
        queries = {name: f"SELECT * FROM {name}" for name in inspect(connection).get_table_names()}  # noqa: S608
        return {name: {*map(tuple, connection.exec_driver_sql(each))} for name, each in queries.items()}


@contextmanager
def _installed(team: ProcessOrg, tree: Path) -> Iterator[None]:
    team.environment["PYTHONPATH"] = str(tree)
    yield
    del team.environment["PYTHONPATH"]


def _new_database(kind: str, file: Path) -> AbstractContextManager[str]:
    if kind == "SQLite":
        return nullcontext(str(file))
    return empty_database(os.environ["QUORUMSEAL_TEST_POSTGRESQL"])


if __name__ == "__main__":
    main()
