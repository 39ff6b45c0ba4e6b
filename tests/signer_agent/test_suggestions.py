# SPDX-License-Identifier: Apache-2.0
"""A mistyped name gets a suggestion. ``tests/cli/test_main.py`` has more cases for commands and options."""

import pytest

from tests.harness.cli_org import CliOrg

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("line", "suggestion"),
    [
        ("status", '"quorumseal show"'),
        ("start", '"quorumseal request"'),
        ("policy shwo", '"quorumseal policy show"'),
        ("list --limt 3", "--limit"),
        ("list wigdet", "widget"),
        ("approve widget@1.0 --role enginering", "engineering"),
        ("policy edit policy.toml", "security"),
        ("list gizmo", None),
    ],
)
def test_a_mistyped_name_is_refused_with_a_suggestion(
    people: CliOrg, line: str, suggestion: str | None
) -> None:
    people.org.submit_request()
    policy = people.run("alice", "policy show --toml").out
    (people.directory / "policy.toml").write_text(policy.replace("security = 1", "secruity = 1"))
    answer = people.run("alice", line, exit_code=None)
    assert answer.exit in (2, 3)
    assert f"Did you mean {suggestion}?" in answer.text if suggestion else "Did you mean" not in answer.text
