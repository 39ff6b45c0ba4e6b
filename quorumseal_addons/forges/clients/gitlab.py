# SPDX-License-Identifier: Apache-2.0
"""GitLab: a manual job waits in a protected environment, into which the gate's account alone may deploy.

The account needs the role Reporter, through a group that is allowed to deploy there.  GitLab cannot end a
manual job, so a rejected one stays where it is: no one else may run it.  Its commit's comments say why.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final
from urllib.parse import quote

from quorumseal.cli.http_client import REDIRECTS, HttpAnswer, read_http_address
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.refusal import quoted
from quorumseal_addons.forges.clients.archive import fetch_archive, make_empty_folder, unpack_archive
from quorumseal_addons.forges.clients.forge_api import (
    MAX_ANSWER_BYTES,
    ListedJobs,
    call_forge,
    describe_job,
    find_pause,
    make_answer_error,
    read_answer,
    read_pages,
    read_redirect,
    read_time,
)
from quorumseal_addons.forges.held_job import (
    BuiltFiles,
    GuardedJob,
    HeldError,
    HeldJob,
    HeldJobs,
    Protection,
    RejectedError,
    SeenProtection,
)

ARCHIVE: Final = "dist.zip"
"""What GitLab calls the artifacts of a job with ``artifacts: {name: dist}``."""
MAX_HELD: Final = timedelta(days=30)
"""GitLab keeps manual jobs for ever: an older one is forgotten, as GitHub does it."""
_SOURCES: Final = frozenset({"push", "web", "api"})
"""Who pushes a tag, or runs its pipeline again.  A child pipeline may run jobs that no commit has."""
_DEFAULT_WORKFLOW: Final = ".gitlab-ci.yml"
_UNFINISHED: Final = frozenset({"waiting_for_resource", "preparing", "pending", "running", "canceling"})
_TOKEN: Final = re.compile("[!-~]+")
_WHO_MAY_DEPLOY: Final = """query($project: ID!, $environment: String) {
  project(fullPath: $project) { environment(name: $environment) {
    protectedEnvironments { nodes { deployAccessLevels { nodes { group { name } user { name } } } } }
  } }
}"""
"""In GraphQL, since the other API tells it to maintainers alone."""
_REFUSED_NOTE: Final = (
    "The quorum has approved, and GitLab does not let the gate start the job. Turn off 'Prevent outdated "
    "deployment jobs', and see that the gate's account may deploy to the environment. The gate tries again."
)


class GitLab:
    """The jobs that GitLab holds for the gate's account."""

    def __init__(self, token: Path, api: str) -> None:
        self._token, self._api = token, api
        self._listed = ListedJobs()

    def fetch_protection(self, guarded: GuardedJob) -> SeenProtection:
        """Never say "guarding": the gate does not see who is in a group."""
        asked = {"project": guarded.repository.partition("/")[2], "environment": guarded.environment}
        address = f"{self._api.removesuffix('/v4')}/graphql"
        body = {"query": _WHO_MAY_DEPLOY, "variables": asked}
        answer = call_forge("GitLab", "POST", address, self._headers(), body)
        _check_answer(answer, guarded, ())
        said = read_answer(answer, "GitLab")
        if "errors" in said:  # such as an edition without protected environments
            raise make_answer_error(answer, "GitLab", asked["project"])
        project = said.object("data").object("project")
        if project.value("environment") is None:
            text = "GitLab shows no such environment. Make it under Operate, Environments, and protect it."
            return SeenProtection(Protection.UNSURE, text)
        # The project and its groups can each protect it, and a person must pass them all.
        for each in project.object("environment").object("protectedEnvironments").objects("nodes"):
            names = [*map(_find_name, each.object("deployAccessLevels").objects("nodes"))]
            if all(names):
                allowed = ", ".join(names) or "none"
                text = f"GitLab lets these deploy: {allowed}. See that this is the gate's account alone."
                return SeenProtection(Protection.UNSURE, text)
        text = "Others may start its jobs. Protect it, and allow the gate's group alone to deploy."
        return SeenProtection(Protection.UNGUARDED, text)

    def find_held_jobs(self, guarded: GuardedJob) -> HeldJobs:
        environment = quote(guarded.environment, safe="")
        place = f"deployments?environment={environment}&status=blocked&order_by=id&sort=desc"

        def look(deployment: Fields) -> HeldJob | None:
            if deployment.object("environment").text("name") != guarded.environment:
                raise HeldError("GitLab lists another environment than it was asked for.")
            has_job = deployment.value("deployable") is not None
            return self._find_held_job(guarded, deployment.object("deployable")) if has_job else None

        listed = read_pages(lambda page: self._read(guarded, f"{place}&{page}").objects("items"))
        return self._listed.find_held_jobs(guarded, listed, look)

    def _find_held_job(self, guarded: GuardedJob, job: Fields) -> HeldJob | None:
        """Return a manual job if it waits for the gate."""
        created_at = read_time(job.text("created_at"))
        if job.text("status") != "manual" or datetime.now(created_at.tzinfo) - created_at > MAX_HELD:
            return None
        pipeline, ref = job.object("pipeline").integer("id"), quote(job.text("ref"), safe="")
        # Of its commit: a branch can have the tag's name, and newer pipelines.
        same = f"ref={ref}&sha={quote(job.object('pipeline').text('sha'))}"
        newest = self._read(guarded, f"pipelines?{same}&order_by=id&sort=desc&per_page=1")
        if [each.integer("id") for each in newest.objects("items")] != [pipeline]:
            return None  # its tag was run again: one of its jobs is enough
        jobs = read_pages(
            lambda page: self._read(guarded, f"pipelines/{pipeline}/jobs?{page}").objects("items")
        )
        if any(each.text("status") in _UNFINISHED for each in jobs):
            return None  # such as a build that was started again
        build = _find_build(jobs)
        key = f"{job.integer('id')}/{build.integer('id') if build else 0}"
        return self._describe(guarded, key, pipeline, build or job)

    def fetch_files(self, guarded: GuardedJob, held: HeldJob, folder: Path) -> BuiltFiles:
        build = held.key.partition("/")[2]
        if build == "0":
            raise RejectedError(
                "One job of the pipeline has to upload what it built, with artifacts: {name: dist}. None may "
                "upload a dotenv report: its variables change what this job does, and people don't see them."
            )
        make_empty_folder(folder)
        # In this job's own folder: another build can arrive at the same time.
        place, file = f"jobs/{build}/artifacts", folder / ARCHIVE
        answer = self._call(guarded, "GET", place, may_fail=REDIRECTS, max_bytes=0)
        address, headers = read_http_address(self._address(guarded, place)), self._headers()
        if answer.status in REDIRECTS:
            address, headers = read_redirect(answer, "GitLab"), {}
        try:
            fetch_archive(address, headers, file)
            files = unpack_archive(file, folder)
        finally:
            file.unlink(missing_ok=True)
        if other := next((name for name in files if not name.startswith(("dist/", "evidence/"))), ""):
            # The job gets all of the archive, and nobody approves this part.
            raise RejectedError(f"The artifacts have {quoted(other)}, outside of dist and evidence.")
        return BuiltFiles(
            version=build, artifacts=_below("dist/", files), evidence=_below("evidence/", files)
        )

    def is_unchanged(self, guarded: GuardedJob, held: HeldJob, files: BuiltFiles) -> bool:
        number, _, build = held.key.partition("/")
        job = self._read(guarded, f"jobs/{number}")
        if files.version == build and held == self._find_held_job(guarded, job):
            return True
        self._listed.forget(guarded)  # its tag may have moved
        return False

    def explain(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        with suppress(HeldError):
            self._comment(guarded, held, text)

    def release(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        answer = self._call(guarded, "POST", f"jobs/{held.key.partition('/')[0]}/play", {}, may_fail=(403,))
        if answer.status == 403:  # GitLab does not say why
            raise HeldError(_REFUSED_NOTE, note=_REFUSED_NOTE)
        self.explain(guarded, held, f"Released: {text}")

    def reject(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        self._comment(guarded, held, f"Rejected: {text}")

    def _comment(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        """Comment on the job's commit; a gate that starts again does not repeat its last words."""
        place, note = f"repository/commits/{quote(held.runs.commit)}/comments", write_comment(text)
        said = self._read(guarded, f"{place}?per_page=100").objects("items")
        if note not in [each.text("note") for each in said[-1:]]:
            self._call(guarded, "POST", place, {"note": note})

    def _describe(self, guarded: GuardedJob, key: str, pipeline: int, build: Fields) -> HeldJob:
        run = self._read(guarded, f"pipelines/{pipeline}")
        commit, tag = run.text("sha"), ""
        if run.flag("tag") and run.text("source") in _SOURCES:
            tag = run.text("ref") if self._find_commit(guarded, run.text("ref")) == commit else ""
        # The commit of a merge request may lack the file, and is rejected without it.
        workflow = self._fetch_workflow(guarded, commit) if tag else b""
        return describe_job(
            guarded,
            key,
            commit=commit,
            about_commit=build.value("commit"),
            tag=tag,
            user=build.value("user"),  # not the pipeline's: another person can build again
            started_at=build.text("created_at"),
            workflow=workflow,
        )

    def _fetch_workflow(self, guarded: GuardedJob, commit: str) -> bytes:
        runs = self._read(guarded, "").value("ci_config_path") or _DEFAULT_WORKFLOW
        if runs != guarded.workflow:
            raise HeldError(f"GitLab runs {quoted(str(runs))}, and agent.toml names {guarded.workflow}.")
        file = quote(guarded.workflow, safe="")
        return self._call(guarded, "GET", f"repository/files/{file}/raw?ref={quote(commit)}").body

    def _find_commit(self, guarded: GuardedJob, tag: str) -> str | None:
        """Return the commit that a tag names now; nothing if there is no such tag."""
        place = f"repository/tags/{quote(tag, safe='')}"
        answer = self._call(guarded, "GET", place, may_fail=(404,))
        return read_answer(answer, "GitLab").object("commit").text("id") if answer.status == 200 else None

    def _read(self, guarded: GuardedJob, place: str) -> Fields:
        return read_answer(self._call(guarded, "GET", place), "GitLab")

    def _call(
        self,
        guarded: GuardedJob,
        method: str,
        place: str,
        body: object = None,
        *,
        may_fail: Sequence[int] = (),
        max_bytes: int = MAX_ANSWER_BYTES,
    ) -> HttpAnswer:
        address, headers = self._address(guarded, place), self._headers()
        answer = call_forge("GitLab", method, address, headers, body, max_bytes=max_bytes)
        _check_answer(answer, guarded, may_fail)
        return answer

    def _address(self, guarded: GuardedJob, place: str) -> str:
        project = quote(guarded.repository.partition("/")[2], safe="")
        return f"{self._api}/projects/{project}/{place}".rstrip("/")

    def _headers(self) -> Mapping[str, str]:
        """Read the token each time: it expires, and its operator puts a new one into the file."""
        try:
            token = self._token.read_text().strip()
        except (OSError, UnicodeDecodeError):
            token = ""
        if not _TOKEN.fullmatch(token):
            raise HeldError(f"{self._token} has no token of GitLab.")
        return {"PRIVATE-TOKEN": token}


def write_comment(text: str) -> str:
    """Return a text as code: a line that begins with a slash would be a command to GitLab."""
    return f"`{' '.join(text.replace('`', chr(39)).split())}`"


def _below(folder: str, files: Mapping[str, Path]) -> dict[str, Path]:
    return {name.removeprefix(folder): path for name, path in files.items() if name.startswith(folder)}


def _find_name(allowed: Fields) -> str:
    """Return the group or account that may deploy; nothing for a role, or a group hidden from the gate."""
    return next((allowed.object(kind).text("name") for kind in ("group", "user") if allowed.value(kind)), "")


def _find_build(jobs: Sequence[Fields]) -> Fields | None:
    """Return the one job that uploaded the archive; GitLab lists no earlier attempt of a job.

    A poisoned build can upload a dotenv report by its job token, even if the workflow names none.
    """
    if any(file.text("file_type") == "dotenv" for job in jobs for file in job.objects("artifacts")):
        return None
    found = [
        each
        for each in jobs
        if each.text("status") == "success"
        and "artifacts_file" in each
        and each.value("artifacts_file") is not None
        and each.object("artifacts_file").text("filename") == ARCHIVE
    ]
    return found[0] if len(found) == 1 else None


def _check_answer(answer: HttpAnswer, guarded: GuardedJob, may_fail: Sequence[int]) -> None:
    status = answer.status
    if 200 <= status < 300 or status in may_fail:
        return
    if status == 429:
        raise HeldError("GitLab limits the gate's calls.", pause_seconds=find_pause(answer.headers))
    if status == 401:
        raise HeldError("GitLab does not accept the gate's token: make a new one, with the scope api.")
    raise make_answer_error(answer, "GitLab", guarded.repository.partition("/")[2])
