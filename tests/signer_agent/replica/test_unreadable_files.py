# SPDX-License-Identifier: Apache-2.0
"""A stop, a key, or a record of signing that cannot be read is named, and never counts as missing."""

from collections.abc import Callable
from pathlib import Path

import pytest

from quorumseal.errors import UserFacingError
from quorumseal.replay import index_keys
from signer_agent.agent import SIGNED_ELSEWHERE
from signer_agent.home.home import AgentHome
from signer_agent.release_key import create_command
from signer_agent.release_key.signing_host import STATE_FILE_NAME
from signer_agent.release_key.threshold.share_files import ShareFiles
from signer_agent.replica.own_stops import find_own_stop, read_stops
from signer_agent.replica.sync import read_cosigned
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT
from tests.harness.unreadable import failing_disk_at, unreadable_directory

pytestmark = pytest.mark.slow

VETO = "reject widget@1.0 --reason Malware. --yes"


def is_vetoed(people: CliOrg) -> bool:
    return bool(people.org.store.find(index_keys.vetoes("release", "widget", "1.0")))


def test_a_queued_veto_is_sent_although_the_directory_of_stops_is_unreadable(people: CliOrg) -> None:
    people.org.submit_request()
    people.link.take = lambda _: None
    assert people.run("carol", VETO, exit_code=None).code == "log.withheld"
    people.link.take = people.org.submit

    with unreadable_directory(people.agent_factory.home("carol").stops_directory):
        shown = people.run("carol", "list").text

    assert "stops cannot be read" in shown
    assert is_vetoed(people)


def test_nothing_is_approved_while_the_directory_of_stops_is_unreadable(people: CliOrg) -> None:
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    people.run("carol", "list")
    size = people.org.state.size

    with unreadable_directory(people.agent_factory.home("carol").stops_directory):
        refused = people.run("carol", "approve widget@1.0 --yes", exit_code=None)

    assert refused.code == "usage.file"
    assert people.org.state.size == size


def test_an_unreadable_directory_of_requests_causes_a_warning_and_prevents_no_veto(people: CliOrg) -> None:
    people.org.submit_request()

    with unreadable_directory(people.agent_factory.home("carol").requests_directory):
        shown = people.run("carol", VETO).text

    assert "requests cannot be read" in shown
    assert is_vetoed(people)


def test_an_unreadable_record_of_signatures_raises_no_false_alarm_about_a_theft(
    people: CliOrg,
) -> None:
    people.run("carol", "key block dan --yes")

    with unreadable_directory(people.agent_factory.home("carol").signatures_directory / "known"):
        during = people.run("carol", "list").text
    after = people.run("carol", "list").text

    assert "The record of your signatures" in during
    assert SIGNED_ELSEWHERE not in during + after


@pytest.mark.parametrize(
    "read",
    [
        AgentHome.read_settings,
        AgentHome.read_trust,
        AgentHome.read_closed_logs,
        read_cosigned,
        lambda home: home.has_ever_trusted,
        lambda home: list(read_stops(home)),
        lambda home: find_own_stop(home, "sha256:" + 64 * "0"),
        lambda home: ShareFiles(home).has_shares,
        lambda home: ShareFiles(home).find_newest("widget"),
        lambda home: ShareFiles(home).find_acceptance("widget"),
    ],
)
def test_an_unreadable_home_is_not_taken_for_an_empty_one(
    tmp_path: Path, read: Callable[[AgentHome], object]
) -> None:
    home = AgentHome.find(str(tmp_path / "home"))

    with (
        unreadable_directory(home.directory),
        pytest.raises(UserFacingError, match="cannot be read") as raised,
    ):
        read(home)

    assert not raised.value.command


def test_a_signing_host_whose_state_cannot_be_examined_is_not_reset(people: CliOrg) -> None:
    state = Path("host", STATE_FILE_NAME)
    state.parent.mkdir()
    state.write_bytes(b"what the host has seen")
    trust = people.agent_factory.home("carol").trust_file

    with failing_disk_at(state), pytest.raises(UserFacingError, match="cannot be read: Input/output error"):
        create_command._prepare(state.parent, str(trust))

    assert state.read_bytes() == b"what the host has seen"
