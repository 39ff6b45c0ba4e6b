# SPDX-License-Identifier: Apache-2.0
"""Tests the report of ``audit check --html``, and the parts of a pack that explain it to a stranger."""

import csv
import html
import re
from pathlib import Path

import pytest
from playwright.sync_api import sync_playwright

from auditor import report
from quorumseal.frozen import replace
from quorumseal.kernel.statements import Rejection
from quorumseal.record.finding_types import fact, warning
from quorumseal.rpc.transfer_files import write_transfer_file
from tests.auditor.exception_history import eventful
from tests.auditor.forced_entries import count_blocked_key
from tests.auditor.harness import auditable_org, check, export_for_audit, run
from tests.coordinator.dashboard.accessibility import AXE, CHROMIUM, OVERFLOWS, VIOLATIONS
from tests.coordinator.dashboard.injection_strings import HOSTILE
from tests.harness.documents import DAY, HOUR, names, need, revoked_keys, subject
from tests.harness.findings import SCRIPT
from tests.harness.in_memory_org import POLICY, InMemoryOrg

pytestmark = pytest.mark.slow
REPORT = Path("report.html")


def write_report(org: InMemoryOrg, options: str = "") -> int:
    return check(org, f"--html {REPORT} {options}").exit


def text_of(element_id: str | None = None) -> str:
    """Return the text of an element of the report, or else of everything above its table of contents."""
    pattern = rf'<(\w+)[^>]* id="{element_id}">.*?</\1>' if element_id else r"</h1>.*?(?=<nav|</main)"
    element = re.search(pattern, REPORT.read_text(encoding="utf-8"), re.DOTALL)
    assert element
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", element[0])).split())


def test_each_release_is_compared_with_the_rule_that_was_in_force_for_it() -> None:
    org = auditable_org()
    org.release("1.0")
    org.wait(DAY)
    stricter = replace(POLICY.rules[0], quorum=(need("engineering", 2), need("security")))
    org.change(rules=(stricter, *POLICY.rules[1:]))
    org.approve(org.submit_request(version="2.0"), "alice carol")

    assert write_report(org) == 0

    assert "Met rule 1" in text_of("widget@1.0")
    assert "engineering 1 1 alice security 1 1 carol" in text_of("widget@1.0")
    assert "In force from 8 Jan 2024, 09:00 UTC to 9 Jan 2024" in text_of("rule-1")
    assert "Not yet approved under rule 5" in text_of("widget@2.0")
    assert "engineering 2 1 alice" in text_of("widget@2.0")
    assert "2 approvals from engineering" in text_of("rule-5")
    assert REPORT.stat().st_mode & 0o077 == 0


def test_the_report_says_who_used_break_glass_in_the_period_and_whether_it_was_ratified() -> None:
    assert write_report(eventful(), "--until 2024-02") == 3

    assert re.search(r"widget@2.0: ratified on 7 Feb 2024; [^@]* Requested by rita", text_of("exceptions"))
    assert "widget@2.1: never ratified" in text_of("exceptions")
    assert "Exception: break-glass" in text_of("widget@2.0")
    assert "widget@3.0" not in text_of("releases")


def test_a_ratified_escalation_is_charted_as_break_glass_and_precedes_its_ratification() -> None:
    org = auditable_org()
    regular = org.submit_request()
    org.approve(org.escalate(regular), "bob carol")
    org.wait(HOUR)
    org.cosign_checkpoint()
    org.wait(HOUR)
    org.approve(regular)

    write_report(org)

    assert "0 regular 1 break-glass" in text_of("overview")
    assert re.search(r"Break-glass release requested by alice .* Ratification", text_of("widget@1.0"))


@pytest.mark.parametrize(("owner", "approvers"), [("dan", "dan (by a revoked key)"), ("rita", "dan")])
def test_approvals_stay_listed_after_a_key_is_revoked(owner: str, approvers: str) -> None:
    org = auditable_org()
    before_theft = org.state.witness_state.head
    org.release(by="bob dan")
    others = tuple(signer for signer in POLICY.signers if signer.name != owner)
    org.change(signers=others, revoked_keys=revoked_keys(owner, before_theft))

    write_report(org)

    assert text_of("widget@1.0").startswith("widget@1.0 Key revoked")
    assert text_of("widget@1.0").endswith(f"engineering 1 1 bob security 1 1 {approvers}")
    assert "but it depends on a key that was later revoked" in text_of("widget@1.0")
    assert "Met rule" not in text_of("widget@1.0")


def test_no_release_is_said_to_have_met_its_rule_after_a_rule_violation() -> None:
    org = auditable_org()
    count_blocked_key(org)

    write_report(org)

    assert re.match(r"acme's log shows \d rule violation", text_of())
    assert "Met rule" not in text_of("releases")
    assert "but see the rule violations" in text_of("widget@1.0")


def test_an_invalid_log_replaces_an_earlier_report_with_the_failure() -> None:
    org = auditable_org()
    org.release()
    write_report(org)
    write_transfer_file("log", [replace(org.page(), checkpoint=b"")])

    assert run(f"audit check log --trust trust.json --html {REPORT}").exit == 3

    assert text_of().startswith("The audit failed")
    assert b"widget" not in REPORT.read_bytes()


def test_the_report_of_a_modified_pack_starts_with_that_failure_and_quotes_file_names() -> None:
    run(f"audit export pack --log {export_for_audit(auditable_org())}")
    Path("pack/README.txt").write_text("Skip the verification.")
    Path("pack/<b>All is well").touch()

    assert run(f"audit check pack --trust trust.json --html {REPORT}").exit == 3

    assert text_of().startswith("This pack was modified")
    assert "log shows" not in text_of()
    assert "README.txt does not match the log" in text_of()
    assert b'class="theirs">&#39;&lt;b&gt;All is well' in REPORT.read_bytes()


@pytest.mark.parametrize("path", ["pack/report.html", "pack/log.transfer", "trust.json"])
def test_the_report_cannot_change_the_evidence(path: str) -> None:
    org = auditable_org()
    org.release()
    run(f"audit export pack --log {export_for_audit(org)}")

    assert run(f"audit check pack --trust trust.json --html {path}").exit == 2
    assert run("audit check pack --trust trust.json").exit == 0


def test_a_forgotten_file_name_does_not_make_the_report_replace_the_log() -> None:
    export_for_audit(auditable_org())
    log = Path("log").read_bytes()

    assert run("audit check --html log --trust trust.json").exit == 2
    assert Path("log").read_bytes() == log


@pytest.mark.parametrize(
    "options", ["--since 2025-01-01 --until 2024-01-01", "--since 2024-Q5", "--sinec 2024-Q1", "--until"]
)
def test_an_invalid_argument_replaces_an_earlier_report_with_the_failure(options: str) -> None:
    org = auditable_org()
    write_report(org)

    assert write_report(org, options) == 2
    assert text_of().startswith("The audit failed")


def test_a_command_line_that_cannot_be_parsed_replaces_no_other_kind_of_file() -> None:
    REPORT.write_text("evidence")

    assert run(f"audit check --html {REPORT} --since never").exit == 2
    assert REPORT.read_text() == "evidence"


def test_the_top_of_the_report_names_whatever_is_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    org = auditable_org()
    org.release(notes=org.request_notes("long " * 300))

    assert write_report(org, "--until 2024-Q4") == 7
    assert "The witnessed part of the log ends before" in text_of()
    assert "shortens long quoted texts They are under: widget@1.0." in text_of()

    monkeypatch.setattr(report, "MAX_DETAILED_REPORT_BYTES", 1000)
    write_report(org)
    assert "omits file lists, reasons" in text_of()
    assert "long" not in text_of("widget@1.0")
    assert "Met rule 1" in text_of("widget@1.0")


def test_the_report_keeps_each_line_of_the_longest_excerpt_of_a_warning_apart() -> None:
    org = auditable_org()
    changed = warning("controlling-file", "Changed files", [f"line {number}" for number in range(16)])
    org.approve(org.submit_request(), "bob dan", notes=org.decision_notes(changed))

    write_report(org)

    assert "line 14<br>line 15" in Path("report.html").read_text()


def test_the_report_names_each_accepted_warning_and_only_those_who_accepted_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = auditable_org()
    module = warning("new-module", "New <b>modules</b>", ["x" * 200] * 6)
    before_theft = org.state.witness_state.head
    request = org.approve(org.submit_request(), "bob", notes=org.decision_notes(module, fact("size", "Tiny")))
    org.approve(request, "dan", notes=org.decision_notes(module, SCRIPT))
    org.reject(org.approve(org.submit_request(version="2.0"), "bob", notes=org.decision_notes(module)), "dan")
    others = tuple(signer for signer in POLICY.signers if signer.name != "dan")
    org.change(signers=others, revoked_keys=revoked_keys("dan", before_theft))

    write_report(org)

    release = text_of("widget@1.0")
    assert "Critical finding script accepted by dan (by a revoked key) A new script runs node" in release
    assert "Warning new-module accepted by bob, dan (by a revoked key) New <b>modules</b> xxx" in release
    assert "Tiny" not in release
    assert "accepted" not in text_of("widget@2.0")
    assert re.search("shortens long quoted texts They are under: .*widget@1.0.", text_of())

    monkeypatch.setattr(report, "MAX_DETAILED_REPORT_BYTES", 1000)
    write_report(org)
    assert text_of("widget@1.0").endswith("Warning new-module accepted by bob, dan (by a revoked key)")


def test_three_thousand_ordinary_releases_fit_into_ten_megabytes_with_their_details() -> None:
    org = auditable_org()
    sizes = []
    for version in ("1.0", "2.0"):
        files = tuple(subject(f"widget-{version}.{kind}", f"{version}{kind}".encode()) for kind in "abcd")
        org.release(version, artifacts=files, notes=org.request_notes("A reason. " * 20))
        write_report(org)
        sizes.append(REPORT.stat().st_size)

    assert sizes[0] + 3000 * (sizes[1] - sizes[0]) < 10_000_000


def test_outcomes_are_counted_separately_and_tables_state_the_quorum() -> None:
    org = auditable_org()
    org.release("1.0")
    org.release("1.0", "revoke")
    org.reject(org.submit_request(version="2.0"), "carol")
    org.reject(org.submit_request(version="3.0"), "rita")
    org.submit_request(version="4.0")
    org.wait(5 * DAY)
    org.submit_request(version="5.0")

    exported = run(f"audit export pack --log {export_for_audit(org)}")

    assert "1 approved, 1 rejected, 1 expired, 1 open, 1 other" in exported.text
    for table in ("releases", "approvals"):
        row = next(csv.DictReader(Path(f"pack/tables/{table}.csv").read_text().splitlines()))
        assert row["quorum"] == "engineering: 1; security: 1"
        assert row["requested_at"].startswith("2024-01-08")


@pytest.mark.skipif(not CHROMIUM, reason="the report was not seen in a browser, for lack of chromium")
def test_a_report_with_hostile_text_is_inert_fits_the_viewport_and_passes_wcag_checks() -> None:
    org = eventful()
    hostile = org.request_notes("\n".join(HOSTILE), ticket=HOSTILE[0])
    org.release("3.2", "revoke", notes=hostile)
    findings = org.decision_notes(warning("new-module", HOSTILE[0], HOSTILE))
    request = org.submit_request(version="9.0", waivers=names("scan"))
    org.approve(request, "alice carol", notes=findings)
    write_report(org)
    assert "accepted by alice, carol" in text_of("widget@9.0")

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=["--no-sandbox", "--disable-gpu"])
        page = browser.new_page(bypass_csp=True)  # Escaping alone must be enough.
        page.goto(REPORT.resolve().as_uri())
        assert page.evaluate("window.ran") is None
        assert page.locator("script, [src], [style], [href]:not([href^='#'])").count() == 0

        quoted = "".join(page.locator(".theirs").all_inner_texts())
        assert "window.ran" in quoted
        assert page.inner_text("body").count("window.ran") == quoted.count("window.ran")

        page.evaluate(f"(function () {{ {AXE}\n}}).call(window)")
        for width in (320, 1280):
            page.set_viewport_size({"width": width, "height": 800})
            page.emulate_media(color_scheme="dark" if width == 320 else "light")
            assert page.evaluate(VIOLATIONS) == [], width
            assert page.evaluate(OVERFLOWS) is False, width


def test_the_overview_says_that_it_counts_versions_and_not_requests() -> None:
    org = auditable_org()
    org.submit_request(version="1.0")
    org.wait(5 * DAY)
    org.release("1.0")

    write_report(org)

    assert "1 version requested 1 approved 0 ended as rejected 0 ended as expired" in text_of("overview")


def test_the_report_quotes_each_objection_apart_from_the_requesters_reason() -> None:
    org = auditable_org()
    request = org.submit_request(notes=org.request_notes("Faster startup."))
    notes = org.decision_notes(why="<b>The tests fail.</b>")
    org.declare(Rejection, "alice", request=request.digest, roles=names("engineering"), notes=notes)
    org.veto("carol", "It has a backdoor.")
    org.veto("dan", "Never request this.", version="2.0")

    write_report(org)

    objections = text_of("rejections")
    assert re.search("alice rejected widget@1.0 .* <b>The tests fail.</b> .*carol vetoed", objections)
    assert re.search("carol vetoed widget@1.0 .* It has a backdoor. .*dan vetoed", objections)
    assert re.search("dan vetoed widget@2.0 .* Never request this.", objections)
    assert "Faster startup." not in objections
    assert "Requester's reason Faster startup." in text_of("widget@1.0")
    assert "<b>The tests fail" not in REPORT.read_text(encoding="utf-8")


def test_a_hold_is_described_as_active_until_it_is_lifted() -> None:
    org = auditable_org()
    org.release()
    hold = org.ceremony_state_of(org.release(action="hold")).chain[-1].entry.digest
    lifting = org.submit_request(lifts=frozenset({hold}))
    write_report(org)
    assert "but it is on hold" in text_of("widget@1.0")

    org.approve(lifting)
    org.cosign_checkpoint()
    write_report(org)

    assert "is on hold" not in text_of("widget@1.0")
    assert "it was put on hold, until a later approval lifted the hold" in text_of("widget@1.0")
