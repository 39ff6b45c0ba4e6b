# SPDX-License-Identifier: Apache-2.0
"""Tests the line with which the audit summarizes a policy change."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from tests.auditor.harness import ask, auditable_org, check
from tests.harness.documents import DAY, names, signer
from tests.harness.in_memory_org import POLICY, SETTINGS

WITHOUT_RITA = tuple(listed for listed in POLICY.signers if listed.name != "rita")
HENRY = signer("henry", "managers")
LATER_DEADLINE = replace(SETTINGS, deadline=9 * DAY).to_json()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"signers": (*POLICY.signers, HENRY)}, "signed a policy that added henry"),
        ({"signers": (*WITHOUT_RITA, HENRY)}, "signed a policy that added henry and removed rita"),
        (
            {"signers": (*WITHOUT_RITA, signer("rita", "managers security"))},
            "signed a policy that changed the roles of rita",
        ),
        (
            {"signers": (*WITHOUT_RITA, signer("rita/new", "managers"))},
            "signed a policy that changed the keys of rita",
        ),
        (
            {
                "rules": tuple(
                    replace(rule, products=names("widget gadget gizmo")) for rule in POLICY.rules[:2]
                )
            },
            (
                "relaxed a control in a policy that added the release and revoke rules for gizmo and "
                "removed the break-glass and hold rules for gadget and widget"
            ),
        ),
        (
            {"rules": (replace(POLICY.rules[0], veto=frozenset()), *POLICY.rules[1:])},
            "relaxed a control in a policy that changed the release rule for gadget and widget",
        ),
        (
            {"signers": (*POLICY.signers, HENRY), "notes": LATER_DEADLINE},
            "signed a policy that added henry and made 1 other change",
        ),
        ({"notes": LATER_DEADLINE}, "changed the policy"),
    ],
)
def test_a_policy_change_says_who_joined_or_left_and_which_rules_changed(
    changes: dict[str, Any], message: str
) -> None:
    org = auditable_org()

    org.change(**changes)

    assert ask(org, "policies")[-1]["message"] == f"alice and bob {message}"
    assert message in check(org).text
