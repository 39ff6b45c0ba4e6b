# SPDX-License-Identifier: Apache-2.0
"""The policy names where each product is built from, and its signers read that."""

import pytest

from quorumseal.governance.commented_file import write_plan
from quorumseal.governance.description import describe
from quorumseal.governance.differences import compare_policies
from quorumseal.governance.plan import plan_of
from quorumseal.governance.policy_file import read_plan
from quorumseal.governance.workability import check_plan
from quorumseal.refusal import Refusal
from quorumseal.value import replace
from tests.governance.acme import GovernedOffice

STATE = GovernedOffice().state
FILE = write_plan(plan_of(STATE.root, STATE.policy))


def with_source(line: str) -> str:
    return FILE.replace("[sources]\n", f"[sources]\n{line}\n")


def test_a_source_is_read_written_and_said_and_to_drop_it_weakens() -> None:
    plan = read_plan(with_source('widget = "github.com/acme/widget@refs/tags/v*"'))
    assert read_plan(write_plan(plan)) == plan
    named = replace(STATE.policy, notes=replace(STATE.terms, sources=plan.terms.sources).to_json())
    assert "widget is built from github.com/acme/widget@refs/tags/v*" in str(describe(STATE.root, named))
    for old, new, weakens in ((STATE.policy, named, False), (named, STATE.policy, True)):
        found = compare_policies(STATE.root, old, STATE.root, new)
        assert [each.weakens for each in found if "github.com/acme" in str(each)] == [weakens]


@pytest.mark.parametrize(
    "line", ['widget = "https://github.com/a/b"', 'widget = "github.com/a/b.git"', 'other = "github.com/a/b"']
)
def test_a_source_that_nothing_would_match_is_a_mistake(line: str) -> None:
    with pytest.raises(Refusal, match="source"):
        check_plan(read_plan(with_source(line)), is_founding=False)
