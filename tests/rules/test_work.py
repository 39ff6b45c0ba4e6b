# SPDX-License-Identifier: Apache-2.0
"""Work outlives its request, and a delivery pauses exactly while a hold or revocation is unfinished work."""

from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.rules.work import list_interrupted_work
from quorumseal.statements.notes import RequestNotes
from tests.harness.documents import DAY, MINUTE, rejection, revoked_keys, sign, signer, subject
from tests.harness.in_memory_org import ROLES, InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.rules.delivery_helpers import publish, publishing_org, status
from tests.rules.staff_changes import remove_member, rotate_key

PAUSED = "paused stop-requested"
NOT_PAUSED = "needs-publish policy-changed"
README = subject("README", b"text")
Event = Callable[[InMemoryOrg], object]


def interrupted(org: InMemoryOrg) -> list[Request]:
    return [work.request for work in list_interrupted_work(org.state, org.store, at=org.now)]


def interrupt_stop(org: InMemoryOrg, action: str = "hold") -> Request:
    """Interrupt dan's request to stop a release, and return the release."""
    release = org.release()
    org.submit_request("dan", action)
    org.change()
    return release


def block_and_replace_key(org: InMemoryOrg) -> None:
    org.block("dan", "alice bob")
    rotate_key(org, "dan")


@pytest.mark.parametrize("action", ["hold", "revoke"])
@pytest.mark.parametrize(
    "event",
    [
        pytest.param(lambda org: org.change(), id="another policy"),
        pytest.param(lambda org: rotate_key(org, "dan"), id="rotation"),
        pytest.param(lambda org: org.change(log=witnessed_log(origin="acme/2")), id="new log"),
    ],
)
def test_a_pause_survives_policy_changes_and_a_go_ahead(action: str, event: Event) -> None:
    org = publishing_org()
    release = interrupt_stop(org, action)

    event(org)
    publish(org, release)

    assert status(org, release) == PAUSED


@pytest.mark.parametrize("claim", ["expired", "rejected", "cancelled", "superseded", "void", "no_room"])
def test_a_pause_survives_a_false_abort(claim: str) -> None:
    org = publishing_org()
    release = org.release()

    org.force("abort", {"ending": claim}, org.submit_request("dan", "revoke"))

    assert status(org, release) == PAUSED


def test_a_pause_survives_a_restart() -> None:
    org = publishing_org()
    release = interrupt_stop(org)

    org.state = read_snapshot(write_snapshot(org.state), org.store)

    assert status(org, release) == PAUSED


@pytest.mark.parametrize(
    "event",
    [
        pytest.param(lambda org: org.cancel(org.submit_request("dan", "hold"), "dan"), id="withdrawal"),
        pytest.param(lambda org: org.block("dan", "alice bob"), id="block"),
        pytest.param(block_and_replace_key, id="block and new key"),
        pytest.param(lambda org: rotate_key(org, "dan", revoked_keys=revoked_keys("dan")), id="revoked key"),
        pytest.param(lambda org: remove_member(org, "dan"), id="removal"),
        pytest.param(lambda org: org.wait(3 * DAY), id="deadline"),
    ],
)
def test_a_pause_ends_with_its_work(event: Event) -> None:
    org = publishing_org()
    release = interrupt_stop(org)

    event(org)

    assert status(org, release) == NOT_PAUSED


def test_replacing_a_key_whose_block_ended_a_request_does_not_revive_its_work() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("dan", "hold")

    block_and_replace_key(org)

    assert interrupted(org) == []


def test_a_stop_outlives_the_removal_of_everyone_but_its_requester() -> None:
    org = InMemoryOrg()
    org.release()
    hold = org.submit_request("dan", "hold")

    org.change(signers=(signer("dan dan/spare", "security"),), notes=None)

    assert interrupted(org) == [hold]


def test_a_request_that_is_still_open_is_not_interrupted_work() -> None:
    org = InMemoryOrg()
    request = org.submit_request("bob")
    org.change()
    assert interrupted(org) == [request]

    org.submit_request("bob")

    assert interrupted(org) == []


def test_a_job_for_one_person_does_not_replace_the_work_of_a_job_for_another() -> None:
    org = InMemoryOrg()
    request = org.submit_request("ci", on_behalf_of="rita")
    org.change()

    org.cancel(org.submit_request("ci", on_behalf_of="bob"), "bob")

    assert interrupted(org) == [request]


def test_replacing_a_key_that_a_recovery_blocked_does_not_revive_its_work() -> None:
    org = InMemoryOrg()
    interrupt_stop(org)
    settings = org.settings
    with_block = replace(settings, blocks=frozenset({key("dan").id}))
    org.change(log=witnessed_log(origin="acme/2"), notes=with_block.to_json())

    rotate_key(org, "dan", notes=settings.to_json())

    assert interrupted(org) == []


def test_a_thief_cannot_end_a_colleagues_pause_by_repeating_and_canceling_it() -> None:
    org = publishing_org()
    release = interrupt_stop(org)

    org.cancel(org.submit_request("bob", "hold"), "bob")

    assert status(org, release) == PAUSED


def test_a_coordinator_cannot_end_a_pause_with_a_job_in_the_requesters_name() -> None:
    org = publishing_org()
    release = interrupt_stop(org)

    org.cancel(org.submit_request("ci", "hold", on_behalf_of="dan"), "ci")

    assert status(org, release) == PAUSED


def test_blocking_a_thief_does_not_end_a_colleagues_pause() -> None:
    org = publishing_org()
    release = interrupt_stop(org)
    org.submit_request("bob", "hold")

    org.block("bob", "alice carol")

    assert status(org, release) == PAUSED


def test_a_withheld_older_request_does_not_replace_newer_work() -> None:
    org = publishing_org()
    release = org.release()
    older = org.draft("dan", "hold", notes=RequestNotes(deadline=org.now + MINUTE).to_json())
    org.force("abort", {"ending": "void"}, org.submit_request("dan", "hold"))

    org.force("statement", sign(older, "dan").to_json(), older)
    org.force("abort", {"ending": "expired"}, older)

    assert status(org, release) == PAUSED


def test_an_interrupted_stop_pauses_only_releases_with_its_version_or_files() -> None:
    org = publishing_org()
    same_files = org.release("1.1", artifacts=(subject(),))
    other_files = org.release("2.0")

    interrupt_stop(org)

    assert status(org, same_files) == PAUSED
    assert status(org, other_files) == NOT_PAUSED


def test_a_stop_pauses_another_version_that_shares_only_one_of_its_files() -> None:
    org = publishing_org()
    other_version = org.release("1.1", artifacts=(subject(),))
    org.release(artifacts=(README, subject()))

    org.submit_request("dan", "hold", artifacts=(README, subject()))

    assert status(org, other_version) == PAUSED


def test_a_stop_that_names_no_files_pauses_its_version() -> None:
    org = publishing_org()
    release = org.release()

    org.submit_request("dan", "hold", artifacts=())

    assert status(org, release) == PAUSED


def test_a_hold_with_a_distant_deadline_pauses_no_longer_than_the_hold_would_last() -> None:
    org = publishing_org()
    release = org.release()
    org.submit_request("dan", "hold", notes=RequestNotes(deadline=org.now + 6 * DAY).to_json())

    org.wait(3 * DAY)

    assert status(org, release) == "needs-publish window"


def test_a_hold_achieves_an_interrupted_hold_but_not_an_interrupted_revocation() -> None:
    org = InMemoryOrg()
    org.release()
    revocation = org.submit_request("dan", "revoke")
    org.submit_request("dan", "hold")
    org.change()

    org.release(action="hold")
    assert interrupted(org) == [revocation]

    org.release(action="revoke")
    assert interrupted(org) == []


def test_revoking_one_file_does_not_achieve_an_interrupted_revocation_of_two() -> None:
    org = InMemoryOrg()
    org.release(artifacts=(README, subject()))
    revocation = org.submit_request("dan", "revoke", artifacts=(README, subject()))
    org.change()

    org.release(action="revoke", artifacts=(README,))

    assert interrupted(org) == [revocation]


def test_an_emergency_achieves_another_that_was_declared_during_its_veto_window() -> None:
    org = InMemoryOrg()
    org.approve(org.submit_request(action="break-glass"))
    second = org.submit_request("bob", "break-glass")

    org.wait(org.settings.veto_window)

    assert org.ceremony_state_of(second).ending == "superseded"
    assert interrupted(org) == []


def test_an_emergency_does_not_achieve_an_interrupted_release() -> None:
    org = InMemoryOrg()
    request = org.submit_request("bob")
    org.change()

    org.release(action="break-glass")

    assert interrupted(org) == [request]


def test_a_signed_cancellation_ends_work_even_if_the_abort_was_withheld() -> None:
    org = InMemoryOrg()
    kept = org.submit_request("bob")
    canceled = org.submit_request()
    org.force("statement", rejection("rita", canceled, org.now, ROLES).to_json(), canceled)

    org.change()

    assert interrupted(org) == [kept]


def test_a_request_that_the_policy_did_not_allow_is_not_work() -> None:
    org = InMemoryOrg()
    org.force_request("ci")
    org.change()

    assert interrupted(org) == []


def test_the_state_forgets_interrupted_requests_after_their_deadline() -> None:
    org = InMemoryOrg()
    interrupt_stop(org)

    org.wait(3 * DAY)
    org.change()

    assert org.state.interrupted == ()


@pytest.mark.parametrize("action", ["revoke", "break-glass"])
def test_the_coordinator_cannot_invent_work_with_the_key_of_a_job(action: str) -> None:
    org = InMemoryOrg(notes=FakeOidcIssuer().settings(machine="ci").to_json())

    org.force("abort", {"ending": "void"}, org.force_request("ci", action, on_behalf_of="carol"))

    assert list(list_interrupted_work(org.state, org.store, at=org.now)) == []
