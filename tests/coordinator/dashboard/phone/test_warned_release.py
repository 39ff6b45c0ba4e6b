# SPDX-License-Identifier: Apache-2.0
"""An end-to-end test that every view reports a release's failed test and its new install script."""

import csv
import json
import re
import time

import pytest

from tests.coordinator.dashboard.phone.firefox_phone import Phone
from tests.coordinator.dashboard.phone.harness import COORDINATOR_SETTINGS
from tests.coordinator.notifications.harness import MailReceiver, mail_receiver
from tests.harness.cluster import is_listening
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.releases import junit, package

pytestmark = pytest.mark.slow

CODES = ["install-script", "tests-failed"]
DESPITE = f"--accept-warnings {','.join(CODES)} --yes --reason"
FOUND = ("postinstall: node setup.js", "The tests did not pass", "rejects an expired certificate")
KINDS = ("a new script runs at installation", "a test failed")
"""The only descriptions of the warnings that an email contains."""
BOTH = ("alice approved (accepted 2 warnings)", "pia approved (accepted 2 warnings)")


def found(team: ProcessOrg, pages: str, phone: Phone, port: int) -> None:
    """A release needs alice or dan, and bob or pia, who has only her phone."""
    team.create_organization({"alice": "engineering", "dan": "engineering", "bob": "security"}).stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as settings:
        settings.write(COORDINATOR_SETTINGS.format(pages=pages, page=phone.origin, port=port))
    team.serve()
    eventually(lambda: is_listening(int(pages.rpartition(":")[2])))  # Services start after the API does.
    link = team.run(OPERATOR, "coordinator invite pia --phone --json").json["invitation"]
    assert any(phone.open(link) == "Welcome, pia" for _ in range(30))  # the pages start a little later
    phone.tap("Create my passkey", "Now call")
    key = phone.tab.evaluate("document.querySelector('.code').innerText")
    team.run("alice", f"policy edit --add pia=security --key {key} --yes")
    team.sign_proposal("bob")


def mail_to(name: str, receiver: MailReceiver, subject: str) -> str:
    for _ in range(300):
        for mail in receiver.mails:
            if name in mail["To"] and subject in mail["Subject"]:
                return " ".join(f"{mail['Subject']} {mail.get_content()}".split())
        time.sleep(0.1)
    raise AssertionError([(mail["To"], mail["Subject"]) for mail in receiver.mails])


def assert_shows(text: str, *phrases: str) -> None:
    assert [phrase for phrase in phrases if phrase not in text] == [], text


def test_every_view_shows_both_warnings_and_who_accepted_them(
    team: ProcessOrg, pages: str, new_phone: Phone
) -> None:
    phone = new_phone
    with mail_receiver() as receiver:
        found(team, pages, phone, receiver.port)
        for name in ("alice", "dan", "bob"):
            (team.computer(name) / "widget.tgz").write_bytes(package("1.0", postinstall="node setup.js"))
        (team.computer("alice") / "tests.xml").write_bytes(junit(411, "rejects an expired certificate"))
        line = f"request widget@1.0 widget.tgz --evidence tests.xml {DESPITE} 'All green.'"
        assert_shows(team.run("alice", line).text, *FOUND, "accepting 2 warnings")
        team.run("dan", f"approve widget@1.0 {DESPITE} 'Called alice.'")

        asked = mail_to("pia", receiver, "Please review widget 1.0")
        assert_shows(asked, *KINDS, "alice approved and accepted 2 warnings")
        phone.tab.goto(f"http://{pages}/releases/widget/1.0")  # A requester could forward a link from here.
        assert "use the link in your notification" in phone.words
        assert phone.origin not in phone.tab.evaluate("document.documentElement.outerHTML")
        phone.open(re.findall(rf"{phone.origin}/#\S+", asked)[0])
        assert_shows(phone.words, *FOUND, "alice and dan approved anyway")
        phone.tap("Approve anyway…", "Warnings that you accept")
        phone.write("Called bob.")
        phone.tap("Accept 2 warnings and approve", "You approved")

        assert_shows(team.run("bob", "show widget@1.0", exit_code=None).text, *FOUND, *BOTH)
        record = team.record("1.0")
        assert_shows(json.dumps(record["findings"]), *FOUND)
        signed = (approval for role in record["requests"][0]["roles"] for approval in role["approvals"])
        assert {approval["signer"]: approval["accepted_warnings"] for approval in signed} == {
            "alice": CODES,
            "pia": CODES,
        }
        published = mail_to("alice", receiver, "Approved: widget 1.0")
        assert_shows(published, *KINDS, "alice and pia (by phone) approved and accepted 2 warnings")

        team.run("bob", "audit export pack")
        pack = team.computer("bob") / "pack"
        (row,) = csv.DictReader((pack / "tables/warnings.csv").read_text().splitlines())
        assert (row["accepted_by"], row["accepted_warnings"]) == ("alice; dan; pia", "; ".join(CODES))
        (packed,) = pack.glob("pages/release-*.html")
        for address in (f"http://{pages}/releases/widget/1.0", packed.as_uri()):
            phone.tab.goto(address)
            assert_shows(phone.words, *FOUND, *BOTH)
