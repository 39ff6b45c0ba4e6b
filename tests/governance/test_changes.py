# SPDX-License-Identifier: Apache-2.0
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.governance.changes import PolicyEditOptions, draft_change
from quorumseal.governance.drafts import keyring_of
from quorumseal.governance.formatting import fingerprint
from quorumseal.governance.policy_config import plan_of
from quorumseal.governance.policy_diff import compare_policies
from quorumseal.governance.proposal_checks import check_change
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.rules.proposals import Enrollment, Proposal
from tests.governance.harness import FILE, OrgFromPolicyFile, enrolment, refusal_of
from tests.harness.documents import DAY, names
from tests.harness.keys import key, key_ids

SPARE = enrolment("carol/spare", agent="carol/witness", voucher="carol", is_spare=True)


def holds(proposal: Proposal, name: str, labels: str) -> bool:
    return keyring_of(proposal.policy).keys_of(name) == tuple(map(key, labels.split()))


def revoked(proposal: Proposal) -> set[str]:
    return {each.id for each in proposal.policy.revoked_keys}


def test_without_wishes_nothing_changes() -> None:
    office = OrgFromPolicyFile()
    same = office.wish()
    check_change(same, office.memory, at=office.now)
    assert same.root is None
    assert compare_policies(office.state.root, office.state.policy, office.state.root, same.policy) == ()


def test_a_newcomer_is_listed_with_the_keys_of_the_enrolment_and_witnesses() -> None:
    office = OrgFromPolicyFile()
    added = office.wish(
        enrolment("eve"), enrolment("zed"), add={"eve": names("security"), "bob": names("managers")}
    )
    roles = {each.name: each.roles for each in added.policy.signers}
    assert holds(added, "eve", "eve eve/witness")
    assert (roles["eve"], roles["bob"]) == (
        names("security everyone"),
        names("engineering managers everyone"),
    )
    assert "zed" not in roles
    assert "acme/eve" in {each.name for each in added.policy.log.witnesses}
    machine = office.wish(enrolment("eve"), add={"eve": names("security")}, as_machines=True)
    assert "eve" not in machine.policy.persons


def test_a_passkey_replaces_only_a_passkey_and_only_if_the_proposer_names_its_owner() -> None:
    office, both = OrgFromPolicyFile(), {"eve": names("security"), "bob": names("")}
    office.grant(enrolment("eve/phone", agent_key=None), enrolment("bob/phone", agent_key=None), add=both)
    next_phones = [enrolment(f"{name}/2/phone", agent_key=None) for name in both]
    unnamed, named = office.wish(*next_phones), office.wish(*next_phones, add=both)
    check_change(named, office.memory, at=office.now)
    assert holds(unnamed, "eve", "eve/phone")
    assert holds(unnamed, "bob", "bob bob/phone bob/witness")
    assert holds(named, "eve", "eve/2/phone")
    assert holds(named, "bob", "bob bob/2/phone bob/witness")


@pytest.mark.parametrize(
    ("enrolled", "wishes", "says"),
    [
        ([], {"add": {"eve": names("")}}, "eve has no key: they must join first"),
        ([enrolment("eve", key=None)], {"add": {"eve": names("")}}, "eve has no key"),
        ([enrolment("eve", key=key("bob"))], {"add": {"eve": names("")}}, "eve has no key"),
        ([enrolment("eve"), enrolment("eve/2")], {"add": {"eve": names("")}}, "Several have enrolled as eve"),
        ([], {"remove": names("eve")}, "has no eve to remove"),
        ([], {"remove": names("alice carol")}, "the policy could never change again"),
        ([], {"revoke": names("alice carol")}, "the policy could never change again"),
        ([], {"revoke": names("eve")}, "No policy has listed a signer or key eve"),
    ],
)
def test_a_wish_that_cannot_be_is_refused(
    enrolled: list[Enrollment], wishes: dict[str, Any], says: str
) -> None:
    assert says in refusal_of(lambda: OrgFromPolicyFile().wish(*enrolled, **wishes))


def test_of_two_enrolments_the_named_one_is_taken() -> None:
    chosen = frozenset({fingerprint(key("eve/2"))})
    added = OrgFromPolicyFile().wish(
        enrolment("eve"), enrolment("eve/2"), add={"eve": names("")}, chosen=chosen
    )
    assert holds(added, "eve", "eve/2 eve/2/witness")


def test_a_leavers_keys_are_removed_and_revoked_only_if_asked() -> None:
    office = OrgFromPolicyFile(FILE.replace("[root]", '[witnesses]\nmembers = ["alice", "carol"]\n[root]'))
    gone = office.wish(remove=names("carol"))
    assert holds(gone, "carol", "")
    assert (revoked(gone), len(gone.policy.log.witnesses)) == (set(), 1)
    assert gone.root is not None
    assert [each.name for each in gone.root.signers] == ["alice", "bob"]
    office.grant(remove=names("carol"))
    assert revoked(office.wish(revoke=names("carol"))) == key_ids("carol carol/witness")


def test_whom_the_file_leaves_without_keys_gets_none_by_an_enrolment() -> None:
    office = OrgFromPolicyFile()
    plan = replace(plan_of(office.state.root, office.state.policy), without_keys=names("pat dan"))
    enrolled = [enrolment("dan/2", voucher="dan"), enrolment("pat")]
    bare = draft_change(plan, PolicyEditOptions(), enrolled, office.memory, at=office.now)
    assert holds(bare, "dan", "")
    assert holds(bare, "pat", "")


@pytest.mark.parametrize(
    ("enrolled", "wishes", "keys"),
    [
        ([enrolment("carol/2", agent="carol/witness", voucher="carol")], {}, "carol/2 carol/witness"),
        ([SPARE], {}, "carol carol/spare carol/witness"),
        ([enrolment("carol/2")], {}, "carol carol/witness"),  # the coordinator invites whom it likes
        ([enrolment("carol/2")], {"add": {"carol": names("")}}, "carol/2 carol/2/witness"),
        ([enrolment("carol/2", voucher="carol/witness")], {}, "carol carol/witness"),
        ([enrolment("carol/2", voucher="dan")], {}, "carol carol/witness"),
        (
            [enrolment("carol/2", voucher="carol"), enrolment("carol/3", voucher="carol")],
            {},
            "carol carol/witness",
        ),
    ],
)
def test_keys_that_work_give_way_only_to_their_own_word_or_the_proposers(
    enrolled: list[Enrollment], wishes: dict[str, Any], keys: str
) -> None:
    proposal = OrgFromPolicyFile().wish(*enrolled, **wishes)
    assert holds(proposal, "carol", keys)
    assert (proposal.root is None, revoked(proposal)) == (keys == "carol carol/witness", set())


def test_an_old_enrolment_does_not_bring_back_a_replaced_key() -> None:
    office = OrgFromPolicyFile()
    office.grant(enrolment("carol/2", agent="carol/witness", voucher="carol"))
    replayed = (
        enrolment("carol", agent="carol/witness", voucher="carol/2"),
        enrolment("carol/3", voucher="carol"),
    )
    assert holds(office.wish(*replayed), "carol", "carol/2 carol/witness")


@pytest.mark.parametrize(
    ("enrolled", "keys"),
    [
        ([], ""),
        ([enrolment("carol/2")], "carol/2 carol/2/witness"),
        ([enrolment("carol/thief", voucher="carol"), enrolment("carol/2")], "carol/2 carol/2/witness"),
        ([enrolment("carol/thief", voucher="carol")], ""),
        ([enrolment("carol", agent="carol/thief")], ""),
        ([enrolment("carol/thief", agent="carol/witness")], ""),
    ],
)
def test_blocked_keys_are_revoked_and_bring_no_others(enrolled: list[Enrollment], keys: str) -> None:
    office = OrgFromPolicyFile()
    office.block("carol", "alice bob")
    proposal = office.wish(*enrolled)
    assert holds(proposal, "carol", keys)
    assert revoked(proposal) == key_ids("carol carol/witness")
    check_change(proposal, office.memory, at=office.now)
    office.adopt(office.signed(proposal))


def test_whose_keys_were_revoked_first_gets_new_ones_later_and_is_still_in_the_root() -> None:
    office = OrgFromPolicyFile()
    office.grant(revoke=names("carol"))
    proposal = office.wish(enrolment("carol/thief", voucher="carol"), enrolment("carol/2"))
    assert holds(proposal, "carol", "carol/2 carol/2/witness")
    assert proposal.root is not None
    assert key("carol/2") in proposal.root.keys


def test_a_spare_key_outlasts_the_laptop_and_the_laptop_a_spare_key() -> None:
    office = OrgFromPolicyFile()
    office.grant(SPARE)
    laptop, spare = ({"revoke": frozenset({fingerprint(key(each))})} for each in ("carol", "carol/spare"))
    assert holds(office.wish(enrolment("carol/2"), **laptop), "carol", "carol/2 carol/spare carol/2/witness")
    assert holds(office.wish(enrolment("carol/spare"), **laptop), "carol", "carol/spare carol/spare/witness")
    assert revoked(office.wish(**laptop)) == key_ids("carol carol/witness")
    assert holds(office.wish(**spare), "carol", "carol carol/witness")


def test_a_key_counts_as_stolen_a_week_before_its_block_unless_somebody_knows_better() -> None:
    office = OrgFromPolicyFile()
    office.block("carol", "dan")  # nobody seconds it
    office.release("1.0")
    first = office.state.ledger.head
    office.wait(8 * DAY)
    office.release("1.1")
    office.block("carol", "alice bob")
    office.wait(30 * DAY)

    def good_until(**wishes: Any) -> set[str]:
        return {each.good_until for each in office.wish(**wishes).policy.revoked_keys}

    assert good_until() == {first}
    assert good_until(since=office.now) == {office.state.ledger.head}
    office.grant()
    assert good_until(revoke=names("carol"), since=office.now) == {first}, "it never covers more again"
    assert good_until(revoke=names("carol"), since=office.now - 99 * DAY) == {FIRST_HEAD}


def test_a_policy_is_renewed_on_request_or_so_that_a_key_can_be_revoked() -> None:
    office = OrgFromPolicyFile()
    office.wait(400 * DAY)
    assert office.wish().policy.expires < office.now
    assert office.wish(renew=True).policy.expires > office.now + 364 * DAY
    assert office.wish(revoke=names("dan")).policy.expires > office.now


def test_a_name_revokes_all_keys_that_it_ever_had_though_only_some_are_blocked() -> None:
    office = OrgFromPolicyFile()
    office.grant(enrolment("carol/2", agent="carol/witness", voucher="carol"))
    office.grant(replace(SPARE, voucher=key("carol/2")))
    office.block("carol", "alice bob", keys=key_ids("carol/spare"))
    assert revoked(office.wish()) == key_ids("carol carol/spare"), "with the earlier, retired key"
    assert revoked(office.wish(revoke=names("carol"))) == key_ids("carol carol/2 carol/spare carol/witness")


def test_unattended_no_key_is_listed_on_the_coordinators_word() -> None:
    office, new, false = OrgFromPolicyFile(), enrolment("carol/2"), enrolment("carol/false")
    read_out = frozenset({fingerprint(key("carol/2"))})
    assert holds(office.wish(SPARE, is_unattended=True), "carol", "carol carol/spare carol/witness")
    office.block("carol", "alice bob")
    assert "Only the coordinator says" in refusal_of(lambda: office.wish(false, is_unattended=True))
    assert "would not list the key" in refusal_of(lambda: office.wish(false, chosen=read_out))
    assert holds(office.wish(new, is_unattended=True, chosen=read_out), "carol", "carol/2 carol/2/witness")
