# SPDX-License-Identifier: Apache-2.0
"""Tests for the checks on a request that do not depend on the policy."""

from typing import Any

import pytest

from quorumseal.kernel.documents import NOTHING
from tests.harness.documents import DAY, START, names, request, subject
from tests.harness.example_org import FIRST
from tests.kernel.results import FOREIGN, MALFORMED, OK, TICK, answer, reread


@pytest.mark.parametrize(
    ("case", "action", "changes", "expected"),
    [
        ("it expires as it is signed", "release", {"expires": START}, MALFORMED),
        ("it expires before", "release", {"expires": START - TICK}, MALFORMED),
        ("it expires just after", "release", {"expires": START + TICK}, OK),
        ("after 90 days", "release", {"expires": START + 90 * DAY}, OK),
        ("later", "release", {"expires": START + 90 * DAY + TICK}, MALFORMED),
        ("one name twice", "release", {"artifacts": (subject("a", b"1"), subject("a", b"2"))}, MALFORMED),
        ("one content twice", "release", {"artifacts": (subject("a"), subject("b"))}, OK),
        ("no artifacts", "release", {"artifacts": ()}, MALFORMED),
        ("no artifacts", "break-glass", {"artifacts": ()}, MALFORMED),
        ("no artifacts", "revoke", {"artifacts": ()}, OK),
        ("no artifacts", "hold", {"artifacts": ()}, OK),
        ("it lifts", "release", {"lifts": names(FOREIGN)}, OK),
        ("it lifts", "break-glass", {"lifts": names(FOREIGN)}, MALFORMED),
        ("it lifts", "revoke", {"lifts": names(FOREIGN)}, MALFORMED),
        ("it lifts", "hold", {"lifts": names(FOREIGN)}, MALFORMED),
    ],
)
def test_a_request_with_inconsistent_fields_is_refused(
    case: str, action: str, changes: dict[str, Any], expected: str
) -> None:
    assert answer(reread, request("rita", FIRST.policy, START, action, **changes)) == expected, case


@pytest.mark.parametrize(("size", "expected"), [(1000, OK), (1001, MALFORMED)])
def test_a_request_has_up_to_a_thousand_artifacts(size: int, expected: str) -> None:
    artifacts = tuple(subject(str(number)) for number in range(size))
    assert answer(reread, request("rita", FIRST.policy, START, artifacts=artifacts)) == expected


def test_the_requesters_are_the_signer_and_the_person_on_whose_behalf_they_sign() -> None:
    assert request("rita", FIRST.policy, START).requesters == {"rita"}
    assert request("ci", FIRST.policy, START, on_behalf_of="rita").requesters == {"ci", "rita"}


@pytest.mark.parametrize(
    ("action", "subjects"),
    [("release", (subject(),)), ("break-glass", NOTHING), ("revoke", NOTHING), ("hold", NOTHING)],
)
def test_only_regular_release_approvals_have_the_artifacts_as_subjects(action: str, subjects: object) -> None:
    assert request("rita", FIRST.policy, START, action).approval_subjects == subjects
