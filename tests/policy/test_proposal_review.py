# SPDX-License-Identifier: Apache-2.0
from datetime import timedelta

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.formatting import (
    awaited_text,
    format_log_verification_code,
    format_verification_code,
)
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import list_keys
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_and_release_history import UNKNOWN_OWNER
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_warnings import find_jobs_without_account, find_warnings
from quorumseal.policy.proposal_checks import check_change, check_sponsored
from quorumseal.policy.proposal_review import (
    ProposalReview,
    missing_signatures,
    owners_of_unseen_blocks,
    review_change,
)
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.policy_settings import discarded_of
from tests.harness.documents import DAY, names, revoked_keys
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.policy.harness import (
    FILE,
    apply_edit,
    context_of,
    draft_edit,
    enrollment,
    error_of,
    org_from_file,
    with_policy,
    with_signatures,
)


def review(org: InMemoryOrg, proposal: Proposal) -> ProposalReview:
    return review_change(proposal, context_of(org), at=org.now)


@pytest.mark.slow
def test_the_review_lists_releases_that_depended_on_a_stolen_signing_or_witness_key() -> None:
    org = org_from_file()
    org.release("1.0")
    org.wait(DAY)
    theft = org.now
    org.release("1.1")
    org.release("1.2", by="alice dan")
    org.release("1.3", by="alice dan", witness="carol")
    org.block("carol", "alice bob")
    said = review(org, with_signatures(org, draft_edit(org, enrollment("carol/2"), since=theft), "bob"))
    assert said.invalidated == ("widget@1.1", "widget@1.3")
    assert said.signed_by == ("bob",)
    assert notice_texts(said.consequences) == [
        (
            "The revoked keys of carol still count for requests that were fully approved by 4 Jan 2027, "
            "09:01 UTC, and for no later ones. The time of a theft is rounded down to an approved request, "
            "whoever signed it. Here, that is the release of widget 1.0."
        ),
    ]
    assert notice_texts(said.warnings) == [
        "These releases become invalid until they are reapproved: widget@1.1 and widget@1.3."
    ]
    assert notice_texts(said.unknowns) == [
        (
            "Quorumseal cannot confirm that the new keys belong to carol. Call carol and compare the "
            "fingerprints."
        )
    ]
    apply_edit(org, since=theft)
    said = review(org, draft_edit(org, revoke=names("carol"), since=theft - 2 * DAY))
    assert said.invalidated == ("widget@1.0",)
    assert notice_texts(said.consequences) == [
        "Every signature by the revoked keys of carol becomes invalid."
    ]


def test_the_review_warns_about_unrevoked_blocked_keys_and_relisted_keys() -> None:
    org = org_from_file()
    apply_edit(org, remove=names("dan"))
    returning = draft_edit(org, enrollment("dan", agent="dan/2"), add={"dan": names("security")})
    org.block("rita", "alice bob")
    assert notice_texts(review(org, returning).warnings) == [
        "This change does not revoke the blocked keys of rita, so your users will continue to trust them.",
        "dan gets a key that was previously listed for dan.",
    ]


def test_the_review_shows_only_the_warnings_that_the_change_introduces() -> None:
    org = org_from_file()
    assert "Too few approvers have keys to approve a release of gadget or widget." in notice_texts(
        review(org, draft_edit(org, revoke=names("carol dan"))).warnings
    )
    apply_edit(org, revoke=names("carol dan"))
    assert (
        review(
            org,
            with_policy(draft_edit(org), revoked_keys=org.state.policy.revoked_keys + revoked_keys("x")),
        ).warnings
        == ()
    )


def test_the_review_explains_the_effect_on_the_log() -> None:
    org = org_from_file()
    said = review(
        org,
        draft_log_change(org.state, org.store, origin="acme/2", log_key=key("log/2"), at=org.now),
    )
    assert notice_texts(said.consequences) == [
        (
            "The current log ends. The new log inherits all releases and revocations that this computer "
            "knows of (0 in total)."
        ),
    ]
    assert notice_texts(said.unknowns) == [
        (
            "Quorumseal cannot confirm that your coordinator's operator requested this change to the log. "
            "Call the operator and ask."
        )
    ]


@pytest.mark.parametrize(
    ("members", "by", "awaited"),
    [
        ("alice bob carol", "", "2 of alice, bob, and carol"),
        ("alice bob carol", "alice", "bob or carol"),
        ("alice bob carol", "alice carol", ""),
        ("alice bob", "alice", "bob"),
        ("alice dan rita", "alice", "bob or carol, and for dan or rita"),
        ("alice dan rita", "alice bob", "dan or rita"),
    ],
)
def test_the_proposer_is_told_who_must_sign_in_the_old_root_and_in_the_new(
    members: str, by: str, awaited: str
) -> None:
    org = org_from_file()
    config = read_policy_config(FILE.replace('["alice", "bob", "carol"]', str(members.split())))
    proposal = with_signatures(
        org, draft_change(config, PolicyEditOptions(), [], context_of(org), at=org.now), by
    )
    assert awaited_text(missing_signatures(proposal, org.state)) == awaited


def test_a_blocked_administrator_is_not_listed_as_a_missing_signer() -> None:
    org = org_from_file()
    org.block("carol", "alice bob")
    proposal = with_signatures(org, draft_edit(org, enrollment("carol/2")), "alice")
    assert awaited_text(missing_signatures(proposal, org.state)) == "bob"


def test_the_verification_code_encodes_a_whole_hash_of_the_digest() -> None:
    assert format_verification_code("sha256:" + "0123456789abcdef" * 4) == (
        "64250 47204 26146 23794 53906 64938 56227 36903 29386 01001 17229 18358 14308 10223 56161 28950"
    )


def test_a_signature_by_a_key_that_the_proposal_itself_adds_is_not_attributed_to_anyone() -> None:
    org = org_from_file()
    forged = with_signatures(org, draft_edit(org, enrollment("bob/false", voucher="bob")), "alice bob/false")
    assert review(org, forged).signed_by == ("alice",)
    own = tuple(signature for signature in forged.policy_signatures if signature.keyid == key("bob/false").id)
    unnamed = replace(forged, policy_signatures=own)
    assert "No policy administrator" in error_of(
        lambda: check_sponsored(unnamed, context_of(org), at=org.now)
    )
    assert review(org, with_signatures(org, forged, "bob")).signed_by == ("alice", "bob")


def test_revoking_a_removed_key_shows_its_former_owner_and_fingerprint() -> None:
    org = org_from_file()
    named = f"{fingerprint(key('dan'))} of dan"
    apply_edit(org, remove=names("dan"))
    changes = review(org, draft_edit(org, revoke=names("dan"))).differences
    assert f"Revoke the key {named}." in map(change_text, changes)
    apply_edit(org, revoke=names("dan"))
    assert ("revoked", named) in list_keys(org.state.root, org.state.policy, set(), context_of(org).owners)


def test_a_logs_verification_code_includes_its_size_and_differs_between_histories() -> None:
    one = org_from_file()
    other = org_from_file()
    apply_edit(one, renew=True)
    apply_edit(other, renew_root=True)
    sizes, codes = zip(
        *(format_log_verification_code(file.state).split(": ") for file in (one, other)), strict=True
    )
    assert sizes == (str(one.state.size),) * 2
    assert codes[0] != codes[1]


def test_unreadable_settings_cause_no_warning_about_jobs() -> None:
    policy = replace(org_from_file().state.policy, notes={"future_setting": True})
    assert list(find_jobs_without_account(policy)) == []


def test_an_administrator_with_a_spare_key_is_not_told_to_get_one() -> None:
    org = org_from_file(FILE.replace('["alice", "bob", "carol"]', '["alice", "bob"]'))
    apply_edit(org, enrollment("bob/2", voucher="bob", agent_key=key("bob/witness"), is_spare=True))

    warnings = find_warnings(org.state.root, org.state.policy, at=org.now)
    assert [warning.facts["names"] for warning in warnings if warning.kind == "no_spare_keys"] == [["alice"]]


def test_a_new_log_can_list_discarded_versions() -> None:
    org = org_from_file()
    discarded = frozenset({"widget@1.0"})
    proposal = draft_log_change(
        org.state, org.store, origin="acme/2", log_key=key("log/2"), at=org.now, discarded=discarded
    )

    check_change(proposal, context_of(org), at=org.now)
    assert discarded_of(proposal.policy) == discarded


def test_a_block_of_a_key_that_was_never_listed_has_an_unknown_owner() -> None:
    org = org_from_file()
    blocked = frozenset({key("mallory").id})
    proposal = draft_log_change(
        org.state, org.store, origin="acme/2", log_key=key("log/2"), at=org.now, also_blocked=blocked
    )

    assert owners_of_unseen_blocks(proposal.policy, context_of(org)) == {UNKNOWN_OWNER}


def test_a_warning_that_two_rules_cause_is_reported_once() -> None:
    org = org_from_file()
    release, _, emergency = org.state.policy.rules
    for_gadget = replace(emergency, requester_counts=False)
    for_widget = replace(for_gadget, products=frozenset({"widget"}))
    policy = replace(org.state.policy, rules=(release, for_gadget, for_widget))

    kinds = [warning.kind for warning in find_warnings(org.state.root, policy, at=org.now)]
    assert kinds.count("break_glass_no_easier") == 1


def test_a_requirement_for_fewer_signatures_does_not_hide_one_for_more() -> None:
    org = org_from_file()
    config = replace(policy_config_of(org.state.root, org.state.policy), root_threshold=3)
    proposal = draft_change(config, PolicyEditOptions(), [], context_of(org), at=org.now)

    assert [required.threshold for required in missing_signatures(proposal, org.state)] == [3]


@pytest.mark.parametrize(("days", "is_warned"), [(0, True), (30, False)])
def test_a_new_log_key_loses_only_a_bundle_that_could_still_be_witnessed(days: int, is_warned: bool) -> None:
    org = org_from_file()
    org.release(witness="")
    proposal = draft_log_change(org.state, org.store, origin="acme/1", log_key=key("log/2"), at=org.now)

    warnings = review_change(proposal, context_of(org), at=org.now + timedelta(days=days)).warnings
    assert any(warning.kind == "bundles_lost" for warning in warnings) == is_warned


@pytest.mark.parametrize(
    ("earlier", "witnesses", "cosigned", "is_warned"),
    [
        ("alice", "dan", "alice bob", True),
        ("alice", "alice dan", "", False),
        ("alice", "bob", "alice", True),
        ("alice", "bob", "alice bob", False),
        ("alice carol", "alice bob", "alice carol", True),
        ("alice carol", "alice bob", "alice carol bob", False),
        ("alice carol", "alice carol dan", "", False),
    ],
)
def test_the_review_warns_if_fewer_earlier_witnesses_remain_than_the_threshold(
    earlier: str, witnesses: str, cosigned: str, is_warned: bool
) -> None:
    org = org_from_file()
    threshold = len(earlier.split())

    def propose(members: str) -> Proposal:
        log = replace(org.state.policy.log, witnesses=witnessed_log(members).witnesses, threshold=threshold)
        draft = draft_log_change(org.state, org.store, origin=log.origin, log_key=key("log/2"), at=org.now)
        return with_policy(draft, log=log)

    for members in earlier, f"{earlier} bob":
        org.change(log=propose(members).policy.log)
    org.cosign_checkpoint(cosigned)

    warnings = notice_texts(review(org, propose(witnesses)).warnings)
    assert any("keeps too few earlier witnesses" in warning for warning in warnings) == is_warned


def test_adding_a_witness_causes_no_warning_while_another_is_still_new() -> None:
    org = org_from_file()
    log = org.state.policy.log
    org.change(log=replace(log, witnesses=witnessed_log("alice").witnesses))
    org.change(log=replace(log, witnesses=witnessed_log("alice bob").witnesses, threshold=2))

    draft = draft_log_change(org.state, org.store, origin=log.origin, log_key=key("log/2"), at=org.now)
    larger = replace(log, witnesses=witnessed_log("alice bob dan").witnesses, threshold=2)

    warnings = review(org, with_policy(draft, log=larger)).warnings
    assert "few_earlier_witnesses" not in {warning.kind for warning in warnings}
