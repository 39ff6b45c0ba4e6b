# SPDX-License-Identifier: Apache-2.0
"""Tests the advice for a valid emergency whose files a rebuilder has rejected."""

from quorumseal.messages.duties import list_remarks
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.severity import Severity
from quorumseal.terminal.duty_text import next_commands
from quorumseal.terminal.summary_line import Viewer, ratification_text, verdict_line
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.rebuilders import approve, org_with_rebuilders, reject_emergency


def owed_actions(org: InMemoryOrg) -> list[PendingAction]:
    return [step.action for step in org.record().next_steps if not step.is_optional]


def test_a_hold_is_owed_and_a_ratification_stays_possible() -> None:
    org = org_with_rebuilders(needed=2)
    reject_emergency(org)

    record = org.record()
    assert record.is_disputed
    assert owed_actions(org) == [PendingAction.REPORT, PendingAction.HOLD]
    assert [step.action for step in record.next_steps if step.is_optional] == [PendingAction.RATIFY]


def test_a_hold_is_the_most_urgent_step_while_another_rebuilder_could_ratify() -> None:
    org = org_with_rebuilders()
    reject_emergency(org)

    assert owed_actions(org)[-2:] == [PendingAction.DECIDE, PendingAction.HOLD]


def test_the_screens_end_with_a_hold_and_do_not_ask_for_a_ratification_or_a_download() -> None:
    org = org_with_rebuilders(needed=2)
    reject_emergency(org)
    record = org.record()
    viewer = Viewer(name="alice")

    severity, verdict = verdict_line(record, viewer)
    commands = [command for _, command in next_commands(record, viewer)]

    assert severity is Severity.CRITICAL
    assert verdict.startswith("widget 1.0 was rejected by left after a rebuild, but stays valid until")
    assert ratification_text(record) is None
    assert list_remarks(record) == []
    assert commands[-1] == "quorumseal hold widget@1.0 --reason TEXT"
    assert "quorumseal fetch widget@1.0" not in commands


def test_the_dispute_ends_when_the_rebuilder_approves_the_files() -> None:
    org = org_with_rebuilders(needed=2)
    reject_emergency(org)

    approve(org, org.submit_request(), "left")

    assert not org.record().is_disputed
    assert PendingAction.HOLD not in owed_actions(org)


def test_a_hold_ends_the_duty() -> None:
    org = org_with_rebuilders(needed=2)
    reject_emergency(org)

    org.release(action="hold")

    assert not org.record().is_disputed
    assert PendingAction.HOLD not in owed_actions(org)
