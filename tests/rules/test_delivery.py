# SPDX-License-Identifier: Apache-2.0
"""Tests of when a publisher may deliver or withdraw a release, including attacks by the coordinator."""

from datetime import timedelta

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.rules.delivery import (
    MAX_COMMAND_TIME,
    REASONS,
    DeliveryReason,
    DeliveryState,
    deliveries_of,
    find_fallback,
    is_latest,
    predict_emergency,
)
from quorumseal.statements.notes import GoAhead
from quorumseal.statements.policy_settings import Target
from tests.harness.agents import branch_of
from tests.harness.documents import DAY, HOUR, MINUTE, approval, names, revoked_keys, sign, signer, subject
from tests.harness.in_memory_org import POLICY, InMemoryOrg, witnessed_log
from tests.harness.keys import key, owner
from tests.kernel.results import OK
from tests.rules.delivery_helpers import (
    INDEX,
    SECOND,
    SIGNERS,
    SITE,
    delivery,
    notes_with,
    publish,
    publishing_org,
    release_again,
    report,
    status,
    with_targets,
)
from tests.rules.submission_helpers import attempt

WINDOW_CLOSED = "needs-publish window"


def release_with_future_approval(org: InMemoryOrg, by: str, roles: str, ahead: timedelta) -> Request:
    """Approve a release honestly, and have the coordinator add an approval that is dated in the future."""
    request = org.approve(org.submit_request(expires=org.now + 90 * DAY), "alice")
    org.force("statement", approval(by, request, org.now + ahead, roles).to_json(), request)
    org.approve(request, "carol")
    org.cosign_checkpoint()
    return request


def force_go_ahead(org: InMemoryOrg, request: Request, by: str, policy: str) -> None:
    draft = GoAhead(signer=owner(by), signed_at=org.now, request=request.digest, policy=policy)
    org.force("note", sign(draft, by).to_json(), request)


def test_an_approved_release_is_delivered_once_a_witness_has_cosigned_it() -> None:
    org = publishing_org()
    request = org.approve(org.submit_request())
    assert status(org, request) == "pending witness"
    org.cosign_checkpoint()
    assert status(org, request) == "pending due"
    report(org, request, "started")
    assert status(org, request) == "delivering"
    report(org, request, "delivered")
    assert status(org, request) == "delivered"
    assert delivery(org, request).at == org.now


def test_only_approved_releases_of_products_with_a_publisher_have_deliveries() -> None:
    org = publishing_org()
    released = org.release()
    others = org.submit_request(version="2.0"), org.release(product="gadget"), org.release(action="revoke")
    for request in others:
        assert deliveries_of(org.ceremony_state_of(request), org.state, org.store, at=org.now) == ()
    org.change_by_newer_version()
    assert deliveries_of(org.ceremony_state_of(released), org.state, org.store, at=org.now) == ()


def test_every_reason_has_a_state_and_an_explanation() -> None:
    assert list(REASONS) == list(DeliveryReason)
    for state, explanation in REASONS.values():
        assert isinstance(state, DeliveryState)
        assert explanation


def test_an_approval_or_a_publish_command_allows_delivery_for_two_hours() -> None:
    org = publishing_org()
    request = org.release()
    for _ in range(2):
        org.wait(2 * HOUR)
        assert status(org, request) == "pending due"
        org.wait(SECOND)
        assert status(org, request) == WINDOW_CLOSED
        assert publish(org, request) == OK


def test_a_manual_target_ignores_approvals() -> None:
    org = publishing_org(manual=True)
    request = org.release()
    assert status(org, request) == "needs-publish manual"
    publish(org, request)
    assert status(org, request) == "pending due"


@pytest.mark.parametrize("roles", ["managers", "managers engineering"])
def test_a_future_dated_approval_by_a_machine_neither_delays_nor_enables_delivery(roles: str) -> None:
    others = (listed for listed in SIGNERS if listed.name != "ci")
    org = InMemoryOrg(signers=(*others, signer("ci", roles, machine=True)), notes=notes_with(INDEX))
    request = release_with_future_approval(org, "ci", roles, 20 * DAY)
    assert status(org, request) == "pending due"
    org.wait(20 * DAY)
    assert status(org, request) == WINDOW_CLOSED
    assert publish(org, request, "ci") == "statement.not_allowed publish"


def test_a_future_dated_passkey_approval_enables_nothing_early_or_after_30_days() -> None:
    org = publishing_org()
    request = release_with_future_approval(org, "bob/phone", "engineering", 31 * DAY)
    assert status(org, request) == "pending due"
    org.wait(DAY)
    assert status(org, request) == WINDOW_CLOSED
    org.wait(30 * DAY)
    assert status(org, request) == "skipped too-old"


def test_a_future_dated_passkey_approval_can_enable_delivery_within_30_days() -> None:
    """This is a documented limit: the coordinator needs an approver's key or a modified phone page."""
    org = publishing_org()
    request = release_with_future_approval(org, "bob/phone", "engineering", 20 * DAY)
    org.wait(20 * DAY)
    assert status(org, request) == "pending due"


@pytest.mark.parametrize(("ahead", "expected"), [(MINUTE, "pending due"), (HOUR, WINDOW_CLOSED)])
def test_approvals_from_fast_clocks_allow_delivery_only_if_the_difference_is_small(
    ahead: timedelta, expected: str
) -> None:
    org = publishing_org()
    request = org.submit_request()
    for name, role in ("alice", "engineering"), ("carol", "security"):
        org.force("statement", approval(name, request, org.now + ahead, role).to_json(), request)
    org.force("commit", None, request)
    org.cosign_checkpoint()
    assert status(org, request) == expected


def test_a_rejection_does_not_extend_the_window() -> None:
    org = publishing_org()
    request = org.approve(org.submit_request(), "alice")
    org.force("statement", approval("carol", request, org.now, "security").to_json(), request)
    org.now += 3 * HOUR
    org.reject(request, "bob")
    org.cosign_checkpoint()
    assert status(org, request) == WINDOW_CLOSED


def test_a_publish_command_from_a_person_outside_the_quorum_has_no_effect() -> None:
    org = publishing_org()
    request = org.release()
    org.wait(5 * DAY)
    assert publish(org, request, "rita") == "statement.not_allowed publish"
    assert publish(org, request, "bob/phone") == "statement.passkey"
    force_go_ahead(org, request, "rita", org.state.policy.digest)
    assert status(org, request) == WINDOW_CLOSED


def test_a_publish_command_under_an_earlier_policy_has_no_effect() -> None:
    org = publishing_org()
    request = org.release()
    earlier = org.state.policy.digest
    assert publish(org, request) == OK
    org.change()
    assert publish(org, request, policy=earlier) == "statement.policy"
    force_go_ahead(org, request, "bob", earlier)
    assert status(org, request) == "needs-publish policy-changed"


def test_a_publish_command_has_no_effect_after_30_days() -> None:
    org = publishing_org()
    request = org.release()
    org.wait(30 * DAY - MINUTE)
    assert publish(org, request) == OK
    org.wait(2 * MINUTE)
    assert publish(org, request) == "delivery.not_possible too_old"
    force_go_ahead(org, request, "bob", org.state.policy.digest)
    assert status(org, request) == "skipped too-old"


def test_nobody_can_publish_a_product_that_has_lost_its_rule() -> None:
    org = publishing_org()
    request = org.release()
    org.change_by_newer_version(rules=tuple(replace(rule, products=names("gadget")) for rule in POLICY.rules))
    assert publish(org, request) == "statement.not_allowed publish"


def test_a_blocked_key_in_the_quorum_stops_delivery() -> None:
    org = publishing_org()
    request = org.release()
    org.block("carol", "alice bob")
    publish(org, request)
    assert status(org, request) == "paused blocked-key"


def test_blocking_a_key_cancels_its_publish_command_but_a_spare_key_can_give_another() -> None:
    org = publishing_org(manual=True)
    request = org.release()
    publish(org, request, "dan")
    org.block("dan", "dan", keys=frozenset({key("dan").id}))
    assert status(org, request) == "needs-publish manual"
    publish(org, request, "dan/spare")
    assert status(org, request) == "pending due"


@pytest.mark.parametrize("action", ["revoke", "hold"])
def test_an_open_request_to_stop_a_release_pauses_its_delivery(action: str) -> None:
    org = publishing_org()
    request = org.release()
    same_file = org.release("1.1", artifacts=(subject(),))
    other = org.release("2.0")
    org.release(product="gadget")
    org.submit_request(action=action, product="gadget")
    org.submit_request(version="3.0", artifacts=(subject(),))
    assert status(org, request) == "pending due"
    stop = org.submit_request(action=action)
    assert status(org, request) == status(org, same_file) == "paused stop-requested"
    assert status(org, other) == "pending due"
    org.reject(stop, "rita")
    assert status(org, request) == "pending due"


def test_delivery_waits_for_publish_after_a_key_rotation() -> None:
    org = publishing_org()
    request = org.release()
    others = (listed for listed in SIGNERS if listed.name != "carol")
    org.change(signers=(*others, signer("carol/new", "security")))
    assert status(org, request) == "needs-publish policy-changed"
    assert publish(org, request) == OK
    org.cosign_checkpoint()
    assert status(org, request) == "pending due"


@pytest.mark.parametrize("origin", ["log.acme.example/1", "log.acme.example/2"], ids=["same log", "new log"])
def test_a_delivery_waits_until_enough_witnesses_have_cosigned_the_policy(origin: str) -> None:
    org = InMemoryOrg(**with_targets(), log=witnessed_log(threshold=2))
    request = org.release(witness="alice bob")
    org.change(log=witnessed_log(threshold=2, origin=origin))
    assert publish(org, request) == OK
    assert status(org, request) == "pending witness"
    org.cosign_checkpoint("alice")
    assert status(org, request) == "pending witness"
    org.cosign_checkpoint("bob")
    assert status(org, request) == "pending due"


@pytest.mark.parametrize(
    ("outcomes", "expected"),
    [
        ("started refused", "refused refused"),
        ("started failed started failed started failed", "needs-publish attempts"),
    ],
)
def test_an_unwitnessed_policy_hides_no_failure(outcomes: str, expected: str) -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, outcomes)
    org.change()
    assert status(org, request) == expected


@pytest.mark.parametrize(("manual", "reason"), [(None, "policy-changed"), (True, "manual")])
def test_an_unwitnessed_policy_hides_no_missing_or_expired_go_ahead(manual: bool | None, reason: str) -> None:
    org = publishing_org(manual=manual)
    request = org.release()
    org.change()
    assert status(org, request) == f"needs-publish {reason}"
    assert publish(org, request) == OK
    assert status(org, request) == "pending witness"
    org.wait(2 * HOUR + MINUTE)
    assert status(org, request) == WINDOW_CLOSED


def test_a_withdrawal_does_not_wait_for_witnesses_to_cosign_the_policy() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    org.change()
    org.approve(org.submit_request(action="revoke"))
    assert status(org, request) == "withdrawing due"


@pytest.mark.parametrize(
    "earlier",
    [
        pytest.param(SITE, id="missing"),
        pytest.param(replace(INDEX, publisher=None), id="without a publisher"),
        pytest.param(replace(INDEX, files=("*",)), id="with other files"),
        pytest.param(replace(INDEX, location="pypi:old"), id="at another location"),
        pytest.param(replace(INDEX, name="old"), id="with another name"),
    ],
)
def test_a_target_that_the_approvers_did_not_see_needs_a_new_request(earlier: Target) -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(earlier))
    request = org.release()
    org.change(notes=notes_with(INDEX))
    assert publish(org, request) == OK
    assert status(org, request) == "skipped new-target"
    again = org.release()
    assert status(org, request) == status(org, again) == "pending due"
    assert attempt(org, org.submit_request) == "request.already_approved"


def test_a_new_request_for_a_new_target_repeats_no_delivery() -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(INDEX))
    report(org, org.release(), "started delivered")
    org.change(notes=notes_with(INDEX, SITE))
    found = deliveries_of(org.ceremony_state_of(org.release()), org.state, org.store, at=org.now)
    assert [delivery.state for delivery in found] == ["delivered", "pending"]


@pytest.mark.parametrize(
    "added",
    [replace(SITE, files=("*.whl",)), replace(SITE, files=("*", "*.whl")), replace(SITE, publisher=None)],
)
def test_a_target_that_the_files_cannot_reach_allows_no_new_request(added: Target) -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(INDEX))
    org.release()
    org.change(notes=notes_with(INDEX, added))
    assert attempt(org, org.submit_request) == "request.already_approved"


def test_a_later_policy_and_a_go_ahead_do_not_publish_an_emergency_that_was_to_stay_unpublished() -> None:
    org = publishing_org()
    emergency = org.release(action="break-glass")
    org.change(notes=notes_with(replace(INDEX, break_glass=True)))
    assert publish(org, emergency) == OK
    assert status(org, emergency) == "skipped new-target"
    assert status(org, org.release()) == "pending due"


def test_nothing_is_delivered_under_an_expired_policy_or_in_a_demo() -> None:
    org = publishing_org()
    org.wait(365 * DAY - HOUR)
    request = org.release(expires=org.now + 30 * MINUTE, notes=None)
    org.wait(HOUR)
    assert status(org, request) == "paused policy-expired"
    demo = InMemoryOrg(signers=SIGNERS, notes=notes_with(INDEX, demo=True))
    assert status(demo, demo.release()) == "paused demo"


@pytest.mark.parametrize("name", ["--config=evil", "$(reboot)", ".npmrc", "a;b"])
def test_a_hostile_file_name_that_the_coordinator_accepted_stops_delivery(name: str) -> None:
    org = publishing_org(files=("*",))
    request = org.approve(org.force_request(artifacts=(subject(name),)))
    org.cosign_checkpoint()
    assert status(org, request) == "paused file-names"


def test_a_release_without_the_files_of_a_target_is_not_delivered() -> None:
    org = publishing_org(files=("*.tar.gz", "*.whl"))
    request = org.approve(org.force_request())
    org.cosign_checkpoint()
    assert status(org, request) == "skipped no-files"


def test_three_attempts_are_made_five_minutes_apart_and_publish_allows_three_more() -> None:
    org = publishing_org()
    request = org.release()
    for _ in range(2):
        for outcomes in "started failed", "failed":
            report(org, request, outcomes)
            org.wait(5 * MINUTE - SECOND)
            assert status(org, request) == "failed"
            org.wait(SECOND)
            assert status(org, request) == "failed due"
        report(org, request, "started failed")
        org.wait(HOUR)
        assert status(org, request) == "needs-publish attempts"
        publish(org, request)
        assert status(org, request) == "pending due"


def test_an_attempt_without_a_result_counts_as_a_failure() -> None:
    org = publishing_org()
    request = org.release()
    for expected in "failed due", "failed due", "needs-publish attempts":
        report(org, request, "started")
        org.wait(35 * MINUTE)
        assert status(org, request) == expected


def test_a_command_that_uses_all_of_its_time_is_not_started_again_while_it_reports_its_result() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started")
    org.wait(MAX_COMMAND_TIME + MINUTE)
    assert status(org, request) == "delivering"


def test_failed_downloads_use_up_the_attempts_and_a_surplus_failure_allows_no_more() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "failed failed")
    assert status(org, request) == "failed"
    for _ in range(2):
        report(org, request, "failed")
        assert status(org, request) == "needs-publish attempts"


def test_a_refused_release_is_tried_again_only_after_publish() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started refused")
    org.wait(HOUR)
    assert status(org, request) == "refused refused"
    publish(org, request)
    assert status(org, request) == "pending due"


@pytest.mark.parametrize(
    ("outcomes", "expected"),
    [
        ("failed", "skipped revoked due"),
        ("started refused", "skipped revoked due"),
        ("started", "withdrawing due"),
        ("started failed started refused", "withdrawing due"),
        ("started started refused", "withdrawing due"),
        ("started delivered", "withdrawing due"),
        ("delivered", "withdrawing due"),
    ],
)
def test_a_withdrawal_is_always_due_but_is_awaited_only_after_a_possible_upload(
    outcomes: str, expected: str
) -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, outcomes)
    org.release(action="revoke")
    assert status(org, request) == expected


def test_a_revoked_release_is_listed_once_for_a_target_that_has_it() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    org.release(action="revoke")
    found = deliveries_of(org.ceremony_state_of(request), org.state, org.store, at=org.now)
    assert [delivery.target.name for delivery in found] == ["index", "site"]


@pytest.mark.parametrize(
    ("files", "expected"), [(("*.tar.gz", "*.whl"), "skipped revoked due"), (("*.whl",), "skipped revoked")]
)
def test_a_precautionary_withdrawal_is_due_only_if_the_target_takes_one_of_the_files(
    files: tuple[str, ...], expected: str
) -> None:
    org = publishing_org(files=files)
    request = org.approve(org.force_request())
    org.release(action="revoke")
    assert status(org, request) == expected


def test_an_upload_that_ends_after_the_revocation_is_not_mistaken_for_a_failed_withdrawal() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started")
    org.release(action="revoke")
    report(org, request, "delivered")
    assert status(org, request) == "withdrawing due"
    report(org, request, "not-withdrawn")
    assert status(org, request) == "not-withdrawn due"


def test_a_publisher_whose_clock_moved_backward_waits_for_the_date_of_its_last_receipt() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started")
    org.wait(10 * MINUTE)
    report(org, request, "delivered")
    delivered_at = org.now
    org.release(action="revoke")

    org.now = delivered_at - MINUTE
    assert status(org, request) == "withdrawing"
    org.now = delivered_at
    assert status(org, request) == "withdrawing due"


def test_a_revoked_release_without_receipts_is_withdrawn_only_from_the_targets_of_its_policy() -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(INDEX))
    request = org.release()
    org.change(notes=notes_with(INDEX, SITE))
    org.release(action="revoke")
    found = deliveries_of(org.ceremony_state_of(request), org.state, org.store, at=org.now)
    assert [(delivery.is_revoked, delivery.due) for delivery in found] == [(True, org.now), (True, None)]
    fixed = release_again(org, artifacts=(subject(content=b"fixed"),))
    report(org, fixed, "started refused")
    assert status(org, request) == "skipped revoked due"
    report(org, fixed, "started")
    assert status(org, request) == "skipped revoked"


@pytest.mark.parametrize("forged", ["withdrawn", "not-withdrawn not-withdrawn not-withdrawn"])
def test_receipts_from_before_a_revocation_do_not_cancel_its_withdrawal(forged: str) -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    org.release(action="hold")
    report(org, request, forged)
    org.release(action="revoke")
    assert status(org, request) == "withdrawing due"


@pytest.mark.parametrize("forged", ["withdrawn", "not-withdrawn not-withdrawn not-withdrawn"])
def test_receipts_by_a_revoked_key_do_not_cancel_a_withdrawal(forged: str) -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    org.release(action="revoke")
    report(org, request, forged)
    others = tuple(listed for listed in SIGNERS if listed.name != "pub")
    notes = notes_with(replace(INDEX, publisher="deployer"))
    org.change(signers=others, notes=notes, revoked_keys=revoked_keys("pub"))
    assert status(org, request) == "withdrawing due"
    report(org, request, "withdrawn", "deployer")
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    assert status(org, request) == "withdrawn"


def test_a_withdrawal_stays_due_until_it_succeeds_even_after_30_days() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    org.wait(100 * DAY)
    org.release(action="revoke")
    for _ in range(4):
        report(org, request, "not-withdrawn")
        assert status(org, request) == "not-withdrawn due"
    report(org, request, "withdrawn")
    assert status(org, request) == "withdrawn"


def test_a_version_that_is_released_with_other_files_has_two_deliveries() -> None:
    org = publishing_org()
    revoked = org.release()
    report(org, revoked, "started delivered")
    org.release(action="revoke")
    fixed = release_again(org, artifacts=(subject(content=b"fixed"),))
    assert status(org, revoked) == "withdrawing due"
    assert status(org, fixed) == "pending due"
    report(org, revoked, "not-withdrawn")
    report(org, fixed, "started delivered")
    org.wait(HOUR)
    assert status(org, revoked) == "not-withdrawn"
    assert status(org, fixed) == "delivered"


def test_withdrawn_files_are_delivered_again_if_the_revocation_is_lifted() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    org.release(action="revoke")
    report(org, request, "withdrawn")
    assert status(org, release_again(org)) == status(org, request) == "pending due"


def test_a_hold_a_revoked_key_and_an_expired_break_glass_release_withdraw_nothing() -> None:
    org = publishing_org(break_glass=True)
    held = org.release()
    emergency = org.release("2.0", "break-glass")
    other = org.release("3.0")
    for request in held, emergency, other:
        report(org, request, "started failed")
    org.release(action="hold")
    assert status(org, held) == "paused held"
    org.wait(4 * DAY)
    assert status(org, emergency) == "paused invalid"
    signers = tuple(listed for listed in SIGNERS if listed.name != "rita")
    org.change(
        signers=signers, revoked_keys=revoked_keys("rita"), notes=notes_with(INDEX, SITE) | {"agents": []}
    )
    assert status(org, other) == "paused invalid"


def test_a_ratification_is_delivered_only_to_targets_that_lack_its_files() -> None:
    org = publishing_org(break_glass=True)
    emergency = org.release(action="break-glass")

    def states(request: Request) -> list[str]:
        found = deliveries_of(org.ceremony_state_of(request), org.state, org.store, at=org.now)
        return [target.reason or target.state for target in found]

    assert states(emergency) == ["pending", "break-glass"]
    report(org, emergency, "started delivered")
    assert states(org.release()) == states(emergency) == ["delivered", "pending"]


def test_neither_publish_nor_a_new_log_repeats_a_delivery() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    assert publish(org, request) == OK
    assert status(org, request) == "delivered"
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    assert publish(org, request) == OK
    assert status(org, request) == "delivered"


def test_a_replayed_publish_command_allows_no_further_attempt() -> None:
    org = publishing_org()
    request = org.release()
    publish(org, request)
    go_ahead = org.store.entries[-1].entry
    report(org, request, "started refused")
    org.force("note", go_ahead.body, request)
    assert status(org, request) == "refused refused"


def test_latest_ignores_higher_versions_that_are_undelivered_revoked_or_not_numeric() -> None:
    org = publishing_org()

    def latest(request: Request) -> bool:
        return is_latest(request, INDEX, org.state, org.store, at=org.now)

    org.release("90.0", "break-glass")
    org.wait(4 * DAY)
    candidate = org.release("11.0rc1")
    request = org.release("9.0")
    higher = org.release("10.0")
    report(org, candidate, "started delivered")
    report(org, higher, "started delivered", "deployer", "site")
    assert not latest(candidate)
    assert latest(request)
    report(org, higher, "started delivered")
    assert not latest(request)
    assert latest(higher)
    org.release("10.0", "revoke")
    assert latest(request)


def test_a_withdrawn_version_counts_as_higher_only_after_it_has_been_delivered_again() -> None:
    org = publishing_org()
    backport = org.release("0.9")
    withdrawn = org.release()
    report(org, withdrawn, "started delivered")
    org.release(action="revoke")
    report(org, withdrawn, "withdrawn")

    again = release_again(org)
    assert is_latest(backport, INDEX, org.state, org.store, at=org.now)
    report(org, again, "started delivered")
    assert not is_latest(backport, INDEX, org.state, org.store, at=org.now)


def test_the_files_of_an_emergency_are_a_fallback_for_latest_until_the_emergency_expires() -> None:
    org = publishing_org(break_glass=True)
    target = replace(INDEX, break_glass=True)
    emergency = org.release(action="break-glass")
    report(org, emergency, "started delivered")
    assert find_fallback(target, org.state, org.store, at=org.now) == org.ceremony_state_of(emergency)
    org.wait(4 * DAY)
    assert find_fallback(target, org.state, org.store, at=org.now) is None


def test_the_fallback_for_latest_is_the_highest_version_that_is_delivered_and_valid() -> None:
    org = publishing_org()
    assert find_fallback(INDEX, org.state, org.store, at=org.now) is None
    for version in "10.0", "9.0", "11.0", "12.0", "14.0rc1":
        report(org, org.release(version), "started delivered")
    org.release("13.0")
    org.release("12.0", "revoke")
    org.release("11.0", "hold")
    fallback = find_fallback(INDEX, org.state, org.store, at=org.now)
    assert fallback is not None
    assert fallback.request.version == "10.0"


def test_latest_skips_a_release_with_a_late_veto_but_not_one_that_a_single_member_has_paused() -> None:
    def fallback_version() -> str | None:
        fallback = find_fallback(INDEX, org.state, org.store, at=org.now)
        return fallback.request.version if fallback else None

    org = publishing_org()
    for version in "0.9", "1.0":
        report(org, org.release(version), "started delivered")
    org.submit_request(action="revoke")
    org.block("alice", "alice")
    assert fallback_version() == "1.0"

    org.force("note", org.signed_veto().to_json())
    assert fallback_version() == "0.9"


def test_a_stolen_key_pauses_delivery_only_until_it_is_blocked() -> None:
    org = publishing_org()
    request = org.release()
    org.submit_request("bob", "hold")
    assert status(org, request) == "paused stop-requested"
    org.block("bob", "alice carol")
    assert status(org, request) == "pending due"


def test_a_hidden_revocation_allows_delivery_for_two_hours_after_the_last_signature() -> None:
    """This is a documented limit. The publisher, and then Bob, see a log that lacks the revocation."""
    org = publishing_org()
    request = org.release()
    shown = branch_of(org)
    org.release(action="revoke")
    assert status(org, request) == "skipped revoked due"
    assert status(shown, request) == "pending due"
    shown.wait(2 * HOUR + SECOND)
    shown.cosign_checkpoint()
    assert status(shown, request) == WINDOW_CLOSED
    publish(shown, request)
    assert status(shown, request) == "pending due"


def test_a_dropped_veto_does_not_stop_delivery() -> None:
    """This is a documented limit, which is why an agent tells its owner about a veto that was not logged."""
    org = publishing_org()
    request = org.submit_request()
    honest = branch_of(org)
    assert honest.ceremony_state_of(honest.reject(request, "dan")).ending == "rejected"
    org.approve(request)
    org.cosign_checkpoint()
    assert status(org, request) == "pending due"


def test_a_former_quorum_can_release_until_the_publisher_sees_the_new_policy() -> None:
    """This is a documented limit. The publisher sees a log that lacks the policy that removed Carol."""
    org = publishing_org()
    shown = branch_of(org)
    others = (listed for listed in SIGNERS if listed.name != "carol")
    org.change(signers=(*others, signer("carol/new", "security")))
    request = shown.release()
    assert status(shown, request) == "pending due"
    assert attempt(org, org.submit, sign(request, "rita")) == "statement.policy"


@pytest.mark.slow
@pytest.mark.parametrize(
    "targets",
    [(replace(INDEX, name="renamed"),), (replace(INDEX, publisher=None),), ()],
    ids=["renamed", "without a publisher", "removed"],
)
def test_a_revoked_release_stays_not_withdrawn_when_its_target_is_gone(targets: tuple[Target, ...]) -> None:
    org = publishing_org()
    request = org.release()

    def former() -> list[tuple[object, ...]]:
        found = deliveries_of(org.ceremony_state_of(request), org.state, org.store, at=org.now)
        return [
            (delivery.target.name, delivery.target.publisher, delivery.state, delivery.due)
            for delivery in found
            if delivery.target.name != "renamed"
        ]

    def set_targets(*new: Target) -> None:
        org.change(notes=notes_with(*new))
        org.cosign_checkpoint()

    report(org, request, "started delivered")
    report(org, request, "started refused", "deployer", "site")
    set_targets(*targets)
    assert former() == []
    org.release(action="revoke")
    assert former() == [("index", "pub", "not-withdrawn", None)]
    set_targets(INDEX)
    assert status(org, request) == "withdrawing due"
    report(org, request, "withdrawn")
    set_targets(*targets)
    assert former() == [("index", "pub", "withdrawn", None)]


def test_a_failed_withdrawal_counts_even_if_the_log_lost_the_delivery() -> None:
    org = publishing_org()
    request = org.release()
    org.release(action="revoke")
    report(org, request, "not-withdrawn")
    assert status(org, request) == "not-withdrawn due"


def test_a_delivered_release_counts_as_revoked_from_its_revocation_until_its_withdrawal() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started delivered")
    assert not delivery(org, request).is_revoked

    org.release(action="revoke")
    assert delivery(org, request).is_revoked

    report(org, request, "withdrawn")
    assert not delivery(org, request).is_revoked


def test_an_emergency_is_predicted_to_skip_a_target_for_which_it_lacks_a_file() -> None:
    org = publishing_org(break_glass=True, files=("*.tar.gz", "*.whl"))
    predicted = predict_emergency(org.draft(action="break-glass"), org.state)
    assert predicted[org.settings.targets_of("widget")[0]] is DeliveryReason.NO_FILES


def test_an_emergency_is_predicted_to_wait_if_the_machine_witness_is_blocked() -> None:
    org = InMemoryOrg(**with_targets(break_glass=True), log=witnessed_log("alice pub"))
    draft = org.draft(action="break-glass")
    assert DeliveryReason.WITNESS not in predict_emergency(draft, org.state).values()

    blocked = replace(org.state, blocked=frozenset({key("pub/witness").id}))
    assert DeliveryReason.WITNESS in predict_emergency(draft, blocked).values()


@pytest.mark.parametrize("outcome", ["submitted", "staged"])
def test_a_submitted_version_counts_as_higher_but_is_no_fallback(outcome: str) -> None:
    org = publishing_org()
    report(org, org.release("2.0"), f"started {outcome}")
    assert not is_latest(org.release(), INDEX, org.state, org.store, at=org.now)
    assert find_fallback(INDEX, org.state, org.store, at=org.now) is None


@pytest.mark.slow
def test_a_submitted_release_is_uploaded_again_only_after_a_recent_go_ahead() -> None:
    org = publishing_org()
    request = org.release()
    for _ in range(2):
        report(org, request, "started submitted")
        assert status(org, request) == "submitted"
        publish(org, request)
        assert status(org, request) == "submitted due"
    org.wait(3 * HOUR)
    assert status(org, request) == "submitted"
    publish(org, request)
    org.release(action="hold")
    assert status(org, request) == "submitted held"


def test_a_ratification_does_not_repeat_an_upload_that_the_registry_has_yet_to_serve() -> None:
    org = publishing_org(break_glass=True)
    report(org, org.release(action="break-glass"), "started submitted")
    assert status(org, org.release()) == "submitted"


def test_a_forgotten_staged_upload_is_shown_as_too_old_to_complete() -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, "started staged")
    org.wait(31 * DAY)
    assert status(org, request) == "staged too-old"


@pytest.mark.parametrize(
    ("outcomes", "minutes"),
    [
        ("failed started refused", None),
        ("started submitted delivered", None),
        ("started", 150),
        ("started failed", 120),
        ("started staged submitted", 120),
        ("started delivered withdrawn started submitted", 120),
    ],
)
def test_an_upload_that_was_never_served_may_appear_for_two_hours(outcomes: str, minutes: int | None) -> None:
    org = publishing_org()
    request = org.release()
    report(org, request, outcomes)
    expected = org.now + minutes * MINUTE if minutes else None
    org.release(action="revoke")
    assert delivery(org, request).hidden_until == expected
