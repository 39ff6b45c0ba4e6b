# SPDX-License-Identifier: Apache-2.0
"""Attacks the scripts that root runs, with a program that takes the place of Docker and systemd."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.docs.guide import DOCS

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the scripts are for Linux servers")

DEPLOY: Final = DOCS.parent / "deploy"
each_script = pytest.mark.parametrize(
    "script",
    ["as-coordinator", "as-agent publisher", f"'{DEPLOY}/container/as-coordinator'"],
    ids=["systemd", "agent", "compose"],
)


def install(directory: Path, name: str, script: str) -> None:
    (directory / name).write_text(f"#!/usr/bin/env bash\n{script}\n")
    (directory / name).chmod(0o755)


def run(directory: Path, command: str, *, service: str) -> subprocess.CompletedProcess[bytes]:
    """Run one of root's commands, for which the compromised service runs the script ``service``."""
    for name in ("systemd/as-coordinator", "systemd/as-agent", "quorumseal-isolation.sh"):
        shutil.copy(DEPLOY / name, directory)
    install(directory, "systemctl", r"printf '[Service]\nUser=service\n'")
    install(directory, "systemd-run", service)
    install(directory, "docker", f'[ "$2" != ps ] || exit 0\n{service}')

    environment = {"PATH": f"{directory}:{os.environ['PATH']}"}
    return subprocess.run(
        ["bash", "-c", command], cwd=directory, env=environment, input=b"", capture_output=True, check=False
    )


@each_script
@pytest.mark.parametrize("stream", [1, 2])
@pytest.mark.parametrize(
    "control", [r"\x1b", r"\xc2\x9b", r"\x9b", r"\xe2\x1b", r"\xc2\xc2\x9b", r"\x05", r"\x00"]
)
def test_control_characters_are_replaced_and_fail_the_command(
    tmp_path: Path, script: str, stream: int, control: str
) -> None:
    result = run(tmp_path, f"{script} doctor 2>&1", service=f"printf '<{control}>' >&{stream}")

    assert re.match(rb"<\?+>\nThe output is incomplete", result.stdout)
    assert result.returncode == 1


@each_script
def test_plain_text_and_the_exit_code_are_unchanged(tmp_path: Path, script: str) -> None:
    text = "✓ Zoë · │ 100% \\n *\t\n\n  Type: "
    result = run(tmp_path, f"{script} doctor", service=f"printf %s '{text}'; echo error >&2; exit 3")

    assert result.stdout.decode() == text
    assert result.stderr == b"error\n"
    assert result.returncode == 3


@each_script
def test_a_file_receives_the_exact_bytes(tmp_path: Path, script: str) -> None:
    (tmp_path / "keys").write_bytes(bytes(range(256)))
    result = run(tmp_path, f"{script} cat keys >copy", service=f"cat {tmp_path}/keys")

    assert result.returncode == 0
    assert (tmp_path / "copy").read_bytes() == bytes(range(256))


@pytest.mark.slow
def test_a_flood_of_error_messages_is_cut_off(tmp_path: Path) -> None:
    result = run(tmp_path, "as-coordinator doctor 2>log", service="yes | head -c 2000000 >&2")

    assert result.returncode == 1
    assert (tmp_path / "log").stat().st_size < 101_000


@pytest.mark.parametrize(
    ("free_kib", "backup_kib", "is_stored"),
    [(300, 200, True), (300, 201, False), (300, 50_000, False), (99, 1, False)],
)
def test_a_backup_must_leave_a_tenth_of_the_disk_free(
    tmp_path: Path, free_kib: int, backup_kib: int, is_stored: bool
) -> None:
    backups = tmp_path / "backups"
    script = (DEPLOY / "quorumseal-backup").read_text()
    script = script.replace("/srv/backups", str(backups)).replace("/usr/local/bin", str(tmp_path))
    install(tmp_path, "quorumseal-backup", script)
    install(tmp_path, "stat", "echo 0:700")
    install(tmp_path, "df", f"echo 1000 {free_kib}")
    service = f"""
        case $* in
        *"test -e outgoing.backup") exit 1 ;;
        *"cat outgoing.backup") head -c {backup_kib}K /dev/zero ;;
        esac
    """

    result = run(tmp_path, "quorumseal-backup", service=service)

    sizes = [backup.stat().st_size for backup in backups.iterdir()]
    if is_stored:
        assert result.returncode == 0
        assert sizes == [backup_kib * 1024]
    else:
        assert result.returncode == 1
        assert b"a tenth of the disk must stay free" in result.stderr
        assert sizes == []


def test_no_guide_names_the_home_of_an_agents_service_or_bypasses_as_agent() -> None:
    forbidden = re.compile(r"/var/lib/(private/)?quorumseal-agent|systemd-run")
    assert [page.name for page in DOCS.rglob("*.md") if forbidden.search(page.read_text())] == []
