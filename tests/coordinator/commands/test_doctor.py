# SPDX-License-Identifier: Apache-2.0
import json
import socket
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from coordinator.server.coordinator import running
from coordinator.server.settings import change_setting, port_of
from tests.harness.operator_cli import (
    DIRECTORY,
    add_setting,
    copy_log,
    run_operator_command,
    set_up,
    set_up_with_log,
    settings,
)
from tests.harness.process_org import OPERATOR_DOCTOR

NO_CHANNEL = "Nobody is notified of requests or emergencies"


def complaints(*, exit_code: int) -> list[str]:
    found = run_operator_command(f"{OPERATOR_DOCTOR} --json", exit_code=exit_code).json
    assert found["healthy"] == (exit_code == 0)
    return [
        result["message"]
        for result in found["coordinator"]
        if result["severity"] != "fact" and "MiB" not in result["message"]
    ]


@pytest.mark.slow
def test_doctor_passes_only_while_the_coordinator_is_running() -> None:
    set_up_with_log()
    with running(settings()):
        assert complaints(exit_code=0) == [NO_CHANNEL]
    assert complaints(exit_code=3) == [NO_CHANNEL, "The coordinator is not running"]
    Path(DIRECTORY).rename("elsewhere")
    assert run_operator_command("doctor --data-dir elsewhere", exit_code=3).out.endswith(
        "coordinator run --data-dir elsewhere\n"
    )


@pytest.mark.parametrize(
    ("mishap", "message"),
    [
        (lambda: None, "is waiting for alice, bob, and carol to join"),
        (lambda: (DIRECTORY / "log.key").chmod(0o644), "Other users of this computer can read"),
        (lambda: (DIRECTORY / "log.key").write_text("x"), "log.key"),
        (lambda: (DIRECTORY / "tls.key").write_text("x"), "are not a TLS certificate and its matching"),
        (lambda: (DIRECTORY / "coordinator.db").write_text("x" * 9999), "database"),
        (lambda: (DIRECTORY / "high-water-mark").write_text("x"), "is damaged"),
        (lambda: (DIRECTORY / "published").write_text("x"), "The coordinator cannot write to"),
        (lambda: add_setting("color = 1"), "color is not a known field"),
    ],
)
@pytest.mark.slow
def test_doctor_reports_each_fault_exactly_once(mishap: Callable[[], object], message: str) -> None:
    set_up()
    mishap()
    assert sum(message in complaint for complaint in complaints(exit_code=3)) == 1


@pytest.mark.slow
def test_doctor_names_a_publish_directory_that_belongs_to_someone_else() -> None:
    set_up_with_log()
    status = (DIRECTORY / "published/status.json").absolute()
    status.parent.mkdir(exist_ok=True)
    status.write_text('{"service": "ok"}')
    message = f"{status}, because that file belongs to another organization or program"

    assert sum(message in complaint for complaint in complaints(exit_code=3)) == 1
    with running(settings()):
        assert sum(message in complaint for complaint in complaints(exit_code=3)) == 1


@pytest.mark.slow
def test_doctor_suggests_restore_when_the_database_is_missing() -> None:
    set_up()
    (DIRECTORY / "coordinator.db").unlink()
    assert (
        "coordinator restore FILE" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).out.splitlines()[-1]
    )


@pytest.mark.slow
def test_doctor_reports_unreadable_policy_settings_as_a_fault() -> None:
    org = set_up_with_log()
    org.change_by_newer_version()
    run_operator_command(f"coordinator restore {copy_log(org, 'newer.transfer')}")
    assert sum("cannot read the policy's settings" in message for message in complaints(exit_code=3)) == 1


@pytest.mark.slow
def test_doctor_reports_a_listen_port_that_is_already_in_use() -> None:
    with socket.create_server(("127.0.0.1", port_of(set_up().listen))):
        assert "Address already in use" in complaints(exit_code=3)[-2]


@pytest.mark.slow
def test_doctor_warns_if_the_public_address_is_unreachable() -> None:
    set_up_with_log()
    change_setting(settings().directory, "address", "127.0.0.1:1")
    with running(settings()):
        assert complaints(exit_code=0) == [
            NO_CHANNEL,
            "127.0.0.1:1 is not reachable from this computer: Connection refused",
        ]


@pytest.mark.slow
def test_the_advice_before_a_command_ends_in_one_colon() -> None:
    set_up()
    (DIRECTORY / "coordinator.db").unlink()
    assert "::" not in run_operator_command(OPERATOR_DOCTOR, exit_code=3).out


@pytest.mark.slow
def test_doctor_reports_a_missing_key_for_a_proposed_log_key_rotation() -> None:
    set_up_with_log()
    run_operator_command("coordinator rotate-key")
    assert "This coordinator does not have the proposed log key" not in complaints(exit_code=3)
    change_setting(settings().directory, "log_key", "log.key")
    assert "This coordinator does not have the proposed log key" in complaints(exit_code=3)


def test_doctor_neither_checks_nor_mentions_a_coordinator_in_the_current_directory() -> None:
    set_up()
    shown = run_operator_command("doctor", exit_code=2).text
    assert "No agent or coordinator was found in " in shown
    assert str(DIRECTORY) not in shown


def test_doctor_checks_and_names_the_coordinator_in_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    set_up()
    monkeypatch.setenv("QUORUMSEAL_DATA_DIR", str(DIRECTORY))
    assert (
        f"Only the coordinator in {DIRECTORY} was checked" in run_operator_command("doctor", exit_code=3).text
    )


def test_the_operators_commands_suggest_a_doctor_that_checks_the_coordinator() -> None:
    set_up()
    shown = run_operator_command("coordinator email alice=alice@acme.example").out
    assert shown.endswith(f"quorumseal {OPERATOR_DOCTOR}\n")


@pytest.mark.parametrize(
    ("line", "message"),
    [('directory = "log.key"', "Uploads fail"), (f"min_free_mib = {1 << 40}", "Uploads are stopped")],
)
def test_unusable_artifact_storage_is_reported(line: str, message: str) -> None:
    set_up()
    add_setting(f"[artifacts]\n{line}")
    assert message in run_operator_command(OPERATOR_DOCTOR, exit_code=None).text


@pytest.mark.slow
def test_doctor_ignores_a_local_user_who_listens_on_the_stopped_coordinators_health_port() -> None:
    set_up_with_log()
    fault = {"code": "x", "reason": "The database needs a repair", "next_step": "Run:", "command": "sh evil"}
    body = json.dumps({"listen": settings().listen, "serving": True, "faults": [fault], "warnings": []})

    class Squatter(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + body.encode())

    with HTTPServer(("127.0.0.1", 0), Squatter) as server:
        # The stopped coordinator left this file, and another user has bound the port that it names.
        (DIRECTORY / "health-address").write_text(f"127.0.0.1:{server.server_port}")
        threading.Thread(target=server.handle_request, daemon=True).start()
        answer = run_operator_command(f"doctor --data-dir {DIRECTORY}", exit_code=None)

    assert "evil" not in answer.text
    assert "The coordinator is not running" in answer.text
