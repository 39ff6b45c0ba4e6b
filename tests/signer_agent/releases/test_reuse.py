# SPDX-License-Identifier: Apache-2.0
"""A request without files takes those of an expired request, unless an attacker could have planted them."""

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import RequestNotes
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, HOUR, MINUTE, rule, subject
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES
from tests.signer_agent.releases.harness import revoke_dan

pytestmark = pytest.mark.slow

AGAIN = "request widget@1.0"
COUNTS = pytest.mark.policy(
    rules=(
        rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),
        rule("break-glass", QUORUM, REQUESTER_ROLES),
    )
)


def expire(people: CliOrg, request: Request) -> None:
    people.org.force("abort", {"ending": "expired"}, request)


def refusal(people: CliOrg, who: str = "rita", line: str = AGAIN) -> str:
    return people.refused(who, line, exit_code=2).text


def test_a_reused_request_has_the_same_files_but_no_approvals_and_uploads_nothing(people: CliOrg) -> None:
    notes = RequestNotes(deadline=people.org.now + HOUR).to_json()
    people.org.approve(people.org.submit_request("rita", notes=notes), "alice")
    people.org.wait(HOUR)
    assert people.run("rita", "show widget@1.0", exit_code=None).text.endswith(f"quorumseal {AGAIN}")
    people.run("rita", f"{AGAIN} --yes")
    new = people.ceremony_states()[-1]
    assert (new.ending, new.request.artifacts, new.decisions) == (None, (subject(),), ())
    assert "upload" not in people.link.calls


def test_a_request_is_not_repeated_until_the_coordinator_has_logged_its_expiry(people: CliOrg) -> None:
    people.org.submit_request("rita", notes=RequestNotes(deadline=people.org.now + 2 * MINUTE).to_json())
    assert "has not logged that yet" in people.refused("rita", f"{AGAIN} --yes").text


@COUNTS
def test_a_colleague_reuses_files_only_to_ratify_them_at_a_prompt_that_names_their_author(
    people: CliOrg,
) -> None:
    expire(people, people.org.submit_request("bob"))
    assert "Only bob can reuse them." in refusal(people)
    people.org.release(action="break-glass")
    assert "Only bob can reuse them with --yes" in refusal(people, line=f"{AGAIN} --yes")
    assert "The request by bob on" in people.run("rita", AGAIN, "yes").text


def test_an_escalation_and_an_expiry_do_not_make_the_author_an_approver(people: CliOrg) -> None:
    expire(people, people.org.submit_request("bob"))
    people.org.release(action="break-glass")
    assert "Only bob can reuse them" in refusal(people)
    people.run("bob", f"{AGAIN} --yes")


@pytest.mark.parametrize("how", ["reject", "cancel"])
def test_files_are_not_reused_after_a_rejection_or_cancellation(people: CliOrg, how: str) -> None:
    getattr(people.org, how)(people.org.submit_request("rita"), "carol")
    expire(people, people.org.submit_request("rita"))
    assert "was rejected or canceled" in refusal(people)


def test_files_are_not_reused_after_a_rejection_that_the_coordinator_dropped(people: CliOrg) -> None:
    request = people.org.submit_request("bob")
    people.link.take = lambda _: None
    people.run("bob", "cancel widget@1.0 --yes", exit_code=None)
    expire(people, request)
    assert "was rejected or canceled" in refusal(people, "bob")


def test_files_are_not_reused_if_the_earlier_requests_differ(people: CliOrg) -> None:
    expire(people, people.org.submit_request("rita"))
    expire(people, people.org.submit_request("bob", artifacts=(subject(ARTIFACT, b"worm"),)))
    assert "list different files" in refusal(people)


@COUNTS
@pytest.mark.parametrize("is_revoked", [False, True])
def test_the_files_of_a_blocked_or_revoked_key_are_not_reused(people: CliOrg, is_revoked: bool) -> None:
    org = people.org
    for name in "dan", "rita":
        expire(people, org.submit_request(name))
    if is_revoked:
        revoke_dan(org, org.state.witness_state.head)
    else:
        org.block("dan", "alice bob")
    assert "a key of dan, who requested them, was blocked or removed" in refusal(people)


def test_a_machine_signers_claim_to_act_for_a_person_does_not_make_the_files_theirs(people: CliOrg) -> None:
    expire(people, people.org.submit_request("ci", on_behalf_of="rita"))
    assert "no valid token proves" in refusal(people)
    people.run("ci", f"{AGAIN} --for rita --yes")


def test_the_files_of_a_request_that_the_policy_did_not_allow_are_not_reused(people: CliOrg) -> None:
    expire(people, people.org.force_request("bob", on_behalf_of="rita"))
    assert "the policy did not allow the request by bob" in refusal(people)
