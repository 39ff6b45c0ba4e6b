# SPDX-License-Identifier: Apache-2.0
"""Attacks by current and former policy administrators.

Tests named ``limit`` show attacks that succeed, which section 4 of the specification documents as limits.
"""

from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.verifier import Bundle
from tests.harness.documents import DAY, START, log, names, need, revoked_keys, rule, signer
from tests.harness.example_org import FIRST, INITIAL_SIGNERS, ROOT, TWO, ExampleOrg
from tests.harness.unchecked_log import HonestWitness
from tests.scenarios.fixtures import PAIR, VERIFIED, answer, forged_bundle, forged_status, team_of_three


def after_the_founders_left() -> ExampleOrg:
    """Nothing was stolen, so no key is revoked."""
    acme = ExampleOrg()
    acme.witnesses = [HonestWitness(name, acme.trust.root) for name in ("erin", "frank")]
    acme.change(
        "erin frank",
        root=replace(ROOT, quorum=(need("root", 2),), signers=ROOT.signers[4:]),
        root_by=INITIAL_SIGNERS,
        signers=FIRST.signers_with(without=INITIAL_SIGNERS),
        log=log("erin frank", 2),
        expires=START + 3000 * DAY,
    )
    acme.now += 1000 * DAY
    return acme


def test_limit_two_of_three_lower_the_rule() -> None:
    team = team_of_three()
    team.change("erin rae", rules=(rule("release", PAIR, "engineering", requester_counts=True),))
    assert answer(team, team.release("erin rae", "erin"), team.status()) == VERIFIED


def test_limit_the_root_adds_a_product_that_one_person_approves() -> None:
    acme = ExampleOrg()
    weak = rule("release", [need("engineering")], "managers", products=names("gizmo"))
    acme.change(rules=(*FIRST.policy.rules, weak))
    assert answer(acme, acme.release("alice", product="gizmo"), acme.status()) == VERIFIED
    assert answer(acme, acme.release("alice")) == "quorum.short"


def test_limit_the_root_revokes_a_key_for_all_time_and_can_undo_that() -> None:
    acme = ExampleOrg()
    bundle = acme.release()
    acme.change(signers=FIRST.signers_with(without="rita"), revoked_keys=revoked_keys("rita"))
    assert answer(acme, bundle, acme.status()) == "release.revoked_key"
    acme.change(revoked_keys=())
    assert answer(acme, bundle, acme.status()) == VERIFIED


def test_limit_a_removed_product_verifies_and_cannot_be_revoked() -> None:
    acme = ExampleOrg()
    bundle = acme.release()
    acme.change(rules=tuple(replace(old, products=names("gadget")) for old in FIRST.policy.rules))
    assert answer(acme, bundle, acme.status()) == VERIFIED
    acme.release(action="revoke")
    assert {witness.error for witness in acme.witnesses} == {"request.invalid"}


def test_limit_a_signed_draft_serves_on_a_fork_until_a_true_status() -> None:
    true, fork = ExampleOrg(), ExampleOrg()
    true.change()
    fork.change(rules=(rule("release", TWO, "managers"),))
    bundle = fork.release("alice dan")
    assert answer(fork, bundle) == VERIFIED
    assert answer(fork, bundle, true.status()) == "policy.fork"


def test_limit_a_former_quorum_deceives_who_has_an_old_trust_file_and_no_status() -> None:
    acme, forged = after_the_founders_left(), forged_bundle(FIRST, START, INITIAL_SIGNERS, "alice carol")
    assert answer(acme, forged) == VERIFIED
    assert answer(acme, forged, acme.status()) == "release.unlisted"
    assert answer(acme, forged, oldest_policy=acme.log.governance.policy.digest) == "policy.too_old"


def test_limit_the_previous_quorum_with_todays_witnesses_deceives_anybody() -> None:
    acme, forged = after_the_founders_left(), forged_bundle(FIRST, START, INITIAL_SIGNERS, "alice carol")
    today, padded = acme.log.governance, [Outcome(commit=read_file(forged, Bundle).entries[-1].digest)]
    status = forged_status(today, acme.now, "erin frank", padded)
    assert answer(acme, forged, status, root=today.root.digest) == VERIFIED


def test_limit_a_retired_root_deceives_who_never_heard_of_the_next() -> None:
    acme = after_the_founders_left()
    today = acme.log.governance
    theirs = FIRST.next(
        INITIAL_SIGNERS,
        history=today.policy.lineage,
        expires=acme.now + DAY,
        signers=FIRST.signers_with(signer("mallory", "engineering")),
        log=log("mallory", origin="log.mallory.example"),
    )
    forged = forged_bundle(theirs, acme.now, "mallory bob carol dan", "mallory")
    assert answer(acme, forged) == VERIFIED
    assert answer(acme, forged, acme.status()) == "root.not_pinned"
    assert answer(acme, forged, root=today.root.digest) == "root.not_pinned"
