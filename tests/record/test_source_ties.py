# SPDX-License-Identifier: Apache-2.0
"""Tests which reports count for a release's files, and when an emergency would skip the rebuilders."""

from datetime import timedelta

import pytest

from quorumseal.record.source_ties import SourceTies, VersionDecisions, list_rebuilders
from tests.harness.documents import subject
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.rebuilders import (
    BINARY,
    LOCAL_COPIES,
    MATCHING_BUILD,
    OTHER_PROGRAMS,
    PROGRAMS,
    approve,
    org_with_rebuilders,
)


def ties_of(org: InMemoryOrg) -> SourceTies:
    return org.record().requests[-1].ties


def skipped(org: InMemoryOrg) -> str:
    found = ties_of(org).skipped
    return f"{found.problem}: {' '.join(found.names)}" if found else ""


def test_a_report_counts_only_for_exactly_its_files_in_any_request_for_the_version() -> None:
    org = org_with_rebuilders()
    org.cancel(approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD), "rita")

    org.cancel(org.submit_request(artifacts=(*PROGRAMS, subject("notes", b"3"))), "rita")
    assert ties_of(org).reports == {}
    org.submit_request(artifacts=PROGRAMS[::-1])
    assert ties_of(org).reports == {"left": (MATCHING_BUILD,)}


def test_an_earlier_requester_can_report_a_gap_but_no_tie() -> None:
    org = org_with_rebuilders()
    org.cancel(org.submit_request("alice", artifacts=OTHER_PROGRAMS), "alice")
    request = org.submit_request(artifacts=PROGRAMS)
    assert not ties_of(org).has_gap

    approve(org, request, "alice", LOCAL_COPIES, BINARY)
    assert ties_of(org).has_gap
    assert ties_of(org).reports == {}


def test_a_passkey_and_a_signer_who_has_rejected_since_report_nothing() -> None:
    org = org_with_rebuilders()
    request = approve(org, org.submit_request(artifacts=PROGRAMS), "alice", LOCAL_COPIES)
    approve(org, request, "bob/phone", LOCAL_COPIES)
    assert list(ties_of(org).reports) == ["alice"]

    org.reject(request, "alice")
    assert ties_of(org).reports == {}


def test_a_block_removes_a_rebuilders_approval_but_not_its_rejection() -> None:
    org = org_with_rebuilders()
    request = approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD)
    org.block("left", "left")
    assert ties_of(org).reports == {}
    assert skipped(org) == "silent: left right"

    org.reject(request, "right", "")
    org.block("right", "right")
    assert skipped(org) == "rejected: right"


@pytest.mark.parametrize(
    ("needed", "approving", "expected"),
    [(1, "", "silent: left right"), (1, "left", ""), (2, "left", "silent: right"), (2, "left right", "")],
)
def test_rebuilders_are_skipped_until_enough_of_them_have_approved(
    needed: int, approving: str, expected: str
) -> None:
    org = org_with_rebuilders(needed)
    approve(org, org.submit_request(artifacts=PROGRAMS), approving)
    assert skipped(org) == expected


@pytest.mark.parametrize(
    ("requester", "requester_counts", "expected"),
    [("rita", False, ""), ("erin", True, ""), ("erin", False, "silent: left right")],
)
def test_rebuilders_are_not_skipped_if_an_eligible_person_could_take_their_seat(
    requester: str, requester_counts: bool, expected: str
) -> None:
    org = org_with_rebuilders(builders="erin", requester_counts=requester_counts)
    org.submit_request(requester, artifacts=PROGRAMS)
    assert skipped(org) == expected


def test_a_rebuilder_that_approved_a_decoy_has_decided_on_other_files() -> None:
    org = org_with_rebuilders()
    org.cancel(approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD), "rita")
    org.submit_request(artifacts=OTHER_PROGRAMS)
    assert skipped(org) == "other-files: left"


def test_a_rejection_counts_beside_enough_approvals_until_that_rebuilder_approves_the_files() -> None:
    org = org_with_rebuilders()
    request = approve(org, org.submit_request(artifacts=PROGRAMS), "left", MATCHING_BUILD)
    org.cancel(org.reject(request, "right", ""), "rita")
    again = org.submit_request(artifacts=PROGRAMS)
    assert skipped(org) == "rejected: right"

    approve(org, again, "right", MATCHING_BUILD)
    assert skipped(org) == ""


def test_a_revocation_of_the_same_files_has_no_ties() -> None:
    org = org_with_rebuilders()
    approve(org, org.submit_request(artifacts=PROGRAMS), "alice carol left", BINARY)
    org.submit_request("rita", "revoke", artifacts=PROGRAMS)
    assert not ties_of(org).has_gap


def test_a_machine_that_can_request_is_no_rebuilder_and_a_product_without_a_rule_has_none() -> None:
    assert list_rebuilders(org_with_rebuilders().state.policy, "widget") == {"left", "right"}
    assert list_rebuilders(POLICY, "widget") == set()

    draft = org_with_findings().draft(product="unknown")
    assert VersionDecisions([], frozenset()).find_skipped_rebuilders(draft, POLICY) is None


def test_someone_else_cannot_free_the_requesters_seat_by_escalating() -> None:
    org = org_with_rebuilders(builders="erin")
    org.escalate(org.submit_request("erin", artifacts=PROGRAMS), "alice")
    assert skipped(org) == "silent: left right"


@pytest.mark.parametrize(("decision", "counts"), [("", (0, 1)), ("approve", (1, 0)), ("reject", (1, 0))])
def test_the_record_of_an_emergency_has_the_warning_once_whoever_signs_it(
    decision: str, counts: tuple[int, int]
) -> None:
    org = org_with_rebuilders()
    regular = org.submit_request(artifacts=OTHER_PROGRAMS if decision == "approve" else PROGRAMS)
    if decision == "approve":
        approve(org, regular, "left")
    if decision == "reject":
        org.reject(regular, "left", "")
    assert org.record().findings == ()

    emergency = org.submit_request("bob", "break-glass", artifacts=PROGRAMS)
    record = org.record()
    assert (record.verdict.critical_count, record.verdict.warning_count) == counts

    (unsigned,) = record.findings
    approve(org, emergency, "alice", unsigned.finding)
    assert [shared.signed_by for shared in org.record().findings] == [("alice",)]


def test_a_later_veto_is_not_said_to_have_ended_what_the_rebuilders_rejected() -> None:
    org = org_with_rebuilders(needed=2)
    org.reject(org.submit_request(artifacts=PROGRAMS), "left", "")
    org.now += timedelta(minutes=1)
    org.reject(org.submit_request(artifacts=PROGRAMS), "carol")
    assert [request.ended_by for request in org.record().requests] == [("left",), ("carol",)]
