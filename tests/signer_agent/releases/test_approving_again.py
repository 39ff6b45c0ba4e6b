# SPDX-License-Identifier: Apache-2.0
"""A release is approved again after a key theft, or if the release key refuses its old approvals."""

import pytest

from quorumseal.kernel.policy import ReleaseKey
from quorumseal.replay.log_state import LogState
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, names, signer
from tests.harness.keys import key
from tests.signer_agent.releases.harness import revoke_dan

pytestmark = pytest.mark.slow
NEVER_APPROVED = "never approved these files"
STAND_IN = "--accept-warnings not-approved-by-you"


@pytest.fixture
def robbed(people: CliOrg) -> CliOrg:
    """dan's key approved 1.0 before the theft, and 2.0, 3.0, and the revoked 5.0 after it, but not 4.0."""
    org = people.org
    org.release(by="alice dan")
    head = org.state.witness_state.head
    for version, by in (("2.0", "dan"), ("3.0", "dan"), ("4.0", "carol"), ("5.0", "dan")):
        org.release(version, by=f"alice {by}")
        people.build(version.encode(), f"widget@{version}/{ARTIFACT}")
    org.release("5.0", "revoke")
    revoke_dan(org, head)
    (people.directory / ARTIFACT).unlink()
    return people


def open_versions(people: CliOrg) -> list[str]:
    return [ceremony_state.request.version for ceremony_state in people.org.state.open_ceremonies.values()]


def test_each_invalidated_release_is_requested_once_and_approved_at_its_own_prompt(robbed: CliOrg) -> None:
    robbed.refused("bob", "request")
    assert "may be the attacker's" in robbed.run("rita", "request", "yes", "yes").text
    assert open_versions(robbed) == ["2.0", "3.0"]

    shown = robbed.run("alice", "approve", "yes", "yes").text
    assert "which rita requested earlier, depended on a revoked key" in shown
    assert NEVER_APPROVED not in shown

    assert NEVER_APPROVED in robbed.run("carol", "approve", "yes", "yes").text
    assert all(robbed.ceremony_states(version)[-1].is_committed for version in ("2.0", "3.0"))
    robbed.refused("rita", "request")


def test_only_a_signer_who_never_approved_the_files_has_to_accept_a_warning(robbed: CliOrg) -> None:
    assert NEVER_APPROVED not in robbed.run("rita", "request widget@2.0 --yes").text

    refused = robbed.refused("carol", "approve widget@2.0 --yes")
    assert STAND_IN in refused.text
    assert "! The key of carol never approved these files\n" in refused.out
    robbed.paste("carol", refused)

    robbed.run("alice", "approve widget@2.0 --yes")


def test_a_queue_that_runs_twice_across_an_air_gap_requests_each_release_once(robbed: CliOrg) -> None:
    robbed.run("bob", "fetch --log log.transfer")
    line = "request --from log.transfer --out signed.transfer"
    robbed.run("rita", line, "yes", "yes")
    robbed.run("rita", line)

    robbed.run("bob", "submit signed.transfer")
    assert open_versions(robbed) == ["2.0", "3.0"]


def test_a_repeat_keeps_its_lifts_but_lifts_a_later_stop_only_on_request(people: CliOrg) -> None:
    org = people.org
    org.release()
    lifts = frozenset({org.ceremony_state_of(org.release(action="revoke")).chain[-1].entry.digest})
    head = org.state.witness_state.head
    org.release(by="alice dan", lifts=lifts)
    revoke_dan(org, head)

    people.run("rita", "request widget@1.0 --yes")
    assert people.ceremony_states()[-1].request.lifts == lifts
    assert "The request lifts the revocation" in people.refused("alice", "approve widget@1.0 --yes").text

    org.change()
    org.release(action="hold")
    assert people.refused("rita", "request widget@1.0 --yes", exit_code=4).code == "release.held"
    people.run("rita", "request widget@1.0 --lift --yes")
    assert people.ceremony_states()[-1].request.lifts > lifts


@pytest.fixture
def outdated(people: CliOrg) -> CliOrg:
    """bob requested widget 1.0, which the release key refuses because its approver dan lost his role."""
    org = people.org
    org.approve(org.submit_request("bob"), "alice dan")
    org.cosign_checkpoint()

    others = [member for member in org.state.policy.signers if member.name != "dan"]
    release_key = ReleaseKey(key=key("release"), products=names("widget"))
    org.change(signers=(*others, signer("dan dan/spare", "managers")), release_keys=(release_key,))
    return people


def test_nobody_adopts_an_approved_release_so_that_its_author_could_approve_it(outdated: CliOrg) -> None:
    refused = outdated.refused("rita", "request widget@1.0 --yes")
    assert refused.code_and_cause == "request.not_repeatable author"

    outdated.run("bob", "request widget@1.0 --yes")
    outdated.refused("bob", "approve widget@1.0 --yes")


def test_a_colleague_repeats_an_outdated_release_with_a_build_and_a_newcomer_is_warned(
    outdated: CliOrg,
) -> None:
    outdated.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    outdated.run("alice", "approve widget@1.0 --yes")

    assert STAND_IN in outdated.refused("carol", "approve widget@1.0 --yes").text


def test_canceling_a_repeat_for_a_missing_signature_is_not_too_late(
    outdated: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LogState, "shortfalls", lambda *_: [])  # Every logged stop is confirmed at once.
    outdated.run("bob", "request widget@1.0 --yes")

    assert "Too late" not in outdated.run("bob", "cancel widget@1.0", "yes").text


def test_an_emergency_that_depended_on_a_revoked_key_is_no_formality(people: CliOrg) -> None:
    head = people.org.state.witness_state.head
    people.org.release(action="break-glass", by="bob dan")
    revoke_dan(people.org, head)
    people.run("rita", "request widget@1.0 --yes")

    assert NEVER_APPROVED in people.refused("alice", "approve widget@1.0 --yes").text
