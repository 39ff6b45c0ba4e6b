# SPDX-License-Identifier: Apache-2.0
"""Tests what ``show`` and ``doctor`` repeat of the coordinator's report about key share holders."""

from typing import NoReturn

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.messages.holders import describe_waits
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.rpc.transport import ReleaseKeyStatus
from signer_agent.releases.awaited_holders import fetch_waits
from tests.harness.cli_org import CliOrg
from tests.harness.key_shares import with_threshold_keys

WITH_KEY: pytest.MarkDecorator = pytest.mark.policy(**with_threshold_keys(widget="bob dan"))


def report(people: CliOrg, waiting: dict[str, str]) -> None:
    """Have the coordinator report, for each subject, that the named holders are not running."""
    holders = {
        subject: [AwaitedHolder(name=name, reason=HolderReason.NOT_RUNNING) for name in names.split()]
        for subject, names in waiting.items()
    }
    people.link.release_key_status = replace(people.link.release_key_status, waiting=holders)


@WITH_KEY
def test_show_names_the_awaited_holder_as_the_coordinators_report(people: CliOrg) -> None:
    people.org.release()
    assert "holder" not in people.run("alice", "show widget@1.0").text
    report(people, {"widget@1.0": "dan"})
    shown = people.run("alice", "show widget@1.0").text
    assert (
        "The coordinator reports that the signing of widget 1.0 is waiting for the key share holder "
        "dan (not running)."
    ) in shown
    assert shown.endswith("On dan, run: quorumseal agent run")
    answer = people.run("alice", "show widget@1.0 --json").json
    assert answer["awaited_holders"] == [{"name": "dan", "reason": "not-running"}]


@WITH_KEY
@pytest.mark.parametrize(
    "waiting", [{"widget@1.0": "call-555-0100"}, {"widget@1.0": "dan dan"}, {"widget@2.0": "dan"}]
)
def test_show_ignores_a_report_about_unknown_holders_or_another_release(
    people: CliOrg, waiting: dict[str, str]
) -> None:
    people.org.release()
    report(people, waiting)
    assert people.run("alice", "show widget@1.0 --json").json["awaited_holders"] == []


@WITH_KEY
def test_signatures_that_wait_for_the_same_cause_share_one_message(people: CliOrg) -> None:
    same_cause = dict.fromkeys(["widget", "widget@1.0", "widget@3.0", "gadget@1.0"], "dan")
    report(people, same_cause | {"widget@2.0": "bob dan"})
    waits = fetch_waits(people.agent_factory.synced("alice"))
    assert [wait.reason.partition(" signing of ")[2] for wait in waits] == [
        "widget 1.0 and widget 3.0 is waiting for the key share holder dan (not running)",
        "widget 2.0 is waiting for the key share holders bob (not running) and dan (not running)",
    ]


@WITH_KEY
def test_show_succeeds_if_the_coordinator_refuses_to_report(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(_release: str) -> NoReturn:
        raise QuorumsealError("service.unknown")

    people.org.release()
    monkeypatch.setattr(people.link, "get_release_key_status", refuse)
    assert people.run("alice", "show widget@1.0 --json").json["awaited_holders"] == []


@pytest.mark.parametrize(
    "case", ["no key", pytest.param("not approved", marks=WITH_KEY), pytest.param("outage", marks=WITH_KEY)]
)
def test_show_asks_nothing_if_no_signature_can_be_waiting_or_the_coordinator_is_down(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, case: str
) -> None:
    def fail(_release: str) -> ReleaseKeyStatus:
        pytest.fail("the agent asked the coordinator")

    (people.org.submit_request if case == "not approved" else people.org.release)()
    people.run("alice", "list")
    people.link.is_down = case == "outage"
    monkeypatch.setattr(people.link, "get_release_key_status", fail)
    assert people.run("alice", "show widget@1.0 --json").json["awaited_holders"] == []


@WITH_KEY
def test_fetch_says_once_that_the_signatures_are_missing(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.releases.bundle_download.MAX_SIGNING_SECONDS", 0)
    people.org.release()
    people.link.change_published = lambda published: replace(published, signing_delay="")
    assert "not available yet" in people.run("alice", "fetch widget@1.0").text

    report(people, {"widget@1.0": "dan"})
    fetched = people.run("alice", "fetch widget@1.0").text
    assert fetched.count("waiting for the key share holder dan") == 1
    assert "not available yet" not in fetched


@pytest.mark.parametrize(
    ("subjects", "openings"),
    [
        ("widget", ["The key for widget is"]),
        ("gadget widget", ["The keys for gadget and widget are"]),
        ("gadget widget widget@1.0", ["The signing of widget 1.0 is", "The key for gadget is"]),
    ],
)
def test_a_waiting_key_is_named_unless_one_of_its_releases_is(subjects: str, openings: list[str]) -> None:
    stopped = [AwaitedHolder(name="dan", reason=HolderReason.NOT_RUNNING)]
    waits = describe_waits(dict.fromkeys(subjects.split(), stopped))
    assert [wait.reason.partition(" waiting for ")[0] for wait in waits] == openings
