# SPDX-License-Identifier: Apache-2.0
"""Tests that ``list`` leads a second person to complete a key block."""

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.keys import key

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("labels", ["dan dan/spare dan/witness", "dan/spare"])
def test_list_has_the_command_that_blocks_exactly_the_requested_keys(people: CliOrg, labels: str) -> None:
    key_ids = frozenset(key(label).id for label in labels.split())
    people.org.block("dan", "alice", keys=key_ids)
    assert "asked to block" not in people.run("alice", "list").text

    screen = people.run("bob", "list").text
    assert "alice asked to block keys of dan." in screen
    _, _, arguments = screen.rpartition("quorumseal ")
    people.run("bob", f"{arguments} --yes")

    assert people.org.state.blocked == key_ids
    assert "asked to block" not in people.run("carol", "list").text
