# SPDX-License-Identifier: Apache-2.0
"""Tests that the advice after an outage during ``request`` or ``break-glass`` finishes the work."""

import pytest

from quorumseal.errors import QuorumsealError
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD
from tests.harness.process_org import CommandResult

pytestmark = pytest.mark.slow

REQUEST = f"request widget@1.0 {ARTIFACT}"
EMERGENCY = f"break-glass widget@1.0 {ARTIFACT} --reason Down."


def interrupt(people: CliOrg, line: str, method: str = "submit") -> CommandResult:
    def fail(*_: object) -> None:
        raise QuorumsealError("coordinator.unreachable", address="acme.example:7443", cause="closed")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(people.link, method, fail)
        failed = people.run("rita", f"{line} --yes", exit_code=None)
    assert failed.code == "coordinator.unreachable"
    return failed


def unfinished_uploads(people: CliOrg) -> list[str]:
    return list(people.run("rita", "list --json").json["to_upload"])


@pytest.mark.parametrize("method", ["submit", "put_artifact"])
@pytest.mark.parametrize(("line", "requests"), [(REQUEST, 1), (EMERGENCY, 2)])
def test_the_error_and_list_advise_the_same_command_which_finishes_the_request(
    people: CliOrg, line: str, requests: int, method: str
) -> None:
    failed = interrupt(people, line, method)
    assert "quorumseal list" not in failed.text
    assert "To finish the request, run the same command again." in failed.text

    listing = people.run("rita", "list")
    assert listing.text.endswith("To finish your request for widget 1.0, run the command that made it again.")
    assert ARTIFACT not in listing.text

    people.run("rita", f"{line} --yes")
    assert list(people.link.artifacts.values()) == [GOOD]
    assert len(people.ceremony_states()) == requests
    assert unfinished_uploads(people) == []


@pytest.mark.parametrize("line", [REQUEST, EMERGENCY])
def test_an_outage_at_the_prompt_suggests_the_same_command(people: CliOrg, line: str) -> None:
    def stop() -> str:
        people.link.is_down = True
        return "yes"

    assert "run the same command again." in people.run("rita", line, stop, exit_code=None).text


def test_the_duty_outlasts_a_policy_change_and_a_request_without_files(people: CliOrg) -> None:
    interrupt(people, REQUEST, "put_artifact")
    people.org.change()
    people.run("rita", "request widget@1.0 --yes")
    assert unfinished_uploads(people) == ["widget@1.0"]


@pytest.mark.parametrize("line", [REQUEST, EMERGENCY])
def test_nobody_is_told_to_finish_a_canceled_request(people: CliOrg, line: str) -> None:
    interrupt(people, line, "put_artifact")
    people.org.cancel(people.ceremony_states()[-1].request, "rita")
    assert unfinished_uploads(people) == []


def test_nobody_is_told_to_upload_embargoed_files(people: CliOrg) -> None:
    interrupt(people, f"{REQUEST} --no-upload")
    assert unfinished_uploads(people) == []


def test_an_approver_is_told_to_ask_for_the_upload(people: CliOrg) -> None:
    interrupt(people, REQUEST, "put_artifact")
    (people.directory / ARTIFACT).unlink()
    text = people.refused("alice", "approve widget@1.0 --yes").text
    assert "Ask the requester to upload them" in text
    assert "--accept-warnings" not in text


@pytest.mark.parametrize("line", [REQUEST, EMERGENCY])
def test_nobody_is_told_to_finish_a_request_that_was_interrupted_and_then_vetoed(
    people: CliOrg, line: str
) -> None:
    interrupt(people, line, "put_artifact")
    people.org.change()
    people.org.veto()
    assert unfinished_uploads(people) == []
