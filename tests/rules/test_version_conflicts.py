# SPDX-License-Identifier: Apache-2.0
"""One version has one set of bytes; break-glass and holds are few."""

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.rules.ceremony_state import EndReason
from quorumseal.rules.notes import Report
from tests.harness.documents import DAY, MINUTE, subject
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.table_tests import for_each_row
from tests.kernel.results import FOREIGN, OK
from tests.rules.submission_helpers import asks, office_with

SAME, OTHER = (subject(),), (subject(content=b"other"),)


def lifting(office: InMemoryOrg, *taken_back: Request) -> frozenset[str]:
    return frozenset(office.case(each).chain[-1].entry.digest for each in taken_back)


@pytest.mark.slow
@for_each_row(
    "before, asked, expected",
    [
        ("release", "release 1.0 same", "request.already_approved"),
        ("release", "release 1.0 other", "request.other_bytes"),
        ("release", "release 2.0 same", OK),
        ("release", "break-glass 1.0 same", "request.already_approved"),
        ("break-glass", "release 1.0 same", OK),
        ("break-glass", "release 1.0 other", "request.other_bytes"),
        ("break-glass", "break-glass 1.0 same", "request.already_approved"),
        ("release revoke", "release 1.0 other", "release.revoked"),
        ("release revoke", "break-glass 2.0 same", "release.revoked"),
        ("release revoke", "release 2.0 other", OK),
        ("release revoke", "release 1.0 same lifting", OK),
        ("release revoke", "release 1.0 other lifting", OK),
        ("release revoke", "revoke 1.0 same", "request.already_revoked"),
        ("release revoke", "hold 1.0 same", "request.already_revoked"),
        ("release hold", "release 1.0 same", "release.held"),
        ("release hold", "release 2.0 same", "release.held"),
        ("release hold", "release 1.0 same lifting", OK),
        ("release hold", "release 1.0 other lifting", "request.other_bytes"),
        ("release hold", "revoke 1.0 same", OK),
        ("release hold revoke", "release 1.0 same", "release.revoked"),
        ("release hold", "hold 1.0 same", OK),
        ("release hold hold", "hold 1.0 same", "hold.repeated"),
        ("release", "revoke 1.0 other", "request.foreign_bytes"),
        ("release", "revoke 2.0 same", "release.unknown"),
    ],
)
def test_what_may_be_asked_follows_from_what_was_approved(before: str, asked: str, expected: str) -> None:
    office = InMemoryOrg()
    done = [office.release(action=each) for each in before.split()]
    action, version, content, *lifts = asked.split()
    lifted = lifting(office, *done[1:]) if lifts else frozenset()
    office.wait(MINUTE)
    assert (
        asks(office, "rita", action, version, artifacts=SAME if content == "same" else OTHER, lifts=lifted)
        == expected
    )


def test_a_version_keeps_its_spelling() -> None:
    office = InMemoryOrg()
    other = office.ask("bob", version="1.0-RC1")
    office.release("1.0-rc1")
    assert (office.case(other).ending, asks(office, version="1.0-RC1")) == (
        EndReason.SUPERSEDED,
        "request.version_case",
    )


def test_a_revocation_of_shared_bytes_does_not_free_another_version_for_others() -> None:
    office = InMemoryOrg()
    office.release()
    office.release("2.0", artifacts=SAME)
    lifts = lifting(office, office.release(action="revoke"))
    assert asks(office, version="2.0", artifacts=OTHER, lifts=lifts) == "request.other_bytes"


def test_a_release_is_revoked_again_for_more_files_or_after_a_lift() -> None:
    office = InMemoryOrg()
    office.release()
    revocations = office.release(action="revoke", artifacts=()), office.release(action="revoke")
    office.release(lifts=lifting(office, *revocations))
    assert asks(office, action="revoke") == OK


def test_a_request_that_lifts_a_hold_outlives_it() -> None:
    office = InMemoryOrg()
    office.release()
    lifts = lifting(office, office.release(action="hold"))
    office.wait(2 * DAY)
    asked = office.ask(lifts=lifts)
    office.wait(2 * DAY)
    assert office.case(office.approve(asked)).is_committed
    assert asks(office, lifts=lifts) == "request.already_approved"


def test_after_a_loss_a_release_whose_entries_are_gone_is_revoked_by_its_version_alone() -> None:
    """With a thousand invented hashes in each, 95 revocations filled the status file for good."""
    office = InMemoryOrg()
    office.change(log=witnessed_log(origin="log.acme.example/2"))
    assert asks(office, action="revoke") == "request.foreign_bytes"
    assert asks(office, action="revoke", artifacts=()) == OK


def test_a_release_that_no_witness_saw_in_time_is_asked_for_again() -> None:
    office = InMemoryOrg()
    office.release(witness="")
    assert asks(office, "bob") == "request.already_approved"
    office.wait(7 * DAY)
    assert asks(office, "bob") == OK


def test_break_glass_has_a_quota_for_each_product_and_quarter() -> None:
    office = office_with(break_glass_per_quarter=1)
    waiting = office.ask("bob", "break-glass", "2.0")
    first = office.release(action="break-glass")
    assert office.case(waiting).ending is EndReason.VOID
    office.declare(Report, "alice", request=first.digest, text=FOREIGN)
    assert asks(office, action="break-glass", version="3") == "break_glass.quota"
    assert asks(office, action="break-glass", version="3", product="gadget") == OK
    office.wait(91 * DAY)
    assert asks(office, action="break-glass", version="3") == OK


def test_an_overdue_report_stops_the_next_break_glass() -> None:
    office = InMemoryOrg()
    first = office.release(action="break-glass")
    assert asks(office, action="break-glass", version="2") == OK
    office.wait(3 * DAY)
    assert asks(office, action="break-glass", version="3") == "break_glass.report_due"
    office.declare(Report, "alice", request=first.digest, text=FOREIGN)
    assert asks(office, action="break-glass", version="3") == OK
