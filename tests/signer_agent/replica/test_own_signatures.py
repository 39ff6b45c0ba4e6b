# SPDX-License-Identifier: Apache-2.0
"""The record of signatures: when the check starts, what ends a warning, and what damage does."""

import errno
import re
import shutil
from pathlib import Path

import pytest

from quorumseal.replay import index_keys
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
