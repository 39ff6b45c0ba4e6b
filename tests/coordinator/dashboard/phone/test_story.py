# SPDX-License-Identifier: Apache-2.0
"""An end-to-end test in which a person joins and approves a release using only a phone."""

from collections.abc import Iterator

import pytest

from tests.coordinator.dashboard.phone.firefox_phone import Phone
from tests.coordinator.dashboard.phone.harness import COORDINATOR_SETTINGS, emailed_link
from tests.coordinator.notifications.harness import MailReceiver, mail_receiver
from tests.harness.cluster import is_listening
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def receiver() -> Iterator[MailReceiver]:
    with mail_receiver() as running:
        yield running


def test_a_phone_approval_from_a_link_produces_a_bundle_that_verifies(
    team: ProcessOrg, pages: str, new_phone: Phone, receiver: MailReceiver
) -> None:
    phone = new_phone
    page = new_phone.origin
    team.create_organization({"alice": "engineering", "dan": "engineering", "bob": "security"}).stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as settings:
        settings.write(COORDINATOR_SETTINGS.format(pages=pages, page=page, port=receiver.port))
    team.serve()
    eventually(lambda: is_listening(int(pages.rpartition(":")[2])))  # Services start after the API does.
    link = team.invite(f"add pia security --phone {page}")
    phone.hosted = team.run("alice", f"approval-page http://{pages}").out.encode()
    assert phone.open(link) == "Welcome, pia"
    phone.tap("Create my passkey", "Now call")
    key = phone.tab.evaluate("document.querySelector('.code').innerText")
    phone.tab.evaluate("localStorage.clear()")
    assert phone.open(link) == "Cannot open this link"
    assert "already been used" in phone.words
    added = team.run("alice", f"team add pia security --key pia/{key} --yes")
    assert f"passkey for pia, registered at {page}." in added.text
    team.sign_proposal("bob")

    team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    team.run("dan", "approve widget@1.0 --yes")  # The phone cannot rely on alice, who is the requester.
    before = phone.signatures
    phone.open(emailed_link(receiver, "pia", "widget 1.0"))  # one: the link
    phone.tap("Approve", "waiting for a witness")  # two: the button
    assert phone.signatures == before + 1  # three: the finger
    team.publish("widget@1.0")
    phone.tab.wait_for_text("Bundle ready")
    assert "pia" in team.verify("1.0").text
    verified = team.verify("1.0", "--json").json
    assert verified["verified"] is True
    assert verified["post_quantum"] is False  # A passkey is classical.
