# SPDX-License-Identifier: Apache-2.0
"""Enrolling hybrid keys, against an attacker who can forge classical signatures or stole a second key."""

from hashlib import sha256
from unittest.mock import patch

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.proposal_review import review_change
from quorumseal.rules.proposals import Enrollment, Proposal
from tests.harness.documents import names
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.policy.harness import (
    apply_edit,
    context_of,
    draft_edit,
    enrollment,
    error_of,
    org_from_file,
    replies,
)

UNCONFIRMED = "Nobody has confirmed"


def hybrid(label: str, second: str = "") -> Key:
    """Return the labeled key with a second key. Governance verifies no signatures, so a digest is enough."""
    return replace(key(label), mldsa44=f"sha256:{sha256((second or label).encode()).hexdigest()}")


def dans(signing: Key, agent: Key, voucher: Key) -> Enrollment:
    return replace(enrollment("dan"), key=signing, agent_key=agent, voucher=voucher)


UPGRADE = dans(hybrid("dan"), hybrid("dan/witness"), key("dan"))


def upgraded_org() -> InMemoryOrg:
    org = org_from_file()
    apply_edit(org, UPGRADE)
    return org


def test_listed_keys_can_gain_second_keys_without_a_warning() -> None:
    org = org_from_file()
    proposal = draft_edit(org, UPGRADE)
    check_change(proposal, context_of(org), at=org.now)
    assert keyring_of(proposal.policy).keys_of("dan") == (hybrid("dan"), hybrid("dan/witness"))
    review = review_change(proposal, context_of(org), at=org.now)
    assert "key_reused" not in {warning.kind for warning in review.warnings}
    assert "signing_key_kept" not in {warning.kind for warning in review.warnings}
    assert [unknown.kind for unknown in review.unknowns] == ["confirm_new_keys"]


@pytest.mark.parametrize("signing", [hybrid("dan"), hybrid("dan/2"), key("dan/2")])
def test_a_classical_key_alone_does_not_confirm_a_hybrid_key(signing: Key) -> None:
    org = org_from_file()
    forged = dans(signing, hybrid("dan/2/witness"), key("dan"))
    assert UNCONFIRMED in error_of(lambda: draft_edit(org, forged, is_unattended=True))
    compared = replies("dan", *forged.keys)
    proposal = draft_edit(org, forged, is_unattended=True, confirmed=compared)
    assert keyring_of(proposal.policy).keys_of("dan") == forged.keys


def test_the_fingerprint_of_a_classical_key_does_not_confirm_the_agent() -> None:
    org = org_from_file()
    forged = enrollment("eve", agent_key=hybrid("eve/witness"))
    compared = replies("eve", key("eve"))
    add = {"eve": names("")}
    assert "does not cover all" in error_of(
        lambda: draft_edit(org, forged, add=add, is_unattended=True, confirmed=compared)
    )


def test_a_classical_spare_key_does_not_confirm_the_replacement_of_hybrid_keys() -> None:
    org = upgraded_org()
    apply_edit(org, replace(dans(key("dan/spare"), hybrid("dan/witness"), hybrid("dan")), is_spare=True))
    forged = dans(key("dan/2"), key("dan/2/witness"), key("dan/spare"))
    assert UNCONFIRMED in error_of(lambda: draft_edit(org, forged, is_unattended=True))
    draft_edit(
        org, replace(forged, agent_key=hybrid("dan/witness")), is_unattended=True
    )  # His own agent signed.


def test_a_listed_hybrid_key_confirms_its_successor() -> None:
    rotation = dans(hybrid("dan/2"), hybrid("dan/2/witness"), hybrid("dan"))
    assert (
        keyring_of(draft_edit(upgraded_org(), rotation, is_unattended=True).policy).keys_of("dan")
        == rotation.keys
    )


def test_a_hardware_key_returns_with_a_new_second_key_but_never_with_the_old_one() -> None:
    org = upgraded_org()
    add = {"dan": names("")}
    apply_edit(org, replace(dans(hybrid("dan/spare"), hybrid("dan/witness"), hybrid("dan")), is_spare=True))
    again = dans(hybrid("dan", "new"), hybrid("dan/2/witness"), key("dan/invitation"))
    assert UNCONFIRMED in error_of(lambda: draft_edit(org, again, add=add, is_unattended=True))
    check_change(draft_edit(org, again, add=add), context_of(org), at=org.now)
    apply_edit(org, again, add=add)
    assert keyring_of(org.state.policy).signing["dan"] == (hybrid("dan", "new"), hybrid("dan/spare"))

    replayed = draft_edit(org, replace(again, key=hybrid("dan")), add=add)
    assert keyring_of(replayed.policy).signing["dan"] == (hybrid("dan", "new"), hybrid("dan/spare"))
    restored = drafted_carelessly(org, replace(again, key=hybrid("dan")), add)
    assert "second key that was replaced" in error_of(
        lambda: check_change(restored, context_of(org), at=org.now)
    )


def drafted_carelessly(org: InMemoryOrg, enrolled: Enrollment, add: dict[str, frozenset[str]]) -> Proposal:
    """Return the proposal of an administrator whose modified agent lists any second key."""
    with patch("quorumseal.policy.policy_edits.reuses_second_key", return_value=False):
        return draft_edit(org, enrolled, add=add)


@pytest.mark.parametrize("stolen", ["dan", "dan/witness"])
def test_signers_refuse_a_second_key_that_belonged_to_another_key(stolen: str) -> None:
    org = upgraded_org()
    apply_edit(org, remove=names("dan"))
    proposal = drafted_carelessly(
        org, enrollment("eve", key=hybrid("eve", stolen)), {"eve": names("security")}
    )
    assert "belonged to another key" in error_of(lambda: check_change(proposal, context_of(org), at=org.now))


def test_an_enrollment_that_reuses_a_second_key_does_not_block_other_changes() -> None:
    org = upgraded_org()
    proposal = draft_edit(org, dans(hybrid("dan/2", "dan"), hybrid("dan/witness"), hybrid("dan")), renew=True)
    check_change(proposal, context_of(org), at=org.now)
    assert keyring_of(proposal.policy).keys_of("dan") == UPGRADE.keys


def test_a_replayed_enrollment_does_not_remove_a_second_key() -> None:
    org = upgraded_org()
    classical = replace(dans(key("dan/spare"), hybrid("dan/witness"), hybrid("dan")), is_spare=True)
    apply_edit(org, classical)
    apply_edit(org, replace(classical, key=hybrid("dan/spare")))
    replayed = draft_edit(org, classical, renew=True, is_unattended=True)
    assert keyring_of(replayed.policy).signing["dan"] == (hybrid("dan"), hybrid("dan/spare"))
    intended = draft_edit(org, classical, add={"dan": names("")})
    assert keyring_of(intended.policy).signing["dan"] == (hybrid("dan"), key("dan/spare"))
