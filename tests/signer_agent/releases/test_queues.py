# SPDX-License-Identifier: Apache-2.0
"""Without a release, ``approve`` and ``request`` go through the duties that the signer had at the start."""

from collections.abc import Callable
from unittest.mock import Mock

import pytest

from quorumseal.statements.notes import RequestNotes
from signer_agent import agent
from tests.harness.cli_org import CliOrg, Typed
from tests.harness.documents import ARTIFACT, DAY, subject

pytestmark = pytest.mark.slow
WORM = (subject(content=b"worm"),)


@pytest.fixture
def waiting(people: CliOrg) -> CliOrg:
    """rita has requested widget 2.0 and 3.0, and the coordinator has every file that a test requests."""
    (people.directory / ARTIFACT).unlink()
    for content in b"2.0", b"3.0", b"4.0", b"worm":
        people.link.artifacts[subject(content=content).digest.sha256] = content

    for version in "2.0", "3.0":
        people.org.submit_request(version=version)
    return people


def yes_after(event: Callable[[], object]) -> Typed:
    """Return an answer that confirms a prompt, during which something happens."""

    def answer() -> str:
        event()
        return "yes"

    return answer


def list_approved(people: CliOrg) -> list[str]:
    """Return the action and version of each open request that has a decision."""
    decided = (
        ceremony.request for ceremony in people.org.state.open_ceremonies.values() if ceremony.decisions
    )
    return [f"{request.action} {request.version}" for request in decided]


def list_open(people: CliOrg) -> list[str]:
    return [ceremony.request.version for ceremony in people.org.state.open_ceremonies.values()]


def test_each_release_has_a_confirmation_and_the_key_is_unlocked_once(
    waiting: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    unlock = Mock(wraps=vars(agent)["unlock_key"])
    monkeypatch.setattr(agent, "unlock_key", unlock)

    waiting.run("alice", "approve", "yes", "yes")

    assert list_approved(waiting) == ["release 2.0", "release 3.0"]
    assert unlock.call_count == 1


def test_an_emergency_comes_first_and_declining_skips_a_release(waiting: CliOrg) -> None:
    waiting.org.submit_request("rita", "break-glass", "4.0")

    answer = waiting.run("alice", "approve", "yes", "no", "yes", exit_code=3)
    assert list_approved(waiting) == ["release 3.0", "break-glass 4.0"]

    waiting.paste("alice", answer, "yes")
    assert waiting.signers("2.0") == ["alice"]


def test_a_release_whose_files_differ_is_skipped_without_a_prompt(waiting: CliOrg) -> None:
    waiting.build(b"other", f"widget@2.0/{ARTIFACT}")
    del waiting.link.artifacts[subject(content=b"2.0").digest.sha256]

    waiting.run("alice", "approve", "yes", exit_code=3)
    assert list_approved(waiting) == ["release 3.0"]


@pytest.mark.parametrize("option", ["--yes", "--json", "--reason Fine.", "--request abcdef"])
def test_options_for_one_approval_need_a_release(waiting: CliOrg, option: str) -> None:
    assert "need a release" in waiting.refused("alice", f"approve {option}", exit_code=2).text


@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_neither_queue_includes_a_stop(waiting: CliOrg, action: str) -> None:
    waiting.org.release()
    waiting.org.submit_request("rita", action)

    waiting.run("alice", "approve", "yes", "yes")
    assert list_approved(waiting) == ["release 2.0", "release 3.0"]

    waiting.org.change()
    waiting.run("rita", "request", "yes", "yes")
    assert list_open(waiting) == ["2.0", "3.0"]


def test_the_requests_that_a_thief_adds_during_a_queue_are_not_offered(waiting: CliOrg) -> None:
    org = waiting.org
    (honest,) = waiting.ceremony_states("3.0")

    def add_requests() -> None:
        org.submit_request("bob", version="4.0")
        org.submit_request("bob", version="3.0", artifacts=WORM)
        notes = RequestNotes(deadline=org.now + DAY, escalates=honest.request.digest)
        org.submit_request("bob", "break-glass", "3.0", notes=notes.to_json())

    waiting.run("alice", "approve", yes_after(add_requests), "yes")

    assert list_approved(waiting) == ["release 2.0", "release 3.0"]
    assert org.ceremony_state_of(honest.request).decisions


def test_a_request_that_a_thief_replaces_during_a_queue_is_skipped(waiting: CliOrg) -> None:
    def replace_request() -> None:
        waiting.org.cancel(waiting.ceremony_states("3.0")[0].request, "rita")
        waiting.org.submit_request("rita", version="3.0", artifacts=WORM)

    answer = waiting.run("alice", "approve", yes_after(replace_request), exit_code=3)

    assert list_approved(waiting) == ["release 2.0"]
    assert answer.out.endswith("quorumseal list\n")


def test_a_queue_does_not_choose_between_competing_requests(waiting: CliOrg) -> None:
    waiting.org.submit_request("bob", version="2.0", artifacts=WORM)

    assert "2 competing requests" in waiting.run("alice", "approve", "yes", exit_code=3).text
    assert list_approved(waiting) == ["release 3.0"]


def test_a_signer_repeats_only_their_own_regular_requests_and_can_skip_one(waiting: CliOrg) -> None:
    waiting.org.submit_request("bob", version="4.0")
    waiting.org.submit_request("rita", "break-glass", "5.0")
    waiting.org.change()

    answer = waiting.run("rita", "request", "no", "yes", exit_code=3)
    assert list_open(waiting) == ["3.0"]

    waiting.paste("rita", answer, "yes")
    assert list_open(waiting) == ["3.0", "2.0"]


def test_a_decoy_does_not_keep_a_queue_from_repeating_a_request(waiting: CliOrg) -> None:
    waiting.org.change()
    waiting.org.submit_request("bob", version="3.0", artifacts=WORM)

    waiting.run("rita", "request", "yes", "yes")
    assert waiting.ceremony_states("3.0")[-1].request.artifacts == (subject(content=b"3.0"),)


def test_files_that_a_thief_plants_in_the_signers_name_during_a_queue_are_not_repeated(
    waiting: CliOrg,
) -> None:
    org = waiting.org
    org.change()

    def plant() -> None:
        org.force("abort", {"ending": "expired"}, org.submit_request("rita", version="3.0", artifacts=WORM))

    answer = waiting.run("rita", "request", yes_after(plant), exit_code=3)

    assert "was made in your name after this command started" in answer.text
    assert list_open(waiting) == ["2.0"]
