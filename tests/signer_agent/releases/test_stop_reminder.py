# SPDX-License-Identifier: Apache-2.0
"""Tests when ``list`` and ``show`` warn about a stop that is not confirmed."""

import sqlite3
from contextlib import closing
from datetime import timedelta

import pytest

from quorumseal.frozen import replace
from quorumseal.release_key.policy_receipts import sign_receipt
from signer_agent.replica.own_stops import read_stops, remember_stop
from tests.harness.cli_org import CliOrg
from tests.harness.documents import DAY, MINUTE
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import secret
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow

WARNING = "! After more than"
VETO = "reject widget@1.0 --reason Malware. --yes"


def pass_time(people: CliOrg, time: timedelta) -> None:
    """Make all that carol's computer has seen or signed older, without changing any date in the log."""
    home = people.agent_factory.home("carol")
    with closing(sqlite3.connect(home.replica_file)) as database, database:
        microseconds = time // timedelta(microseconds=1)
        database.execute("UPDATE arrivals SET at_microseconds = at_microseconds - ?", [microseconds])
    for digest, stop in read_stops(home):
        remember_stop(home, digest, replace(stop, at=stop.at - time))


def assert_neutral(people: CliOrg, command: str = "list") -> None:
    text = people.run("carol", command).text
    assert text.count("· Not confirmed yet") == 1
    assert "compromised" not in text


@pytest.mark.parametrize("command", ["list", "show widget@1.0"])
def test_the_line_stays_neutral_while_only_people_are_missing(people: CliOrg, command: str) -> None:
    people.org.submit_request()
    assert "a compromised coordinator could ignore it" in people.run("carol", VETO).text
    pass_time(people, 30 * DAY)

    text = people.run("carol", command).text
    assert "· Not confirmed yet: alice and bob have not received your veto of widget 1.0." in text
    assert "!" not in text
    waited = people.run("carol", "wait --confirmed --timeout 0", exit_code=5)
    assert "a compromised coordinator could ignore it" in waited.text


@pytest.mark.parametrize("command", ["list", "show widget@1.0"])
@pytest.mark.policy(log=witnessed_log("bob ci"))
def test_a_missing_machine_becomes_a_warning_by_the_local_clock_despite_newer_stops(
    people: CliOrg, command: str
) -> None:
    people.org.submit_request()
    people.org.veto("dan")
    assert_neutral(people, command)
    pass_time(people, 58 * MINUTE)
    assert_neutral(people, command)

    people.org.change()
    people.org.veto("carol")
    pass_time(people, 2 * MINUTE)
    text = people.run("carol", command).text
    assert WARNING in text
    assert "dan's veto of widget 1.0 from ci." in text

    people.org.cosign_checkpoint("bob ci")
    assert "onfirm" not in people.run("carol", command).text


def test_a_new_witness_is_not_late_for_the_stops_before_its_time(people: CliOrg) -> None:
    people.org.change()
    people.org.cosign_checkpoint("alice bob carol")
    people.run("carol", "list")
    pass_time(people, 2 * DAY)

    people.org.change(log=witnessed_log("alice bob carol ci"))
    assert_neutral(people)
    pass_time(people, 60 * MINUTE)
    assert WARNING in people.run("carol", "list").text


@pytest.mark.policy(log=witnessed_log("carol"), release_keys=listing())
def test_a_signing_host_is_late_an_hour_after_the_first_policy_that_it_lacks(people: CliOrg) -> None:
    people.org.change()
    receipt = sign_receipt(people.org.state.policy.digest, secret("release"))
    people.link.release_key_status = replace(people.link.release_key_status, receipts=(receipt,))
    people.run("carol", "list")
    pass_time(people, DAY)

    people.org.change()
    assert_neutral(people)
    pass_time(people, 60 * MINUTE)
    people.org.change()
    assert WARNING in people.run("carol", "list").text


@pytest.mark.policy(log=witnessed_log("ci"))
def test_a_withheld_veto_is_a_warning_at_once_and_is_as_old_as_its_signature(people: CliOrg) -> None:
    people.org.submit_request()
    people.link.take = lambda _: None
    people.run("carol", VETO, exit_code=None)
    assert "is NOT in the log" in people.run("carol", "list").text

    pass_time(people, DAY)
    people.link.take = people.link.take_now
    assert WARNING in people.run("carol", "list").text


def test_a_withheld_policy_is_a_warning_once_it_is_fully_signed(people: CliOrg) -> None:
    people.run("alice", "policy edit --renew --yes")
    assert "NOT" not in people.run("alice", "list").text

    people.run("bob", "policy sign", "yes", exit_code=None)
    assert "is fully signed, but is NOT in" in people.run("bob", "list").text

    people.org.adopt(people.link.proposals[-1])
    assert "NOT" not in people.run("bob", "list").text
