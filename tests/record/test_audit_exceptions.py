# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.record.audit_exceptions import ExceptionKind, exception_kinds
from tests.harness.documents import subject
from tests.harness.findings import SCRIPT, org_with_findings
from tests.harness.in_memory_org import InMemoryOrg


def kinds_of_last_request(org: InMemoryOrg) -> list[ExceptionKind]:
    record = org.record()
    return exception_kinds(record, record.requests[-1])


@pytest.mark.parametrize(
    ("actions", "expected"),
    [
        (["release"], []),
        (["break-glass"], [ExceptionKind.BREAK_GLASS]),
        (["release", "hold"], [ExceptionKind.HOLD_OR_REVOCATION]),
        (["release", "revoke"], [ExceptionKind.HOLD_OR_REVOCATION]),
    ],
)
def test_every_approved_action_but_a_regular_release_is_an_exception(
    actions: list[str], expected: list[ExceptionKind]
) -> None:
    org = org_with_findings()
    for action in actions:
        org.release(action=action)
    assert kinds_of_last_request(org) == expected


def test_break_glass_request_that_is_still_open_is_not_an_exception() -> None:
    org = org_with_findings()
    org.submit_request(action="break-glass")
    assert kinds_of_last_request(org) == []


def test_release_that_was_approved_with_a_warning_is_an_exception() -> None:
    org = org_with_findings()
    org.approve(org.submit_request(), notes=org.decision_notes(SCRIPT))
    assert kinds_of_last_request(org) == [ExceptionKind.ACCEPTED_WARNINGS]


@pytest.mark.parametrize(
    ("content", "expected"), [(b"rejected", [ExceptionKind.EARLIER_REJECTION]), (b"fixed", [])]
)
def test_release_after_a_rejection_is_an_exception_only_if_it_has_a_rejected_file(
    content: bytes, expected: list[ExceptionKind]
) -> None:
    org = org_with_findings()
    org.reject(org.submit_request(artifacts=(subject(content=b"rejected"),)), "carol")
    org.approve(org.submit_request("bob", artifacts=(subject(content=content),)))
    assert kinds_of_last_request(org) == expected
