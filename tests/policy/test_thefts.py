# SPDX-License-Identifier: Apache-2.0
"""Which keys a revocation covers, and which releases it retains."""

from datetime import UTC, datetime
from typing import Any

import pytest

from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_errors import explain_policy_error
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.proposal_checks import check_change, check_since
from quorumseal.policy.proposal_review import ProposalReview, review_change
from quorumseal.policy.report_types import PolicyError
from quorumseal.replay.cosignatures import open_cosignature
from quorumseal.rules.proposals import Enrollment
from quorumseal.statements.policy_settings import unblocks_of
from tests.harness.documents import DAY, HOUR, names, rejection
from tests.harness.in_memory_org import ROLES, InMemoryOrg
from tests.harness.keys import key, key_ids
from tests.policy.harness import (
    FILE,
    apply_edit,
    context_of,
    draft_edit,
    enrollment,
    error_of,
    org_from_file,
    replies,
    with_signatures,
)

ROTATION = enrollment("carol/2", agent="carol/witness", voucher="carol")
SPARE = enrollment("carol/spare", agent="carol/witness", voucher="carol", is_spare=True)


def fingerprints(labels: str) -> frozenset[str]:
    return frozenset(fingerprint(key(label)) for label in labels.split())


def good_until(org: InMemoryOrg, **options: Any) -> dict[str, str]:
    return {revoked.id: revoked.good_until for revoked in draft_edit(org, **options).policy.revoked_keys}


def review(org: InMemoryOrg, since: datetime, **options: Any) -> ProposalReview:
    return review_change(draft_edit(org, since=since, **options), context_of(org), since=since, at=org.now)


def test_a_theft_also_revokes_the_key_that_was_rotated_before_the_block() -> None:
    org = org_from_file()
    org.release("1.0")
    head = org.state.witness_state.head
    theft = org.now + HOUR
    org.wait(DAY)
    org.release("1.1")
    apply_edit(org, ROTATION)
    org.block("carol", "alice bob")
    assert good_until(org, since=theft) == dict.fromkeys(key_ids("carol carol/2 carol/witness"), head)
    assert review(org, theft).invalidated == ("widget@1.1",)


def test_correcting_an_old_theft_spares_the_retired_keys_of_the_replacement_laptop() -> None:
    org = org_from_file()
    apply_edit(org, enrollment("carol/2"), revoke=names("carol"))
    apply_edit(org, enrollment("carol/3", agent="carol/2/witness", voucher="carol/2"))
    assert good_until(org, revoke=fingerprints("carol")).keys() == key_ids("carol carol/witness")


def test_correcting_the_theft_time_also_applies_to_earlier_keys_revoked_with_the_stolen_key() -> None:
    org = org_from_file()
    org.release("1.0")
    theft = org.now + HOUR
    org.wait(DAY)
    org.release("1.1")
    apply_edit(org, ROTATION)
    org.wait(DAY)
    apply_edit(org, revoke=fingerprints("carol/2"), since=org.now)
    assert review(org, theft, revoke=fingerprints("carol/2")).invalidated == ("widget@1.1",)


@pytest.mark.parametrize("reporter", ["carol", "carol/spare"], ids=["the owner", "the thief"])
def test_keys_are_unblocked_only_by_fingerprint_after_one_of_them_reported_a_theft(reporter: str) -> None:
    """The log cannot tell which of Carol's two keys the thief has, so the draft must not guess."""
    org = org_from_file()
    apply_edit(org, SPARE)
    reported = "carol/spare" if reporter == "carol" else "carol"
    org.block("carol", f"{reporter} dan", keys=key_ids(reported))
    org.block("carol", "alice bob")
    assert "by name" in error_of(lambda: draft_edit(org, unblock=names("carol")))

    policy = draft_edit(org, unblock=fingerprints("carol carol/witness")).policy
    assert unblocks_of(policy) == key_ids("carol")
    # The policy cannot tell which key was on the agent's computer, so the agent key is revoked too.
    assert {revoked.id for revoked in policy.revoked_keys} == key_ids("carol/spare carol/witness")


def test_a_later_theft_leaves_the_first_revocation_alone() -> None:
    org = org_from_file()
    org.release("1.0")
    first_head = org.state.witness_state.head
    org.wait(DAY)
    apply_edit(org, enrollment("carol/2"), revoke=names("carol"), since=org.now)
    org.release("1.1", by="alice carol/2")
    org.wait(DAY)
    org.block("carol", "alice bob")
    revoked = good_until(org, since=org.now)
    assert revoked[key("carol").id] == first_head
    assert revoked[key("carol/2").id] == org.state.witness_state.head


def test_a_thief_cannot_protect_a_release_by_having_the_stolen_key_revoked_too_late() -> None:
    org = org_from_file()
    org.release("1.0")
    theft = org.now + HOUR
    org.wait(DAY)
    org.release("1.1")
    org.wait(HOUR)
    apply_edit(org, enrollment("carol/2"), revoke=names("carol"), since=org.now)
    org.block("carol", "alice bob")
    assert review(org, theft).invalidated == ("widget@1.1",)


def test_a_theft_also_revokes_a_key_that_the_thief_added_used_and_gave_up() -> None:
    org = org_from_file()
    org.release("1.0")
    theft = org.now + HOUR
    org.wait(DAY)
    apply_edit(org, SPARE)
    org.release("1.1", by="alice carol/spare")
    org.wait(HOUR)
    apply_edit(org, revoke=fingerprints("carol/spare"), since=org.now)
    org.block("carol", "alice bob")
    assert review(org, theft).invalidated == ("widget@1.1",)


def test_a_stolen_passkey_revokes_only_itself() -> None:
    org = org_from_file()
    apply_edit(org, ROTATION)
    apply_edit(org, enrollment("carol/phone", agent_key=None), add={"carol": names("")})
    assert good_until(org, revoke=fingerprints("carol/phone")).keys() == key_ids("carol/phone")


@pytest.mark.parametrize("is_added_after_last_good_release", [False, True])
def test_the_review_warns_of_a_kept_key_that_the_thief_may_have_added(
    is_added_after_last_good_release: bool,
) -> None:
    org = org_from_file()
    org.release("1.0")
    apply_edit(org, SPARE)
    if not is_added_after_last_good_release:
        org.release("1.1")
    org.wait(DAY)
    warnings = review(org, org.now, revoke=fingerprints("carol")).warnings
    expected = (
        "carol keeps a key that the thief may have added. Unless carol recognizes it, revoke it too:"
        f" {fingerprint(key('carol/spare'))}"
    )
    assert (expected in notice_texts(warnings)) == is_added_after_last_good_release


@pytest.mark.parametrize(
    ("enrolled", "revoked", "kept"),
    [
        (enrollment("carol/2"), "carol/witness", "carol carol/spare"),
        (enrollment("carol/2"), "carol", "carol/spare"),
        (enrollment("carol/2"), "carol carol/spare", ""),
        (ROTATION, "", ""),
    ],
    ids=["only the agent key is revoked", "a spare stays", "all keys are revoked", "the agent key stays"],
)
def test_the_review_names_each_signing_key_that_outlives_its_owners_agent_key(
    enrolled: Enrollment, revoked: str, kept: str
) -> None:
    org = org_from_file()
    apply_edit(org, SPARE)
    confirmed = replies("carol", *enrolled.keys)
    proposal = draft_edit(org, enrolled, revoke=fingerprints(revoked), since=org.now, confirmed=confirmed)

    warnings = review_change(proposal, context_of(org), at=org.now).warnings

    named = [warning.facts for warning in warnings if warning.kind == "signing_key_kept"]
    assert named == [{"name": "carol", "key": key(label)} for label in kept.split()]


def test_a_rejection_dated_in_the_future_invalidates_no_release() -> None:
    org = org_from_file()
    asked = org.submit_request()
    org.submit(rejection("bob", asked, datetime(2999, 1, 1, tzinfo=UTC), ROLES))
    org.approve(asked)
    org.release("1.1")
    org.wait(DAY)
    assert {*good_until(org, revoke=names("carol"), since=org.now).values()} == {org.state.witness_state.head}


@pytest.mark.parametrize("backdating_witness", ["", "carol"])
def test_a_backdated_commit_does_not_survive_the_revocation(backdating_witness: str) -> None:
    org = org_from_file()
    org.release("1.0")
    head = org.state.witness_state.head
    theft = org.now + HOUR
    org.release("1.1", witness=backdating_witness)  # All its dates are before the theft.
    org.now += DAY
    org.cosign_checkpoint("bob")
    assert {*good_until(org, revoke=names("carol"), since=theft).values()} == {head}
    said = review(org, theft, revoke=names("carol"))
    assert said.invalidated == said.unproven == ("widget@1.1",)
    assert notice_texts(said.warnings)[1].startswith("The log dates widget@1.1 before the theft, but the")


@pytest.mark.parametrize(
    ("witnesses", "is_kept"), [("alice bob", True), ("alice carol", False), ("alice", False)]
)
def test_dating_a_release_before_a_theft_needs_a_witness_threshold_without_the_victim(
    witnesses: str, is_kept: bool
) -> None:
    org = org_from_file(FILE.replace("[root]", "[witnesses]\nthreshold = 2\n[root]"))
    org.release(witness=witnesses)
    org.wait(DAY)
    head = context_of(org).head_before(org.now, key_ids("carol carol/witness"))
    assert head == (org.state.witness_state.head if is_kept else FIRST_HEAD)


def test_a_revoked_witness_cannot_prove_that_a_release_preceded_a_theft() -> None:
    org = org_from_file()
    org.release(witness="dan")
    org.wait(DAY)
    assert context_of(org).head_before(org.now, key_ids("carol")) == org.state.witness_state.head
    apply_edit(org, revoke=names("dan"))
    assert context_of(org).head_before(org.now, key_ids("carol")) == FIRST_HEAD


def test_a_cosignature_in_the_same_second_as_the_theft_does_not_count_as_earlier() -> None:
    org = org_from_file()
    org.release()
    assert context_of(org).head_before(org.now.replace(microsecond=999_999), set()) == FIRST_HEAD


def test_cosignatures_from_both_an_old_and_a_new_log_determine_the_revocation_cutoff() -> None:
    org = org_from_file()
    org.release("1.0")
    first = org.state.witness_state.head
    between = org.now + HOUR
    org.wait(DAY)
    new_log = draft_log_change(org.state, org.store, origin="acme/2", log_key=key("log"), at=org.now)
    org.adopt(with_signatures(org, new_log))
    org.release("1.1")
    heads = [context_of(org).head_before(theft, set()) for theft in (between, org.now + HOUR)]
    assert heads == [first, org.state.witness_state.head]


def test_a_signer_without_the_proposers_evidence_cannot_confirm_the_time() -> None:
    org = org_from_file()
    org.release(witness="carol")
    size = org.state.size
    org.wait(DAY)
    online = PolicyContext(state=org.state, history=org.store, stored_before=lambda _: size)
    proposal = draft_change(
        policy_config_of(org.state.root, org.state.policy),
        PolicyEditOptions(revoke=names("carol"), since=org.now),
        [],
        online,
        at=org.now,
    )
    assert {revoked.good_until for revoked in proposal.policy.revoked_keys} == {org.state.witness_state.head}
    check_since(proposal, online, org.now)
    assert "cannot confirm" in error_of(lambda: check_since(proposal, context_of(org), org.now))


def test_only_the_cosignatures_since_the_theft_are_verified_and_each_only_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = org_from_file()
    opened = list[object]()
    for version in "123":
        org.release(version)
    theft = org.now + HOUR
    org.wait(DAY)
    org.release("4")

    def count_and_open(*arguments: Any) -> Any:
        opened.append(arguments)
        return open_cosignature(*arguments)

    monkeypatch.setattr("quorumseal.policy.key_and_release_history.open_cosignature", count_and_open)
    policy_context = context_of(org)
    assert (
        policy_context.head_before(theft, set())
        == policy_context.head_before(theft, key_ids("dan"))
        == policy_context.heads[3]
    )
    assert len(opened) == 2


def test_unblocking_revokes_nothing_and_no_later_draft_inherits_it() -> None:
    org = org_from_file()
    org.block("carol", "dan rita")
    proposal = draft_edit(org, unblock=names("carol"))
    check_change(proposal, context_of(org), at=org.now)
    said = review_change(with_signatures(org, proposal, "carol"), context_of(org), at=org.now)
    assert {(change_text(change), change.weakens) for change in said.differences} == {
        (f"Unblock a key of carol: {text}", True) for text in fingerprints("carol carol/witness")
    }
    assert notice_texts(said.warnings) == [
        "The key that signed this proposal for carol is blocked. Call carol to confirm that they signed it.",
    ]
    org.adopt(with_signatures(org, proposal))
    assert org.state.blocked == frozenset()
    assert org.state.policy.revoked_keys == ()
    new_log = draft_log_change(org.state, org.store, origin="acme/2", log_key=key("log"), at=org.now)
    assert not any(unblocks_of(later.policy) for later in (draft_edit(org), new_log))
    assert "unblocks" not in (draft_edit(org).policy.notes or {})


def test_only_blocked_keys_are_unblocked_and_a_revocation_takes_precedence() -> None:
    org = org_from_file()
    apply_edit(org, SPARE)
    assert "no such key is blocked" in error_of(lambda: draft_edit(org, unblock=names("carol")))
    org.block("carol", "dan rita")
    policy = draft_edit(org, unblock=names("carol"), revoke=fingerprints("carol")).policy
    assert unblocks_of(policy) == key_ids("carol/spare")
    assert {revoked.id for revoked in policy.revoked_keys} == key_ids("carol carol/witness")


def test_the_review_warns_of_a_commit_that_can_get_no_bundle_after_the_change() -> None:
    org = org_from_file()
    org.release(witness="")
    new_key = draft_log_change(org.state, org.store, origin="acme/1", log_key=key("log/2"), at=org.now)
    assert review_change(draft_edit(org), context_of(org), at=org.now).warnings == ()
    assert notice_texts(review_change(new_key, context_of(org), at=org.now).warnings) == [
        (
            "These releases are still waiting for a witness, and cannot get a bundle after this change: "
            "widget@1.0."
        ),
    ]


def test_a_draft_that_would_revoke_the_whole_blocked_root_suggests_unblocking() -> None:
    org = org_from_file()
    for member in "alice", "bob", "carol":
        org.block(member, "dan rita")
    with pytest.raises(PolicyError) as refused:
        draft_edit(org)
    assert "policy edit --unblock NAME" in explain_policy_error(refused.value).next_step


def test_a_block_whose_votes_were_discarded_needs_the_time_of_the_theft_or_a_fingerprint() -> None:
    org = org_from_file()
    org.release("1.0")
    head = org.state.witness_state.head
    stolen = key_ids("carol carol/witness")
    org.wait(DAY)
    recovery = draft_log_change(
        org.state, org.store, origin="acme/2", log_key=key("log"), at=org.now, also_blocked=stolen
    )
    org.adopt(with_signatures(org, recovery))
    assert "does not show when the keys of carol were blocked" in error_of(lambda: draft_edit(org))
    assert good_until(org, since=org.now - HOUR) == dict.fromkeys(stolen, head)
    assert "Cannot unblock" in error_of(lambda: draft_edit(org, unblock=frozenset({"carol"})))


def test_a_vote_after_a_block_took_effect_does_not_move_the_assumed_theft() -> None:
    org = org_from_file()
    org.block("dan", "alice bob")
    before = context_of(org).blocked_at
    org.wait(8 * DAY)
    org.block("dan", "rita")
    assert context_of(org).blocked_at == before != {}
