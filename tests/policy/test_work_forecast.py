# SPDX-License-Identifier: Apache-2.0
"""Tests what administrators learn about unfinished work before they sign a policy."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.work_forecast import effect_text, is_routine
from quorumseal.policy.work_forecast import forecast_work, list_interruptions
from tests.harness.documents import revoked_keys, signer
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg, witnessed_log
from tests.policy.harness import context_of
from tests.release_key.harness import listing

UNPAUSED = "Delivery of the release will no longer be paused."


def forecast(org: InMemoryOrg, *unsigned: str, **changes: Any) -> list[str]:
    """Return the sentences about an unsigned proposal. A warning starts with an exclamation mark."""
    effects = forecast_work(org.propose("", **changes), context_of(org), unsigned=unsigned, at=org.now)
    return [effect_text(effect) if is_routine(effect) else f"! {effect_text(effect)}" for effect in effects]


def without(*names: str) -> dict[str, Any]:
    return {"signers": tuple(member for member in POLICY.signers if member.name not in names)}


def revoking_dan() -> dict[str, Any]:
    signers = (*without("dan")["signers"], signer("dan/2", "security"))
    return {"signers": signers, "revoked_keys": revoked_keys("dan")}


@pytest.mark.parametrize("change", ["renewal", "departure", "root", "log"])
def test_the_forecast_changes_nothing_and_matches_the_duties_after_adoption(change: str) -> None:
    org = InMemoryOrg()
    org.release("0.9")
    org.submit_request("dan", "revoke", "0.9")
    org.submit_request()
    changes: dict[str, dict[str, Any]] = {
        "renewal": {},
        "departure": without("rita"),
        "root": {"root": replace(ROOT, previous=org.state.root.digest)},
        "log": {"log": witnessed_log(origin="log.acme.example/2")},
    }
    proposal = org.propose(**changes[change])

    effects = forecast_work(proposal, context_of(org), unsigned=(), at=org.now)
    assert len(org.store.entries) == org.state.size
    assert len(effects) == 2

    org.adopt(proposal)
    for effect in effects:
        assert effect.record.next_steps == org.record(effect.record.version).next_steps


def test_an_interrupted_release_is_mentioned_again_only_if_its_author_leaves() -> None:
    org = InMemoryOrg()
    org.submit_request()
    assert forecast(org) == [
        (
            "This change will interrupt the release request for widget 1.0. Afterward, rita will be asked to "
            "request it again."
        )
    ]

    org.change()
    assert forecast(org) == []
    [text] = forecast(org, **without("rita"))
    assert text.endswith("alice, bob, carol, or dan will be asked to request it again with a new build.")


def test_a_job_has_to_be_rerun_unless_it_is_resumed() -> None:
    org = InMemoryOrg()
    org.submit_request("ci", on_behalf_of="rita")
    [text] = forecast(org)
    assert text.endswith("Unless the coordinator resumes it, rita will have to rerun the CI job.")


def test_an_interrupted_emergency_is_a_warning() -> None:
    org = InMemoryOrg()
    org.submit_request(action="break-glass")
    [text] = forecast(org)
    assert text.startswith("! This change will interrupt the break-glass request for widget 1.0.")
    assert "rita will be asked to declare the emergency again" in text


def test_work_that_cannot_finish_is_reported_with_the_rule_that_refuses() -> None:
    org = InMemoryOrg()
    org.submit_request()
    [text] = forecast(org, **without("carol", "dan"))
    assert text.startswith("! After this change, the release request for widget 1.0 cannot be finished.")
    assert "Too few eligible approvers" in text


@pytest.mark.slow
def test_a_revocation_with_two_supporters_is_mentioned_once_and_outlives_one_of_them() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("rita", "revoke")
    org.submit_request("dan", "revoke")
    for changes in {}, without("rita"):
        text, *about_supporters = forecast(org, **changes)
        assert len(about_supporters) == (1 if changes else 0)
        assert text.startswith("! This change will interrupt the revoke request for widget 1.0.")
        assert UNPAUSED not in text


@pytest.mark.parametrize("is_interrupted", [False, True])
@pytest.mark.parametrize("changes", [without("dan"), revoking_dan()])
def test_removing_a_requester_or_revoking_their_key_ends_their_hold_and_its_pause(
    changes: dict[str, Any], is_interrupted: bool
) -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("dan", "hold")
    if is_interrupted:
        org.change()

    [text] = forecast(org, **changes)
    assert text.startswith("! This change ends the hold request for widget 1.0 by dan.")
    assert text.endswith(UNPAUSED)


def test_a_pause_does_not_end_while_a_colleague_has_an_unfinished_stop() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("dan", "hold")
    org.submit_request("rita", "revoke")
    ended, _ = forecast(org, **without("dan"))
    assert "ends the hold request" in ended
    assert UNPAUSED not in ended


@pytest.mark.slow
def test_removing_a_vetoer_ends_their_late_veto_but_not_the_pause_of_another() -> None:
    org = InMemoryOrg()
    org.release()
    org.force("note", org.signed_veto("dan").to_json())
    ended = "! This change ends the veto of widget 1.0 by dan."
    assert forecast(org) == []
    assert forecast(org, **without("dan")) == [f"{ended} {UNPAUSED}"]

    org.force("note", org.signed_veto("carol").to_json())
    assert forecast(org, **without("dan")) == [ended]


def test_an_unsigned_release_needs_new_approvals_if_an_approver_gets_a_new_key() -> None:
    org = InMemoryOrg(release_keys=listing())
    org.release()
    signers = (*without("carol")["signers"], signer("carol/2", "security"))
    assert forecast(org, "widget@1.0") == []
    assert forecast(org, "widget@invented", signers=signers) == []

    [text] = forecast(org, "widget@1.0", signers=signers)
    assert text.startswith("! The coordinator reports that widget 1.0 is not signed yet.")
    assert "rita will be asked to request approval of the same files again" in text


def test_a_release_that_becomes_invalid_is_left_to_the_review_of_the_proposal() -> None:
    org = InMemoryOrg()
    org.release(by="alice dan")
    assert forecast(org, **revoking_dan()) == []


def test_a_decoy_does_not_hide_that_a_departure_ends_a_stop() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("dan", "revoke")
    org.submit_request("bob", "revoke")

    assert "ends the revoke request for widget 1.0 by dan" in forecast(org, **without("dan"))[-1]


def test_an_emergency_stops_verifying_only_if_it_loses_an_approver() -> None:
    org = InMemoryOrg()
    org.release(action="break-glass")

    assert forecast(org, **without("dan")) == []
    (text,) = forecast(org, **without("carol"))
    assert text.startswith("! After this change, widget 1.0 stops verifying")


@pytest.mark.parametrize("changes", [{}, without("rita"), without("carol", "dan")])
def test_the_forecast_counts_the_approvals_that_a_request_loses(changes: dict[str, Any]) -> None:
    org = InMemoryOrg()
    org.approve(org.submit_request(), "alice")
    [text] = forecast(org, **changes)
    assert "Its approvals (1 of 2) will be lost." in text


def test_an_approval_by_a_blocked_key_is_not_counted_as_lost() -> None:
    org = InMemoryOrg()
    org.approve(org.submit_request(), "carol")
    org.block("carol", "alice bob")
    [text] = forecast(org)
    assert "approvals" not in text


def test_without_a_proposal_only_the_most_advanced_of_equal_open_requests_is_listed() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("dan", "revoke")
    org.approve(org.submit_request("rita", "revoke"), "alice")

    [effect] = list_interruptions(context_of(org), at=org.now)
    assert effect_text(effect) == (
        "This change will interrupt the revoke request for widget 1.0. Its approvals (1 of 2) will be lost."
    )
