# SPDX-License-Identifier: Apache-2.0
"""Changes an organization's targets with the real commands, after a release has been approved."""

import re
from typing import Final

import pytest

from tests.harness.process_org import CommandResult, ProcessOrg
from tests.signer_agent.publisher.harness import PublisherProcess

pytestmark = pytest.mark.slow
TARGET: Final = """\
[targets.index]
product = "widget"
location = "pypi:widget https://old.acme.example"
files = ["*"]
publisher = "publisher"
"""


def propose(team: ProcessOrg, targets: str, exit_code: int = 0) -> CommandResult:
    """Have Alice propose the current policy with these targets instead of its own."""
    policy = team.run("alice", "policy show --toml").out
    others = re.sub(r"^\[targets\..*\n(\w.*\n)*", "", policy, flags=re.MULTILINE)
    (team.computer("alice") / "policy.toml").write_text(f"{others}\n{targets}")
    return team.run("alice", "policy edit policy.toml --yes", exit_code=exit_code)


@pytest.mark.parametrize("has_gap", [False, True], ids=["directly", "after its removal"])
def test_a_target_cannot_move_to_another_location(team: ProcessOrg, has_gap: bool) -> None:
    team.create_organization().add_publisher(TARGET)
    if has_gap:
        propose(team, "")
        team.sign_proposal("bob")
    moved = TARGET.replace("old.", "new.")
    assert "Give the new target a new name." in propose(team, moved, exit_code=3).text
    propose(team, TARGET + moved.replace("index", "new-index"))


def test_a_release_reaches_a_later_target_only_after_a_new_approval(team: ProcessOrg) -> None:
    team.create_organization()
    (team.computer("alice") / "widget.txt").write_text("widget")
    team.run("alice", "request widget@1.0 widget.txt --yes")
    for name in "bob", "carol":
        team.run(name, "approve widget@1.0 --yes")
    team.add_publisher(TARGET)
    refused = team.run("bob", "publish widget@1.0 --yes", exit_code=3)
    assert refused.text.endswith("quorumseal request widget@1.0 FILE")  # Only Alice can omit the files.

    team.run("alice", "request widget@1.0 --yes")
    for name in "alice", "bob", "carol":  # With --yes, a request does not approve the files that it reuses.
        assert "will be published to index" in team.run(name, "approve widget@1.0 --yes").text
    with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
        settings.write('\n[publish.index]\ncommand = ["true"]\n')
    PublisherProcess(team).wait_for("Delivered widget 1.0 to index")


def test_an_image_target_without_staging_is_refused(team: ProcessOrg) -> None:
    team.create_organization()
    image = '[targets.image]\nproduct = "widget"\nlocation = "oci:registry.acme.example/widget"\n'
    assert "needs staging instead of files" in propose(team, f'{image}files = ["widget"]\n', exit_code=3).text
    propose(team, f'{image}staging = "registry.acme.example/widget"\n')
