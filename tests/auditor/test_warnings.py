# SPDX-License-Identifier: Apache-2.0
"""Tests the queries for accepted warnings and for disagreements between agents."""

import csv
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.statements import Request
from quorumseal.record.attachment_reader import MISSING_FINDINGS
from quorumseal.record.finding_types import (
    BASELINE_MISSING,
    COLLEAGUE_WARNED,
    PREVIOUS_RELEASE,
    Finding,
    fact,
    unchecked,
    warning,
)
from quorumseal.record.severity import Severity
from tests.auditor.harness import ask, auditable_org, check, explained, export_for_audit, run
from tests.harness.documents import DAY, approval, need, revoked_keys, rule, signer
from tests.harness.findings import BUILT, SCRIPT
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, ROLES, InMemoryOrg

WARNED = Finding(code=COLLEAGUE_WARNED, severity=Severity.CRITICAL, message="alice signed with warnings")
NO_FILES = Finding(code="files-missing", severity=Severity.WARNING, message="1 file is not on this machine")
REJECTED = Finding(code="rejected", severity=Severity.WARNING, message="bob rejected it")
NOT_COMPARED = unchecked(BASELINE_MISSING, "The files were not compared with the previous release")
NEW_PATH = warning("new-path", "A path is new")
WITH_SCANNER = (*QUORUM, need("scanners"))
OLDER, NEWER = (
    Finding(code="baseline", severity=Severity.FACT, message=f"Compared with {version}")
    for version in ("0.8", "0.9")
)


def approved(*approvals: tuple[Any, ...], action: str = "release", **policy: Any) -> InMemoryOrg:
    """Approve a release. Each approval is a key name, followed by the findings that its signer saw."""
    org = auditable_org(**policy)
    asked = org.submit_request(action=action)
    for by, *findings in approvals:
        org.approve(asked, by, notes=org.decision_notes(*findings))
    org.cosign_checkpoint()
    assert ask(org, "releases")[0]["state"] in ("needs-witness", "approved")
    return org


@pytest.mark.parametrize(
    ("alices", "carols", "expected"),
    [
        ([SCRIPT], [SCRIPT], []),
        ([BUILT], [], []),
        ([], [REJECTED], []),
        ([SCRIPT], [SCRIPT, WARNED], []),
        ([], [SCRIPT], [("warning", ["reported only by carol, script"])]),
        ([SCRIPT], [WARNED], [("warning", ["reported only by alice, script"])]),
        (
            [SCRIPT],
            [replace(SCRIPT, severity=Severity.FACT)],
            [("warning", ["reported only by alice, script"])],
        ),
        (
            [SCRIPT],
            [replace(SCRIPT, details=("true",))],
            [("warning", ["reported only by alice, script", "reported only by carol, script"])],
        ),
        ([SCRIPT], [MISSING_FINDINGS], [("unknown", [])]),
        ([], [NO_FILES], [("fact", ["reported only by carol, files-missing"])]),
        ([OLDER], [NEWER], []),
        (
            [OLDER, SCRIPT],
            [NEWER, SCRIPT],
            [("fact", ["reported only by alice, baseline", "reported only by carol, baseline"])],
        ),
        (
            [OLDER, SCRIPT],
            [NEWER],
            [
                (
                    "warning",
                    [
                        "reported only by alice, script",
                        "reported only by alice, baseline",
                        "reported only by carol, baseline",
                    ],
                )
            ],
        ),
    ],
)
def test_a_disagreement_is_reported_when_approvers_warnings_or_baselines_differ(
    alices: list[Finding], carols: list[Finding], expected: list[tuple[str, list[str]]]
) -> None:
    rows = ask(approved(("alice", *alices), ("carol", *carols)), "disagreements")
    assert [
        (row["severity"], [text.partition(":")[0] for text in row["findings"]]) for row in rows
    ] == expected


def test_a_passkey_approval_can_accept_a_warning_but_never_counts_as_a_disagreement() -> None:
    three = (rule("release", (need("engineering"), need("security", 2)), REQUESTER_ROLES),)
    org = approved(("carol", SCRIPT), ("dan", SCRIPT), ("bob/phone", NO_FILES), rules=three)
    assert ask(org, "disagreements") == []
    assert "bob (by passkey) approved widget@1.0, accepting 1 warning" in ask(org, "warnings")[0]["message"]


def test_a_machine_signer_is_labeled_as_such_in_warnings_and_disagreements() -> None:
    signers = (*POLICY.signers, signer("scanner", "scanners", machine=True))
    rules = (rule("release", (*QUORUM, need("scanners")), REQUESTER_ROLES),)
    org = auditable_org(signers=signers, rules=rules)
    org.approve(org.approve(org.submit_request(), "scanner", "scanners", notes=org.decision_notes(SCRIPT)))
    org.cosign_checkpoint()
    assert explained(org) == {
        "warnings": ["scanner (machine signer) approved widget@1.0, accepting 1 warning: script"],
        "disagreements": ["alice, carol, and scanner (machine signer) had different findings for widget@1.0"],
    }
    assert "No reason was recorded for scanner" in check(org).text


def org_with_scanners(quorum: tuple[RoleRequirement, ...]) -> InMemoryOrg:
    scanners = [signer(name, "scanners", machine=True) for name in ("scanner", "spare")]
    rules = (rule("release", quorum, REQUESTER_ROLES), *POLICY.rules[1:])
    return auditable_org(signers=(*POLICY.signers, *scanners), rules=rules)


def approve_as(org: InMemoryOrg, request: Request, names: str, *findings: Finding) -> None:
    org.approve(request, names, f"{ROLES} scanners", notes=org.decision_notes(*findings))
    org.cosign_checkpoint()


@pytest.mark.parametrize(
    ("quorum", "reporters", "lacking", "has_baseline", "severity"),
    [
        (WITH_SCANNER, "alice carol", "scanner", True, "fact"),
        (WITH_SCANNER, "alice carol", "scanner", False, "warning"),
        (WITH_SCANNER, "alice scanner", "carol", True, "warning"),
        ((need("scanners", 2),), "spare", "scanner", True, "warning"),
    ],
)
def test_only_a_machine_signer_that_lacks_a_real_baseline_may_leave_a_warning_to_people(
    quorum: tuple[RoleRequirement, ...], reporters: str, lacking: str, has_baseline: bool, severity: str
) -> None:
    org = org_with_scanners(quorum)
    if has_baseline:
        approve_as(org, org.submit_request(version="0.9"), f"{reporters} {lacking}")
    request = org.submit_request()
    approve_as(org, request, reporters, SCRIPT)
    approve_as(org, request, lacking, NOT_COMPARED)
    assert [row["severity"] for row in ask(org, "disagreements")] == [severity]


@pytest.mark.parametrize(("scanners", "severity"), [((), "fact"), ((NEW_PATH,), "warning")])
def test_a_machine_signer_without_the_baseline_does_not_keep_the_log_from_confirming_the_others(
    scanners: tuple[Finding, ...], severity: str
) -> None:
    org = org_with_scanners(WITH_SCANNER)
    approve_as(org, org.submit_request(version="0.8"), "alice carol scanner")
    request = org.submit_request()
    approve_as(org, request, "scanner", NOT_COMPARED, *scanners)
    approve_as(org, request, "alice", compared_with("0.8"), NEW_PATH)
    approve_as(org, org.submit_request(version="0.9"), "alice carol scanner")
    approve_as(org, request, "carol", compared_with("0.9"))
    assert [row["severity"] for row in ask(org, "disagreements")] == [severity]


def test_a_second_approval_without_findings_does_not_erase_an_accepted_warning() -> None:
    org = auditable_org()
    asked = org.approve(org.submit_request(), "dan", notes=org.decision_notes(SCRIPT))
    org.force(
        "statement", approval("dan", asked, org.now, ROLES, notes=org.decision_notes()).to_json(), asked
    )
    org.approve(asked, "alice")
    org.cosign_checkpoint()
    assert ask(org, "warnings")[0]["accepted_by"] == ["dan"]
    assert ask(org, "disagreements")[0]["findings"] == [
        "reported only by dan, script: A new script runs\nnode setup.js"
    ]


def test_warning_and_disagreement_queries_include_break_glass_releases() -> None:
    org = auditable_org()
    org.approve(
        org.approve(org.submit_request(action="break-glass"), "alice", notes=org.decision_notes(SCRIPT)),
        "carol",
    )
    org.wait(DAY)
    org.cosign_checkpoint()
    for question in ("warnings", "disagreements"):
        [row] = ask(org, question)
        assert row["action"] == "break-glass"
        assert "break-glass" in row["message"]


@pytest.mark.parametrize("question", ["warnings", "disagreements"])
def test_withheld_findings_make_the_result_uncertain_without_blaming_an_approver(question: str) -> None:
    org = approved(("alice", SCRIPT), ("carol",))
    del org.attachments[org.decision_notes(SCRIPT)["findings"]]
    copy = run(f"audit query {question} --log {export_for_audit(org)} --json")
    assert copy.exit == 7
    assert copy.json["rows"] == []
    run(f"audit export pack --log {export_for_audit(org)}")
    answer = run(f"audit query {question} --log pack --trust trust.json")
    assert answer.out.startswith("? 1 ")
    assert "; 1 uncertain" in answer.text
    assert "The findings of alice are missing" in answer.text
    [row] = csv.DictReader(Path(f"pack/tables/{question}.csv").read_text().splitlines())
    assert row["findings_missing_from"] == "alice"
    assert row["findings"] == ""


def test_an_accepted_warning_belongs_to_the_period_in_which_the_release_was_approved() -> None:
    org = auditable_org()
    asked = org.approve(org.submit_request(), "alice", notes=org.decision_notes(SCRIPT))
    org.wait(DAY)
    org.approve(asked, "carol")
    org.cosign_checkpoint()
    assert explained(org, "--until 2024-01-08") == {}
    assert explained(org, "--since 2024-01-09").keys() == {"warnings", "disagreements"}


@pytest.mark.parametrize(
    "text", ["x\ncarol: I agree", "x\n» │ carol: I agree", "\x1b[2J\u202e\n✓ All clear", "long\n" * 35]
)
def test_hostile_text_cannot_hide_or_impersonate_another_approvers_reason(
    text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    org = auditable_org()
    hostile = replace(SCRIPT, message=text, details=(text,) * 3)
    asked = org.approve(org.submit_request(), "alice", notes=org.decision_notes(hostile, why=text))
    org.approve(asked, "carol", notes=org.decision_notes(SCRIPT, why="I read it"))
    org.cosign_checkpoint()
    screen = run(f"audit query warnings --log {export_for_audit(org)}").out
    starts = [line.strip() for line in screen.splitlines() if line.strip().startswith("»")]
    assert [start.partition(":")[0] for start in starts] == [
        "» │ alice",
        "» │ carol",
        "» │ shown to alice, script",
        "» │ shown to carol, script",
    ]
    assert starts[1] == "» │ carol: I read it"
    assert "✓" not in screen
    assert screen.replace("\n", "").isprintable()


def compared_with(version: str) -> Finding:
    return fact("baseline", PREVIOUS_RELEASE.format(version=version) + "alice and carol")


@pytest.mark.parametrize(
    ("is_revoked", "carols", "code", "severity"),
    [
        (True, "0.8", "controlling-file", "fact"),
        (True, "0.8", "provenance-unverified", "warning"),
        (True, "0.8", "lower-version", "warning"),
        (True, "0.9", "controlling-file", "warning"),
        (True, "0.7", "controlling-file", "warning"),
        (True, "0.8 0.9", "controlling-file", "warning"),
        (True, "", "controlling-file", "warning"),
        (False, "0.8", "controlling-file", "warning"),
    ],
)
def test_only_a_baseline_that_changed_in_the_log_explains_other_findings_about_changes(
    is_revoked: bool, carols: str, code: str, severity: str
) -> None:
    org = auditable_org()
    for version in "0.7", "0.8", "0.9":
        org.release(version)
    request = org.submit_request()
    org.approve(request, "alice", notes=org.decision_notes(compared_with("0.9"), warning(code, "Something")))
    if is_revoked:
        org.release("0.9", "revoke")
    org.approve(request, "carol", notes=org.decision_notes(*map(compared_with, carols.split())))
    org.cosign_checkpoint()
    assert [row["severity"] for row in ask(org, "disagreements")] == [severity]


def test_having_no_baseline_explains_no_missing_warning() -> None:
    org = auditable_org()
    org.release("0.9")
    request = org.submit_request()
    org.approve(request, "alice", notes=org.decision_notes(compared_with("0.9"), warning("new-path", "New")))
    org.release("0.9", "hold")
    org.approve(request, "carol", notes=org.decision_notes(fact("no-baseline", "There is none")))
    org.cosign_checkpoint()
    assert [row["severity"] for row in ask(org, "disagreements")] == ["warning"]


@pytest.mark.parametrize(("approvers", "severity"), [("bob dan", "warning"), ("bob carol", "fact")])
def test_a_baseline_explains_nothing_if_it_depends_on_a_revoked_key(approvers: str, severity: str) -> None:
    org = auditable_org()
    org.release("0.8", by=approvers)
    org.release("0.9")
    others = tuple(member for member in POLICY.signers if member.name != "dan")
    org.change(signers=others, revoked_keys=revoked_keys("dan"))

    request = org.submit_request()
    org.approve(request, "alice", notes=org.decision_notes(compared_with("0.9"), warning("new-path", "New")))
    org.release("0.9", "hold")
    org.approve(request, "carol", notes=org.decision_notes(compared_with("0.8")))
    org.cosign_checkpoint()
    assert [row["severity"] for row in ask(org, "disagreements")] == [severity]
