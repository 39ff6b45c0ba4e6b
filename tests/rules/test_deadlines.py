# SPDX-License-Identifier: Apache-2.0
"""Tests what happens when a request reaches its deadline or its expiry."""

from datetime import timedelta

import pytest

from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rules.deadlines import plan_times
from quorumseal.rules.state_machine import next_timer_at
from quorumseal.rules.termination import find_end_reason
from quorumseal.statements.notes import Unreadable
from quorumseal.statements.policy_settings import PolicySettings
from tests.harness.documents import DAY, HOUR, MINUTE, START, approval, names, rule
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES, ROLES, InMemoryOrg
from tests.kernel.results import OK, TICK
from tests.rules.delivery_helpers import INDEX
from tests.rules.staff_changes import change_rule
from tests.rules.submission_helpers import approves, rejects


def test_a_request_timeout_occurs_at_its_deadline_or_when_the_policy_expires() -> None:
    for org, end in (
        (InMemoryOrg(), START + MINUTE + 3 * DAY),
        (InMemoryOrg(expires=START + HOUR), START + HOUR),
    ):
        asked = org.submit_request()
        org.wait(end - org.now - TICK)
        assert org.ceremony_state_of(asked).ending is None
        assert next_timer_at(org.state) == end
        org.wait(TICK)
        assert org.ceremony_state_of(asked).ending == EndReason.EXPIRED
        assert org.ceremony_state_of(asked).ended_at == end


def test_an_approval_logged_after_the_timeout_does_not_approve_the_request() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "alice")
    org.now += 3 * DAY
    org.force("statement", approval("carol", asked, org.now, ROLES).to_json(), asked)
    assert (
        find_end_reason(org.ceremony_state_of(asked), org.state, org.store, at=org.now) is EndReason.EXPIRED
    )


def test_an_approval_after_the_timeout_is_refused_even_before_the_abort_is_logged() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    org.now += 3 * DAY - TICK
    assert approves(org, asked, "alice") == OK
    org.now += TICK
    assert approves(org, asked, "carol") == "ceremony.expired"
    org.now = asked.expires
    assert rejects(org, asked, "carol") == "ceremony.expired"


def test_an_approval_after_the_logged_timeout_is_refused_as_expired() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    org.wait(4 * DAY)
    assert org.ceremony_state_of(asked).ending is EndReason.EXPIRED
    assert approves(org, asked, "alice") == "ceremony.expired"


@pytest.mark.parametrize(
    ("span", "action", "deadline", "expires"),
    [
        (None, "release", 5 * DAY, 26 * DAY),
        (HOUR, "release", HOUR, 21 * DAY + HOUR),
        (10 * DAY, "release", 10 * DAY, 40 * DAY),
        (60 * DAY, "release", 60 * DAY, 90 * DAY),
        (None, "hold", 3 * DAY, 3 * DAY),
    ],
)
def test_the_request_expiry_leaves_time_after_the_timeout_for_extensions_and_a_witness(
    span: timedelta | None, action: str, deadline: timedelta, expires: timedelta
) -> None:
    planned = plan_times(span, "widget", rule(action, QUORUM, REQUESTER_ROLES), PolicySettings(), at=START)
    assert planned == (START + deadline, START + expires)


@pytest.mark.parametrize(("span", "deadline"), [(None, 3 * DAY), (HOUR, HOUR)])
def test_under_unreadable_settings_a_hold_expires_when_its_rule_says(
    span: timedelta | None, deadline: timedelta
) -> None:
    settings = Unreadable(code="policy.unreadable", detail="")
    planned = plan_times(span, "widget", rule("hold", QUORUM, REQUESTER_ROLES), settings, at=START)
    assert planned == (START + deadline, START + 3 * DAY)


@pytest.mark.parametrize(("product", "days"), [("widget", 30), ("gadget", 40)])
def test_the_default_deadline_is_shortened_only_for_a_product_with_a_publisher(
    product: str, days: int
) -> None:
    settings = PolicySettings(deadline=40 * DAY, targets=(INDEX,))
    deadline, _ = plan_times(None, product, None, settings, at=START)
    assert deadline == START + days * DAY


def test_if_an_approver_withdraws_the_veto_window_starts_at_the_approval_that_replaces_theirs() -> None:
    org = InMemoryOrg()
    change_rule(org, "break-glass", veto=names("security"))
    emergency = org.approve(org.submit_request(action="break-glass"), "alice carol")
    org.wait(5 * MINUTE)
    org.approve(emergency, "bob")

    org.reject(emergency, "alice")

    assert next_timer_at(org.state) == org.now + org.settings.veto_window
