# SPDX-License-Identifier: Apache-2.0
"""What the gate asks of each forge, and what a forge may answer; ``test_gate.py`` has whole stories."""

from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from threading import Barrier
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey

from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.value import replace
from quorumseal_addons.forges.clients.archive import unpack_archive
from quorumseal_addons.forges.clients.github import MAX_NOTE_CHARS, GitHub, write_note
from quorumseal_addons.forges.clients.gitlab import GitLab, write_comment
from quorumseal_addons.forges.held_job import Forge, GuardedJob, HeldError, HeldJob, Protection, RejectedError
from tests.forges.stage.github import APP, GRANTED, GitHubDouble, make_app_key, served
from tests.forges.stage.github import WORKFLOW as GITHUB_WORKFLOW
from tests.forges.stage.gitlab import GROUP, ROLE, TOKEN, WORKFLOW, GitLabDouble
from tests.stage.table import for_each_row

pytestmark = pytest.mark.usefixtures("unpacked_here")
FILES = {"widget.tgz": b"widget"}
GITLAB_JOB = GuardedJob(product="widget", repository="gitlab.com/acme/widget", workflow=WORKFLOW)
GITHUB_JOB = GuardedJob(product="widget", repository="github.com/acme/widget", workflow=GITHUB_WORKFLOW)


@pytest.fixture(scope="module")
def app_key() -> RSAPrivateKey:
    return make_app_key()[0]


@pytest.fixture
def github_api(app_key: RSAPrivateKey) -> Iterator[GitHubDouble]:
    with served(GitHubDouble(app_key.public_key())) as made:
        yield made


@pytest.fixture
def github(github_api: GitHubDouble, app_key: RSAPrivateKey) -> GitHub:
    return GitHub(APP, app_key, github_api.url)


@pytest.fixture
def double() -> Iterator[GitLabDouble]:
    with served(GitLabDouble()) as made:
        yield made


@pytest.fixture
def gitlab(double: GitLabDouble, tmp_path: Path) -> GitLab:
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    return GitLab(tmp_path / "token", double.url)


def check_forge(
    forge: Forge, double: GitHubDouble | GitLabDouble, guarded: GuardedJob, folder: Path, account: str
) -> None:
    run = double.push_tag("v1.0", FILES, actor=account)
    (held,) = forge.find_held_jobs(guarded).jobs
    assert (held.tag, held.account, held.runs.commit) == ("v1.0", account, run.commit)
    assert held.title == "Fix signing in"
    assert held.runs.workflow_digest == digest_of(double.workflow)
    files = forge.fetch_files(guarded, held, folder)
    assert {name: path.read_bytes() for name, path in files.artifacts.items()} == FILES
    assert forge.is_unchanged(guarded, held, files)

    double.upload(run, {"widget.tgz": b"with a worm"})
    assert not forge.is_unchanged(guarded, held, files)
    (held,) = forge.find_held_jobs(guarded).jobs
    files = forge.fetch_files(guarded, held, folder)
    double.tags["v1.0"] = "bad0" * 10
    assert not forge.is_unchanged(guarded, held, files)
    (moved,) = forge.find_held_jobs(guarded).jobs
    assert moved.tag == ""

    forge.explain(guarded, held, "waits for carol")
    assert "waits for carol" in run.notes[-1]
    forge.release(guarded, held, "all approved")
    assert [state for state, _ in run.answers] == ["approved"]
    assert "all approved" in run.answers[0][1]
    assert not forge.find_held_jobs(guarded).jobs

    other = double.push_tag("v1.1", FILES)
    (held,) = forge.find_held_jobs(guarded).jobs
    forge.reject(guarded, held, "carol said so")
    assert other.answers[0][0] == "rejected"
    assert "carol said so" in other.answers[0][1]

    for status, headers, pause in ((500, {}, 0), (429, {"Retry-After": "7"}, 7)):
        double.outage = status, b"<html>", headers
        with pytest.raises(HeldError) as reason:
            forge.find_held_jobs(guarded)
        assert reason.value.pause_seconds == pause
    double.outage = 200, b"<html>", {}
    with pytest.raises(HeldError, match="no JSON"):
        forge.find_held_jobs(guarded)


def test_a_job_at_github_is_released_as_it_was_found(
    github: GitHub, github_api: GitHubDouble, tmp_path: Path
) -> None:
    check_forge(github, github_api, GITHUB_JOB, tmp_path / "held", "Alice-at-Acme")


def test_an_enterprise_server_needs_no_digest_to_release_only_unchanged_files(
    github: GitHub, github_api: GitHubDouble, tmp_path: Path
) -> None:
    github_api.is_enterprise_server = True
    check_forge(github, github_api, GITHUB_JOB, tmp_path / "held", "Alice-at-Acme")


@for_each_row(
    "rules, protection",
    [
        ({"release": {APP + 1: True, APP: True}}, Protection.GUARDING),
        ({"release": {}}, Protection.UNGUARDED),
        ({"release": {APP: False}}, Protection.UNGUARDED),
        ({"release": {APP + 1: True}}, Protection.UNGUARDED),
        ({"relaese": {APP: True}}, Protection.UNGUARDED),
    ],
)
def test_the_gate_guards_at_github_only_by_an_enabled_rule_of_its_own_app(
    rules: dict[str, dict[int, bool]], protection: Protection, github: GitHub, github_api: GitHubDouble
) -> None:
    github_api.rules = rules
    assert github.fetch_protection(GITHUB_JOB).protection is protection


@for_each_row(
    "protections, protection, says",
    [
        ([[GROUP]], Protection.UNSURE, "deploy: gate."),
        (
            [[ROLE], [GROUP, ROLE | {"user": {"name": "Mallory"}}]],
            Protection.UNSURE,
            "deploy: gate, Mallory.",
        ),
        (None, Protection.UNSURE, "no such environment"),
        ([], Protection.UNGUARDED, "Protect it"),
        ([[GROUP, ROLE]], Protection.UNGUARDED, "Protect it"),
    ],
)
def test_the_gate_says_who_may_deploy_at_gitlab_and_never_that_it_guards(
    protections: Any, protection: Protection, says: str, gitlab: GitLab, double: GitLabDouble
) -> None:
    double.protections = protections
    seen = gitlab.fetch_protection(GITLAB_JOB)
    assert seen.protection is protection
    assert says in seen.text


def test_only_a_refused_call_is_a_missing_permission(github: GitHub, github_api: GitHubDouble) -> None:
    github_api.push_tag("v1.0", FILES)
    (held,) = github.find_held_jobs(GITHUB_JOB).jobs
    github_api.runs.clear()
    with pytest.raises(HeldError, match="GitHub answers 404"):
        github.release(GITHUB_JOB, held, "all approved")
    github_api.tokens = {token: (until, {}) for token, (until, _) in github_api.tokens.items()}
    with pytest.raises(HeldError, match=r"lacks a permission.*deployments=write"):
        github.release(GITHUB_JOB, held, "all approved")


def test_who_runs_a_job_again_asks_in_their_own_name(
    github: GitHub, github_api: GitHubDouble, gitlab: GitLab, double: GitLabDouble
) -> None:
    for forge, api, job in ((github, github_api, GITHUB_JOB), (gitlab, double, GITLAB_JOB)):
        api.push_tag("v1.0", FILES, actor="Rita-at-Acme", again_by="Dan-at-Acme")
        assert [held.account for held in forge.find_held_jobs(job).jobs] == ["Dan-at-Acme"]


def test_lists_that_do_not_change_use_up_none_of_githubs_limit(
    github: GitHub, github_api: GitHubDouble
) -> None:
    for tags in ([], ["v1.0"]):
        for tag in tags:
            github_api.push_tag(tag, FILES)
        github.find_held_jobs(GITHUB_JOB)
        counted = github_api.counted
        for _ in range(3):
            assert [held.tag for held in github.find_held_jobs(GITHUB_JOB).jobs] == tags
        assert github_api.counted == counted


def test_a_stale_list_at_github_hides_no_new_job_and_keeps_no_old_one(
    github: GitHub, github_api: GitHubDouble
) -> None:
    old = github_api.push_tag("v1.0", FILES)
    github_api.stale, old.status = [old.describe()], "completed"
    github_api.push_tag("v1.1", FILES)
    assert [held.tag for held in github.find_held_jobs(GITHUB_JOB).jobs] == ["v1.1"]


def test_a_job_at_gitlab_is_released_as_it_was_found(
    gitlab: GitLab, double: GitLabDouble, tmp_path: Path
) -> None:
    check_forge(gitlab, double, GITLAB_JOB, tmp_path / "held", "Alice-at-Acme")


@for_each_row(
    "granted, repository, says",
    [
        ({"actions": "read"}, "acme/widget", "It needs actions: read, contents: read, deployments: write"),
        (GRANTED, "mallory/widget", "not installed in mallory/widget"),
    ],
)
def test_an_app_without_its_rights_or_in_another_repository_says_what_it_needs(
    granted: Mapping[str, str], repository: str, says: str, app_key: RSAPrivateKey
) -> None:
    job = replace(GITHUB_JOB, repository=f"github.com/{repository}")
    with served(GitHubDouble(app_key.public_key(), granted)) as double, pytest.raises(HeldError, match=says):
        GitHub(APP, app_key, double.url).find_held_jobs(job)


@for_each_row(
    "packed, name, reports, says",
    [
        ({"dist/widget.tgz": b""}, "artifacts.zip", [], "artifacts: {name: dist}"),
        ({"dist/widget.tgz": b""}, "dist.zip", ["junit", "dotenv"], "None may upload a dotenv report"),
        (
            {"dist/widget.tgz": b"", "Makefile": b""},
            "dist.zip",
            [],
            "'Makefile', outside of dist and evidence",
        ),
        ({"dist/../../widget.tgz": b""}, "dist.zip", [], "a name that no release can have"),
    ],
)
def test_gitlab_gives_the_job_nothing_that_people_do_not_approve(
    packed: Mapping[str, bytes],
    name: str,
    reports: list[str],
    says: str,
    gitlab: GitLab,
    double: GitLabDouble,
    tmp_path: Path,
) -> None:
    double.runs.clear()
    double.reports = (*reports,)
    double.keep(double.push_tag("v1.0", FILES), packed, name)
    (held,) = gitlab.find_held_jobs(GITLAB_JOB).jobs
    with pytest.raises(RejectedError, match=says):
        gitlab.fetch_files(GITLAB_JOB, held, tmp_path / "held")


def test_a_pull_request_without_the_workflow_stops_no_other_job(
    github: GitHub, github_api: GitHubDouble, gitlab: GitLab, double: GitLabDouble
) -> None:
    github_api.without_workflow = double.without_workflow = "bad0" * 10
    for forge, api, job in ((github, github_api, GITHUB_JOB), (gitlab, double, GITLAB_JOB)):
        api.push_tag("v2.0", FILES)
        api.push_tag("patch", FILES, commit="bad0" * 10)
        api.tags.pop("patch")
        assert {held.tag for held in forge.find_held_jobs(job).jobs} == {"", "v2.0"}


def test_evidence_of_a_build_at_gitlab_is_no_artifact(
    gitlab: GitLab, double: GitLabDouble, tmp_path: Path
) -> None:
    double.keep(double.push_tag("v1.0", FILES), {"dist/widget.tgz": b"", "evidence/tests.xml": b""})
    (held,) = gitlab.find_held_jobs(GITLAB_JOB).jobs
    files = gitlab.fetch_files(GITLAB_JOB, held, tmp_path / "held")
    assert ([*files.artifacts], [*files.evidence]) == (["widget.tgz"], ["tests.xml"])


def test_two_builds_that_arrive_at_once_are_not_exchanged(
    gitlab: GitLab, double: GitLabDouble, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for version in ("v1.0", "v1.1"):
        double.push_tag(version, {"widget.js": version.encode()})
    both_are_here = Barrier(2, timeout=120)

    def unpack(file: Path, folder: Path) -> Mapping[str, Path]:
        both_are_here.wait()
        return unpack_archive(file, folder)

    def fetch(held: HeldJob) -> bytes:
        folder = tmp_path / f"held-widget.js-{held.key.replace('/', '-')}"
        return gitlab.fetch_files(GITLAB_JOB, held, folder).artifacts["widget.js"].read_bytes()

    monkeypatch.setattr("quorumseal_addons.forges.clients.gitlab.unpack_archive", unpack)
    jobs = gitlab.find_held_jobs(GITLAB_JOB).jobs
    with ThreadPoolExecutor() as threads:
        assert [*threads.map(fetch, jobs)] == [held.tag.encode() for held in jobs]


def test_a_pipeline_whose_jobs_no_commit_has_is_of_no_tag(gitlab: GitLab, double: GitLabDouble) -> None:
    double.source = "parent_pipeline"
    double.push_tag("v1.0", FILES)
    assert [held.tag for held in gitlab.find_held_jobs(GITLAB_JOB).jobs] == [""]


def test_a_job_without_a_commit_is_not_of_a_tag_that_is_gone(
    gitlab: GitLab, double: GitLabDouble, github: GitHub, github_api: GitHubDouble
) -> None:
    for forge, api, guarded in (gitlab, double, GITLAB_JOB), (github, github_api, GITHUB_JOB):
        api.push_tag("v1.0", FILES).commit = ""
        del api.tags["v1.0"]
        assert [held.tag for held in forge.find_held_jobs(guarded).jobs] == [""]


def test_only_the_newest_pipeline_of_a_tag_is_held(gitlab: GitLab, double: GitLabDouble) -> None:
    run = double.push_tag("v1.0", FILES)
    double.start_again(run)
    (held,) = gitlab.find_held_jobs(GITLAB_JOB).jobs
    gitlab.release(GITLAB_JOB, held, "")
    assert not gitlab.find_held_jobs(GITLAB_JOB).jobs
    assert [each.status for each in double.runs.values()] == ["waiting", "running"]


def test_runs_that_wait_elsewhere_use_up_no_calls(github: GitHub, github_api: GitHubDouble) -> None:
    run = github_api.push_tag("v3.0", FILES, environment="staging")
    place = f"GET /repos/acme/widget/actions/runs/{run.number}/pending_deployments"
    for _ in range(3):
        assert "v3.0" not in [held.tag for held in github.find_held_jobs(GITHUB_JOB).jobs]
    assert github_api.calls.count(place) == 1
    run.environment, run.updated_at = "Release", "2026-12-24T10:00:00Z"  # its next job waits
    assert "v3.0" in [held.tag for held in github.find_held_jobs(GITHUB_JOB).jobs]


def test_a_branch_with_the_name_of_a_tag_hides_no_job(gitlab: GitLab, double: GitLabDouble) -> None:
    run = double.push_tag("v1.0", FILES)
    double.push_tag("v1.0", FILES, commit="bad0" * 10, status="running")
    double.tags["v1.0"] = run.commit
    assert [held.tag for held in gitlab.find_held_jobs(GITLAB_JOB).jobs] == ["v1.0"]


@for_each_row(
    "change, says",
    [
        (lambda double, _: setattr(double, "config_path", "other.yml"), "GitLab runs 'other.yml'"),
        (lambda _, token: token.write_text("glpat-of-mallory"), "a new one, with the scope api"),
        (lambda _, token: token.write_text("two\nlines"), "has no token"),
        (lambda _, token: token.unlink(), "has no token"),
    ],
)
def test_a_gate_that_cannot_work_with_gitlab_says_why(
    change: Callable[[GitLabDouble, Path], None], says: str, tmp_path: Path
) -> None:
    token = tmp_path / "token"
    token.write_text(TOKEN)
    with served(GitLabDouble()) as double:
        double.push_tag("v1.0", FILES)
        change(double, token)
        with pytest.raises(HeldError, match=says):
            GitLab(token, double.url).find_held_jobs(GITLAB_JOB)


def test_a_note_shows_names_as_they_are_and_calls_nobody() -> None:
    assert write_note("approve widget@1.0") == "approve widget@1.0", "a command can be copied"
    assert write_note("[x](https://evil.example) `rm` <img>") == (
        r"\[x\]\(https://evil.example\) \`rm\` \<img\>"
    )
    assert "@alice" not in write_note("ask @alice")


def test_a_long_note_ends_where_github_ends_it() -> None:
    note = write_note("_" * MAX_NOTE_CHARS)
    assert len(note) <= MAX_NOTE_CHARS
    assert note.endswith(r"\_…")


def test_no_text_in_a_comment_is_a_command_to_gitlab() -> None:
    assert write_comment("carol said:\n/tag v9\n`@all`") == "`carol said: /tag v9 '@all'`"


def test_a_gate_that_starts_again_repeats_no_comment(
    gitlab: GitLab, double: GitLabDouble, tmp_path: Path
) -> None:
    run = double.push_tag("v1.0", FILES)
    (held,) = gitlab.find_held_jobs(GITLAB_JOB).jobs
    for text in ("waits for carol", "waits for carol", "waits for dan", "waits for carol"):
        GitLab(tmp_path / "token", double.url).explain(GITLAB_JOB, held, text)
    assert len(run.notes) == 3


@pytest.mark.parametrize("commit", ["a b", "\ud800"], ids=["a space", "a lone surrogate"])
def test_a_commit_that_no_address_can_hold_does_not_end_the_gate(
    commit: str, gitlab: GitLab, double: GitLabDouble
) -> None:
    double.push_tag("v1.0", FILES, commit=commit)
    with suppress(HeldError):
        for held in gitlab.find_held_jobs(GITLAB_JOB).jobs:
            gitlab.reject(GITLAB_JOB, held, "carol said so")
