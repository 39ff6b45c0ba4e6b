# SPDX-License-Identifier: Apache-2.0
"""Tests the monitor for a single maintainer, and the auditor's table."""

import csv
import io
import json
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from quorumseal.cli.main import main
from quorumseal.statements.shipped_list import Label
from tests.signer_agent.monitor.fake_world import KINDS, MonitorHarness, Page

_WITHOUT_EXTRAS = """
import sys
class Blocker:
    def find_spec(self, name, path=None, target=None):
        allowed = {"quorumseal", "signer_agent", "cryptography", "msgspec", "nacl", "_cffi_backend"}
        if name.partition(".")[0] not in allowed | sys.stdlib_module_names and not name.startswith("_"):
            raise ModuleNotFoundError(name, name=name)
sys.meta_path.insert(0, Blocker())
from quorumseal.cli.main import main
sys.exit(main(sys.argv[1:]))
"""


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.slow
def test_the_monitor_detects_new_and_replaced_versions_without_an_organization(
    world: MonitorHarness, kind: str
) -> None:
    registry = world.add_registry(kind)
    registry.publish("1.0.0")
    accepted = world.run(f"{shlex.quote(registry.location)} --accept --yes", exit_code=0, alone=True)
    assert accepted.out.endswith("quorumseal monitor --shipped shipped.txt\n")
    world.run(exit_code=0, alone=True)
    registry.publish("1.0.1")
    assert "1.0.1" in world.run(exit_code=3, alone=True).out
    del registry.builds["1.0.1"]
    world.run(exit_code=3, alone=True)
    world.run("--accept --yes", exit_code=0, alone=True)
    world.run(exit_code=0, alone=True)
    registry.publish("1.0.0", "malware")
    world.run(exit_code=3, alone=True)


@pytest.mark.slow
def test_the_monitor_runs_without_an_organization_and_without_optional_dependencies(
    world: MonitorHarness,
) -> None:
    registries = [world.add_registry(kind) for kind in KINDS]
    for registry in registries:
        registry.publish("1.0.0")
    output = ""
    for arguments in ([*(registry.location for registry in registries), "--accept", "--yes"], ["--all"]):
        command = [sys.executable, "-c", _WITHOUT_EXTRAS, "monitor", *arguments]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
        output = result.stdout
    assert "4 items at 4 locations" in output


def test_a_scoped_npm_package_on_a_private_registry_can_be_monitored(world: MonitorHarness) -> None:
    registry = world.add_registry("npm")
    registry.publish("1.0.0")
    registry.overrides["/@acme%2Fwidget"] = registry.listing()
    world.run(f"'npm:@acme/widget {registry.url}/' --accept --yes", exit_code=0, alone=True)


def test_a_rollback_of_latest_is_found_without_approvals(world: MonitorHarness) -> None:
    registry = world.add_registry("npm")
    for version in ("1.0.0", "1.1.0"):
        registry.publish(version)
        registry.dist_tags["latest"] = version
        world.run(f"'{registry.location}' --accept --yes", exit_code=0, alone=True)
    world.run(exit_code=0, alone=True)
    registry.dist_tags["latest"] = "1.0.0"
    assert "widget@1.1.0 latest" in world.run(exit_code=3, alone=True).out


def test_accept_writes_no_shipped_list_if_it_is_unconfirmed_or_the_registry_listing_fails(
    world: MonitorHarness,
) -> None:
    registry = world.add_registry("pypi")
    registry.publish("1.0")
    registry.break_listing(Page(status=404))
    world.run(f"'{registry.location}' --accept --yes", exit_code=7, alone=True)
    registry.overrides.clear()
    world.run(f"'{registry.location}' --accept", exit_code=2, alone=True)
    assert not (world.directory / "shipped.txt").exists()


@pytest.mark.parametrize("content", [None, "", "damaged\n", f'["ftp:x", "1", "{"0" * 64}", "kept"]\n'])
def test_a_missing_or_invalid_shipped_list_makes_the_monitor_fail(
    world: MonitorHarness, content: str | None
) -> None:
    if content is not None:
        (world.directory / "shipped.txt").write_text(content)
    world.run(exit_code=2, alone=True)


def test_a_damaged_ledger_makes_the_monitor_fail(world: MonitorHarness) -> None:
    world.start("pypi", "1.0")
    (world.directory / "monitor.sqlite").write_bytes(b"damaged" * 100)
    assert "ledger" in world.run(exit_code=7).err


def test_the_all_option_lists_every_item_with_its_approval_as_text_csv_and_json(
    world: MonitorHarness,
) -> None:
    registry = world.start("npm")
    request = world.ship(registry, "1.0.0")
    approved_at = world.org.now
    registry.publish("0.9.0")
    world.acknowledge(Label.KEPT)
    registry.removed.append("1.0.1")
    rows = list(csv.DictReader(io.StringIO(world.run("--all --csv", exit_code=3).out)))
    assert [(row["name"], row["status"], row["served"], row["approvers"], row["late"]) for row in rows] == [
        ("0.9.0", "kept", "yes", "", ""),
        ("1.0.0", "approved", "yes", "alice; carol", "no"),
        ("1.0.1", "unapproved", "no", "", ""),
    ]
    assert (rows[1]["release"], rows[1]["request"]) == ("widget@1.0.0", request.digest)
    assert rows[1]["approved_at"] == f"{approved_at:%Y-%m-%dT%H:%M:%S.000Z}"
    document = json.loads(world.run("--all --json", exit_code=3).out)
    assert [list(item) for item in document["items"]] == [list(row) for row in rows]
    assert document["items"][1]["approvers"] == ["alice", "carol"]
    assert [finding["severity"] for finding in document["findings"]] == ["critical"]
    assert "approved as widget@1.0.0" in " ".join(world.run("--all", exit_code=3).out.split())


@pytest.mark.parametrize("option", ["--csv", "--json"])
def test_an_incomplete_table_has_exit_code_7(world: MonitorHarness, option: str) -> None:
    world.start("pypi", "1.0").break_listing(Page(status=500))
    result = world.run(f"--all {option}", exit_code=7)
    assert "Cannot tell" in (result.err if option == "--csv" else result.out)


@pytest.mark.parametrize("name", ["=cmd|' /C calc'!A0", "+1", "-1", "@SUM(1)", " =1", 'a";=1', 'a",=1'])
def test_a_name_cannot_become_a_spreadsheet_formula(world: MonitorHarness, name: str) -> None:
    world.start("pypi", "1.0").files[name] = "malware"
    output = world.run("--all --csv", exit_code=3).out
    rows = list(csv.reader(io.StringIO(output)))
    assert [len(row) for row in rows] == [len(rows[0])] * 3
    assert not any(
        cell.lstrip(' "').startswith(tuple("=+-@")) for cell in output.replace(";", ",").split(",")
    )


@pytest.mark.parametrize("line", ["crates:widget", "github:acme/widget --accept", "--shipped old.txt"])
def test_an_unknown_kind_of_location_is_refused_and_nothing_is_written(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("old.txt").write_text(f'["crates:widget", "widget-1.0.0.crate", "{"0" * 64}", "kept"]\n')
    assert main(["monitor", *line.split()]) == 2
    assert "is not a location" in " ".join(capsys.readouterr().err.split())
    assert [path.name for path in tmp_path.iterdir()] == ["old.txt"]
