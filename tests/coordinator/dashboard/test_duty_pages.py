# SPDX-License-Identifier: Apache-2.0
"""Tests that the dashboard repeats the duties."""

import pytest

from quorumseal.frozen import replace
from quorumseal.pages.release import ReleaseView
from quorumseal.pages.release_list import waiting_rows
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.record.next_steps import ACTIONS_AT_TARGET, NextStep, PendingAction
from tests.coordinator.dashboard.harness import showing
from tests.harness.documents import DAY, rule
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import POLICY, QUORUM, InMemoryOrg
from tests.harness.suggested_commands import check_suggested_commands


def interrupted_org() -> InMemoryOrg:
    """Return an organization with an interrupted hold on 1.0, and a release 2.0 that nobody can finish."""
    org = org_with_findings()
    org.release()
    org.submit_request("carol", "hold")
    org.submit_request(version="2.0")
    org.change(rules=(rule("release", QUORUM, "security"), *POLICY.rules[1:]))
    org.block("dan", "alice bob")
    return org


@pytest.mark.slow
def test_interrupted_and_impossible_work_is_on_the_front_page_and_explained_on_its_own_page() -> None:
    with showing(interrupted_org()) as pages:
        front = pages.get("/releases").text
        held = pages.get("/releases/widget/1.0").text
        stuck = pages.get("/releases/widget/2.0").text

    assert "Hold interrupted" in front
    assert "to suspend it" in front
    assert "alice, bob, or carol to change the policy" in front
    assert "The hold on widget 1.0 was interrupted by a policy change." in held
    assert "widget 2.0 cannot be finished. Too few eligible approvers" in stuck


def test_an_expired_request_can_be_repeated_but_is_not_waiting() -> None:
    org = org_with_findings()
    org.submit_request()
    org.wait(4 * DAY)

    (advice,) = ReleaseView(org.record(), org.state).advice()

    assert advice.command == "quorumseal request widget@1.0"
    assert waiting_rows(org.record()) == []


@pytest.mark.parametrize("action", PendingAction)
def test_every_pending_action_has_a_row_and_a_valid_command_unless_it_is_at_a_registry(
    action: PendingAction,
) -> None:
    org = org_with_findings()
    holder = AwaitedHolder(name="dan", reason=HolderReason.NOT_RUNNING)
    step = NextStep(("dan",), action, org.submit_request().digest, holders=(holder,))
    record = replace(org.record(), next_steps=(step,))

    (row,) = waiting_rows(record)
    commands = [advice.command for advice in ReleaseView(record, org.state).advice()]

    assert row.task or action is PendingAction.DECIDE
    if action in ACTIONS_AT_TARGET:
        assert commands == []
    else:
        (command,) = commands
        check_suggested_commands(command)


def test_the_approvals_of_an_interrupted_request_are_not_shown_as_progress() -> None:
    org = org_with_findings()
    org.approve(org.submit_request(), "carol")
    org.change()

    with showing(org) as pages:
        front = pages.get("/releases").text

    assert "Approvals must start again" in front
    assert "1 of 1" not in front
