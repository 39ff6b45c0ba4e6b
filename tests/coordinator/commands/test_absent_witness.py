# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore without a witness causes no split view and loses nothing that was published."""

import shutil
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from coordinator.log.rollback_detector import HighWaterMark
from coordinator.server.coordinator import running
from coordinator.server.settings import change_setting
from tests.docs.guide import DOCS
from tests.harness.database_org import refuses
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.operator_cli import (
    DIRECTORY,
    copy_log,
    mark_database_as_unmoved,
    run_operator_command,
    set_up_with_log,
    settings,
)
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
STATUS = DIRECTORY / "published/status.json"
WITHOUT_ANYONE = "--without alice --without bob --without carol"


def lose_database(computer: Path = Path()) -> None:
    for file in (computer / DIRECTORY).glob("coordinator.db*"):
        file.unlink()


def restore_while_carol_is_away(team: ProcessOrg) -> None:
    """Lose the database, and restore everything except a request that only carol has seen."""
    team.create_organization().run(OPERATOR, "coordinator backup monday.backup")
    team.release("1.0")
    team.run("alice", "list")
    team.run("carol", f"request widget@1.1 {team.build('1.1')} --yes")
    team.stop()
    lose_database(team.computer(OPERATOR))
    (team.computer(OPERATOR) / DIRECTORY / "high-water-mark").unlink()
    team.run(OPERATOR, f"coordinator restore monday.backup {team.carry_log('alice', OPERATOR)}")
    team.serve()
    for name in ("alice", "bob"):
        team.run(name, "list")
    refused = team.run("alice", f"request widget@1.2 {team.build('1.2')} --yes", exit_code=None)
    assert "is waiting for its witnesses" in refused.text


def test_a_log_export_does_not_replace_an_absent_witness_and_a_new_log_survives_their_return(
    team: ProcessOrg,
) -> None:
    restore_while_carol_is_away(team)
    shown = team.run(OPERATOR, "coordinator restore").text
    assert "These witnesses have not connected since the restore: carol." in shown
    assert "restore status.json --new-log" in shown
    assert "restore status.json --without carol" in shown

    team.stop()
    invitations = team.run(OPERATOR, "coordinator restore --new-log --no-status --json").json["invitations"]
    team.serve()
    for name in ("alice", "bob"):
        team.run(name, f"join {invitations[name]} --yes")
    assert "does not continue this computer's copy" in team.run("carol", "list", exit_code=None).text
    assert team.run("carol", "join --yes", exit_code=3).code == "log.seal"
    team.confirm("carol", "join")
    team.release("2.0")
    team.publish("widget@2.0")
    assert team.verify("2.0").exit == 0


def test_a_witness_that_lost_its_replica_does_not_confirm_a_log_that_lacks_what_it_cosigned(
    team: ProcessOrg,
) -> None:
    team.create_organization().run(OPERATOR, "coordinator backup monday.backup")
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    team.run("carol", "reject widget@1.0 --reason Malware. --yes", exit_code=None)
    team.stop()
    lose_database(team.computer(OPERATOR))
    (team.computer(OPERATOR) / DIRECTORY / "high-water-mark").unlink()
    shutil.rmtree(team.computer(OPERATOR) / DIRECTORY / "published")
    for file in team.computer("carol").glob(".quorumseal/replica.sqlite*"):
        file.unlink()
    team.run(OPERATOR, "coordinator restore monday.backup")
    team.serve()

    assert team.run("carol", "list", exit_code=None).code == "log.behind"
    team.run("bob", "list")

    def awaited() -> list[str]:
        return list(team.run(OPERATOR, "coordinator restore --json").json["awaited"])

    eventually(lambda: "bob" not in awaited())
    assert "carol" in awaited()


def test_a_running_coordinator_continues_without_a_named_witness_after_a_warning(team: ProcessOrg) -> None:
    restore_while_carol_is_away(team)
    assert (
        team.run(OPERATOR, "coordinator restore --no-status --without bob", exit_code=2).code
        == "usage.arguments"
    )
    shown = team.run(OPERATOR, "coordinator restore --no-status --without carol").text
    assert "that witness cannot continue, and the coordinator may stop writing" in shown
    team.run("bob", f"request widget@2.0 {team.build('2.0')} --yes")


def test_a_new_log_is_offered_when_nobody_has_the_entries_that_the_high_water_mark_knows() -> None:
    org = set_up_with_log()
    run_operator_command("coordinator backup before")
    org.release("2.0")
    run_operator_command(f"coordinator restore {copy_log(org, 'after.transfer')}")
    mark_database_as_unmoved(settings().database)
    with running(settings()) as coordinator:
        eventually(lambda: coordinator.health().is_serving)
    shutil.rmtree(STATUS.parent, ignore_errors=True)
    lose_database()

    refused = run_operator_command("coordinator restore before", exit_code=3)

    assert "high-water mark" in refused.text
    assert "--new-log" in refused.text
    assert "must be submitted again" in run_operator_command("coordinator restore --new-log --no-status").text


def test_a_new_log_replaces_the_log_key_and_the_old_key_brings_back_the_rollback_checks() -> None:
    org = set_up_with_log()
    run_operator_command("coordinator backup before")
    org.release("2.0")
    HighWaterMark(settings().high_water_mark).raise_to(org.state.checkpoint)
    (old_key,) = settings().log_key

    run_operator_command("coordinator restore before --new-log --no-status")
    (new_key,) = settings().log_key
    assert new_key != old_key
    run_operator_command("coordinator restore")

    change_setting(settings().directory, "log_key", [old_key, new_key])
    assert run_operator_command("coordinator restore", exit_code=3).code == "log.rolled_back"


def test_a_witness_cannot_be_skipped_after_a_proposal_for_a_new_log_has_replaced_the_log_key() -> None:
    set_up_with_log()
    run_operator_command("coordinator backup first")
    run_operator_command("coordinator restore first --new-log --no-status")

    refused = run_operator_command("coordinator restore --no-status --without carol", exit_code=3)

    assert refused.code == "coordinator.log_key"
    assert "carol" in run_operator_command("coordinator restore --json").json["awaited"]


def test_skipping_a_witness_applies_to_one_restore_only() -> None:
    set_up_with_log()
    run_operator_command("coordinator backup first")
    assert run_operator_command("coordinator restore first --no-status --without carol --json").json[
        "awaited"
    ] == [
        "alice",
        "bob",
    ]
    run_operator_command("coordinator backup second")
    assert run_operator_command("coordinator restore second --json").json["awaited"] == [
        "alice",
        "bob",
        "carol",
    ]


def test_a_confirmation_by_a_stolen_witness_key_does_not_count_for_its_replacement(team: ProcessOrg) -> None:
    team.create_organization().run(OPERATOR, "coordinator backup monday.backup")
    theft = datetime.now(UTC).isoformat()
    team.run("alice", "key block carol --reason stolen --yes")
    team.run("bob", "key block carol --yes")
    invitation = team.invite("reset carol")
    joined = team.join("carol-new", invitation, by="bob")
    team.run("alice", f"policy sign --since {theft} --key {joined.reply} --yes")
    team.sign_proposal("bob")
    team.run("alice", "list")
    team.stop()
    lose_database(team.computer(OPERATOR))
    (team.computer(OPERATOR) / DIRECTORY / "high-water-mark").unlink()
    shutil.rmtree(team.computer(OPERATOR) / STATUS.parent, ignore_errors=True)
    team.run(OPERATOR, "coordinator restore monday.backup")
    team.serve()

    def awaited() -> list[str]:
        return list(team.run(OPERATOR, "coordinator restore --json").json["awaited"])

    team.run("carol", "list")  # The thief has carol's old laptop.
    eventually(lambda: awaited() == ["alice", "bob"])

    team.run(OPERATOR, f"coordinator restore {team.carry_log('alice', OPERATOR)}")
    assert awaited() == ["alice", "bob", "carol"]


def revoke(org: InMemoryOrg) -> None:
    org.release(action="revoke")


def release(org: InMemoryOrg) -> None:
    org.release("2.0")
    org.wait(timedelta(hours=2))
    org.cosign_checkpoint()


def change_policy(org: InMemoryOrg) -> None:
    org.change()
    org.cosign_checkpoint()


def publish_and_lose(decide: Callable[[InMemoryOrg], None]) -> None:
    """Publish a decision, and keep a backup from before the decision and a log export from after it."""
    org = set_up_with_log()
    run_operator_command("coordinator backup before")
    decide(org)
    run_operator_command(f"coordinator restore {copy_log(org, 'after.transfer')}")
    mark_database_as_unmoved(settings().database)
    with running(settings()):
        eventually(STATUS.exists)
    settings().high_water_mark.unlink()
    lose_database()


@pytest.mark.parametrize("choice", ["", "--no-status --new-log", f"{STATUS} {WITHOUT_ANYONE}"])
@pytest.mark.parametrize(
    ("decide", "lost"),
    [(revoke, "1 revocation or hold"), (release, "1 release"), (change_policy, "a policy")],
)
def test_a_database_that_lacks_something_published_is_refused(
    decide: Callable[[InMemoryOrg], None], lost: str, choice: str
) -> None:
    publish_and_lose(decide)
    before = settings()
    refused = run_operator_command(f"coordinator restore before {choice}", exit_code=3)
    assert refused.code == "backup.behind_status"
    assert f"contains {lost} that the database does not have" in refused.text
    assert settings() == before
    assert run_operator_command("coordinator restore after.transfer --json").json["awaited"] == [
        "alice",
        "bob",
        "carol",
    ]
    run_operator_command(f"coordinator restore {choice}")


def test_a_downloaded_status_file_is_compared_when_the_whole_directory_is_lost() -> None:
    publish_and_lose(revoke)
    STATUS.rename("status.json")
    shutil.rmtree(DIRECTORY)
    assert (
        run_operator_command("coordinator restore before status.json --new-log", exit_code=3).code
        == "backup.behind_status"
    )
    assert not DIRECTORY.exists()
    assert (
        "could go unnoticed" in run_operator_command("coordinator restore before --new-log --no-status").text
    )


@pytest.mark.parametrize("choice", ["--new-log", WITHOUT_ANYONE])
def test_giving_up_on_a_witness_needs_a_named_status_file_before_anything_changes(choice: str) -> None:
    set_up_with_log()
    run_operator_command("coordinator backup first")
    run_operator_command("coordinator restore first")
    before = settings()

    refused = run_operator_command(f"coordinator restore {choice}", exit_code=2)

    assert refused.text.endswith("run the same command again with: status.json")
    assert settings() == before
    assert run_operator_command("coordinator restore --json").json["awaited"] == ["alice", "bob", "carol"]


def lose_a_revocation_behind_a_stale_status_file() -> None:
    """Leave the operator with the true status.json, and with stale.json, which lacks the revocation."""
    org = set_up_with_log()
    run_operator_command("coordinator backup before")
    for name in ("stale.json", "status.json"):
        with running(settings()):
            eventually(STATUS.exists)
        STATUS.rename(name)
        if name == "stale.json":
            revoke(org)
            run_operator_command(f"coordinator restore {copy_log(org, 'after.transfer')}")
            mark_database_as_unmoved(settings().database)
    settings().high_water_mark.unlink()
    lose_database()


def test_a_status_file_ahead_of_the_database_stops_the_coordinator_until_entries_are_restored() -> None:
    lose_a_revocation_behind_a_stale_status_file()
    run_operator_command(f"coordinator restore before stale.json {WITHOUT_ANYONE}")
    with running(settings()) as coordinator:
        eventually(lambda: not coordinator.writer.obstacles())
        assert (
            run_operator_command("coordinator restore status.json", exit_code=3).code
            == "backup.behind_status"
        )
        eventually(coordinator.writer.find_reason_not_to_sign)

    # Neither a restart nor an older status file clears the error.
    assert run_operator_command("coordinator restore stale.json", exit_code=3).code == "backup.behind_status"
    with refuses("log.rolled_back"), running(settings()):
        pass
    assert "a published status file contains" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text

    run_operator_command(f"coordinator restore after.transfer status.json {WITHOUT_ANYONE}")
    with running(settings()) as coordinator:
        eventually(lambda: not coordinator.writer.obstacles())


def test_an_unverifiable_file_does_not_cancel_the_proof_in_a_real_status_file() -> None:
    lose_a_revocation_behind_a_stale_status_file()
    run_operator_command(f"coordinator restore before stale.json {WITHOUT_ANYONE}")
    Path("junk.json").write_text("{}")
    assert (
        run_operator_command("coordinator restore junk.json absent.json status.json", exit_code=3).code
        == "backup.behind_status"
    )
    assert "a published status file contains" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text


def test_a_status_file_ahead_of_the_database_withdraws_the_proposal_for_a_new_log() -> None:
    lose_a_revocation_behind_a_stale_status_file()
    run_operator_command("coordinator restore before stale.json --new-log")
    assert "a new log is waiting" in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text

    assert (
        run_operator_command("coordinator restore status.json --new-log", exit_code=3).code
        == "backup.behind_status"
    )
    assert "a new log is waiting" not in run_operator_command(OPERATOR_DOCTOR, exit_code=3).text

    assert "could go unnoticed" in run_operator_command("coordinator restore --new-log --no-status").text
    shown = run_operator_command(OPERATOR_DOCTOR, exit_code=3).text
    assert "quorumseal join" in shown
    assert "a published status file contains" not in shown


def test_a_status_file_that_cannot_be_verified_is_refused() -> None:
    publish_and_lose(revoke)
    STATUS.write_bytes(STATUS.read_bytes()[:-9])
    assert (
        run_operator_command(f"coordinator restore before {STATUS} {WITHOUT_ANYONE}", exit_code=3).code
        == "backup.unusable"
    )


@pytest.mark.parametrize(
    ("mistake", "code", "message"),
    [
        ("missing", "usage.file", "status.json does not exist"),
        ("unreadable", "usage.file", "status.json is not a regular file"),
        ("damaged", "backup.unusable", "status.json is damaged, or is not a status file"),
        ("foreign", "backup.unusable", "status.json belongs to another organization"),
    ],
)
@pytest.mark.parametrize("choice", ["", "--new-log"])
def test_each_bad_status_file_has_its_own_message_and_the_restore_can_be_repeated(
    mistake: str, code: str, message: str, choice: str
) -> None:
    publish_and_lose(revoke)
    genuine = STATUS.rename("genuine")
    named = Path("status.json")
    if mistake == "unreadable":
        named.mkdir()  # Permissions would not stop a test that runs as root.
    elif mistake == "damaged":
        named.write_text("<html>Not found</html>")
    elif mistake == "foreign":
        shutil.copy(DOCS / "examples/status.json", named)
    before = settings()
    command = f"coordinator restore before after.transfer status.json {choice}"

    refused = run_operator_command(command, exit_code=None)

    assert refused.code == code
    assert message in refused.text
    assert settings() == before
    shutil.rmtree(named, ignore_errors=True)
    genuine.replace(named)
    assert run_operator_command(f"{command} --json").json["compared_with"] == ["status.json"]


def test_following_the_advice_about_a_missing_status_file_continues_without_the_witness() -> None:
    set_up_with_log()
    run_operator_command("coordinator backup first")

    refused = run_operator_command("coordinator restore first status.json --without carol", exit_code=2)

    assert "If no copy is left, omit that file and add --no-status" in refused.text
    continued = run_operator_command("coordinator restore first --without carol --no-status --json")
    assert continued.json["awaited"] == ["alice", "bob"]


@pytest.mark.parametrize("words", ["--data-dir empty", "--new-log --data-dir empty", "--database new.db"])
def test_restoring_to_a_new_directory_or_database_requires_a_source_file(words: str) -> None:
    set_up_with_log()
    assert run_operator_command(f"coordinator restore {words}", exit_code=2).code == "usage.arguments"
    assert not Path("empty").exists()
