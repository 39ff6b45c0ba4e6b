# SPDX-License-Identifier: Apache-2.0
"""Tests approving and rejecting on the approval page when all parties are honest."""

from contextlib import closing
from datetime import timedelta
from pathlib import Path

import pytest
from axe_playwright_python.sync_playwright import Axe  # type: ignore[import-untyped]
from playwright.sync_api import Browser, Route

from quorumseal.pages.approval_page import write_page
from quorumseal.record.finding_types import Finding, critical, warning
from quorumseal.record.release_record import ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import EndReason, load_ceremony
from quorumseal.rules.release_validity import Validity
from signer_agent.inspection.findings import NOT_ASSESSED
from tests.coordinator.dashboard.phone.harness import (
    CHANGED,
    FAILED,
    SCRIPT,
    PhoneBrowser,
    PhoneRelay,
    open_phone_relay,
)
from tests.harness.authenticators import PAGE
from tests.harness.documents import approval, names, signer
from tests.harness.grpc_org import now
from tests.harness.key_shares import with_threshold_keys

pytestmark = pytest.mark.slow

DEPENDENCY = warning("controlling-file", "A new dependency")


def test_the_page_reports_the_bundle_as_ready_only_after_a_witness_cosigns(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.clean_request()
    assert phone.open(asked) == f"Release widget {asked.version}?"
    assert "Reviewed by alice and bob Quorumseal does not assess whether the code is safe." in phone.words
    assert "Yours is the last required approval." in phone.words
    phone.tap("Approve", "Approved, waiting for a witness")
    assert "ublished" not in phone.words
    assert acme.accepted_warnings(asked) == set()
    acme.org.witness()
    phone.page.get_by_text("Bundle ready").wait_for()
    assert acme.record(asked).verdict.state is ReleaseState.APPROVED


def test_the_record_lists_the_warnings_that_a_phone_approver_accepted(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(
        acme.submit_request(why="All green, please be quick."), "alice bob", SCRIPT, FAILED, CHANGED
    )
    phone.open(asked)
    assert (
        "2 warnings Talk to the requester before you approve. alice and bob approved anyway." in phone.words
    )
    assert phone.words.index("tls: rejects an expired") < phone.words.index("All green")
    phone.tap("Approve anyway…", "Warnings that you accept")
    assert phone.tap("Accept 2 warnings and approve") == "Enter a reason."
    phone.write("Called alice.")
    phone.tap("Accept 2 warnings and approve", "You approved")
    assert acme.accepted_warnings(asked) == {"install-script", "tests-failed"}
    signed = {shared.finding.message: shared.signed_by for shared in acme.record(asked).findings}
    assert signed[SCRIPT.message] == ("alice", "bob", "pia")
    assert signed["Reviewed on a phone, which showed the findings of alice and bob"] == ("pia",)


@pytest.mark.parametrize(
    ("findings", "headline"),
    [
        ((DEPENDENCY, CHANGED), "1 warning Read what changed"),
        ((DEPENDENCY, FAILED), "2 warnings Talk to the requester"),
        ((warning("unknown-code", "New"),), "1 warning Talk to the requester"),
        ((critical("new-path", "A path"),), "1 warning Talk to the requester"),
    ],
)
def test_the_headline_says_to_read_only_if_reading_can_settle_every_warning(
    findings: tuple[Finding, ...], headline: str, acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    phone.open(acme.approve(acme.submit_request(), "alice bob", *findings))

    assert f"This request has {headline} before you approve." in phone.words
    assert "Approve anyway…" in phone.words


def test_a_reader_who_can_only_veto_is_not_told_what_to_do_before_approving(
    phone: PhoneBrowser, tmp_path: Path
) -> None:
    with open_phone_relay(f"sqlite:///{tmp_path}/log.db", pias_role="security") as acme:
        phone.hosted = write_page(acme.url)
        phone.relay = acme

        phone.open(acme.approve(acme.submit_request(), "alice bob", DEPENDENCY))

        assert "This request has 1 warning Read what changed. alice and bob approved anyway." in phone.words


@pytest.mark.parametrize("action", ["release", "break-glass"])
@pytest.mark.parametrize("warnings", [(), (SCRIPT,)])
def test_the_page_shows_passed_tests_and_reasons_and_states_its_disclaimer_once(
    action: str, warnings: tuple[Finding, ...], acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    passed = Finding(code="tests", severity=Severity.CLAIM, message="412 tests passed")
    asked = acme.submit_request(action, why="Fixes logins.", ticket="CHG-1042")
    phone.open(acme.approve(asked, "alice bob", passed, NOT_ASSESSED, *warnings, why="I read the diff."))
    assert passed.message in phone.words
    assert phone.words.count(NOT_ASSESSED.message) == 1
    quoted = [text.strip() for text in phone.page.locator(".theirs:visible").all_inner_texts()]
    assert {"Fixes logins.", "CHG-1042", "I read the diff."} <= set(quoted)


def test_the_page_names_the_checks_that_a_colleague_signed(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    asked = acme.submit_request()
    acme.host.submit(approval("alice", asked, now(), "engineering", checks="scan"), [])
    phone.open(asked)
    assert "alice engineering · checks passed: scan" in phone.words


def test_a_break_glass_reason_comes_first_but_cannot_push_the_warnings_off_the_screen(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    phone.open(
        acme.approve(acme.submit_request("break-glass", why="Logins fail.\n" * 300), "alice bob", SCRIPT)
    )
    order = [phone.words.index(text) for text in ("Logins fail.", "Emergency release", SCRIPT.message)]
    assert order == sorted(order)
    box = phone.page.get_by_text(SCRIPT.message).bounding_box()
    assert box is not None
    assert box["y"] < 600
    phone.page.get_by_text("Full reason").click()
    assert phone.words.count("Logins fail.") > 300


def test_the_reason_for_a_rejection_is_shown_even_after_it_ended_the_request(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    acme.reject(asked := acme.clean_request(), "erin", "It breaks the upgrade.")
    phone.open(asked)
    assert "erin rejected It breaks the upgrade." in phone.words
    acme.reject(asked, "quinn/phone", "Legal has not agreed.", "product")
    assert phone.open(asked).startswith("No decision is needed")
    assert "Legal has not agreed." in phone.words


@pytest.mark.parametrize("key", ["alice/stick", "alice/p256", "alice/p256-stick"])
def test_the_page_verifies_approvals_signed_with_each_key_type(
    key: str, acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    phone.open(acme.approve(acme.submit_request(), f"{key} bob/phone bob"))
    assert phone.buttons == ["Reject…", "Approve"]


def test_the_page_offers_only_a_veto_for_a_product_with_a_threshold_key(
    new_acme: PhoneRelay, chromium: Browser
) -> None:
    org = new_acme.org
    signers = (*org.state.policy.signers, signer("ravi", "product"))
    org.link("alice").put_proposal(org.propose(signers=signers, **with_threshold_keys(widget="bob dan")))
    phone = PhoneBrowser(chromium, new_acme.url)
    with closing(phone.context):
        phone.relay = new_acme
        phone.open(new_acme.clean_request())
        assert "You cannot approve this release on a phone The threshold key of widget" in phone.words
        assert phone.buttons == ["Reject…"]


def test_the_page_warns_about_waivers_lifts_and_rejections(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    revocation = acme.approve(acme.submit_request("revoke", acme.released()), "alice")
    acme.host.submit(approval("quinn/phone", revocation, now(), "product"), [])
    with acme.host.log() as (_, history):
        commit = load_ceremony(history, revocation.digest).chain[-1].entry.digest
    asked = acme.submit_request(version=revocation.version, waivers=names("scan"), lifts=names(commit))
    acme.approve(asked, "alice bob")
    acme.reject(asked, "erin")
    phone.open(asked)
    own = "erin rejected this request The request waives these checks: scan The request lifts 1 hold or"
    assert f"Findings on this phone {own}" in phone.words
    phone.tap("Approve anyway…", "Warnings that you accept")
    phone.tap("Accept 3 warnings and approve", "You approved")
    assert acme.accepted_warnings(asked) == {"rejected", "waiver", "lift"}


def test_accepting_a_critical_finding_on_a_phone_needs_a_reason(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(acme.submit_request(), "alice bob", SCRIPT)
    phone.open(asked)
    phone.tap("Approve anyway…", "Warnings that you accept")
    assert phone.tap("Accept 1 warning and approve") == "Enter a reason."
    phone.write("Called erin.")
    phone.tap("Accept 1 warning and approve", "You approved")
    assert "Called erin." in [event.comment for event in acme.record(asked).timeline]


@pytest.mark.parametrize(
    ("action", "message", "state"),
    [("revoke", "cannot be undone", ReleaseState.REVOKED), ("hold", "72 hours", ReleaseState.HELD)],
)
def test_a_phone_can_approve_a_hold_or_revocation(
    action: str, message: str, state: ReleaseState, acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(acme.submit_request(action, acme.released()), "alice")
    assert phone.open(asked) == f"{action.title()} widget {asked.version}?"
    assert message in phone.words
    phone.tap(action.title(), "has all required approvals")
    assert acme.record(asked).verdict.state is state


def test_a_phone_can_veto_a_break_glass_request_but_cannot_approve_it(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(acme.submit_request("break-glass"), "alice bob")
    phone.open(asked)
    assert phone.buttons == ["Veto…"]
    phone.tap("Veto…", "Your rejection ends the request")
    phone.write("No incident is open.")
    phone.tap("Veto", "You sent your rejection")
    record = acme.record(asked).request(asked.digest)
    assert record.end_reason == EndReason.REJECTED
    assert record.ended_by == ("pia",)
    assert phone.open(asked).startswith("You sent your rejection")


def test_one_veto_of_the_regular_request_also_ends_its_emergency(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    regular = acme.submit_request()
    emergency = acme.submit_request("break-glass", regular.version, "Logins fail.", escalates=regular.digest)
    acme.approve(emergency, "alice bob")
    phone.open(regular)
    assert "rita requested an emergency release" in phone.words
    assert "Logins fail." in phone.words
    assert "Another request" not in phone.words
    phone.tap("Veto…", "Your rejection ends the request and its emergency release")
    phone.write("No incident is open.")
    phone.tap("Veto", "You sent your rejection")
    ends = [(request.end_reason, request.ended_by) for request in acme.record(regular).requests]
    assert ends == [(EndReason.REJECTED, ("pia",)), (EndReason.REJECTED, ("pia",))]


def test_a_phone_approves_only_the_regular_half_of_an_escalation(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    regular = acme.clean_request()
    emergency = acme.submit_request("break-glass", regular.version, escalates=regular.digest)
    phone.open(emergency)
    assert phone.buttons == ["Veto…"]
    assert "Another request" not in phone.words
    phone.tap("Veto…", "Your rejection ends only the emergency")
    phone.open(regular)
    phone.tap("Approve", "Approved, waiting for a witness")
    ends = [request.end_reason for request in acme.record(regular).requests]
    assert ends == [EndReason.COMMITTED, EndReason.SUPERSEDED]


def test_a_phone_can_approve_a_request_that_lists_a_veto(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    vetoed = acme.submit_request()
    phone.open(vetoed)
    phone.tap("Reject…", "Your rejection ends the request")
    phone.write("No.")
    phone.tap("Reject", "You sent your rejection")
    asked = acme.approve(acme.submit_request(version=vetoed.version), "alice bob")
    assert "vetoes" in (asked.notes or {})
    phone.open(asked)
    phone.tap("Approve anyway…", "This version was vetoed")
    phone.tap("Accept 1 warning and approve", "Approved, waiting for a witness")


def test_a_phone_shows_that_an_emergency_skips_the_rebuilder_although_nobody_signed_that_warning(
    phone: PhoneBrowser, tmp_path: Path
) -> None:
    with open_phone_relay(f"sqlite:///{tmp_path}/log.db", has_rebuilder=True) as acme:
        phone.hosted = write_page(acme.url)
        phone.relay = acme
        regular = acme.submit_request()
        phone.open(regular)
        assert "rebuilder" not in phone.words
        phone.open(acme.approve(regular, "alice bob"))
        phone.tap("Approve", "You approved")

        emergency = acme.submit_request("break-glass", regular.version, escalates=regular.digest)
        for request in regular, acme.approve(emergency, "alice bob"):
            phone.open(request)
            assert "The emergency skips rebuilder, which has not approved these files" in phone.words

        acme.reject(regular, "rebuilder", role="")
        phone.open(emergency)
        assert "The emergency overrules a rejection by rebuilder" in phone.words


def test_a_phone_can_ratify_a_break_glass_release(phone: PhoneBrowser, tmp_path: Path) -> None:
    with open_phone_relay(f"sqlite:///{tmp_path}/log.db", veto_window=timedelta(0)) as acme:
        broken = acme.approve(acme.submit_request("break-glass"), "alice bob")
        asked = acme.approve(acme.submit_request(version=broken.version), "alice bob")
        phone.hosted = write_page(acme.url)
        phone.relay = acme
        phone.open(asked)
        assert "ratifies a break-glass" in phone.words
        phone.tap("Approve", "You approved")
        acme.org.witness()
        assert acme.record(asked).verdict.validity is Validity.GOOD


def test_a_decision_whose_response_was_lost_is_resent_without_signing_again(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    def lose(route: Route) -> None:
        route.fetch(headers={"origin": PAGE})
        route.abort()

    phone.open(acme.clean_request())
    phone.page.route("**/phone/decisions", lose, times=1)
    phone.tap("Approve", "Signed, but not sent yet")
    phone.tap("Send again", "Approved, waiting for a witness")
    assert phone.signatures == 1


def test_the_page_refuses_another_persons_passkey(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    phone.keep("quinn/phone")
    phone.open(acme.clean_request())
    assert phone.tap("Approve").startswith("That is not the passkey that acme has registered for pia.")


def test_every_screen_is_accessible_and_fits_a_small_phone(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    def check() -> None:
        for width, scheme in ((320, "dark"), (390, "light")):
            phone.page.set_viewport_size({"width": width, "height": 844})
            phone.page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
            assert phone.page.evaluate("axe.run().then(found => found.violations)") == []
            assert phone.page.evaluate("document.documentElement.scrollWidth") == width

    phone.open(
        acme.approve(
            acme.submit_request(version="1" * 64), "alice bob", SCRIPT, FAILED, CHANGED, why="x" * 200
        )
    )
    phone.page.evaluate(Axe().axe_script)
    phone.page.locator("summary").click()
    check()
    phone.tap("Approve anyway…", "Warnings that you accept")
    check()
    phone.write("Called alice.")
    phone.tap("Accept 2 warnings and approve", "You approved")
    check()


def test_the_page_warns_about_a_veto_that_no_other_approver_reported(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    version = acme.submit_request().version
    acme.veto(version)
    retry = acme.approve(acme.submit_request(version=version), "alice bob", CHANGED)

    phone.open(retry)
    assert "This version was vetoed. Approving this request overrides the veto" in phone.words
    assert "Approve" not in phone.buttons

    phone.tap("Approve anyway…", "that you accept")
    phone.tap("Accept 1 warning and approve", "You approved")
    assert acme.accepted_warnings(retry) == {"vetoed-version"}


def test_the_page_names_the_vetoer_of_an_ended_request_only_if_the_policy_lists_them(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.submit_request()
    acme.veto(asked.version)
    phone.lie(lambda answer: answer["vetoed_by"].append("lure.example"))

    phone.open(asked)

    assert f"carol vetoed widget {asked.version}" in phone.words
    assert "lure" not in phone.words
    assert "This phone cannot verify it." in phone.words
