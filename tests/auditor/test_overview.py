# SPDX-License-Identifier: Apache-2.0
"""Tests the result with which an audit starts, in the terminal, in the report, and on the dashboard."""

import json
import re
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.record.finding_types import critical, warning
from quorumseal.statements.notes import Report
from signer_agent.review.log_findings import VETOED
from tests.auditor.forced_entries import count_blocked_key
from tests.auditor.harness import auditable_org, check, explained, export_for_audit, run
from tests.coordinator.dashboard.harness import showing
from tests.harness.documents import DAY, revoked_keys, signer, subject
from tests.harness.findings import SCRIPT
from tests.harness.in_memory_org import SETTINGS, InMemoryOrg, witnessed_log
from tests.rules.delivery_helpers import INDEX, SIGNERS, notes_with, report

pytestmark = pytest.mark.slow
VETO_FINDING = critical(VETOED, "carol vetoed this version")
JANUARY = "--since 2024-01 --until 2024-01"
RED = re.compile(r'class="[^"]*\b(critical|stop)\b')


def replace_key_of_dan(org: InMemoryOrg, good_until: str) -> None:
    others = tuple(listed for listed in org.state.policy.signers if listed.name != "dan")
    org.change(
        signers=(*others, signer("dan/2", "security")), revoked_keys=revoked_keys("dan dan/spare", good_until)
    )
    org.cosign_checkpoint()


def good_month() -> InMemoryOrg:
    org = auditable_org(signers=SIGNERS, notes=notes_with(INDEX))
    first = org.release("1.0", by="bob dan")
    report(org, first, "started delivered")
    org.submit_request(version="1.1")
    org.wait(5 * DAY)
    org.approve(
        org.submit_request(version="1.2"), notes=org.decision_notes(warning("tests", "A test failed"))
    )
    org.submit_request(version="1.3")
    org.veto(version="1.3")
    org.approve(org.submit_request(version="1.3"), "alice carol", notes=org.decision_notes(VETO_FINDING))
    emergency = org.release("1.4", "break-glass")
    org.declare(Report, "alice", request=emergency.digest, text=org.attach("A certificate expired."))
    org.release("1.4")
    org.release("1.0", "revoke")
    report(org, first, "withdrawn")

    staff = org.state.policy.signers
    org.change(signers=(*staff, signer("pia", "security")))
    org.change(signers=staff)
    org.block("dan", "alice bob")
    replace_key_of_dan(org, org.state.witness_state.head)
    org.cosign_checkpoint("pub")
    return org


def bad_month() -> InMemoryOrg:
    org = good_month()
    report(org, org.release("2.0"), "started delivered")
    org.release("2.0", "revoke")
    org.release("2.1", "break-glass")
    org.cosign_checkpoint("pub")
    return org


def test_a_correctly_handled_month_counts_each_event_once_and_has_nothing_in_red() -> None:
    org = good_month()
    answer = check(org, "--html report.html")
    page = Path("report.html").read_text(encoding="utf-8")
    with showing(org) as pages:
        dashboard = pages.get("/audit").html

    assert answer.exit == 3
    assert answer.out.startswith("✓ All 4 releases had the required approvals\n")
    assert "✗" not in answer.out
    assert not RED.search(page)
    assert not RED.search(dashboard)
    assert page.index("All 4 releases") < page.index('id="overview"') < page.index("alone cannot show")
    assert "The coordinator reports that all 4 releases had the required approvals" in dashboard
    for text in (answer.text, page, dashboard):
        assert "To explain: 1 lost or stolen key, 1 emergency, 1 veto, 1 revocation" in text
        assert "1 veto: widget@1.3 by carol" in text


def test_the_first_screen_names_unfinished_work() -> None:
    org = bad_month()
    first_screen = "\n".join(check(org, "--html report.html").out.splitlines()[:24])
    top, _, _ = Path("report.html").read_text(encoding="utf-8").partition('id="overview"')
    with showing(org) as pages:
        dashboard = pages.get("/audit").text

    assert RED.search(top)
    for text in (first_screen, top, dashboard):
        assert "confirmed for 5 of 6 releases" in text
        assert "Unratified emergency: widget@2.1" in text
        assert "Revoked release that may still be served: widget@2.0" in text


@pytest.mark.parametrize(
    ("response", "result"), [("revoke", "confirmed for 0 of 1 release"), ("release", "The only release had")]
)
def test_only_a_reapproval_makes_up_for_a_revoked_key(response: str, result: str) -> None:
    org = auditable_org()
    before_theft = org.state.witness_state.head
    org.release(by="bob dan")
    replace_key_of_dan(org, before_theft)
    org.release(action=response)

    assert result in check(org).out.splitlines()[0]


def test_an_earlier_approval_does_not_confirm_a_release_whose_revocation_a_thief_lifted() -> None:
    org = auditable_org()
    org.release()
    revocation = org.ceremony_state_of(org.release(action="revoke")).chain[-1].entry
    before_theft = org.state.witness_state.head
    org.release(by="bob dan", lifts=frozenset({revocation.digest}))
    replace_key_of_dan(org, before_theft)

    assert "confirmed for 0 of 1 release" in check(org).text


def test_a_ratification_with_a_blocked_key_does_not_confirm_an_emergency() -> None:
    org = auditable_org()
    org.release(action="break-glass")
    org.release(by="bob dan")
    org.block("dan", "alice bob")

    assert "Not confirmed: widget@1.0 (signed with a key that is now blocked)" in check(org).text


def stolen_january(response: str) -> InMemoryOrg:
    """Return an organization in which a thief approved in January, and was noticed in February."""
    org = auditable_org()
    before_theft = org.state.witness_state.head
    org.release(by="bob dan")
    org.wait(25 * DAY)
    org.cosign_checkpoint()
    org.block("dan", "alice bob")
    if response == "revoked":
        replace_key_of_dan(org, before_theft)
    return org


@pytest.mark.parametrize("response", ["blocked", "revoked"])
def test_a_period_is_not_clean_if_its_release_depends_on_a_key_that_was_reported_later(response: str) -> None:
    org = stolen_january(response)

    answer = check(org, f"{JANUARY} --html report.html")
    as_json = check(org, f"{JANUARY} --json")
    run(f"audit export pack --log {export_for_audit(org)} {JANUARY}")
    packed = json.loads(Path("pack/summary.json").read_text())
    with showing(org) as pages:
        dashboard = pages.get("/audit?since=2024-01&until=2024-01").text

    assert answer.exit == as_json.exit == 3
    assert as_json.json["done"] is False
    for summary in (as_json.json, packed):
        assert summary["not_confirmed"] == {"widget@1.0": f"signed with a key that is now {response}"}
    for text in (answer.text, Path("report.html").read_text(encoding="utf-8"), dashboard):
        assert "To explain: 1 release that depends on a blocked or revoked key" in text
        assert "No exceptions were found" not in text
    assert run(f"audit check pack --trust trust.json {JANUARY} --json").json["pack_differences"] == []


def test_a_reapproval_makes_up_for_a_stolen_key_only_after_it_is_witnessed() -> None:
    org = stolen_january("revoked")
    org.approve(org.submit_request())
    assert check(org, JANUARY).exit == 3

    org.cosign_checkpoint()
    answer = check(org, f"{JANUARY} --json")
    assert answer.exit == 0
    assert answer.json["not_confirmed"] == {}


def test_an_unwitnessed_reapproval_in_the_same_period_does_not_hide_a_stolen_key() -> None:
    org = stolen_january("revoked")
    org.approve(org.submit_request())
    assert check(org, "--json").json["not_confirmed"] == {
        "widget@1.0": "signed with a key that is now revoked"
    }


def test_an_emergency_does_not_hide_that_it_depends_on_a_blocked_key() -> None:
    org = auditable_org()
    org.release(action="break-glass", by="bob dan")
    org.block("dan", "alice bob")

    assert "Not confirmed: widget@1.0 (signed with a key that is now blocked)" in check(org).text


def test_a_release_that_was_retired_later_is_not_confirmed_but_its_period_stays_clean() -> None:
    org = auditable_org()
    org.release()
    org.wait(25 * DAY)
    org.cosign_checkpoint()
    org.change()  # A new log must inherit the releases that no earlier policy covers.
    log = witnessed_log(origin="acme/2", by="log/2")
    org.adopt(replace(org.propose(log=log, seen=FIRST_HEAD), inherited=()))
    org.log_key = "log/2"
    org.cosign_checkpoint()

    answer = check(org, JANUARY)

    assert answer.exit == 0
    assert "No exceptions were found" in answer.text
    assert check(org, f"{JANUARY} --json").json["not_confirmed"] == {
        "widget@1.0": "not inherited by a new log"
    }


def test_other_files_under_the_same_version_do_not_confirm_an_emergency() -> None:
    org = auditable_org()
    org.release(action="break-glass")
    revocation = org.ceremony_state_of(org.release(action="revoke")).chain[-1].entry
    org.release(artifacts=(subject(content=b"other"),), lifts=frozenset({revocation.digest}))

    assert "0 of 1 release Not confirmed: widget@1.0 (emergency approvals only)" in check(org).text


def test_an_open_ratification_does_not_change_why_an_emergency_is_not_confirmed() -> None:
    org = auditable_org()
    org.release(action="break-glass")
    org.submit_request()

    assert "Not confirmed: widget@1.0 (emergency approvals only)" in check(org).text


def test_an_audit_that_lacks_findings_gets_no_check_mark() -> None:
    org = auditable_org()
    org.release()
    assert check(org).out.startswith("✓ The only release had the required approvals\n")

    org.attachments.clear()
    assert check(org).out.startswith("? In this incomplete audit, the only release had")


def test_the_audit_of_a_demo_says_so_and_keeps_its_exit_code_without_reading_like_a_failure() -> None:
    org = auditable_org(notes=replace(SETTINGS, demo=True).to_json())
    org.release()

    result = check(org, "--html report.html")

    assert result.exit == 7
    assert result.out.startswith("✓ In this demo, the only release had the required approvals\n")
    for text in result.text, Path("report.html").read_text():
        assert "This is a demo organization, in which one person has all the keys" in text
        assert "incomplete" not in text

    org.attachments.clear()
    assert check(org).out.startswith("? In this incomplete audit, the only release had")


def test_no_release_is_confirmed_in_the_json_if_no_witness_vouches_for_the_log() -> None:
    org = auditable_org()
    org.approve(org.submit_request())

    answer = check(org, "--json")

    assert answer.exit == 7
    assert answer.json["witnessed_until"] is None
    assert answer.json["not_confirmed"] == {"widget@1.0": "not witnessed"}


def test_an_unwitnessed_release_is_not_confirmed_and_the_audit_says_what_completes_it() -> None:
    org = auditable_org()
    org.release()
    org.approve(org.submit_request(version="2.0"))

    text = check(org, "--until 2024-01").text

    assert "1 of 2 releases Not confirmed: widget@2.0 (not witnessed)" in text
    assert "after the period ends: quorumseal list" in text
    assert check(org, "--since 2024-03").out[0] != "✓"


def test_a_recovery_cannot_improve_the_result_by_dropping_a_release() -> None:
    org = auditable_org()
    org.release()
    org.change()
    log = witnessed_log(origin="acme/2", by="log/2")
    org.adopt(replace(org.propose(log=log, seen=FIRST_HEAD), inherited=()))
    org.log_key = "log/2"
    org.release("2.0")

    text = check(org).text

    assert "1 of 2 releases Not confirmed: widget@1.0 (not inherited by a new log)" in text
    assert "discarded part of an earlier log are not counted" in text


def test_a_period_without_releases_gets_no_check_mark() -> None:
    org = auditable_org()
    org.cosign_checkpoint()

    assert check(org).out.startswith("· No release was approved\n")


def test_a_violation_replaces_the_result() -> None:
    org = auditable_org()
    count_blocked_key(org)

    assert "required approvals" not in check(org).text


@pytest.mark.parametrize(("approvers", "has_script"), [("alice dan", False), ("alice carol", True)])
def test_an_overruled_veto_or_another_critical_finding_is_still_listed(
    approvers: str, has_script: bool
) -> None:
    org = auditable_org()
    org.submit_request()
    org.veto()
    findings = [VETO_FINDING, SCRIPT] if has_script else [VETO_FINDING]
    org.approve(org.submit_request(), approvers, notes=org.decision_notes(*findings))

    assert set(explained(org)) == {"retries", "warnings"}
