# SPDX-License-Identifier: Apache-2.0
import socket
from collections.abc import Callable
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


def complaints(*, exit_code: int) -> list[str]:
    found = run_operator_command("doctor --json", exit_code=exit_code).json
    assert found["healthy"] == (exit_code == 0)
    return [
        result["message"]
        for result in found["coordinator"]
        if result["severity"] != "fact" and "MiB" not in result["message"]
    ]


@pytest.mark.slow
def test_a_coordinator_is_healthy_just_while_it_runs() -> None:
    set_up_with_log()
    with running(settings()):
        assert complaints(exit_code=0) == []
    assert complaints(exit_code=3) == ["The coordinator is not running"]
    Path(DIRECTORY).rename("elsewhere")
    assert run_operator_command("doctor --data-dir elsewhere", exit_code=3).out.endswith(
        "coordinator run --data-dir elsewhere\n"
    )


@pytest.mark.parametrize(
    ("mishap", "says"),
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
def test_each_fault_is_named_once(mishap: Callable[[], object], says: str) -> None:
    set_up()
    mishap()
    assert sum(says in complaint for complaint in complaints(exit_code=3)) == 1


def test_the_last_line_starts_no_coordinator_that_would_be_refused() -> None:
    set_up()
    (DIRECTORY / "coordinator.db").unlink()
    assert "coordinator restore FILE" in run_operator_command("doctor", exit_code=3).out.splitlines()[-1]


def test_unreadable_settings_are_a_fault() -> None:
    org = set_up_with_log()
    org.change_by_newer_version()
    run_operator_command(f"coordinator restore {copy_log(org, 'newer.transfer')}")
    assert sum("cannot read the policy's settings" in says for says in complaints(exit_code=3)) == 1


def test_another_program_on_its_port_is_named() -> None:
    with socket.create_server(("127.0.0.1", port_of(set_up().listen))):
        assert "Address already in use" in complaints(exit_code=3)[-2]


@pytest.mark.slow
def test_an_address_that_does_not_lead_to_it_is_a_warning() -> None:
    set_up_with_log()
    change_setting(settings().directory, "address", "127.0.0.1:1")
    with running(settings()):
        assert complaints(exit_code=0) == [
            "127.0.0.1:1 is not reachable from this computer: Connection refused"
        ]


def test_the_advice_before_a_command_ends_in_one_colon() -> None:
    set_up()
    (DIRECTORY / "coordinator.db").unlink()
    assert "::" not in run_operator_command("doctor", exit_code=3).out


def test_a_directory_that_lacks_the_proposed_key_is_told_so_before_the_root_signs() -> None:
    set_up_with_log()
    run_operator_command("coordinator rotate-key")
    assert "This coordinator does not have the proposed log key" not in complaints(exit_code=3)
    change_setting(settings().directory, "log_key", "log.key")
    assert "This coordinator does not have the proposed log key" in complaints(exit_code=3)


def test_without_an_agent_or_a_coordinator_it_says_where_it_has_looked() -> None:
    assert (
        f"No agent or coordinator was found in {DIRECTORY} or "
        in run_operator_command("doctor", exit_code=2).text
    )


@pytest.mark.parametrize(
    ("line", "says"),
    [('directory = "log.key"', "Uploads fail"), (f"min_free_mib = {1 << 40}", "Uploads are stopped")],
)
def test_unusable_artifact_storage_is_reported(line: str, says: str) -> None:
    set_up()
    add_setting(f"[artifacts]\n{line}")
    assert says in run_operator_command("doctor", exit_code=None).text
