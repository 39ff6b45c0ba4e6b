# SPDX-License-Identifier: Apache-2.0
"""An approval covers only the files and findings that the signer's own computer hashed and displayed."""

import json
from pathlib import Path

import pytest

from quorumseal.frozen import plain
from quorumseal.kernel.statements import Approval
from quorumseal.record.finding_types import Finding, read_findings
from quorumseal.record.severity import Severity
from quorumseal.statements.notes import Evidence, RequestNotes, decision_notes, require_readable
from signer_agent.inspection.inspector_runner import InspectionResult
from signer_agent.signing.statements import attach
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, GOOD, names, need, rule, subject
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES
from tests.signer_agent.inspection.archives import npm

pytestmark = pytest.mark.slow

START = f"request widget@1.0 {ARTIFACT} --yes"
APPROVE = "approve widget@1.0"
CHECKED = (
    rule(
        "release", (need("engineering"), need("security", 1, "scan")), REQUESTER_ROLES, waivable=names("scan")
    ),
)


def approval_of(people: CliOrg) -> Approval:
    decision = people.ceremony_states()[-1].ceremony.decisions[-1].decision
    assert isinstance(decision, Approval)
    return decision


def test_an_ordinary_release_needs_only_yes_and_the_last_approver_publishes_it(people: CliOrg) -> None:
    people.run("rita", START)
    assert "is waiting for carol or dan" in people.run("alice", APPROVE, "yes").text
    assert "its bundle is ready" in people.run("carol", f"{APPROVE} --yes").text
    assert "already approved" in people.refused("carol", f"{APPROVE} --yes", exit_code=0).text
    assert people.refused("bob", f"{APPROVE} --yes").code == "request.already_approved"


def test_a_last_approver_who_is_not_a_witness_is_told_that_a_cosignature_is_pending(people: CliOrg) -> None:
    people.run("rita", START)
    people.run("alice", f"{APPROVE} --yes")
    assert "as soon as a witness cosigns" in people.run("dan", f"{APPROVE} --yes").text


def test_an_approval_signs_the_findings_that_were_shown(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    unread = Finding(code="evidence", severity=Severity.UNKNOWN, message="The evidence was not evaluated")
    monkeypatch.setattr(
        "signer_agent.review.review.inspect_release", lambda *_: InspectionResult(findings=(unread,))
    )
    people.run("rita", f"{START} --evidence {ARTIFACT}")
    answer = people.run("alice", f"{APPROVE} --yes --json")
    signed = read_findings(
        people.link.attachments[require_readable(decision_notes(approval_of(people))).findings or ""].content
    )
    assert [finding.code for finding in signed] == ["evidence", "same-bytes"]
    assert answer.json["findings"] == plain(signed)
    assert all(finding.message in answer.err for finding in signed)


@pytest.mark.parametrize(("typed", "ends"), [(["y", ""], 3), ([""], 3), ([], 2)])
def test_approve_signs_nothing_unless_the_answer_to_the_prompt_is_yes(
    people: CliOrg, typed: list[str], ends: int
) -> None:
    people.run("rita", START)
    people.refused("alice", APPROVE, *typed, exit_code=ends)


def test_approve_refuses_files_with_a_different_digest_and_suggests_a_rejection(people: CliOrg) -> None:
    people.run("rita", START)
    people.build(b"evil")
    answer = people.refused(
        "carol", f"{APPROVE} --yes --accept-warnings other-bytes,files-missing --reason Trust"
    )
    assert answer.code == "artifact.other"
    assert (
        "You vetoed"
        in people.run("carol", answer.err.split("quorumseal ")[-1].replace("TEXT", "No"), "yes").text
    )


def test_approving_without_the_files_needs_accept_warnings_even_at_a_terminal(people: CliOrg) -> None:
    people.run("rita", f"{START} --no-upload")
    (people.directory / ARTIFACT).unlink()
    answer = people.refused("alice", f"{APPROVE} --yes")
    assert answer.code == people.refused("alice", APPROVE).code == "review.warnings"
    assert (
        "accepting 1 warning" in people.run("alice", f"{APPROVE} --yes --accept-warnings files-missing").text
    )
    people.build(GOOD)
    assert "--accept-warnings colleague-warned" in people.refused("carol", f"{APPROVE} --yes").text


def test_accepting_a_critical_finding_needs_a_reason_that_other_approvers_see(people: CliOrg) -> None:
    people.run("rita", f"{START} --reason Urgent")
    people.link.attachments.clear()
    answer = people.refused("alice", f"{APPROVE} --yes --accept-warnings reason-missing")
    assert answer.err.endswith("--reason TEXT\n")
    people.refused("alice", APPROVE, "yes", "")
    people.run("alice", APPROVE, "yes", "rita told me")
    assert "rita told me" in people.run("carol", "review widget@1.0").out


def test_approve_fails_if_the_request_is_replaced_during_the_prompt(people: CliOrg) -> None:
    first = people.org.submit_request()

    def swap() -> str:
        people.org.reject(first, "rita")
        people.org.submit_request(artifacts=(subject(content=b"evil"),))
        return "yes"

    assert people.run("alice", APPROVE, swap, exit_code=3).code == "ceremony.cancelled"
    assert people.signers() == []


def test_approve_with_yes_refuses_a_request_that_replaced_the_reviewed_one(people: CliOrg) -> None:
    first = people.org.submit_request()
    people.run("alice", "review widget@1.0")
    people.org.reject(first, "rita")
    people.org.submit_request("bob")
    answer = people.refused("alice", f"{APPROVE} --yes")
    assert answer.code == "review.other"
    people.paste("alice", answer)
    assert "You approved widget 1.0" in people.run("alice", f"{APPROVE} --yes").text


def test_approve_requires_the_request_option_when_several_requests_are_open(people: CliOrg) -> None:
    first = people.org.submit_request()
    second = people.org.submit_request("bob", artifacts=(subject(content=b"evil"),))
    answer = people.refused("alice", f"{APPROVE} --yes", exit_code=2)
    assert all(f"--request {request.digest[7:19]}" in answer.text for request in (first, second))
    assert first.digest[7:19] in people.run("alice", "list").out.splitlines()[-1]
    people.paste("alice", people.refused("alice", f"{APPROVE} --request {first.digest[7:19]} --yes"))
    assert [len(ceremony_state.ceremony.decisions) for ceremony_state in people.ceremony_states()] == [1, 0]


def test_approve_with_file_arguments_refuses_a_revocation_request(people: CliOrg) -> None:
    people.org.release()
    people.org.submit_request(action="revoke")
    people.refused("alice", f"{APPROVE} {ARTIFACT} --yes", exit_code=2)


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"artifacts": (subject(content=b"evil"),)}, "request.version_used other_files"),
        ({"version": "2.0", "lifts": frozenset({"sha256:" + "1" * 64})}, "request.mismatch lifts"),
        ({"action": "revoke", "artifacts": (subject(content=b"2.0"),)}, "request.mismatch files"),
        ({"version": "2.0", "artifacts": (subject(".ssh/id_ed25519"),)}, "request.file_name ends"),
        ({"version": "2.0", "notes": {"deadline": "never", "reason": "hidden"}}, "statement.unreadable"),
    ],
)
def test_approve_refuses_an_invalid_request_that_a_hostile_coordinator_logged(
    people: CliOrg, changes: dict[str, str], code: str
) -> None:
    people.org.release()
    asked = people.force(**changes)
    command = "approve" if asked.action.releases else "revoke --reason Bad."
    line = f"{command} widget@{asked.version} --request {asked.digest}"
    assert people.refused("alice", line, exit_code=3).code_and_cause == code


def test_an_image_manifest_cannot_be_requested_or_approved_as_a_file(people: CliOrg) -> None:
    people.build(manifest := b'{"layers": [{"digest": "sha256:00"}]}')
    assert people.refused("rita", START).code == "artifact.image_manifest"
    people.org.submit_request(artifacts=(subject(content=manifest),))
    assert people.refused("alice", f"{APPROVE} --yes").code == "artifact.image_manifest"


@pytest.mark.policy(rules=CHECKED)
def test_an_approval_includes_a_required_check_only_if_the_approver_states_it(people: CliOrg) -> None:
    people.run("rita", START)
    answer = people.refused("carol", f"{APPROVE} --yes")
    assert "stating that you checked scan" in people.paste("carol", answer).text
    assert approval_of(people).roles == names("security")
    assert approval_of(people).checks == names("scan")


@pytest.mark.policy(rules=CHECKED)
def test_a_waived_check_is_a_warning_and_is_left_out_of_the_approval(people: CliOrg) -> None:
    people.run("rita", f"{START} --waive scan")
    people.paste("carol", people.refused("carol", f"{APPROVE} --yes"))
    assert approval_of(people).checks == set()


@pytest.mark.policy(rules=(rule("release", (need("engineering", 1, "scan"), QUORUM[1]), REQUESTER_ROLES),))
@pytest.mark.inspected
def test_an_inspector_gets_temporary_copies_and_its_check_needs_all_files_to_be_present(
    people: CliOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "scanner.py").write_text(
        "import json, sys\n"
        "path = json.load(sys.stdin)['artifacts'][0]['path']\n"
        "found = {'code': 'seen', 'severity': 'fact', 'message': open(path).read(), 'details': [path]}\n"
        "print(json.dumps({'findings': [found], 'checks': ['scan'], 'failed': []}))"
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.setattr("signer_agent.inspection.inspector_runner._WORKER", "scanner")
    people.org.submit_request(artifacts=(subject(), subject("other", b"other")))
    assert (
        people.refused("alice", f"{APPROVE} --yes --accept-warnings files-missing").code_and_cause
        == "decision.checks review"
    )
    people.build(b"other", "other")
    seen = people.run("alice", f"{APPROVE} --yes --json").json["findings"][-1]
    assert seen["message"] == GOOD.decode()
    assert approval_of(people).checks == names("scan")
    assert Path(seen["details"][0]).parent.name.startswith("quorumseal-")
    assert not Path(seen["details"][0]).parent.exists()


@pytest.mark.policy(rules=(rule("release", (need("engineering", 1, "tests"), QUORUM[1]), REQUESTER_ROLES),))
@pytest.mark.inspected
def test_a_failed_inspector_causes_a_critical_finding_and_its_checks_cannot_be_claimed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.inspection.inspector_runner._WORKER", "missing")
    people.org.submit_request()
    despite = "--accept-warnings inspector-failed --reason Read."
    refused = people.refused("alice", f"{APPROVE} --yes --check tests {despite}")
    assert refused.code_and_cause == "decision.checks review"
    assert "could not run these checks: tests" in refused.text
    assert people.refused("carol", f"{APPROVE} --yes").code == "review.warnings"
    people.run("carol", f"{APPROVE} --yes {despite}")


def test_evidence_is_saved_under_harmless_names_in_a_new_directory(people: CliOrg) -> None:
    hook = attach(b"hook")
    evidence = Evidence(name=".git/hooks/post-merge", attachment=hook.digest)
    people.link.attachments[hook.digest] = hook
    people.force(notes=RequestNotes(deadline=people.org.now + DAY, evidence=(evidence,)).to_json())
    people.run("alice", "review widget@1.0 --evidence-to saved")
    assert {path.name: path.read_bytes() for path in (people.directory / "saved").iterdir()} == {
        "1-.git_hooks_post-merge.bin": b"hook"
    }
    people.run("alice", "review widget@1.0 --evidence-to saved", exit_code=2)


def test_a_rejection_names_someone_who_has_approved_but_not_someone_whose_key_is_blocked(
    people: CliOrg,
) -> None:
    people.org.approve(people.org.submit_request(), "carol")
    people.org.block("dan", "alice bob")

    assert "ask carol to veto it" in people.run("alice", "reject widget@1.0 --reason Flaky --yes").text


def test_declining_to_approve_suggests_a_rejection_that_works(people: CliOrg) -> None:
    people.run("rita", START)
    declined = people.refused("carol", APPROVE, "")

    assert declined.code == "prompt.declined"
    assert "You vetoed widget 1.0" in people.paste("carol", declined, "yes").text


def test_a_rejection_says_whether_it_ends_the_request_and_is_final(people: CliOrg) -> None:
    people.run("rita", START)
    screen = people.run("alice", "reject widget@1.0 --reason Flaky --yes").text
    assert "You cannot veto widget 1.0, so others can still approve it." in screen
    assert "To stop it, ask carol or dan to veto it." in screen
    people.refused(
        "alice",
        f"reject widget@1.0 --reason Flaky --yes --request {people.ceremony_states()[0].request.digest}",
    )
    assert people.refused("alice", f"{APPROVE} --yes").code == "decision.final"
    assert "--accept-warnings rejected" in people.refused("bob", f"{APPROVE} --yes").text


def test_one_rejection_during_the_veto_window_ends_a_break_glass_request(people: CliOrg) -> None:
    emergency = people.run("alice", f"break-glass widget@1.0 {ARTIFACT} --reason Down --yes --json").json[
        "request"
    ]
    assert "If no one vetoes it" in people.run("carol", f"{APPROVE} --yes --request {emergency}").text
    people.run("bob", "reject widget@1.0 --reason 'It is not down' --yes")
    assert people.org.record().request(emergency).ended_by == ("bob",)


def test_an_air_gapped_approval_counts_once_anybody_has_sent_it(people: CliOrg) -> None:
    people.run("rita", f"{START} --reason Urgent")
    people.run("rita", "fetch --log log.transfer")
    line = f"{APPROVE} --yes --from log.transfer --out signed.transfer"
    answer = people.refused("alice", line, exit_code=0)
    assert "already approved" in people.refused("alice", line, exit_code=0).text
    assert people.signers() == []
    people.paste("rita", answer)
    assert people.signers() == ["alice"]
    people.run("dan", "reject widget@1.0 --reason No --yes --from log.transfer --out late.transfer")
    people.run("carol", f"{APPROVE} --yes")
    assert "could not be submitted" in people.run("rita", "submit late.transfer", exit_code=3).text


def test_someone_who_expects_a_release_of_their_files_does_not_approve_a_revocation(people: CliOrg) -> None:
    people.org.release()
    revocation = people.org.submit_request(action="revoke")
    refusal = people.refused(
        "alice", f"approve widget@1.0 {ARTIFACT} --request {revocation.digest}", exit_code=2
    )
    assert "the open request is for the revocation of widget 1.0" in refusal.text


def test_rejecting_an_approved_request_is_too_late_and_suggests_a_hold(people: CliOrg) -> None:
    request = people.org.release()
    refusal = people.refused("carol", f"reject widget@1.0 --reason Bad. --yes --request {request.digest}")
    assert refusal.code == "request.already_approved"
    assert refusal.err.endswith("quorumseal hold widget@1.0 --reason TEXT\n")


@pytest.mark.parametrize(
    ("who", "line"), [("bob", "reject widget@1.0 --reason Bad."), ("alice", "cancel widget@1.0")]
)
def test_rejecting_or_canceling_an_ended_request_says_how_it_ended(
    people: CliOrg, who: str, line: str
) -> None:
    request = people.org.submit_request()
    people.org.cancel(request, "rita")
    refusal = people.refused(who, f"{line} --yes --request {request.digest}")
    assert "was canceled by rita. Nothing was signed." in refusal.text


@pytest.mark.inspected
def test_a_warning_is_in_view_at_the_prompt_for_an_emergency(people: CliOrg) -> None:
    scripts = dict.fromkeys(["preinstall", "install", "postinstall"], "spy " * 45)
    people.build(npm({"package.json": json.dumps({"scripts": scripts})}), "widget-1.0.tgz")
    people.run("alice", "break-glass widget@1.0 widget-1.0.tgz --reason Down", "yes", "It is needed.")

    shown = people.refused("carol", APPROVE, "no").out

    in_view = shown.splitlines()[-23:]
    end_of_warnings = in_view.index("", in_view.index("Warnings from above"))
    assert in_view[end_of_warnings - 1].startswith("  ✗")
