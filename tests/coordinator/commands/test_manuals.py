# SPDX-License-Identifier: Apache-2.0
"""Compares the operator's reference pages with the code, and tests recovery with real processes.

``tests/docs/test_operations.py`` runs the commands that the operator's guides show.
"""

import re
import shutil
from pathlib import Path

import pytest

from coordinator.artifacts.service import ArtifactSettings
from coordinator.server.services import SERVICES
from coordinator.server.settings import CoordinatorSettings, DataDirectory, read_settings
from tests.harness.operator_cli import DIRECTORY, set_up
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.harness.waiting import eventually

ROOT = Path(__file__).parents[3]
SETTINGS = (ROOT / "docs/reference/coordinator-settings.md").read_text()
METRICS = (ROOT / "docs/reference/events-and-metrics.md").read_text()


def documented(heading: str) -> set[str]:
    """Return the settings that have a row in the section of the reference with this heading."""
    section = SETTINGS.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return set(re.findall(r"(?m)^\| `(\w+)` \|", section))


def test_the_reference_lists_exactly_the_settings_of_the_core() -> None:
    fields = set(CoordinatorSettings.__struct_fields__)
    assert documented("Top-level settings") == fields - {"directory", "artifacts", "s3"}
    assert documented("`[artifacts]`") == set(ArtifactSettings.__struct_fields__) - {"bucket"}


@pytest.mark.parametrize("table", SERVICES)
def test_the_reference_lists_every_setting_that_an_optional_service_accepts(table: str) -> None:
    readers = {
        "ci": "coordinator/services/oidc_admission.py",
        "dashboard": "coordinator/dashboard/settings.py",
        "notifications": "quorumseal/channels/settings.py",
        "release_key": "quorumseal/release_key/signing_protocol.py",
    }
    source = (ROOT / readers[table]).read_text()
    accepted = re.findall(r'"(\w+)"', "".join(re.findall(r"(?:require_known\(|_EMAIL_KEYS:).*", source)))
    assert documented(f"`[{table}]`")
    assert documented(f"`[{table}]`") >= set(accepted)


def test_the_example_in_the_reference_is_valid(tmp_path: Path) -> None:
    (tmp_path / "coordinator.toml").write_text(re.findall(r"(?s)```toml\n(.*?)```", SETTINGS)[0])
    assert read_settings(DataDirectory(path=tmp_path)).artifacts.keep_days == 30


def test_the_reference_lists_exactly_the_metrics_that_exist() -> None:
    paths = (
        "coordinator/process/metrics.py",
        "coordinator/server/monitoring_server.py",
        "coordinator/server/progress.py",
    )
    sources = "".join((ROOT / path).read_text() for path in paths)
    made = {*re.findall(r'(?:"quorumseal_|yield ")(\w+)"', sources)}
    assert made == {*re.findall(r"quorumseal_(\w+)", METRICS)}


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_a_lost_server_is_restored_from_its_keys_an_old_backup_and_a_log_export(team: ProcessOrg) -> None:
    directory = team.create_organization().computer(OPERATOR) / DIRECTORY
    team.run(OPERATOR, "coordinator backup monday.backup")
    team.release("1.0")
    team.stop()
    for lost in directory.iterdir():
        if lost.name not in ("coordinator.toml", "log.key", "tls.key", "certificate.pem"):
            shutil.rmtree(lost) if lost.is_dir() else lost.unlink()
    assert team.run(OPERATOR, "coordinator restore monday.backup --json").json["waits"]
    team.serve()
    assert "restored or moved" in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=3).text
    team.run(OPERATOR, f"coordinator restore {team.carry_log('carol', OPERATOR)}")
    for name in ("alice", "bob", "carol"):
        team.run(name, "list")
    eventually((directory / "published/widget@1.0.quorumseal.json").exists)

    team.run(OPERATOR, "coordinator rotate-key")
    for name in ("alice", "bob"):
        team.run(name, "policy sign --yes")
    assert team.run(OPERATOR, "coordinator rotate-key --json").json["retired"] == [str(directory / "log.key")]
    team.stop()
    (directory / "log.key").unlink()
    team.serve()
    team.release("2.0")
    team.publish("widget@2.0")
    assert team.verify("2.0").exit == 0


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_after_a_move_to_postgresql_a_copy_of_the_data_directory_runs_as_a_standby(
    team: ProcessOrg, postgresql_url: str
) -> None:
    second = free_address()
    team.address = f"{team.address},{second}"
    first = team.address.partition(",")[0]
    line = f"coordinator init acme --product widget --signer alice=a --signer bob=b --listen {first}"
    invited = team.run(OPERATOR, f"{line} --address {team.address} --json").json["invitations"]
    team.serve()
    team.join_initial_signers(invited)
    team.stop()
    team.run(OPERATOR, "coordinator backup move.backup")
    team.run(OPERATOR, f"coordinator restore move.backup --database {postgresql_url}")
    settings = (
        shutil.copytree(team.computer(OPERATOR) / DIRECTORY, team.computer("standby") / DIRECTORY)
        / "coordinator.toml"
    )
    settings.write_text(settings.read_text().replace(f'listen = "{first}"', f'listen = "{second}"'))
    serving = team.serve()
    team.serve("standby")
    shown = team.run("standby", OPERATOR_DOCTOR, exit_code=3).text
    assert "The coordinator is on standby" in shown
    assert "these witnesses have not connected: alice and bob" in shown
    serving.kill()
    team.run("bob", "list")  # After a database is moved, the coordinator waits for the witnesses.
    team.release("1.0", approvers="bob")
    assert team.state("1.0") == "approved"


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_a_break_glass_release_verifies_with_the_old_trust_file_after_the_coordinator_is_lost(
    team: ProcessOrg,
) -> None:
    set_up()
    team.create_organization(
        policy=(DIRECTORY / "policy.toml").read_text().replace('window = "10m"', 'window = "1s"')
    )
    team.release("1.0")
    team.stop()
    shutil.rmtree(team.computer(OPERATOR))

    copies = " ".join(team.carry_log(name, "new") for name in ("alice", "bob", "carol"))
    shown = team.run(
        "new", f"coordinator restore {copies} --new-log --no-status --address {free_address()}"
    ).out
    team.serve("new")
    for line, name in re.findall(r"((\w+)@acme@\S+)", shown):
        team.run(name, f"join {line} --yes")
    for name in "alice", "bob":
        team.run(name, f"break-glass widget@1.1 {team.build('1.1')} --reason 'Fixes a hole' --yes")
    team.run("alice", "wait widget@1.1", exit_code=None)
    for version, options in (("1.1", "--allow-break-glass"), ("1.0", "")):
        team.publish(f"widget@{version}")
        assert team.verify(version, options).exit == 0
    assert (team.computer("new") / DIRECTORY / "published/widget@1.0.quorumseal.json").exists()


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_an_old_backup_needs_a_log_export_and_a_yearly_new_log_is_no_exception(team: ProcessOrg) -> None:
    computer = team.create_organization().computer(OPERATOR)
    (computer / "backups").mkdir()
    team.release("1.0")
    team.run(OPERATOR, "coordinator backup backups")
    team.release("1.1")
    team.publish("widget@1.1")
    (backup,) = (computer / "backups").iterdir()
    rehearsal = "--data-dir restore-test --new-log --no-status --address 127.0.0.1:17443"
    assert "Proposed a new log" in team.run(OPERATOR, f"coordinator restore {backup} {rehearsal}").text
    team.run(OPERATOR, OPERATOR_DOCTOR)
    team.stop()
    for lost in (computer / DIRECTORY).iterdir():
        if lost.name not in ("coordinator.toml", "log.key", "tls.key", "certificate.pem"):
            shutil.rmtree(lost) if lost.is_dir() else lost.unlink()

    team.copy_to(OPERATOR, team.computer("consumer") / "status.json")
    too_old = team.run(OPERATOR, f"coordinator restore {backup} status.json", exit_code=3)
    assert "[backup.behind_status]" in too_old.text
    team.run(OPERATOR, f"coordinator restore {backup} {team.carry_log('carol', OPERATOR)} status.json")
    team.serve()
    assert "alice, bob, and carol" in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=3).text
    for name in ("alice", "bob", "carol"):
        team.run(name, "list")
    eventually(lambda: team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).exit == 0)
    eventually((computer / DIRECTORY / "published/widget@1.1.quorumseal.json").exists)

    for option in ("--renew", "--new-log"):
        team.run("alice", f"policy edit {option} --yes")
        team.sign_proposal("bob")
    assert "No exceptions were found" in team.run("carol", "audit check").text
    assert "started a planned new log" in team.run("carol", "audit query logs").text
    team.publish("widget@1.1")
    assert team.verify("1.1").exit == 0
