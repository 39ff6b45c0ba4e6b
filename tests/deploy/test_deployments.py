# SPDX-License-Identifier: Apache-2.0
"""Checks that the files in ``deploy/`` are valid, and that the commands and metrics they name exist."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from quorumseal.cli.command_table import COMMANDS
from tests.deploy.harness import SERVICES

ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy"
CONTAINERFILE = (DEPLOY / "container" / "Containerfile").read_text()


def judge(program: str, *words: str | Path) -> str:
    if shutil.which(program) is None:
        pytest.skip(f"a deployment, for lack of {program}")
    done = subprocess.run([program, *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stderr


@pytest.mark.slow
def test_the_unit_files_pass_systemd_analyze_verify(tmp_path: Path) -> None:
    units = [path for path in (DEPLOY / "systemd").iterdir() if path.suffix in (".service", ".timer")]
    for unit in units:  # systemd-analyze checks that each unit's program exists.
        text = re.sub(r"(?m)^ExecStart=/\S+", "ExecStart=/bin/true", unit.read_text())
        (tmp_path / unit.name).write_text(text)
    assert judge("systemd-analyze", "verify", "--man=no", *(tmp_path / path.name for path in units)) == ""


@pytest.mark.slow
def test_the_compose_file_and_prometheus_rules_pass_their_validators(tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("HOST=releases.acme.example\nPASSWORD_HASH='$2a$04$example'\n")
    files = "--file", DEPLOY / "container" / "compose.yaml", "--env-file", tmp_path / ".env"
    assert judge("docker-compose", *files, "--profile", "setup", "config", "--quiet") == ""
    judge("promtool", "check", "rules", DEPLOY / "monitoring" / "prometheus.rules.yml")


def test_compose_exposes_neither_the_dashboard_nor_the_coordinators_keys() -> None:
    assert SERVICES["coordinator"]["ports"] == ["7443:7443"]
    assert "--dashboard=/dashboard/socket" in SERVICES["init"]["entrypoint"]
    assert SERVICES["bundles"]["volumes"] == ["published:/published:ro"]
    assert not any(volume.startswith(("state:", "published:")) for volume in SERVICES["caddy"]["volumes"])


def test_units_and_alerts_name_commands_that_exist() -> None:
    files = [*(DEPLOY / "systemd").glob("*.service"), DEPLOY / "monitoring" / "prometheus.rules.yml"]
    named = {
        line
        for file in files
        for line in re.findall(r"(?:bin/|`|as-coordinator )quorumseal ([a-z -]+)", file.read_text())
    }
    assert len(named) > 5
    assert [line for line in named if not f"{line} ".startswith(tuple(f"{name} " for name in COMMANDS))] == []


def test_alerts_and_dashboard_read_metrics_that_the_reference_names() -> None:
    """The alerts must use documented metrics. ``test_manuals`` compares that page with the program."""
    json.loads((DEPLOY / "monitoring" / "grafana.json").read_text())
    text = "".join(path.read_text() for path in (DEPLOY / "monitoring").iterdir())
    read = {re.sub("_(count|bucket)$", "", metric) for metric in re.findall(r"quorumseal_\w+", text)}
    assert read
    assert read <= set(
        re.findall(r"quorumseal_\w+", (ROOT / "docs/reference/events-and-metrics.md").read_text())
    )


def test_the_container_includes_all_packages_requires_hashes_and_does_not_run_as_root() -> None:
    copied = {name for line in re.findall(r"(?m)^COPY ([^-].*) \S+$", CONTAINERFILE) for name in line.split()}
    allowed = re.findall(r"(?m)^!(.*)", (ROOT / ".dockerignore").read_text())
    assert {"quorumseal", "coordinator", "signer_agent", "auditor"} <= copied
    assert all((ROOT / source).exists() for source in copied)
    assert all(source.partition("/")[0] in allowed for source in copied)
    assert "--require-hashes" in CONTAINERFILE
    assert "\nUSER 10001:" in CONTAINERFILE


def test_every_pip_command_that_requires_hashes_installs_only_wheels() -> None:
    # To build a source distribution, pip downloads and runs build tools without checking any hash.
    files = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *DEPLOY.rglob("*")]
    commands = []
    for file in files:
        if file.is_file() and file.suffix != ".pyc":
            lines = file.read_text(encoding="utf-8", errors="replace").replace("\\\n", " ").splitlines()
            commands += [f"{file.name}: {line}" for line in lines if "--require-hashes" in line]

    assert any(command.startswith("production.md") for command in commands)
    assert [command for command in commands if not re.search("--only-binary[ =]:all:", command)] == []
