# SPDX-License-Identifier: Apache-2.0
"""Screens, pages, and messages say that an expired emergency is still published, and what to do about it."""

import pytest

from quorumseal.messages.duties import list_remarks
from quorumseal.pages.release import ReleaseView
from quorumseal.terminal.duty_text import offer_revocation
from quorumseal.terminal.summary_line import Viewer
from tests.coordinator.notifications.harness import Notifier
from tests.harness.documents import DAY, MINUTE
from tests.harness.liveness_org import Organization, files_of
from tests.liveness.laptops import open_laptops

pytestmark = pytest.mark.slow

RATIFY = "quorumseal request widget@1.0"
REVOKE = "quorumseal revoke widget@1.0 --reason TEXT"
WARNING = "Files uploaded to downloads stay there until widget 1.0 itself is revoked."
PAST_THE_EXPIRY = 4 * DAY


@pytest.fixture
def org() -> Organization:
    """Return an organization that has approved an emergency, but has not delivered it yet."""
    org = Organization(has_holders=False)
    notes = org.request_notes("Logins fail.")
    emergency = org.submit_request("frank", "break-glass", artifacts=files_of("1.0", "first"), notes=notes)
    org.approve(emergency, "dan erin")
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint()
    return org


@pytest.mark.parametrize("command", ["show widget@1.0", "list"])
def test_screens_offer_to_ratify_or_revoke_it(org: Organization, command: str) -> None:
    org.deliver_releases()
    org.wait(PAST_THE_EXPIRY)

    with open_laptops(org) as laptops:
        screen = laptops.run("frank", f"quorumseal {command}").text

    assert screen.count(WARNING) == 1
    assert RATIFY in screen
    assert f"If widget 1.0 will not be ratified, revoke it: {REVOKE}" in screen


def test_the_email_and_the_dashboard_offer_the_same(org: Organization) -> None:
    org.deliver_releases()
    notifier = Notifier(org)
    org.wait(PAST_THE_EXPIRY)
    notifier.dispatch(MINUTE)

    email = " ".join(notifier.message("alice", "lapsed").notification.paragraphs)
    for expected in WARNING, RATIFY, REVOKE:
        assert expected in email

    page = ReleaseView(org.record(), org.state)
    assert WARNING in [banner.message for banner in page.banners()]
    assert {RATIFY, REVOKE} <= {advice.command for advice in page.advice()}


def test_an_emergency_that_was_never_delivered_needs_no_revocation(org: Organization) -> None:
    org.wait(PAST_THE_EXPIRY)

    assert list_remarks(org.record()) == []
    assert offer_revocation(org.record(), Viewer()) is None
