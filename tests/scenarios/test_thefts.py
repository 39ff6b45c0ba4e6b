# SPDX-License-Identifier: Apache-2.0
"""Attacks that use lost or stolen laptops, or a modified approval page.

Tests named ``known_limit`` show attacks that succeed, which section 4 of the specification documents.
"""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from tests.harness.documents import DAY, MINUTE, need, rule, signer
from tests.harness.example_org import FIRST, ROOT, ExampleOrg
from tests.scenarios.fixtures import TEAM, VERIFIED, answer, forged_status, replace_sams_laptop, team_of_three


@pytest.mark.slow
def test_two_lost_keys_and_an_expired_policy_lock_nobody_out() -> None:
    acme = ExampleOrg()
    acme.now += 400 * DAY
    assert answer(acme, acme.release()) == "policy.expired"
    acme.change(
        "carol dan erin frank",
        root=replace(ROOT, signers=(signer("alice/2", "root"), signer("bob/2", "root"), *ROOT.signers[2:])),
        signers=FIRST.signers_with(signer("alice/2", "engineering"), signer("bob/2", "engineering")),
        expires=acme.now + 365 * DAY,
    )
    assert answer(acme, acme.release("alice/2 bob/2 carol dan"), acme.status()) == VERIFIED


def test_a_team_of_three_recovers_from_a_stolen_laptop_without_waiting() -> None:
    team = team_of_three()
    before = team.release(TEAM, "erin", version="0.9")
    good_until = team.head()
    in_doubt = team.release(TEAM, "erin")
    began = team.now
    team.release("erin rae", "erin", "revoke", artifacts=())
    assert answer(team, in_doubt, team.status()) == "release.revoked"

    replace_sams_laptop(team, good_until)
    afresh = team.release("erin sam/2 rae", "erin", version="1.1")
    heard = [answer(team, bundle, team.status()) for bundle in (before, in_doubt, afresh)]
    assert heard == [VERIFIED, "release.revoked_key", VERIFIED]
    assert team.now - began == 2 * MINUTE  # one for each request


@pytest.mark.parametrize(("threshold", "heard"), [(1, VERIFIED), (2, "log.witnesses")])
def test_known_limit_stolen_witness_keys_can_hide_their_removal_until_the_policy_expires(
    threshold: int, heard: str
) -> None:
    team = team_of_three(threshold)
    bundle = team.release(TEAM, "erin")
    outcomes = team.outcomes()
    first = team.log.governance
    team.release("erin rae", "erin", "revoke")
    replace_sams_laptop(team, FIRST_HEAD)

    team.now += 364 * DAY
    forged = forged_status(first, team.now, "sam", outcomes)
    assert answer(team, bundle, forged) == heard
    assert answer(team, bundle, forged, root=team.log.governance.root.digest) == "root.not_pinned"
    team.now += DAY
    assert answer(team, bundle, forged_status(first, team.now, "sam erin", outcomes)) == "policy.expired"


@pytest.mark.parametrize(("stolen", "heard"), [("alice", "request.expired"), ("alice carol", VERIFIED)])
def test_known_limit_a_threshold_of_stolen_witness_keys_can_publish_a_request_after_its_timeout(
    stolen: str, heard: str
) -> None:
    acme = ExampleOrg()
    asked = acme.approve(acme.submit_request(), "alice bob carol dan")
    acme.log.commit(asked, acme.now)
    acme.log.cosign(stolen, acme.now)  # the dates are the thief's choice
    acme.now += 100 * DAY
    assert all(acme.run_witnesses())
    assert answer(acme, acme.log.bundle(asked)) == heard


def test_known_limit_a_stolen_laptop_and_a_tampered_passkey_page_give_two_approvals_but_not_three() -> None:
    team = team_of_three()
    bundle = team.release(TEAM, "erin")
    team.release("sam erin/phone", "sam", "revoke")
    assert answer(team, bundle, team.status()) == "release.revoked"
    assert answer(team, team.release("sam erin/phone rae/phone", "sam")) == "quorum.short"


def test_known_limit_two_stolen_laptops_and_a_tampered_passkey_page_meet_any_rule_without_checks() -> None:
    acme = ExampleOrg()
    acme.change(
        rules=(rule("release", (need("engineering", 3), need("security"), need("release")), "managers"),)
    )
    assert (
        answer(acme, acme.release("alice bob erin/phone carol/phone frank/phone"), acme.status()) == VERIFIED
    )
