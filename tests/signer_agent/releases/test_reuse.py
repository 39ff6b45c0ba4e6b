# SPDX-License-Identifier: Apache-2.0
"""A request without files takes those of an expired request, unless an attacker could have planted them."""

import pytest

from quorumseal.kernel.policy import RevokedKey
from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import Evidence, RequestNotes
from signer_agent.review.evidence import read_evidence
from signer_agent.signing.statements import attach
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, HOUR, MINUTE, names, rule, signer, subject
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES
from tests.harness.keys import key

pytestmark = pytest.mark.slow

AGAIN = "request widget@1.0"
ONLY_AUTHOR = "Only the person who requested the files"
COUNTS = pytest.mark.policy(
    rules=(
        rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),
        rule("break-glass", QUORUM, REQUESTER_ROLES),
    )
)


def expire(people: CliOrg, request: Request) -> None:
    people.org.force("abort", {"ending": "expired"}, request)


def refusal(people: CliOrg, who: str = "rita", line: str = AGAIN) -> str:
    return people.refused(who, line).text


def test_a_reused_request_has_the_same_files_but_no_approvals_and_uploads_nothing(people: CliOrg) -> None:
    notes = RequestNotes(deadline=people.org.now + HOUR).to_json()
    people.org.approve(people.org.submit_request("rita", notes=notes), "alice")
    people.org.wait(HOUR)
    assert people.run("rita", "show widget@1.0", exit_code=None).text.endswith(f"quorumseal {AGAIN}")
    people.run("rita", f"{AGAIN} --yes")
    new = people.ceremony_states()[-1]
    assert new.ending is None
    assert new.request.artifacts == (subject(),)
    assert new.decisions == ()
    assert "upload" not in people.link.calls


def test_a_request_is_not_repeated_until_the_coordinator_has_logged_its_expiry(people: CliOrg) -> None:
    people.org.submit_request("rita", notes=RequestNotes(deadline=people.org.now + 2 * MINUTE).to_json())
    assert "has not logged that yet" in people.refused("rita", f"{AGAIN} --yes").text


@COUNTS
def test_a_colleague_does_not_become_the_author_of_files_by_escalating_them(people: CliOrg) -> None:
    org = people.org
    regular = org.submit_request("bob")
    notes = RequestNotes(deadline=org.now + HOUR, escalates=regular.digest)
    org.release(action="break-glass", notes=notes.to_json())
    expire(people, regular)

    assert ONLY_AUTHOR in refusal(people)
    assert "The request by bob on" in people.run("bob", AGAIN, "yes").text


@pytest.mark.parametrize("line", [AGAIN, "break-glass widget@1.0 --reason Hurry."])
def test_a_colleague_cannot_take_the_files_of_an_expired_request(people: CliOrg, line: str) -> None:
    expire(people, people.org.submit_request("bob"))

    assert ONLY_AUTHOR in refusal(people, line=line)
    people.run("bob", line, "yes")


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


def test_the_author_repeats_their_own_files_and_not_those_of_a_later_decoy(people: CliOrg) -> None:
    expire(people, people.org.submit_request("rita"))
    worm = (subject(ARTIFACT, b"worm"),)
    expire(people, people.org.submit_request("bob", artifacts=worm))
    expire(people, people.org.submit_request("ci", on_behalf_of="rita", artifacts=worm))

    people.run("rita", f"{AGAIN} --yes")
    assert people.ceremony_states()[-1].request.artifacts == (subject(),)


@COUNTS
@pytest.mark.parametrize("is_revoked", [False, True])
def test_the_files_of_a_blocked_or_revoked_key_are_not_reused(people: CliOrg, is_revoked: bool) -> None:
    org = people.org
    expire(people, org.submit_request("dan/spare"))
    if is_revoked:
        others = [member for member in org.state.policy.signers if member.name != "dan"]
        stolen = RevokedKey(id=key("dan/spare").id, good_until=org.state.witness_state.head)
        org.change(signers=(*others, signer("dan", "security")), revoked_keys=(stolen,))
    else:
        org.block("dan", "alice bob")
    assert "key was blocked or removed" in refusal(people, "dan")
    assert ONLY_AUTHOR in refusal(people)


def test_a_machine_signers_claim_to_act_for_a_person_does_not_make_the_files_theirs(people: CliOrg) -> None:
    expire(people, people.org.submit_request("ci", on_behalf_of="rita"))
    assert "no valid token proves" in refusal(people)
    people.run("ci", f"{AGAIN} --for rita --yes")


def test_the_files_of_a_request_that_the_policy_did_not_allow_are_not_reused(people: CliOrg) -> None:
    expire(people, people.org.force_request("bob", on_behalf_of="rita"))
    assert "cannot be reused" in refusal(people)


@pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES, waivable=names("tests")),))
def test_a_repeat_keeps_the_reason_ticket_evidence_and_waivers(people: CliOrg) -> None:
    people.build(b"All passed.", "report.txt")
    details = "--reason Faster. --ticket T-1 --evidence report.txt --waive tests"
    people.run("rita", f"{AGAIN} {ARTIFACT} {details} --yes")
    people.org.change()
    people.run("rita", AGAIN, "yes")

    shown = people.run("alice", "approve", "yes").text
    for detail in "Faster.", "T-1", "waives these checks: tests":
        assert detail in shown
    evidence = read_evidence(people.agent_factory.synced("carol"), people.ceremony_states()[-1])
    assert evidence == {"report.txt": b"All passed."}


def test_a_repeat_says_which_details_the_coordinator_withheld(people: CliOrg) -> None:
    withheld = attach(b"Withheld.").digest
    evidence = (Evidence(name="scan.json", attachment=withheld),)
    notes = RequestNotes(deadline=people.org.now + HOUR, reason=withheld, evidence=evidence)
    expire(people, people.force(notes=notes.to_json()))

    shown = people.run("rita", AGAIN, "yes").text
    for detail in "The reason", "The evidence scan.json":
        assert f"{detail} of your earlier request for widget 1.0 was erased or withheld" in shown


@pytest.mark.parametrize("rival_action", ["release", "break-glass"])
@pytest.mark.parametrize("action", ["release", "break-glass"])
def test_an_author_repeats_their_own_files_although_a_rival_is_open(
    people: CliOrg, action: str, rival_action: str
) -> None:
    people.org.submit_request("rita", action)
    people.org.change()
    people.org.submit_request("bob", rival_action, artifacts=(subject(ARTIFACT, b"worm"),))

    listing = people.run("rita", "list")
    if action == "release":
        people.paste("rita", listing, "yes")
    else:
        assert "quorumseal break-glass" not in listing.text
        people.run("rita", "break-glass widget@1.0 --reason Outage.", "yes")

    repeated = people.ceremony_states()[-1].request
    assert repeated.action == action
    assert repeated.artifacts == (subject(),)


def test_a_new_emergency_takes_the_open_fix_and_not_the_declarers_aborted_build(people: CliOrg) -> None:
    stale = people.org.submit_request("rita", artifacts=(subject(ARTIFACT, b"stale"),))
    people.org.force("abort", {"ending": "void"}, stale)
    people.org.submit_request("bob")

    people.run("rita", "break-glass widget@1.0 --reason Outage.", "yes")

    assert people.ceremony_states()[-1].request.artifacts == (subject(),)


def test_a_forged_emergency_for_an_aborted_build_does_not_set_the_open_fix_aside(people: CliOrg) -> None:
    stale = people.org.submit_request("rita", artifacts=(subject(ARTIFACT, b"stale"),))
    people.org.force("abort", {"ending": "void"}, stale)
    forged = people.org.force_request("ci", "break-glass", on_behalf_of="rita", artifacts=stale.artifacts)
    people.org.force("abort", {"ending": "void"}, forged)
    people.org.submit_request("bob")

    people.run("rita", "break-glass widget@1.0 --reason Outage.", "yes")

    assert people.ceremony_states()[-1].request.artifacts == (subject(),)
