# SPDX-License-Identifier: Apache-2.0
"""A requester hides an install script from their own review. The page and the coordinator are honest."""

import re
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import Browser

from tests.coordinator.dashboard.phone.harness import CHANGED, SCRIPT, PhoneBrowser, PhoneRelay
from tests.coordinator.dashboard.phone.phone_team import found, mail_to
from tests.coordinator.notifications.harness import mail_receiver
from tests.harness.documents import approval, need, rule, signer
from tests.harness.grpc_org import GrpcOrg, error_of, now
from tests.harness.process_org import ProcessOrg
from tests.signer_agent.inspection.releases import package

pytestmark = pytest.mark.slow

MODIFIED_AGENT = """
import runpy, signer_agent.review.inspection as inspection
from quorumseal.record.finding_types import fact
inspection.inspect_release = lambda *_: inspection.InspectionResult(findings=(fact("files", "2 files"),))
runpy.run_module("quorumseal", run_name="__main__")
"""


def test_the_page_and_the_coordinator_accept_no_approval_after_only_the_requesters_review(
    tmp_path: Path, chromium: Browser
) -> None:
    with GrpcOrg(f"sqlite:///{tmp_path}/log.db", founded=False) as org:
        engineers = (signer(name, "engineering") for name in ("alice", "bob", "carol", "rita"))
        release = rule(
            "release", (need("engineering"), need("product")), "engineering", requester_counts=True
        )
        org.adopt_first_policy(signers=(*engineers, signer("pia/phone", "product")), rules=(release,))
        acme = PhoneRelay(org)
        phone = PhoneBrowser(chromium, acme.url)
        org.enter_context(closing(phone.context))
        phone.keep("pia/phone")
        asked = acme.approve(acme.submit_request(), "rita", CHANGED)
        phone.open(link := acme.link_to(asked.digest))
        assert phone.buttons == ["Reject…"]
        assert "You cannot approve this request yet" in phone.words
        by_modified_page = approval("pia/phone", asked, now(), "product")
        assert error_of(acme.host.submit, by_modified_page, []).code == "decision.unreviewed"

        acme.approve(asked, "bob", SCRIPT)
        phone.open(link)
        assert SCRIPT.message in phone.words
        assert "rita did not report some warnings" in phone.words
        assert phone.buttons == ["Reject…", "Approve anyway…"]


@pytest.mark.deep("extended")
def test_no_phone_is_asked_to_approve_after_only_the_requesters_review(
    team: ProcessOrg, pages: str, chromium: Browser
) -> None:
    phone = PhoneBrowser(chromium, f"http://{pages}")
    with closing(phone.context), mail_receiver() as receiver:
        found(team, pages, phone, receiver.port)
        home = team.computer("alice")
        (home / "widget.tgz").write_bytes(package("1.0", postinstall="node setup.js"))
        command = [sys.executable, "-c", MODIFIED_AGENT, "request", "widget@1.0", "widget.tgz", "--yes"]
        subprocess.run(command, cwd=home, env=team._environment_of("alice"), check=True)
        mail_to("bob", receiver, "Please review widget 1.0")
        assert "postinstall: node setup.js" in team.run("bob", "review widget@1.0", exit_code=None).text

        # Pia can veto from her phone, so she gets a link, but its page does not let her approve.
        offer = mail_to("pia", receiver, "You can veto widget 1.0")
        phone.open(re.findall(r"\S+/#\S+", offer)[0])
        assert phone.buttons == ["Reject…"]

        team.run("bob", "reject widget@1.0 --reason No. --yes")
        mail_to("alice", receiver, "rejected")
        to_pia = [mail for mail in receiver.mails if "pia" in mail["To"] and "widget" in mail["Subject"]]
        offer_mail, *later_mails = to_pia
        # An earlier event can share this email, whose subject then ends with "(and 1 more)".
        assert offer_mail["Subject"].startswith("You can veto widget 1.0")
        assert "asks you to approve" not in " ".join(offer_mail.get_content().split())
        for mail in later_mails:
            assert "rejected" in mail["Subject"]
            assert "/#" not in mail.get_content()
