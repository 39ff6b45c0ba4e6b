# SPDX-License-Identifier: Apache-2.0
"""Tests what the screens say while a release should be stopped, or while its stop waits for approvals."""

import pytest

from quorumseal.frozen import replace
from tests.harness.cli_org import CliOrg
from tests.harness.documents import need
from tests.harness.in_memory_org import POLICY

pytestmark = pytest.mark.slow
NEEDS_SECURITY = tuple(
    replace(rule, quorum=(need("security", 2),)) if rule.action == "revoke" else rule for rule in POLICY.rules
)


@pytest.mark.parametrize(("action", "noun"), [("hold", "hold on"), ("revoke", "revocation of")])
@pytest.mark.parametrize("command", ["review widget@1.0", "approve widget@1.0 --yes"])
def test_a_review_says_that_a_stop_of_the_version_is_waiting(
    people: CliOrg, action: str, noun: str, command: str
) -> None:
    org = people.org
    org.release(action="break-glass")
    regular = org.submit_request()
    org.submit_request("dan", action)

    screen = people.run("bob", f"{command} --request {regular.digest[7:19]}").text

    assert f"! The {noun} widget 1.0 is waiting for" in screen


@pytest.mark.policy(rules=NEEDS_SECURITY)
def test_a_revocation_that_cannot_reach_its_quorum_suggests_a_hold(people: CliOrg) -> None:
    people.org.release()
    people.org.block("dan", "alice bob")

    refused = people.refused("alice", "revoke widget@1.0 --reason Backdoor. --yes")

    assert refused.code == "request.unreachable"
    assert "You requested" in people.run("alice", "hold widget@1.0 --reason Backdoor. --yes").text
    assert refused.text.endswith("quorumseal hold widget@1.0 --reason TEXT")
