# SPDX-License-Identifier: Apache-2.0
"""The policies that readers copy can stop a release as well as approve it."""

import re
from datetime import timedelta
from pathlib import Path

import pytest

from coordinator.commands.demo import story
from quorumseal.kernel.policy import Action
from quorumseal.policy.bootstrap import preview_first_policy
from quorumseal.policy.policy_file_reader import read_policy_config
from tests.docs.guide import DOCS
from tests.harness.documents import START
from tests.harness.fake_clock import skip_time
from tests.harness.process_org import ProcessOrg

README = DOCS.parent / "README.md"


def read_policies(path: Path) -> list[str]:
    """Return the complete policies in a TOML file, or in the code blocks of a page."""
    text = path.read_text()
    blocks = [text] if path.suffix == ".toml" else re.findall(r"(?s)```toml\n(.*?)```", text)
    return [block for block in blocks if "[people]" in block and "[[rule]]" in block]


def collect_policies() -> dict[str, str]:
    """Return the demo's policy and every complete policy in the documentation, by their location."""
    policies = {"demo": story._POLICY.format(products='["widget"]')}
    for path in sorted([README, *DOCS.rglob("*.md"), *DOCS.rglob("*.toml")]):
        for number, policy in enumerate(read_policies(path), start=1):
            policies[f"{path.relative_to(DOCS.parent)}:{number}"] = policy
    return policies


POLICIES = collect_policies()


def test_policies_are_found_in_the_readme_the_guides_and_the_examples() -> None:
    assert "README.md:1" in POLICIES
    assert "docs/tutorials/production.md:1" in POLICIES
    assert "docs/examples/releasing/policy.toml:1" in POLICIES


@pytest.mark.parametrize("action", [Action.HOLD, Action.REVOKE])
@pytest.mark.parametrize("location", POLICIES)
def test_every_complete_policy_can_hold_and_revoke_each_product(location: str, action: Action) -> None:
    # This refuses a policy with a quorum that its people cannot meet.
    _, policy = preview_first_policy(read_policy_config(POLICIES[location]), at=START)

    for rule in policy.rules:
        for product in rule.products:
            assert policy.find_rule(action, product) is not None


@pytest.mark.slow
def test_the_readmes_policy_allows_a_release_an_emergency_a_hold_and_a_revocation(team: ProcessOrg) -> None:
    (policy,) = read_policies(README)
    team.create_organization(policy=policy)
    exported = team.run("alice", f"policy show --trust '{team.computer('consumer')}/trust.json'")
    assert "does not require a recent status.json" in exported.text

    # The requester does not count, so the release waits for both of the other engineers.
    team.release("1.0", by="alice", approvers="bob dan frank")
    assert "waiting for carol" in team.run("alice", "show widget@1.0", exit_code=None).text
    team.run("carol", "approve widget@1.0 --yes")
    team.publish("widget@1.0")
    assert "Not revoked as of" in team.verify("1.0").text

    team.run("alice", f"break-glass widget@1.1 {team.build('1.1')} --reason Outage. --yes")
    for name in ("bob", "dan"):
        team.confirm(name, "approve widget@1.1")
    skip_time(team, timedelta(minutes=11))
    team.run("alice", "wait widget@1.1", exit_code=6)
    team.publish("widget@1.1")
    assert team.verify("1.1").code == "release.provisional"
    assert team.verify("1.1", "--allow-break-glass").exit == 0

    for name in ("frank", "grace"):
        team.run(name, "hold widget@1.0 --reason Suspicious. --yes")
    team.publish("--status")
    assert team.verify("1.0").code == "release.held"

    for name in ("alice", "erin"):
        team.run(name, "revoke widget@1.0 --reason Vulnerable. --yes")
    team.publish("--status")
    assert team.verify("1.0").code == "release.revoked"

    # If a mirror omits the status file, the user has only the status from before the release.
    (team.computer("consumer") / "status.json").unlink()
    assert "It is unknown whether this release has been revoked" in team.verify("1.0").text
