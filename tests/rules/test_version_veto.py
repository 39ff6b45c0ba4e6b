# SPDX-License-Identifier: Apache-2.0
"""The rules for a ``Veto``, and for the endings that signed statements give a request."""

from typing import Any

import pytest

from quorumseal.kernel.policy import Action, RevokedKey
from quorumseal.kernel.statements import Request
from quorumseal.record.release_record import ReleaseState
from quorumseal.replay.ceremony_state import EndReason, ceremonies_of
from quorumseal.replay.discards import History, find_losses
from quorumseal.replay.vetoes import list_vetoes
from quorumseal.rules import admission
from quorumseal.rules.admission import MAX_VETOES_PER_DAY
from quorumseal.rules.termination import find_signed_end, with_signed_end
from quorumseal.rules.work import find_abandoned_work, list_interrupted_work
from quorumseal.statements.notes import RequestNotes
from tests.harness.agents import branch_of, code_of
from tests.harness.documents import DAY, signer
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.rules.delivery_helpers import SIGNERS, status, with_targets
from tests.rules.staff_changes import org_with_outdated_release


def signed_end(org: InMemoryOrg, request: Request) -> EndReason | None:
    return with_signed_end(org.ceremony_state_of(request), org.state, org.store).ending


def revoke_dans_key(org: InMemoryOrg) -> None:
    """Revoke dan's usual key, and leave him his spare one."""
    revoked = RevokedKey(id=key("dan").id, good_until=org.state.witness_state.head)
    others = (listed for listed in SIGNERS if listed.name != "dan")
    org.change_by_newer_version(signers=(*others, signer("dan/spare", "security")), revoked_keys=(revoked,))


def test_a_veto_of_emergencies_spares_the_regular_request_and_a_full_veto_does_not() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    org.escalate(regular)

    org.veto("bob", action=Action.BREAK_GLASS)
    assert list(org.state.open_ceremonies) == [regular.digest]

    org.veto("carol")
    assert not org.state.open_ceremonies


def test_both_forms_of_veto_are_listed_in_order() -> None:
    org = InMemoryOrg()
    org.reject(org.submit_request(), "dan")
    org.veto("carol")

    assert [veto.signer for veto in list_vetoes(org.store, "widget", "1.0")] == ["dan", "carol"]
    assert list_vetoes(org.store, "widget", "1.0")[-1].at == org.now


@pytest.mark.parametrize(
    ("key", "changes", "code"),
    [
        ("alice", {}, "decision.not_allowed no_role"),
        ("carol", {"action": Action.HOLD}, "decision.not_allowed no_role"),
        ("carol", {"product": "unknown"}, "decision.not_allowed no_role"),
        ("carol", {"first_policy": "sha256:" + "0" * 64}, "statement.policy"),
        ("alice", {"signer": "carol"}, "key.unlisted"),
        ("bob/phone", {"action": Action.BREAK_GLASS}, "statement.passkey"),
        ("dan", {}, "key.blocked"),
    ],
)
def test_an_unauthorized_veto_is_refused_and_has_no_effect_if_it_is_logged(
    key: str, changes: dict[str, Any], code: str
) -> None:
    org = InMemoryOrg()
    org.block("dan", "dan")
    veto = org.signed_veto(key, **changes)

    assert code_of(lambda: org.submit(veto)) == code
    org.force("note", veto.to_json())
    assert org.state.stops.last_stop == 0


def test_an_old_veto_cannot_be_replayed_against_the_fix() -> None:
    org = InMemoryOrg()
    veto = org.signed_veto()
    org.submit(veto)
    request = org.submit_request()

    org.force("note", veto.to_json())

    assert signed_end(org, request) is None
    assert signed_end(org, org.approve(request)) is EndReason.COMMITTED


def test_a_thief_can_neither_flood_the_log_nor_use_up_the_veto_of_a_request() -> None:
    org = InMemoryOrg()
    for minor in range(MAX_VETOES_PER_DAY):
        org.veto(version=f"0.{minor}")
    assert code_of(org.veto) == "request.quota vetoes"

    interrupted = org.submit_request()
    org.change()
    org.veto()
    assert find_signed_end(org.ceremony_state_of(interrupted), org.store, frozenset()) is EndReason.REJECTED

    org.wait(DAY)
    assert code_of(org.veto) is None


def test_a_thief_cannot_flood_the_log_with_vetoes_of_a_request_that_is_already_dead(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_VETOES_PER_DAY", 1)
    org = InMemoryOrg()
    org.submit_request()
    org.veto()

    assert code_of(org.veto) == "request.quota vetoes"


def test_a_thief_cannot_flood_the_log_with_vetoes_that_spare_the_open_request(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_VETOES_PER_DAY", 1)
    org = InMemoryOrg()
    org.submit_request()
    org.veto(action=Action.BREAK_GLASS)

    assert code_of(lambda: org.veto(action=Action.BREAK_GLASS)) == "request.quota vetoes"


@pytest.mark.parametrize(
    ("approved", "vetoed", "code"),
    [
        ("release", Action.RELEASE, "request.already_approved"),
        ("release", Action.BREAK_GLASS, "request.already_approved"),
        ("break-glass", Action.BREAK_GLASS, "request.already_approved"),
        ("break-glass", Action.RELEASE, None),
    ],
)
def test_a_veto_of_what_is_already_approved_is_refused(
    approved: str, vetoed: Action, code: str | None
) -> None:
    org = InMemoryOrg()
    org.release(action=approved)

    assert code_of(lambda: org.veto(action=vetoed)) == code


def test_a_veto_is_too_late_even_before_a_witness_has_cosigned_the_approval() -> None:
    org = InMemoryOrg()
    org.release(witness="")

    assert code_of(org.veto) == "request.already_approved"


def test_a_veto_ends_a_request_to_approve_a_released_version_again() -> None:
    org = org_with_outdated_release()
    again = org.submit_request()

    org.veto()

    assert signed_end(org, again) is EndReason.REJECTED


def test_a_late_veto_in_the_log_pauses_the_delivery_until_a_new_approval() -> None:
    org = InMemoryOrg(**with_targets())
    release = org.release()

    org.force("note", org.signed_veto().to_json())

    assert status(org, release) == "paused vetoed"
    assert status(org, org.release()) == "pending due"


def test_a_vetoed_request_is_dead_although_the_coordinator_keeps_it_open() -> None:
    org = InMemoryOrg()
    emergency = org.approve(org.submit_request("rita", "break-glass"))

    org.force("note", org.signed_veto().to_json())

    assert signed_end(org, emergency) is EndReason.REJECTED
    assert code_of(lambda: org.force("commit", None, emergency)) == "request.vetoes"


def test_an_interrupted_request_is_not_resumed_across_a_veto() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    org.change()

    org.veto()

    assert list(list_interrupted_work(org.state, org.store, at=org.now)) == []
    assert code_of(lambda: org.resume(request)) == "request.vetoes"


@pytest.mark.parametrize("claim", ["rejected", "cancelled", "expired"])
def test_an_invented_ending_is_unexplained(claim: str) -> None:
    org = InMemoryOrg()
    request = org.submit_request()

    org.force("abort", {"ending": claim}, request)

    assert signed_end(org, request) is EndReason.UNEXPLAINED


@pytest.mark.parametrize("form", ["veto", "rejection"])
@pytest.mark.parametrize("ending", [EndReason.EXPIRED, EndReason.VOID, EndReason.UNEXPLAINED])
def test_a_later_veto_ends_the_work_but_does_not_change_how_a_request_ended(
    ending: EndReason, form: str
) -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    if ending is EndReason.EXPIRED:
        org.wait(4 * DAY)
    elif ending is EndReason.VOID:
        org.change()
    else:
        org.force("abort", {"ending": "rejected"}, request)

    if form == "veto":
        org.veto("carol")
    else:
        org.reject(org.submit_request("alice"), "carol")

    assert signed_end(org, request) is ending
    assert org.record().request(request.digest).ended_by == ()
    assert org.record().verdict.state is ReleaseState.REJECTED
    assert find_abandoned_work(ceremonies_of(org.store, "widget", "1.0"), org.state, org.store) == []


@pytest.mark.parametrize("claim", ["expired", "void", "superseded", "cancelled"])
def test_a_veto_before_the_ending_decides_it_whatever_the_coordinator_wrote(claim: str) -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    org.force("note", org.signed_veto("carol").to_json())
    org.force("abort", {"ending": claim}, request)

    org.veto("dan")

    assert signed_end(org, request) is EndReason.REJECTED
    assert org.record().request(request.digest).ended_by == ("carol",)
    assert org.record().request(request.digest).is_ended_by_veto
    assert "The request was rejected" in [event.description for event in org.record().timeline]


@pytest.mark.parametrize("event", ["veto", "cancellation", "block"])
def test_an_emergency_keeps_its_ending_if_its_regular_request_is_stopped_later(event: str) -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    emergency = org.escalate(regular)
    org.force("abort", {"ending": "no_room"}, emergency)

    if event == "veto":
        org.reject(regular, "carol")
    elif event == "cancellation":
        org.cancel(regular, "rita")
    else:
        org.block("rita", "rita")

    assert signed_end(org, emergency) is EndReason.NO_ROOM


def test_honest_endings_are_kept() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    emergency = org.escalate(regular)
    ignored = org.submit_request(version="2.0")

    org.cancel(regular, "rita")
    org.wait(4 * DAY)

    assert signed_end(org, regular) is EndReason.CANCELED
    assert signed_end(org, emergency) is EndReason.CANCELED
    assert signed_end(org, ignored) is EndReason.EXPIRED


def test_a_request_that_expires_with_some_of_its_approvals_is_shown_as_expired() -> None:
    org = InMemoryOrg()
    request = org.approve(org.submit_request(), "alice")

    org.wait(4 * DAY)

    assert signed_end(org, request) is EndReason.EXPIRED


def test_an_emergency_stays_open_while_the_coordinator_withholds_its_regular_request() -> None:
    org = InMemoryOrg()
    withheld = org.draft()
    notes = RequestNotes(deadline=org.now + DAY, escalates=withheld.digest).to_json()

    emergency = org.force_request("alice", "break-glass", notes=notes)

    assert signed_end(org, emergency) is None


def test_a_recovery_names_a_discarded_veto() -> None:
    def history_of(org: InMemoryOrg) -> History:
        return History(org.state, org.store, lambda: [stored.data for stored in org.store.entries])

    discarded = InMemoryOrg()
    kept = branch_of(discarded)
    veto = discarded.signed_veto()
    discarded.submit(veto)

    (loss,) = find_losses(history_of(discarded), history_of(kept))

    assert loss.signer == "carol"
    assert loss.release == "widget@1.0"
    assert loss.rejection == veto


def test_another_letter_case_does_not_evade_a_veto() -> None:
    org = InMemoryOrg()
    request = org.submit_request(version="1.0-RC1")

    org.veto(version="1.0-rc1")

    assert not org.state.open_ceremonies
    assert signed_end(org, request) is EndReason.REJECTED


@pytest.mark.slow
@pytest.mark.parametrize("form", ["veto", "rejection"])
def test_only_revoking_a_key_ends_the_pause_that_its_veto_of_a_ratification_caused(form: str) -> None:
    org = InMemoryOrg(**with_targets(break_glass=True))
    regular = org.submit_request()
    emergency = org.approve(org.escalate(regular, "rita"))
    org.wait(org.settings.veto_window)
    org.cosign_checkpoint()

    if form == "veto":
        org.veto("dan")
    else:
        org.reject(regular, "dan")
    assert status(org, emergency) == "paused vetoed"

    org.block("dan", "dan")
    assert status(org, emergency) == "paused vetoed"

    revoke_dans_key(org)
    assert status(org, emergency) == "needs-publish policy-changed"
    assert org.record().late_vetoers == ()


def test_a_late_veto_outlives_a_policy_change_but_not_the_removal_of_its_signer() -> None:
    org = InMemoryOrg(**with_targets())
    release = org.release()
    org.force("note", org.signed_veto("dan").to_json())

    org.change()
    assert status(org, release) == "paused vetoed"

    org.change_by_newer_version(signers=tuple(signer for signer in SIGNERS if signer.name != "dan"))
    assert status(org, release) == "needs-publish policy-changed"


def test_revoking_a_key_ends_neither_its_timely_veto_nor_a_colleagues_late_one() -> None:
    org = InMemoryOrg(**with_targets())
    release = org.release()
    waiting = org.submit_request(version="2.0")
    org.force("note", org.signed_veto("carol").to_json())
    org.force("note", org.signed_veto("dan", version="2.0").to_json())

    revoke_dans_key(org)

    assert status(org, release) == "paused vetoed"
    assert signed_end(org, waiting) is EndReason.REJECTED
