# SPDX-License-Identifier: Apache-2.0
"""Tests that this version reads the files that each earlier version wrote.

In every set of fixtures, widget 1.0 is valid, 1.1 is revoked, and 1.2 is waiting for carol's approval.
"""

import json
import os
import shutil
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

import quorumseal
from quorumseal.cli.main import main
from quorumseal.rpc.transfer_files import read_transfer_file
from tests.compatibility.freeze import freeze
from tests.compatibility.frozen import FROZEN, UPGRADABLE, soon_after, thaw
from tests.harness.clean_audit import check_audit_is_clean
from tests.harness.consumer_dir import ConsumerDir
from tests.harness.documents import approval
from tests.harness.example_org import EVERY_ROLE, INITIAL_SIGNERS
from tests.harness.fake_clock import set_clock
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.verifier_go.programs import PROJECT, programs

VERDICTS = [("1.0", 0, None), ("1.1", 4, "release.revoked")]
each_version = pytest.mark.parametrize("frozen", FROZEN, ids=lambda directory: directory.name)


@pytest.fixture(scope="session", params=[*(directory.name for directory in UPGRADABLE), "current"])
def upgradable(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return each complete set of fixtures, and a new set, which shows that freezing still works."""
    if request.param != "current":
        return Path(__file__).with_name(request.param)
    target = tmp_path_factory.mktemp("frozen") / "current"
    freeze(target, os.environ.get("QUORUMSEAL_TEST_POSTGRESQL"))
    return target


def words_for(frozen: Path, version: str) -> list[str]:
    file, trust = (str(frozen / "consumer" / name) for name in (f"widget-{version}.tar.gz", "trust.json"))
    return [file, "--trust", trust, "--at", soon_after(frozen).isoformat(), "--json"]


def fields_of(value: Any, path: str = "") -> set[str]:
    """Return the path of each field, with its value unless that is the clock's or a sentence."""
    if isinstance(value, dict | list):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        return {path} | {field for name, inner in items for field in fields_of(inner, f"{path}.{name}")}
    return {path if path.endswith((".as_of", ".message")) else f"{path} = {value!r}"}


def test_the_current_version_has_fixtures_unless_it_is_a_release_candidate() -> None:
    version = quorumseal.__version__
    saved_versions = [directory.name for directory in UPGRADABLE]
    assert "rc" in version or version in saved_versions, "see tests/compatibility/freeze.py"


def test_release_candidates_have_only_consumer_fixtures() -> None:
    candidates = set(FROZEN) - set(UPGRADABLE)
    saved = {path.name for directory in candidates for path in directory.iterdir()}
    assert saved == {"consumer"}


@each_version
def test_compatibility_fixtures_contain_no_private_keys(frozen: Path) -> None:
    assert [
        path for path in frozen.rglob("*") if path.is_file() and b"PRIVATE KEY" in path.read_bytes()
    ] == []


@each_version
@pytest.mark.parametrize(("version", "exit_code", "code"), VERDICTS)
def test_saved_consumer_fixtures_still_verify_with_the_same_results(
    frozen: Path, version: str, exit_code: int, code: str | None, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["verify", *words_for(frozen, version)]) == exit_code
    assert json.loads(capsys.readouterr().out).get("code") == code


def test_a_bundle_still_verifies_if_its_approvals_have_the_removed_note_renews(tmp_path: Path) -> None:
    downloads = ConsumerDir(tmp_path)
    org = downloads.acme
    request = org.submit_request(version="2.0")
    for signer in INITIAL_SIGNERS.split():
        signed = approval(signer, request, org.now, EVERY_ROLE, "scan", notes={"renews": request.digest})
        org.log.add(request, signed, org.now)
    downloads.put("widget@2.0.quorumseal.json", org.commit(request))

    assert downloads.answer("widget.tar.gz --bundle widget@2.0.quorumseal.json") == (0, None)


@pytest.mark.slow
@each_version
def test_the_go_verifier_gives_the_expected_results_for_saved_consumer_fixtures(
    frozen: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    for version, exit_code, code in VERDICTS:
        words = [str(programs(tmp_path_factory).verifier), *words_for(frozen, version)]
        ended = subprocess.run(words, capture_output=True, check=False)
        assert ended.returncode == exit_code
        assert json.loads(ended.stdout).get("code") == code


@pytest.mark.slow
def test_the_grpc_api_has_no_breaking_change(upgradable: Path) -> None:
    words = [
        str(Path(sys.executable).with_name("buf")),
        "breaking",
        "--against",
        str(upgradable / "calls.binpb"),
    ]
    ended = subprocess.run(words, cwd=PROJECT, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr


@pytest.mark.slow
def test_the_audit_finds_no_violation_in_a_saved_log(upgradable: Path) -> None:
    check_audit_is_clean(read_transfer_file(str(upgradable / "log.transfer")), at=soon_after(upgradable))


@pytest.mark.slow
def test_a_saved_coordinator_and_agent_home_can_finish_the_open_release(
    upgradable: Path, team: ProcessOrg
) -> None:
    thaw(upgradable, team)
    shutil.copytree(upgradable / "consumer", team.computer("consumer"), dirs_exist_ok=True)
    for version in "1.0", "1.2":  # The review compares the open release with the last valid one.
        team.copy_to("carol", upgradable / f"consumer/widget-{version}.tar.gz")
    set_clock(team, soon_after(upgradable) - datetime.now(UTC))
    record = team.run(
        "carol", f"show widget@1.1 --from {upgradable / 'log.transfer'} --json", exit_code=None
    ).json
    assert fields_of(json.loads((upgradable / "record.json").read_bytes())) <= fields_of(record["record"])
    team.serve()
    team.run("carol", "approve widget@1.2 --yes")
    team.publish("widget@1.2", by="carol")
    assert team.verify("1.2").exit == 0


@pytest.mark.slow
def test_a_coordinator_serves_the_saved_postgresql_dump(
    upgradable: Path, team: ProcessOrg, postgresql_url: str
) -> None:
    """This test only reads, because the database server's clock cannot be set back to the fixtures' date."""
    import psycopg

    with psycopg.connect(postgresql_url) as connection:
        connection.execute((upgradable / "postgresql.sql").read_bytes())
    directory, home = thaw(upgradable, team)
    (directory / "coordinator.db").unlink()
    settings = directory / "coordinator.toml"
    settings.write_text(settings.read_text().replace('"coordinator.db"', f'"{postgresql_url}"'))
    (home / "replica.sqlite").unlink()  # so all that carol shows has come from the dump
    set_clock(team, soon_after(upgradable) - datetime.now(UTC))
    team.serve(OPERATOR)
    assert fields_of(json.loads((upgradable / "record.json").read_bytes())) <= fields_of(
        team.record("1.1", "carol")
    )
