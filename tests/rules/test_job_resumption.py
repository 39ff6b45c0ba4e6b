# SPDX-License-Identifier: Apache-2.0
"""When the coordinator may resume a CI job's request, and so use the job's old token again."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.rules.job_resumption import find_predecessors, first_requested_at, list_resumable
from quorumseal.statements.notes import Extension, RequestNotes
from tests.harness.agents import code_of
from tests.harness.documents import DAY, MINUTE, rejection, signer, subject
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg, witnessed_log
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.rules.staff_changes import rename_member, rotate_key


@pytest.fixture
def org() -> InMemoryOrg:
    return InMemoryOrg(notes=FakeOidcIssuer().settings(machine="ci").to_json())


def interrupt_job(org: InMemoryOrg, **changes: Any) -> Request:
    request = org.submit_request("ci", on_behalf_of="rita")
    org.change(**changes)
    return request


def resumable(org: InMemoryOrg) -> list[Request]:
    return [work.request for work in list_resumable(org.state, org.store, at=org.now)]


def predecessors(org: InMemoryOrg, request: Request) -> list[Request]:
    ceremonies = ceremonies_of(org.store, "widget", "1.0")
    return [earlier.request for earlier in find_predecessors(org.ceremony_state_of(request), ceremonies)]


def test_a_job_is_resumed_across_several_policy_changes_and_an_extension(org: InMemoryOrg) -> None:
    first = interrupt_job(org)
    second = org.resume(first)
    extended = org.now + 4 * DAY
    org.declare(Extension, "rita", request=second.digest, deadline=extended)
    org.change()
    assert resumable(org) == [second]

    third = org.resume(second)

    ceremonies = ceremonies_of(org.store, "widget", "1.0")
    assert resumable(org) == []
    assert predecessors(org, third) == [first, second]
    assert first_requested_at(ceremonies[-1], ceremonies) == first.signed_at
    assert third.signed_at == org.now
    assert ceremonies[-1].deadline == extended


def test_a_token_is_checked_at_the_time_of_the_first_request_and_not_of_its_approvals(
    org: InMemoryOrg,
) -> None:
    first = org.submit_request("ci", on_behalf_of="rita")
    org.wait(30 * MINUTE)
    org.approve(first, "alice")
    org.change()

    org.resume(first)

    ceremonies = ceremonies_of(org.store, "widget", "1.0")
    assert first_requested_at(ceremonies[-1], ceremonies) == first.signed_at


def test_a_job_is_resumed_for_a_person_who_also_has_a_passkey(org: InMemoryOrg) -> None:
    request = org.submit_request("ci", on_behalf_of="bob")
    org.change()

    assert resumable(org) == [request]


@pytest.mark.parametrize(
    ("machine", "person", "action"),
    [("nightly", "rita", "release"), ("ci", "bob", "release"), ("ci", "rita", "break-glass")],
    ids=["machine", "person", "action"],
)
def test_a_request_with_another_requester_or_action_does_not_use_up_the_token(
    org: InMemoryOrg, machine: str, person: str, action: str
) -> None:
    first = interrupt_job(org, signers=(*POLICY.signers, signer("nightly", "managers", machine=True)))
    resumed = org.resume(first)

    org.submit_request(machine, action, on_behalf_of=person)

    assert predecessors(org, resumed) == [first]


@pytest.mark.parametrize(
    "change",
    [
        lambda _: {"artifacts": (subject(content=b"other"),)},
        lambda old: {"expires": old.expires + DAY},
        lambda old: {"notes": RequestNotes(deadline=old.signed_at + 4 * DAY).to_json()},
        lambda old: {"notes": old.notes | {"ticket": "CHG-2"}},
        lambda old: {"notes": old.notes | {"reason": digest_of(b"other")}},
        lambda _: {"on_behalf_of": "bob"},
    ],
    ids=["files", "expiry", "deadline", "ticket", "reason", "requester"],
)
def test_a_request_that_differs_is_no_resumption(
    org: InMemoryOrg, change: Callable[[Request], dict[str, Any]]
) -> None:
    request = interrupt_job(org)

    assert predecessors(org, org.resume(request, **change(request))) == []


def test_a_request_by_another_key_is_no_resumption(org: InMemoryOrg) -> None:
    request = org.submit_request("dan")
    org.change()

    assert predecessors(org, org.resume(request, "dan/spare")) == []


def test_a_request_in_a_new_log_is_no_resumption(org: InMemoryOrg) -> None:
    request = interrupt_job(org, log=witnessed_log(origin="log.acme.example/2"))

    assert predecessors(org, org.resume(request)) == []


def test_a_token_cannot_be_used_again_after_its_resumption_was_canceled(org: InMemoryOrg) -> None:
    request = interrupt_job(org)
    org.cancel(org.resume(request), "rita")
    org.change()

    assert predecessors(org, org.resume(request)) == []


def test_each_cancellation_uses_up_the_tokens_before_it(org: InMemoryOrg) -> None:
    org.cancel(org.submit_request("bob"), "bob")
    request = interrupt_job(org)
    assert resumable(org) == [request]

    org.cancel(org.submit_request("bob"), "bob")

    assert resumable(org) == []


def test_a_cancellation_of_another_request_for_the_version_uses_up_the_token(org: InMemoryOrg) -> None:
    resumed = org.resume(interrupt_job(org))
    org.cancel(org.submit_request("bob"), "bob")

    assert predecessors(org, resumed) == []


def test_the_end_of_a_hold_does_not_use_up_the_token(org: InMemoryOrg) -> None:
    first = interrupt_job(org)
    resumed = org.resume(first)
    org.cancel(org.force_request("bob", "hold"), "bob")

    assert predecessors(org, resumed) == [first]


def test_a_coordinator_cannot_use_one_token_for_two_copies_of_a_request(org: InMemoryOrg) -> None:
    first = org.resume(interrupt_job(org))
    second = org.force_request("ci", on_behalf_of="rita", expires=first.expires, notes=first.notes)

    assert predecessors(org, first) == []
    assert predecessors(org, second) == []

    org.change()
    assert predecessors(org, first) == []


@pytest.mark.parametrize("by", ["bob", "carol", "rita"], ids=["rejection", "veto", "cancellation"])
def test_a_rejection_prevents_resumption_even_if_the_abort_was_withheld(org: InMemoryOrg, by: str) -> None:
    request = org.submit_request("ci", on_behalf_of="rita")
    org.force("statement", rejection(by, request, org.now, ROLES).to_json(), request)
    org.change()

    assert resumable(org) == []
    if by == "carol":  # The resumed request does not list the veto.
        assert code_of(lambda: org.resume(request)) == "request.vetoes"
    else:
        assert predecessors(org, org.resume(request)) == []


def test_holds_emergencies_and_the_requests_of_people_are_not_resumed(org: InMemoryOrg) -> None:
    org.release()
    org.submit_request("ci", "hold", on_behalf_of="rita")
    org.submit_request("ci", "break-glass", "2.0", on_behalf_of="rita")
    org.submit_request("rita", version="3.0")
    org.change()

    assert resumable(org) == []


@pytest.mark.parametrize(
    "event",
    [
        lambda org: org.block("rita", "alice bob"),
        lambda org: rotate_key(org, "rita"),
        lambda org: rename_member(org, "rita"),
        lambda org: org.cancel(org.submit_request("bob"), "bob"),
        lambda org: org.wait(3 * DAY),
    ],
    ids=["blocked key", "replaced key", "key under another name", "later cancellation", "deadline"],
)
def test_a_job_is_not_resumed_after_a_key_change_a_cancellation_or_its_deadline(
    org: InMemoryOrg, event: Callable[[InMemoryOrg], object]
) -> None:
    request = interrupt_job(org)
    assert resumable(org) == [request]

    event(org)

    assert resumable(org) == []
