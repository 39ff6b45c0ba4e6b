# SPDX-License-Identifier: Apache-2.0
"""A request command creates exactly one request, even if the requester runs it several times."""

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.record.finding_types import warning
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.statement_checks import read_statement
from quorumseal.rpc.transfer_files import SignedItem, write_transfer_file
from quorumseal.statements.notes import Extension, Report
from signer_agent.inspection.inspector_runner import InspectionResult
from tests.harness.cli_org import CliOrg
from tests.harness.documents import (
    ARTIFACT,
    DAY,
    GOOD,
    approval,
    names,
    need,
    rejection,
    rule,
    signer,
    subject,
)
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, ROLES
from tests.harness.keys import key
from tests.signer_agent.inspection.archives import widget_archive
from tests.signer_agent.inspection.sample_sboms import cyclonedx

pytestmark = pytest.mark.slow

START = f"request widget@1.0 {ARTIFACT}"
COUNTS = pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),))


@COUNTS
def test_a_requester_who_can_approve_requests_and_approves_with_one_confirmation(people: CliOrg) -> None:
    assert (
        "Request this release and approve it for the engineering role?"
        in people.run("alice", START, "yes").out
    )
    people.run("alice", f"request widget@2.0 {ARTIFACT} --no-approve --yes")
    assert people.signers() == ["alice"]
    assert people.signers("2.0") == []


@pytest.mark.inspected
@pytest.mark.parametrize("requester_counts", [True, False])
def test_an_emergencys_screen_says_if_the_requester_does_not_count_and_then_advises_no_diff(
    people: CliOrg, requester_counts: bool
) -> None:
    people.org.change(rules=tuple(replace(old, requester_counts=requester_counts) for old in POLICY.rules))
    people.build(widget_archive("widget"))

    text = people.run("alice", f"break-glass widget@1.0 {ARTIFACT} --reason Outage", "yes").text

    assert ("not counting the requester" not in text) is requester_counts
    assert ("Read the diff." in text) is requester_counts


@pytest.mark.inspected
@pytest.mark.parametrize("command", ["request", "break-glass"])
def test_a_requester_who_chooses_not_to_approve_is_not_advised_to_read_a_diff(
    people: CliOrg, command: str
) -> None:
    people.org.change(rules=tuple(replace(old, requester_counts=True) for old in POLICY.rules))
    people.build(widget_archive("widget"))

    text = people.run("alice", f"{command} widget@1.0 {ARTIFACT} --reason Outage --no-approve", "yes").text

    assert "does not assess whether the code is safe" in text
    assert "Read the diff." not in text


def test_a_declarer_who_counts_only_for_the_regular_request_is_also_told_whom_to_call(people: CliOrg) -> None:
    people.org.change(rules=tuple(replace(old, requester_counts=False) for old in POLICY.rules))
    people.run("bob", f"{START} --yes")

    text = people.run("alice", "break-glass widget@1.0 --reason Outage", "yes").text

    assert "and ask them to run: quorumseal approve widget@1.0" in text
    assert "To review and approve it: quorumseal approve widget@1.0" in text


@COUNTS
@pytest.mark.parametrize("lost", ["Request", "Approval"])
def test_rerunning_an_interrupted_request_duplicates_no_statement(people: CliOrg, lost: str) -> None:
    def lose(envelope: Envelope) -> None:
        if type(read_statement(envelope.payload)).__name__ == lost:
            raise QuorumsealError("coordinator.unreachable", address="acme.example:7443", cause="closed")
        people.link.take_now(envelope)

    line = f"{START} --reason Now --evidence {ARTIFACT} --deadline 2d --yes"
    people.link.take = lose
    people.run("alice", line, exit_code=7)
    people.link.take = people.link.take_now
    people.run("alice", line)
    people.refused("alice", line, exit_code=0)
    assert len(people.ceremony_states()) == 1
    assert people.signers() == ["alice"]


def test_an_unreachable_coordinator_is_not_reported_as_withholding_the_request(people: CliOrg) -> None:
    def lose(_: Envelope) -> None:
        raise QuorumsealError("coordinator.unreachable", address="acme.example:7443", cause="closed")

    people.link.take = lose
    for _ in range(2):
        assert people.run("rita", f"{START} --yes", exit_code=7).code == "coordinator.unreachable"


@COUNTS
def test_running_request_twice_across_an_air_gap_sends_each_statement_once(people: CliOrg) -> None:
    people.run("bob", "fetch --log log.transfer")
    for _ in range(2):
        people.run("alice", f"{START} --yes --from log.transfer --out signed.transfer")
    people.run("bob", "submit signed.transfer")
    assert len(people.ceremony_states()) == 1
    assert people.signers() == ["alice"]


@pytest.mark.parametrize(
    "new", ["--reason Other", f"--evidence {ARTIFACT}", "--deadline 30d", "--ticket T-1"]
)
def test_changing_the_details_of_an_open_request_replaces_it_only_at_a_prompt(
    people: CliOrg, new: str
) -> None:
    people.run("rita", f"{START} --yes")
    assert people.refused("rita", f"{START} {new} --yes").code == "request.open_exists"
    assert "This cancels your open request" in people.run("rita", f"{START} {new}", "yes").text
    people.run("rita", f"{START} {new} --yes")
    assert [ceremony_state.ending for ceremony_state in people.ceremony_states()] == [
        EndReason.CANCELED,
        None,
    ]


@pytest.mark.parametrize(
    ("who", "line", "ends", "code"),
    [
        ("rita", f"request gizmo@1.0 {ARTIFACT}", 3, "request.no_rule"),
        ("rita", f"{START} --waive scan", 3, "request.not_allowed waiver"),
        ("rita", f"{START} --deadline 200d", 3, "request.deadline"),
        ("ci", START, 3, "request.invalid"),
        ("rita", "revoke widget@1.0 --reason Bad", 3, "release.unknown"),
        ("rita", f"{START} --lift", 2, "usage.arguments"),
        ("rita", "request widget@1.0", 2, "usage.arguments"),
        ("rita", "request", 3, "release.unknown"),
        ("rita", "request --yes", 2, "usage.arguments"),
        ("rita", f"request widget {ARTIFACT}", 2, "usage.arguments"),
        ("rita", f"{START} --reason TEXT", 2, "usage.arguments"),
        ("rita", f"{START} --reason 'a\x1b[2Jb'", 2, "usage.arguments"),
        ("rita", f"{START} dist/{ARTIFACT}", 2, "usage.file"),
        ("rita", f"{START} --evidence link", 2, "usage.file"),
        ("rita", f"{START} --evidence large", 2, "usage.file"),
    ],
)
def test_an_invalid_request_is_refused_before_the_confirmation_prompt(
    people: CliOrg, who: str, line: str, ends: int, code: str
) -> None:
    people.build(GOOD, f"dist/{ARTIFACT}")
    people.build(bytes(16 << 20), "large")
    (people.directory / "link").symlink_to(people.agent_factory.home("rita").directory / "signing.key")
    assert people.refused(who, line, exit_code=ends).code_and_cause == code


def test_a_git_checkout_is_refused_as_a_directory_of_release_files(people: CliOrg) -> None:
    people.build(b"Fix it", ".git/COMMIT_EDITMSG")
    assert "is a Git checkout" in people.refused("rita", "request widget@1.0 .", exit_code=2).text


def test_a_machine_signer_requests_a_directory_by_relative_paths_on_behalf_of_a_person(
    people: CliOrg,
) -> None:
    people.build(b"1", "dist/linux/tool")
    people.build(b"2", "dist/macos/tool")
    people.run("ci", "request widget@1.0 dist --for rita --yes")
    assert people.ceremony_states()[0].request.artifacts == (
        subject("linux/tool", b"1"),
        subject("macos/tool", b"2"),
    )
    assert "claims to act on behalf of rita" in people.run("alice", "approve widget@1.0 dist --yes").text
    assert people.refused("bob", "cancel widget@1.0 --yes").code_and_cause == "request.not_allowed cancel"
    people.run("rita", "cancel widget@1.0 --yes")
    assert people.ceremony_states()[0].ending is EndReason.CANCELED


def test_a_request_without_files_reuses_break_glass_files_but_not_those_of_an_open_request(
    people: CliOrg,
) -> None:
    people.org.submit_request("bob", version="2.0")
    assert "bob has already requested" in people.refused("rita", "request widget@2.0 --yes", exit_code=0).text
    people.org.release(action="break-glass")
    people.run("rita", "request widget@1.0 --yes")
    assert people.ceremony_states()[-1].request.artifacts == (subject(),)
    assert "ratification" in people.run("alice", "approve widget@1.0 --yes").text


@pytest.mark.parametrize("verb", ["revoke", "hold"])
def test_a_revocation_or_hold_leaves_out_files_shared_with_valid_releases(people: CliOrg, verb: str) -> None:
    license_file = subject("LICENSE", b"free")
    people.org.release(artifacts=(subject(), license_file))
    people.org.release("2.0", artifacts=(subject(content=b"2.0"), license_file))
    (people.directory / ARTIFACT).unlink()
    line = f"{verb} widget@1.0 --reason Bad --yes"
    assert "--accept-warnings shared-files" in people.refused("alice", f"{line} --all-files").text
    assert "shared with widget 2.0 and will remain valid" in people.run("alice", line).text
    people.run("carol", line)
    people.run("rita", "wait widget@1.0", exit_code=4)
    people.run("rita", "wait widget@2.0", exit_code=0)


def test_requesting_revoked_files_needs_the_lift_option_and_approvers_are_warned(people: CliOrg) -> None:
    people.org.release()
    people.org.release(action="revoke")
    assert (
        people.refused("rita", f"request widget@1.1 {ARTIFACT} --yes", exit_code=4).code == "release.revoked"
    )
    people.run("rita", f"request widget@1.1 {ARTIFACT} --lift --yes")
    answer = people.refused("alice", "approve widget@1.1 --yes")
    assert "lifts the revocation of widget 1.0, and contains some of the same files" in answer.text


def test_extend_adds_to_the_current_timeout(people: CliOrg) -> None:
    people.org.submit_request()
    deadline = people.ceremony_states()[0].deadline
    people.run("rita", "extend widget@1.0 --deadline 2d", "yes")
    assert people.ceremony_states()[0].deadline == deadline + 2 * DAY


def test_an_approver_extends_by_the_deadline_of_the_policy_but_not_past_the_expiry(people: CliOrg) -> None:
    request = people.org.submit_request("alice", expires=people.org.now + 14 * DAY)
    deadline = people.ceremony_states()[0].deadline
    people.run("bob", "extend widget@1.0 --yes")
    assert people.ceremony_states()[0].deadline == deadline + 5 * DAY
    people.org.declare(Extension, "dan", request=request.digest, deadline=request.expires - DAY)
    people.run("bob", "extend widget@1.0 --yes")
    assert people.ceremony_states()[0].deadline == request.expires
    assert people.refused("rita", "extend widget@1.0").code_and_cause == "statement.not_allowed extension"


def test_report_applies_to_the_break_glass_request_even_while_its_ratification_is_open(
    people: CliOrg,
) -> None:
    people.org.release(action="break-glass")
    people.org.submit_request()
    for _ in range(2):
        people.run("bob", "report widget@1.0 --reason 'A certificate had expired.' --yes")
    assert [len(ceremony_state.declarations(Report)) for ceremony_state in people.ceremony_states()] == [1, 0]


@COUNTS
@pytest.mark.inspected
def test_the_request_reason_is_not_reused_as_the_reason_for_accepting_a_critical_finding(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.inspection.inspector_runner._WORKER", "missing")
    people.run("alice", f"{START} --reason Faster", "yes", "I read it")
    shown = people.run("carol", "review widget@1.0").out
    assert shown.count("Faster") == 1
    assert shown.count("I read it") == 1


@pytest.mark.policy(release_keys=(ReleaseKey(key=key("release"), products=names("widget")),))
def test_the_last_approver_of_a_revocation_is_told_to_remove_the_release_key_signatures(
    people: CliOrg,
) -> None:
    people.org.release()
    people.org.submit_request(action="revoke")
    line = "revoke widget@1.0 --reason Bad --yes"
    people.run("alice", line)
    assert "Remove widget@1.0.signatures from" in people.run("carol", line).text


@pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES), rule("revoke", QUORUM, "engineering")))
@pytest.mark.parametrize(("who", "may_request"), [("bob", True), ("carol", False)])
def test_the_prompt_of_a_revocation_announces_a_second_request_only_if_the_approver_can_make_one(
    people: CliOrg, who: str, may_request: bool
) -> None:
    people.org.release()
    people.org.submit_request("alice", "revoke")
    shown = people.run(who, "revoke widget@1.0 --reason Bad", "yes").text
    assert ("you also request it yourself" in shown) == may_request
    assert len(people.org.state.open_ceremonies) == 1 + may_request


def test_an_approver_signs_no_second_request_that_the_prompt_did_not_announce(people: CliOrg) -> None:
    people.org.release()
    own = people.org.submit_request("bob", "revoke")
    colleagues = people.org.submit_request("alice", "revoke")

    def abort_during_the_prompt() -> str:
        people.org.force("abort", {"ending": str(EndReason.EXPIRED)}, own)
        return "yes"

    shown = people.run("bob", "revoke widget@1.0 --reason Bad", abort_during_the_prompt).text
    assert "you also request it yourself" not in shown
    assert [*people.org.state.open_ceremonies] == [colleagues.digest]


def test_a_canceled_revocation_that_the_coordinator_keeps_open_is_not_taken_for_a_new_one(
    people: CliOrg,
) -> None:
    org = people.org
    line = "revoke widget@1.0 --reason Malware --yes --json"
    org.release()
    people.run("rita", line)
    canceled = people.ceremony_states()[-1].request
    org.force(
        "statement",
        rejection("rita", canceled, org.now, "release", notes={"cancels": True}).to_json(),
        canceled,
    )
    org.cosign_checkpoint("alice bob carol")
    assert people.run("rita", line, exit_code=3).code == "request.open_exists"


def test_a_revocation_that_the_user_adopted_from_a_thief_is_not_confirmed_after_its_cancellation(
    people: CliOrg,
) -> None:
    people.org.release()
    planted = people.org.submit_request("rita", "revoke")
    assert "added no signature" in people.refused("rita", "revoke widget@1.0 --reason Malware --yes").text
    people.org.cancel(planted, "rita")
    people.org.cosign_checkpoint("alice bob carol")
    assert "has not taken effect" in people.run("rita", "wait --confirmed --timeout 0", exit_code=3).text


def test_the_confirmed_cancellation_of_a_revocation_is_not_reported_to_a_script(people: CliOrg) -> None:
    people.org.release()

    def cancel_with_a_stolen_key(envelope: Envelope) -> None:
        people.link.take_now(envelope)
        people.org.cancel(people.ceremony_states()[-1].request, "rita")
        people.org.cosign_checkpoint("alice bob carol")

    people.link.take = cancel_with_a_stolen_key
    for line in "revoke widget@1.0 --reason Malware --yes", "show widget@1.0", "list":
        assert "confirmed" not in people.run("rita", f"{line} --json").json
    people.run("rita", "wait --confirmed --timeout 0", exit_code=3)


def test_ds_store_and_gitignore_files_in_a_directory_are_left_out_of_a_request(people: CliOrg) -> None:
    dist = people.directory / "dist"
    (dist / "docs").mkdir(parents=True)
    for name in (".DS_Store", "docs/.DS_Store", ".gitignore"):
        (dist / name).write_bytes(b"Finder")
    assert people.run("rita", "request widget@1.0 dist --yes", exit_code=2).code == "usage.file"
    (dist / ARTIFACT).write_bytes(GOOD)
    people.run("rita", "request widget@1.0 dist --yes")
    assert people.ceremony_states()[0].request.artifacts == (subject(),)


def test_a_revocation_that_a_thief_approved_in_the_users_name_is_not_confirmed_after_its_cancellation(
    people: CliOrg,
) -> None:
    people.org.release()
    request = people.org.approve(people.org.submit_request("rita", "revoke"), "alice")
    shown = people.refused("alice", f"revoke widget@1.0 --reason Bad. --yes --request {request.digest}").text
    assert "added no signature" in shown
    people.org.cancel(request, "rita")
    people.org.cosign_checkpoint("alice bob carol")
    people.run("alice", "wait --confirmed --timeout 0", exit_code=3)


def test_an_air_gapped_agent_also_remembers_a_revocation_that_it_adopted(people: CliOrg) -> None:
    people.org.release()
    planted = people.org.submit_request("rita", "revoke")
    people.run("bob", "fetch --log before.transfer")
    people.run(
        "rita",
        "revoke widget@1.0 --reason Malware --yes --from before.transfer --out rita.transfer",
        exit_code=3,
    )
    people.org.cancel(planted, "rita")
    people.org.cosign_checkpoint("alice bob carol")
    people.run("bob", "fetch --log after.transfer")
    people.run("rita", "wait --confirmed --timeout 0 --from after.transfer", exit_code=3)


@pytest.mark.parametrize("roles", ["", "engineering"])
def test_a_thiefs_mere_rejection_does_not_take_the_place_of_a_veto(people: CliOrg, roles: str) -> None:
    request = people.org.submit_request()
    people.org.submit(rejection("carol", request, people.org.now, roles))
    assert "You vetoed" in people.run("carol", "reject widget@1.0 --reason Malware --yes").text
    assert "carol" in people.org.record().request(request.digest).vetoed_by


def test_a_thiefs_cancellation_does_not_take_the_place_of_a_veto(people: CliOrg) -> None:
    request = people.org.cancel(people.org.submit_request(), "carol")
    people.org.release()
    people.run("carol", f"reject widget@1.0 --reason Malware --yes --request {request.digest}", exit_code=3)


def test_an_old_request_for_a_hold_does_not_take_the_place_of_a_new_one(people: CliOrg) -> None:
    people.org.release()
    at = people.org.now - 4 * DAY
    people.org.force_request("rita", "hold", signed_at=at, expires=at + 7 * DAY)
    refused = people.run("rita", "hold widget@1.0 --reason Malware --yes", exit_code=3)
    assert refused.code == "request.open_exists"


def test_a_thiefs_mere_rejection_does_not_take_the_place_of_a_cancellation(people: CliOrg) -> None:
    org = people.org
    request = org.submit_request()
    org.escalate(request, "alice")
    org.submit(rejection("carol", request, org.now, ""))
    org.force("abort", {"ending": str(EndReason.EXPIRED)}, request)
    people.run("carol", f"cancel widget@1.0 --yes --request {request.digest}", exit_code=3)


def test_a_thiefs_late_veto_does_not_answer_for_an_air_gapped_signer(people: CliOrg) -> None:
    org = people.org
    request = org.submit_request()
    org.approve(org.escalate(request, "alice"), "bob dan")
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint("alice bob carol")
    org.reject(request, "carol")
    people.run("bob", "fetch --log log.transfer")
    line = f"reject widget@1.0 --reason Malware --yes --request {request.digest}"
    assert "stays valid" in people.run("carol", f"{line} --from log.transfer --out carol.transfer").text
    assert "Too late" in people.run("bob", "submit carol.transfer", exit_code=3).text


def test_a_hold_that_completes_one_request_does_not_wait_for_a_later_one(people: CliOrg) -> None:
    org = people.org
    org.release()
    at = org.now - 0.75 * DAY
    older = org.force_request("bob", "hold", signed_at=at, expires=at + 3 * DAY)
    people.run("carol", f"hold widget@1.0 --reason Bad. --yes --request {older.digest}")
    org.submit_request("rita", "hold")
    people.run("alice", "hold widget@1.0 --reason Malware --yes")
    org.cosign_checkpoint("alice bob carol")
    assert org.ceremony_state_of(older).is_committed
    people.run("alice", "wait --confirmed --timeout 0")


@pytest.mark.parametrize("is_forged", [False, True])
def test_a_submitted_file_cannot_make_a_cancellation_look_repeated(people: CliOrg, is_forged: bool) -> None:
    org = people.org
    request = org.approve(org.submit_request(), "carol")
    own_approval = replace(request, digest=org.ceremony_state_of(request).decisions[0].decision.digest)
    planted = (
        approval("mallory", own_approval, org.now, "", "")
        if is_forged
        else rejection("carol", request, org.now, "")
    )
    write_transfer_file(str(people.directory / "in.transfer"), [SignedItem(envelope=planted)])
    people.run("carol", "submit in.transfer", exit_code=None)
    people.run("carol", f"cancel widget@1.0 --yes --request {request.digest}")
    assert org.ceremony_state_of(request).ending is EndReason.CANCELED


def test_whoever_submits_a_cancellation_learns_that_it_came_too_late(people: CliOrg) -> None:
    org = people.org
    emergency = org.approve(org.escalate(org.submit_request(), "alice"), "bob dan")
    people.run("bob", "fetch --log log.transfer")
    people.run("rita", "cancel widget@1.0 --yes --from log.transfer --out rita.transfer")
    org.force("commit", None, emergency)
    org.force("status", {"head": org.state.witness_state.head})
    org.cosign_checkpoint("alice bob carol")
    assert "Too late" in people.run("bob", "submit rita.transfer", exit_code=3).text
    assert "came too late" in people.run("bob", "wait --confirmed --timeout 0", exit_code=3).text


def test_cancel_says_that_an_emergency_stays_valid_despite_a_release_of_other_files(people: CliOrg) -> None:
    org = people.org
    other = org.approve(org.submit_request("bob", artifacts=(subject(content=b"other"),)), "alice")
    regular = org.submit_request()
    emergency = org.approve(org.escalate(regular, "alice"), "bob dan")
    org.force("statement", approval("carol", other, org.now, ROLES, "").to_json(), other)
    for request in emergency, other:
        org.force("commit", None, request)
    people.run("bob", "fetch --log log.transfer")

    answer = people.run("rita", "cancel widget@1.0 --yes --from log.transfer --out rita.transfer")

    assert "The bundle of the break-glass release stays valid." in answer.text


def test_a_release_of_other_files_does_not_hide_that_a_cancellation_came_too_late(people: CliOrg) -> None:
    org = people.org
    other = org.approve(org.submit_request("bob", artifacts=(subject(content=b"other"),)), "alice")
    regular = org.submit_request()
    emergency = org.approve(org.escalate(regular, "alice"), "bob dan")

    def commit_both_first(envelope: Envelope) -> None:
        org.force("statement", approval("carol", other, org.now, ROLES, "").to_json(), other)
        for request in emergency, other:
            org.force("commit", None, request)
        org.force("statement", envelope.to_json(), regular)

    people.link.take = commit_both_first
    assert (
        "Too late"
        in people.run("rita", f"cancel widget@1.0 --yes --request {regular.digest}", exit_code=3).text
    )


def test_a_role_that_a_thief_claimed_does_not_replace_a_veto_after_a_promotion(people: CliOrg) -> None:
    org = people.org
    request = org.submit_request()
    planted = SignedItem(envelope=rejection("alice", request, org.now, ROLES))
    write_transfer_file(str(people.directory / "in.transfer"), [planted])
    people.run("alice", "submit in.transfer")
    org.change(signers=(signer("alice", ROLES), *POLICY.signers[1:]))
    org.resume(request)
    people.run("alice", f"reject widget@1.0 --reason Bad --yes --request {request.digest}")
    assert not org.state.open_ceremonies


@pytest.mark.parametrize(
    ("inspection", "option", "is_impossible"),
    [
        (InspectionResult(failed=names("provenance")), "", True),
        (InspectionResult(failed=names("provenance")), "--waive provenance", False),
        (InspectionResult(failed=names("tests")), "", False),
        (InspectionResult.unanswered("It timed out"), "", False),
        (
            InspectionResult(failed=names("provenance"), findings=(warning("provenance-unverified", "No"),)),
            "",
            False,
        ),
    ],
)
def test_a_requester_learns_before_signing_that_the_evidence_prevents_approval(
    people: CliOrg,
    monkeypatch: pytest.MonkeyPatch,
    inspection: InspectionResult,
    option: str,
    is_impossible: bool,
) -> None:
    quorum = (need("engineering"), need("security", checks="provenance"))
    people.org.change(rules=(rule("release", quorum, ROLES, waivable=names("provenance")),))
    monkeypatch.setattr("signer_agent.review.review.inspect_release", lambda *_: inspection)

    text = people.refused("alice", f"request widget@1.0 {ARTIFACT} {option}", "no").text
    assert ("cannot be approved, because it has no passing evidence for provenance" in text) == is_impossible
    assert ("or with --waive provenance" in text) == is_impossible


@pytest.mark.slow
def test_the_error_for_an_sbom_quotes_its_foreign_key(people: CliOrg) -> None:
    people.build(b"""{"bomFormat": "CycloneDX", "it's": 1}""", "w.cdx.json")
    text = people.refused("alice", f"request widget@1.0 {ARTIFACT} --sbom w.cdx.json").text
    assert r"has no top-level key 'it\x27s'" in text


@pytest.mark.parametrize(
    ("failed", "remedy"),
    [("sbom", "--sbom FILE."), ("sbom tests", "--evidence FILE for each passing report and --sbom FILE.")],
)
def test_the_remedy_for_a_failed_check_names_its_option(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, failed: str, remedy: str
) -> None:
    quorum = (need("engineering"), need("security", checks="sbom tests"))
    people.org.change(rules=(rule("release", quorum, ROLES),))
    inspection = InspectionResult(failed=names(failed))
    monkeypatch.setattr("signer_agent.review.review.inspect_release", lambda *_: inspection)
    people.build(cyclonedx(), "empty.cdx.json")
    text = people.refused("alice", f"request widget@1.0 {ARTIFACT} --sbom empty.cdx.json", "no").text
    assert f"Request it with {remedy}" in text
