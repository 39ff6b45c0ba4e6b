# SPDX-License-Identifier: Apache-2.0
"""A requester must accept the warnings about a broken build once, and every approver sees them too."""

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.documents import rule
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES

pytestmark = [pytest.mark.slow, pytest.mark.inspected]

ACCEPT = "--accept-warnings other-version"
WARNING = "These files are named for a version other than 1.1 │ widget-1.0.txt"
REQUESTER_COUNTS = (
    rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),
    *POLICY.rules[1:],
)


@pytest.fixture(autouse=True)
def _two_versions(people: CliOrg) -> None:
    people.build(b"old", "dist/widget-1.0.txt")
    people.build(b"new", "dist/widget-1.1.txt")


@pytest.mark.parametrize("command", ["request", "break-glass"])
def test_yes_signs_and_uploads_nothing_until_the_warning_is_accepted(people: CliOrg, command: str) -> None:
    refused = people.refused("rita", f"{command} widget@1.1 dist --reason Fix. --no-approve --yes")

    assert WARNING in refused.text
    assert refused.text.endswith(ACCEPT)
    assert not people.link.artifacts

    assert "You requested" in people.paste("rita", refused).text


def test_a_corrected_build_needs_no_acceptance(people: CliOrg) -> None:
    assert "You requested" in people.run("rita", "request widget@1.1 dist/widget-1.1.txt --yes").text


def test_a_requester_at_a_terminal_sees_the_warning_before_the_prompt(people: CliOrg) -> None:
    before_prompt = people.refused("rita", "request widget@1.1 dist", "").text.partition('Type "yes"')[0]
    assert WARNING in before_prompt
    assert "This build may be broken" in before_prompt

    assert "You requested" in people.run("rita", "request widget@1.1 dist", "yes").text


def test_an_approver_is_told_to_discuss_the_warning_and_must_accept_it(people: CliOrg) -> None:
    people.run("rita", f"request widget@1.1 dist --yes {ACCEPT}")

    refused = people.refused("alice", "approve widget@1.1 --yes")

    assert "Discuss it with the requester" in refused.text
    assert WARNING in refused.text
    people.paste("alice", refused)


def test_files_that_are_already_requested_are_not_questioned_again(people: CliOrg) -> None:
    people.run("rita", f"request widget@1.1 dist --yes {ACCEPT}")

    assert "The upload is complete" in people.run("rita", "request widget@1.1 dist --yes").text
    assert "already requested" in people.run("bob", "request widget@1.1 dist --yes").text
    assert "You requested" in people.run("rita", "break-glass widget@1.1 dist --reason Fix. --yes").text


@pytest.mark.policy(rules=REQUESTER_COUNTS)
@pytest.mark.parametrize("options", ["", "--no-approve"])
def test_an_interrupted_request_is_repeated_without_a_new_acceptance(people: CliOrg, options: str) -> None:
    line = f"request widget@1.1 dist --yes {options}"
    people.paste("alice", people.refused("alice", line))
    people.org.change()

    assert "You requested" in people.run("alice", line).text


def test_the_files_of_a_canceled_request_are_questioned_again(people: CliOrg) -> None:
    people.run("rita", f"request widget@1.1 dist --yes {ACCEPT}")
    people.run("rita", "cancel widget@1.1 --yes")

    assert people.refused("rita", "request widget@1.1 dist --yes").code == "review.warnings"
