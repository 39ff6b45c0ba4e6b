# SPDX-License-Identifier: Apache-2.0
"""When a request can be resumed after a policy change, and when an approval can be renewed."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.ceremony_state import cases_of
from quorumseal.rules.notes import Extension, RequestNotes
from quorumseal.rules.policy_settings import SourceRepository
from quorumseal.rules.renewal import find_backlog, find_interrupted, first_requested_at
from quorumseal.rules.state import read_snapshot, write_snapshot
from tests.harness.documents import DAY, rejection, signer, subject
from tests.harness.in_memory_org import POLICY, ROLES, TERMS, InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.kernel.results import OK
from tests.rules.submission_helpers import approves


def interrupt(
    office: InMemoryOrg, by: str = "rita", approver: str = "alice", **changes: Any
) -> tuple[Request, str]:
    """Return a request that was approved once and then interrupted, and the digest of that approval."""
    request = office.approve(office.ask(by), approver)
    office.change(**changes)
    return request, office.case(request).ceremony.decisions[0].decision.digest


def renewal_refusal(office: InMemoryOrg, request: Request, original: str, by: str = "alice") -> object:
    with pytest.raises(QuorumsealError, match=r"decision\.renewal") as raised:
        office.approve(request, by, "engineering", notes={"renews": original})
    return raised.value.facts.get("cause")


def backlog_of(office: InMemoryOrg) -> list[list[str]]:
    backlog = find_backlog(office.state, office.store, at=office.now)
    return [[*backlog.to_resume], [*backlog.to_rerun], [*backlog.to_renew]]


def test_an_approval_survives_several_policy_changes_and_an_extension() -> None:
    office = InMemoryOrg()
    first, original = interrupt(office)
    assert backlog_of(office) == [["rita"], [], []]
    assert read_snapshot(write_snapshot(office.state), office.store).interrupted == office.state.interrupted
    second = office.approve(office.resume(first), "alice", "engineering", notes={"renews": original})
    office.declare(Extension, "rita", request=second.digest, deadline=office.now + 4 * DAY)
    office.change()
    third = office.resume(second)
    office.ask(version="2.0")
    assert backlog_of(office) == [[], [], ["alice"]]
    cases = cases_of(office.store, "widget", "1.0")
    assert first_requested_at(cases[-1], cases) == cases[0].chain[0].entry.at
    assert approves(office, third, "alice", "engineering", notes={"renews": original}) == OK
    assert backlog_of(office) == [[], [], []]
    assert office.case(office.approve(third, "carol")).is_committed


@pytest.mark.parametrize(
    "change",
    [
        lambda _: {"artifacts": (subject(content=b"other"),)},
        lambda old: {"expires": old.expires + DAY},
        lambda old: {"notes": RequestNotes(deadline=old.signed_at + 4 * DAY).to_json()},
        lambda old: {"notes": old.notes | {"download": "https://other.example"}},
        lambda old: {"notes": old.notes | {"reason": digest_of(b"other")}},
        lambda _: {"by": "dan/spare"},
        lambda _: {"by": "rita", "signer": "rita"},
    ],
    ids=["files", "expiry", "deadline", "download", "reason", "requester's key", "requester"],
)
def test_a_request_that_differs_gets_no_renewal(change: Callable[[Request], dict[str, Any]]) -> None:
    office = InMemoryOrg()
    request, original = interrupt(office, "dan")
    assert renewal_refusal(office, office.resume(request, **change(request)), original) == "request"


@pytest.mark.parametrize("ender", ["rita", "carol"], ids=["cancellation", "veto"])
def test_any_other_ending_uses_up_the_approval(ender: str) -> None:
    office = InMemoryOrg()
    request, original = interrupt(office)
    office.reject(office.resume(request), ender)
    office.change()
    assert renewal_refusal(office, office.resume(request), original) == "request"


def test_a_veto_of_another_request_for_the_version_uses_up_the_approval() -> None:
    office = InMemoryOrg()
    request, original = interrupt(office)
    resumed = office.resume(request)
    office.reject(office.ask("bob"), "carol")
    assert renewal_refusal(office, resumed, original) == "request"


def test_a_coordinator_cannot_collect_renewals_for_two_copies_of_a_request() -> None:
    office = InMemoryOrg()
    request, original = interrupt(office)
    first = office.resume(request)
    second = office.force_request(expires=first.expires, notes=first.notes)
    assert [renewal_refusal(office, copy, original) for copy in (first, second)] == ["request"] * 2


@pytest.mark.parametrize("by", ["bob", "carol", "rita"], ids=["rejection", "veto", "cancellation"])
def test_a_rejection_prevents_renewal_even_if_the_abort_was_withheld(by: str) -> None:
    office = InMemoryOrg()
    request = office.approve(office.ask(), "alice")
    original = office.case(request).ceremony.decisions[0].decision.digest
    office.force("statement", rejection(by, request, office.now, ROLES).to_json(), request)
    office.change()
    assert backlog_of(office) == [[], [], []]
    assert renewal_refusal(office, office.resume(request), original) == "rejected"


def test_a_rejection_of_the_resumed_request_prevents_renewal() -> None:
    office = InMemoryOrg()
    request, original = interrupt(office)
    assert renewal_refusal(office, office.reject(office.resume(request), "bob"), original) == "rejected"
    assert backlog_of(office) == [[], [], []]


@pytest.mark.parametrize(
    ("approver", "renewer"), [("bob/phone", "bob"), ("bob/phone", "bob/phone"), ("bob", "alice")]
)
def test_only_the_agent_key_that_approved_can_renew(approver: str, renewer: str) -> None:
    office = InMemoryOrg()
    request, original = interrupt(office, approver=approver)
    assert renewal_refusal(office, office.resume(request), original, renewer) == "key"


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ({"log": witnessed_log(origin="log.acme.example/2")}, "request"),
        (
            {
                "notes": replace(
                    TERMS, sources=(SourceRepository(product="widget", repository="acme.example/w"),)
                ).to_json()
            },
            "source",
        ),
    ],
)
def test_nothing_is_renewed_in_a_new_log_or_for_another_source(changes: dict[str, Any], cause: str) -> None:
    office = InMemoryOrg()
    request, original = interrupt(office, **changes)
    assert renewal_refusal(office, office.resume(request), original) == cause


def without_dans_key(good_until: str) -> dict[str, Any]:
    signers = tuple(signer("dan/2", "security") if old.name == "dan" else old for old in POLICY.signers)
    return {"signers": signers, "revoked_keys": (RevokedKey(id=key("dan").id, good_until=good_until),)}


def test_nothing_is_renewed_after_a_policy_made_a_release_of_the_product_void() -> None:
    office = InMemoryOrg()
    good_until = office.state.ledger.head
    office.release("0.8", by="bob dan")
    office.release("0.9")
    request, original = interrupt(office, **without_dans_key(good_until))
    office.change()
    assert renewal_refusal(office, office.resume(request), original) == "baseline"
    assert backlog_of(office) == [[], [], []]


@pytest.mark.parametrize("action", ["revoke", "hold"])
def test_nothing_is_renewed_after_a_release_of_the_product_was_stopped(action: str) -> None:
    office = InMemoryOrg()
    office.release("0.9", artifacts=(subject(content=b"old"),))
    request, original = interrupt(office)
    office.release("0.9", action, artifacts=(subject(content=b"old"),))
    assert renewal_refusal(office, office.resume(request), original) == "baseline"


def test_a_revoked_key_that_makes_no_release_void_does_not_prevent_renewal() -> None:
    office = InMemoryOrg()
    office.release("0.8", by="bob dan")
    good_until = office.state.ledger.head
    office.release("0.9")
    request, original = interrupt(office, **without_dans_key(good_until))
    assert approves(office, office.resume(request), "alice", "engineering", notes={"renews": original}) == OK


def test_the_approval_of_a_revocation_is_renewed_although_a_release_became_void() -> None:
    office = InMemoryOrg()
    good_until = office.state.ledger.head
    office.release(by="bob dan")
    request = office.approve(office.ask("rita", "revoke"), "alice")
    original = office.case(request).ceremony.decisions[0].decision.digest
    office.change(**without_dans_key(good_until))
    assert approves(office, office.resume(request), "alice", "engineering", notes={"renews": original}) == OK


@pytest.mark.parametrize(
    ("roles", "checks", "notes"),
    [
        (ROLES, "", {}),
        ("engineering", "scan", {}),
        ("engineering", "", {"findings": digest_of(b"other")}),
        ("engineering", "", {"renews": digest_of(b"other")}),
    ],
    ids=["a role that the old policy did not give", "a check", "findings", "original"],
)
def test_a_renewal_says_no_more_than_its_original(roles: str, checks: str, notes: dict[str, str]) -> None:
    office = InMemoryOrg()
    request, original = interrupt(office, signers=(signer("alice", ROLES), *POLICY.signers[1:]))
    resumed, notes = office.resume(request), {"renews": original} | notes
    assert approves(office, resumed, "alice", roles, checks, notes=notes) == "decision.renewal"


@pytest.mark.parametrize(
    ("action", "is_resumable"), [("revoke", True), ("hold", False), ("break-glass", False)]
)
def test_a_temporary_action_is_never_resumed(action: str, is_resumable: bool) -> None:
    office = InMemoryOrg()
    office.release()
    request = office.ask("rita", action, "2.0" if action == "break-glass" else "1.0")
    office.change()
    assert find_interrupted(office.state, office.store, at=office.now) == [
        (office.case(request), is_resumable)
    ]


@pytest.mark.parametrize(
    "event",
    [
        lambda office: office.block("rita", "alice bob"),
        lambda office: office.change(
            signers=(*POLICY.signers[:4], signer("rita/2", "managers"), POLICY.signers[5])
        ),
        lambda office: office.reject(office.ask("bob"), "bob"),
        lambda office: office.wait(3 * DAY),
    ],
    ids=["blocked key", "replaced key", "later cancellation", "deadline"],
)
def test_a_request_stops_being_resumable(event: Callable[[InMemoryOrg], object]) -> None:
    office = InMemoryOrg()
    interrupt(office)
    event(office)
    assert backlog_of(office) == [[], [], []]


def test_the_state_forgets_interrupted_requests_after_their_deadlines() -> None:
    office = InMemoryOrg()
    interrupt(office)
    office.wait(3 * DAY)
    office.change()
    assert office.state.interrupted == ()


def test_a_jobs_request_is_listed_under_the_person_who_started_the_job() -> None:
    office = InMemoryOrg(notes=FakeOidcIssuer().terms(machine="ci").to_json())
    office.ask("ci", on_behalf_of="rita")
    office.change()
    assert backlog_of(office) == [[], ["rita"], []]


def test_an_approval_is_not_renewed_by_another_signer_who_now_has_the_same_key() -> None:
    office = InMemoryOrg()
    renamed = replace(POLICY.signers[3], name="erin")
    signers = (*POLICY.signers[:3], renamed, *POLICY.signers[4:])
    request, original = interrupt(office, approver="dan", signers=signers)
    resumed, notes = office.resume(request), {"renews": original}
    assert approves(office, resumed, "dan", "security", notes=notes, signer="erin") == "decision.renewal"
