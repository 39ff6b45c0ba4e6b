# SPDX-License-Identifier: Apache-2.0
"""Tests for how ceremonies end, and for who is expected to decide until then."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rules.pending_approvers import (
    count_at_best,
    invited_approvers,
    possible_reviewers,
    who_could_veto,
)
from quorumseal.rules.termination import find_covering_stop, find_end_reason
from tests.harness.documents import MINUTE, need, subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.kernel.results import OK
from tests.rules.submission_helpers import approves, force_approvals, org_releasing

ALL = {"quorum": (need("engineering", 2), need("security", 2))}
TWO_FILES = (subject("widget.tar", b"source"), subject("widget.exe", b"program"))


@pytest.mark.parametrize(
    ("rule", "acts", "expected"),
    [
        ({}, "+alice", None),
        ({}, "+alice +carol", EndReason.COMMITTED),
        ({}, "+alice -carol", EndReason.REJECTED),
        ({}, "+alice -rita", EndReason.CANCELED),
        ({}, "+alice -alice +carol", None),
        ({}, "-alice +carol +bob/phone", EndReason.COMMITTED),
        ({}, "-alice -bob", EndReason.REJECTED),
        (ALL, "-alice", EndReason.REJECTED),
        ({}, "!rita", EndReason.VOID),
        ({}, "+carol !carol +alice", None),
        ({}, "+carol !carol +alice +dan", EndReason.COMMITTED),
        ({}, "!carol !dan", EndReason.VOID),
    ],
)
def test_a_request_ends_as_soon_as_approvals_rejections_or_blocks_decide_its_outcome(
    rule: dict[str, Any], acts: str, expected: EndReason | None
) -> None:
    org = org_releasing(**rule)
    asked = org.submit_request()
    for act in acts.split():
        if act[0] == "!":
            org.block(act[1:], "alice bob")
        else:
            (org.approve if act[0] == "+" else org.reject)(asked, act[1:])
    assert org.ceremony_state_of(asked).ending is expected


def test_the_first_commit_ends_the_other_requests_for_its_version() -> None:
    org = InMemoryOrg()
    others = (
        org.submit_request("bob"),
        org.submit_request("dan", artifacts=(subject(content=b"evil"),)),
        org.submit_request("bob", "break-glass"),
    )
    later = org.submit_request("bob", version="2.0")
    org.release()
    assert [org.ceremony_state_of(request).ending for request in (*others, later)] == [
        EndReason.SUPERSEDED
    ] * 3 + [None]


def test_a_revocation_ends_a_request_for_its_bytes_and_a_hold_does_not() -> None:
    org = InMemoryOrg()
    org.release()
    asked = org.submit_request(version="2.0", artifacts=(subject(),))
    org.release(action="hold")
    assert org.ceremony_state_of(asked).ending is None
    org.release(action="revoke")
    assert org.ceremony_state_of(asked).ending is EndReason.SUPERSEDED


def test_each_role_is_invited_until_it_is_complete_or_the_request_ends() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    security = ("carol", "dan")
    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {
        "engineering": ("alice", "bob"),
        "security": security,
    }
    org.approve(asked, "alice")
    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {
        "engineering": (),
        "security": security,
    }
    org.reject(asked, "rita")
    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {"engineering": (), "security": ()}


def test_a_signer_with_a_blocked_key_stays_a_pending_approver_only_with_another_key() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "dan")
    org.block("dan", "dan")
    org.block("carol", "carol")
    assert invited_approvers(org.ceremony_state_of(asked), org.state)["security"] == ("dan",)
    org.wait(MINUTE)
    assert approves(org, asked, "dan") == "key.blocked"
    assert approves(org, asked, "dan/spare") == OK


@pytest.mark.parametrize(("by", "objectors"), [("carol", {"carol"}), ("rita", set())])
def test_a_requester_who_cancels_is_not_listed_as_an_objector(by: str, objectors: set[str]) -> None:
    org = InMemoryOrg()
    assert org.ceremony_state_of(org.reject(org.submit_request(), by)).objectors == objectors


@pytest.mark.parametrize(
    ("requested", "committed", "is_covered"), [("hold", "revoke", True), ("revoke", "hold", False)]
)
def test_a_revocation_covers_a_hold_but_not_the_reverse(
    requested: str, committed: str, is_covered: bool
) -> None:
    org = InMemoryOrg()
    org.release()
    asked = org.submit_request("bob", requested)
    org.release(action=committed)

    covering = find_covering_stop(org.ceremony_state_of(asked), org.store)
    assert (covering is not None) is is_covered


def test_a_hold_of_all_files_ends_a_request_to_hold_some_of_them() -> None:
    org = InMemoryOrg()
    org.release(artifacts=TWO_FILES)
    asked = org.submit_request("bob", "hold", artifacts=TWO_FILES[:1])

    org.release(action="hold", artifacts=TWO_FILES)

    assert org.ceremony_state_of(asked).ending is EndReason.SUPERSEDED


def test_a_revocation_of_some_files_does_not_end_a_request_to_revoke_more() -> None:
    org = InMemoryOrg()
    org.release(artifacts=TWO_FILES)
    asked = org.submit_request("bob", "revoke", artifacts=TWO_FILES)

    revocation = org.release(action="revoke", artifacts=TWO_FILES[:1])

    assert org.ceremony_state_of(revocation).is_committed
    assert org.ceremony_state_of(asked).ending is None


def test_a_hold_that_is_committed_late_ends_a_request_that_was_made_after_its_approvals() -> None:
    org = InMemoryOrg()
    org.release()
    first = force_approvals(org, org.submit_request(action="hold"))
    second = org.submit_request("bob", "hold")

    org.wait(MINUTE)

    assert org.ceremony_state_of(first).is_committed
    assert org.ceremony_state_of(second).ending is EndReason.SUPERSEDED


def test_an_invalid_request_that_a_dishonest_coordinator_logged_must_end_as_void() -> None:
    org = InMemoryOrg()
    on_behalf_of_nobody = org.ceremony_state_of(org.force_request("ci"))

    assert find_end_reason(on_behalf_of_nobody, org.state, org.store, at=org.now) is EndReason.VOID


def test_a_later_release_does_not_cover_a_revocation() -> None:
    org = InMemoryOrg()
    org.release(action="break-glass")
    asked = org.submit_request("bob", "revoke")
    org.release()

    assert find_covering_stop(org.ceremony_state_of(asked), org.store) is None


def test_nobody_can_review_veto_or_approve_a_request_without_a_rule() -> None:
    org = InMemoryOrg()
    ceremony = org.ceremony_state_of(org.submit_request()).ceremony
    ceremony = replace(ceremony, request=replace(ceremony.request, product="unknown"))

    assert not possible_reviewers(ceremony, frozenset())
    assert not who_could_veto(ceremony, frozenset())
    assert not count_at_best(ceremony, frozenset()).is_approved


def test_a_rejection_stays_final_after_its_key_is_blocked() -> None:
    org = InMemoryOrg()
    asked = org.reject(org.submit_request(), "bob")
    state = replace(org.state, blocked=frozenset({key("bob").id}))

    assert invited_approvers(org.ceremony_state_of(asked), state)["engineering"] == ("alice",)


def test_a_signer_whose_keys_are_all_blocked_cannot_veto() -> None:
    org = InMemoryOrg()
    ceremony = org.ceremony_state_of(org.submit_request()).ceremony
    assert {"carol", "dan"} <= set(who_could_veto(ceremony, org.state.blocked))

    org.block("carol", "carol")
    org.block("dan", "dan", keys=frozenset({key("dan").id}))

    vetoers = who_could_veto(ceremony, org.state.blocked)
    assert "carol" not in vetoers
    assert "dan" in vetoers  # He still has a spare key.
