# SPDX-License-Identifier: Apache-2.0
"""Attacks by a malicious coordinator against honest witnesses, which remember the log that they have seen.

Tests named ``known_limit`` show attacks that succeed, which section 4 of the specification documents.
"""

from collections.abc import Callable

import pytest

from quorumseal.kernel.signers import Key, load_key
from quorumseal.proofs.signatures.keys import PublicKey
from tests.harness.documents import DAY, MINUTE, rule
from tests.harness.example_org import FIRST, INITIAL_SIGNERS, TWO, ExampleOrg
from tests.harness.keys import key
from tests.scenarios.fixtures import TEAM, VERIFIED, answer, team_of_three


def test_witnesses_who_saw_a_veto_cosign_no_history_without_it() -> None:
    acme = ExampleOrg()
    asked = acme.approve(acme.submit_request(), INITIAL_SIGNERS)
    before = acme.log.fork()
    acme.reject(asked, "carol")
    acme.run_witnesses()

    acme.log = before
    assert answer(acme, acme.commit(asked)) == "log.witnesses"
    assert {witness.error for witness in acme.witnesses} == {"log.fork"}


def test_a_release_under_a_policy_that_the_log_never_adopted_is_not_witnessed() -> None:
    acme = ExampleOrg()
    acme.log.governance = FIRST.next(INITIAL_SIGNERS, rules=(rule("release", TWO, "managers"),))
    assert answer(acme, acme.release("alice carol")) == "log.witnesses"


def test_witnesses_refuse_a_future_dated_entry_and_still_cosign_the_honest_log() -> None:
    acme = ExampleOrg()
    true = acme.log.fork()
    acme.log.write("note", acme.now + 9999 * DAY)
    assert not any(acme.run_witnesses())

    acme.log = true
    assert answer(acme, acme.release()) == VERIFIED


def test_a_flood_of_note_entries_does_not_prevent_a_release(count: Callable[..., int]) -> None:
    acme = ExampleOrg()
    for number in range(count(500, deep=20_000)):
        acme.log.write("note", acme.now, body={"number": number})
    assert answer(acme, acme.release(), acme.status()) == VERIFIED


def test_an_outdated_witness_stops_rather_than_skip_a_revocation(monkeypatch: pytest.MonkeyPatch) -> None:
    def without_p256(listed: Key) -> PublicKey | None:
        return None if listed == key("alice/p256") else load_key(listed)

    acme = ExampleOrg()
    bundle = acme.release()
    with monkeypatch.context() as outdated:
        outdated.setattr("quorumseal.kernel.signers.load_key", without_p256)
        acme.release("alice/p256 bob carol dan", action="revoke")
    assert {witness.error for witness in acme.witnesses} == {"statement.signature"}
    assert answer(acme, bundle, acme.status()) == "release.revoked"  # after their upgrade


@pytest.mark.parametrize(("threshold", "heard"), [(1, VERIFIED), (2, "log.witnesses")])
def test_known_limit_a_witnessed_split_view_hides_a_veto_without_the_real_status_file(
    threshold: int, heard: str
) -> None:
    team = team_of_three(threshold)
    erin, sam, rae = team.witnesses
    asked = team.approve(team.submit_request("erin"), TEAM)
    true = team.log
    hidden = team.log.fork()
    team.witnesses = [erin, sam]
    team.reject(asked, "sam")
    team.run_witnesses()

    team.log = hidden
    team.witnesses = [erin, sam, rae]
    bundle = team.commit(asked)
    assert answer(team, bundle) == heard

    team.log = true
    team.now += MINUTE
    assert answer(team, bundle, team.status()) == "release.unlisted"


def test_known_limit_the_coordinator_can_hide_a_revocation_for_thirty_days() -> None:
    acme = ExampleOrg()
    bundle = acme.release()
    outcomes = acme.outcomes()
    entry = acme.log.state(outcomes, acme.now)
    acme.run_witnesses()
    acme.release(action="revoke")
    for days, heard in (30, VERIFIED), (31, "status.stale"):
        acme.now = entry.at + days * DAY
        assert answer(acme, bundle, acme.log.status_file(entry, outcomes, acme.now)) == heard


def test_known_limit_the_coordinator_can_publish_a_canceled_revocation() -> None:
    acme = ExampleOrg()
    bundle = acme.release()
    outcomes = acme.outcomes()
    entry = acme.log.state(outcomes, acme.now)
    asked = acme.approve(acme.submit_request(action="revoke"), INITIAL_SIGNERS)
    acme.run_witnesses()
    hidden = acme.log.fork()
    acme.reject(asked, "rita")
    assert answer(acme, bundle, acme.status()) == VERIFIED

    hidden.commit(asked, acme.now)
    assert (
        answer(acme, bundle, hidden.status_file(entry, outcomes, acme.now, recent=[asked]))
        == "release.revoked"
    )
