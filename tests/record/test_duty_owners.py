# SPDX-License-Identifier: Apache-2.0
"""Tests who gets a duty when the people who would normally have it cannot act."""

from quorumseal.frozen import replace
from tests.harness.documents import need
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.record.duty_helpers import CANNOT_FINISH, PEOPLE, duties, duties_after_lost_objection
from tests.rules.staff_changes import change_rule, remove_member


def test_a_step_is_owed_only_by_the_signers_that_it_names() -> None:
    org = InMemoryOrg()
    org.submit_request()

    (step,) = org.record().next_steps

    assert step.is_owed_by("alice")
    assert not step.is_owed_by("rita")


def test_nobody_is_asked_to_repeat_an_emergency_after_its_declarer_has_left() -> None:
    org = InMemoryOrg()
    org.escalate(org.submit_request(), "dan")
    remove_member(org, "dan")
    assert duties(org) == ["repeat rita"]

    org.submit_request()
    assert duties(org) == ["decide alice bob carol"]


def test_the_author_of_the_files_is_not_asked_to_repeat_someone_elses_emergency() -> None:
    org = InMemoryOrg()
    org.escalate(org.submit_request(), "dan")
    org.change()

    assert duties(org) == ["repeat rita", "escalate-again dan FILE"]


def test_the_lost_objection_of_a_former_member_is_left_to_the_administrators() -> None:
    org = InMemoryOrg()
    release = org.release()
    remove_member(org, "dan")

    assert duties_after_lost_objection(org, "dan", release) == [CANNOT_FINISH]


def test_nobody_is_told_to_rerun_a_job_if_the_policy_lists_no_ci_accounts() -> None:
    settings = FakeOidcIssuer().settings("bob", "ci")
    org = InMemoryOrg(notes=settings.to_json())
    org.submit_request("ci", on_behalf_of="bob")
    org.change(notes=replace(settings, accounts=None).to_json())

    assert duties(org) == [f"repeat {PEOPLE} FILE"]


def test_nobody_is_told_to_rerun_a_job_that_now_builds_another_product() -> None:
    settings = FakeOidcIssuer().settings("bob", "ci")
    org = InMemoryOrg(notes=settings.to_json())
    org.submit_request("ci", on_behalf_of="bob")

    job = settings.job_of("widget")
    assert job is not None
    org.change(notes=replace(settings, jobs=(replace(job, product="gadget"),)).to_json())

    assert duties(org) == [f"repeat {PEOPLE} FILE"]


def test_the_administrators_learn_only_of_the_roles_that_lack_approvers() -> None:
    org = InMemoryOrg()
    change_rule(org, "break-glass", quorum=(need("engineering", 2), need("security")), requester_counts=False)
    emergency = org.escalate(org.submit_request("alice"), "rita")
    org.approve(emergency, "bob carol")

    step = org.record().next_steps[0]

    assert step.refusal is not None
    assert step.refusal.facts["roles"] == ("engineering",)
