# SPDX-License-Identifier: Apache-2.0
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.policy.proposal_checks import check_change
from quorumseal.rules.proposals import Enrollment, Proposal
from tests.harness.documents import DAY, names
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

SPARE = enrollment("carol/spare", agent="carol/witness", voucher="carol", is_spare=True)


def holds(proposal: Proposal, name: str, labels: str) -> bool:
    return keyring_of(proposal.policy).keys_of(name) == tuple(map(key, labels.split()))


def revoked(proposal: Proposal) -> set[str]:
    return {revoked_key.id for revoked_key in proposal.policy.revoked_keys}


def test_a_draft_without_edit_options_changes_nothing() -> None:
    org = org_from_file()
    same = draft_edit(org)
    check_change(same, context_of(org), at=org.now)
    assert same.root is None
    assert compare_policies(org.state.root, org.state.policy, org.state.root, same.policy) == ()


def test_an_added_signer_gets_their_enrolled_keys_and_becomes_a_witness() -> None:
    org = org_from_file()
    added = draft_edit(
        org, enrollment("eve"), enrollment("zed"), add={"eve": names("security"), "bob": names("managers")}
    )
    roles = {signer.name: signer.roles for signer in added.policy.signers}
    assert holds(added, "eve", "eve eve/witness")
    assert roles["eve"] == names("security everyone")
    assert roles["bob"] == names("engineering managers everyone")
    assert "zed" not in roles
    assert "acme/eve" in {witness.name for witness in added.policy.log.witnesses}


def test_a_passkey_replaces_only_a_passkey_and_only_if_the_proposer_names_its_owner() -> None:
    org = org_from_file()
    both = {"eve": names("security"), "bob": names("")}
    apply_edit(
        org, enrollment("eve/phone", agent_key=None), enrollment("bob/phone", agent_key=None), add=both
    )
    next_phones = [enrollment(f"{name}/2/phone", agent_key=None) for name in both]
    unnamed = draft_edit(org, *next_phones)
    named = draft_edit(org, *next_phones, add=both)
    check_change(named, context_of(org), at=org.now)
    assert holds(unnamed, "eve", "eve/phone")
    assert holds(unnamed, "bob", "bob bob/phone bob/witness")
    assert holds(named, "eve", "eve/2/phone")
    assert holds(named, "bob", "bob bob/2/phone bob/witness")


@pytest.mark.parametrize(
    ("enrolled", "options", "message"),
    [
        ([], {"add": {"eve": names("")}}, "eve has no key, and must join"),
        ([enrollment("eve", key=None)], {"add": {"eve": names("")}}, "eve has no key"),
        ([enrollment("eve", key=key("bob"))], {"add": {"eve": names("")}}, "eve has no key"),
        (
            [enrollment("eve"), enrollment("eve/2")],
            {"add": {"eve": names("")}},
            "More than one set of keys has been enrolled as eve",
        ),
        ([], {"remove": names("eve")}, "The policy has no signer named eve"),
        ([], {"remove": names("alice carol")}, "the policy could never change again"),
        ([], {"revoke": names("alice carol")}, "the policy could never change again"),
        ([], {"revoke": names("eve")}, "No policy has ever listed a signer or key eve"),
    ],
)
def test_an_impossible_policy_edit_is_refused_with_the_reason(
    enrolled: list[Enrollment], options: dict[str, Any], message: str
) -> None:
    assert message in error_of(lambda: draft_edit(org_from_file(), *enrolled, **options))


def test_the_confirmed_fingerprint_selects_between_two_enrollments() -> None:
    chosen = replies("eve", key("eve/2"), key("eve/2/witness"))
    added = draft_edit(
        org_from_file(), enrollment("eve"), enrollment("eve/2"), add={"eve": names("")}, confirmed=chosen
    )
    assert holds(added, "eve", "eve/2 eve/2/witness")


def test_a_departing_signers_keys_are_removed_but_revoked_only_on_request() -> None:
    org = org_from_file(FILE.replace("[root]", '[witnesses]\nmembers = ["alice", "carol"]\n[root]'))
    gone = draft_edit(org, remove=names("carol"))
    assert holds(gone, "carol", "")
    assert revoked(gone) == set()
    assert len(gone.policy.log.witnesses) == 1
    assert gone.root is not None
    assert [signer.name for signer in gone.root.signers] == ["alice", "bob"]
    apply_edit(org, remove=names("carol"))
    assert revoked(draft_edit(org, revoke=names("carol"))) == key_ids("carol carol/witness")


def test_an_enrollment_adds_no_keys_for_a_person_listed_as_without_keys() -> None:
    org = org_from_file()
    config = replace(policy_config_of(org.state.root, org.state.policy), without_keys=names("pat dan"))
    enrolled = [enrollment("dan/2", voucher="dan"), enrollment("pat")]
    bare = draft_change(config, PolicyEditOptions(), enrolled, context_of(org), at=org.now)
    assert holds(bare, "dan", "")
    assert holds(bare, "pat", "")


@pytest.mark.parametrize(
    ("enrolled", "options", "keys"),
    [
        ([enrollment("carol/2", agent="carol/witness", voucher="carol")], {}, "carol/2 carol/witness"),
        ([SPARE], {}, "carol carol/spare carol/witness"),
        ([enrollment("carol/2")], {}, "carol carol/witness"),  # the coordinator invites whom it likes
        ([enrollment("carol/2")], {"add": {"carol": names("")}}, "carol/2 carol/2/witness"),
        ([enrollment("carol/2", voucher="carol/witness")], {}, "carol carol/witness"),
        ([enrollment("carol/2", voucher="dan")], {}, "carol carol/witness"),
        (
            [enrollment("carol/2", voucher="carol"), enrollment("carol/3", voucher="carol")],
            {},
            "carol carol/witness",
        ),
    ],
)
def test_valid_keys_are_replaced_only_if_their_owner_or_the_proposer_authorizes_it(
    enrolled: list[Enrollment], options: dict[str, Any], keys: str
) -> None:
    proposal = draft_edit(org_from_file(), *enrolled, **options)
    assert holds(proposal, "carol", keys)
    assert (proposal.root is None) == (keys == "carol carol/witness")
    assert revoked(proposal) == set()


def test_an_old_enrollment_does_not_bring_back_a_replaced_key() -> None:
    org = org_from_file()
    apply_edit(org, enrollment("carol/2", agent="carol/witness", voucher="carol"))
    replayed = (
        enrollment("carol", agent="carol/witness", voucher="carol/2"),
        enrollment("carol/3", voucher="carol"),
    )
    assert holds(draft_edit(org, *replayed), "carol", "carol/2 carol/witness")


@pytest.mark.parametrize(
    ("enrolled", "keys"),
    [
        ([], ""),
        ([enrollment("carol/2")], "carol/2 carol/2/witness"),
        ([enrollment("carol/thief", voucher="carol"), enrollment("carol/2")], "carol/2 carol/2/witness"),
        ([enrollment("carol/thief", voucher="carol")], ""),
        ([enrollment("carol", agent="carol/thief")], ""),
        ([enrollment("carol/thief", agent="carol/witness")], ""),
    ],
)
def test_blocked_keys_are_revoked_and_cannot_authorize_new_keys(
    enrolled: list[Enrollment], keys: str
) -> None:
    org = org_from_file()
    org.block("carol", "alice bob")
    proposal = draft_edit(org, *enrolled)
    assert holds(proposal, "carol", keys)
    assert revoked(proposal) == key_ids("carol carol/witness")
    check_change(proposal, context_of(org), at=org.now)
    org.adopt(with_signatures(org, proposal))


def test_an_administrator_whose_keys_were_revoked_returns_to_the_root_with_new_keys() -> None:
    org = org_from_file()
    apply_edit(org, revoke=names("carol"))
    proposal = draft_edit(org, enrollment("carol/thief", voucher="carol"), enrollment("carol/2"))
    assert holds(proposal, "carol", "carol/2 carol/2/witness")
    assert proposal.root is not None
    assert key("carol/2") in proposal.root.keys


def test_a_spare_key_and_the_primary_key_are_revoked_independently() -> None:
    org = org_from_file()
    apply_edit(org, SPARE)
    laptop, spare = ({"revoke": frozenset({fingerprint(key(label))})} for label in ("carol", "carol/spare"))
    assert holds(
        draft_edit(org, enrollment("carol/2"), **laptop), "carol", "carol/2 carol/spare carol/2/witness"
    )
    assert holds(
        draft_edit(org, enrollment("carol/spare"), **laptop), "carol", "carol/spare carol/spare/witness"
    )
    assert revoked(draft_edit(org, **laptop)) == key_ids("carol carol/witness")
    assert holds(draft_edit(org, **spare), "carol", "carol")
    rejoined = enrollment("carol", agent="carol/2/witness")
    assert holds(draft_edit(org, rejoined, **spare), "carol", "carol carol/2/witness")


def test_a_thief_cannot_keep_the_agent_key_by_swapping_the_primary_key_and_the_spare_key() -> None:
    org = org_from_file()
    apply_edit(org, SPARE)
    policy = org.state.policy
    swapped = tuple(replace(signer, keys=signer.keys[::-1]) for signer in policy.signers)
    org.change(signers=swapped)

    proposal = draft_edit(org, revoke=frozenset({fingerprint(key("carol"))}))
    assert revoked(proposal) == key_ids("carol carol/witness")


def test_revoking_a_passkey_keeps_the_agent_key() -> None:
    org = org_from_file()
    apply_edit(org, replace(enrollment("carol/phone", voucher="carol"), agent_key=None))

    proposal = draft_edit(org, revoke=frozenset({fingerprint(key("carol/phone"))}))
    assert holds(proposal, "carol", "carol carol/witness")


def test_the_revocation_cutoff_defaults_to_a_week_before_the_block_unless_since_is_given() -> None:
    org = org_from_file()
    org.block("carol", "dan")  # nobody seconds it
    org.release("1.0")
    first = org.state.witness_state.head
    org.wait(8 * DAY)
    org.release("1.1")
    org.block("carol", "alice bob")
    org.wait(30 * DAY)

    def good_until(**options: Any) -> set[str]:
        return {revoked_key.good_until for revoked_key in draft_edit(org, **options).policy.revoked_keys}

    assert good_until() == {first}
    assert good_until(since=org.now) == {org.state.witness_state.head}
    apply_edit(org)
    assert good_until(revoke=names("carol"), since=org.now) == {first}, "it never covers more again"
    assert good_until(revoke=names("carol"), since=org.now - 99 * DAY) == {FIRST_HEAD}


def test_an_expired_policy_is_renewed_only_on_request_or_to_revoke_a_key() -> None:
    org = org_from_file()
    org.wait(400 * DAY)
    assert draft_edit(org).policy.expires < org.now
    assert draft_edit(org, renew=True).policy.expires > org.now + 364 * DAY
    assert draft_edit(org, revoke=names("dan")).policy.expires > org.now


def test_revoking_by_name_revokes_all_of_a_signers_current_and_former_keys() -> None:
    org = org_from_file()
    apply_edit(org, enrollment("carol/2", agent="carol/witness", voucher="carol"))
    apply_edit(org, replace(SPARE, voucher=key("carol/2")))
    org.block("carol", "alice bob", keys=key_ids("carol/spare"))
    assert revoked(draft_edit(org)) == key_ids("carol carol/spare carol/witness"), (
        "with the earlier, retired key"
    )
    assert revoked(draft_edit(org, revoke=names("carol"))) == key_ids(
        "carol carol/2 carol/spare carol/witness"
    )


def test_an_unattended_edit_refuses_a_key_that_only_the_coordinator_vouches_for() -> None:
    org = org_from_file()
    new = enrollment("carol/2")
    false = enrollment("carol/false")
    read_out = replies("carol", *new.keys)
    assert holds(draft_edit(org, SPARE, is_unattended=True), "carol", "carol carol/spare carol/witness")
    org.block("carol", "alice bob")
    assert "Nobody has confirmed" in error_of(lambda: draft_edit(org, false, is_unattended=True))
    assert "does not list the key" in error_of(lambda: draft_edit(org, false, confirmed=read_out))
    assert holds(
        draft_edit(org, new, is_unattended=True, confirmed=read_out), "carol", "carol/2 carol/2/witness"
    )


def test_an_enrollment_of_the_listed_keys_does_not_compete_with_a_rotation() -> None:
    org = org_from_file()
    listed = enrollment("dan", voucher="dan")
    rotation = enrollment("dan/2", voucher="dan")

    assert key("dan/2") in draft_edit(org, listed, rotation).policy.keys
