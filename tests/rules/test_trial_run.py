# SPDX-License-Identifier: Apache-2.0
"""A trial run gives the answers of the admission rules, without signing anything."""

import pytest

from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval
from quorumseal.rules.trial_run import TrialRun
from tests.harness.documents import DAY, signer
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.rules.staff_changes import remove_member


def test_a_signer_is_admitted_if_any_of_their_keys_is() -> None:
    org = InMemoryOrg()
    request = org.submit_request("alice")
    org.block("dan", "dan", keys=frozenset({key("dan").id}))
    org.block("carol", "carol")
    draft = Approval(
        signer="", signed_at=org.now, request=request.digest, roles=frozenset(), checks=frozenset()
    )

    result = TrialRun(org.state, org.store, at=org.now).try_each(org.state.policy.persons, draft)

    assert result.admitted == ("bob", "dan")


def test_a_draft_names_the_active_policy_and_lists_the_vetoes() -> None:
    org = InMemoryOrg()
    earlier = org.submit_request("ci", on_behalf_of="bob")
    org.veto()
    org.change()
    trial = TrialRun(org.state, org.store, at=org.now)

    assert trial.try_each(["rita"], trial.draft_like(earlier, Action.RELEASE)).admitted == ("rita",)


def test_a_hold_can_be_drafted_for_a_release_that_is_older_than_a_hold_lasts() -> None:
    org = InMemoryOrg()
    release = org.release()
    org.wait(7 * DAY)
    trial = TrialRun(org.state, org.store, at=org.now)

    assert trial.try_each(["rita"], trial.draft_like(release, Action.HOLD)).admitted == ("rita",)


def test_the_refusal_that_applies_to_everyone_is_reported() -> None:
    org = InMemoryOrg()
    release = org.release()
    remove_member(org, "dan")  # A request by carol would now be refused for its lack of approvers.
    trial = TrialRun(org.state, org.store, at=org.now)

    result = trial.try_each(["carol", "rita"], trial.draft_like(release, Action.RELEASE))

    assert result.refusal is not None
    assert result.refusal.code == "request.already_approved"


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        ("bob", "key.blocked"),
        ("bob intern", "request.not_allowed"),
        ("intern carol", "request.unreachable"),
        ("carol guest", "request.unreachable"),
    ],
)
def test_the_least_personal_refusal_is_reported_whoever_is_tried_first(names: str, expected: str) -> None:
    org = InMemoryOrg(
        signers=(
            signer("alice", "engineering"),
            signer("bob bob/phone", "engineering"),  # His key is blocked, and a passkey cannot request.
            signer("intern", "visitors"),
            signer("carol", "security"),  # Nobody else could approve her request for security.
            signer("guest", "visitors"),
        )
    )
    org.block("bob", "bob", keys=frozenset({key("bob").id}))
    trial = TrialRun(org.state, org.store, at=org.now)

    result = trial.try_each(names.split(), org.draft())

    assert result.refusal is not None
    assert result.refusal.code == expected
