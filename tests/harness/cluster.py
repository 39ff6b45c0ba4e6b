# SPDX-License-Identifier: Apache-2.0
"""A PostgreSQL primary with one streaming replica, and a PgBouncer, for tests that need a real failover."""

import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import psycopg
import pytest

from tests.harness.ports import free_port
from tests.harness.waiting import eventually

AS_SERVER_USER: Final = (
    ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups") if os.geteuid() == 0 else ()
)
"""A prefix for commands, because PostgreSQL does not run as root.

The ``user`` option of ``subprocess`` would make it call ``fork``, which is unsafe while gRPC's threads run.
"""


def find_postgresql_programs() -> Path | None:
    """Return the directory of the newest PostgreSQL server's programs, which Debian keeps off the PATH."""
    installed = sorted(
        Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda path: float(path.parts[-3])
    )
    initdb = installed[-1] if installed else shutil.which("initdb")
    return None if initdb is None else Path(initdb).parent


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def server_directory() -> Iterator[Path]:
    """Yield a temporary directory in which the servers' user may write."""
    with TemporaryDirectory(prefix="quorumseal-") as name:
        if AS_SERVER_USER:
            shutil.chown(name, "postgres")
        yield Path(name)


class Cluster:
    """A PostgreSQL primary and its replica. The current primary has a fixed port, as if behind a proxy."""

    def __init__(self, directory: Path, programs: Path) -> None:
        self._directory = directory
        self._programs = programs
        self._port = free_port()
        self._names = (f"server-{number}" for number in count())
        self._running: set[str] = set()
        self._sessions = ExitStack()
        self._primary = next(self._names)
        self._replica = ""
        self.url = f"postgresql://quorumseal@127.0.0.1:{self._port}/postgres"

    def start(self) -> None:
        options = ("--username=quorumseal", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync")
        self._run("initdb", *options, "--wal-segsize=1", self._primary)
        self._start(self._primary, self._port)
        self.add_replica()

    def query(self, statement: str) -> str:
        """Run an SQL statement on the primary, and return the output of ``psql``."""
        return self._run(
            "psql", "--no-psqlrc", "--no-align", "--tuples-only", "-c", statement, self.url
        ).strip()

    def hold_lock(self, lock: int) -> None:
        """Hold an advisory lock until the primary stops."""
        session = self._sessions.enter_context(closing(psycopg.connect(self.url, autocommit=True)))
        session.execute("SELECT pg_advisory_lock(%s)", [lock])

    def replicate_synchronously(self) -> None:
        """Make commits wait for the replica. Later primaries inherit this setting."""
        self.query("ALTER SYSTEM SET synchronous_standby_names = '*'")
        self.query("SELECT pg_reload_conf()")
        eventually(lambda: self.query("SELECT sync_state FROM pg_stat_replication") == "sync")
        with (self._directory / self._replica / "postgresql.auto.conf").open("a") as settings:
            settings.write("synchronous_standby_names = '*'\n")

    def take_base_backup(self) -> str:
        """Copy the primary's data to a new directory, and return the name of that directory."""
        name = next(self._names)
        self._run("pg_basebackup", "--dbname", self.url, "--pgdata", name, "--checkpoint=fast", "--no-sync")
        return name

    def dump(self) -> None:
        self._run("pg_dump", "--format=custom", "--file=dump", self.url)

    def restore_dump(self) -> None:
        """Replace the tables in the same database with those that ``dump`` saved."""
        self._run("pg_restore", "--clean", "--dbname", self.url, "dump")

    def add_replica(self) -> None:
        self._replica = self.take_base_backup()
        (self._directory / self._replica / "standby.signal").touch()
        self._start(self._replica, free_port(), f"-c primary_conninfo={self.url}")
        eventually(lambda: self.query("SELECT state FROM pg_stat_replication") == "streaming")

    def stop_replica(self) -> None:
        self._stop(self._replica)
        eventually(lambda: self.query("SELECT count(*) FROM pg_stat_replication") == "0")

    def crash_primary(self) -> None:
        """Crash the primary, and send its clients to the replica, which is still read-only."""
        self.stop()
        self._primary = self._replica
        self._start(self._primary, self._port)

    def promote(self) -> None:
        """Make the server that took over in ``crash_primary`` writable, and give it a new replica."""
        self._run("pg_ctl", "promote", "--pgdata", self._primary)
        self.add_replica()

    def promote_copy(self) -> int:
        """Start a second primary and return its port. The first primary keeps running with its replica."""
        name = self.take_base_backup()
        port = free_port()
        (self._directory / name / "standby.signal").touch()
        self._start(name, port, "-c synchronous_standby_names=")
        self._run("pg_ctl", "promote", "--pgdata", name)
        return port

    def recover_to(self, base_backup: str) -> None:
        """Replace all servers by a point-in-time recovery to the end of this base backup."""
        self.stop()
        self._primary = base_backup
        (self._directory / base_backup / "recovery.signal").touch()
        self._start(base_backup, self._port, "-c restore_command=false")
        eventually(lambda: self.query("SELECT pg_is_in_recovery()") == "f")
        self.add_replica()

    def stop(self) -> None:
        for name in sorted(self._running):
            self._stop(name)
        self._sessions.close()

    def _start(self, name: str, port: int, options: str = "") -> None:
        # Without wal_keep_size, a base backup's checkpoint can remove WAL that a slow replica still needs.
        settings = "-c shared_buffers=8MB -c wal_keep_size=64MB"
        options = f"-h 127.0.0.1 -p {port} -k {self._directory} {settings} {options}"
        log = self._directory / f"{name}.log"
        try:
            self._run("pg_ctl", "start", "--pgdata", name, "--log", log.name, "--options", options)
        except subprocess.CalledProcessError as error:
            error.add_note(log.read_text())  # Only the log has the cause, and it is about to be deleted.
            raise
        self._running.add(name)

    def _stop(self, name: str) -> None:
        self._running.remove(name)
        self._run("pg_ctl", "stop", "--pgdata", name, "--mode=immediate")

    def _run(self, program: str, *arguments: str) -> str:
        command = [*AS_SERVER_USER, str(self._programs / program), *arguments]
        return subprocess.check_output(command, cwd=self._directory, text=True)


@contextmanager
def running_cluster() -> Iterator[Cluster]:
    """Yield a primary that replicates asynchronously."""
    programs = find_postgresql_programs()
    if programs is None or "QUORUMSEAL_TEST_POSTGRESQL" not in os.environ:
        pytest.skip("failovers, for lack of scripts/with-postgresql")
    with server_directory() as directory:
        cluster = Cluster(directory, programs)
        try:
            cluster.start()
            yield cluster
        finally:
            cluster.stop()


@contextmanager
def running_pooler(server_port: int, mode: str = "transaction") -> Iterator[int]:
    """Yield the port of a PgBouncer that rotates among its sessions (round robin)."""
    program = shutil.which("pgbouncer") or pytest.skip("connection pooling, for lack of pgbouncer")
    port = free_port()
    with server_directory() as directory:
        (directory / "users").write_text('"quorumseal" ""\n')
        (directory / "pgbouncer.ini").write_text(
            f"[databases]\n* = host=127.0.0.1 port={server_port}\n"
            f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
            "auth_type = trust\nauth_file = users\nserver_login_retry = 1\n"
            f"pool_mode = {mode}\nserver_round_robin = 1\ndefault_pool_size = 30\n"
        )
        # The program's directory may be accessible only to root, so it starts as root and changes user.
        user = ["--user=postgres"] if AS_SERVER_USER else []
        with subprocess.Popen([program, "--quiet", *user, "pgbouncer.ini"], cwd=directory) as pooler:
            try:
                eventually(lambda: pooler.poll() is not None or is_listening(port))
                assert pooler.returncode is None, "PgBouncer did not start"
                yield port
            finally:
                pooler.kill()
