# SPDX-License-Identifier: Apache-2.0
"""A malicious requester or coordinator gets no signature out of an emergency that its signer did not mean."""

import pytest

from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.statements.notes import RequestNotes
from tests.harness.documents import (
    ARTIFACT,
    DAY,
    GOOD,
    HOUR,
    MINUTE,
    approval,
    names,
    need,
    rejection,
    subject,
)
from tests.harness.emergency_org import ALL, APPROVE, ESCALATE, REJECT, EmergencyOrg
from tests.harness.emergency_org import team as team

pytestmark = pytest.mark.slow


def test_an_escalation_between_review_and_approve_with_yes_gets_only_the_regular_approval(
    team: EmergencyOrg,
) -> None:
    regular = team.push()
    team.run("bob", "review widget@1.0")
    emergency = team.escalate(regular)
    team.run("bob", f"{APPROVE} --yes")
    assert team.summary() == ["release bob open", "break-glass open"]
    assert emergency.digest[7:19] in team.refused("bob", f"{APPROVE} --yes", exit_code=2).text
    team.run("carol", f"{APPROVE} --yes --request {emergency.digest}")
    assert team.summary() == ["release bob open", "break-glass carol open"]


def test_a_forged_job_request_is_not_taken_over_and_each_person_needs_their_own_copies(
    team: EmergencyOrg,
) -> None:
    team.push(token=b"forged")
    assert team.refused("alice", ESCALATE).code == "job.token"
    team.build(GOOD)
    assert team.refused("alice", ESCALATE).code == "job.token"
    text = team.run("alice", f"{ESCALATE} {ARTIFACT}", "yes").text
    assert "You will sign only the emergency" in text
    assert "that CI requested" not in text
    (team.directory / ARTIFACT).unlink()
    assert team.refused("bob", APPROVE).code == "job.token"
    team.build(GOOD)
    team.run("bob", f"{APPROVE} {ARTIFACT}", "yes")
    assert team.summary() == ["release open", "break-glass alice bob open"]


def test_request_does_not_report_a_forged_job_request_as_a_success(team: EmergencyOrg) -> None:
    team.push(token=b"forged")
    assert team.refused("alice", "request widget@1.0 --yes").code == "job.token"


def test_an_emergency_that_the_coordinator_signs_with_the_jobs_key_downloads_nothing(
    team: EmergencyOrg,
) -> None:
    notes = RequestNotes(deadline=team.org.now + DAY, escalates=team.push().digest).to_json()
    forged = team.force("ci", "break-glass", on_behalf_of="alice", notes=notes)
    team.run("bob", f"review widget@1.0 --request {forged.digest}")
    assert "download" not in team.link.calls


def test_a_planted_request_is_taken_over_only_with_a_warning_and_never_by_a_script(
    team: EmergencyOrg,
) -> None:
    team.org.submit_request("rita")
    warning = "These files come from rita, and nothing proves that CI built them."
    team.refused("alice", f"{ESCALATE} --yes", exit_code=2)
    assert warning in team.run("alice", ESCALATE, "yes").text
    assert warning in team.refused("bob", APPROVE, "", exit_code=3).text


def test_a_waiver_in_the_regular_request_is_not_approved_along_with_the_emergency(team: EmergencyOrg) -> None:
    team.org.submit_request("rita", waivers=names("tests"))
    assert "has a waiver or a lift that the emergency lacks" in team.run("alice", ESCALATE, "yes").text
    team.run("bob", APPROVE, "yes")
    assert team.summary() == ["release open", "break-glass alice bob open"]


@pytest.mark.policy(emergency={"requester_counts": False})
def test_the_pusher_cannot_approve_the_escalation_if_the_rule_excludes_requesters(team: EmergencyOrg) -> None:
    emergency = team.escalate(team.push())
    assert team.refused("alice", f"{APPROVE} --request {emergency.digest}").code == "decision.not_allowed"
    team.run("alice", APPROVE, "yes")
    assert team.summary() == ["release alice open", "break-glass open"]


def test_an_emergency_without_a_link_is_a_competing_request_with_a_warning(team: EmergencyOrg) -> None:
    team.push()
    unlinked = team.org.submit_request("rita", "break-glass")
    assert "2 competing requests" in team.refused("bob", APPROVE, exit_code=2).text
    assert "not-linked" in team.refused("bob", f"{APPROVE} --yes --request {unlinked.digest}").text


def test_a_backdated_emergency_is_joined_only_with_a_warning(team: EmergencyOrg) -> None:
    regular = team.push()
    team.escalate(regular, signed_at=team.org.now - 3 * DAY + 3 * HOUR)
    assert "ends-soon" in team.refused("bob", f"{ESCALATE} --yes --request {regular.digest}").text


def test_a_colleague_cancels_a_decoy_without_ending_the_emergency(team: EmergencyOrg) -> None:
    team.escalate(team.push(), "alice")
    decoy = team.org.submit_request("rita")
    team.refused("alice", "cancel widget@1.0", exit_code=2)
    team.run("bob", f"cancel widget@1.0 --yes --request {decoy.digest}", exit_code=5)
    assert team.summary() == ["release open", "break-glass open", "release bob cancelled"]


def test_a_script_cancels_someone_elses_request_only_by_its_id(team: EmergencyOrg) -> None:
    team.push()
    team.paste("bob", team.refused("bob", "cancel widget@1.0 --yes", exit_code=2), exit_code=5)
    assert "was canceled by bob" in team.run("carol", "show widget@1.0").text


@pytest.mark.policy(regular={"veto": names("security"), "quorum": (need("everyone", 3),)})
def test_reject_ends_an_emergency_that_appears_during_its_prompt(team: EmergencyOrg) -> None:
    regular = team.push()

    def reveal_emergency() -> str:
        team.escalate(regular)
        return "yes"

    team.run("carol", REJECT, reveal_emergency, exit_code=5)
    assert team.summary() == ["release carol open", "break-glass rejected"]


@pytest.mark.policy(regular={"veto": names("security"), "quorum": (need("everyone", 3),)})
@pytest.mark.parametrize("dropped", [0, 1])
def test_reject_fails_if_the_coordinator_logs_only_one_of_two_rejections(
    team: EmergencyOrg, dropped: int
) -> None:
    team.escalate(team.push())
    takes = [team.link.take_now, team.link.take_now]
    takes[dropped] = lambda envelope: None  # noqa: ARG005
    team.link.take = lambda envelope: takes.pop(0)(envelope)
    assert "Do NOT rely on it" in team.run("carol", f"{REJECT} --yes", exit_code=3).text


def test_an_earlier_veto_is_not_reported_as_a_success_while_a_new_request_may_be_hidden(
    team: EmergencyOrg,
) -> None:
    team.org.reject(team.push(), "bob", ALL)
    team.org.cosign_checkpoint("alice pub")
    assert "Confirmed" not in team.run("bob", f"{REJECT} --yes", exit_code=5).text


@pytest.mark.parametrize("options", ["", "--no-approve"])
def test_a_hold_pauses_the_delivery_even_if_a_thief_cancels_the_request_that_it_joined(
    team: EmergencyOrg, options: str
) -> None:
    team.org.approve(team.push(), "alice bob carol", ALL)
    decoy = team.org.submit_request("rita", "hold", artifacts=(subject(),))
    team.run("bob", f"hold widget@1.0 --reason Malware. --yes {options}")
    team.org.cancel(decoy, "rita")
    assert "someone has asked to hold or revoke the release" in team.run("carol", "show widget@1.0").text


def test_a_backdated_hold_does_not_take_the_place_of_a_real_one(team: EmergencyOrg) -> None:
    team.org.approve(team.push(), "alice bob carol", ALL)
    decoy = team.org.submit_request("rita", "hold", signed_at=team.org.now - 3 * DAY + 3 * HOUR)
    team.org.approve(decoy, "rita", ALL, notes=None)
    assert "has other files or warnings" in team.run("bob", "hold widget@1.0 --reason Malware. --yes").text
    assert team.summary()[1:] == ["hold rita open", "hold bob open"]


@pytest.mark.parametrize("action", ["release", "break-glass"])
@pytest.mark.parametrize("line", [ESCALATE, "request widget@1.0"])
def test_files_that_were_planted_and_have_expired_do_not_get_another_author(
    team: EmergencyOrg, action: str, line: str
) -> None:
    team.org.force("abort", {"ending": "expired"}, team.org.submit_request("rita", action))
    assert team.refused("alice", line).code_and_cause == "request.not_repeatable author"


def test_files_that_are_swapped_during_the_prompt_are_not_offered_at_a_second_prompt(
    team: EmergencyOrg,
) -> None:
    regular = team.push()

    def swap() -> str:
        team.org.submit(rejection("carol", regular, team.org.now, ALL, notes={"cancels": True}))
        team.org.submit_request("carol", artifacts=(subject(content=b"worm"),))
        return "yes"

    assert team.refused("alice", ESCALATE, swap).code == "review.other"


@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_a_decoy_that_is_canceled_at_the_last_moment_does_not_prevent_a_stop(
    team: EmergencyOrg, action: str
) -> None:
    team.org.approve(team.push(), "alice bob carol", ALL)
    decoy = team.org.submit_request("rita", action)

    def cancel_first(envelope: Envelope) -> None:
        if decoy.digest in team.org.state.open_ceremonies:
            team.org.cancel(decoy, "rita")
        team.link.take_now(envelope)

    team.link.take = cancel_first
    team.run("bob", f"{action} widget@1.0 --reason Malware.", "yes")
    assert team.summary()[1:] == [f"{action} rita cancelled", f"{action} bob open"]


def test_the_screen_shows_the_earliest_end_of_a_veto_window(team: EmergencyOrg) -> None:
    regular = team.push()
    old = team.escalate(regular)
    new = team.escalate(regular, "alice")
    team.org.approve(new, "alice bob", ALL)
    team.org.wait(MINUTE / 2)
    due = team.org.record().request(new.digest).veto_deadline
    for name in "alice", "bob":
        team.org.submit(approval(name, old, team.org.now, ALL))
    record = team.org.record()
    assert [request.veto_deadline for request in record.open_requests] == [due] == [record.verdict.until]


@pytest.mark.parametrize("has_request", [True, False])
def test_nobody_gives_way_to_a_thiefs_emergency_without_a_link(team: EmergencyOrg, has_request: bool) -> None:
    if has_request:
        team.push()
    team.build(GOOD)

    def let_thief_win(envelope: Envelope) -> None:
        if b'"break-glass"' in envelope.payload:
            team.link.take = team.link.take_now
            team.org.submit_request("rita", "break-glass")
        team.link.take_now(envelope)

    team.link.take = let_thief_win
    team.run("bob", f"{ESCALATE} {ARTIFACT}", "yes")
    assert team.summary() == ["release bob open", "break-glass open", "break-glass bob open"]
