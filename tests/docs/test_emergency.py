# SPDX-License-Identifier: Apache-2.0
"""Runs the guides for requesting, repeating, and revoking releases, and for break-glass releases."""

from datetime import timedelta

import pytest

from tests.docs.guide import Guide
from tests.harness.fake_clock import skip_time
from tests.harness.process_org import ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def test_a_release_is_requested_put_on_hold_and_revoked_as_the_guides_show(team: ProcessOrg) -> None:
    guide = Guide("how-to/request.md", team.create_organization())
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    guide.run("alice", "quorumseal cancel")
    for command in ("request", "extend"):
        guide.run("alice", f"quorumseal {command}")
    for approver in ("bob", "carol"):
        team.run(approver, "approve widget@1.0 --yes")
    guide.run("alice", "quorumseal wait")
    guide.run("alice", "quorumseal fetch")
    guide.check_all_ran()

    guide = Guide("how-to/revoke.md", team)
    team.publish("widget@1.0")
    guide.run("alice", "quorumseal hold", add="--yes")
    team.run("bob", "hold widget@1.0 --reason Agreed. --yes")
    guide.run("alice", "quorumseal revoke")
    guide.run("bob", "quorumseal revoke")
    guide.run("alice", "quorumseal fetch")
    team.copy_to("consumer", team.computer("alice") / "status.json")
    guide.run("consumer", "quorumseal verify", exit_code=4)
    guide.run("alice", "quorumseal request")
    guide.check_all_ran()


def test_a_break_glass_release_is_shipped_and_ratified_as_the_guide_shows(team: ProcessOrg) -> None:
    guide = Guide("how-to/break-glass.md", team.create_organization())
    team.add_publisher()
    uploads = team.computer("index") / "uploads"
    with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(f'[publish.widget-pypi]\ncommand = ["sh", "-c", "echo uploaded >> {uploads}"]\n')
    team.run("alice", f"request widget@1.0.1 {team.build('1.0.1')} --no-approve --yes")
    guide.run("alice", "quorumseal break-glass")
    guide.run("bob", "quorumseal approve")
    assert "1 request is waiting for your review" in team.run("carol", "list").text
    skip_time(team, timedelta(minutes=11))
    guide.run("alice", "quorumseal wait", exit_code=6)
    team.spawn("publisher", "agent run")
    eventually(lambda: "reported its delivery" in team.run("alice", "show widget@1.0.1").text)
    team.run("alice", "fetch widget@1.0.1")
    team.publish("widget@1.0.1")
    assert "ratified (fully approved) bundle" in team.verify("1.0.1").text
    team.run("consumer", "verify widget-1.0.1.tar.gz --trust trust.json --version 1.0.1 --allow-break-glass")
    guide.run("alice", "quorumseal report", add="--yes")
    guide.run("carol", "quorumseal approve")
    team.run("alice", "fetch widget@1.0.1")
    team.publish("widget@1.0.1")
    assert team.verify("1.0.1").exit == 0
    assert uploads.read_text() == "uploaded\n"
    guide.check_all_ran()


def test_requests_are_repeated_after_a_policy_change_as_the_guide_shows(team: ProcessOrg) -> None:
    guide = Guide("how-to/change-policy.md", team.create_organization())
    team.release("1.1", approvers="bob")
    team.run("alice", "policy edit --renew --yes")
    listed = team.run("bob", "list")
    assert "1 policy change is waiting for your signature" in listed.text
    assert listed.out.endswith("quorumseal policy sign\n")
    assert "policy change" not in team.run("alice", "list").text
    team.sign_proposal("bob")
    guide.run("alice", "quorumseal request")
    guide.run("bob", "quorumseal approve")  # test_organization.py runs the page's other commands.
