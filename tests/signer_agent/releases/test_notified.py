# SPDX-License-Identifier: Apache-2.0
"""Tests what a requester and ``doctor`` repeat of the coordinator's report about notifications."""

import pytest

from quorumseal.rpc.recipients import NotificationStatus
from signer_agent.releases.notified import examine_notifications
from tests.harness.cli_org import CliOrg
from tests.harness.documents import names


def test_a_requester_learns_whom_to_tell_and_sees_no_invented_name(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    status = NotificationStatus(reachable=names("carol call-555-0100"))
    monkeypatch.setattr(people.link, "get_notification_status", lambda: status)
    people.org.release()

    text = people.run("rita", "revoke widget@1.0 --reason Malware --yes").text

    assert "The coordinator reports that it is notifying carol." in text
    assert "it cannot notify alice, bob, or dan. Tell them yourself." in text
    assert "555" not in text


@pytest.mark.parametrize(
    ("status", "reports"),
    [
        (NotificationStatus(), ["it cannot notify anyone"]),
        (
            NotificationStatus(is_channel_down=True),
            ["its mail server or another channel is down", "it cannot notify anyone"],
        ),
        (
            NotificationStatus(reachable=names("alice carol rita"), refused=names("bob call-555-0100")),
            ["messages to bob are refused", "it cannot notify dan"],
        ),
        (NotificationStatus(reachable=names("alice bob carol dan rita")), ["it can notify everyone"]),
    ],
)
def test_doctor_names_what_keeps_people_from_being_notified(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, status: NotificationStatus, reports: list[str]
) -> None:
    monkeypatch.setattr(people.link, "get_notification_status", lambda: status)
    agent = people.agent_factory.synced("alice")

    messages = [result.message for result in examine_notifications(agent)]
    assert messages == [f"The coordinator reports that {report}" for report in reports]


def test_team_add_sends_the_address_with_the_invitation(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent = {}
    monkeypatch.setattr(
        people.link, "create_invitation", lambda name, _code, _page, email: sent.update({name: email})
    )

    result = people.run("alice", "team add erin security --email erin@acme.example --yes", exit_code=5)

    assert sent == {"erin": "erin@acme.example"}
    assert "team add erin security --email erin@acme.example" in result.text
