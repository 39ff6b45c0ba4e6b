# SPDX-License-Identifier: Apache-2.0
"""Tests for deadline extensions and break-glass reports."""

import pytest

from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.extensions_and_reports import check_declaration
from quorumseal.statements.notes import Extension, Report, RequestDeclaration
from tests.harness.documents import DAY, MINUTE
from tests.harness.in_memory_org import InMemoryOrg
from tests.kernel.results import FOREIGN, OK, TICK, answer
from tests.rules.submission_helpers import declares


@pytest.mark.parametrize(
    ("by", "days", "expected"),
    [
        ("rita", [4, 7], OK),
        ("ci", [4], OK),
        ("alice", [4, 7], OK),
        ("dan", [4, 5, 6], "statement.quota extensions"),
        ("rita", [3], "request.deadline extension"),
        ("rita", [8], "request.deadline extension"),
        ("rita", [4, 5, 6], "statement.quota extensions"),
    ],
)
def test_requesters_and_approvers_can_extend_a_deadline_a_limited_number_of_times_up_to_the_expiry(
    by: str, days: list[int], expected: str
) -> None:
    org = InMemoryOrg()
    asked = org.submit_request("ci", on_behalf_of="rita")
    answers = [
        declares(org, Extension, by, request=asked.digest, deadline=org.now + day * DAY) for day in days
    ]
    assert answers == [OK] * (len(days) - 1) + [expected]


@pytest.mark.parametrize("by", ["rita", "ci"])
def test_someone_who_neither_made_a_request_nor_can_approve_it_cannot_extend_it(by: str) -> None:
    org = InMemoryOrg()
    asked = org.submit_request("alice")
    deadline = org.ceremony_state_of(asked).deadline
    refusal = declares(org, Extension, by, request=asked.digest, deadline=asked.expires)
    assert refusal == "statement.not_allowed extension"
    assert org.ceremony_state_of(asked).deadline == deadline


def test_one_approver_cannot_use_up_the_extensions_of_the_others() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    deadline = org.ceremony_state_of(asked).deadline
    answers = [
        declares(org, Extension, by, request=asked.digest, deadline=deadline + minutes * MINUTE)
        for minutes, by in enumerate(["bob", "bob", "bob", "carol", "rita"], start=1)
    ]
    assert answers == [OK, OK, "statement.quota extensions", OK, OK]
    assert org.ceremony_state_of(asked).deadline == deadline + 5 * MINUTE


def test_an_extension_postpones_the_timeout_but_cannot_revive_an_expired_request() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    org.declare(Extension, "rita", request=asked.digest, deadline=org.now + 4 * DAY)
    org.wait(4 * DAY - TICK)
    assert org.ceremony_state_of(asked).ending is None
    org.now += TICK
    assert (
        declares(org, Extension, "rita", request=asked.digest, deadline=asked.expires) == "ceremony.expired"
    )
    org.wait(TICK)
    assert org.ceremony_state_of(asked).ending is EndReason.EXPIRED
    assert declares(org, Extension, "bob", request=asked.digest, deadline=asked.expires) == "ceremony.expired"


def test_an_extension_is_refused_from_a_passkey_and_after_the_request_has_ended() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    fields = {"request": asked.digest, "deadline": asked.expires}
    assert declares(org, Extension, "bob/phone", **fields) == "statement.passkey"
    org.approve(asked)
    assert declares(org, Extension, "dan", **fields) == "ceremony.ended committed"


def test_each_person_can_file_three_break_glass_reports_even_after_a_policy_change() -> None:
    org = InMemoryOrg()
    plain = org.release()
    urgent = org.release("2.0", "break-glass")
    org.change()
    answers = []
    for by, about in ("alice", plain), ("ci", urgent), *[("alice", urgent)] * 4, ("bob", urgent):
        org.wait(MINUTE)
        answers.append(declares(org, Report, by, request=about.digest, text=FOREIGN))
    assert answers == [
        "request.mismatch report",
        "statement.not_allowed report",
        OK,
        OK,
        OK,
        "statement.quota reports",
        OK,
    ]
    assert [report.signer for report in org.ceremony_state_of(urgent).declarations(Report)] == [
        "alice"
    ] * 3 + ["bob"]


def test_a_declaration_of_an_unknown_kind_is_refused() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    unknown = RequestDeclaration(signer="rita", signed_at=org.now, request=asked.digest)
    arguments = org.ceremony_state_of(asked), org.state.policy, org.state.settings
    assert answer(check_declaration, unknown, *arguments, at=org.now) == "statement.unreadable"
