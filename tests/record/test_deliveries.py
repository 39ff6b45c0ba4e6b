# SPDX-License-Identifier: Apache-2.0
"""Tests the deliveries, timeline events, and next steps in a release record."""

import pytest

from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.rules.delivery import DeliveryState
from quorumseal.statements.notes import DeliveryOutcome, Receipt
from tests.harness.documents import DAY, HOUR
from tests.harness.findings import org_with_findings
from tests.rules.delivery_helpers import publish, report, status, with_targets


def test_a_record_lists_deliveries_to_registries_only_after_the_release_is_approved() -> None:
    org = org_with_findings(**with_targets(location="pypi:widget"))
    request = org.submit_request()
    assert org.record().deliveries == ()
    org.approve(request)
    org.cosign_checkpoint()
    report(org, request, "started delivered")
    assert [
        (delivery.target, delivery.location, delivery.publisher, delivery.state)
        for delivery in org.record().deliveries
    ] == [
        ("index", "pypi:widget", "pub", "delivered"),
        ("site", None, "deployer", "pending"),
    ]
    assert [delivery.target for delivery in org.record().deliveries_in(DeliveryState.PENDING)] == ["site"]
    assert org.record().next_steps == ()


def test_the_people_in_the_quorum_are_asked_to_publish_until_one_of_them_does() -> None:
    org = org_with_findings(**with_targets(manual=True))
    request = org.release()
    assert org.record().next_steps == (
        NextStep(
            signers=("alice", "bob", "carol", "dan"), action=PendingAction.PUBLISH, request=request.digest
        ),
    )
    publish(org, request)
    assert org.record().next_steps == ()


def test_the_timeline_has_publish_commands_and_results_but_not_the_start_of_each_attempt() -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    before = len(org.record().timeline)
    report(org, request, "started failed started refused")
    publish(org, request)
    report(org, request, "started delivered not-withdrawn withdrawn")
    assert [f"{event.signer} {event.description}" for event in org.record().timeline[before:]] == [
        "pub reported a failed delivery to index",
        "pub refused a delivery to index",
        "bob asked the publisher to deliver the release",
        "pub reported a delivery to index",
        "pub did not withdraw the release from index",
        "pub reported a withdrawal from index",
    ]


@pytest.mark.parametrize(
    ("outcome", "hours", "expected"),
    [("staged", 0, ["finish-delivery"]), ("submitted", 1, []), ("submitted", 2, ["finish-delivery"])],
)
def test_a_staged_or_late_upload_is_a_duty_until_a_hold(
    outcome: str, hours: int, expected: list[str]
) -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    report(org, request, "started delivered", "deployer", "site")
    report(org, request, f"started {outcome}")
    org.wait(hours * HOUR)
    assert [step.action for step in org.record().next_steps] == expected
    org.release(action="hold")
    assert org.record().next_steps == ()


@pytest.mark.parametrize("is_noticed", [True, False])
def test_a_withdrawal_by_hand_is_a_duty_until_it_is_noticed_or_a_week_has_passed(is_noticed: bool) -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    report(org, request, "started delivered")
    org.wait(40 * DAY)
    org.release(action="revoke")
    assert find_unfinished_versions(org.state, org.store, at=org.now) == []

    report(org, request, "not-withdrawn")
    assert find_unfinished_versions(org.state, org.store, at=org.now) == [("widget", "1.0")]
    assert [(step.action, step.targets) for step in org.record().next_steps] == [("withdraw", ("index",))]

    if is_noticed:
        report(org, request, "withdrawn")
    else:
        org.wait(7 * DAY)
    assert org.record().next_steps == ()


def test_nobody_is_asked_to_withdraw_a_release_from_a_target_that_the_policy_has_dropped() -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    report(org, request, "started delivered")
    org.release(action="revoke")
    report(org, request, "not-withdrawn")

    org.change(notes=None)

    record = org.record()
    assert [delivery.state for delivery in record.deliveries] == [DeliveryState.NOT_WITHDRAWN]
    assert record.next_steps == ()


def test_nobody_is_told_to_retry_a_failure_that_a_retry_cannot_fix() -> None:
    org = org_with_findings(**with_targets())
    request = org.release()
    report(org, request, "started")
    org.declare(
        Receipt, "pub", request=request.digest, target="index", outcome=DeliveryOutcome.FAILED, final=True
    )

    assert status(org, request) == "needs-publish final-failure"
    (step,) = org.record().next_steps
    assert (step.action, step.targets) == (PendingAction.FINISH_DELIVERY, ("index",))


def test_a_refused_delivery_stays_a_duty_after_a_later_version_until_it_is_revoked() -> None:
    org = org_with_findings(**with_targets())
    report(org, org.release("1.0"), "started refused")
    report(org, org.release("1.1"), "started delivered")
    (step,) = org.record("1.0").next_steps
    assert (step.action, step.targets) == (PendingAction.FINISH_DELIVERY, ("index",))

    org.release("1.0", "revoke")
    assert org.record("1.0").next_steps == ()
