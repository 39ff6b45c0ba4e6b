# SPDX-License-Identifier: Apache-2.0
"""Who owes what for a version, after staff changes and under attack by a thief or the coordinator."""

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.record.release_record import find_ratification_veto
from quorumseal.replay.log_state import revocations_of
from tests.harness.documents import DAY, approval, names, need, revoked_keys, subject
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg, witnessed_log
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.record.duty_helpers import (
    APPROVERS,
    CANNOT_FINISH,
    OTHER_FILES,
    PEOPLE,
    duties,
    duties_after_lost_objection,
    reported_emergency,
)
from tests.rules.delivery_helpers import INDEX, SITE, notes_with, publishing_org, release_again, report
from tests.rules.staff_changes import (
    RELEASE_KEYS,
    change_rule,
    org_with_outdated_release,
    remove_member,
    rotate_key,
)
from tests.rules.submission_helpers import attempt

HOLDERS = (AwaitedHolder(name="sec-1", reason=HolderReason.POLICY_NOT_ACCEPTED),)


@pytest.fixture
def org() -> InMemoryOrg:
    return InMemoryOrg()


# Interrupted and expired releases


def test_the_author_owes_a_repetition_until_the_deadline(
    org: InMemoryOrg,
) -> None:
    org.submit_request()
    org.change()
    assert duties(org) == ["repeat rita"]
    assert org.record().next_steps[0].is_owed_by("rita")

    org.wait(3 * DAY)
    assert duties(org) == [f"repeat {PEOPLE} FILE (optional)"]
    assert not org.record().next_steps[0].is_owed_by("rita")


def test_the_files_of_an_expired_request_can_be_reused_for_a_week(org: InMemoryOrg) -> None:
    org.submit_request()
    org.wait(3 * DAY)
    assert duties(org) == ["repeat rita (optional)"]

    org.wait(7 * DAY)
    assert duties(org) == [f"repeat {PEOPLE} FILE (optional)"]


def test_an_author_who_is_now_needed_as_an_approver_is_not_told_to_repeat(org: InMemoryOrg) -> None:
    org.submit_request("carol")
    remove_member(org, "dan")
    assert duties(org) == ["repeat alice bob rita FILE"]

    org.submit_request()
    assert duties(org) == ["decide alice bob carol"]


def test_others_bring_their_own_build_after_the_author_has_left(org: InMemoryOrg) -> None:
    org.submit_request()
    remove_member(org, "rita")
    assert duties(org) == [f"repeat {APPROVERS} FILE"]

    org.submit_request("bob", artifacts=OTHER_FILES)
    assert duties(org) == ["decide alice carol dan"]


def test_a_superseded_request_does_not_hide_an_approval_that_was_never_witnessed(org: InMemoryOrg) -> None:
    approved = org.submit_request()
    org.submit_request("bob")
    org.approve(approved)
    org.wait(approved.expires - org.now)

    assert org.record().main_request == approved.digest
    assert duties(org) == ["request-again bob rita"]


def test_an_interrupted_request_does_not_hide_an_emergency_that_was_never_witnessed(org: InMemoryOrg) -> None:
    emergency = org.approve(org.escalate(org.submit_request()))
    org.wait(org.settings.veto_window)
    org.change()
    org.wait(emergency.expires - org.now)

    assert org.record().main_request == emergency.digest
    assert "request-again rita" in duties(org)


def test_a_valid_approval_does_not_hide_an_unwitnessed_one_that_pauses_the_delivery() -> None:
    org = publishing_org()
    org.change(release_keys=RELEASE_KEYS)
    org.release(by="alice dan")
    rotate_key(org, "dan")
    unwitnessed = org.release(witness="")
    org.wait(unwitnessed.expires - org.now)
    assert duties(org) == ["request-again rita"]

    org.release()
    assert duties(org) == []


def test_an_unwitnessed_approval_for_a_new_target_is_requested_again_only_once() -> None:
    org = publishing_org()
    org.change(notes=notes_with(INDEX))
    report(org, org.release(), "started delivered")
    org.change(notes=notes_with(INDEX, SITE))
    unwitnessed = org.release(witness="")
    assert attempt(org, org.submit_request) == "request.already_approved"

    org.wait(unwitnessed.expires - org.now)
    assert duties(org) == ["request-again rita"]

    org.release()
    assert duties(org) == []
    assert attempt(org, org.submit_request) == "request.already_approved"


def test_an_unwitnessed_approval_is_requested_again_even_if_its_target_was_removed() -> None:
    org = publishing_org()
    org.change(notes=notes_with(INDEX))
    org.release()
    org.change(notes=notes_with(INDEX, SITE))
    unwitnessed = org.release(witness="")
    org.wait(unwitnessed.expires - org.now)
    org.change(notes=notes_with(INDEX))

    assert duties(org) == ["request-again rita"]


def replace_revoked_release(org: InMemoryOrg, withdrawal_outcome: str) -> Request:
    """Deliver and revoke a release, and return a replacement with other files that depends on Dan's key."""
    first = org.release()
    report(org, first, "started delivered")
    org.release(action="revoke")
    report(org, first, withdrawal_outcome)
    return release_again(org, by="alice dan", artifacts=OTHER_FILES)


def test_a_lifted_revocation_does_not_hide_a_replacement_that_depends_on_a_revoked_key() -> None:
    org = publishing_org()
    replacement = replace_revoked_release(org, "withdrawn")
    report(org, replacement, "started delivered")

    rotate_key(org, "dan")
    org.change(revoked_keys=revoked_keys("dan"))

    record = org.record()
    assert record.main_request == replacement.digest
    assert record.deliveries[0].state == "delivered"
    assert record.revokers
    assert duties(org) == ["request-again rita"]


def test_an_invalid_replacement_does_not_hide_a_failed_withdrawal() -> None:
    org = publishing_org()
    replacement = replace_revoked_release(org, "not-withdrawn")

    rotate_key(org, "dan")
    org.change(revoked_keys=revoked_keys("dan"))
    assert org.record().deliveries[0].state == "not-withdrawn"

    org.release(action="revoke", artifacts=OTHER_FILES)
    report(org, replacement, "withdrawn")
    assert org.record().deliveries[0].state == "not-withdrawn"


def test_an_invalid_replacement_does_not_hide_a_pending_withdrawal() -> None:
    org = publishing_org()
    report(org, org.release(), "started delivered")
    org.release(action="revoke")
    release_again(org, by="alice dan", artifacts=OTHER_FILES)

    rotate_key(org, "dan", revoked_keys=revoked_keys("dan"))

    assert org.record().deliveries[0].state == "withdrawing"


def test_each_target_shows_the_files_of_a_replaced_release_that_it_may_still_have() -> None:
    org = publishing_org()
    first = org.release()
    report(org, first, "started delivered")
    org.release(action="revoke")
    report(org, first, "not-withdrawn")
    report(org, first, "withdrawn", by="deployer", target="site")
    replacement = release_again(org, by="alice dan", artifacts=OTHER_FILES)
    report(org, replacement, "started delivered", by="deployer", target="site")

    rotate_key(org, "dan", revoked_keys=revoked_keys("dan"))
    assert [delivery.state for delivery in org.record().deliveries] == ["not-withdrawn", "delivered"]
    assert org.record().revokers

    org.release(action="revoke", artifacts=OTHER_FILES)
    assert [delivery.state for delivery in org.record().deliveries] == ["not-withdrawn", "withdrawing"]

    report(org, replacement, "withdrawn", by="deployer", target="site")
    assert [delivery.state for delivery in org.record().deliveries] == ["not-withdrawn", "withdrawn"]
    assert org.record().main_request == replacement.digest


def test_nobody_is_told_to_remove_a_version_whose_replacement_is_valid() -> None:
    org = publishing_org()
    report(org, replace_revoked_release(org, "not-withdrawn"), "started delivered")

    assert org.record().deliveries[0].state == "delivered"
    assert duties(org) == []


def test_a_decoy_with_other_files_hides_no_duty(org: InMemoryOrg) -> None:
    org.submit_request()
    org.change()
    org.submit_request("dan", artifacts=OTHER_FILES)

    assert duties(org) == ["repeat rita", "decide alice bob carol"]


def test_an_author_who_replaces_the_files_is_not_told_to_repeat_the_old_ones(org: InMemoryOrg) -> None:
    org.submit_request()
    org.change()
    org.submit_request(artifacts=OTHER_FILES)

    assert duties(org) == [f"decide {APPROVERS}"]


def test_nobody_is_told_to_repeat_the_request_of_a_blocked_key(org: InMemoryOrg) -> None:
    org.submit_request("dan")
    org.change()
    org.block("dan", "alice bob")
    assert duties(org) == []

    rotate_key(org, "dan")
    assert duties(org) == []


def test_rejected_files_are_not_offered_and_their_rejecter_is_not_asked(org: InMemoryOrg) -> None:
    org.reject(org.submit_request(), "bob")
    org.change()

    assert duties(org) == ["repeat alice carol dan rita FILE"]


def test_the_files_of_a_job_are_never_offered_to_the_person_whom_it_names(org: InMemoryOrg) -> None:
    org.submit_request("ci", on_behalf_of="bob")
    org.change()
    assert duties(org) == ["rerun-job bob"]

    remove_member(org, "ci")
    assert duties(org) == [f"repeat {PEOPLE} FILE"]


def test_only_its_author_is_advised_to_repeat_an_unapproved_lift(org: InMemoryOrg) -> None:
    org.release()
    org.release(action="revoke")
    (revocation,) = revocations_of(org.state, org.store)
    org.submit_request(lifts=frozenset({revocation.commit}), artifacts=OTHER_FILES)
    org.change()
    assert duties(org) == ["repeat rita"]

    remove_member(org, "rita")
    assert duties(org) == []


def test_the_administrators_learn_which_rule_refuses_everyone(org: InMemoryOrg) -> None:
    org.submit_request()
    org.block("carol", "alice bob")
    org.block("dan", "alice bob")

    assert duties(org) == [f"{CANNOT_FINISH} (request.unreachable)"]


@pytest.mark.parametrize(("action", "expected"), [("hold", ["wait (release.held)"]), ("revoke", [])])
def test_stopped_files_are_not_repeated(org: InMemoryOrg, action: str, expected: list[str]) -> None:
    org.release("0.9", artifacts=(subject(),))
    org.submit_request()
    org.change()
    org.release("0.9", action, artifacts=(subject(),))

    assert duties(org) == expected


# Holds and revocations


def test_a_false_expiry_hides_no_revocation(org: InMemoryOrg) -> None:
    org.release()
    org.force("abort", {"ending": "expired"}, org.submit_request("carol", "revoke"))
    assert duties(org) == [f"revoke {PEOPLE}"]

    org.wait(3 * DAY)
    assert duties(org) == []


@pytest.mark.slow
def test_an_interrupted_revocation_is_still_owed_after_the_hold_was_repeated(org: InMemoryOrg) -> None:
    org.release()
    org.approve(org.submit_request("carol", "revoke"), "carol")
    org.submit_request("carol", "hold")
    rotate_key(org, "dan")
    assert duties(org) == [f"revoke {PEOPLE}", f"hold {PEOPLE}"]

    org.release(action="hold")
    assert duties(org) == [f"revoke {PEOPLE}"]

    org.release(action="revoke")
    assert duties(org) == []


def test_nobody_is_told_to_publish_during_an_interrupted_hold_and_its_rejecter_owes_nothing() -> None:
    org = publishing_org()
    org.release()
    org.reject(org.submit_request("carol", "hold"), "bob")
    org.change()

    assert duties(org) == ["hold alice carol dan rita"]


def test_a_narrower_stop_does_not_hide_one_that_covers_shared_files(org: InMemoryOrg) -> None:
    org.release("0.9", artifacts=(subject(),))
    org.release()
    org.submit_request("carol", "revoke")
    org.change()
    org.submit_request("dan", "revoke", artifacts=())

    assert duties(org)[-1] == "revoke carol --all-files"


def test_a_hold_cannot_finish_without_its_rule(org: InMemoryOrg) -> None:
    org.release()
    org.submit_request("carol", "hold")
    org.change(rules=POLICY.rules[:2])

    assert duties(org) == [f"{CANNOT_FINISH} (request.no_rule)"]


# Emergencies


def test_a_thiefs_emergency_does_not_replace_the_authors_regular_duty(org: InMemoryOrg) -> None:
    org.escalate(org.submit_request(), "dan")
    org.change()

    assert "repeat rita" in duties(org)


def test_unfinished_attempts_omit_finished_canceled_stolen_and_expired_requests(org: InMemoryOrg) -> None:
    org.release()
    org.submit_request("bob", "hold")
    org.release(action="hold")
    org.cancel(org.submit_request("alice", "hold"), "alice")
    org.submit_request("dan", "hold")
    first = org.submit_request("carol", "hold")
    org.change()
    org.block("dan", "alice bob")
    remove_member(org, "dan")

    (attempt,) = org.record().unfinished_attempts(first.action)
    assert attempt.digest == first.digest

    org.wait(attempt.deadline - org.now + DAY)
    assert org.record().unfinished_attempts(first.action) == []


def test_an_emergency_is_declared_again_once_its_regular_request_is_open(org: InMemoryOrg) -> None:
    org.escalate(org.submit_request(), "alice")
    org.change()
    org.submit_request()
    assert duties(org) == [f"decide {APPROVERS}", "escalate-again alice"]

    org.change(rules=POLICY.rules[:2])
    org.submit_request()
    assert duties(org) == [f"{CANNOT_FINISH} (request.no_rule)", f"decide {APPROVERS}"]


def test_an_emergency_that_nobody_can_approve_cannot_finish(org: InMemoryOrg) -> None:
    change_rule(org, "break-glass", quorum=(need("engineering", 2),), requester_counts=False)
    org.approve(org.escalate(org.submit_request("alice"), "rita"), "bob")

    assert duties(org) == [f"{CANNOT_FINISH} (request.unreachable)", "decide bob carol dan"]


def test_an_interrupted_ratification_is_owed_once_and_not_forever(org: InMemoryOrg) -> None:
    reported_emergency(org, org.submit_request())
    org.change()
    assert duties(org) == ["ratify rita"]

    org.wait(10 * DAY)
    assert duties(org) == ["ratify rita (optional)"]


def test_a_ratification_needs_the_job_if_no_person_may_request_it(org: InMemoryOrg) -> None:
    change_rule(org, "release", requesters=names("managers"))
    remove_member(org, "rita")
    reported_emergency(org, org.submit_request("ci", on_behalf_of="bob"))
    org.wait(3 * DAY)

    assert duties(org) == [f"rerun-job {APPROVERS}"]


def test_only_a_person_with_a_ci_account_is_told_to_rerun_a_job() -> None:
    issuer = FakeOidcIssuer()
    org = InMemoryOrg(notes=issuer.settings("bob", "ci").to_json())
    org.submit_request("ci", on_behalf_of="bob")
    org.change()
    assert duties(org) == ["rerun-job bob"]

    org.change(notes=issuer.settings("dan", "ci").to_json())
    assert duties(org) == [f"repeat {PEOPLE} FILE"]


def test_a_revocation_ends_an_interrupted_ratification_that_cannot_finish(org: InMemoryOrg) -> None:
    reported_emergency(org, org.submit_request())
    change_rule(org, "release", quorum=(need("engineering", 3),))
    assert duties(org) == [f"{CANNOT_FINISH} (request.unreachable)"]

    org.release(action="revoke")
    assert duties(org) == []


def test_an_approved_ratification_waits_for_its_witness(org: InMemoryOrg) -> None:
    reported_emergency(org)
    org.release(witness="")

    assert duties(org) == ["witness alice bob carol"]


def test_a_rejected_ratification_is_not_requested_again(org: InMemoryOrg) -> None:
    reported_emergency(org)
    org.reject(org.reject(org.submit_request(), "alice"), "bob")

    assert duties(org) == []
    assert find_ratification_veto(org.record().requests) == ("alice", "bob")


def test_a_revoked_emergency_needs_nothing_even_if_nobody_could_ratify_it(org: InMemoryOrg) -> None:
    reported_emergency(org)
    org.release(action="revoke")
    org.block("carol", "alice bob")
    org.block("dan", "alice bob")

    assert duties(org) == []


def test_the_files_of_a_thiefs_emergency_are_not_offered_for_ratification(org: InMemoryOrg) -> None:
    reported_emergency(org)
    rotate_key(org, "rita", revoked_keys=revoked_keys("rita"))

    assert duties(org) == [f"request-again {PEOPLE} FILE"]


def test_only_those_whom_the_rule_allows_are_offered_revocation_after_a_theft(org: InMemoryOrg) -> None:
    org.release(by="alice dan")
    assert not org.record().revokers

    change_rule(org, "revoke", requesters=names("engineering"))
    rotate_key(org, "dan", revoked_keys=revoked_keys("dan"))
    assert " ".join(org.record().revokers) == "alice bob"


def test_a_release_is_approved_again_if_a_revoked_key_voids_the_bundle_that_replaced_its_first() -> None:
    org = org_with_outdated_release()
    org.release(by="alice dan/2")
    remove_member(org, "dan", revoked_keys=revoked_keys("dan/2"), release_keys=())
    assert duties(org) == ["request-again rita"]

    org.release(by="alice carol")
    assert duties(org) == []


@pytest.mark.parametrize("kind", ["pypi", "npm"])
def test_a_package_registry_has_no_bundle_to_replace(kind: str) -> None:
    org = publishing_org(break_glass=True, location=f"{kind}:widget https://registry.acme.example")
    report(org, reported_emergency(org), "started delivered")
    org.release()

    assert duties(org) == []


def test_the_delivered_bundle_of_an_emergency_is_replaced_after_its_ratification() -> None:
    org = publishing_org(break_glass=True)
    report(org, reported_emergency(org), "started delivered")
    org.release()

    assert duties(org) == ["replace-bundle rita"]
    assert duties(org, has_fetched=True) == []


# Signatures, witnesses, and deliveries


def test_a_release_that_the_release_key_refuses_is_approved_again_only_if_it_is_unsigned() -> None:
    org = org_with_outdated_release()
    assert duties(org) == []
    assert duties(org, lacks_signature=True, awaited_holders=HOLDERS) == ["request-again rita"]

    org.release(witness="")
    assert duties(org, lacks_signature=True) == ["witness alice bob carol"]

    org.cosign_checkpoint()
    assert duties(org, lacks_signature=True) == []


def test_nobody_is_offered_the_files_of_a_release_that_former_members_may_have_backdated() -> None:
    org = org_with_outdated_release()
    remove_member(org, "rita")

    assert duties(org, lacks_signature=True) == [f"request-again {APPROVERS} FILE"]


def test_a_report_of_a_waiting_holder_asks_nobody_to_request_or_approve(org: InMemoryOrg) -> None:
    org.release()
    assert duties(org, lacks_signature=True, awaited_holders=HOLDERS) == ["attend-holder sec-1"]

    org.release(action="hold")
    assert duties(org, lacks_signature=True, awaited_holders=HOLDERS) == []


def test_nobody_is_asked_to_witness_a_revoked_release(org: InMemoryOrg) -> None:
    org.release(witness="")
    org.release(action="revoke", witness="")

    assert duties(org) == []


def test_an_unreadable_request_that_has_its_quorum_needs_no_decision(org: InMemoryOrg) -> None:
    request = org.force_request(notes={"future_field": 1})
    for name in ("alice", "carol"):
        org.force("statement", approval(name, request, org.now, ROLES).to_json(), request)

    assert duties(org) == []


def test_a_release_cannot_finish_if_its_witnesses_are_blocked(org: InMemoryOrg) -> None:
    org.release(witness="")
    for witness in ("alice", "bob", "carol"):
        org.block(witness, "dan rita")

    assert duties(org) == [f"{CANNOT_FINISH} (request.no_witness)"]


def test_the_witness_for_which_a_new_one_waits_is_asked_first(org: InMemoryOrg) -> None:
    org.change(log=witnessed_log("alice dan", 2))
    org.release(witness="alice")
    org.change(log=witnessed_log("alice dan rita", 2))
    assert duties(org) == ["witness alice"]

    org.cosign_checkpoint("alice")
    assert duties(org) == ["witness dan"]


def test_a_release_cannot_finish_if_its_new_witness_waits_for_a_blocked_one(org: InMemoryOrg) -> None:
    org.change(log=witnessed_log("bob dan"))
    org.release(witness="")
    org.block("bob", "dan rita")

    assert duties(org) == [f"{CANNOT_FINISH} (request.no_witness)"]


def test_a_delivery_cannot_finish_if_nobody_may_give_the_go_ahead() -> None:
    org = publishing_org(manual=True)
    org.release()
    change_rule(org, "release", products=names("gadget"))

    (duty,) = duties(org)

    assert duty.startswith(CANNOT_FINISH)


# Objections


def test_a_veto_of_approved_files_leaves_only_the_duty_to_stop_them() -> None:
    org = org_with_outdated_release()
    org.reject(org.submit_request(), "carol")
    assert duties(org, lacks_signature=True, awaited_holders=HOLDERS) == [f"hold {PEOPLE}"]

    hold = org.submit_request("carol", "hold")
    assert duties(org, lacks_signature=True) == [f"decide {APPROVERS}"]

    org.approve(hold)
    assert duties(org, lacks_signature=True) == []


def test_a_thief_cannot_have_others_told_to_repeat_vetoed_files(org: InMemoryOrg) -> None:
    reported_emergency(org)
    org.veto()
    org.submit_request("bob")
    remove_member(org, "bob")

    assert duties(org) == ["hold alice carol dan rita"]


def test_vetoed_files_are_revoked_if_they_cannot_be_held() -> None:
    org = InMemoryOrg(rules=POLICY.rules[:2])
    org.release(witness="")
    org.force("note", org.signed_veto().to_json())
    assert duties(org) == [f"revoke {PEOPLE}"]

    org.block("carol", "alice bob")
    org.block("dan", "alice bob")
    assert duties(org) == [f"{CANNOT_FINISH} (request.unreachable)"]


def test_the_signer_of_a_dropped_rejection_is_told_to_object_and_not_to_approve(org: InMemoryOrg) -> None:
    request = org.submit_request()
    assert duties_after_lost_objection(org, "bob", request) == ["decide alice carol dan", "object-again bob"]

    org.reject(request, "bob")
    assert duties_after_lost_objection(org, "bob", request) == ["decide alice carol dan"]


def test_the_signer_of_a_dropped_cancellation_is_not_told_to_repeat(org: InMemoryOrg) -> None:
    request = org.submit_request()
    org.change()

    assert duties_after_lost_objection(org, "rita", request) == []


def test_a_dropped_cancellation_is_a_duty_after_the_job_has_resumed_and_after_its_approval(
    org: InMemoryOrg,
) -> None:
    request = org.submit_request("ci", on_behalf_of="bob")
    org.change()
    resumed = org.resume(request)
    assert duties_after_lost_objection(org, "bob", resumed)[-1] == "object-again bob"

    org.approve(resumed)
    org.cosign_checkpoint()
    assert duties_after_lost_objection(org, "bob", resumed) == ["hold bob"]


# Decoys and forgeries


def test_a_stop_that_nobody_can_approve_hides_no_duty(org: InMemoryOrg) -> None:
    org.release()
    org.force("abort", {"ending": "void"}, org.submit_request("carol", "revoke"))

    org.force_request("ci", "revoke", on_behalf_of="rita", notes={"future": 1})

    assert f"revoke {PEOPLE}" in duties(org)


def test_a_stop_of_another_version_hides_no_duty_after_a_late_veto(org: InMemoryOrg) -> None:
    org.release("0.9")
    org.release()
    org.force("note", org.signed_veto().to_json())

    org.force_request("ci", "hold", "0.9", on_behalf_of="rita", artifacts=(subject(),))

    assert duties(org) == [f"hold {PEOPLE}"]


def test_a_thiefs_wider_stop_neither_widens_nor_removes_the_duties_of_others(org: InMemoryOrg) -> None:
    org.release("0.9", artifacts=(subject(),))
    org.release()
    org.force("note", org.signed_veto().to_json())
    org.submit_request("rita", "revoke")
    org.change()

    assert duties(org) == [f"revoke {APPROVERS}", "revoke rita --all-files", f"hold {PEOPLE}"]


def test_an_unreadable_twin_does_not_displace_an_open_stop(org: InMemoryOrg) -> None:
    org.release()
    org.force_request("ci", "revoke", on_behalf_of="rita", notes={"future": 1})
    org.submit_request("rita", "revoke")

    assert duties(org) == [f"decide {APPROVERS}"]


def test_an_aborted_stop_that_nobody_can_repeat_hides_no_ratification(org: InMemoryOrg) -> None:
    reported_emergency(org)

    org.force("abort", {"ending": "void"}, org.force_request("dan", "hold", artifacts=OTHER_FILES))

    assert "ratify rita" in duties(org)
