# SPDX-License-Identifier: Apache-2.0
"""The record of signatures: when the check starts, what ends a warning, and what damage does."""

import errno
import re
import shutil
from datetime import timedelta
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.replay import index_keys
from quorumseal.rules.proposals import build_signed_policy
from signer_agent.agent import SIGNED_ELSEWHERE
from tests.harness.cli_org import CliOrg

pytestmark = pytest.mark.slow


@pytest.fixture
def record(people: CliOrg) -> Path:
    """Have carol sign once on her computer, and return the directory of her record."""
    people.run("carol", "key block dan --yes")
    assert count_warnings(people) == 0
    return people.agent_factory.home("carol").signatures_directory


def count_warnings(people: CliOrg) -> int:
    return people.run("carol", "list").text.count(SIGNED_ELSEWHERE)


def approve_elsewhere(people: CliOrg, version: str = "1.0") -> None:
    people.org.approve(people.org.submit_request(version=version), "carol")


def test_a_key_is_checked_from_its_first_signature_on_this_computer(people: CliOrg) -> None:
    people.run("carol", "list")
    approve_elsewhere(people, "1.0")
    assert count_warnings(people) == 0

    people.run("carol", "key block dan --yes")
    approve_elsewhere(people, "1.1")

    assert count_warnings(people) == 1


@pytest.mark.usefixtures("record")
def test_dismissing_affects_only_the_named_statement_and_never_one_that_is_unseen(people: CliOrg) -> None:
    approve_elsewhere(people, "1.0")
    approve_elsewhere(people, "1.1")
    first, second = re.findall(r"\(ID (\w+)\)", people.run("carol", "list").text)
    approve_elsewhere(people, "1.2")

    people.run("carol", f"key dismiss {second} unknown --yes", exit_code=2)
    assert people.run("carol", "key dismiss", "", exit_code=None).code == "prompt.declined"
    assert people.run("carol", f"key dismiss {first} --yes --json").json["dismissed"] == [first]
    assert people.run("carol", "key dismiss --yes --json").json["dismissed"] == [second]

    assert count_warnings(people) == 1


@pytest.mark.parametrize("command", ["reject widget@1.0", "revoke widget@0.9"])
@pytest.mark.parametrize("fault", [".", "keys", "known", "elsewhere", "full disk"])
def test_a_stop_goes_out_and_the_agent_reports_a_damaged_or_unwritable_record(
    people: CliOrg, record: Path, monkeypatch: pytest.MonkeyPatch, fault: str, command: str
) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    people.org.release("0.9")
    people.org.submit_request()
    if fault == "full disk":
        monkeypatch.setattr("signer_agent.replica.own_signatures.replace_file", fail)
    else:
        shutil.rmtree(record / fault, ignore_errors=True)
        (record / fault).write_text("This is not a directory.")

    result = people.run("carol", f"{command} --reason Malware. --yes", exit_code=None)

    assert "is damaged or cannot be written" in result.text
    if command.startswith("reject"):
        assert people.org.store.find(index_keys.vetoes("release", "widget", "1.0"))
    else:
        request = people.ceremony_states("0.9")[-1].request
        assert (request.action, request.signer) == ("revoke", "carol")
    diagnosis = people.run("carol", "doctor", exit_code=None)
    assert "is damaged or cannot be written" in " ".join(diagnosis.out.split())


def test_a_lost_record_is_reported_and_does_not_turn_the_check_off(people: CliOrg, record: Path) -> None:
    shutil.rmtree(record)
    approve_elsewhere(people)

    screen = people.run("carol", "list").text

    assert "The record of your signatures was lost" in screen
    assert f"{SIGNED_ELSEWHERE}: approval of widget 1.0" in screen


def test_a_warning_survives_damage_to_its_description(people: CliOrg, record: Path) -> None:
    approve_elsewhere(people)
    assert count_warnings(people) == 1

    (file,) = (record / "elsewhere").iterdir()
    file.write_bytes(b"\xff")

    assert "saved description is damaged" in people.run("carol", "list").text
    people.run("carol", "key dismiss --yes")
    assert count_warnings(people) == 0


@pytest.mark.usefixtures("record")
@pytest.mark.parametrize(("count", "omitted"), [(10, []), (12, ["2"])])
def test_at_most_ten_warnings_are_shown_and_dismissing_lists_them_all(
    people: CliOrg, count: int, omitted: list[str]
) -> None:
    # Each step advances the clock of the log, which must not get ahead of the agent.
    for number in range(count):
        people.org.now -= timedelta(minutes=1)
        request = people.org.submit_request(version=f"1.{number}")
        people.org.now -= timedelta(minutes=1)
        people.org.approve(request, "carol")

    screen = people.run("carol", "list").text

    assert screen.count(SIGNED_ELSEWHERE) == 10
    assert re.findall(r"It also signed (\d+) more", screen) == omitted
    listed = people.run("carol", "key dismiss --yes").text
    assert len(set(re.findall(r"\(ID (\w+)\)", listed))) == count
    assert count_warnings(people) == 0


@pytest.mark.usefixtures("record")
@pytest.mark.parametrize(("is_valid", "warnings"), [(True, 1), (False, 0)])
def test_a_signature_that_the_coordinator_adds_to_a_policy_is_reported_only_if_it_is_valid(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, is_valid: bool, warnings: int
) -> None:
    org = people.org
    proposal = org.propose("alice bob")
    signed = build_signed_policy(proposal, org.state)
    (added,) = org.propose("carol").policy_signatures
    if not is_valid:
        added = replace(added, sig=signed.policy.signatures[0].sig)
    signatures = sorted([*signed.policy.signatures, added], key=lambda signature: signature.keyid)
    padded = replace(signed, policy=replace(signed.policy, signatures=tuple(signatures)))
    monkeypatch.setattr("quorumseal.rules.proposals.build_signed_policy", lambda *_: padded)

    org.adopt(proposal)
    approve_elsewhere(people)  # The warning about this shows that the agent has read past the policy.

    screen = people.run("carol", "list").text
    assert f"{SIGNED_ELSEWHERE}: approval of widget 1.0" in screen
    assert screen.count(f"{SIGNED_ELSEWHERE}: policy 2") == warnings


def test_a_dismissal_that_cannot_be_saved_fails_and_the_warning_stays(people: CliOrg, record: Path) -> None:
    approve_elsewhere(people)
    assert count_warnings(people) == 1
    shutil.rmtree(record / "known")
    (record / "known").touch()

    assert people.run("carol", "key dismiss --yes", exit_code=None).code == "home.cannot_write"
    assert count_warnings(people) == 1


@pytest.mark.usefixtures("record")
def test_the_alarm_advises_a_stop_only_while_a_release_with_the_signature_is_valid(people: CliOrg) -> None:
    org = people.org
    advice = "widget 1.0 is approved with such a signature"
    request = org.approve(org.submit_request(), "carol")
    assert advice not in people.run("carol", "list").text

    org.approve(request, "alice")
    alarm = people.run("carol", "list")
    assert advice in alarm.text
    assert "ask a colleague to revoke the release, or to put it on hold" in alarm.text
    assert alarm.err.endswith("quorumseal hold widget@1.0 --reason TEXT\n")

    org.release(action="revoke", by="alice dan")
    after_revocation = people.run("carol", "list").text
    assert SIGNED_ELSEWHERE in after_revocation
    assert advice not in after_revocation
