# SPDX-License-Identifier: Apache-2.0
"""After a key theft, ``--reapprove`` loops over the invalid releases, and skips those with problems."""

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, rule, subject
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES
from tests.signer_agent.releases.harness import revoke_dan

pytestmark = pytest.mark.slow
STAND_IN = "--accept-warnings not-approved-by-you"


@pytest.fixture
def robbed(people: CliOrg) -> CliOrg:
    """dan's key approved 1.0 before the theft, and 2.0, 3.0, and the revoked 5.0 after it, but not 4.0."""
    org = people.org
    org.release(by="alice dan")
    head = org.state.witness_state.head
    for version, by in (("2.0", "dan"), ("3.0", "dan"), ("4.0", "carol"), ("5.0", "dan")):
        org.release(version, by=f"alice {by}")
        people.build(version.encode(), f"archive/widget@{version}/{ARTIFACT}")
    org.release("5.0", "revoke")
    revoke_dan(org, head)
    (people.directory / ARTIFACT).unlink()
    return people


def open_versions(people: CliOrg) -> list[str]:
    return [ceremony_state.request.version for ceremony_state in people.org.state.open_ceremonies.values()]


def test_reapprove_requests_each_invalidated_release_once_and_approves_each_at_its_own_prompt(
    robbed: CliOrg,
) -> None:
    robbed.run("rita", "request --reapprove", "yes", "yes")
    robbed.refused("bob", "request --reapprove", exit_code=0)
    assert open_versions(robbed) == ["2.0", "3.0"]
    robbed.refused("rita", "approve --reapprove archive", exit_code=0)
    robbed.run("alice", "approve --reapprove archive", "yes", "yes")
    robbed.refused("alice", "approve --reapprove archive", exit_code=0)
    assert STAND_IN in robbed.refused("carol", "approve --reapprove archive --yes").text
    answer = robbed.run("carol", f"approve --reapprove archive {STAND_IN} --yes --json")
    assert answer.json == {"done": True, "left_out": {}}
    assert all(robbed.ceremony_states(version)[-1].is_committed for version in ("2.0", "3.0"))
    robbed.refused("rita", "request --reapprove", exit_code=0)


def test_a_release_that_the_signer_declines_is_skipped(robbed: CliOrg) -> None:
    answer = robbed.run("rita", "request --reapprove", "no", "yes", exit_code=3)
    assert "some of these releases may be the attacker's" in answer.text
    assert open_versions(robbed) == ["3.0"]
    robbed.paste("rita", answer, "yes")
    assert open_versions(robbed) == ["3.0", "2.0"]


def test_reapprove_skips_releases_with_changed_or_missing_files_and_approves_the_rest(robbed: CliOrg) -> None:
    robbed.run("rita", "request --reapprove --yes")
    answer = robbed.refused("alice", "approve --reapprove --yes --json")
    assert answer.json["left_out"] == {"widget@2.0": "review.warnings", "widget@3.0": "review.warnings"}
    robbed.build(GOOD, f"archive/widget@2.0/{ARTIFACT}")
    answer = robbed.run(
        "alice", "approve --reapprove archive --accept-warnings other-bytes --yes --json", exit_code=3
    )
    assert answer.json["left_out"] == {"widget@2.0": "artifact.other"}
    assert (robbed.signers("2.0"), robbed.signers("3.0")) == ([], ["alice"])


def test_reapprove_downloads_what_the_signers_directory_lacks_only_at_a_prompt(robbed: CliOrg) -> None:
    robbed.run("rita", "request --reapprove --yes")
    (robbed.directory / "archive/widget@3.0" / ARTIFACT).unlink()
    robbed.link.artifacts[subject(content=b"3.0").digest.sha256] = b"3.0"
    answer = robbed.run("alice", "approve --reapprove archive --yes --json", exit_code=3)
    assert answer.json["left_out"] == {"widget@3.0": "artifact.other"}
    robbed.run("alice", "approve --reapprove archive", "yes")
    assert robbed.signers("3.0") == ["alice"]


def test_reapprove_excludes_new_releases_and_requests_that_arrive_during_the_prompt(robbed: CliOrg) -> None:
    robbed.org.submit_request(version="2.0")
    robbed.org.submit_request(version="6.0")
    robbed.build(b"6.0", f"archive/widget@6.0/{ARTIFACT}")
    robbed.run(
        "alice", "approve --reapprove archive", lambda: (robbed.org.submit_request(version="3.0"), "yes")[1]
    )
    assert [robbed.signers(version) for version in ("2.0", "3.0", "6.0")] == [["alice"], [], []]


@pytest.mark.policy(
    rules=tuple(
        rule(action, QUORUM, REQUESTER_ROLES, requester_counts=True) for action in ("release", "revoke")
    )
)
def test_a_requester_who_can_approve_reapproves_only_with_the_approve_command(robbed: CliOrg) -> None:
    robbed.build(b"2.0", f"widget@2.0/{ARTIFACT}")
    robbed.run("alice", "request --reapprove", "yes", "yes")
    assert (robbed.signers("2.0"), robbed.signers("3.0")) == ([], [])
    robbed.run("alice", "approve --reapprove archive --yes")
    assert (robbed.signers("2.0"), robbed.signers("3.0")) == (["alice"], ["alice"])


def test_reapproving_a_release_that_lifted_a_revocation_needs_an_explicit_lift(
    people: CliOrg,
) -> None:
    org = people.org
    org.release()
    lifts = frozenset({org.ceremony_state_of(org.release(action="revoke")).chain[-1].entry.digest})
    head = org.state.witness_state.head
    org.release(by="alice dan", lifts=lifts)
    revoke_dan(org, head)
    answer = people.refused("rita", "request --reapprove --yes --json")
    assert answer.json["left_out"] == {"widget@1.0": "release.revoked"}
    people.run("rita", "request widget@1.0 --lift --yes")
    assert people.ceremony_states()[-1].request.lifts == lifts
    assert "The request lifts the revocation" in people.refused("alice", "approve --reapprove --yes").text


def test_running_reapprove_twice_across_an_air_gap_requests_each_release_once(robbed: CliOrg) -> None:
    robbed.run("bob", "fetch --log log.transfer")
    for _ in range(2):
        robbed.run("rita", "request --reapprove --yes --from log.transfer --out signed.transfer")
    robbed.run("bob", "submit signed.transfer")
    assert open_versions(robbed) == ["2.0", "3.0"]


def test_a_file_is_refused_because_it_would_be_compared_with_every_release(robbed: CliOrg) -> None:
    robbed.run("rita", "request --reapprove --yes")
    robbed.build(b"2.0", "widget-2.tgz")
    assert "accepts directories" in robbed.run("alice", "approve --reapprove widget-2.tgz", exit_code=2).text


def test_an_approver_is_told_who_requested_a_release_that_may_be_an_attackers(robbed: CliOrg) -> None:
    robbed.run("rita", "request --reapprove --yes")
    shown = robbed.run("alice", "approve --reapprove", exit_code=3).text
    assert "widget 2.0, which rita requested earlier, depended on a revoked key" in shown
