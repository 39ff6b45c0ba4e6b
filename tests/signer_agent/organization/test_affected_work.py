# SPDX-License-Identifier: Apache-2.0
"""Tests what the screens of a policy change say about unfinished work."""

import re
from unittest.mock import Mock

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from tests.harness.cli_org import CliOrg
from tests.harness.process_org import CommandResult
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow


def renew(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> CommandResult:
    people.run("alice", "policy edit --renew --yes")
    monkeypatch.setattr(people.link, "put_proposal", people.org.adopt)
    return people.run("bob", "policy sign", "yes")


def test_a_revocation_is_named_once_before_and_once_after_the_change(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.release()
    people.org.submit_request("rita", "revoke")
    people.org.submit_request("dan", "revoke")

    result = renew(people, monkeypatch)
    before, _, after = result.text.partition("The new policy is now active.")
    assert before.count("widget 1.0") == 1
    assert after.count("widget 1.0") == 1
    assert "alice and carol have not seen the new policy become active." in after

    people.paste("bob", result, "yes")
    assert people.org.state.open_ceremonies


def test_many_interrupted_releases_are_counted(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    for minor in range(7):
        people.org.submit_request(version=f"1.{minor}")

    text = renew(people, monkeypatch).text
    assert "2 more requests will have to be repeated." in text
    assert "ask rita to run: quorumseal request widget@1.0" in text
    assert "2 more tasks are waiting. Ask everyone to run: quorumseal list" in text


@pytest.mark.policy(release_keys=listing())
def test_removing_an_approver_warns_about_the_release_that_is_not_signed_yet(people: CliOrg) -> None:
    people.org.release(by="alice dan")
    people.link.release_key_status = replace(people.link.release_key_status, unsigned=("widget@1.0",))
    assert "the release key needs new approvals" in people.run("alice", "team remove dan --yes").text


def test_a_failed_forecast_does_not_prevent_a_change(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object, **__: object) -> None:
        raise QuorumsealError("format.malformed")

    monkeypatch.setattr("signer_agent.organization.affected_work.forecast_work", fail)
    assert "its effect on them is unknown" in people.run("alice", "policy edit --renew --yes").text
    assert people.link.proposals


@pytest.mark.parametrize(
    "command", ["team add erin security --yes", "team reset dan --yes", "policy edit --renew --yes"]
)
def test_five_open_requests_are_named_once_with_the_most_approvals_first(
    people: CliOrg, command: str
) -> None:
    for minor in range(6):
        people.org.submit_request(version=f"1.{minor}")
    people.org.approve(people.org.submit_request(version="2.0"), "alice")

    text = people.run("alice", command, exit_code=None).text
    before, _, after = text.partition("Sign this change")
    assert re.findall(r"widget (\d\.\d)", before) == ["2.0", "1.0", "1.1", "1.2", "1.3"]
    assert "! This change will interrupt the release request for widget 2.0." in before
    assert "Its approvals (1 of 2) will be lost." in before
    assert "· This change will interrupt the release request for widget 1.0." in before
    assert "2 more requests will have to be repeated." in before
    assert "interrupt" not in after


def test_an_unreadable_request_does_not_prevent_an_invitation(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.submit_request()
    unreadable = Mock(side_effect=QuorumsealError("format.malformed"))
    monkeypatch.setattr("quorumseal.policy.work_forecast.make_record", unreadable)

    text = people.run("alice", "team reset dan --yes", exit_code=5).text
    assert "widget" not in text
    assert text.endswith("When dan has joined, run: quorumseal team reset dan")
