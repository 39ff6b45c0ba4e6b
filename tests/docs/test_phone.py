# SPDX-License-Identifier: Apache-2.0
"""Runs the guides for phone approvals, notifications, and the dashboard."""

import json
import re
import shutil
from base64 import urlsafe_b64decode
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

from coordinator.dashboard.settings import read_dashboard_settings
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.rpc.invitations import Invitation
from tests.coordinator.notifications.harness import mail_receiver, web_receiver
from tests.docs.guide import DOCS, Guide, check_output
from tests.harness.authenticators import PAGE
from tests.harness.cluster import is_listening
from tests.harness.grpc_org import enrollment_of
from tests.harness.keys import key
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
TWO = {"alice": "engineering", "bob": "security"}


def restart_with(team: ProcessOrg, settings: str) -> None:
    team.stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator/coordinator.toml").open("a") as file:
        file.write(f"\n{settings}")
    team.serve()


def enroll_passkey(link: str, dashboard: str) -> None:
    """Send what the approval page sends when pia creates her passkey."""
    code = urlsafe_b64decode(link.rpartition("/")[2] + "==")
    invitation = Invitation(organization="acme", name="pia", address="", fingerprint=b"", code=code)
    envelope = enrollment_of("pia/phone", invitation.key, agent_key=None)
    body = json.dumps({"envelope": envelope.to_json(), "attachments": []}).encode()
    urlopen(Request(f"http://{dashboard}/phone/enrollments", body, {"Origin": PAGE}), timeout=60).close()


def test_the_guide_to_phone_approvals_adds_a_passkey_to_the_policy(team: ProcessOrg) -> None:
    guide = Guide("how-to/approve-on-phone.md", team.create_organization(TWO))
    dashboard = free_address()
    guide.run("alice", "quorumseal approval-page")
    with mail_receiver() as mail:
        settings = guide.block("toml").replace("[dashboard]", f'[dashboard]\nlisten = "{dashboard}"')
        settings = settings.replace("smtp.acme.example:587", f"127.0.0.1:{mail.port}")
        restart_with(team, settings.replace("starttls", "plain"))
        eventually(lambda: is_listening(int(dashboard.rpartition(":")[2])))
        invited = guide.run("alice", "quorumseal team add", add="--yes", exit_code=5)
        (link,) = re.findall(r"\S+/#join/\S+", invited)
        enroll_passkey(link, dashboard)
        guide.values["FINGERPRINT"] = fingerprint(key("pia/phone"))
        assert f"registered at {PAGE}" in guide.run("alice", "quorumseal team add")
        assert "The new policy is now active" in guide.run("bob", "quorumseal policy sign")
    guide.check_all_ran()


def test_the_guide_to_notifications_sends_the_documented_webhook(team: ProcessOrg) -> None:
    guide = Guide("how-to/notifications.md", team.create_organization(TWO))
    guide.run(OPERATOR, "(umask")
    shutil.move(team.computer(OPERATOR) / "pager.secret", team.computer(OPERATOR) / "quorumseal-coordinator")
    with web_receiver() as receiver:
        webhook = guide.block("toml", 2).replace("https://pager.acme.example/hook", receiver.url)
        restart_with(team, guide.block("toml", 3) + webhook)
        guide.run(OPERATOR, "quorumseal doctor")
        team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
        eventually(lambda: any(b".decide." in body for _, body in receiver.got))
    sent = next(json.loads(body) for _, body in receiver.got if b".decide." in body)
    check_output(Guide("reference/events-and-metrics.md", team).block("json"), json.dumps(sent, indent=2))
    guide.check_all_ran()


def test_the_settings_in_the_guide_to_the_dashboard_are_valid(tmp_path: Path) -> None:
    found = []
    for block in re.findall(r"(?s)```toml\n(.*?)```", (DOCS / "how-to/dashboard.md").read_text()):
        (file := tmp_path / "coordinator.toml").write_text(block)
        settings = read_dashboard_settings(file)
        found.append(settings and (settings.listen, settings.behind_sign_in))
    assert found == [("127.0.0.1:7446", False), ("127.0.0.1:7446", True)]
