# SPDX-License-Identifier: Apache-2.0
"""Tests that a veto applies to its version: every other request must list it, or cannot be committed."""

from typing import Any

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import RequestNotes
from tests.harness.agents import branch_of, code_of
from tests.harness.documents import DAY, approval, rejection, sign
from tests.harness.in_memory_org import ROLES, InMemoryOrg, witnessed_log


def notes_listing(org: InMemoryOrg, vetoes: Any) -> dict[str, Any]:
    return {**RequestNotes(deadline=org.now + DAY).to_json(), "vetoes": vetoes}


def force_commit(org: InMemoryOrg, request: Request) -> str | None:
    """Log a request, its approvals, and its commit as a malicious coordinator would, and return the error."""
    org.force("statement", sign(request, request.signer).to_json(), request)
    for name in "alice", "dan":
        org.force("statement", approval(name, request, org.now, ROLES, "").to_json(), request)
    return code_of(lambda: org.force("commit", None, request))


def veto(org: InMemoryOrg, by: str = "carol") -> str:
    """Request widget 1.0, veto it, and return the veto's digest."""
    return org.ceremony_state_of(org.reject(org.submit_request(), by)).decisions[-1].decision.digest


@pytest.mark.parametrize("listed", ["none", "one of two", "one too many", "malformed"])
def test_a_request_that_does_not_list_exactly_the_vetoes_is_refused_and_cannot_be_committed(
    listed: str,
) -> None:
    org = InMemoryOrg()
    vetoes = sorted([veto(org), veto(org, "dan")])
    wrong = {
        "one of two": vetoes[:1],
        "one too many": sorted([*vetoes, org.state.policy.digest]),
        "malformed": 1,
    }
    request = org.draft("bob", notes=notes_listing(org, wrong[listed]) if listed in wrong else None)
    expected = "statement.unreadable" if listed == "malformed" else "request.vetoes"
    assert code_of(lambda: org.submit(sign(request, "bob"))) == expected
    assert force_commit(org, request) == "request.vetoes"
    assert not org.ceremony_state_of(request).is_committed


def test_a_request_that_lists_the_vetoes_is_committed_even_if_its_other_notes_are_unreadable() -> None:
    org = InMemoryOrg()
    assert force_commit(org, org.draft("bob", notes={**notes_listing(org, [veto(org)]), "future": 1})) is None


def test_the_coordinator_refuses_an_approval_of_a_request_that_omits_a_veto() -> None:
    org = InMemoryOrg()
    veto(org)
    request = org.force_request(notes=None)
    assert code_of(lambda: org.approve(request, "alice")) == "request.vetoes"


@pytest.mark.parametrize("change", [{}, {"log": witnessed_log(origin="log.acme.example/2")}])
def test_a_veto_outlasts_its_policy_and_its_log(change: dict[str, Any]) -> None:
    org = InMemoryOrg()
    veto(org)
    org.change(**change)
    assert force_commit(branch_of(org), org.draft(notes=None)) == "request.vetoes"
    assert org.ceremony_state_of(org.release()).is_committed


@pytest.mark.parametrize(
    ("requester", "action", "by", "ended"),
    [
        ("rita", "release", "carol", "release break-glass"),
        ("carol", "release", "carol", "release break-glass"),
        ("rita", "break-glass", "carol", "break-glass"),
        ("rita", "release", "bob", ""),
        ("rita", "release", "rita", ""),
    ],
)
def test_a_veto_ends_the_other_requests_that_it_applies_to(
    requester: str, action: str, by: str, ended: str
) -> None:
    org = InMemoryOrg()
    others = [org.submit_request("alice", kind) for kind in ("release", "break-glass")]
    others.append(org.submit_request("alice", version="1.1"))
    org.reject(org.submit_request(requester, action), by)
    endings = ((other.action, org.ceremony_state_of(other).ending) for other in others)
    assert [ending for ending in endings if ending[1]] == [(kind, "rejected") for kind in ended.split()]


@pytest.mark.parametrize(
    ("cancels", "ending", "objectors"), [(True, "cancelled", set()), (False, "rejected", {"carol"})]
)
def test_only_the_note_makes_a_requesters_rejection_in_a_veto_role_a_cancellation(
    cancels: bool, ending: str, objectors: set[str]
) -> None:
    org = InMemoryOrg()
    other = org.submit_request()
    own = org.submit_request("ci", on_behalf_of="carol")
    org.submit(rejection("carol", own, org.now, ROLES, notes={"cancels": cancels, "future": 1}))
    assert org.ceremony_state_of(own).ending == ending
    assert org.ceremony_state_of(own).objectors == objectors
    assert (other.digest in org.state.open_ceremonies) == cancels


def test_a_veto_does_not_concern_a_hold_of_the_version() -> None:
    org = InMemoryOrg()
    org.release(action="break-glass")
    hold = org.submit_request(action="hold")
    veto(org)
    assert org.ceremony_state_of(org.approve(hold)).is_committed
