# SPDX-License-Identifier: Apache-2.0
"""A temporary file or a damaged record prevents no stop, and a damaged record is never treated as absent."""

from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from quorumseal.replay import index_keys
from signer_agent.replica.own_requests import find_own_request, request_file
from signer_agent.replica.own_stops import (
    OwnStop,
    SavedStatement,
    StopKind,
    read_stops,
    remember_stop,
    stop_file,
)
from tests.harness.agents import code_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT
from tests.harness.unreadable import failing_disk_at
from tests.signer_agent.releases.stop_commands import APPROVE, VETO, WAIT

pytestmark = pytest.mark.slow

type Damage = Callable[[Path], object]

HASH = "0" * 64
DAMAGES: dict[str, Damage] = {
    "empty": lambda file: file.write_bytes(b""),
    "truncated": lambda file: file.write_bytes(b'{"kind":"ve'),
    "binary": lambda file: file.write_bytes(bytes(range(255, 0, -1))),
    "unreadable": lambda file: file.symlink_to(file.name),
    "a directory": Path.mkdir,
}
with_each_damage = pytest.mark.parametrize("damage", DAMAGES.values(), ids=list(DAMAGES))
in_each_directory = pytest.mark.parametrize("directory", ["requests", "stops"])


def damage_record(file: Path, damage: Damage = DAMAGES["empty"]) -> Callable[[], bool]:
    """Put a damaged record at a path, and return a function that says whether it is still untouched."""
    file.parent.mkdir(exist_ok=True)
    file.unlink(missing_ok=True)
    damage(file)
    before = file.lstat()
    return lambda: (file.lstat().st_ino, file.lstat().st_mtime_ns) == (before.st_ino, before.st_mtime_ns)


def path_of(people: CliOrg, who: str, name: str) -> Path:
    return people.agent_factory.home(who).directory / name


def is_vetoed(people: CliOrg) -> bool:
    return bool(people.org.store.find(index_keys.vetoes("release", "widget", "1.0")))


def stop_in_every_way(people: CliOrg) -> None:
    """Have carol sign each kind of stop, and check that each one takes effect."""
    org = people.org
    org.submit_request()
    people.run("carol", VETO)
    assert is_vetoed(people)

    own = org.submit_request("carol", version="2.0")
    people.run("carol", "cancel widget@2.0 --yes")
    assert org.ceremony_state_of(own).ending == "cancelled"

    org.release("3.0")
    for name in ("carol", "alice"):
        people.run(name, "hold widget@3.0 --reason Suspect. --yes")
    assert org.record("3.0").verdict.state == "held"

    people.run("alice", "revoke widget@3.0 --reason Malware. --yes")
    people.run("carol", "revoke widget@3.0 --reason Malware. --yes")
    assert org.record("3.0").verdict.state == "revoked"

    people.run("carol", "key block carol --reason Stolen. --yes")
    assert org.state.blocked


@in_each_directory
@with_each_damage
def test_a_damaged_record_prevents_no_stop(people: CliOrg, directory: str, damage: Damage) -> None:
    is_untouched = damage_record(path_of(people, "carol", f"{directory}/{HASH}"), damage)

    stop_in_every_way(people)

    assert is_untouched()


@in_each_directory
@with_each_damage
def test_doctor_and_wait_fail_and_name_a_damaged_record(
    people: CliOrg, directory: str, damage: Damage
) -> None:
    people.org.submit_request()
    damage_record(path_of(people, "carol", f"{directory}/{HASH}"), damage)

    vetoed = people.run("carol", VETO)
    waited = people.run("carol", WAIT, exit_code=None)
    examined = people.run("carol", "doctor --json", exit_code=None)

    assert f"{directory}/{HASH}" in "".join(vetoed.text.split())
    assert waited.code in ("home.damaged", "usage.file")
    assert f"{directory}/{HASH}" in "".join(waited.text.split())
    assert examined.exit != 0
    assert f"{directory}/{HASH}" in examined.out


@in_each_directory
def test_a_temporary_file_is_not_taken_for_a_record(people: CliOrg, directory: str) -> None:
    damage_record(path_of(people, "carol", f"{directory}/{HASH}.0123456789abcdef.draft"))

    assert HASH not in people.run("carol", "doctor --json", exit_code=None).out
    people.run("carol", WAIT)
    stop_in_every_way(people)


@with_each_damage
def test_a_revocation_is_approved_although_its_own_record_is_damaged(people: CliOrg, damage: Damage) -> None:
    people.org.release()
    digest = people.run("alice", "revoke widget@1.0 --reason Malware. --yes --json").json["request"]
    is_untouched = damage_record(stop_file(people.agent_factory.home("carol"), digest), damage)

    people.run("carol", "revoke widget@1.0 --reason Malware. --yes")

    assert people.org.record().verdict.state == "revoked"
    assert is_untouched()
    assert people.run("carol", WAIT, exit_code=None).code in ("home.damaged", "usage.file")


def test_a_revocation_is_approved_although_the_disk_fails_at_its_own_record(people: CliOrg) -> None:
    people.org.release()
    digest = people.run("alice", "revoke widget@1.0 --reason Malware. --yes --json").json["request"]
    file = stop_file(people.agent_factory.home("carol"), digest)
    damage_record(file)

    with failing_disk_at(file):
        people.run("carol", "revoke widget@1.0 --reason Malware. --yes")

    assert people.org.record().verdict.state == "revoked"


@with_each_damage
def test_the_record_of_a_policy_does_not_replace_a_damaged_one(people: CliOrg, damage: Damage) -> None:
    home = people.agent_factory.home("alice")
    is_untouched = damage_record(stop_file(home, HASH), damage)

    remember_stop(home, f"sha256:{HASH}", OwnStop(kind=StopKind.POLICY))

    assert is_untouched()


@with_each_damage
def test_a_hold_is_sent_again_although_its_own_records_are_damaged(people: CliOrg, damage: Damage) -> None:
    people.org.release()
    home = people.agent_factory.home("carol")
    people.link.take = lambda _: None
    people.run("carol", "hold widget@1.0 --reason Suspect. --yes", exit_code=3)
    ((digest, _),) = read_stops(home)
    is_stop_untouched = damage_record(stop_file(home, digest), damage)
    is_request_untouched = damage_record(request_file(home, digest), damage)
    people.run("carol", "hold widget@1.0 --reason Suspect. --yes", exit_code=3)
    people.link.take = people.link.take_now

    people.run("carol", "hold widget@1.0 --reason Suspect. --yes")

    assert digest in people.org.state.open_ceremonies
    assert is_stop_untouched()
    assert is_request_untouched()


def test_a_damaged_record_does_not_hide_another_request_that_the_coordinator_withholds(
    people: CliOrg,
) -> None:
    people.link.take = lambda _: None
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    damage_record(path_of(people, "rita", f"requests/{HASH}"))

    canceled = people.run("rita", "cancel widget@1.0 --yes", exit_code=3)

    assert "Your cancellation of widget 1.0 is saved" in canceled.text


def test_a_damaged_record_does_not_keep_another_veto_out_of_a_new_replica(people: CliOrg) -> None:
    people.org.submit_request()
    home = people.agent_factory.home("carol")
    people.link.take = lambda _: None
    people.run("carol", VETO, exit_code=3)
    people.link.take = people.link.take_now
    damage_record(stop_file(home, HASH))
    for file in home.directory.glob("replica.sqlite*"):
        file.unlink()

    people.run("carol", "list")

    assert is_vetoed(people)


def test_a_damaged_record_of_a_lost_rejection_prevents_no_other_stop(people: CliOrg) -> None:
    request = people.org.submit_request()
    home = people.agent_factory.home("bob")
    people.link.take = lambda _: None
    people.run("bob", "reject widget@1.0 --reason Malware. --yes", exit_code=3)
    people.link.take = people.link.take_now
    people.org.approve(request, "alice carol")
    for digest, _ in read_stops(home):
        damage_record(stop_file(home, digest))

    revoked = people.run("bob", "revoke widget@1.0 --reason Malware. --yes")

    assert "Your rejection of widget 1.0 never reached the log" in revoked.text
    assert "You requested" in revoked.text


@with_each_damage
def test_no_release_is_approved_while_the_record_of_a_stop_is_damaged(people: CliOrg, damage: Damage) -> None:
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    damage_record(path_of(people, "carol", f"stops/{HASH}"), damage)
    submitted = people.link.calls.count("submit")

    refused = people.run("carol", APPROVE, exit_code=None)

    assert refused.code in ("home.damaged", "usage.file")
    assert people.link.calls.count("submit") == submitted


def test_a_well_formed_record_of_another_request_is_damaged(people: CliOrg) -> None:
    people.link.take = lambda _: None
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=3)
    home = people.agent_factory.home("rita")
    (file,) = home.requests_directory.iterdir()
    file.write_bytes(file.read_bytes().replace(b'"1.0"', b'"1.1"'))

    assert code_of(lambda: find_own_request(home, f"sha256:{file.name}")) == "home.damaged"


def test_a_record_with_a_damaged_statement_is_not_copied_into_a_new_replica(people: CliOrg) -> None:
    people.org.submit_request()
    home = people.agent_factory.home("carol")
    stop = OwnStop(kind=StopKind.VETO, saved=SavedStatement(envelope=b"junk", attachments=()))
    damage_record(stop_file(home, HASH), lambda file: file.write_bytes(msgspec.json.encode(stop)))

    people.run("carol", VETO)

    assert is_vetoed(people)
    assert people.run("carol", WAIT, exit_code=3).code == "home.damaged"
