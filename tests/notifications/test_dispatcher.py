# SPDX-License-Identifier: Apache-2.0
"""Nothing is lost, nothing is doubled, and the past stays where it is."""

from tests.harness.documents import DAY, MINUTE
from tests.notifications.harness import EVERYBODY, NotificationHarness


def test_newly_switched_on_it_tells_what_is_open_and_nothing_of_the_past() -> None:
    office = NotificationHarness(is_on=False)
    office.release()
    office.release(action="revoke")
    office.release("2.0")
    office.reject(office.ask(version="3.0"), "dan")
    office.change()
    office.ask(version="4.0")
    assert office.told(MINUTE) == {"Decide on widget 4.0": "alice bob carol dan"}
    office.release("2.0", "revoke")  # it makes the courier look at all releases of the product
    assert office.told() == {"Do not use widget 2.0": EVERYBODY}


def test_a_full_mailbox_holds_up_no_other_and_a_restart_loses_and_doubles_nothing() -> None:
    office = NotificationHarness()
    office.inbox.full = {"bob"}
    office.ask()
    assert office.told() == {"Decide on widget 1.0": "alice carol dan"}
    assert office.host.troubles == {
        "widget@1.0 by inbox": "notifications for widget@1.0 by inbox: it refuses"
    }
    office.inbox.full = set()
    office.restart()
    assert office.told() == {"Decide on widget 1.0": "bob"}
    assert not office.host.troubles


def test_a_receiver_that_was_down_hears_what_is_true_now() -> None:
    office = NotificationHarness()
    office.inbox.is_down = True
    office.release()
    assert office.told(MINUTE) == {}
    office.release(action="revoke")
    assert office.told(DAY) == {}
    office.inbox.is_down = False
    assert office.told(2 * MINUTE) == {"Do not use widget 1.0": EVERYBODY}


def test_after_a_week_it_gives_up() -> None:
    office = NotificationHarness()
    office.inbox.full = {"rita"}
    office.release()
    office.told(6 * DAY)
    assert office.host.troubles
    office.told(2 * DAY)
    assert not office.host.troubles
    assert b"widget" not in office.host.papers["inbox route"]


def test_a_standby_sends_nothing_until_it_takes_over() -> None:
    office = NotificationHarness()
    office.ask()
    office.told()
    office.host.is_serving = False
    office.restart()
    office.ask(version="2.0")
    assert office.told() == {}
    office.host.is_serving = True
    assert office.told() == {"Decide on widget 2.0": "alice bob carol dan"}


def test_a_break_glass_goes_before_a_backlog() -> None:
    office = NotificationHarness()
    for version in ("1.0", "2.0"):
        office.ask(version=version)
    office.ask("alice", "break-glass", "3.0")
    office.told()
    assert office.inbox.messages[0].release == "widget@3.0"


def test_the_operator_learns_who_would_not_hear_of_a_break_glass() -> None:
    office = NotificationHarness()
    office.inbox.unknown |= {"dan"}
    office.told(MINUTE)
    assert "dan would not hear of a break-glass" in office.host.troubles["members"]
