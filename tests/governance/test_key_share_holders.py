# SPDX-License-Identifier: Apache-2.0
"""The root signs a key in shares only if its holders made it, and reads what becomes of it."""

from typing import Any

from quorumseal.frozen import replace
from quorumseal.governance.changes import PolicyEditOptions, draft_change
from quorumseal.governance.key_share_holders import agents_of, confirmation_text
from quorumseal.governance.policy_config import plan_of
from quorumseal.governance.policy_summary import describe
from quorumseal.governance.proposal_checks import check_change
from quorumseal.governance.review import ProposalReview, review_change
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.rules.policy_settings import DkgAttestation, KeyShareHolders
from quorumseal.rules.proposals import Enrollment, Proposal
from tests.governance.harness import FILE, OrgFromPolicyFile, enrolment, refusal_of
from tests.harness.documents import names
from tests.harness.keys import key, secret
from tests.harness.table_tests import for_each_row

LISTED = (ReleaseKey(key=key("release"), products=names("widget")),)


def made_by(office: OrgFromPolicyFile, who: str = "alice carol rita", needed: int = 2) -> KeyShareHolders:
    agents = agents_of(names(who), office.state.policy)
    said = confirmation_text("acme", key("release").id, needed, agents, FIRST_HEAD)
    signed = tuple(secret(f"{each}/witness").sign(said) for each in who.split())
    making = DkgAttestation(dealings=FIRST_HEAD, confirmations=signed)
    return KeyShareHolders(
        key=key("release").id, names=names(who), needed=needed, one_administrator=frozenset(), making=making
    )


def checked(
    office: OrgFromPolicyFile, *enrolments: Enrollment, listed: Any = LISTED, **wishes: Any
) -> Proposal:
    plan = replace(plan_of(office.state.root, office.state.policy), release_keys=listed)
    proposal = draft_change(plan, PolicyEditOptions(**wishes), enrolments, office.memory, at=office.now)
    check_change(proposal, office.memory, at=office.now)
    return proposal


def reviewed(office: OrgFromPolicyFile, *enrolments: Enrollment, **wishes: Any) -> ProposalReview:
    return review_change(checked(office, *enrolments, **wishes), office.memory, at=office.now)


def sharing() -> tuple[OrgFromPolicyFile, KeyShareHolders]:
    office = OrgFromPolicyFile()
    holders = made_by(office)
    office.adopt(office.signed(checked(office, holders=holders)))
    return office, holders


def test_a_key_is_in_shares_only_if_the_agents_of_all_its_holders_signed_that() -> None:
    office = OrgFromPolicyFile()
    honest = made_by(office)
    assert "each has signed that they made it" in str(reviewed(office, holders=honest).differences)
    making, other = honest.making, (ReleaseKey(key=key("own"), products=names("widget")),)
    for wishes in (
        {"holders": replace(honest, key=key("own").id), "listed": other},
        {"holders": replace(honest, needed=3)},
        {"holders": replace(honest, names=names("bob carol rita"))},
        {"holders": replace(honest, names=names("alice carol pat rita"))},
        {"holders": replace(honest, making=replace(making, confirmations=making.confirmations[:2]))},
        {"holders": replace(honest, making=replace(making, confirmations=making.confirmations[::-1]))},
        {"holders": made_by(office, needed=4)},
    ):
        assert "could have this whole release key" in refusal_of(lambda: checked(office, **wishes))  # noqa: B023
    new_laptop = enrolment("rita/2", voucher="rita")
    assert "could have this whole" in refusal_of(lambda: checked(office, new_laptop, holders=honest))


def test_a_key_that_was_on_a_machine_cannot_be_said_to_be_in_shares() -> None:
    office = OrgFromPolicyFile()
    office.adopt(office.signed(checked(office)))
    claimed = replace(
        made_by(office), making=DkgAttestation(dealings=FIRST_HEAD, confirmations=(bytes(64),) * 3)
    )
    assert "could have this whole" in refusal_of(lambda: checked(office, holders=claimed))


def test_holders_of_one_role_cannot_be_enough() -> None:
    office = OrgFromPolicyFile()
    holders = made_by(office, "alice bob carol")
    assert "The 2 holders in engineering could sign" in refusal_of(lambda: checked(office, holders=holders))


def test_people_hear_how_few_could_sign() -> None:
    office = OrgFromPolicyFile(FILE.replace("engineering = 1", "engineering = 2", 1))
    review = reviewed(office, holders=replace(made_by(office), one_administrator=names("alice rita")))
    assert "Who administers the machines of alice and rita could sign alone" in review.warnings
    assert "2 holders could sign what takes 3 people to approve" in review.warnings


@for_each_row(
    "holding, needed, remove, said",
    [
        ("alice carol ci", 2, "", "a share goes to a new agent of ci', weakens=True"),
        ("alice carol rita", 2, "rita", "2 of the agents of alice and carol sign"),
        ("alice dan ci", 2, "", "carol and rita left with shares"),
        ("alice carol rita", 3, "", "2 holders can still sign with their old shares"),
        ("alice carol rita", 3, "rita", "signs nothing any more"),
    ],
)
def test_people_hear_what_other_holders_mean(holding: str, needed: int, remove: str, said: str) -> None:
    office, holders = sharing()
    changed = replace(holders, names=names(holding), needed=needed)
    assert said in repr(reviewed(office, holders=changed, remove=names(remove)))


def test_a_holders_new_agent_weakens_the_policy() -> None:
    office, _ = sharing()
    differences = reviewed(office, enrolment("rita/2", voucher="rita")).differences
    assert [each.weakens for each in differences if each.about == "holders"] == [True]


def test_holders_stay_with_their_key_and_go_with_it() -> None:
    office, holders = sharing()
    office.grant(renew=True)
    assert office.terms.holders == holders
    assert "holders" in dict(describe(office.state.root, office.state.policy))
    assert "no key is shared" in str(reviewed(office, listed=()).differences)


def test_an_unreadable_past_policy_is_a_warning_and_does_not_stop_a_change_of_holders() -> None:
    office, holders = sharing()
    settings = office.state.policy.notes
    office.change_by_newer_version()
    office.change_by_newer_version(notes=settings)
    warnings = str(reviewed(office, holders=replace(holders, names=names("alice dan ci"))).warnings)
    assert "carol and rita left with shares" in warnings
    assert "cannot read an earlier policy" in warnings
