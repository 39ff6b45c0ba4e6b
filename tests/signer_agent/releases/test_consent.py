# SPDX-License-Identifier: Apache-2.0
"""A command signs only what the signer may sign, has seen or named, and has confirmed."""

import pytest

from quorumseal.frozen import replace
from quorumseal.statements.notes import RequestNotes
from signer_agent.signing.statements import now
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, HOUR, names
from tests.harness.in_memory_org import POLICY
from tests.harness.publishers import PYPI, with_targets

pytestmark = pytest.mark.slow

MANUAL_TARGET: pytest.MarkDecorator = pytest.mark.policy(**with_targets(replace(PYPI, manual=True)))
REPORT = "report widget@1.0 --reason 'A certificate expired.'"


def test_a_declined_extension_is_not_signed(people: CliOrg) -> None:
    people.org.submit_request()

    assert "Extend the deadline" in people.refused("rita", "extend widget@1.0 --deadline 1d", "no").text


def test_a_declined_incident_report_is_not_signed(people: CliOrg) -> None:
    people.org.release(action="break-glass")

    assert "Submit this incident report" in people.refused("rita", REPORT, "no").text


def test_a_machine_is_not_asked_to_sign_an_incident_report(people: CliOrg) -> None:
    people.org.release(action="break-glass")

    assert people.refused("ci", REPORT).code == "statement.not_allowed"


def test_a_declined_cancellation_of_a_withheld_request_is_not_saved(people: CliOrg) -> None:
    people.link.take = lambda _envelope: None
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes", exit_code=None)
    rita = people.agent_factory.open("rita")
    before = rita.outbox.unlogged()

    declined = people.run("rita", "cancel widget@1.0", "no", exit_code=3)

    assert "which is not in the log?" in declined.text
    assert rita.outbox.unlogged() == before


def test_a_script_must_name_a_colleagues_request_to_cancel_it(people: CliOrg) -> None:
    people.org.submit_request()

    refused = people.refused("carol", "cancel widget@1.0 --yes", exit_code=2)

    assert "cancel someone else's request" in refused.text


def test_a_colleagues_request_is_not_replaced_even_at_a_prompt(people: CliOrg) -> None:
    people.org.submit_request()
    people.build(b"other")

    assert people.refused("carol", f"request widget@1.0 {ARTIFACT}").code == "request.open_exists"


def test_cancel_does_not_end_only_the_ratification_of_a_break_glass_release(people: CliOrg) -> None:
    people.org.release(action="break-glass")
    people.org.submit_request()

    assert "only to the ratification" in people.refused("rita", "cancel widget@1.0 --yes").text


def test_a_queue_ends_at_an_error_that_would_affect_every_release(people: CliOrg) -> None:
    people.org.submit_request()
    people.org.submit_request(version="2.0")
    people.link.take = lambda _envelope: None

    failed = people.run("alice", "approve", "yes", exit_code=None)

    assert failed.code == "log.withheld"
    assert "Release 2 of 2" not in failed.text


@MANUAL_TARGET
def test_a_declined_delivery_is_not_signed(people: CliOrg) -> None:
    people.org.release()

    assert "Deliver it to these targets now?" in people.refused("bob", "publish widget@1.0", "no").text


@MANUAL_TARGET
def test_a_machine_cannot_ask_for_a_delivery(people: CliOrg) -> None:
    people.org.release()

    assert people.refused("ci", "publish widget@1.0").code == "statement.not_allowed"


@MANUAL_TARGET
def test_publish_uploads_no_file_that_differs_from_the_approved_one(people: CliOrg) -> None:
    people.org.release()
    people.build(b"worm")

    assert people.refused("bob", f"publish widget@1.0 {ARTIFACT} --yes").code == "artifact.other"
    assert not people.link.artifacts


@MANUAL_TARGET
def test_a_script_does_not_publish_what_the_current_policy_would_not_approve(people: CliOrg) -> None:
    people.org.release()
    release_rule, *other_rules = POLICY.rules
    stricter = tuple(replace(requirement, threshold=2) for requirement in release_rule.quorum)
    people.org.change(rules=(replace(release_rule, quorum=stricter, requester_counts=True), *other_rules))

    assert people.refused("bob", "publish widget@1.0 --yes").code == "review.warnings"


def test_an_emergency_that_the_rules_refuse_leaves_no_regular_request(people: CliOrg) -> None:
    release, revoke, emergency, hold = POLICY.rules
    people.org.change(rules=(release, revoke, replace(emergency, requesters=names("security")), hold))

    people.refused("rita", f"break-glass widget@1.0 {ARTIFACT} --reason Outage. --yes")

    assert people.ceremony_states() == []


def test_a_request_whose_deadline_passed_during_the_prompt_is_not_signed(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    later = now() + 2 * DAY

    def confirm_later() -> str:
        monkeypatch.setattr("signer_agent.signing.statements.now", lambda: later)
        monkeypatch.setattr("signer_agent.requests.submission.now", lambda: later)
        return "yes"

    refused = people.refused("rita", f"request widget@1.0 {ARTIFACT} --deadline 1d", confirm_later)

    assert refused.code == "request.expired"


def test_revoke_does_not_join_a_request_whose_deadline_has_passed(people: CliOrg) -> None:
    people.org.release()
    notes = RequestNotes(deadline=people.org.now + HOUR).to_json()
    people.org.submit_request(action="revoke", notes=notes)

    declined = people.refused("alice", "revoke widget@1.0 --reason Malware.", "no")

    assert "The open request by rita" in declined.text
