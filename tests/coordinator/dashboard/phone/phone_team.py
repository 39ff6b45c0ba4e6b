# SPDX-License-Identifier: Apache-2.0
"""An organization of real processes in which one member has only a phone."""

import time

from tests.coordinator.dashboard.phone.firefox_phone import Phone
from tests.coordinator.dashboard.phone.harness import COORDINATOR_SETTINGS
from tests.coordinator.notifications.harness import MailReceiver
from tests.harness.cluster import is_listening
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually


def found(team: ProcessOrg, pages: str, phone: Phone, port: int) -> None:
    """A release needs alice or dan, and bob or pia, who has only her phone."""
    team.create_organization({"alice": "engineering", "dan": "engineering", "bob": "security"}).stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as settings:
        settings.write(COORDINATOR_SETTINGS.format(pages=pages, page=phone.origin, port=port))
    team.serve()
    eventually(lambda: is_listening(int(pages.rpartition(":")[2])))  # Services start after the API does.
    link = team.invite(f"add pia security --phone {phone.origin}")
    assert any(phone.open(link) == "Welcome, pia" for _ in range(30))  # the pages start a little later
    phone.tap("Create my passkey", "Now call")
    key = phone.tab.evaluate("document.querySelector('.code').innerText")
    team.run("alice", f"team add pia security --key pia/{key} --yes")
    team.sign_proposal("bob")


def mail_to(name: str, receiver: MailReceiver, subject: str) -> str:
    for _ in range(300):
        for mail in receiver.mails:
            if name in mail["To"] and subject in mail["Subject"]:
                return " ".join(f"{mail['Subject']} {mail.get_content()}".split())
        time.sleep(0.1)
    raise AssertionError([(mail["To"], mail["Subject"]) for mail in receiver.mails])
