# SPDX-License-Identifier: Apache-2.0
"""Runs the first tutorial, and the guides about an organization's policy, signers, and keys."""

import re
import signal
from datetime import UTC, datetime

import pytest

from tests.docs.concepts import CONCEPTS, find_other_concepts
from tests.docs.guide import DOCS, Example, Guide, RunningExample, read_examples
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
PLAIN = "--new-key --no-passphrase"


def invitations_in(output: str) -> dict[str, str]:
    return {name: line for line, name in re.findall(r"((\w+)@acme@\S+)", output)}


def test_three_people_make_and_verify_their_first_release(team: ProcessOrg) -> None:
    guide = Guide("tutorials/first-release.md", team)
    invited = invitations_in(
        guide.run(OPERATOR, "quorumseal coordinator init", add=f"--listen {team.address}")
    )
    team.serve()
    # The page shows Bob's single command in three steps, and says in prose that he types "yes".
    page = re.sub(r"(?s)```\n\nBob leaves.*?```text\n", "[...]\n", guide.text)
    page = re.sub(r"(?s) cancel:\n```.*?```text\n", " cancel: yes\n[...]\n", page, count=1)
    [shown] = (example.output for example in read_examples(page) if "quorumseal join" in example.command)
    shown = shown.replace("bob@acme@...", invited["bob"])
    bob = RunningExample(team, "bob", Example(f"quorumseal join {PLAIN}", shown))
    eventually(lambda: "Waiting for" in bob.printed or bob.process.poll() is not None)
    team.join_initial_signers({name: invited[name] for name in ("alice", "carol")})
    joined = bob.finish()

    guide.run("alice", "echo hello")
    for name in "bob", "carol":
        team.copy_to(name, team.computer("alice") / "widget-1.0.txt")
    guide.run("alice", "quorumseal request")
    guide.run("bob", "quorumseal list")
    guide.run("bob", "quorumseal approve")
    guide.run("carol", "quorumseal approve")
    for command in "quorumseal fetch", "mkdir", "cp":
        guide.run("alice", command)
    team.environment["HOME"] = str(team.computer("alice"))
    guide.run("alice/download", "quorumseal policy show")
    guide.run("alice/download", "quorumseal verify")
    guide.run("alice/download", "echo x")
    guide.run("alice/download", "quorumseal verify", exit_code=3)
    guide.check_all_ran("quorumseal coordinator run", "quorumseal join")  # Both ran above.
    screens = " ".join([joined, *guide.printed])
    assert "Approve widget 1.0" in screens
    assert find_other_concepts(screens) == set()


def test_the_first_tutorial_introduces_fifteen_concepts_and_no_others() -> None:
    page = (DOCS / "tutorials/first-release.md").read_text().partition("## Next steps")[0]
    assert {term.lower().removesuffix("s") for term in re.findall(r"(?<!\*)\*([\w -]+)\*(?!\*)", page)} == {
        concept.removesuffix("s") for concept in CONCEPTS
    }
    assert len(CONCEPTS) == 15
    assert find_other_concepts(page) == set()
    assert find_other_concepts(f"{page} Witnesses cosign the log.") == {"witness", "log"}


def test_an_organization_is_created_from_a_policy_file(team: ProcessOrg) -> None:
    guide = Guide("how-to/create-organization.md", team)
    (team.computer(OPERATOR) / "policy.toml").write_text(guide.block("toml"))
    invited = invitations_in(
        guide.run(OPERATOR, "quorumseal coordinator init", add=f"--listen {team.address}")
    )
    team.serve()
    guide.values["INVITATION"] = invited.pop("alice")
    alice = guide.start("alice", "quorumseal join", add=PLAIN)
    team.join_initial_signers(invited)
    alice.finish()
    guide.run("alice", "quorumseal policy show")
    guide.check_all_ran("quorumseal coordinator run")  # The harness started the coordinator.


def test_init_warns_about_a_role_that_no_rule_can_require(team: ProcessOrg) -> None:
    signers = "--signer alice=engineering,security --signer bob=release"
    shown = team.run(OPERATOR, f"coordinator init acme --product widget {signers} --listen {team.address}")
    assert re.search(r"! No rule uses the \w+ role of alice", shown.text)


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
