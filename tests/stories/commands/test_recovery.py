# SPDX-License-Identifier: Apache-2.0
"""Attacks on the recovery procedures, played with real commands."""

import re
import shutil

import pytest

from tests.stage.team import Team

pytestmark = pytest.mark.slow

TWO_OUTSIDE_THE_ROOT = """
organisation = "acme"
[people]
alice = ["engineering"]
bob = ["security"]
carol = ["security"]
mallory = ["engineering"]
trudy = ["engineering"]
[root]
members = ["alice", "bob", "carol"]
threshold = 2
[[rule]]
action = "release"
products = ["widget"]
quorum = { engineering = 1, security = 1 }
requester_counts = true
[[rule]]
action = "revoke"
products = ["widget"]
quorum = { everyone = 2 }
requester_counts = true
"""


def steal_laptop(team: Team, owner: str) -> None:
    """Copy a member's agent home to the machine ``thief``."""
    shutil.copytree(team.machine(owner) / ".quorumseal", team.machine("thief") / ".quorumseal")


def propose_root_of_one(team: Team, machine: str) -> str:
    """Propose that any one member can change the policy, and return the proposal's name."""
    text = team.run(machine, "policy show --toml").out
    weakened = re.sub(r"(?s)(\[root\].*?threshold = )\d+", r"\g<1>1", text, count=1)
    (team.machine(machine) / "policy.toml").write_text(weakened)
    return str(team.run(machine, "policy edit policy.toml --yes --json").json["proposal"])


def test_the_root_recovers_after_two_members_block_all_of_it(team: Team) -> None:
    team.found(policy=TWO_OUTSIDE_THE_ROOT).release("1.0", approvers="bob")
    for victim in "alice", "bob", "carol":
        for colluder in "mallory", "trudy":
            team.run(colluder, f"key block {victim} --yes")
    assert team.run("alice", "hold widget@1.0 --why doubt --yes", ends=3).code == "key.blocked"
    unblock = "--unblock alice --unblock bob --unblock carol"
    assert f"quorumseal policy edit {unblock}" in team.run("alice", "policy show").text

    proposed = team.run("alice", f"policy edit --remove mallory --remove trudy {unblock} --yes")
    signed = team.run("bob", f"{proposed.text.rpartition('quorumseal ')[2]} --yes --json")
    assert (signed.json["adopted"], signed.json["void"]) == (True, [])
    assert "! The key that signed this for alice is blocked" in signed.text
    assert "! carol unblocked: SHA256:" in signed.text
    team.release("1.1", approvers="carol")
    assert (team.state("1.0"), team.state("1.1")) == ("published", "published")
    lost = team.run("bob", "audit check --json", ends=None).json["to_explain"]["keys"]
    assert {row["owner"] for row in lost if row["unblocked_at"]} == {"alice", "bob", "carol"}


def test_a_thiefs_proposal_is_signed_neither_by_yes_nor_after_the_block(team: Team) -> None:
    team.found()
    steal_laptop(team, "carol")
    thiefs = propose_root_of_one(team, "thief")
    assert team.run("alice", "policy sign --yes", ends=3).code == "proposal.unnamed"

    for member in "alice", "bob":
        team.run(member, "key block carol --yes")
    unblocking = team.run("thief", "policy edit --unblock carol --yes --json").json["proposal"]
    drafted = team.run("alice", "policy sign --yes --json")
    assert "skipped because a blocked key of carol signed it" in drafted.text
    assert drafted.json["proposal"] not in (thiefs, unblocking)
    assert team.run("bob", f"policy sign {drafted.json['proposal']} --yes --json").json["adopted"]
    assert team.run("thief", "policy sign --yes", ends=None).code == "caller.unknown"
