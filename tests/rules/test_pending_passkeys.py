# SPDX-License-Identifier: Apache-2.0
"""Tests for when a passkey can approve, when its owner is notified, and which link they get."""

import pytest

from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rules.pending_approvers import (
    approvers_to_notify,
    find_passkey_page,
    invited_approvers,
    who_could_only_veto,
)
from tests.harness.documents import approval, names, need, rejection, rule, signer
from tests.harness.grpc_org import error_of
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES, InMemoryOrg
from tests.harness.key_shares import with_threshold_keys


def org_of(engineers: int) -> InMemoryOrg:
    signers = (*POLICY.signers, signer("erin", "engineering"), signer("pia/phone", "product"))
    rules = (rule("release", (need("engineering", engineers), need("product")), REQUESTER_ROLES),)
    return InMemoryOrg(signers=signers, rules=rules)


@pytest.mark.parametrize(
    ("engineers", "approved", "asked"),
    [
        (1, "", "alice bob erin"),
        (1, "alice", "pia"),
        (3, "alice", "bob erin"),
        (3, "alice bob/phone", "erin"),
        (3, "alice bob", "erin pia"),
    ],
)
def test_passkey_approvers_are_notified_after_enough_agent_approvals(
    engineers: int, approved: str, asked: str
) -> None:
    org = org_of(engineers)
    ceremony_state = org.ceremony_state_of(org.approve(org.submit_request(), approved))
    assert approvers_to_notify(ceremony_state, org.state) == set(asked.split())


def test_a_rejection_does_not_count_toward_the_agent_approvals_that_a_phone_waits_for() -> None:
    org = org_of(2)
    asked = org.approve(org.submit_request(), "alice")
    org.reject(asked, "bob")

    assert approvers_to_notify(org.ceremony_state_of(asked), org.state) == {"erin"}


def test_a_machine_does_not_count_toward_the_agent_approvals_that_a_phone_waits_for() -> None:
    signers = (*POLICY.signers, signer("scan", "scanners", machine=True), signer("pia/phone", "product"))
    quorum = (need("engineering", 2), need("scanners"), need("product"))
    org = InMemoryOrg(signers=signers, rules=(rule("release", quorum, REQUESTER_ROLES),))
    asked = org.approve(org.submit_request(), "alice")
    org.approve(asked, "scan", "scanners")

    assert approvers_to_notify(org.ceremony_state_of(asked), org.state) == {"bob"}


def test_phones_are_notified_early_if_nobody_with_an_agent_is_invited() -> None:
    signers = (*POLICY.signers, signer("pia/phone", "product"), signer("quinn/phone", "product"))
    quorum = (need("engineering"), need("product", 2))
    org = InMemoryOrg(signers=signers, rules=(rule("release", quorum, REQUESTER_ROLES),))
    asked = org.approve(org.submit_request(), "alice")

    assert approvers_to_notify(org.ceremony_state_of(asked), org.state) == {"pia", "quinn"}


def test_a_signer_with_both_an_agent_and_a_phone_gets_the_approval_page_url() -> None:
    org = InMemoryOrg()
    ceremony_state = org.ceremony_state_of(org.submit_request())

    assert find_passkey_page("bob", ceremony_state, org.state) == "https://approve.acme.example"


def test_the_approval_page_url_is_found_only_for_a_signer_with_an_unblocked_passkey() -> None:
    org = org_of(1)
    ceremony_state = org.ceremony_state_of(org.submit_request())
    page = "https://approve.acme.example"
    assert [find_passkey_page(name, ceremony_state, org.state) for name in ("pia", "alice")] == [page, None]
    org.block("pia", "alice bob")
    assert find_passkey_page("pia", ceremony_state, org.state) is None


def small_org(*others: Signer) -> InMemoryOrg:
    """Return an organization in which alice, who requests, and pia's phone are a quorum of two."""
    signers = (
        signer("alice", "engineering"),
        signer("pia/phone", "product"),
        signer("carol", "security"),
        *others,
    )
    quorum = (need("engineering"), need("product"))
    return InMemoryOrg(
        signers=signers, rules=(rule("release", quorum, "engineering", requester_counts=True),)
    )


def approve_on_phone(org: InMemoryOrg, asked: Request) -> None:
    org.submit(approval("pia/phone", asked, org.now, "product"))


def test_a_phone_cannot_approve_until_someone_other_than_the_requester_has_approved_with_an_agent() -> None:
    org = small_org(signer("bob", "engineering"))
    asked = org.approve(org.submit_request(by="alice"), "alice")
    size = org.state.size
    assert error_of(approve_on_phone, org, asked).code == "decision.unreviewed"
    assert org.state.size == size
    # The engineering role is complete, but bob must still be asked, or nobody would be.
    assert approvers_to_notify(org.ceremony_state_of(asked), org.state) == {"bob"}
    org.approve(asked, "bob")
    assert approvers_to_notify(org.ceremony_state_of(asked), org.state) == {"pia"}
    approve_on_phone(org, asked)
    assert org.ceremony_state_of(asked).is_committed


@pytest.mark.parametrize(("approved", "asked"), [("alice", "quinn"), ("bob", "pia quinn")])
def test_in_a_quorum_of_two_a_phone_is_notified_after_one_approval_unless_it_is_the_requesters(
    approved: str, asked: str
) -> None:
    org = small_org(signer("bob", "engineering"), signer("quinn", "product"))
    request = org.approve(org.submit_request(by="alice"), approved)

    assert approvers_to_notify(org.ceremony_state_of(request), org.state) == names(asked)


def test_a_phone_stays_invited_while_a_possible_reviewer_is_invited_too() -> None:
    org = small_org(signer("bob", "engineering"))
    asked = org.submit_request(by="alice")

    invited = invited_approvers(org.ceremony_state_of(asked), org.state)

    assert invited == {"engineering": ("alice", "bob"), "product": ("pia",)}


def test_reviewers_are_invited_in_their_own_role_and_replace_only_the_phones() -> None:
    signers = (
        *POLICY.signers,
        signer("erin", "engineering"),
        signer("frank", "engineering"),
        signer("scan", "scanners", machine=True),
        signer("pia/phone", "product"),
    )
    quorum = (need("engineering"), need("scanners"), need("product"))
    org = InMemoryOrg(signers=signers, rules=(rule("release", quorum, "engineering", requester_counts=True),))
    asked = org.approve(org.submit_request(by="alice"), "alice")

    invited = invited_approvers(org.ceremony_state_of(asked), org.state)

    assert invited == {"engineering": ("bob", "erin", "frank"), "scanners": ("scan",), "product": ()}


def test_nobody_is_invited_to_review_a_canceled_request() -> None:
    org = small_org(signer("bob", "engineering"))
    asked = org.cancel(org.submit_request(by="alice"), "alice")

    assert invited_approvers(org.ceremony_state_of(asked), org.state) == {"engineering": (), "product": ()}


@pytest.mark.parametrize("how", ["blocked", "rejected"])
def test_a_review_no_longer_counts_after_its_key_is_blocked_or_its_signer_rejects(how: str) -> None:
    org = small_org(signer("bob", "engineering"), signer("dan", "engineering"))
    asked = org.approve(org.submit_request(by="alice"), "alice bob")
    if how == "blocked":
        org.block("bob", "alice carol")
    else:
        org.submit(rejection("bob", asked, org.now, "engineering"))
    assert error_of(approve_on_phone, org, asked).code == "decision.unreviewed"
    assert approvers_to_notify(org.ceremony_state_of(asked), org.state) == {"dan"}


def test_a_request_that_only_the_requester_could_review_for_a_phone_is_unreachable() -> None:
    assert (
        error_of(small_org(signer("bob", "security")).submit_request, by="alice").code_and_cause
        == "request.unreachable unreviewed"
    )


def test_a_request_ends_if_its_only_possible_reviewer_rejects_it() -> None:
    org = small_org(signer("bob", "engineering"))
    asked = org.approve(org.submit_request(by="alice"), "alice")
    org.submit(rejection("bob", asked, org.now, "engineering"))
    assert org.ceremony_state_of(asked).ending is EndReason.REJECTED


def test_a_machine_signers_approval_is_not_a_review() -> None:
    signers = (*POLICY.signers, signer("scan", "scanners", machine=True), signer("pia/phone", "product"))
    quorum = (need("engineering"), need("scanners"), need("product"))
    org = InMemoryOrg(signers=signers, rules=(rule("release", quorum, REQUESTER_ROLES),))
    asked = org.submit_request()
    org.submit(approval("scan", asked, org.now, "scanners"))
    assert error_of(approve_on_phone, org, asked).code == "decision.unreviewed"


def test_a_quorum_without_phones_needs_no_independent_review() -> None:
    signers = (signer("alice", "engineering"), signer("scan", "scanners", machine=True))
    quorum = (need("engineering"), need("scanners"))
    org = InMemoryOrg(signers=signers, rules=(rule("release", quorum, "engineering", requester_counts=True),))

    asked = org.approve(org.submit_request(by="alice"), "alice scan", "engineering scanners")

    assert org.ceremony_state_of(asked).is_committed


def test_an_emergency_that_needs_a_phone_is_unreachable() -> None:
    signers = (*POLICY.signers, signer("pia/phone", "product"))
    quorum = (need("engineering"), need("product"))
    org = InMemoryOrg(signers=signers, rules=(rule("break-glass", quorum, REQUESTER_ROLES),))

    assert error_of(org.submit_request, action="break-glass").code_and_cause == "request.unreachable"


def org_with_threshold_key(*others: Signer) -> InMemoryOrg:
    """Return an organization in which pia has only a phone, and a veto."""
    quorum = (need("engineering"), need("product"))
    return InMemoryOrg(
        signers=(*POLICY.signers, signer("pia/phone", "product"), *others),
        rules=(
            rule("release", quorum, REQUESTER_ROLES, veto=names("product")),
            rule("revoke", quorum, REQUESTER_ROLES, veto=names("product")),
        ),
        **with_threshold_keys(widget="bob dan"),
    )


def test_a_phone_can_only_reject_a_release_that_a_threshold_key_would_sign() -> None:
    org = org_with_threshold_key(signer("quinn", "product"))
    asked = org.approve(org.submit_request(), "alice")
    waiting = org.ceremony_state_of(asked)
    size = org.state.size
    assert approvers_to_notify(waiting, org.state) == {"quinn"}
    assert who_could_only_veto(waiting.ceremony, org.state.blocked) == ["pia"]
    error = error_of(approve_on_phone, org, asked)
    assert error.code_and_cause == "statement.passkey threshold_key"
    assert org.state.size == size
    org.submit(rejection("pia/phone", asked, org.now, "product"))
    assert org.ceremony_state_of(asked).ending is EndReason.REJECTED


def test_a_phone_can_still_approve_a_revocation_for_a_product_with_a_threshold_key() -> None:
    org = org_with_threshold_key(signer("quinn", "product"))
    org.submit(approval("quinn", org.approve(org.submit_request(), "alice"), org.now, "product"))
    asked = org.approve(org.submit_request(action="revoke"), "alice")
    assert who_could_only_veto(org.ceremony_state_of(asked).ceremony, org.state.blocked) == []
    approve_on_phone(org, asked)
    assert org.ceremony_state_of(asked).is_committed


def test_a_release_that_needs_a_phone_is_unreachable_with_a_threshold_key() -> None:
    assert error_of(org_with_threshold_key().submit_request).code_and_cause == "request.unreachable"
