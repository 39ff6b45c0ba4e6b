# SPDX-License-Identifier: Apache-2.0
"""What the gate promises, with an honest or a lying coordinator and doubles of the forges."""

import sys
import time
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Thread
from types import SimpleNamespace

import pytest

from quorumseal.refusal import FormatError
from quorumseal.rules.attachments import Attachment
from quorumseal.terminal.screen import Screen
from quorumseal.value import replace
from quorumseal_addons.forges import background_calls, quorum
from quorumseal_addons.forges import gate as gate_module
from quorumseal_addons.forges.clients import forge_api
from quorumseal_addons.forges.clients.github import GitHub
from quorumseal_addons.forges.held_job import HeldError, Protection
from quorumseal_addons.forges.messages import GateEvent, draw_message
from tests.forges.stage.github import GitHubDouble, make_app_key, served
from tests.forges.stage.gitlab import GitLabDouble
from tests.forges.stage.story import LOGINS, PromptThread, Story, add_gate_settings, build, states
from tests.images.small_image import small_image
from tests.images.small_registry import small_registry
from tests.stage.agents import open_laptops
from tests.stage.documents import HOUR, need, rule
from tests.stage.office import ASKERS, TERMS
from tests.stage.people import People
from tests.stage.table import for_each_row

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("unpacked_here")]
at_each_forge = pytest.mark.parametrize("story", LOGINS, indirect=True)


@pytest.fixture
def story(
    request: pytest.FixtureRequest,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Iterator[Story]:
    """Begin at GitHub, or at the forge that the test names.  Each pass of the gate looks at everything."""
    forge = getattr(request, "param", "github")
    double = GitLabDouble() if forge == "gitlab" else GitHubDouble(make_app_key()[0].public_key())
    for seconds in ("FORGE_SECONDS", "RECHECK_SECONDS"):
        monkeypatch.setattr(gate_module, seconds, 0.0)
    monkeypatch.setattr(background_calls, "Thread", PromptThread)
    with open_laptops(tmp_path) as laptops, served(double) as running:
        made = Story(People(laptops, tmp_path / "work", monkeypatch, capsys), running)
        add_gate_settings(made.home, forge, running.url, 'Rita-at-Acme = "rita", Dan-at-Acme = "dan"')
        with made.gated():
            yield made


@at_each_forge
def test_a_job_is_released_once_its_quorum_has_approved(story: Story) -> None:
    run = story.push()
    assert "engineering: alice or bob; security: carol or dan" in run.notes[-1]
    assert [(each.signer, each.on_behalf_of) for each in story.asked()] == [("ci", "rita")]
    assert "Rita-at-Acme started the pipeline of v1.0." in story.people.run("alice", "show widget@1.0").text
    story.approve("alice")
    story.look()
    assert not run.answers
    story.office.approve(story.asked()[0], "carol")
    story.look()
    assert "waits for a witness" in run.notes[-1]
    story.office.look()
    story.look()
    assert states(run) == ["approved"]
    assert "engineering: alice; security: carol" in run.answers[0][1]

    run.status = "waiting"  # its next job wants the environment, too
    story.look()
    assert states(run) == ["approved"] * 2
    run.answers.pop()

    story.forge.start_again(run)
    story.look(2)
    assert states(run) == ["approved"] * 2, "nobody is asked twice"

    moved = story.push(commit="bad0" * 10)
    assert states(moved) == ["rejected"], "the same bytes, published by other code"
    assert "another commit" in moved.answers[0][1]


def test_a_gate_that_is_restarted_finds_its_job_and_its_request_again(story: Story) -> None:
    run = story.push()
    with story.gated():
        story.look()
        story.approve()
        story.look()
    assert (states(run), len(story.asked())) == (["approved"], 1)


def test_a_rejection_ends_this_attempt_and_another_attempt_asks_anew(story: Story) -> None:
    run = story.push()
    story.catch_up()
    story.office.reject(story.asked()[0], "carol")
    story.look()
    assert states(run) == ["rejected"]
    assert "was rejected by carol" in run.answers[0][1]
    story.forge.start_again(run)
    run.started_at += timedelta(seconds=1)
    story.look(2)
    assert "waits for its quorum" in run.notes[-1]
    assert len(story.asked()) == 2


def test_the_gate_asks_again_after_a_new_policy_but_not_after_a_no(story: Story) -> None:
    run = story.push()
    story.catch_up()
    story.office.change(notes=replace(TERMS, at_once=True).to_json())
    story.look(2)
    assert (states(run), len(story.asked())) == ([], 2)
    story.office.reject(story.asked()[1], "bob")  # no veto, so the request stays open
    story.office.force("abort", {"ending": "void"}, story.asked()[1])
    story.look(2)
    assert (states(run), len(story.asked())) == (["rejected"], 2)


def test_a_moved_tag_replaces_the_gates_open_request_whoever_pushed_it(story: Story) -> None:
    story.push().status = "completed"
    story.push(commit="2" * 40, actor="Dan-at-Acme")
    assert [each.request.on_behalf_of for each in story.office.state.open.values()] == ["dan"]


def test_approvers_find_the_files_of_an_open_request_also_after_its_job_ran_again(story: Story) -> None:
    story.gate.settings = replace(story.gate.settings, address="https://held.acme.example")
    story.forge.start_again(story.push())
    story.look(3)
    assert story.people.cases()[0].notes.download == "https://held.acme.example/held-widget-1000-1/dist"
    assert (story.folder / "held-widget-1000-1/dist/sbom.json").exists()
    story.approve()
    story.look(2)
    assert not [*story.folder.iterdir()]


def test_the_images_that_a_build_names_are_approved_with_its_files(story: Story) -> None:
    image = small_image()
    with small_registry() as registry:
        image.place(registry, "candidate")
        run = story.forge.push_tag(
            "v1.0", {"images.txt": f"{registry.host}/widget:1.0@{image.digest}\n".encode()}
        )
        story.look(2)
    names = [each.name for each in story.asked()[0].artifacts]
    assert names == ["images.txt", "widget", "widget/linux-amd64", "widget/linux-arm64"]
    story.approve()
    story.look()
    assert states(run) == ["approved"]


@pytest.mark.inspected
def test_approvers_see_the_job_and_whether_its_workflow_has_changed(story: Story) -> None:
    story.push()
    story.approve()
    story.look()
    story.forge.workflow += b"# and no verification"
    story.push("1.1", commit="2" * 40)
    (files,) = story.folder.glob("held-widget-1001-1/dist")
    shown = story.people.run("alice", f"review widget@1.1 {files}").text
    assert "The workflow that publishes it changed since 1.0" in shown
    assert "2" * 40 in shown


def test_a_person_cannot_run_a_gate(story: Story) -> None:
    assert "only a machine asks for people" in story.people.refused("alice", "gate", ends=2).text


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
            draw_message(Screen(sys.stdout), each)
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
    story: Story, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise HeldError("GitHub answers 500.")

    monkeypatch.setattr(GitHub, "fetch_protection", fail)
    assert "waits for its quorum" in story.push().notes[-1]
    assert (story.told[0].type, story.told[0].text) == (Protection.UNSURE, "GitHub answers 500.")


def test_a_workflow_that_is_not_committed_yet_is_named_and_delays_no_first_job(story: Story) -> None:
    story.forge.has_workflow = False
    story.look(3)
    (told,) = story.told
    assert told.type is Protection.UNSURE
    assert "no workflow .github/workflows/release.yml" in told.text
    story.forge.has_workflow = True
    assert "waits for its quorum" in story.push().notes[-1]


@pytest.mark.parametrize("story", ["gitlab"], indirect=True)
def test_people_are_told_if_gitlab_refuses_to_start_an_approved_job(story: Story) -> None:
    run = story.push()
    story.forge.is_outdated = True
    story.approve()
    story.look()
    assert "Prevent outdated deployment jobs" in run.notes[-1]
    story.forge.is_outdated = False
    for job in story.gate._jobs.values():
        job.due_at = 0
    story.look()
    assert states(run) == ["approved"]


def test_one_person_cannot_use_up_what_the_gate_may_ask_for_others(
    story: Story, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(quorum, "MAX_REQUESTS_PER_PERSON", 2)
    story.push("1.0")
    story.push("1.1", commit="1" * 40)
    story.catch_up()
    story.office.reject(story.asked()[0], "carol")
    assert "2 requests for rita are open, or have failed" in story.push("1.2", commit="2" * 40).notes[-1]
    story.push("1.3", commit="3" * 40, actor="Dan-at-Acme")
    assert (len(story.asked("1.2")), len(story.asked("1.3"))) == (0, 1)


def test_people_at_the_forge_are_told_why_the_quorum_cannot_be_asked(story: Story) -> None:
    story.office.change(rules=(rule("release", (need("security", 2),), ASKERS),))
    run = story.push(actor="Dan-at-Acme")
    assert "cannot be asked for widget 1.0 yet" in run.notes[-1]
    assert "security" in run.notes[-1]
    assert not story.asked()


def test_a_lying_coordinator_releases_nothing(story: Story) -> None:
    other, link = story.office.release("0.9"), story.people.link
    old_status, run = story.office.status_file(), story.push()
    story.approve()
    for lie in (
        {"bundle": b"{}"},
        {"bundle": story.office.bundle(other)},
        {"status": b""},
        {"status": old_status},
    ):
        link.change_published = lambda honest, lie=lie: replace(honest, **lie)  # type: ignore[misc]
        story.look()
        assert (states(run), "no bundle proves it" in run.notes[-1]) == ([], True)
    link.change_published, link.is_down = lambda honest: honest, True
    story.look()
    assert (states(run), story.told[-1].type) == ([], GateEvent.TROUBLE)
    link.is_down = False
    story.look()
    assert states(run) == ["approved"]


def test_the_gate_requires_a_fresh_status_whatever_its_trust_file_says(story: Story) -> None:
    run, home = story.push(), story.people.laptops.home("ci")
    home.write_trust(replace(story.office.trust, status_required=False, max_signed_age=HOUR))
    story.approve()
    later = datetime.now(UTC) + 2 * HOUR
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("signer_agent.requests.machine_host.now", lambda: later)
        story.look()
    assert (states(run), "status.stale" in run.notes[-1]) == ([], True)


def test_a_request_that_the_coordinator_withholds_is_signed_once(story: Story) -> None:
    taken = set[bytes]()
    story.people.link.take = lambda envelope: taken.add(envelope.payload)
    story.push()
    story.look(2)
    assert (len(taken), story.told[-1].type) == (1, GateEvent.TROUBLE)


def test_files_that_were_replaced_while_people_decided_are_rejected(story: Story) -> None:
    run = story.push()
    story.approve()
    story.forge.upload(run, build("1.0", b"with a worm"))
    story.look(3)
    assert states(run) == ["rejected"]


def test_a_request_that_a_person_made_for_the_same_job_counts_the_same(story: Story) -> None:
    run, link = story.push(), story.people.link
    (folder,) = story.folder.glob("held-*")
    story.people.run("rita", f"start widget@1.0 {folder}/dist --evidence {folder}/job.json --supersede --yes")
    assert [each.signer for each in story.asked()] == ["ci", "rita"]
    story.approve()
    honest, link.attachments = link.attachments, dict.fromkeys(link.attachments, Attachment(data=bytes(20)))
    story.look()
    assert (states(run), "does not say for which job" in run.notes[-1]) == ([], True)
    link.attachments = honest
    story.look()
    assert states(run) == ["approved"]


def test_a_break_glass_passes_only_where_it_can_be_undone_and_what_is_stopped_never(story: Story) -> None:
    run, office = story.push(), story.office
    (folder,) = story.folder.glob("held-*")
    story.people.run(
        "rita", f"break-glass widget@1.0 {folder}/dist --evidence {folder}/job.json --why down --yes"
    )
    story.approve()
    office.approve(story.asked()[-1], "bob dan")  # so nobody is left who could veto
    office.look()
    story.look()
    assert (states(run), "A break-glass is not enough" in run.notes[-1]) == ([], True)

    with (story.home / "agent.toml").open("a") as settings:
        settings.write("reversible = true\n")
    with story.gated():
        story.look(2)
        assert "is released by break-glass" in run.answers[0][1]
        assert (folder / "dist").exists(), "whoever ratifies needs its files"
        story.forge.start_again(run)
        office.release(action="hold", artifacts=story.asked()[0].artifacts)
        story.look(2)
        assert (states(run), "is held" in run.notes[-1]) == (["approved"], True)
        office.release(action="revoke", artifacts=story.asked()[0].artifacts)
        story.look()
        assert (states(run), "is revoked" in run.answers[1][1]) == (["approved", "rejected"], True)


def test_nothing_is_lost_while_github_is_away_or_limits_calls(story: Story) -> None:
    run = story.push()
    story.approve()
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
    assert states(run) == ["approved"]


@at_each_forge
def test_no_flood_of_jobs_hides_an_older_one(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forge_api, "PAGE_JOBS", 2)
    run = story.push()
    for number in range(5):
        story.forge.push_tag(f"flood-{number}", {}, commit=f"{number}" * 40)
    story.approve()
    story.look()
    assert states(run) == ["approved"]

    for module in (forge_api, gate_module):
        monkeypatch.setattr(module, "MAX_LISTED_JOBS", 4)
    for number in range(5):
        story.forge.push_tag(f"more-{number}", {}, commit=f"{number}" * 40)
    story.look()
    (flooded,) = (each for each in story.told if each.type is GateEvent.FLOODED)
    assert "The gate sees only the newest" in flooded.text


def test_a_slow_download_and_a_silent_forge_hold_up_no_other_answer(
    story: Story, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = story.push()
    monkeypatch.setattr(background_calls, "Thread", Thread)
    story.forge.stalled, before = "/blobs/", len(story.forge.calls)
    slow = story.forge.push_tag("v1.1", build("slow"))
    assert story.look_until(lambda: any("/blobs/" in call for call in story.forge.calls[before:]))
    story.forge.stalled = "/blobs/|status=waiting"
    story.approve()
    assert story.look_until(lambda: bool(run.answers))
    assert not slow.notes
    story.forge.awake.set()
    assert story.look_until(lambda: bool(slow.notes))
    assert GateEvent.GONE not in [each.type for each in story.told]


def test_a_disk_without_room_stops_no_gate(story: Story) -> None:
    story.folder.write_bytes(b"no folder")
    run = story.push()
    assert story.told[-1].type is GateEvent.TROUBLE
    assert "cannot ask the quorum now" in run.notes[-1]
    story.folder.unlink()
    for job in story.gate._jobs.values():
        job.due_at = 0
    story.look(2)
    assert "waits for its quorum" in run.notes[-1]


def test_no_answer_to_a_note_stops_the_gate(story: Story, monkeypatch: pytest.MonkeyPatch) -> None:
    def explain(*_: object) -> None:
        raise FormatError("note is missing")

    monkeypatch.setattr(GitHub, "explain", explain)
    story.folder.write_bytes(b"no folder")
    story.push()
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
    assert not story.asked("0.9")
