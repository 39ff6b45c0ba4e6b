# SPDX-License-Identifier: Apache-2.0
"""Tests that a signer who has seen one set of files for a version is warned before approving another."""

from unittest.mock import Mock

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from signer_agent.inspection.images.lookup_worker import describe_all
from signer_agent.review.images import resolve_images
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, GOOD, rule, subject
from tests.harness.in_memory_org import QUORUM, REQUESTER_ROLES
from tests.oci.fake_registry import small_registry
from tests.oci.small_image import small_image

pytestmark = pytest.mark.slow

APPROVE = "approve widget@1.0"
REVIEW = "review widget@1.0"
BREAK_GLASS = f"break-glass widget@1.0 {ARTIFACT} --reason Down."
REQUEST = f"request widget@1.0 {ARTIFACT}"
WARNING = "You have seen other files for widget 1.0"
COUNTS = pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),))


def swap_files(people: CliOrg, content: bytes = b"evil") -> Request:
    """Interrupt the open request with a policy change, and request other files for its version."""
    people.org.change()
    people.build(content)
    return people.org.submit_request(artifacts=(subject(content=content),))


def is_warned(people: CliOrg, line: str = APPROVE) -> bool:
    """Have alice decline a command's prompt, and return whether it warned her."""
    return WARNING in people.refused("alice", line, "no").text


@pytest.fixture
def reviewed(people: CliOrg) -> CliOrg:
    people.org.submit_request()
    people.run("alice", REVIEW)
    return people


@pytest.mark.parametrize(
    "line", [APPROVE, f"{APPROVE} {ARTIFACT}", f"{APPROVE} --request DIGEST", BREAK_GLASS]
)
def test_swapped_files_cause_a_warning_at_a_prompt_and_a_refusal_with_yes(
    reviewed: CliOrg, line: str
) -> None:
    line = line.replace("DIGEST", swap_files(reviewed).digest)
    assert is_warned(reviewed, line)
    answer = reviewed.refused("alice", f"{line} --yes")
    assert answer.code == "review.other"
    assert "--accept-warnings new-files" in answer.text
    reviewed.paste("alice", answer)
    assert reviewed.signers() == ["alice"]


def test_a_competing_request_does_not_switch_off_the_warning(reviewed: CliOrg) -> None:
    evil = swap_files(reviewed)
    reviewed.force("bob", artifacts=evil.artifacts)
    assert is_warned(reviewed, f"{APPROVE} --request {evil.digest}")


def test_only_a_confirmed_prompt_ends_the_warning(reviewed: CliOrg) -> None:
    swap_files(reviewed)
    assert is_warned(reviewed, "approve")
    assert WARNING in reviewed.run("alice", f"{REVIEW} --diff").text
    assert reviewed.run("alice", f"{REVIEW} --json").json["seen_other_files"]
    reviewed.paste("alice", reviewed.refused("alice", f"{APPROVE} --yes"))
    swap_files(reviewed)
    assert WARNING in reviewed.run("alice", APPROVE, "yes").text
    swap_files(reviewed)
    assert not is_warned(reviewed)
    swap_files(reviewed, GOOD)
    assert is_warned(reviewed)


def test_the_suggested_command_accepts_only_the_files_that_were_refused(reviewed: CliOrg) -> None:
    swap_files(reviewed, b"fixed")
    reviewed.run("alice", REVIEW)
    refusal = reviewed.refused("alice", f"{APPROVE} --yes")
    swap_files(reviewed)
    assert is_warned(reviewed)
    assert reviewed.paste("alice", refusal, exit_code=3).code == "review.other"
    assert reviewed.signers() == []


def test_the_warning_says_whether_the_files_changed_since_the_last_look(reviewed: CliOrg) -> None:
    swap_files(reviewed, b"fixed")
    assert "since you last looked" in reviewed.run("alice", REVIEW).text
    assert "since you last looked" not in reviewed.run("alice", REVIEW).text

    swap_files(reviewed)
    assert "since you last looked" in reviewed.run("alice", REVIEW).text


def test_a_review_that_is_interrupted_in_the_diff_remembers_the_files(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.submit_request()
    monkeypatch.setattr("signer_agent.review.diff.show_release_diff", Mock(side_effect=KeyboardInterrupt))
    assert people.run("alice", f"{REVIEW} --diff", exit_code=None).exit != 0
    swap_files(people)
    assert is_warned(people)


def test_rejecting_a_decoy_does_not_erase_the_files_that_were_seen(reviewed: CliOrg) -> None:
    swap_files(reviewed, b"decoy")
    reviewed.run("alice", "reject widget@1.0 --reason Decoy.", "yes")
    swap_files(reviewed)
    assert is_warned(reviewed)


def test_files_that_were_shown_before_the_reviewed_ones_still_cause_the_warning(people: CliOrg) -> None:
    warned = []
    for content in (b"evil", b"evil", GOOD, b"evil"):
        swap_files(people, content)
        warned.append(is_warned(people))
    assert warned == [False, False, True, True]


@pytest.mark.parametrize(
    ("line", "typed", "ends", "is_remembered"),
    [
        (APPROVE, ["yes"], 0, True),
        (
            f"{APPROVE} stale/{ARTIFACT}",
            [],
            3,
            True,
        ),  # This stops before the prompt, as a missing check does.
        (BREAK_GLASS, ["no"], 3, True),
        (f"{BREAK_GLASS} --no-approve", ["no"], 3, True),
        (f"{APPROVE} --yes", [], 0, False),
        (f"{BREAK_GLASS} --yes", [], 0, False),
    ],
)
def test_only_commands_without_yes_remember_the_files(
    people: CliOrg, line: str, typed: list[str], ends: int, is_remembered: bool
) -> None:
    people.org.submit_request()
    people.build(b"stale", f"stale/{ARTIFACT}")
    people.run("alice", line, *typed, exit_code=ends)
    swap_files(people)
    assert is_warned(people) == is_remembered


@COUNTS
def test_a_declined_request_remembers_its_files(people: CliOrg) -> None:
    assert not is_warned(people, REQUEST)
    swap_files(people)
    assert is_warned(people)


def test_a_script_refuses_other_files_than_a_review_of_an_interrupted_request_showed(people: CliOrg) -> None:
    people.org.submit_request()
    people.org.change()
    assert not people.run("alice", f"{REVIEW} --json").json["seen_other_files"]
    swap_files(people)
    assert people.refused("alice", f"{APPROVE} --yes").code == "review.other"


@COUNTS
def test_an_image_whose_tag_has_moved_is_neither_a_seen_file_nor_a_specified_one(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("signer_agent.review.images.describe", lambda wanted: tuple(describe_all(wanted)))
    with small_registry() as registry:
        home = people.agent_factory.home("alice")
        tag = f"{registry.host}/widget:1.0"
        home.write_settings(replace(home.read_settings(), registries=(f"oci://{registry.host}/widget",)))
        small_image(platforms=["linux/amd64"]).place(registry, "1.0")
        people.org.submit_request(artifacts=(*resolve_images([tag])[0].requested.subjects, subject()))
        assert "which you did not specify" in people.refused("alice", f"{APPROVE} {ARTIFACT} --yes").text
        people.run("alice", REVIEW)
        people.org.change()
        small_image(platforms=["linux/arm64"]).place(registry, "1.0")
        assert is_warned(people, f"{REQUEST} --image {tag}")
