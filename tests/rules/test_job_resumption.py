# SPDX-License-Identifier: Apache-2.0
"""When a request can be resumed after a policy change, and when an approval can be renewed."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.log_state import read_snapshot, write_snapshot
from quorumseal.rules.job_resumption import find_backlog, find_interrupted, first_requested_at
from quorumseal.statements.notes import Extension, RequestNotes
from quorumseal.statements.policy_settings import SourceRepository
from tests.harness.agents import code_of
from tests.harness.documents import DAY, rejection, signer, subject
from tests.harness.in_memory_org import POLICY, ROLES, SETTINGS, InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.kernel.results import OK
from tests.rules.submission_helpers import approves


def interrupt(
    org: InMemoryOrg, by: str = "rita", approver: str = "alice", **changes: Any
) -> tuple[Request, str]:
    """Return a request that was interrupted before its quorum, and the digest of its last approval."""
    request = org.approve(org.submit_request(by), approver)
    org.change(**changes)
    return request, org.ceremony_state_of(request).ceremony.decisions[-1].decision.digest


def renewal_error(org: InMemoryOrg, request: Request, original: str, by: str = "alice") -> object:
    with pytest.raises(QuorumsealError, match=r"decision\.renewal") as raised:
        org.approve(request, by, "engineering", notes={"renews": original})
    return raised.value.facts.get("cause")


def backlog_of(org: InMemoryOrg) -> list[list[str]]:
    backlog = find_backlog(org.state, org.store, at=org.now)
    return [[*backlog.to_resume], [*backlog.to_rerun], [*backlog.to_renew]]


def test_an_approval_survives_several_policy_changes_and_an_extension() -> None:
    org = InMemoryOrg()
    first, original = interrupt(org)
    assert backlog_of(org) == [["rita"], [], []]
    assert read_snapshot(write_snapshot(org.state), org.store).interrupted == org.state.interrupted
    second = org.approve(org.resume(first), "alice", "engineering", notes={"renews": original})
    org.declare(Extension, "rita", request=second.digest, deadline=org.now + 4 * DAY)
    org.change()
    third = org.resume(second)
    org.submit_request(version="2.0")
    assert backlog_of(org) == [[], [], ["alice"]]
    cases = ceremonies_of(org.store, "widget", "1.0")
    assert first_requested_at(cases[-1], cases) == cases[0].chain[0].entry.at
    assert approves(org, third, "alice", "engineering", notes={"renews": original}) == OK
    assert backlog_of(org) == [[], [], []]
    assert org.ceremony_state_of(org.approve(third, "carol")).is_committed


@pytest.mark.parametrize(
    "change",
    [
        lambda _: {"artifacts": (subject(content=b"other"),)},
        lambda old: {"expires": old.expires + DAY},
        lambda old: {"notes": RequestNotes(deadline=old.signed_at + 4 * DAY).to_json()},
        lambda old: {"notes": old.notes | {"ticket": "CHG-2"}},
        lambda old: {"notes": old.notes | {"reason": digest_of(b"other")}},
        lambda _: {"by": "dan/spare"},
        lambda _: {"by": "rita", "signer": "rita"},
    ],
    ids=["files", "expiry", "deadline", "ticket", "reason", "requester's key", "requester"],
)
def test_a_request_that_differs_gets_no_renewal(change: Callable[[Request], dict[str, Any]]) -> None:
    org = InMemoryOrg()
    request, original = interrupt(org, "dan")
    assert renewal_error(org, org.resume(request, **change(request)), original) == "request"


@pytest.mark.parametrize("ender", ["rita", "carol"], ids=["cancellation", "veto"])
def test_an_approval_cannot_be_renewed_after_a_cancellation_or_veto(ender: str) -> None:
    org = InMemoryOrg()
    request, original = interrupt(org)
    org.reject(org.resume(request), ender)
    org.change()
    if ender == "carol":  # The resumed request does not list the veto.
        assert code_of(lambda: org.resume(request)) == "request.vetoes"
    else:
        assert renewal_error(org, org.resume(request), original) == "request"


def test_a_cancellation_of_another_request_for_the_version_prevents_renewal() -> None:
    org = InMemoryOrg()
    request, original = interrupt(org)
    resumed = org.resume(request)
    org.cancel(org.submit_request("bob"), "bob")
    assert renewal_error(org, resumed, original) == "request"


def test_a_coordinator_cannot_collect_renewals_for_two_copies_of_a_request() -> None:
    org = InMemoryOrg()
    request, original = interrupt(org)
    first = org.resume(request)
    second = org.force_request(expires=first.expires, notes=first.notes)
    assert [renewal_error(org, copy, original) for copy in (first, second)] == ["request"] * 2


@pytest.mark.parametrize("by", ["bob", "carol", "rita"], ids=["rejection", "veto", "cancellation"])
def test_a_rejection_prevents_renewal_even_if_the_abort_was_withheld(by: str) -> None:
    org = InMemoryOrg()
    request = org.approve(org.submit_request(), "alice")
    original = org.ceremony_state_of(request).ceremony.decisions[0].decision.digest
    org.force("statement", rejection(by, request, org.now, ROLES).to_json(), request)
    org.change()
    assert backlog_of(org) == [[], [], []]
    if by == "carol":  # The resumed request does not list the veto.
        assert code_of(lambda: org.resume(request)) == "request.vetoes"
    else:
        assert renewal_error(org, org.resume(request), original) == "rejected"


def test_a_rejection_of_the_resumed_request_prevents_renewal() -> None:
    org = InMemoryOrg()
    request, original = interrupt(org)
    assert renewal_error(org, org.reject(org.resume(request), "bob"), original) == "rejected"
    assert backlog_of(org) == [[], [], []]


@pytest.mark.parametrize(
    ("approver", "renewer"), [("bob/phone", "bob"), ("bob/phone", "bob/phone"), ("bob", "alice")]
)
def test_only_the_agent_key_that_approved_can_renew(approver: str, renewer: str) -> None:
    org, reviewer = InMemoryOrg(), "alice" if "phone" in approver else ""  # A passkey needs a review first.
    request, original = interrupt(org, approver=f"{reviewer} {approver}")
    assert renewal_error(org, org.approve(org.resume(request), reviewer), original, renewer) == "key"


@pytest.mark.parametrize(
    ("changes", "cause"),
    [
        ({"log": witnessed_log(origin="log.acme.example/2")}, "request"),
        (
            {
                "notes": replace(
                    SETTINGS, sources=(SourceRepository(product="widget", repository="acme.example/w"),)
                ).to_json()
            },
            "source",
        ),
    ],
)
def test_nothing_is_renewed_in_a_new_log_or_for_another_source(changes: dict[str, Any], cause: str) -> None:
    org = InMemoryOrg()
    request, original = interrupt(org, **changes)
    assert renewal_error(org, org.resume(request), original) == cause


def test_a_machine_signer_does_not_renew_what_it_approved_as_a_person() -> None:
    org = InMemoryOrg()
    signers = tuple(replace(old, machine=True) if old.name == "alice" else old for old in POLICY.signers)
    # The approval of a machine signer counts only if that signer cannot request the release.
    rules = tuple(replace(old, requesters=frozenset({"managers"})) for old in POLICY.rules[:2])
    request, original = interrupt(org, signers=signers, rules=rules)
    assert renewal_error(org, org.resume(request), original) is None


def without_dans_key(good_until: str) -> dict[str, Any]:
    signers = tuple(signer("dan/2", "security") if old.name == "dan" else old for old in POLICY.signers)
    return {"signers": signers, "revoked_keys": (RevokedKey(id=key("dan").id, good_until=good_until),)}


def test_no_approval_is_renewed_after_a_policy_invalidated_a_release_of_the_product() -> None:
    org = InMemoryOrg()
    good_until = org.state.witness_state.head
    org.release("0.8", by="bob dan")
    org.release("0.9")
    request, original = interrupt(org, **without_dans_key(good_until))
    org.change()
    assert renewal_error(org, org.resume(request), original) == "baseline"
    assert backlog_of(org) == [[], [], []]


@pytest.mark.parametrize("action", ["revoke", "hold"])
def test_no_approval_is_renewed_after_a_release_of_the_product_was_revoked_or_put_on_hold(
    action: str,
) -> None:
    org = InMemoryOrg()
    org.release("0.9", artifacts=(subject(content=b"old"),))
    request, original = interrupt(org)
    org.release("0.9", action, artifacts=(subject(content=b"old"),))
    assert renewal_error(org, org.resume(request), original) == "baseline"


def test_a_revoked_key_that_invalidates_no_release_does_not_prevent_renewal() -> None:
    org = InMemoryOrg()
    org.release("0.8", by="bob dan")
    good_until = org.state.witness_state.head
    org.release("0.9")
    request, original = interrupt(org, **without_dans_key(good_until))
    assert approves(org, org.resume(request), "alice", "engineering", notes={"renews": original}) == OK


def test_the_approval_of_a_revocation_is_renewed_although_a_release_became_invalid() -> None:
    org = InMemoryOrg()
    good_until = org.state.witness_state.head
    org.release(by="bob dan")
    request = org.approve(org.submit_request("rita", "revoke"), "alice")
    original = org.ceremony_state_of(request).ceremony.decisions[0].decision.digest
    org.change(**without_dans_key(good_until))
    assert approves(org, org.resume(request), "alice", "engineering", notes={"renews": original}) == OK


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
def test_a_renewal_cannot_add_roles_or_checks_or_change_the_findings(
    roles: str, checks: str, notes: dict[str, str]
) -> None:
    org = InMemoryOrg()
    request, original = interrupt(org, signers=(signer("alice", ROLES), *POLICY.signers[1:]))
    resumed, notes = org.resume(request), {"renews": original} | notes
    assert approves(org, resumed, "alice", roles, checks, notes=notes) == "decision.renewal"


@pytest.mark.parametrize(
    ("action", "is_resumable"), [("revoke", True), ("hold", False), ("break-glass", False)]
)
def test_an_interrupted_hold_or_break_glass_request_cannot_be_resumed(
    action: str, is_resumable: bool
) -> None:
    org = InMemoryOrg()
    org.release()
    request = org.submit_request("rita", action, "2.0" if action == "break-glass" else "1.0")
    org.change()
    assert find_interrupted(org.state, org.store, at=org.now) == [
        (org.ceremony_state_of(request), is_resumable)
    ]


@pytest.mark.parametrize(
    "event",
    [
        lambda org: org.block("rita", "alice bob"),
        lambda org: org.change(
            signers=(*POLICY.signers[:4], signer("rita/2", "managers"), POLICY.signers[5])
        ),
        lambda org: org.reject(org.submit_request("bob"), "bob"),
        lambda org: org.wait(3 * DAY),
    ],
    ids=["blocked key", "replaced key", "later cancellation", "deadline"],
)
def test_an_interrupted_request_cannot_be_resumed_after_a_key_change_a_cancellation_or_its_deadline(
    event: Callable[[InMemoryOrg], object],
) -> None:
    org = InMemoryOrg()
    interrupt(org)
    event(org)
    assert backlog_of(org) == [[], [], []]


def test_the_state_forgets_interrupted_requests_after_their_timeout() -> None:
    org = InMemoryOrg()
    interrupt(org)
    org.wait(3 * DAY)
    org.change()
    assert org.state.interrupted == ()


def test_a_jobs_request_is_listed_under_the_person_who_started_the_job() -> None:
    org = InMemoryOrg(notes=FakeOidcIssuer().settings(machine="ci").to_json())
    org.submit_request("ci", on_behalf_of="rita")
    org.change()
    assert backlog_of(org) == [[], ["rita"], []]


@pytest.mark.parametrize("returning", [(), (signer("dan/2", "security"),)], ids=["dan leaves", "dan stays"])
def test_an_approval_is_not_renewed_by_another_signer_who_now_has_the_same_key(
    returning: tuple[Signer, ...],
) -> None:
    org = InMemoryOrg()
    renamed = replace(POLICY.signers[3], name="erin")
    signers = (*POLICY.signers[:3], *returning, renamed, *POLICY.signers[4:])
    request, original = interrupt(org, approver="dan", signers=signers)
    resumed, notes = org.resume(request), {"renews": original}
    assert approves(org, resumed, "dan", "security", notes=notes, signer="erin") == "decision.renewal"
