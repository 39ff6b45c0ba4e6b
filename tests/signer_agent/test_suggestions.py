# SPDX-License-Identifier: Apache-2.0
"""A mistyped name gets a suggestion. ``tests/cli/test_main.py`` has more cases for commands and options."""

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT

pytestmark = pytest.mark.slow

TAKE_A_RELEASE = (
    *("show", "review", "approve", "wait", "fetch", "cancel", "publish", "request"),
    *(
        "extend --deadline 1d",
        "reject --reason X",
        "report --reason X",
        "revoke --reason X",
        "hold --reason X",
    ),
)


@pytest.mark.parametrize(
    ("line", "suggestion"),
    [
        ("status", '"quorumseal show"'),
        ("start", '"quorumseal request"'),
        ("policy shwo", '"quorumseal policy show"'),
        ("list --limt 3", "--limit"),
        ("list wigdet", "widget"),
        (f"request wigdet@2.0 {ARTIFACT}", "widget"),
        (f"break-glass widgets@2.0 {ARTIFACT} --reason X", "widget"),
        *((f"{command} wigdet@1.0", "widget") for command in TAKE_A_RELEASE),
        *((f"{command} widget@v1.0.0", "widget@1.0") for command in TAKE_A_RELEASE),
        ("approve widget@1.0 --role enginering", "engineering"),
        ("policy check policy.toml", "security"),
        ("show gizmo@1.0", None),
        ("show widget@0.1", None),
        ("revoke widget@1.1 --reason X", None),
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
