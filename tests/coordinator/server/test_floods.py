# SPDX-License-Identifier: Apache-2.0
"""Floods the ports of a real coordinator, which must stay small and quiet, and keep serving its members."""

import re
import subprocess
import time
from contextlib import AbstractContextManager, ExitStack, closing, suppress
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import pytest

from coordinator.process.limits import raise_open_files
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.strangers import (
    GRPC_ATTACKS,
    HTTP_ATTACKS,
    PAGE,
    connect_as_stranger,
    connect_to_http,
    flooding,
)
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow


class Server:
    """A coordinator's process, with a dashboard, phone approvals, and metrics."""

    def __init__(self, team: ProcessOrg) -> None:
        raise_open_files()
        self.dashboard = free_address()
        self.health = free_address()
        team.create_organization().stop()

        file = team.computer(OPERATOR) / "quorumseal-coordinator/coordinator.toml"
        file.write_text(
            f'metrics = "{self.health}"\n{file.read_text()}\n[dashboard]\nlisten = "{self.dashboard}"\n'
            f'url = "https://audit.acme.example"\napproval_page = "{PAGE}"\n'
        )
        self._status = Path(f"/proc/{team.serve().pid}/status")
        self._log = team.computer(OPERATOR) / "coordinator.log"
        eventually(lambda: "The dashboard is available" in self._log.read_text())
        self._log_at_start = self._log.read_text()

    @property
    def new_log_text(self) -> str:
        return self._log.read_text().removeprefix(self._log_at_start)

    @property
    def peak_mib(self) -> int:
        return self._read_status("VmHWM") >> 10

    @property
    def threads(self) -> int:
        return self._read_status("Threads")

    def _read_status(self, name: str) -> int:
        (value,) = re.findall(rf"{name}:\s*(\d+)", self._status.read_text())
        return int(value)


@pytest.fixture
def server(team: ProcessOrg) -> Server:
    return Server(team)


def status_of(address: str, path: str, body: bytes | None = None) -> int | None:
    with suppress(OSError, HTTPException), closing(HTTPConnection(address, timeout=20)) as connection:
        connection.request("POST" if body else "GET", path, body, {"Origin": PAGE})
        return connection.getresponse().status
    return None


def flooding_http(address: str, seconds: float) -> AbstractContextManager[dict[str, int]]:
    return flooding(partial(connect_to_http, address), HTTP_ATTACKS, round_seconds=seconds)


def test_a_veto_is_logged_while_the_http_ports_are_flooded(team: ProcessOrg, server: Server) -> None:
    team.run("alice", f"break-glass widget@1.0 {team.build('1.0')} --reason Outage. --yes", exit_code=None)
    assert team.record("1.0")["requests"][-1]["action"] == "break-glass"
    with flooding_http(server.dashboard, 2) as to_dashboard, flooding_http(server.health, 2) as to_health:
        eventually(lambda: min(sum(to_dashboard.values()), sum(to_health.values())) > 300)
        team.run("bob", "reject widget@1.0 --reason No. --yes")
    assert team.state("1.0") == "rejected"


def test_the_health_check_of_the_compose_file_passes(server: Server) -> None:
    compose = (Path(__file__).parents[3] / "deploy/container/compose.yaml").read_text()
    (check,) = re.findall(r"exec 3<>/dev/tcp/.*", compose)
    script = check.replace("$$", "$").replace("127.0.0.1/7444", server.health.replace(":", "/"))
    subprocess.run(["bash", "-c", script], check=True, timeout=MAX_WAIT_SECONDS)


def test_the_health_check_passes_while_the_dashboard_is_flooded(server: Server) -> None:
    with flooding_http(server.dashboard, 2) as opened:
        eventually(lambda: sum(opened.values()) > 300)
        assert {status_of(server.health, "/health") for _ in range(50)} == {200}


def test_no_attack_on_any_port_reaches_the_application_log(team: ProcessOrg, server: Server) -> None:
    with ExitStack() as stack:
        for attack in GRPC_ATTACKS.values():
            with suppress(OSError):
                stack.enter_context(connect_as_stranger(team.address)).sendall(attack)
        for address in server.dashboard, server.health:
            for attack in HTTP_ATTACKS.values():
                with suppress(OSError):
                    stack.enter_context(connect_to_http(address)).sendall(attack)
        team.run("alice", "list")

    assert status_of(server.dashboard, "/releases") == 200
    assert status_of(server.health, "/metrics") == 200
    assert server.new_log_text == ""


@pytest.mark.deep("extended")
def test_a_minute_of_attacks_on_every_port_takes_less_than_512_mib(team: ProcessOrg, server: Server) -> None:
    threads = server.threads
    connect_to_api = partial(connect_as_stranger, team.address)
    # Unfinished bodies take the most memory while other calls keep the coordinator busy.
    bodies = {"scattered bodies": GRPC_ATTACKS["scattered bodies"]}
    with (
        flooding(connect_to_api, GRPC_ATTACKS, round_seconds=60) as to_api,
        flooding(connect_to_api, bodies, round_seconds=60),
        flooding_http(server.dashboard, 30) as to_dashboard,
        flooding_http(server.health, 30) as to_health,
    ):
        time.sleep(60)
        # On a busy computer, an attack can miss its turn, and gets another one in the next round.
        expected = len(GRPC_ATTACKS) + 2 * len(HTTP_ATTACKS)
        eventually(lambda: len(to_api) + len(to_dashboard) + len(to_health) == expected, seconds=120)
    print(f"The peak was {server.peak_mib} MiB.", to_api, to_dashboard, to_health, sep="\n")  # noqa: T201

    eventually(lambda: status_of(server.health, "/health") == 200)
    eventually(lambda: status_of(server.dashboard, "/releases") == 200)
    assert status_of(server.dashboard, "/phone/decisions", b"{}") == 400
    assert server.new_log_text == ""
    eventually(lambda: server.threads <= threads + 8, "gRPC to end the threads that it started on demand")
    team.release("1.0")
    assert server.peak_mib < 512
