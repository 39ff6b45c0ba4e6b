# SPDX-License-Identifier: Apache-2.0
"""Runs the guides for installing, operating, and troubleshooting Quorumseal."""

import re
import shutil
import time
import tomllib
from datetime import UTC, datetime
from pathlib import Path

import pytest

from tests.docs.guide import DOCS, Guide
from tests.harness.operator_cli import DIRECTORY
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, THREE, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
NEW_KEY = "--new-key --no-passphrase"


def invitation_in(output: str, name: str) -> str:
    return str(re.findall(rf"{name}@acme\S+", output)[0])


def wait_until_healthy(team: ProcessOrg, computer: str = OPERATOR) -> None:
    eventually(lambda: team.run(computer, OPERATOR_DOCTOR, exit_code=None).exit == 0)


def connect_witnesses(guide: Guide, team: ProcessOrg) -> None:
    for name in ("alice", "bob"):
        team.run(name, "list")
    guide.run("carol", "quorumseal list")


def join_as_auditor(team: ProcessOrg) -> None:
    invitation = team.run(OPERATOR, "coordinator invite ada --auditor --json").json["invitation"]
    team.join("ada", invitation, "")


def replace_in(file: Path, old: str, new: str) -> None:
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def test_the_installation_page_confirms_the_program_and_names_every_extra(team: ProcessOrg) -> None:
    guide = Guide("install/index.md", team)
    shutil.copytree(DOCS / "examples", team.computer("alice") / "docs/examples")
    guide.run("alice", "quorumseal --version")
    guide.run("alice", "quorumseal verify")
    guide.check_all_ran()
    extras = tomllib.loads((DOCS.parent / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    assert [extra for extra in extras if f"`{extra}`" not in guide.text] == []


def test_a_backup_and_an_export_restore_a_lost_data_directory(team: ProcessOrg) -> None:
    guide = Guide("how-to/backup.md", team.create_organization())
    server = team.computer(OPERATOR)
    team.release("1.0")
    guide.run(OPERATOR, "mkdir")
    guide.run(OPERATOR, "quorumseal coordinator backup")
    guide.values["FILE.backup"] = next((server / "backups").iterdir()).name
    for command in ("install -d", "cp", "quorumseal coordinator restore", "rm"):
        guide.run(OPERATOR, command)
    team.release("1.1")
    team.run("alice", f"fetch --status --to {server}")
    team.stop()
    shutil.rmtree(server / DIRECTORY)

    guide.run(OPERATOR, "install -d")
    guide.run(OPERATOR, "install -m")
    guide.run("carol", "quorumseal fetch --log")
    team.copy_to(OPERATOR, team.computer("carol") / "carol.transfer")
    guide.run(OPERATOR, "quorumseal coordinator restore")
    team.serve()
    connect_witnesses(guide, team)
    wait_until_healthy(team)
    guide.run(OPERATOR, "quorumseal doctor")
    guide.check_all_ran()
    eventually((server / DIRECTORY / "published/widget@1.1.quorumseal.json").exists)


def test_a_deleted_bundle_is_published_again(team: ProcessOrg) -> None:
    guide = Guide("how-to/backup.md#Publish deleted bundles again", team.create_organization())
    team.release("1.0")
    published = team.computer(OPERATOR) / DIRECTORY / "published"
    eventually((published / ".quorumseal-published").exists)
    bundle = published / "widget@1.0.quorumseal.json"
    original = bundle.read_bytes()
    bundle.unlink()

    guide.run(OPERATOR, "rm")
    team.stop()
    team.serve()

    eventually(bundle.exists)
    assert bundle.read_bytes() == original


def test_a_rollback_keeps_a_release_that_was_approved_after_the_backup(team: ProcessOrg) -> None:
    guide = Guide("install/upgrade.md", team.create_organization())
    team.stop()
    guide.run(OPERATOR, "quorumseal coordinator backup")
    team.serve()
    guide.run(OPERATOR, "quorumseal doctor")
    team.release("1.0")
    guide.run("carol", "quorumseal fetch --log")
    team.copy_to(OPERATOR, team.computer("carol") / "carol.transfer")
    team.stop()
    guide.run(OPERATOR, "quorumseal coordinator restore")
    guide.check_all_ran()
    team.serve()
    for name in THREE:
        team.run(name, "list")
    wait_until_healthy(team)
    assert team.state("1.0") == "approved"


def test_a_standby_takes_over_after_the_move_to_postgresql(team: ProcessOrg, postgresql_url: str) -> None:
    guide = Guide("how-to/high-availability.md", team.create_organization())
    guide.values["postgresql://quorumseal@db.acme.example/quorumseal"] = postgresql_url
    team.stop()
    guide.run(OPERATOR, "quorumseal coordinator backup")
    guide.run(OPERATOR, "quorumseal coordinator restore")
    team.serve()
    connect_witnesses(guide, team)
    wait_until_healthy(team)
    copy = shutil.copytree(team.computer(OPERATOR) / DIRECTORY, team.computer("standby") / DIRECTORY)
    replace_in(copy / "coordinator.toml", f'listen = "{team.address}"', f'listen = "{free_address()}"')
    team.serve("standby")
    guide.run("standby", "quorumseal doctor")
    guide.check_all_ran()
    team.stop()
    eventually(lambda: "coordinator is active" in team.run("standby", OPERATOR_DOCTOR, exit_code=None).text)


def test_the_log_key_and_the_address_can_be_changed(team: ProcessOrg) -> None:
    guide = Guide("how-to/coordinator-keys.md", team.create_organization())
    guide.run(OPERATOR, "quorumseal coordinator rotate-key")
    team.sign_proposal("alice")
    guide.run("bob", "quorumseal policy sign")
    guide.run(OPERATOR, "quorumseal coordinator rotate-key")

    join_as_auditor(team)
    team.stop()
    address = guide.values["new.acme.example:7443"] = free_address()
    replace_in(team.computer(OPERATOR) / DIRECTORY / "coordinator.toml", team.address, address)
    team.serve()
    guide.values["INVITATION"] = invitation_in(guide.run(OPERATOR, "quorumseal coordinator invite"), "bob")
    guide.run("bob", "quorumseal join")
    guide.check_all_ran()
    team.run("bob", "doctor")
    join_as_auditor(team)
    team.run("ada", "doctor")


@pytest.mark.skipif(not shutil.which("openssl"), reason="Skipped for lack of openssl.")
def test_a_member_can_join_with_the_guides_self_signed_certificate(team: ProcessOrg) -> None:
    guide = Guide("how-to/coordinator-keys.md", team.create_organization())
    server = team.computer(OPERATOR)
    guide.run(OPERATOR, "openssl req")
    for name in ("tls.key", "certificate.pem"):
        shutil.copy(server / name, server / DIRECTORY)

    invitation = invitation_in(guide.run(OPERATOR, "quorumseal coordinator invite"), "bob")
    team.run("bob", f"join {invitation}")

    team.run("bob", "fetch --status")
    wait_until_healthy(team)


def test_the_old_trust_file_still_works_after_the_loss_of_the_coordinator(team: ProcessOrg) -> None:
    guide = Guide("how-to/lost-coordinator.md", team.create_organization())
    guide.values["new.acme.example:7443"] = free_address()
    team.release("1.0")
    team.run("alice", f"fetch --status --to {team.computer('new')}")
    team.stop()
    guide.run("alice", "quorumseal fetch --log")
    team.copy_to("new", team.computer("alice") / "alice.transfer")
    for name in ("bob", "carol"):
        team.carry_log(name, "new")
    invitations = guide.run("new", "quorumseal coordinator restore")
    team.serve("new")
    team.run("alice", f"join {invitation_in(invitations, 'alice')} --yes")
    guide.values["INVITATION"] = invitation_in(invitations, "bob")
    guide.run("bob", "quorumseal join")
    guide.run("alice", "quorumseal fetch --status")
    guide.check_all_ran("quorumseal coordinator run")  # ``serve`` ran this command.
    team.publish("widget@1.0")
    assert team.verify("1.0").exit == 0


def test_a_new_log_keeps_releases_unless_it_retires_them(team: ProcessOrg) -> None:
    team.create_organization()
    for version in ("1.0", "1.1"):
        team.release(version)
        team.publish(f"widget@{version}")
    team.run("alice", "policy edit --new-log --yes")
    team.sign_proposal("bob")
    team.publish("--status")
    assert team.verify("1.1").exit == 0

    guide = Guide("how-to/retire-releases.md", team)
    time.sleep(1)  # The date has whole seconds, and must be later than the approval of 1.1.
    guide.values["2027-01-01"] = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"
    guide.run("alice", "quorumseal policy edit")
    guide.run("bob", "quorumseal policy sign")
    guide.run("alice", "quorumseal fetch --status")
    guide.check_all_ran()
    team.copy_to("consumer", team.computer("alice") / "status.json")
    assert [team.verify(version).code for version in ("1.0", "1.1")] == [None, "release.unlisted"]


def test_the_remedies_of_the_troubleshooting_guide_work(team: ProcessOrg) -> None:
    guide = Guide("how-to/troubleshooting.md", team.create_organization())
    guide.run("bob", "quorumseal doctor")
    guide.run("alice", "quorumseal team add dan", add="--yes", exit_code=5)
    team.release("1.0", approvers="bob")
    guide.run("alice", "quorumseal show")
    team.run("carol", "approve widget@1.0 --yes")
    guide.run("bob", "quorumseal agent run")
    Guide("how-to/artifact-storage.md", team).run(OPERATOR, "quorumseal doctor")

    team.publish("widget@1.0")
    assert team.verify("1.0").exit == 0

    (team.computer("consumer") / "widget-1.0.tar.gz").write_text("changed")
    guide.run("consumer", "quorumseal verify", exit_code=3)
    guide.run("alice", "quorumseal policy edit --renew", add="--yes")
    guide.check_all_ran()


def test_two_coordinators_can_be_created_on_one_server(team: ProcessOrg) -> None:
    guide = Guide("how-to/sizing.md", team)
    for name in ("acme-cloud", "acme-devices"):
        assert invitation_in(guide.run(OPERATOR, f"quorumseal coordinator init {name}"), "alice")
        assert (team.computer(OPERATOR) / name / "coordinator.toml").exists()
