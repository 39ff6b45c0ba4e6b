# SPDX-License-Identifier: Apache-2.0
"""A Patroni cluster on loopback: etcd, three PostgreSQL nodes in strict synchronous mode, and HAProxy.

It has three nodes because in strict mode a new primary commits nothing until a replica follows it.
"""

import json
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

import psycopg

from tests.harness.cluster import (
    AS_SERVER_USER,
    find_postgresql_programs,
    is_listening,
    server_directory,
)
from tests.harness.expectations import wait_until
from tests.harness.ports import free_port


def call(port: int, path: str, body: object = None) -> tuple[int, bytes]:
    """Send an HTTP request to a local port.  The status is 0 if nothing answers."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        try:
            connection.request(
                "GET" if body is None else "POST", path, None if body is None else json.dumps(body)
            )
            response = connection.getresponse()
            return response.status, response.read()
        except OSError, HTTPException:
            return 0, b""


class Node:
    """One Patroni process and the PostgreSQL server that it manages."""

    def __init__(self, name: str, directory: Path, etcd_port: int) -> None:
        self.name = name
        self.port = free_port()
        self.api_port = free_port()
        self._directory = directory
        self._etcd_port = etcd_port
        self._patroni: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        settings = self._directory / f"{self.name}.yml"
        settings.write_text(json.dumps(self._settings()))  # JSON is also YAML.
        environment = {**os.environ, "PYTHONPATH": os.environ.get("PATRONI_PYTHONPATH", "")}
        with (self._directory / f"{self.name}.log").open("a") as log:
            self._patroni = subprocess.Popen(
                [*AS_SERVER_USER, "patroni", settings],
                cwd=self._directory,
                env=environment,
                stdout=log,
                stderr=log,
            )

    def check_running(self) -> None:
        if self._patroni is not None and self._patroni.poll() is not None:
            raise SystemExit(f"FAILED: Patroni on {self.name} exited with {self._patroni.returncode}")

    def kill(self) -> None:
        """Kill Patroni and all of its PostgreSQL processes, to simulate a server crash."""
        if self._patroni is None:
            return
        self._patroni.kill()
        self._patroni.wait()
        self._patroni = None
        with suppress(FileNotFoundError, ProcessLookupError):
            postmaster = int((self._directory / self.name / "postmaster.pid").read_text().split()[0])
            os.kill(postmaster, signal.SIGSTOP)  # It must start no more processes after they are listed.
            children = Path(f"/proc/{postmaster}/task/{postmaster}/children").read_text().split()
            for process in (*map(int, children), postmaster):
                with suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)

    def query(self, statement: str) -> list[tuple[Any, ...]]:
        """Return the rows of a query, or none if the server is down."""
        url = f"postgresql://postgres@127.0.0.1:{self.port}/postgres"
        try:
            with psycopg.connect(url, autocommit=True) as connection:
                cursor = connection.execute(statement)
                return cursor.fetchall() if cursor.description else []
        except psycopg.OperationalError:
            return []

    @property
    def is_primary(self) -> bool:
        return self.query("SELECT pg_is_in_recovery()") == [(False,)]

    def _settings(self) -> dict[str, object]:
        api = f"127.0.0.1:{self.api_port}"
        server = f"127.0.0.1:{self.port}"
        return {
            "scope": "quorumseal",
            "name": self.name,
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"host": f"127.0.0.1:{self._etcd_port}"},
            "bootstrap": {
                "dcs": {
                    # Patroni accepts no smaller ttl or loop_wait.  It replaces a crashed primary after ttl.
                    "ttl": 20,
                    "loop_wait": 1,
                    "retry_timeout": 9,
                    "synchronous_mode": True,
                    "synchronous_mode_strict": True,
                    "postgresql": {"use_pg_rewind": True, "parameters": {"wal_keep_size": "512MB"}},
                },
                "initdb": [{"encoding": "UTF8"}, {"locale": "C"}, "data-checksums"],
            },
            "postgresql": {
                "listen": server,
                "connect_address": server,
                "data_dir": str(self._directory / self.name),
                "bin_dir": str(find_postgresql_programs() or ""),
                "pgpass": str(self._directory / f"{self.name}.pgpass"),
                "pg_hba": [f"host {database} all 127.0.0.1/32 trust" for database in ("all", "replication")],
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replica"},
                },
                "parameters": {"unix_socket_directories": str(self._directory), "shared_buffers": "32MB"},
            },
        }


class PatroniCluster:
    """Three Patroni nodes behind HAProxy. Clients reach the primary on ``proxy_port``."""

    def __init__(self, directory: Path, etcd_port: int) -> None:
        self.nodes = [Node(f"node{number}", directory, etcd_port) for number in (1, 2, 3)]
        self.proxy_port = free_port()

    def wait_until_healthy(self) -> tuple[Node, Node]:
        """Wait until both replicas stream, and return the primary and its synchronous replica."""

        def with_role(role: str) -> list[Node]:
            return [node for node in self.nodes if call(node.api_port, f"/{role}")[0] == HTTPStatus.OK]

        def is_healthy() -> bool:
            for node in self.nodes:
                node.check_running()
            query = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' ORDER BY 1"
            states = [node.query(query) for node in with_role("primary")]
            return states == [[("async",), ("sync",)]] and len(with_role("synchronous")) == 1

        wait_until("Patroni has a primary and two replicas", is_healthy, pause=0.5)
        return with_role("primary")[0], with_role("synchronous")[0]

    def haproxy_settings(self) -> str:
        servers = (
            f"server {node.name} 127.0.0.1:{node.port} check port {node.api_port}" for node in self.nodes
        )
        lines = (
            "listen primary",
            f"bind 127.0.0.1:{self.proxy_port}",
            "mode tcp",
            "timeout connect 4s",
            "timeout client 30m",
            "timeout server 30m",
            "option httpchk GET /primary",
            "default-server inter 1s fall 2 rise 1 on-marked-down shutdown-sessions",
            *servers,
        )
        return "\n".join(lines) + "\n"


@contextmanager
def _running(directory: Path, *command: str) -> Iterator[None]:
    with (
        (directory / f"{command[0]}.log").open("a") as log,
        subprocess.Popen(command, cwd=directory, stdout=log, stderr=log) as process,
    ):
        try:
            yield
        finally:
            process.kill()


@contextmanager
def running_patroni(logs: Path) -> Iterator[PatroniCluster]:
    """Yield a healthy cluster.  Afterward, all its processes are gone, and their logs are in ``logs``."""
    port = free_port()
    client = f"http://127.0.0.1:{port}"
    peer = f"http://127.0.0.1:{free_port()}"
    etcd = (
        f"etcd --data-dir=etcd --listen-client-urls={client} --advertise-client-urls={client} "
        f"--listen-peer-urls={peer} --initial-advertise-peer-urls={peer} --initial-cluster=default={peer}"
    )
    with server_directory() as directory, _running(directory, *etcd.split()):
        cluster = PatroniCluster(directory, port)
        (directory / "haproxy.cfg").write_text(cluster.haproxy_settings())
        try:
            wait_until("etcd listens", lambda: is_listening(port))
            for node in cluster.nodes:
                node.start()
            cluster.wait_until_healthy()
            with _running(directory, "haproxy", "-db", "-f", "haproxy.cfg"):
                yield cluster
        finally:
            for node in cluster.nodes:
                node.kill()
            for log in directory.glob("*.log"):
                shutil.copy(log, logs)
