# SPDX-License-Identifier: Apache-2.0
"""Tests how the other requests for a version affect the duty to repeat a request."""

from quorumseal.record.release_record import find_ratification_veto
from tests.harness.documents import revoked_keys, subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.record.duty_helpers import APPROVERS, OTHER_FILES, PEOPLE, duties, reported_emergency
from tests.rules.delivery_helpers import release_again
from tests.rules.staff_changes import remove_member, rotate_key


def test_a_wider_open_revocation_continues_an_interrupted_one() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("carol", "revoke", artifacts=())
    org.change()
    org.submit_request("dan", "revoke")

    assert duties(org) == [f"decide {APPROVERS}"]


def test_a_release_request_with_additional_files_does_not_continue_an_interrupted_one() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.change()
    org.submit_request("dan", artifacts=(subject(), subject("widget.zip", b"more")))

    assert "repeat rita" in duties(org)


def test_only_its_author_repeats_a_revocation_of_shared_files_that_are_already_held() -> None:
    org = InMemoryOrg()
    org.release("0.9", artifacts=(subject(),))
    org.release()
    org.release(action="hold")
    org.submit_request("carol", "revoke")
    org.change()

    assert duties(org) == ["revoke carol --all-files"]


def test_nobody_is_asked_to_repeat_an_emergency_while_a_request_with_other_files_is_open() -> None:
    org = InMemoryOrg()
    org.escalate(org.submit_request(), "rita")
    org.change()
    assert "escalate-again rita" in duties(org)

    org.submit_request("dan", artifacts=OTHER_FILES)
    assert "escalate-again" not in " ".join(duties(org))

    org.submit_request()
    assert "escalate-again" not in " ".join(duties(org))


def test_an_open_revocation_does_not_replace_the_duty_to_bring_a_new_build() -> None:
    org = InMemoryOrg()
    reported_emergency(org)
    org.submit_request()
    remove_member(org, "rita")
    org.submit_request("carol", "revoke", artifacts=())

    assert f"ratify {APPROVERS} FILE" in duties(org)


def test_a_new_build_keeps_a_lift_that_a_quorum_approved() -> None:
    org = InMemoryOrg()
    org.release("0.9", artifacts=(subject(),))
    org.release("0.9", "revoke", artifacts=(subject(),))
    release_again(org)
    rotate_key(org, "rita", revoked_keys=revoked_keys("rita"))

    assert duties(org) == [f"request-again {PEOPLE} --lift FILE"]


def test_escalating_the_request_of_a_job_does_not_make_a_person_the_author_of_its_files() -> None:
    org = InMemoryOrg()
    org.escalate(org.submit_request("ci", on_behalf_of="bob"), "bob")
    org.change()

    assert "rerun-job bob" in duties(org)
    assert "repeat bob" not in duties(org)


def test_a_ratification_is_optional_after_the_author_canceled_the_regular_request() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    reported_emergency(org, regular)
    org.cancel(regular, "rita")

    (step,) = org.record().next_steps

    assert step.is_optional


def test_a_canceled_ratification_is_not_a_vetoed_one() -> None:
    org = InMemoryOrg()
    reported_emergency(org)
    org.cancel(org.submit_request(), "rita")

    assert find_ratification_veto(org.record().requests) == ()
