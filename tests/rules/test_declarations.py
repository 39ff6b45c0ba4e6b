# SPDX-License-Identifier: Apache-2.0
"""Extensions, reminders and reports."""

from quorumseal.rules.ceremony_state import EndReason
from quorumseal.rules.notes import Extension, Reminder, Report
from tests.harness.documents import DAY, HOUR, MINUTE
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.table_tests import for_each_row
from tests.kernel.results import FOREIGN, OK, TICK
from tests.rules.submission_helpers import declares


@for_each_row(
    "by, days, expected",
    [
        ("rita", [4, 7], OK),
        ("ci", [4], OK),
        ("alice", [4], "extension.not_allowed"),
        ("rita", [3], "extension.deadline"),
        ("rita", [8], "extension.deadline"),
        ("rita", [4, 5, 6], "extension.too_many"),
    ],
)
def test_the_requester_extends_a_few_times_up_to_the_expiry(by: str, days: list[int], expected: str) -> None:
    office = InMemoryOrg()
    asked = office.ask("ci", on_behalf_of="rita")
    answers = [
        declares(office, Extension, by, request=asked.digest, deadline=office.now + each * DAY)
        for each in days
    ]
    assert answers == [OK] * (len(days) - 1) + [expected]


def test_an_extension_moves_the_end_and_revives_nothing() -> None:
    office = InMemoryOrg()
    asked = office.ask()
    office.declare(Extension, "rita", request=asked.digest, deadline=office.now + 4 * DAY)
    office.wait(4 * DAY - TICK)
    assert office.case(asked).ending is None
    office.now += TICK
    assert (
        declares(office, Extension, "rita", request=asked.digest, deadline=asked.expires)
        == "ceremony.expired"
    )
    office.wait(TICK)
    assert office.case(asked).ending is EndReason.EXPIRED


def test_reminders_are_an_hour_apart_and_nobody_uses_up_anothers() -> None:
    office = InMemoryOrg()
    asked = office.ask()
    for _ in range(10):
        assert declares(office, Reminder, "bob", request=asked.digest) == OK
        office.wait(HOUR - TICK)
        assert declares(office, Reminder, "rita", request=asked.digest) == "reminder.too_soon"
        office.wait(TICK)
    answers = [declares(office, Reminder, by, request=asked.digest) for by in ("bob", "bob/phone", "rita")]
    assert answers == ["reminder.too_many", "statement.passkey", OK]
    assert declares(office, Reminder, "dan", request=office.approve(asked).digest) == "ceremony.committed"


def test_persons_report_on_a_break_glass_a_few_times_and_under_any_later_policy() -> None:
    office = InMemoryOrg()
    plain, urgent = office.release(), office.release("2.0", "break-glass")
    office.change()
    answers = []
    for by, about in ("alice", plain), ("ci", urgent), *[("alice", urgent)] * 4, ("bob", urgent):
        office.wait(MINUTE)
        answers.append(declares(office, Report, by, request=about.digest, text=FOREIGN))
    assert answers == ["report.needless", "report.not_allowed", OK, OK, OK, "report.too_many", OK]
    assert [each.signer for each in office.case(urgent).declarations(Report)] == ["alice"] * 3 + ["bob"]
