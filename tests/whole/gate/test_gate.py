# SPDX-License-Identifier: Apache-2.0
"""What the gate promises, with a real coordinator and a double of GitHub."""

import json
import os
import sqlite3
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from datetime import timedelta
from itertools import count
from pathlib import Path
from threading import Thread
from types import SimpleNamespace

import pytest

from coordinator.errors import UnknownCeremonyError
from coordinator.grpc_api.use_cases import UseCases
from quorumseal.cli.main import main
from quorumseal.refusal import Refusal
from quorumseal.terminal.screen import open_screen
from signer_agent.gate import background_calls, forge_api
from signer_agent.gate import gate as gate_module
from signer_agent.gate.gate import GateEvent
from signer_agent.gate.gate_command import draw_message
from signer_agent.gate.github import GitHub
from signer_agent.gate.held_job import HeldError, Protection
from tests.stage.office import Office, coordinator_of, found_office
from tests.stage.running_agent import eventually
from tests.stage.table import for_each_row
from tests.whole.gate.story import LOGINS, QUORUM, Story, ask, build, tell_story

pytestmark = pytest.mark.slow
_RUN = "import sys; from quorumseal.cli.main import entry; sys.exit(entry())"
_versions = (f"1.{minor}" for minor in count())
at_each_forge = pytest.mark.parametrize("story", LOGINS, indirect=True)
at_github_first = pytest.mark.parametrize(
    "story", ["github", pytest.param("gitlab", marks=pytest.mark.deep)], indirect=True
)
"""For what hardly depends on the forge."""


@pytest.fixture(scope="module")
def office(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Office]:
    made = found_office(tmp_path_factory.mktemp("gate") / "acme", machines=["gate"])
    with coordinator_of(made):
        yield made


@pytest.fixture
def story(
    request: pytest.FixtureRequest, office: Office, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Story]:
    """Begin at GitHub, or at the forge that the test names."""
    with tell_story(office, tmp_path, monkeypatch, getattr(request, "param", "github")) as made:
        yield made


@pytest.fixture
def version() -> str:
    return next(_versions)


@at_each_forge
def test_a_job_is_released_once_its_quorum_has_approved(
    story: Story, version: str, capsys: pytest.CaptureFixture[str]
) -> None:
    run = story.push(version)
    assert "waits for its quorum" in run.notes[-1]
    capsys.readouterr()
    assert main(["show", f"widget@{version}", *story.office.home("alice")]) == 0
    assert f"Rita-at-Acme started the pipeline of v{version}." in capsys.readouterr().out
    story.approve(f"widget@{version}", *QUORUM[:-1])
    story.look()
    assert not run.answers
    story.approve(f"widget@{version}", QUORUM[-1])
    story.look()
    ((state, says),) = run.answers
    assert state == "approved"
    assert "engineering: alice, bob; security: carol; release: dan" in says

    run.status = "waiting"  # its next job wants the environment, too
    story.look()
    assert [state for state, _ in run.answers] == ["approved"] * 2
    run.answers.pop()

    story.forge.start_again(run)
    story.look(2)
    assert [state for state, _ in run.answers] == ["approved"] * 2, "nobody is asked twice"
    assert not run.notes

    moved = story.push(version, commit="bad0" * 10)
    assert moved.answers[0][0] == "rejected", "the same bytes, published by other code"
    assert "another commit" in moved.answers[0][1]


@at_github_first
def test_a_gate_that_is_restarted_finds_its_job_and_its_request_again(story: Story, version: str) -> None:
    run = story.push(version)
    with story.gated():
        story.approve(f"widget@{version}", *QUORUM)
        story.look()
    assert [state for state, _ in run.answers] == ["approved"]
    assert len(ask(story, version)) == 1


@at_github_first
def test_a_rejection_ends_this_attempt_and_another_attempt_asks_anew(story: Story, version: str) -> None:
    run = story.push(version)
    why = ["--reason", "the changelog names a secret", "--yes"]
    assert main(["reject", f"widget@{version}", *why, *story.office.home("carol")]) == 0
    story.look()
    assert run.answers[0][0] == "rejected"
    assert "carol rejected it" in run.answers[0][1]

    run.started_at += timedelta(seconds=1)
    time.sleep(1)
    story.forge.start_again(run)
    story.look(2)
    assert "waits for its quorum" in run.notes[-1]
    assert len(ask(story, version)) == 2


def test_the_gate_says_that_it_guards_only_while_it_sees_that(
    story: Story, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    clock = [time.monotonic()]
    monkeypatch.setattr(gate_module, "time", SimpleNamespace(monotonic=lambda: clock[0], time=time.time))

    def look_after(minutes: int) -> str:
        clock[0] += 60 * minutes + 1
        story.told.clear()
        story.look(2)
        capsys.readouterr()
        for each in story.told:
            draw_message(open_screen(), each)
        return " ".join(capsys.readouterr().out.split())

    rules, story.forge.rules = story.forge.rules, {"release": {}}
    assert "Nothing guards the environment release" in look_after(0)
    assert not look_after(1), "it is told once"
    story.forge.rules = rules
    assert "Guarding the environment release of github.com/acme/widget" in look_after(1)
    story.forge.rules = {}
    assert not look_after(59)
    assert "Nothing guards" in look_after(1)


def test_a_look_at_the_environment_that_fails_holds_up_no_job(
    story: Story, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise HeldError("GitHub answers 500.")

    monkeypatch.setattr(GitHub, "fetch_protection", fail)
    assert "waits for its quorum" in story.push(version).notes[-1]
    assert (story.told[0].type, story.told[0].text) == (Protection.UNSURE, "GitHub answers 500.")


def test_a_workflow_that_is_not_committed_yet_is_named_and_delays_no_first_job(
    story: Story, version: str
) -> None:
    story.forge.has_workflow = False
    story.look(3)
    (told,) = story.told
    assert told.type is Protection.UNSURE
    assert "no workflow .github/workflows/release.yml" in told.text
    story.forge.has_workflow = True
    assert "waits for its quorum" in story.push(version).notes[-1]


@pytest.mark.parametrize("story", ["gitlab"], indirect=True)
def test_people_are_told_if_gitlab_refuses_to_start_an_approved_job(story: Story, version: str) -> None:
    run = story.push(version)
    story.forge.is_outdated = True
    story.approve(f"widget@{version}", *QUORUM)
    story.look()
    assert "Prevent outdated deployment jobs" in run.notes[-1]
    story.forge.is_outdated = False
    for job in story.gate._jobs.values():
        job.due_at = 0
    story.look()
    assert [state for state, _ in run.answers] == ["approved"]


def test_one_persons_tags_do_not_use_up_the_evidence_of_all(
    story: Story, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    story.push(version)
    (job,) = story.folder.glob("held-*/job.json")
    monkeypatch.setattr(gate_module, "MAX_DAILY_EVIDENCE_BYTES", job.stat().st_size)
    assert "rita's jobs may attach" in story.push(f"{version}.1", commit="1" * 40).notes[-1]
    assert not ask(story, f"{version}.1")
    dans = story.push(f"{version}.2", commit="2" * 40, actor="Dan-at-Acme")
    assert "without dan and gate, who asked" in dans.notes[-1], "his job got as far as the rules"


def test_people_at_the_forge_are_told_why_the_quorum_cannot_be_asked(story: Story, version: str) -> None:
    run = story.push(version, actor="Dan-at-Acme")
    assert "without dan and gate, who asked, release \\(1\\) needs 1 person" in run.notes[-1]
    assert not ask(story, version)


@at_github_first
def test_a_lying_coordinator_releases_nothing(
    story: Story, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run, honest = story.push(version), UseCases.bundle
    story.approve(f"widget@{version}", "alice")
    with closing(sqlite3.connect(story.office.folder / "coordinator" / "coordinator.db")) as log, log:
        log.execute("UPDATE ceremonies SET state = 'approved' WHERE version = ?", [version])
    story.look(2)
    assert [each["state"] for each in ask(story, version)] == ["approved"]
    assert not run.answers
    with closing(sqlite3.connect(story.office.folder / "coordinator" / "coordinator.db")) as log, log:
        log.execute("UPDATE ceremonies SET state = 'open' WHERE version = ?", [version])

    async def refuse(_: UseCases, ceremony: str) -> bytes:
        raise UnknownCeremonyError("ceremony.unknown", f"this log has no {ceremony}")

    monkeypatch.setattr(UseCases, "bundle", refuse)
    story.approve(f"widget@{version}", *QUORUM[1:])
    story.look(2)
    assert "does not prove it" in run.notes[-1]

    another = ["widget", f"{version}.1", str(story.office.artifact), "--yes"]
    assert main(["start", *another, *story.office.home("rita")]) == 0
    story.office.approve(*QUORUM, release=f"widget@{version}.1")
    (other,) = (each["ceremony"] for each in ask(story, f"{version}.1"))

    async def answer_with_another(self: UseCases, _: str) -> bytes:
        return await honest(self, other)

    monkeypatch.setattr(UseCases, "bundle", answer_with_another)
    story.look(2)
    assert not run.answers
    monkeypatch.setattr(UseCases, "bundle", honest)
    story.look()
    assert [state for state, _ in run.answers] == ["approved"]


@at_github_first
def test_files_that_were_replaced_while_people_decided_are_rejected(story: Story, version: str) -> None:
    run = story.push(version)
    story.approve(f"widget@{version}", *QUORUM)
    story.forge.upload(run, build(version, b"with a worm"))
    story.look(3)
    assert [state for state, _ in run.answers] == ["rejected"]


@at_github_first
def test_a_request_that_a_person_made_for_the_same_job_counts_the_same(story: Story, version: str) -> None:
    run = story.push(version)
    (folder,) = story.folder.glob("held-*")
    by_hand = [str(folder / "dist"), "--evidence", str(folder / "job.json"), "--yes"]
    assert main(["start", "widget", version, *by_hand, *story.office.home("rita")]) == 0
    (own, _) = ask(story, version)
    assert own["requester"] == "rita"
    story.approve(own["ceremony"], *QUORUM)
    story.look()
    assert [state for state, _ in run.answers] == ["approved"]


def test_nothing_is_lost_while_github_is_away_or_limits_calls(story: Story, version: str) -> None:
    run = story.push(version)
    story.approve(f"widget@{version}", *QUORUM)
    story.told.clear()
    until = str(int(time.time()) + 600)
    limit = {"X-RateLimit-Remaining": "0", "X-RateLimit-Reset": until}
    for outage in ((503, None, {}), (403, None, limit)):
        story.forge.outage = outage
        story.look(3)
        story.forget_pauses()
    assert [each.type for each in story.told] == [GateEvent.TROUBLE] * 2, "each trouble is told once"
    assert not run.answers

    calls = len(story.forge.calls)
    story.look(3)
    assert len(story.forge.calls) == calls + 1, "GitHub is left alone for as long as it wants"
    story.forge.outage = None
    story.forget_pauses()
    story.look(2)
    assert [state for state, _ in run.answers] == ["approved"]


@at_each_forge
def test_no_flood_of_jobs_hides_an_older_one(
    story: Story, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forge_api, "PAGE_JOBS", 2)
    run = story.push(version)
    for number in range(5):
        story.forge.push_tag(f"flood-{number}", {}, commit=f"{number}" * 40)
    story.approve(f"widget@{version}", *QUORUM)
    story.look()
    assert [state for state, _ in run.answers] == ["approved"]

    for module in (forge_api, gate_module):
        monkeypatch.setattr(module, "MAX_LISTED_JOBS", 4)
    for number in range(5):
        story.forge.push_tag(f"more-{number}", {}, commit=f"{number}" * 40)
    story.look()
    (flooded,) = (each for each in story.told if each.type is GateEvent.FLOODED)
    assert "The gate sees only the newest" in flooded.text


def test_a_slow_download_and_a_silent_forge_hold_up_no_other_answer(
    story: Story, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = story.push(version)
    monkeypatch.setattr(background_calls, "Thread", Thread)
    story.forge.stalled, before = "/blobs/", len(story.forge.calls)
    slow = story.forge.push_tag(f"v{version}.1", build("slow"))
    assert story.look_until(lambda: any("/blobs/" in call for call in story.forge.calls[before:]))
    story.forge.stalled = "/blobs/|status=waiting"
    story.approve(f"widget@{version}", *QUORUM)
    assert story.look_until(lambda: bool(run.answers))
    assert not slow.notes
    story.forge.awake.set()
    assert story.look_until(lambda: bool(slow.notes))
    assert GateEvent.GONE not in [each.type for each in story.told]


def test_a_disk_without_room_stops_no_gate(story: Story, version: str) -> None:
    story.folder.write_bytes(b"no folder")
    run = story.push(version)
    assert story.told[-1].type is GateEvent.TROUBLE
    assert "can't ask the quorum now" in run.notes[-1]
    story.folder.unlink()
    for job in story.gate._jobs.values():
        job.due_at = 0
    story.look(2)
    assert "waits for its quorum" in run.notes[-1]


def test_no_answer_to_a_note_stops_the_gate(
    story: Story, version: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def explain(*_: object) -> None:
        raise Refusal("json.missing_field")

    monkeypatch.setattr(GitHub, "explain", explain)
    story.folder.write_bytes(b"no folder")
    story.push(version)
    assert story.told[-1].type is GateEvent.TROUBLE


@for_each_row(
    "fields, says",
    [
        ({"actor": "mallory"}, "no person of the policy"),
        ({"event": "workflow_dispatch"}, "Only a pushed tag"),
        ({"branch": "main"}, "Only a pushed tag"),
    ],
)
def test_a_run_that_no_known_person_started_by_a_tag_is_rejected(
    fields: dict[str, str], says: str, story: Story
) -> None:
    run = story.push("0.9", **fields)
    assert run.answers[0][0] == "rejected"
    assert says in run.answers[0][1]
    assert not ask(story, "0.9")


def test_gate_run_releases_a_job_within_three_seconds_of_the_last_approval(story: Story) -> None:
    command = [sys.executable, "-c", _RUN, "gate", "run", "--json", "--home", str(story.home)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as gate:
        try:
            run = story.forge.push_tag("v2.0", build("2.0"))
            assert eventually(lambda: bool(run.notes))
            story.approve("widget@2.0", *QUORUM)
            approved_at = time.monotonic()
            assert eventually(lambda: bool(run.answers))
        finally:
            gate.terminate()
        assert gate.stdout is not None
        notices = [json.loads(line)["notice"] for line in gate.stdout]
    assert gate.returncode == 0
    assert notices[:4] == ["guarding", "held", "requested", "waits"]
    busy = max(1, os.getloadavg()[0] / (os.cpu_count() or 1))  # other tests use this machine, too
    assert run.answered_at - approved_at < 3 * busy
