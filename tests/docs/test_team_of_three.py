# SPDX-License-Identifier: Apache-2.0
"""Follows the tutorial for a team of three, and compares the screens with the page."""

import re
from typing import Final

import pytest

from tests.docs.guide import Guide, read_page
from tests.harness.process_org import NEW_KEY, ProcessOrg
from tests.harness.waiting import eventually

PAGE: Final = "tutorials/team-of-three.md"


def test_the_tutorial_stays_short_and_introduces_few_terms() -> None:
    page = read_page(PAGE)
    assert len(page.split()) <= 900
    assert len(re.findall(r"(?<!\*)\*(\w[\w -]+)\*(?!\*)", page)) <= 10


def set_up(guide: Guide, team: ProcessOrg) -> None:
    created = guide.run("coordinator", "quorumseal coordinator init")
    coordinator = guide.start("coordinator", "quorumseal coordinator run")
    eventually(lambda: "can now join" in coordinator.printed)

    joins = []
    for invitation, name in re.findall(r"((\w+)@acme@\S+)", created):
        page = guide if name == "alice" else Guide(PAGE, team)
        page.values.update({"INVITATION": invitation, "as alice": f"as {name}"})
        joins.append(page.start(name, "quorumseal join", add=NEW_KEY))
    for join in joins:
        join.finish()


@pytest.mark.slow
def test_three_people_release_verify_audit_and_read_the_next_diff(team: ProcessOrg) -> None:
    guide = Guide(PAGE, team)
    set_up(guide, team)

    guide.run("alice", "mkdir widget")
    guide.run("alice", "quorumseal request widget@1.0")
    guide.run("bob", "quorumseal approve")
    Guide(PAGE, team).run("carol", "quorumseal approve")

    for command in "quorumseal fetch", "mkdir -p ~/keys", "quorumseal verify":
        guide.run("alice", command)
    guide.run("bob", "quorumseal audit")

    guide.run("alice", "echo")
    guide.run("alice", "quorumseal request widget@1.1")
    guide.run("bob", "quorumseal review")
    guide.check_all_ran()
