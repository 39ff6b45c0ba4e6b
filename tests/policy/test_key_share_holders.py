# SPDX-License-Identifier: Apache-2.0
"""Administrators sign a threshold key only if its holders generated it, and are told when they change."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.key_share_holders import (
    agents_of,
    check_share_threshold,
    share_confirmation_message,
)
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.proposal_review import ProposalReview, review_change
from quorumseal.policy.team_changes import remove_signers
from quorumseal.rules.proposals import Enrollment, Proposal
from quorumseal.statements.policy_settings import DkgAttestation, KeyShareHolders
from tests.harness.documents import names
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key, secret
from tests.policy.harness import (
    FILE,
    apply_edit,
    context_of,
    enrollment,
    error_of,
    org_from_file,
    with_signatures,
)

LISTED = (ReleaseKey(key=key("release"), products=names("widget")),)


def made_by(org: InMemoryOrg, who: str = "alice carol rita", needed: int = 2) -> KeyShareHolders:
    agents = agents_of(names(who), org.state.policy)
    said = share_confirmation_message("acme", key("release").id, needed, agents, FIRST_HEAD)
    signed = tuple(secret(f"{name}/witness").sign(said) for name in who.split())
    making = DkgAttestation(dealings=FIRST_HEAD, confirmations=signed)
    return KeyShareHolders(
        key=key("release").id, names=names(who), needed=needed, one_administrator=frozenset(), making=making
    )


def checked(org: InMemoryOrg, *enrollments: Enrollment, listed: Any = LISTED, **options: Any) -> Proposal:
    config = replace(policy_config_of(org.state.root, org.state.policy), release_keys=listed)
    config = remove_signers(config, options.pop("remove", set()))
    proposal = draft_change(config, PolicyEditOptions(**options), enrollments, context_of(org), at=org.now)
    check_change(proposal, context_of(org), at=org.now)
    return proposal


def reviewed(org: InMemoryOrg, *enrollments: Enrollment, **options: Any) -> ProposalReview:
    return review_change(checked(org, *enrollments, **options), context_of(org), at=org.now)


def review_text(review: ProposalReview) -> str:
    """Return the changes and warnings of a review. As on the screen, "!" marks a change that weakens."""
    changes = [f"{'!' if change.weakens else '·'} {change_text(change)}" for change in review.differences]
    return "\n".join([*changes, *notice_texts(review.warnings)])


def sharing() -> tuple[InMemoryOrg, KeyShareHolders]:
    org = org_from_file()
    holders = made_by(org)
    org.adopt(with_signatures(org, checked(org, holders=holders)))
    return org, holders


def test_a_threshold_key_is_accepted_only_if_every_holders_agent_confirmed_its_generation() -> None:
    org = org_from_file()
    honest = made_by(org)
    assert "they generated the key together" in review_text(reviewed(org, holders=honest))
    making, other = honest.making, (ReleaseKey(key=key("own"), products=names("widget")),)
    for options in (
        {"holders": replace(honest, key=key("own").id), "listed": other},
        {"holders": replace(honest, needed=3)},
        {"holders": replace(honest, names=names("bob carol rita"))},
        {"holders": replace(honest, names=names("alice carol pat rita"))},
        {"holders": replace(honest, making=replace(making, confirmations=making.confirmations[:2]))},
        {"holders": replace(honest, making=replace(making, confirmations=making.confirmations[::-1]))},
        {"holders": made_by(org, needed=4)},
    ):
        assert "could have this whole release key" in error_of(lambda: checked(org, **options))  # noqa: B023
    new_laptop = enrollment("rita/2", voucher="rita")
    assert "could have this whole" in error_of(lambda: checked(org, new_laptop, holders=honest))


def test_an_existing_single_release_key_cannot_be_relabeled_as_a_threshold_key() -> None:
    org = org_from_file()
    org.adopt(with_signatures(org, checked(org)))
    claimed = replace(
        made_by(org), making=DkgAttestation(dealings=FIRST_HEAD, confirmations=(bytes(64),) * 3)
    )
    assert "could have this whole" in error_of(lambda: checked(org, holders=claimed))


def test_key_share_holders_from_one_role_must_not_reach_the_threshold() -> None:
    org = org_from_file()
    holders = made_by(org, "alice bob carol")
    assert "The 2 holders in the engineering role could sign" in error_of(
        lambda: checked(org, holders=holders)
    )


def test_the_review_warns_if_fewer_holders_could_sign_than_a_release_requires() -> None:
    org = org_from_file(FILE.replace("engineering = 1", "engineering = 2", 1))
    review = reviewed(org, holders=replace(made_by(org), one_administrator=names("alice rita")))
    assert "the computers of alice and rita could sign with the release key alone" in review_text(review)
    assert "2 holders could sign with the release key, although a release requires 3" in review_text(review)


@pytest.mark.parametrize(
    ("holding", "needed", "remove", "said"),
    [
        ("alice carol ci", 2, "", "! Give a key share to a new agent of ci."),
        ("alice carol rita", 2, "rita", "2 of the agents of alice and carol can sign"),
        ("alice dan ci", 2, "", "carol and rita may still have their key shares"),
        ("alice carol rita", 3, "", "2 holders can still sign with their old shares"),
        ("alice carol rita", 3, "rita", "the release key could no longer sign"),
    ],
)
def test_the_review_explains_the_effect_of_changing_key_share_holders(
    holding: str, needed: int, remove: str, said: str
) -> None:
    org, holders = sharing()
    changed = replace(holders, names=names(holding), needed=needed)
    assert said in review_text(reviewed(org, holders=changed, remove=names(remove)))


def test_a_holders_new_agent_weakens_the_policy() -> None:
    org, _ = sharing()
    differences = reviewed(org, enrollment("rita/2", voucher="rita")).differences
    assert [change.weakens for change in differences if change.about == "holders"] == [True]


def test_key_share_holders_survive_a_policy_renewal_and_are_removed_with_their_key() -> None:
    org, holders = sharing()
    apply_edit(org, renew=True)
    assert org.settings.holders == holders
    assert "Key shares" in dict(describe_policy(org.state.root, org.state.policy))
    assert "there is no threshold key" in review_text(reviewed(org, listed=()))


def test_an_unreadable_past_policy_is_a_warning_and_does_not_stop_a_change_of_holders() -> None:
    org, holders = sharing()
    settings = org.state.policy.notes
    org.change_by_newer_version()
    org.change_by_newer_version(notes=settings)
    warnings = review_text(reviewed(org, holders=replace(holders, names=names("alice dan ci"))))
    assert "carol and rita may still have their key shares" in warnings
    assert "cannot read an earlier policy" in warnings


def test_key_share_holders_who_all_have_passkeys_must_not_reach_the_threshold() -> None:
    policy = org_from_file().state.policy
    signers = tuple(
        replace(signer, keys=(*signer.keys, key(f"{signer.name}/phone"))) if signer.name != "ci" else signer
        for signer in policy.signers
    )
    holders = names("alice carol rita")
    check_share_threshold(holders, 2, policy)
    assert "passkey" in error_of(lambda: check_share_threshold(holders, 2, replace(policy, signers=signers)))
