# SPDX-License-Identifier: Apache-2.0
"""The dashboard lists the same exceptions as ``audit check``, although it does not replay the log."""

import re
from html import unescape
from pathlib import Path

import pytest

from quorumseal.audit.catalog import EXCEPTION_QUERIES
from quorumseal.frozen import replace
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.statements.notes import Report, RequestNotes
from tests.auditor.exception_history import THREE_ROLES, eventful
from tests.auditor.harness import auditable_org, check, export_for_audit, run
from tests.coordinator.dashboard.harness import showing
from tests.harness.documents import DAY, need, signer, subject
from tests.harness.findings import SCRIPT
from tests.harness.in_memory_org import POLICY, InMemoryOrg, witnessed_log
from tests.harness.key_shares import with_threshold_keys
from tests.rules.delivery_helpers import report, with_targets


def exceptions_on(html: str) -> dict[str, list[str]]:
    """Return the messages on an audit page, by heading."""
    sections = re.findall(r"<h2>([^<]*) <span>\d+</span></h2>(.*?)</section>", html, re.DOTALL)
    return {
        heading: [*map(unescape, re.findall(r"</svg><p>(?:<a .*?</a> · )?(.*?)</p>", notes))]
        for heading, notes in sections
        if heading != "Routine policy changes"
    }


def with_every_exception() -> InMemoryOrg:
    """Return a history with every kind of exception, many of which have their cause in an earlier month."""
    org = eventful()
    for unreported in ceremonies_of(org.store, "widget", "2.1"):
        org.declare(Report, "alice", request=unreported.request.digest, text=org.attach("A late report"))
    targets = with_targets()
    signers = (*org.state.policy.signers, targets["signers"][-1])
    org.change(rules=POLICY.rules, signers=signers, notes=targets["notes"])
    delivered = org.release("4.0")
    late = org.release("4.1", by="bob carol")
    same_files = org.release("4.2", artifacts=delivered.artifacts)
    for request in (delivered, same_files):
        report(org, request, "started delivered")
    org.reject(org.submit_request(version="4.3"), "carol")
    org.approve(org.submit_request(version="4.4"), "alice")
    rebuilder = signer("rebuilder", "rebuilders", machine=True)
    rebuilt = replace(POLICY.rules[0], quorum=(*POLICY.rules[0].quorum, need("rebuilders")))
    org.change(rules=(rebuilt, *POLICY.rules[1:]), signers=(*signers, rebuilder))
    org.reject(org.submit_request(version="4.6"), "rebuilder", "")
    org.change(rules=POLICY.rules)
    org.wait(org.now.replace(day=31, hour=12) - org.now)
    org.release("4.1", "revoke")
    org.submit_request(action="break-glass", version="4.5")

    org.wait(DAY)  # April
    org.change(rules=(replace(POLICY.rules[0], veto=frozenset()), *POLICY.rules[1:]))
    report(org, late, "started delivered")
    org.release("4.0", "revoke")
    org.release("4.3")
    org.release("4.6")
    erased = org.decision_notes(SCRIPT, why="This text was erased.")
    org.approve(org.submit_request(version="4.4"), "alice", notes=erased)
    del org.attachments[erased["reason"]]
    org.block("bob", "alice carol")
    # Without this cosignature, the audit of May would also list the last entries of April.
    org.wait(DAY)
    org.cosign_checkpoint("carol")

    org.wait(29 * DAY)  # May
    org.change(notes={**(org.state.policy.notes or {}), "unblocks": sorted(org.state.blocked)})
    org.change(log=witnessed_log(origin="log.acme.example/3", by="log/2"), notes=targets["notes"])
    org.log_key = "log/2"
    org.cosign_checkpoint()
    org.change(rules=THREE_ROLES, **with_threshold_keys(org.settings, widget="alice carol"))
    return org


@pytest.mark.deep("extended")
@pytest.mark.slow
def test_every_period_has_the_same_exceptions_as_in_audit_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    org = with_every_exception()
    seen = set[str]()
    assert run(f"audit export pack --log {export_for_audit(org)}").exit == 7  # A comment was erased.
    with showing(org) as pages:
        for period in ("2024-01", "2024-02", "2024-03", "2024-04", "2024-05", "2024-Q2"):
            found = run(f"audit check pack --trust trust.json --since {period} --until {period} --json").json
            expected = {
                EXCEPTION_QUERIES[name][0].heading: [row["message"] for row in rows]
                for name, rows in found["exceptions"].items()
                if rows
            }
            page = pages.get(f"/audit?since={period}&until={period}")
            assert exceptions_on(page.html) == expected, period
            rows = [row for rows in found["exceptions"].values() for row in rows]
            counts = "".join(re.findall("To explain: ([^<]*)", page.html))
            total = sum(int(count) for count in re.findall(r"\d+", counts))
            with_lost_keys = sum("signed with a key" in reason for reason in found["not_confirmed"].values())
            assert total == sum(row["severity"] == "warning" for row in rows) + with_lost_keys, period
            seen |= expected.keys()
    assert seen == {query.heading for query, _ in EXCEPTION_QUERIES.values()}


@pytest.mark.slow
def test_neither_the_page_nor_the_report_denies_an_approval_of_other_files_after_a_veto(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    org = auditable_org()
    org.submit_request()
    org.veto()
    org.release(by="alice carol", artifacts=(subject(content=b"rebuilt"),))

    with showing(org) as pages:
        page = pages.get("/audit").html
    check(org, "--html report.html")
    (none_found,) = re.findall("None found:.*", Path("report.html").read_text(encoding="utf-8"))

    assert "<dt>Overruled vetoes and rejected files</dt><dd>None found</dd>" in page
    assert "overruled vetoes and rejected files" in none_found
    assert "after a rejection" not in page + none_found


@pytest.mark.slow
def test_the_page_and_the_report_name_who_overruled_a_veto_and_escape_its_reason(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    org = auditable_org()
    org.veto(why="<b>Malware</b>")
    org.release(by="alice dan")

    with showing(org) as pages:
        page = pages.get("/audit").html
    check(org, "--html report.html")

    for html in page, Path("report.html").read_text(encoding="utf-8"):
        assert "alice and dan overruled carol" in html
        assert "carol vetoed: &lt;b&gt;Malware&lt;/b&gt;" in html
        assert "<b>Malware" not in html


def test_the_audit_page_shows_excerpts_only_behind_a_sign_in() -> None:
    org = auditable_org()
    org.approve(org.approve(org.submit_request(), "alice", notes=org.decision_notes(SCRIPT)), "carol")
    for behind_sign_in in (False, True):
        with showing(org, url="https://audit.acme.example", behind_sign_in=behind_sign_in) as pages:
            text = pages.get("/audit").text
        assert SCRIPT.message in text
        assert (SCRIPT.details[0] in text) == behind_sign_in


@pytest.mark.parametrize("behind_sign_in", [False, True])
def test_the_audit_page_shows_tickets_only_behind_a_sign_in(*, behind_sign_in: bool) -> None:
    org = auditable_org()
    notes = RequestNotes(deadline=org.now + DAY / 24, reason=org.attach("Logins fail."), ticket="SEC-4711")
    org.submit_request(action="break-glass", notes=notes.to_json())

    with showing(org, url="https://audit.acme.example", behind_sign_in=behind_sign_in) as pages:
        assert ("SEC-4711" in pages.get("/audit").html) == behind_sign_in
