# SPDX-License-Identifier: Apache-2.0
"""Tests that the dispatcher neither loses nor duplicates messages, and sends none about old events."""

from tests.coordinator.notifications.harness import EVERYBODY, NotificationHarness
from tests.harness.documents import DAY, MINUTE


def test_a_newly_enabled_dispatcher_announces_open_requests_but_no_past_events() -> None:
    org = NotificationHarness(is_on=False)
    org.release()
    org.release(action="revoke")
    org.release("2.0")
    org.reject(org.submit_request(version="3.0"), "dan")
    org.change()
    org.submit_request(version="4.0")
    assert org.told(MINUTE) == {"Please review widget 4.0": "alice bob carol dan"}
    org.release("2.0", "revoke")  # it makes the dispatcher look at all releases of the product
    assert org.told() == {"Do not use widget 2.0": EVERYBODY}


def test_a_failed_recipient_blocks_no_others_and_is_notified_once_after_a_restart() -> None:
    org = NotificationHarness()
    org.inbox.full = {"bob"}
    org.submit_request()
    assert org.told() == {"Please review widget 1.0": "alice carol dan"}
    assert org.host.troubles == {"widget@1.0 by inbox": "notifications for widget@1.0 by inbox: it refuses"}
    org.inbox.full = set()
    org.restart()
    assert org.told() == {"Please review widget 1.0": "bob"}
    assert not org.host.troubles


def test_a_channel_that_recovers_from_an_outage_gets_only_the_current_status() -> None:
    org = NotificationHarness()
    org.inbox.is_down = True
    org.release()
    assert org.told(MINUTE) == {}
    org.release(action="revoke")
    assert org.told(DAY) == {}
    org.inbox.is_down = False
    assert org.told(2 * MINUTE) == {"Do not use widget 1.0": EVERYBODY}


def test_an_undeliverable_notification_is_dropped_after_a_week() -> None:
    org = NotificationHarness()
    org.inbox.full = {"rita"}
    org.release()
    org.told(6 * DAY)
    assert org.host.troubles
    org.told(2 * DAY)
    assert not org.host.troubles
    assert b"widget" not in org.host.papers["inbox route"]


def test_a_standby_sends_nothing_until_it_takes_over() -> None:
    org = NotificationHarness()
    org.submit_request()
    org.told()
    org.host.is_serving = False
    org.restart()
    org.submit_request(version="2.0")
    assert org.told() == {}
    org.host.is_serving = True
    assert org.told() == {"Please review widget 2.0": "alice bob carol dan"}


def test_a_break_glass_notification_is_sent_before_the_backlog() -> None:
    org = NotificationHarness()
    for version in ("1.0", "2.0"):
        org.submit_request(version=version)
    org.submit_request("alice", "break-glass", "3.0")
    org.told()
    assert org.inbox.messages[0].release == "widget@3.0"


def test_the_operator_is_warned_of_members_whom_break_glass_notifications_cannot_reach() -> None:
    org = NotificationHarness()
    org.inbox.unknown |= {"dan"}
    org.told(MINUTE)
    assert "dan would not be notified of a break-glass release" in org.host.troubles["members"]


def test_approvers_are_invited_after_the_upload_but_break_glass_does_not_wait() -> None:
    org = NotificationHarness()
    org.host.has_running_upload = True
    org.submit_request()
    assert org.told(MINUTE) == {}
    org.submit_request(action="break-glass", version="2.0")
    assert "Break-glass: review widget 2.0 now" in org.told()
    org.host.has_running_upload = False
    assert org.told(MINUTE / 20) == {"Please review widget 1.0": "alice bob carol dan"}
