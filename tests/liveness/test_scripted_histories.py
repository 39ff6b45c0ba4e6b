# SPDX-License-Identifier: Apache-2.0
"""Replays histories in which real people followed their advice, but were not told what they had to know."""

from collections.abc import Iterator

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.messages.work_forecast import effect_text, is_routine
from quorumseal.policy.work_forecast import forecast_work
from quorumseal.rules.release_validity import Validity
from tests.coordinator.notifications.harness import Notifier
from tests.harness.clean_audit import check_audit_is_clean
from tests.harness.documents import MINUTE
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.liveness_org import Organization, files_of
from tests.harness.publishers import DOWNLOADS
from tests.liveness.laptops import Laptops, open_laptops
from tests.policy.harness import context_of
from tests.rules.staff_changes import remove_member

pytestmark = pytest.mark.slow

FETCH = "quorumseal fetch widget@1.0"


@pytest.fixture
def org() -> Iterator[Organization]:
    org = Organization(has_holders=False)
    yield org
    check_audit_is_clean(org.export(), at=org.now)


@pytest.fixture
def laptops(org: Organization) -> Iterator[Laptops]:
    with open_laptops(org) as opened:
        yield opened


def request(org: Organization, action: str) -> Request:
    notes = org.request_notes("Logins fail.")
    return org.submit_request("frank", action, "1.0", artifacts=files_of("1.0", "first"), notes=notes)


def complete(org: Organization, action: str) -> None:
    org.approve(request(org, action), "dan erin")
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint()


def deliver_emergency(org: Organization) -> None:
    complete(org, "break-glass")
    assert org.deliver_releases() == ["1.0"]


def test_an_administrator_is_warned_before_a_delivered_emergency_stops_verifying(org: Organization) -> None:
    deliver_emergency(org)
    org.labels["dan"] = "dan/2"
    proposal = org.propose("", **org.policy_fields())

    effects = forecast_work(proposal, context_of(org), unsigned=(), at=org.now)

    warnings = [effect_text(effect) for effect in effects if not is_routine(effect)]
    assert "widget 1.0 stops verifying" in " ".join(warnings)


def test_an_emergency_that_lost_an_approvers_key_is_not_called_expired(
    org: Organization, laptops: Laptops
) -> None:
    deliver_emergency(org)
    org.labels["dan"] = "dan/2"
    org.adopt_changes()
    assert org.validity("1.0") is Validity.LAPSED

    screen = laptops.run("frank", "quorumseal list").text

    assert "expired" not in screen
    assert "does not count under the current policy" in screen


def test_whoever_replaces_a_temporary_bundle_is_told_where(org: Organization, laptops: Laptops) -> None:
    deliver_emergency(org)
    complete(org, "release")
    org.sign_releases()

    listing = laptops.run("frank", "quorumseal list").text
    fetched = laptops.run("frank", FETCH).text

    assert f"delivered to {DOWNLOADS.name} as an emergency" in listing
    assert "✓ widget@1.0" not in listing
    assert f"is at {DOWNLOADS.name}, replace it with widget@1.0.quorumseal.json" in fetched
    assert "The publisher will not" in fetched


@pytest.mark.parametrize("name", ["frank", "dan"])
def test_fetch_does_not_recommend_itself(org: Organization, laptops: Laptops, name: str) -> None:
    deliver_emergency(org)
    complete(org, "release")

    fetched = laptops.run(name, FETCH).text

    assert "which is permanent" in fetched
    assert FETCH not in fetched


def test_the_duty_to_replace_a_bundle_lasts_until_the_signature_files_are_fetched(
    org: Organization, laptops: Laptops
) -> None:
    deliver_emergency(org)
    complete(org, "release")

    laptops.run("frank", FETCH)
    assert FETCH in laptops.run("frank", "quorumseal list").text

    org.sign_releases()
    laptops.run("frank", FETCH)
    assert FETCH not in laptops.run("frank", "quorumseal list").text


@pytest.mark.parametrize("action", ["hold", "revoke", "break-glass"])
def test_those_who_repeat_or_support_interrupted_work_see_its_original_reason(
    org: Organization, laptops: Laptops, action: str
) -> None:
    if action != "break-glass":
        complete(org, "release")
    request(org, action)
    org.adopt_changes()
    files = "FILE" if action == "break-glass" else ""
    command = laptops.fill_in(f"quorumseal {action} widget@1.0 {files} --reason TEXT", "1.0")

    for name in "dan", "erin":
        screen = laptops.run(name, command).text

        assert "unfinished request by frank │ Logins fail." in screen


def test_everyone_hears_that_a_departure_has_ended_a_revocation() -> None:
    org = InMemoryOrg()
    notifier = Notifier(org)
    org.release()
    org.submit_request("dan", "revoke")
    org.change()
    notifier.dispatch(MINUTE)

    remove_member(org, "dan")
    notifier.dispatch(MINUTE)

    assert notifier.message("bob", "stop-ended").command == "quorumseal show widget@1.0"


def test_people_are_told_to_inform_their_users_when_a_departure_ends_an_emergency_release() -> None:
    org = InMemoryOrg()
    notifier = Notifier(org)
    org.release(action="break-glass", by="alice dan")
    notifier.dispatch(MINUTE)

    remove_member(org, "dan")
    notifier.dispatch(MINUTE)

    assert "status.json" in notifier.message("bob", "lapsed").notification.paragraphs[0]
