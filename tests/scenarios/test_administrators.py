# SPDX-License-Identifier: Apache-2.0
"""Attacks by current and former policy administrators.

Tests named ``known_limit`` show attacks that succeed, which section 4 of the specification documents.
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


def test_known_limit_two_of_three_administrators_can_lower_the_release_quorum() -> None:
    team = team_of_three()
    team.change("erin rae", rules=(rule("release", PAIR, "engineering", requester_counts=True),))
    assert answer(team, team.release("erin rae", "erin"), team.status()) == VERIFIED


def test_known_limit_administrators_can_add_a_product_that_needs_only_one_approval() -> None:
    acme = ExampleOrg()
    weak = rule("release", [need("engineering")], "managers", products=names("gizmo"))
    acme.change(rules=(*FIRST.policy.rules, weak))
    assert answer(acme, acme.release("alice", product="gizmo"), acme.status()) == VERIFIED
    assert answer(acme, acme.release("alice")) == "quorum.short"


def test_known_limit_administrators_can_revoke_a_key_retroactively_and_undo_that() -> None:
    acme = ExampleOrg()
    bundle = acme.release()
    acme.change(signers=FIRST.signers_with(without="rita"), revoked_keys=revoked_keys("rita"))
    assert answer(acme, bundle, acme.status()) == "release.revoked_key"
    acme.change(revoked_keys=())
    assert answer(acme, bundle, acme.status()) == VERIFIED


def test_known_limit_a_release_of_a_removed_product_verifies_and_cannot_be_revoked() -> None:
    acme = ExampleOrg()
    bundle = acme.release()
    acme.change(rules=tuple(replace(old, products=names("gadget")) for old in FIRST.policy.rules))
    assert answer(acme, bundle, acme.status()) == VERIFIED
    acme.release(action="revoke")
    assert {witness.error for witness in acme.witnesses} == {"request.invalid"}


def test_known_limit_an_unadopted_policy_verifies_on_a_split_view_without_the_real_status_file() -> None:
    true = ExampleOrg()
    fork = ExampleOrg()
    true.change()
    fork.change(rules=(rule("release", TWO, "managers"),))
    bundle = fork.release("alice dan")
    assert answer(fork, bundle) == VERIFIED
    assert answer(fork, bundle, true.status()) == "policy.fork"


def test_known_limit_a_former_quorum_deceives_a_consumer_with_an_old_trust_file_and_no_status() -> None:
    acme = after_the_founders_left()
    forged = forged_bundle(FIRST, START, INITIAL_SIGNERS, "alice carol")
    assert answer(acme, forged) == VERIFIED
    assert answer(acme, forged, acme.status()) == "release.unlisted"
    assert answer(acme, forged, oldest_policy=acme.log.governance.policy.digest) == "policy.too_old"


def test_known_limit_a_former_quorum_colluding_with_current_witnesses_deceives_any_consumer() -> None:
    acme = after_the_founders_left()
    forged = forged_bundle(FIRST, START, INITIAL_SIGNERS, "alice carol")
    today = acme.log.governance
    padded = [Outcome(commit=read_file(forged, Bundle).entries[-1].digest)]
    status = forged_status(today, acme.now, "erin frank", padded)
    assert answer(acme, forged, status, root=today.root.digest) == VERIFIED


def test_known_limit_a_retired_root_deceives_a_consumer_who_has_not_seen_the_new_root() -> None:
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
