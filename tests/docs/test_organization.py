# SPDX-License-Identifier: Apache-2.0
"""Runs a first release, and the guides about an organization's policy, signers, and keys."""

import re
import signal
from datetime import UTC, datetime

import pytest

from tests.docs.concepts import find_other_concepts
from tests.docs.guide import Guide
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
PLAIN = "--new-key --no-passphrase"


def invitations_in(output: str) -> dict[str, str]:
    return {name: line for line, name in re.findall(r"((\w+)@acme@\S+)", output)}


def test_the_screens_of_a_first_release_with_the_defaults_use_only_basic_concepts(team: ProcessOrg) -> None:
    signers = "--signer alice=engineering --signer bob=security --signer carol=release"
    created = team.run(OPERATOR, f"coordinator init acme --product widget {signers} --address {team.address}")
    team.serve()
    joined = team.join_initial_signers(invitations_in(created.out))
    for name in joined:
        (team.computer(name) / "widget-1.0.txt").write_text("hello\n")
    trust = team.computer("keys") / "trust.json"
    verify = f"verify widget-1.0.txt --trust {trust} --product widget --version 1.0"

    results = [created, joined["bob"]]
    results.append(team.confirm("alice", "request widget@1.0 widget-1.0.txt"))
    results.append(team.run("bob", "list"))
    for name in "bob", "carol":
        results.append(team.confirm(name, "approve widget@1.0 widget-1.0.txt"))
    for line in "fetch widget@1.0", f"policy show --trust {trust}", verify:
        results.append(team.run("alice", line))
    (team.computer("alice") / "widget-1.0.txt").write_text("modified\n")
    results.append(team.run("alice", verify, exit_code=3))

    screens = " ".join(result.text for result in results)
    assert "Approve widget 1.0" in screens
    assert find_other_concepts(screens) == set()
    assert find_other_concepts(f"{screens} Witnesses cosign the log.") == {"witness", "log"}


def test_init_warns_about_a_role_that_no_rule_can_require(team: ProcessOrg) -> None:
    signers = "--signer alice=engineering,security --signer bob=release"
    shown = team.run(OPERATOR, f"coordinator init acme --product widget {signers} --listen {team.address}")
    assert re.search(r"! No rule uses the \w+ role of alice", shown.text)


def test_init_warns_about_a_wheel_pattern_that_cannot_match(team: ProcessOrg) -> None:
    (team.computer(OPERATOR) / "acme.toml").write_text(
        """
        organization = "acme"
        people = { alice = ["engineering"], bob = ["engineering"] }
        rule = [{ action = "release", products = ["widget"], quorum = { engineering = 1 } }]
        targets.pypi = { product = "widget", files = ["my-widget-{version}-*.whl"] }
        """
    )
    shown = team.run(OPERATOR, f"coordinator init acme --policy acme.toml --listen {team.address}")
    assert "Write my_widget-{version}-*.whl" in shown.text


def test_a_signer_is_added_and_removed(team: ProcessOrg) -> None:
    guide = Guide("how-to/signers.md", team.create_organization())
    waiting = guide.start("alice", "quorumseal team add")
    eventually(lambda: waiting.printed.endswith("team add dave engineering\n"))
    waiting.process.send_signal(signal.SIGINT)
    guide.values["dave@acme@..."] = re.findall(r"dave@\S+", waiting.finish(exit_code=130))[0]
    guide.run("dave", "quorumseal join", add=PLAIN)
    guide.run("alice", "quorumseal team add")
    assert "status file" not in guide.run("bob", "quorumseal policy sign")
    team.release("1.0", by="dave")
    assert team.state("1.0") == "approved"
    guide.run("alice", "quorumseal team roles")
    team.sign_proposal("bob")
    guide.run("alice", "quorumseal team reset", add="--yes", exit_code=5)
    guide.run("alice", "quorumseal team remove")
    guide.run("bob", "quorumseal policy sign")
    guide.check_all_ran()


def test_a_product_is_added_and_the_policy_is_changed(team: ProcessOrg) -> None:
    guide = Guide("how-to/change-policy.md", team.create_organization())
    team.run("alice", f"policy edit {team.write_policy_with_product('alice', 'gadget')} --yes")
    assert "status file" not in team.sign_proposal("bob").text
    team.run("alice", f"request gadget@1.0 {team.build('1.0')} --yes")

    file = team.computer("alice") / "policy.toml"
    team.run("alice", "cancel gadget@1.0 --reason Later --yes")
    guide.run("alice", "quorumseal policy show")
    file.write_text(file.read_text().replace('deadline = "5d"', 'deadline = "7d"'))
    guide.run("alice", "quorumseal policy edit policy.toml")
    guide.run("bob", "quorumseal policy sign")
    guide.run("alice", "quorumseal policy edit --renew", add="--yes")
    guide.check_all_ran("quorumseal request", "quorumseal approve")  # test_emergency.py runs these.


def test_no_one_is_asked_to_publish_a_status_file_that_has_a_url(team: ProcessOrg) -> None:
    team.create_organization(options="--url https://releases.acme.example").release("1.0")
    team.run("alice", "revoke widget@1.0 --reason Broken --yes")
    revoked = team.run("bob", "revoke widget@1.0 --reason Broken --yes")
    team.run("alice", "policy edit --renew-root --yes")
    for result in revoked, team.sign_proposal("bob"):
        assert "status file at: https://releases.acme.example/bundles/status.json" in result.text
        assert "publish the updated" not in result.text


def test_a_key_is_rotated(team: ProcessOrg) -> None:
    guide = Guide("how-to/signing-keys.md", team.create_organization())
    guide.skip_section("Rotate a team's keys on a schedule")  # test_key_rotation.py runs it.
    guide.run("carol", "quorumseal key rotate", add="--no-passphrase")
    guide.run("alice", "quorumseal policy sign")
    guide.run("bob", "quorumseal policy sign")
    guide.run("carol", "quorumseal key rotate --spare", add="--no-passphrase --yes")
    guide.check_all_ran("quorumseal join", "quorumseal key rotate --key")  # test_agent_guides.py runs these.


def test_the_team_recovers_from_a_stolen_laptop(team: ProcessOrg) -> None:
    guide = Guide("how-to/stolen-key.md", team.create_organization())
    team.release("1.0")
    team.run("alice", "list")  # Her copy of the log shows that 1.0 is older than the theft.
    guide.values["2027-03-01T18:00"] = datetime.now(UTC).isoformat()
    team.release("1.1")
    guide.run("alice", "quorumseal key block")
    guide.run("bob", "quorumseal key block")
    invited = guide.run("alice", "quorumseal team reset", add="--yes", exit_code=5)
    guide.values["INVITATION"] = invitations_in(invited)["carol"]
    guide.run("carol-new", "quorumseal join", add=PLAIN)
    guide.run("alice", "quorumseal team reset")
    guide.run("bob", "quorumseal policy sign")
    guide.run("alice", "quorumseal request")
    for name in "bob", "carol-new":
        team.copy_to(f"{name}/widget@1.1", team.computer("alice") / "widget-1.1.tar.gz")
    guide.run("bob", "quorumseal approve")
    assert "never approved" in team.run("carol-new", "review widget@1.1").text
    team.run("carol-new", "approve widget@1.1 --yes --accept-warnings not-approved-by-you")
    assert [team.state(version) for version in ("1.0", "1.1")] == ["approved", "approved"]
    guide.check_all_ran()
