# SPDX-License-Identifier: Apache-2.0
"""After a policy change, the author repeats a request, everyone reviews it, and no objection is forgotten."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, approval, need, rule, sign, subject
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES, ROLES, SETTINGS
from tests.harness.keys import key

pytestmark = pytest.mark.slow

WITHOUT_DAN: dict[str, Any] = {
    "signers": tuple(person for person in POLICY.signers if person.name != "dan"),
    "notes": replace(
        SETTINGS, agents=tuple(agent for agent in SETTINGS.agents if agent.name != "dan")
    ).to_json(),
}


@pytest.fixture
def approved(people: CliOrg) -> CliOrg:
    """rita has requested widget 1.0 with a reason, and alice has approved it."""
    people.run("rita", f"request widget@1.0 {ARTIFACT} --reason Faster. --yes")
    people.run("alice", "approve widget@1.0 --reason Reviewed.", "yes")
    return people


def drop_rejection(people: CliOrg, who: str) -> None:
    """Have someone object to the request, and drop that objection whenever it is sent."""
    dropped: list[Envelope] = []
    people.link.take = dropped.append
    digest = people.ceremony_states()[-1].request.digest
    people.run(who, f"reject widget@1.0 --reason Broken. --yes --request {digest}", exit_code=3)
    people.link.take = lambda sent: None if sent in dropped else people.link.take_now(sent)


def end_request(people: CliOrg, ending: str) -> None:
    if ending == "policy change":
        people.org.change()
    else:
        people.org.reject(people.ceremony_states()[-1].request, "rita")


def revoke_dans_key(people: CliOrg, good_until: str) -> None:
    people.org.change(revoked_keys=(RevokedKey(id=key("dan").id, good_until=good_until),), **WITHOUT_DAN)


def test_list_wait_and_show_name_the_command_that_repeats_a_request(approved: CliOrg) -> None:
    approved.org.change()
    for command, exit_code in (("list", 0), ("wait widget@1.0", 3), ("show widget@1.0", 0)):
        answer = approved.run("rita", command, exit_code=exit_code)
        assert "interrupted by a policy change" in answer.text
        assert answer.out.endswith("quorumseal request widget@1.0\n")
    assert "ask rita to run" in approved.run("alice", "show widget@1.0").text

    approved.run("rita", "request widget@1.0", "yes")
    assert approved.signers() == []

    assert "Faster." in approved.run("alice", "approve", "yes").text
    assert approved.signers() == ["alice"]


def test_a_script_does_not_approve_other_files_after_an_interruption(approved: CliOrg) -> None:
    approved.org.change()
    approved.build(b"other")
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --reason Faster. --yes")

    assert approved.refused("alice", "approve widget@1.0 --yes").code == "review.other"


def test_a_request_is_not_repeated_after_a_dropped_cancellation(approved: CliOrg) -> None:
    drop_rejection(approved, "rita")
    approved.org.change()

    assert "the request can be repeated" in approved.run("rita", "list").text
    assert "No request is waiting for you to repeat it" in approved.refused("rita", "request").text
    refused = approved.refused("rita", "request widget@1.0 --yes")
    assert refused.code_and_cause == "request.not_repeatable objection"


def test_a_repeated_request_is_not_offered_to_someone_whose_rejection_was_dropped(approved: CliOrg) -> None:
    drop_rejection(approved, "alice")
    approved.org.change()
    assert "the request can be repeated" in approved.run("alice", "list").text
    approved.run("rita", "request widget@1.0 --yes")

    assert "No release is waiting" in approved.refused("alice", "approve").text
    assert "alice rejected this version" in approved.refused("alice", "approve widget@1.0 --yes").text


@pytest.mark.parametrize("ending", ["policy change", "cancellation"])
def test_a_dropped_veto_is_reported_when_another_request_releases_the_same_files(
    approved: CliOrg, ending: str
) -> None:
    drop_rejection(approved, "carol")
    end_request(approved, ending)
    approved.run("carol", "list")
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    assert "Your veto of widget 1.0 is NOT in the log" in approved.run("carol", "list").text
    approved.org.approve(approved.ceremony_states()[-1].request, "alice dan")
    for _ in range(2):
        assert "never reached the log, and the request was APPROVED" in approved.run("carol", "list").text


@pytest.mark.parametrize("ending", ["policy change", "cancellation"])
def test_an_invalidated_release_that_the_signer_rejected_is_not_reapproved(
    people: CliOrg, ending: str
) -> None:
    good_until = people.org.state.witness_state.head
    people.org.release(by="bob dan")
    revoke_dans_key(people, good_until)
    people.run("rita", "request widget@1.0 --yes")
    people.run("alice", "approve widget@1.0 --yes --accept-warnings not-approved-by-you")
    drop_rejection(people, "alice")
    end_request(people, ending)
    assert "APPROVED" not in people.run("alice", "list").text
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    accepting = "approve widget@1.0 --yes --accept-warnings rejected-by-you,not-approved-by-you"
    assert people.refused("alice", accepting).code == "review.warnings"
    assert "No release is waiting" in people.refused("alice", "approve").text


@pytest.mark.parametrize("content", [GOOD, b"fixed"])
def test_approving_a_new_request_after_a_dropped_veto_needs_a_reason(
    approved: CliOrg, content: bytes
) -> None:
    drop_rejection(approved, "carol")
    end_request(approved, "cancellation")
    approved.build(content)
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    approved.run("alice", "approve widget@1.0", "yes")

    refused = approved.run("carol", "approve widget@1.0 --yes", exit_code=3)
    assert "carol rejected this version, but that rejection is not in the log" in refused.text
    assert approved.signers() == ["alice"]

    approved.paste("carol", refused)
    assert approved.ceremony_states()[-1].is_committed


def test_canceling_a_request_in_the_objectors_name_does_not_erase_a_dropped_veto(approved: CliOrg) -> None:
    drop_rejection(approved, "carol")
    end_request(approved, "policy change")
    approved.org.submit_request("ci", on_behalf_of="carol")
    approved.run("carol", "cancel widget@1.0 --yes")
    approved.run("carol", "list")
    approved.org.approve(approved.org.submit_request("rita"), "alice dan")
    assert "never reached the log, and the request was APPROVED" in approved.run("carol", "list").text


def test_approving_a_fixed_build_keeps_the_dropped_veto_of_the_bad_one(people: CliOrg) -> None:
    def request_build(content: bytes) -> None:
        people.build(content)
        people.run("rita", f"request widget@1.0 {ARTIFACT} LICENSE --yes")

    people.build(b"MIT", "LICENSE")
    request_build(b"evil")
    drop_rejection(people, "carol")
    end_request(people, "policy change")
    request_build(GOOD)
    people.run("carol", "approve widget@1.0 --accept-warnings rejected-by-you --reason Fixed. --yes")
    end_request(people, "cancellation")
    request_build(b"evil")
    assert "carol rejected this version" in people.run("carol", "approve widget@1.0 --yes", exit_code=3).text


@pytest.mark.parametrize("who", ["carol", "rita"], ids=["veto", "cancellation"])
def test_a_logged_rejection_of_the_resumed_request_replaces_the_dropped_one(
    approved: CliOrg, who: str
) -> None:
    drop_rejection(approved, who)
    approved.org.change()
    approved.org.resume(approved.ceremony_states()[-1].request)
    approved.run(who, "reject widget@1.0 --reason Broken. --yes")
    assert "rejection" not in approved.run(who, "list").text


def test_a_dropped_cancellation_does_not_object_to_the_requesters_new_request(approved: CliOrg) -> None:
    drop_rejection(approved, "rita")
    approved.org.change()
    approved.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    approved.org.approve(approved.ceremony_states()[-1].request)
    assert "APPROVED" not in approved.run("rita", "list").text


def test_an_invalidated_release_with_unreadable_notes_does_not_block_the_others(people: CliOrg) -> None:
    org = people.org
    good_until = people.org.state.witness_state.head
    org.release(by="alice dan")
    unreadable = org.force_request("rita", version="6.6", notes={"future_field": 1})
    for name in ("alice", "dan"):
        org.force("statement", approval(name, unreadable, org.now, ROLES).to_json(), unreadable)
    org.force("commit", None, unreadable)
    org.cosign_checkpoint()
    org.submit_request(version="2.0")
    (people.directory / ARTIFACT).unlink()
    revoke_dans_key(people, good_until)
    people.run("rita", "request", "yes", "yes")
    assert people.refused("rita", "request widget@6.6 --yes").code == "statement.unreadable"
    assert {ceremony_state.request.version for ceremony_state in org.state.open_ceremonies.values()} == {
        "1.0",
        "2.0",
    }


def test_a_hotfix_during_the_interruption_is_only_a_warning_in_the_new_review(approved: CliOrg) -> None:
    approved.org.change()
    approved.org.release("2.0")
    approved.run("rita", "request", "yes")

    assert "lower than the last released version" in approved.run("alice", "approve", "yes").text


def test_a_check_that_the_new_policy_adds_is_not_claimed(approved: CliOrg) -> None:
    quorum = (replace(need("engineering"), checks=frozenset({"scan"})), need("security"))
    approved.org.change(rules=(rule("release", quorum, REQUESTER_ROLES),))
    approved.run("rita", "request widget@1.0 --yes")
    assert approved.refused("alice", "approve").code == "decision.checks"


def test_repeating_a_request_by_another_key_with_the_signers_name_has_a_warning(people: CliOrg) -> None:
    people.org.submit_request("dan/spare")
    people.org.change()

    assert "Another key signed your request" in people.refused("dan", "request", "no").text


def test_air_gapped_signers_repeat_and_approve_once(approved: CliOrg) -> None:
    approved.org.change()
    for who, command in (("rita", "request"), ("alice", "approve")):
        approved.run("bob", "fetch --log log.transfer")
        for _ in range(2):
            approved.run(who, f"{command} widget@1.0 --yes --from log.transfer --out {who}.transfer")
        approved.run("bob", f"submit {who}.transfer")
    assert len(approved.ceremony_states()) == 2
    assert approved.signers() == ["alice"]


def test_an_interrupted_request_for_other_files_does_not_block_a_ratification(people: CliOrg) -> None:
    people.org.submit_request(by="rita", artifacts=(subject(content=b"first try"),))
    people.org.change()
    people.org.release(action="break-glass")
    people.run("rita", "request widget@1.0 --yes")
    assert people.ceremony_states()[-1].request.artifacts == (subject(),)


def test_repeating_a_request_shows_its_files_and_warns_of_its_lift(people: CliOrg) -> None:
    people.org.release()
    people.org.release(action="revoke")
    people.run("rita", f"request widget@1.0 {ARTIFACT} --lift --yes")
    people.org.change()
    shown = people.run("rita", "request widget@1.0", "yes").text
    assert people.ceremony_states()[-1].request.lifts
    assert f"Files {ARTIFACT}" in shown
    assert "The request lifts the revocation" in shown


def test_a_dropped_cancellation_objects_to_the_requesters_older_request(people: CliOrg) -> None:
    withheld = people.org.draft()
    retry = people.org.submit_request()
    drop_rejection(people, "rita")
    people.org.force("abort", {"ending": "void"}, retry)

    people.org.submit(sign(withheld, "rita"))
    people.org.approve(withheld)

    assert "the request was APPROVED" in people.run("rita", "list").text


def test_a_repeat_is_refused_while_a_different_local_file_has_the_same_name(approved: CliOrg) -> None:
    approved.org.change()
    approved.build(b"the next version")

    assert "move it away" in approved.refused("rita", "request widget@1.0 --yes").text
