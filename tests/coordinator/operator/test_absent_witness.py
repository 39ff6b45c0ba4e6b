# SPDX-License-Identifier: Apache-2.0
"""A restore while a witness is away neither splits the log nor forgets what was published."""

import shutil
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest

from coordinator.server.coordinator import running
from tests.stage.console import FOLDER, copy_log, set_up_founded, settings, type_in, vouch_for
from tests.stage.desk import eventually
from tests.stage.office import Office
from tests.stage.team import OPERATOR, Team

pytestmark = pytest.mark.slow
STATUS = FOLDER / "published/status.json"
WITHOUT_ANYONE = "--without alice --without bob --without carol"


def restore_while_carol_is_away(team: Team) -> None:
    """Lose the database, and restore all but a request that only carol has."""
    team.found().run(OPERATOR, "coordinator backup monday.backup")
    team.release("1.0")
    team.run("alice", "list")
    team.run("carol", f"start widget@1.1 {team.build('1.1')} --yes")
    team.stop()
    (team.machine(OPERATOR) / FOLDER / "high-water-mark").unlink()
    team.run(OPERATOR, f"coordinator restore monday.backup {team.carry_log('alice', OPERATOR)}")
    team.serve()
    for name in ("alice", "bob"):
        team.run(name, "list")
    refused = team.run("alice", f"start widget@1.2 {team.build('1.2')} --yes", ends=None)
    assert "waits for its witnesses" in refused.text


def test_a_copy_does_not_end_the_wait_and_a_new_log_survives_the_absent_witnesss_return(team: Team) -> None:
    restore_while_carol_is_away(team)
    shown = team.run(OPERATOR, "coordinator restore").text
    assert "These witnesses have not answered: carol." in shown
    assert "restore --new-log" in shown
    assert "restore --without carol" in shown

    team.stop()
    invitations = team.run(OPERATOR, "coordinator restore --new-log --json").json["invitations"]
    team.serve()
    for name in ("alice", "bob"):
        team.run(name, f"join {invitations[name]} --yes")
    team.run("carol", "list", ends=None)
    team.release("2.0")
    team.publish("widget@2.0")
    assert team.verify("2.0").exit == 0


def test_a_running_coordinator_continues_without_a_named_witness_after_a_warning(team: Team) -> None:
    restore_while_carol_is_away(team)
    assert team.run(OPERATOR, "coordinator restore --without bob", ends=2).code == "usage.arguments"
    shown = team.run(OPERATOR, "coordinator restore --without carol").text
    assert "the coordinator stops when that witness returns" in shown
    team.run("bob", f"start widget@2.0 {team.build('2.0')} --yes")


def test_a_witness_is_left_out_of_one_wait_only() -> None:
    set_up_founded()
    type_in("coordinator backup first")
    assert type_in("coordinator restore first --without carol --json").json["awaited"] == ["alice", "bob"]
    type_in("coordinator backup second")
    assert type_in("coordinator restore second --json").json["awaited"] == ["alice", "bob", "carol"]


def revoke(office: Office) -> None:
    office.release(action="revoke")


def release(office: Office) -> None:
    office.release("2.0")
    office.wait(timedelta(hours=2))
    office.look()


def change_policy(office: Office) -> None:
    office.change()
    office.look()


def publish_and_lose(decide: Callable[[Office], None]) -> None:
    """Publish a decision, and keep a backup from before it and a member's copy from after it."""
    office = set_up_founded()
    type_in("coordinator backup before")
    decide(office)
    type_in(f"coordinator restore {copy_log(office, 'after.parcel')}")
    vouch_for(settings().database)
    with running(settings()):
        eventually(STATUS.exists)
    settings().high_water_mark.unlink()


@pytest.mark.parametrize("choice", ["", "--new-log", WITHOUT_ANYONE])
@pytest.mark.parametrize(
    ("decide", "lost"),
    [(revoke, "1 revocation or hold"), (release, "1 release"), (change_policy, "a policy")],
)
def test_a_database_that_lacks_something_published_is_refused(
    decide: Callable[[Office], None], lost: str, choice: str
) -> None:
    publish_and_lose(decide)
    before = settings()
    refused = type_in(f"coordinator restore before {choice}", ends=3)
    assert refused.code == "backup.behind_status"
    assert f"contains {lost} that the database lacks" in refused.text
    assert settings() == before
    assert type_in("coordinator restore after.parcel --json").json["awaited"] == ["alice", "bob", "carol"]
    type_in(f"coordinator restore {choice}")


def test_a_downloaded_status_file_is_compared_when_the_whole_folder_is_lost() -> None:
    publish_and_lose(revoke)
    STATUS.rename("status.json")
    shutil.rmtree(FOLDER)
    assert type_in("coordinator restore before status.json --new-log", ends=3).code == "backup.behind_status"
    assert not FOLDER.exists()
    assert "No published status.json was found" in type_in("coordinator restore before --new-log").text


def test_a_status_file_that_cannot_be_verified_is_refused() -> None:
    publish_and_lose(revoke)
    STATUS.write_bytes(STATUS.read_bytes()[:-9])
    assert type_in(f"coordinator restore before {WITHOUT_ANYONE}", ends=3).code == "backup.unusable"


@pytest.mark.parametrize("words", ["--folder empty", "--new-log --folder empty", "--database new.db"])
def test_a_new_folder_or_database_needs_a_file(words: str) -> None:
    set_up_founded()
    assert type_in(f"coordinator restore {words}", ends=2).code == "usage.arguments"
    assert not Path("empty").exists()
