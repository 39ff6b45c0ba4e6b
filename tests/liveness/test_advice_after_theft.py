# SPDX-License-Identifier: Apache-2.0
"""Screens, pages, and messages offer to revoke a release that depends on a revoked key."""

import pytest

from quorumseal.messages.duties import list_remarks
from quorumseal.pages.release import ReleaseView
from quorumseal.terminal.duty_text import offer_revocation
from quorumseal.terminal.summary_line import Viewer
from tests.coordinator.notifications.harness import Notifier
from tests.harness.documents import MINUTE, revoked_keys
from tests.harness.liveness_org import PHONE_USER, Organization, files_of
from tests.liveness.laptops import open_laptops

pytestmark = pytest.mark.slow

REVOKE = "quorumseal revoke widget@1.0 --reason TEXT"
WARNING = "Files uploaded to downloads stay there until widget 1.0 itself is revoked."
FILES = files_of("1.0", "first")


@pytest.fixture
def org() -> Organization:
    org = Organization(has_holders=False)
    org.approve(org.submit_request("frank", artifacts=FILES), "dan erin")
    org.cosign_checkpoint()
    return org


def revoke_dans_key(org: Organization) -> None:
    org.labels["dan"] = "dan/2"
    org.adopt_changes(revoked_keys=revoked_keys("dan"))


@pytest.mark.parametrize("name", ["frank", "alice"])
@pytest.mark.parametrize("command", ["show widget@1.0", "list"])
def test_screens_offer_revocation_with_or_without_a_duty(org: Organization, name: str, command: str) -> None:
    org.deliver_releases()
    revoke_dans_key(org)

    with open_laptops(org) as laptops:
        screen = laptops.run(name, f"quorumseal {command}").text

    assert f"If you distrust widget 1.0, revoke it: {REVOKE}" in screen
    assert screen.count(WARNING) == 1


def test_messages_and_the_dashboard_offer_revocation(org: Organization) -> None:
    org.deliver_releases()
    notifier = Notifier(org)
    revoke_dans_key(org)
    notifier.dispatch(MINUTE)

    for kind in "duties", "revoked":
        text = " ".join(notifier.message("frank", kind).notification.paragraphs)
        assert WARNING in text
        assert REVOKE in text

    policy_text = " ".join(notifier.message("alice", "policy").notification.paragraphs)
    assert "stays published until it is revoked too" in policy_text

    page = ReleaseView(org.record(), org.state)
    assert page.badge.label == "Key revoked"
    assert WARNING in [banner.message for banner in page.banners()]
    assert [advice.command for advice in page.advice()] == ["quorumseal request widget@1.0", REVOKE]


def test_the_requester_also_hears_of_the_revocation_that_follows_a_theft(org: Organization) -> None:
    notifier = Notifier(org)
    revoke_dans_key(org)
    notifier.dispatch(MINUTE)

    org.approve(org.submit_request("alice", "revoke", artifacts=FILES), "alice erin")
    notifier.dispatch(MINUTE)

    assert "widget 1.0 is revoked" in notifier.message("frank", "revoked").notification.paragraphs[0]
    assert ReleaseView(org.record(), org.state).badge.label == "Revoked"


def test_an_undelivered_release_is_not_said_to_be_at_a_target(org: Organization) -> None:
    revoke_dans_key(org)

    assert list_remarks(org.record()) == []


def test_someone_who_cannot_revoke_is_told_whom_to_ask_until_a_revocation_begins(org: Organization) -> None:
    revoke_dans_key(org)
    org.submit_request("frank", artifacts=FILES)
    viewer = Viewer(name=PHONE_USER)

    offer = offer_revocation(org.record(), viewer)
    assert offer is not None
    assert "ask alice, bob" in offer[0]

    org.submit_request("alice", "revoke", artifacts=FILES)
    assert offer_revocation(org.record(), viewer) is None
