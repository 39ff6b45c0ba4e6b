# SPDX-License-Identifier: Apache-2.0
"""Tests which requests of CI jobs can be resumed or repeated."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.rules.job_resumption import first_requested_at, is_resumable
from quorumseal.rules.repetition import choose_repeated
from quorumseal.rules.work import is_from_job
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.rules.staff_changes import rotate_key


@pytest.fixture
def org() -> InMemoryOrg:
    return InMemoryOrg(notes=FakeOidcIssuer().settings(machine="ci").to_json())


def can_resume(org: InMemoryOrg, request: Request) -> bool:
    ceremony = org.ceremony_state_of(request)
    return is_resumable(ceremony, [ceremony], org.state.policy)


def test_a_job_is_not_resumed_after_its_machine_gets_a_new_key(org: InMemoryOrg) -> None:
    request = org.submit_request("ci", on_behalf_of="rita")
    org.change()
    assert can_resume(org, request)

    rotate_key(org, "ci")
    assert not can_resume(org, request)


def test_a_job_is_not_resumed_after_the_key_of_its_machine_becomes_hybrid(org: InMemoryOrg) -> None:
    request = org.submit_request("ci", on_behalf_of="rita")
    *people, machine = org.state.policy.signers

    org.change(signers=(*people, replace(machine, keys=(key("ci/hybrid"),))))

    assert not can_resume(org, request)


def test_the_emergency_of_a_job_is_not_resumed(org: InMemoryOrg) -> None:
    request = org.submit_request("ci", "break-glass", on_behalf_of="rita")
    org.change()

    assert not can_resume(org, request)


def test_a_request_with_unreadable_notes_is_not_resumed(org: InMemoryOrg) -> None:
    request = org.force_request("ci", on_behalf_of="rita", notes={"future": 1})
    org.force_policy(org.propose())

    assert not can_resume(org, request)


def test_no_request_counts_as_a_job_under_unreadable_settings(org: InMemoryOrg) -> None:
    org.change_by_newer_version()
    request = org.force_request("ci", on_behalf_of="rita")

    assert not is_from_job(org.ceremony_state_of(request))


def test_a_request_that_resumes_nothing_dates_from_its_own_entry(org: InMemoryOrg) -> None:
    org.cancel(org.submit_request("ci", on_behalf_of="rita"), "rita")
    org.submit_request("ci", on_behalf_of="rita")
    ceremonies = ceremonies_of(org.store, "widget", "1.0")

    assert first_requested_at(ceremonies[-1], ceremonies) == org.now


def test_a_person_who_signed_no_request_repeats_the_request_of_their_job(org: InMemoryOrg) -> None:
    request = org.submit_request("ci", on_behalf_of="rita")
    org.change()

    repeated = choose_repeated("rita", [org.ceremony_state_of(request)], org.state, org.store)

    assert repeated.request == request
