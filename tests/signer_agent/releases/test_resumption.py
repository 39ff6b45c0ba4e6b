# SPDX-License-Identifier: Apache-2.0
"""After a policy change, one command resumes a person's requests and one renews a person's approvals."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.log_state import LogState
from quorumseal.statements.notes import decision_notes, require_readable
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, approval, need, rule, sign, signer, subject
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, ROLES, SETTINGS
from tests.harness.keys import key

pytestmark = pytest.mark.slow

WITHOUT_DAN: dict[str, Any] = {
    "signers": tuple(person for person in POLICY.signers if person.name != "dan"),
    "notes": replace(
        SETTINGS, agents=tuple(agent for agent in SETTINGS.agents if agent.name != "dan")
    ).to_json(),
}


@pytest.fixture
def approved(people: CliOrg) -> CliOrg:
    """rita has requested widget 1.0 with a reason, and alice has approved it."""
    people.run("rita", f"request widget@1.0 {ARTIFACT} --reason Faster. --yes")
    people.run("alice", "approve widget@1.0 --reason Reviewed. --yes")
    return people


def left_out(people: CliOrg, who: str, command: str = "approve") -> list[str]:
    return [*people.refused(who, f"{command} --reapprove --yes --json").json["left_out"].values()]


def drop_rejection(people: CliOrg, who: str) -> None:
    """Have someone object to the request, and drop that objection whenever it is sent."""
    dropped: list[Envelope] = []
    people.link.take = dropped.append
    digest = people.ceremony_states()[-1].request.digest
    people.run(who, f"reject widget@1.0 --reason Broken. --yes --request {digest}", exit_code=3)
    people.link.take = lambda sent: None if sent in dropped else people.link.take_now(sent)


def end_request(people: CliOrg, ending: str) -> None:
    if ending == "policy change":
        people.org.change()
    else:
        people.org.reject(people.ceremony_states()[-1].request, "rita")


def revoke_dans_key(people: CliOrg, good_until: str) -> None:
    people.org.change(revoked_keys=(RevokedKey(id=key("dan").id, good_until=good_until),), **WITHOUT_DAN)


def test_41_requests_continue_with_one_command_per_person_after_somebody_is_removed(people: CliOrg) -> None:
    org, versions = people.org, [f"1.{number}" for number in range(1, 42)]
    for version in versions:
        people.build(version.encode())
        people.run("rita", f"request widget@{version} {ARTIFACT} --yes")
        people.run("alice", f"approve widget@{version} --yes")
    (people.directory / ARTIFACT).unlink()
    org.change(**WITHOUT_DAN)

    people.run("rita", "request --reapprove --yes")
    assert [
        ceremony_state.request.version for ceremony_state in org.state.open_ceremonies.values()
    ] == versions
    listed = people.run("alice", "list")
    assert "you can renew 41 of your approvals" in listed.text
    assert listed.out.endswith("quorumseal approve --reapprove\n")
    people.run("alice", "approve --reapprove --yes")
    for ceremony_state in [*org.state.open_ceremonies.values()]:
        assert org.ceremony_state_of(org.approve(ceremony_state.request, "carol")).is_committed
    people.refused("rita", "request --reapprove", exit_code=0)
    people.refused("alice", "approve --reapprove", exit_code=0)


def test_list_wait_and_show_name_the_command_and_the_record_shows_the_renewal(approved: CliOrg) -> None:
    approved.org.change()
    for command, exit_code in (("list", 0), ("wait widget@1.0", 3), ("show widget@1.0", 0)):
        answer = approved.run("rita", command, exit_code=exit_code)
        assert "interrupted by a policy change" in answer.text
        assert answer.out.endswith("quorumseal request --reapprove\n")
    assert "must first be resumed" in approved.refused("alice", "approve --reapprove", exit_code=0).text
    assert (
        "To resume the request under the new policy, ask rita to run"
        in approved.run("alice", "show widget@1.0").text
    )
    assert "You resumed the request" in approved.run("rita", "request widget@1.0", "yes").text
    assert approved.run("alice", "show widget@1.0").out.endswith("quorumseal approve --reapprove\n")
    approved.refused("bob", "approve --reapprove --yes", exit_code=0)
    approved.run("alice", "approve --reapprove --yes")

    original, renewal = (
        ceremony_state.ceremony.decisions[0].decision for ceremony_state in approved.ceremony_states()
    )
    expected = replace(require_readable(decision_notes(original)), renews=original.digest)
    assert decision_notes(renewal) == expected
    shown = approved.run("carol", "show widget@1.0").text
    assert "alice (renewed)" in shown
    assert "alice renewed their approval without a new review" in shown


@pytest.mark.policy(
    rules=tuple(
        rule(action, QUORUM, REQUESTER_ROLES, requester_counts=True) for action in ("release", "revoke")
    )
)
@pytest.mark.parametrize(("option", "signers"), [("", ["bob"]), ("--no-approve", [])])
def test_a_requester_who_can_approve_resumes_and_renews_a_revocation_with_one_confirmation(
    people: CliOrg, option: str, signers: list[str]
) -> None:
    people.org.release()
    people.run("bob", "revoke widget@1.0 --reason Broken. --yes")
    people.org.change()
    people.run("bob", f"request --reapprove {option}", "yes")
    assert (people.ceremony_states()[-1].ending, people.signers()) == (None, signers)


def test_a_request_with_other_files_is_left_out_for_a_review(approved: CliOrg) -> None:
    approved.org.change()
    approved.build(b"other")
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --reason Faster. --yes")
    answer = approved.refused("alice", "approve --reapprove --yes")
    assert "not an unchanged continuation" in answer.text
    assert "quorumseal approve widget@1.0 --request" in answer.out.splitlines()[-1]


@pytest.mark.parametrize(("who", "command"), [("alice", "approve"), ("rita", "request")])
def test_a_rejection_that_the_coordinator_dropped_is_not_undone(
    approved: CliOrg, who: str, command: str
) -> None:
    drop_rejection(approved, who)
    approved.org.change()
    assert "the request can be resumed" in approved.run(who, "list").text
    if who == "alice":
        approved.run("rita", "request --reapprove --yes")
    assert left_out(approved, who, command) == ["decision.final"]


@pytest.mark.parametrize("ending", ["policy change", "cancellation"])
def test_a_dropped_veto_is_reported_when_another_request_releases_the_same_files(
    approved: CliOrg, ending: str
) -> None:
    drop_rejection(approved, "carol")
    end_request(approved, ending)
    approved.run("carol", "list")
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    assert "Your veto of widget 1.0 is NOT in the log" in approved.run("carol", "list").text
    approved.org.approve(approved.ceremony_states()[-1].request, "alice dan")
    for _ in range(2):
        assert "never reached the log, and the request was APPROVED" in approved.run("carol", "list").text


@pytest.mark.parametrize("ending", ["policy change", "cancellation"])
def test_an_invalidated_release_that_the_signer_rejected_is_not_reapproved(
    people: CliOrg, ending: str
) -> None:
    good_until = people.org.state.witness_state.head
    people.org.release(by="bob dan")
    revoke_dans_key(people, good_until)
    people.run("rita", "request --reapprove --yes")
    people.run("alice", "approve --reapprove --yes --accept-warnings not-approved-by-you")
    drop_rejection(people, "alice")
    end_request(people, ending)
    assert "APPROVED" not in people.run("alice", "list").text
    people.run("rita", "request --reapprove --yes")
    accepting = "approve --accept-warnings rejected-by-you,not-approved-by-you"
    assert left_out(people, "alice", accepting) == ["review.warnings"]
    people.refused("alice", f"{accepting} --reapprove --yes --reason Hurry.", exit_code=2)


@pytest.mark.parametrize("content", [GOOD, b"fixed"])
def test_approving_a_new_request_after_a_dropped_veto_needs_a_reason(
    approved: CliOrg, content: bytes
) -> None:
    drop_rejection(approved, "carol")
    end_request(approved, "cancellation")
    approved.build(content)
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    approved.run("alice", "approve widget@1.0 --yes")

    refused = approved.run("carol", "approve widget@1.0 --yes", exit_code=3)
    assert "carol rejected this version, but that rejection is not in the log" in refused.text
    assert approved.signers() == ["alice"]

    approved.paste("carol", refused)
    assert approved.ceremony_states()[-1].is_committed


def test_canceling_a_request_in_the_objectors_name_does_not_erase_a_dropped_veto(approved: CliOrg) -> None:
    drop_rejection(approved, "carol")
    end_request(approved, "policy change")
    approved.org.submit_request("ci", on_behalf_of="carol")
    approved.run("carol", "cancel widget@1.0 --yes")
    approved.run("carol", "list")
    approved.org.approve(approved.org.submit_request("rita"), "alice dan")
    assert "never reached the log, and the request was APPROVED" in approved.run("carol", "list").text


def test_approving_a_fixed_build_keeps_the_dropped_veto_of_the_bad_one(people: CliOrg) -> None:
    def request_build(content: bytes) -> None:
        people.build(content)
        people.run("rita", f"request widget@1.0 {ARTIFACT} LICENSE --yes")

    people.build(b"MIT", "LICENSE")
    request_build(b"evil")
    drop_rejection(people, "carol")
    end_request(people, "policy change")
    request_build(GOOD)
    people.run("carol", "approve widget@1.0 --accept-warnings rejected-by-you --reason Fixed. --yes")
    end_request(people, "cancellation")
    request_build(b"evil")
    assert "carol rejected this version" in people.run("carol", "approve widget@1.0 --yes", exit_code=3).text


@pytest.mark.parametrize("who", ["carol", "rita"], ids=["veto", "cancellation"])
def test_a_logged_rejection_of_the_resumed_request_replaces_the_dropped_one(
    approved: CliOrg, who: str
) -> None:
    drop_rejection(approved, who)
    approved.org.change()
    approved.org.resume(approved.ceremony_states()[-1].request)
    approved.run(who, "reject widget@1.0 --reason Broken. --yes")
    assert "rejection" not in approved.run(who, "list").text


def test_a_dropped_cancellation_does_not_object_to_the_requesters_new_request(approved: CliOrg) -> None:
    drop_rejection(approved, "rita")
    approved.org.change()
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    approved.org.approve(approved.ceremony_states()[-1].request)
    assert "APPROVED" not in approved.run("rita", "list").text


def test_an_approval_is_not_renewed_if_its_baseline_release_became_invalid(people: CliOrg) -> None:
    good_until = people.org.state.witness_state.head
    people.org.release("0.9", by="bob dan")
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    people.run("alice", "approve widget@1.0 --yes")
    revoke_dans_key(people, good_until)
    people.org.resume(people.ceremony_states()[-1].request)
    assert "may have been compared with" in people.refused("alice", "approve --reapprove --yes").text


def test_an_invalidated_release_with_unreadable_notes_does_not_block_the_others(people: CliOrg) -> None:
    org, good_until = people.org, people.org.state.witness_state.head
    org.release(by="alice dan")
    unreadable = org.force_request("bob", version="6.6", notes={"future_field": 1})
    for name in ("alice", "dan"):
        org.force("statement", approval(name, unreadable, org.now, ROLES).to_json(), unreadable)
    org.force("commit", None, unreadable)
    org.cosign_checkpoint()
    org.submit_request(version="2.0")
    revoke_dans_key(people, good_until)
    answer = people.run("rita", "request --reapprove --yes --json", exit_code=3)
    assert answer.json["left_out"] == {"widget@6.6": "statement.unreadable"}
    assert {ceremony_state.request.version for ceremony_state in org.state.open_ceremonies.values()} == {
        "1.0",
        "2.0",
    }


def test_a_new_warning_in_the_log_needs_a_new_review(approved: CliOrg) -> None:
    approved.org.change()
    approved.run("rita", "request --reapprove --yes")
    approved.org.release("2.0")
    assert (
        "new warnings since you approved it: lower-version"
        in approved.refused("alice", "approve --reapprove --yes").text
    )


def test_a_colleagues_warning_needs_a_new_review_only_from_those_who_have_not_seen_it(people: CliOrg) -> None:
    people.org.change(
        rules=(rule("release", (need("engineering", 2), need("security", 2)), REQUESTER_ROLES),)
    )
    people.org.submit_request()
    people.run("alice", "approve widget@1.0 --yes")
    (people.directory / ARTIFACT).unlink()
    people.run("bob", "approve widget@1.0 --accept-warnings files-missing --reason Trusted. --yes")
    people.build(GOOD)
    people.run("carol", "approve widget@1.0 --accept-warnings colleague-warned --reason Seen. --yes")
    people.org.change()
    people.run("rita", "request --reapprove --yes")
    for name in ("bob", "carol"):
        people.run(name, "approve --reapprove --yes")
    assert left_out(people, "alice") == ["review.warnings"]


def test_a_check_that_the_new_policy_adds_is_not_claimed(approved: CliOrg) -> None:
    quorum = (replace(need("engineering"), checks=frozenset({"scan"})), need("security"))
    approved.org.change(rules=(rule("release", quorum, REQUESTER_ROLES),))
    approved.run("rita", "request --reapprove --yes")
    assert left_out(approved, "alice") == ["decision.checks"]
    assert "requires the check scan" in approved.refused("alice", "approve --reapprove --yes").text


def test_an_approval_is_not_renewed_in_a_role_that_the_signer_has_gained(approved: CliOrg) -> None:
    approved.org.change(signers=(signer("alice", "security"), *POLICY.signers[1:]))
    approved.run("rita", "request --reapprove --yes")
    assert left_out(approved, "alice") == ["decision.not_allowed"]
    assert "alice has no role" in approved.refused("alice", "approve --reapprove --yes").text


def test_a_break_glass_request_or_one_by_another_key_of_the_signer_is_not_resumed(people: CliOrg) -> None:
    people.org.submit_request("dan/spare")
    people.org.submit_request("dan", "break-glass", "2.0")
    people.org.change()
    answer = people.refused("dan", "request --reapprove --yes")
    assert "You signed the original request with another key" in answer.text
    assert "widget 2.0 cannot be resumed" in answer.text


def test_air_gapped_signers_resume_and_renew_once(approved: CliOrg) -> None:
    approved.org.change()
    for who, command in (("rita", "request"), ("alice", "approve")):
        approved.run("bob", "fetch --log log.transfer")
        for _ in range(2):
            approved.run(who, f"{command} --reapprove --yes --from log.transfer --out {who}.transfer")
        approved.run("bob", f"submit {who}.transfer")
    assert (len(approved.ceremony_states()), approved.signers()) == (2, ["alice"])


def test_an_interrupted_request_for_other_files_does_not_block_a_ratification(people: CliOrg) -> None:
    people.org.submit_request(by="rita", artifacts=(subject(content=b"first try"),))
    people.org.change()
    people.org.release(action="break-glass")
    people.run("rita", "request widget@1.0 --yes")
    assert people.ceremony_states()[-1].request.artifacts == (subject(),)


def test_resuming_a_request_shows_its_files_and_warns_of_its_lift(people: CliOrg) -> None:
    people.org.release()
    people.org.release(action="revoke")
    people.run("rita", f"request widget@1.0 {ARTIFACT} --lift --yes")
    people.org.change()
    shown = people.run("rita", "request widget@1.0", "yes").text
    assert people.ceremony_states()[-1].request.lifts
    assert f"Files {ARTIFACT} ! The request lifts a revocation" in shown


def test_the_json_of_a_reapproval_does_not_let_one_confirmed_revocation_speak_for_another(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LogState, "shortfalls", lambda *_: [])  # Every logged stop is confirmed at once.
    requests = []
    for version in "1.0", "2.0":
        files = (subject(content=version.encode()),)
        people.org.release(version, artifacts=files)
        requests.append(people.org.submit_request("rita", "revoke", version, artifacts=files))
        people.run("alice", f"revoke --reason Bad. widget@{version} --yes --request {requests[-1].digest}")
    people.org.change()
    completed, still_open = map(people.org.resume, requests)
    people.run("carol", f"revoke --reason Bad. widget@1.0 --yes --request {completed.digest}")
    answer = people.run("alice", "approve --reapprove --yes --json").json
    assert [*people.org.state.open_ceremonies] == [still_open.digest]
    assert answer == {"done": True, "left_out": {}}
    refusal = people.refused("alice", "wait --confirmed --timeout 0 --json").json
    assert refusal["reason"] == "Your request to revoke widget@2.0 has not taken effect"


def test_a_dropped_cancellation_objects_to_the_requesters_older_request(people: CliOrg) -> None:
    withheld = people.org.draft()
    retry = people.org.submit_request()
    drop_rejection(people, "rita")
    people.org.force("abort", {"ending": "void"}, retry)

    people.org.submit(sign(withheld, "rita"))
    people.org.approve(withheld)

    assert "the request was APPROVED" in people.run("rita", "list").text
