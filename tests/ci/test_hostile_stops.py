# SPDX-License-Identifier: Apache-2.0
"""A malicious coordinator cannot make reject, cancel, or break-glass promise what they did not do."""

from datetime import UTC, datetime, timedelta

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.statement_checks import read_statement
from quorumseal.replay.vetoes import omitted_vetoes
from quorumseal.rules.delivery import DeliveryState, deliveries_of
from quorumseal.statements.notes import RequestNotes
from tests.harness.documents import ARTIFACT, DAY, GOOD, MINUTE, approval, names, subject
from tests.harness.emergency_org import ALL, APPROVE, ESCALATE, INDEX, REJECT, EmergencyOrg
from tests.harness.emergency_org import team as team

pytestmark = pytest.mark.slow


def log_without_ending(team: EmergencyOrg, envelope: Envelope) -> None:
    """Log an objection, but not the abort entry that should follow it."""
    team.org.now = max(team.org.now, datetime.now(UTC).replace(microsecond=0))
    objection = read_statement(envelope.payload)
    if isinstance(objection, Rejection):
        team.org.force(
            "statement", envelope.to_json(), team.org.state.open_ceremonies[objection.request].request
        )
    else:
        team.org.force("note", envelope.to_json())


def vetoers(team: EmergencyOrg, request: Request) -> set[str]:
    return {veto.signer for veto in omitted_vetoes(request, team.org.store)}


def cosign_all(team: EmergencyOrg) -> None:
    team.org.cosign_checkpoint("alice pub")


def is_due(team: EmergencyOrg, asked: Request) -> bool:
    org = team.org
    (own,) = deliveries_of(org.ceremony_state_of(asked), org.state, org.store, at=org.now + 2 * MINUTE)
    return own.state is DeliveryState.PENDING and own.due is not None


def test_reject_vetoes_the_real_request_although_a_canceled_decoy_is_kept_open(team: EmergencyOrg) -> None:
    decoy = team.force("ci", on_behalf_of="rita", artifacts=(subject(content=b"decoy"),))
    team.link.take = lambda envelope: log_without_ending(team, envelope)
    team.run("bob", f"cancel widget@1.0 --yes --request {decoy.digest}", exit_code=None)
    team.link.take = team.link.take_now
    real = team.org.force_request("ci", on_behalf_of="alice")
    cosign_all(team)
    team.run("bob", f"{REJECT} --yes", exit_code=None)
    assert vetoers(team, real) == {"bob"}


def test_a_confirmed_reject_stops_the_emergency_although_a_vetoed_request_is_kept_open(
    team: EmergencyOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    team.org.force_request("rita", artifacts=(subject(content=b"first try"),))
    team.link.take = lambda envelope: log_without_ending(team, envelope)
    team.run("bob", f"{REJECT} --yes", exit_code=None)
    second = team.org.force_request("alice")
    notes = RequestNotes(deadline=team.org.now + DAY, escalates=second.digest).to_json()
    emergency = team.org.force_request("alice", "break-glass", notes=notes)
    for name in "alice", "carol":
        team.org.force("statement", approval(name, emergency, team.org.now, ALL).to_json(), emergency)
    monkeypatch.setattr(team.link, "cosign", lambda _: None)
    team.link.take = team.link.take_now
    cosign_all(team)
    team.run("bob", f"{REJECT} --yes", exit_code=None)
    assert vetoers(team, second) == {"bob"}
    team.org.wait(5 * MINUTE)
    assert not team.org.ceremony_state_of(emergency).is_committed


def test_an_expired_decoy_does_not_keep_reject_from_vetoing(
    team: EmergencyOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    soon = team.org.now + 10 * MINUTE
    team.force("ci", on_behalf_of="rita", expires=soon, notes=RequestNotes(deadline=soon).to_json())
    team.org.force_request("alice")
    monkeypatch.setattr(team.link, "cosign", lambda _: None)
    team.run("bob", f"{REJECT} --yes", exit_code=None)
    assert all(vetoers(team, ceremony.request) for ceremony in team.ceremony_states())


def test_cancel_is_too_late_if_the_emergency_is_committed_just_before_it(team: EmergencyOrg) -> None:
    team.push()
    team.run("carol", ESCALATE, "yes")
    team.run("bob", APPROVE, "yes")

    def commit_first(envelope: Envelope) -> None:
        team.org.wait(MINUTE)
        team.link.take_now(envelope)
        cosign_all(team)

    team.link.take = commit_first
    answer = team.run("alice", "cancel widget@1.0", "yes", exit_code=None)
    waited = team.run("alice", "wait --confirmed --timeout 0", exit_code=None)
    assert team.ceremony_states()[1].is_committed
    assert answer.exit == 3
    assert waited.exit == 3


def test_cancel_does_not_promise_to_stop_the_delivery_of_a_detached_emergency(team: EmergencyOrg) -> None:
    regular = team.push()
    team.run("alice", ESCALATE, "yes")
    team.run("bob", APPROVE, "yes")
    team.org.wait(MINUTE)
    emergency = team.ceremony_states()[1].request
    team.org.force("abort", {"ending": "expired"}, regular)
    cosign_all(team)
    team.run("alice", "request widget@1.0", "yes")
    refused = team.run("alice", "cancel widget@1.0", exit_code=3)
    again = team.ceremony_states()[-1].request
    assert again.digest[7:19] in refused.text
    notes = RequestNotes(deadline=team.org.now + DAY, escalates=again.digest).to_json()
    team.org.force(
        "abort", {"ending": "void"}, team.force("ci", "break-glass", on_behalf_of="alice", notes=notes)
    )
    confirm_every_statement(team)
    answer = team.run("alice", f"cancel widget@1.0 --request {again.digest}", "yes", exit_code=3)
    assert is_due(team, emergency)
    assert "any delivery that has not started" not in answer.text
    assert "The bundle of the break-glass release stays valid" in answer.text


def test_replacing_the_files_ends_the_emergency_for_the_old_files(team: EmergencyOrg) -> None:
    regular = team.push()
    team.run("alice", ESCALATE, "yes")
    emergency = team.ceremony_states()[1].request
    team.org.force("abort", {"ending": "expired"}, regular)
    team.run("alice", "request widget@1.0", "yes")
    team.build(b"fixed")
    team.run("alice", f"request widget@1.0 {ARTIFACT}", "yes")
    assert team.org.ceremony_state_of(emergency).ending is EndReason.CANCELED


def test_nothing_from_a_forged_job_request_is_copied_into_the_signed_emergency(team: EmergencyOrg) -> None:
    notes = RequestNotes(deadline=team.org.now + DAY, ticket="CHG-666")
    team.force("ci", on_behalf_of="alice", notes=notes.to_json())
    team.build(GOOD)
    team.run("alice", f"{ESCALATE} {ARTIFACT} --yes")
    signed = team.ceremony_states()[-1]
    assert signed.request.signer == "alice"
    assert "ticket" not in (signed.request.notes or {})


def test_break_glass_does_not_call_an_aborted_request_a_regular_release(team: EmergencyOrg) -> None:
    regular = team.push()

    def abort_afterward(envelope: Envelope) -> None:
        team.link.take_now(envelope)
        team.org.force("abort", {"ending": "expired"}, regular)

    team.link.take = abort_afterward
    answer = team.run("alice", ESCALATE, "yes", exit_code=None)
    assert answer.exit == 3
    assert "No emergency was requested" in answer.text


def confirm_every_statement(team: EmergencyOrg) -> None:
    def take(envelope: Envelope) -> None:
        team.link.take_now(envelope)
        cosign_all(team)

    team.link.take = take


def release(team: EmergencyOrg) -> None:
    team.push()
    for name in "alice", "bob", "carol":
        team.run(name, APPROVE, "yes")
    cosign_all(team)


def test_canceling_a_request_for_a_new_target_is_not_too_late(team: EmergencyOrg) -> None:
    release(team)
    targets = INDEX, replace(INDEX, name="second", location="pypi:other")
    team.org.change(notes=replace(team.org.settings, targets=targets).to_json())
    team.org.submit_request("rita")
    confirm_every_statement(team)
    team.run("rita", "cancel widget@1.0", "yes")
    team.run("bob", "wait --confirmed --timeout 0")


def test_a_thiefs_canceled_duplicate_does_not_make_a_colleagues_veto_too_late(team: EmergencyOrg) -> None:
    team.ship()
    team.org.submit_request("alice", version="2.0")
    confirm_every_statement(team)
    team.run("bob", "reject widget@2.0 --reason Malware. --yes")
    team.org.cancel(team.org.submit_request("rita"), "rita")
    cosign_all(team)
    team.run("bob", "wait --confirmed --timeout 0")


@pytest.mark.parametrize(("line", "exit_code"), [(REJECT, 2), ("cancel widget@1.0", 3)])
def test_an_old_stop_is_not_reported_again_if_the_requesters_key_is_blocked(
    team: EmergencyOrg, monkeypatch: pytest.MonkeyPatch, line: str, exit_code: int
) -> None:
    old = team.org.force_request("rita", artifacts=(subject(content=b"first try"),))
    team.link.take = lambda envelope: log_without_ending(team, envelope)
    team.run("bob", line, "yes", exit_code=None)
    monkeypatch.setattr(team.org, "submit", lambda envelope: team.org.force("note", envelope.to_json()))
    team.org.block("rita", "rita")
    cosign_all(team)
    assert old.digest in team.org.state.open_ceremonies
    assert "Nothing was signed" in team.run("bob", line, exit_code=exit_code).text


def test_hold_does_not_report_a_request_that_is_not_in_the_log(team: EmergencyOrg) -> None:
    release(team)
    team.link.take = lambda _: None
    team.run("bob", "hold widget@1.0 --reason Bad. --yes", exit_code=None)
    theirs = team.org.submit_request("rita", "hold")

    def swallow(envelope: Envelope) -> None:
        if b"approv" in envelope.payload and theirs.digest in team.org.state.open_ceremonies:
            team.org.force("abort", {"ending": "expired"}, theirs)

    team.link.take = swallow
    answer = team.run("bob", "hold widget@1.0 --reason Bad. --yes", exit_code=None)
    assert answer.exit
    assert "You requested" not in answer.text


def test_canceling_a_replayed_request_is_too_late_if_the_emergency_is_committed_first(
    team: EmergencyOrg,
) -> None:
    first = team.push()
    team.run("carol", ESCALATE, "yes")
    team.run("bob", APPROVE, "yes")
    team.org.force("abort", {"ending": "expired"}, first)
    team.force("ci", on_behalf_of="alice", notes=first.notes)

    def commit_first(envelope: Envelope) -> None:
        team.org.wait(MINUTE)
        team.link.take_now(envelope)
        cosign_all(team)

    team.link.take = commit_first
    assert (
        "This ends the request for the break-glass"
        in team.run("alice", "cancel widget@1.0", "yes", exit_code=3).text
    )
    assert (
        "quorumseal revoke widget@1.0" in team.run("alice", "wait --confirmed --timeout 0", exit_code=3).text
    )


@pytest.mark.policy(regular={"veto": names("engineering")})
def test_an_old_rejection_that_made_the_quorum_impossible_is_not_reported_again(team: EmergencyOrg) -> None:
    team.org.force_request("rita", artifacts=(subject(content=b"first try"),))
    team.link.take = lambda envelope: log_without_ending(team, envelope)
    team.run("bob", f"{REJECT} --yes", exit_code=None)
    cosign_all(team)
    assert "you have not rejected a regular release" in team.run("bob", f"{REJECT} --yes", exit_code=3).text


def test_a_veto_after_the_emergency_prevents_reuse_although_it_answered_a_decoy(team: EmergencyOrg) -> None:
    team.ship()
    decoy = team.force("ci", on_behalf_of="rita", artifacts=(subject(content=b"decoy"),))
    team.link.take = lambda envelope: log_without_ending(team, envelope)
    team.run("bob", f"{REJECT} --yes --request {decoy.digest}", exit_code=None)
    team.link.take = team.link.take_now
    assert vetoers(team, decoy) == {"bob"}
    for ceremony in [*team.org.state.open_ceremonies.values()]:
        team.org.force("abort", {"ending": "rejected"}, ceremony.request)
    assert "cannot be reused" in team.run("alice", "request widget@1.0 --yes", exit_code=3).text


@pytest.mark.parametrize("duration", [DAY, 3 * DAY])
def test_a_hold_that_is_nearly_over_neither_replaces_nor_confirms_a_new_one(
    team: EmergencyOrg, duration: timedelta
) -> None:
    rules = (
        replace(rule, duration=duration) if rule.action == "hold" else rule
        for rule in team.org.state.policy.rules
    )
    team.org.change(rules=tuple(rules))
    release(team)
    old = team.force(
        "alice", "hold", signed_at=team.org.now - duration + 10 * MINUTE, expires=team.org.now + 3 * DAY
    )
    team.org.approve(old, "alice", ALL)
    assert "waiting for you" not in team.run("bob", "hold widget@1.0 --reason Malware.", "yes").text
    team.org.approve(old, "rita", ALL)
    cosign_all(team)
    assert team.summary()[1:] == ["hold alice rita committed", "hold bob open"]
    assert "has not taken effect" in team.run("bob", "wait --confirmed --timeout 0", exit_code=3).text


@pytest.mark.parametrize("is_approved", [True, False])
def test_a_revocation_that_is_planted_during_the_prompt_is_never_approved_silently(
    team: EmergencyOrg, is_approved: bool
) -> None:
    release(team)

    def plant() -> str:
        team.org.approve(team.org.submit_request("alice", "revoke"), "alice" if is_approved else "", ALL)
        return "yes"

    asked = team.run("bob", "revoke widget@1.0 --reason Unsure.", plant).text
    canceled = team.run("bob", "cancel widget@1.0", "yes", exit_code=None).text
    assert team.summary()[1] == ("revoke alice bob open" if is_approved else "revoke open")
    assert ("Your approval also goes to the same request by alice" in asked) == is_approved
    assert ("does not withdraw your approval of the same request by alice" in canceled) == is_approved


def test_an_interrupted_hold_does_not_suggest_a_revocation(team: EmergencyOrg) -> None:
    release(team)
    team.run("bob", "hold widget@1.0 --reason Unsure.", "yes")
    team.org.change()
    team.run("alice", "hold widget@1.0 --reason Unsure.", "yes")
    assert "quorumseal hold widget@1.0" in team.run("bob", "approve", exit_code=2).text


@pytest.mark.parametrize(("who", "files"), [("alice", ""), ("bob", " FILE")])
def test_publish_tells_only_the_author_to_request_a_new_target_without_files(
    team: EmergencyOrg, who: str, files: str
) -> None:
    team.org.approve(team.push(), "alice bob carol", ALL)
    cosign_all(team)
    targets = (replace(INDEX, location="pypi:other"),)
    team.org.change(notes=replace(team.org.settings, targets=targets).to_json())

    assert team.refused(who, "publish widget@1.0").err.endswith(f"quorumseal request widget@1.0{files}\n")
