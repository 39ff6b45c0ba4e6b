# SPDX-License-Identifier: Apache-2.0
"""A double of GitLab: one project, whose protected environment the gate's account alone may deploy to.

It speaks what GitLab documents, and refuses what GitLab refuses.  Nothing here was compared with GitLab
itself.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any
from urllib.parse import parse_qs, quote, unquote, urlsplit

from tests.forges.stage.github import ENVIRONMENT, REPOSITORY, Json, Reply, Run, cut_page, pack

WORKFLOW, TOKEN = ".gitlab-ci.yml", "glpat-of-the-gate"
GROUP: Json = {"group": {"name": "gate"}, "user": None}
ROLE: Json = {"group": None, "user": None}
_PROJECT = f"/projects/{quote(REPOSITORY, safe='')}"


@dataclass
class GitLabDouble:
    """What the project holds."""

    workflow: bytes = b"publish: {environment: release, when: manual}\n"
    config_path: str | None = None
    """Which file GitLab runs, if a maintainer chose another one."""
    source: str = "push"
    protections: list[list[Json]] | None = field(default_factory=lambda: [[GROUP]])
    """Whom the project, and each group above it, allows to deploy; None without the environment."""
    is_outdated: bool = False
    """Whether a later pipeline has deployed: by default, GitLab then lets no one start an earlier job."""
    outage: Reply | None = None
    tags: dict[str, str] = field(default_factory=dict)
    without_workflow: str = ""
    """A commit that lacks the workflow, such as that of a merge request."""
    runs: dict[int, Run] = field(default_factory=dict)
    blobs: dict[int, bytes] = field(default_factory=dict)
    builds: dict[int, Json] = field(default_factory=dict)
    """The build job of each pipeline."""
    comments: dict[str, list[str]] = field(default_factory=dict)
    reports: tuple[str, ...] = ()
    """What kinds of reports the builds have uploaded."""
    created: dict[int, str] = field(default_factory=dict)
    """When each job was created."""
    url: str = ""

    # What happens in the project

    def push_tag(
        self, tag: str, files: Mapping[str, bytes], *, commit: str = "1f0c" * 10, **fields: Any
    ) -> Run:
        """Push a tag: the first job of its pipeline has built the files, and the second is held."""
        self.tags[tag] = commit
        run = Run(number=1000 + len(self.runs), commit=commit, branch=tag, **fields)
        self.runs[run.number] = run
        self.upload(run, files)
        return run

    def upload(self, run: Run, files: Mapping[str, bytes]) -> None:
        """Run the build job again: it has a new number, and nothing replaces the files of the old one."""
        self.keep(run, {f"dist/{name}": data for name, data in files.items()})

    def keep(self, run: Run, packed: Mapping[str, bytes], name: str = "dist.zip") -> None:
        number = 1000 * run.number + len(self.blobs) + 1
        self.blobs[number] = pack(packed)
        file = {"filename": name, "size": len(self.blobs[number])}
        self.builds[run.number] = self._job(number, "success", run) | {"artifacts_file": file}

    def start_again(self, run: Run) -> None:
        """Run the tag's pipeline again: it makes the same files, and the held job of the old one stays."""
        archive = self.blobs[self.builds[run.number]["id"]]
        self.runs[run.number] = replace(run)
        run.number, run.status, run.notes = 1000 + len(self.runs), "waiting", []
        self.runs[run.number], self.source = run, "web"
        self.keep(run, {})
        self.blobs[self.builds[run.number]["id"]] = archive

    # What the gate calls

    def answer(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Reply:
        url, token = urlsplit(target), headers.get("PRIVATE-TOKEN", "")
        if self.outage is not None:
            return self.outage
        if found := re.fullmatch(r"/storage/(\d+)", url.path):  # another host, which must not see the token
            return (400, None, {}) if token else (200, self.blobs[int(found[1])], {})
        if token != TOKEN:
            return 401, {"message": "401 Unauthorized"}, {}
        if (method, url.path) == ("POST", "/graphql"):
            return 200, self._tell_protections(json.loads(body)["variables"]), {}
        if url.path == _PROJECT:
            return 200, {"path_with_namespace": REPOSITORY, "ci_config_path": self.config_path}, {}
        place = url.path.removeprefix(f"{_PROJECT}/")
        asked = {name: value for name, (value,) in parse_qs(url.query, keep_blank_values=True).items()}
        if method == "POST":
            return self._change(place, json.loads(body))
        return self._show(place, asked, target)

    def _tell_protections(self, asked: Json) -> Json:
        if self.protections is None or asked != {"project": REPOSITORY, "environment": ENVIRONMENT}:
            return {"data": {"project": {"environment": None}}}
        nodes = [{"deployAccessLevels": {"nodes": each}} for each in self.protections]
        return {"data": {"project": {"environment": {"protectedEnvironments": {"nodes": nodes}}}}}

    def _show(self, place: str, asked: Mapping[str, str], target: str) -> Reply:
        kind, _, name = place.partition("/")
        match kind, *name.split("/"):
            case "deployments", "" if (asked["environment"], asked["status"]) == (ENVIRONMENT, "blocked"):
                held = [run for run in reversed(self.runs.values()) if run.status == "waiting"]
                return 200, cut_page([self._deployment(run) for run in held], target), {}
            case "pipelines", "":
                wanted = asked["ref"], asked["sha"]
                newest = max(e.number for e in self.runs.values() if (e.branch, e.commit) == wanted)
                return 200, [{"id": newest}], {}
            case "pipelines", number:
                return 200, self._pipeline(self.runs[int(number)]), {}
            case "pipelines", number, "jobs":
                jobs = [self._held(self.runs[int(number)]), self.builds[int(number)]]
                return 200, cut_page(jobs, target), {}
            case "jobs", number:
                return 200, self._held(self.runs[int(number) // 1000]), {}
            case "jobs", number, "artifacts":
                return 302, None, {"Location": f"{self.url}/storage/{number}"}
            case "repository", "tags", tag if unquote(tag) in self.tags:
                return 200, {"name": unquote(tag), "commit": {"id": self.tags[unquote(tag)]}}, {}
            case "repository", "files", file, "raw" if (unquote(file), asked["ref"]) != (
                WORKFLOW,
                self.without_workflow,
            ):
                return 200, self.workflow, {}
            case "repository", "commits", commit, "comments":
                return 200, [{"note": note} for note in self.comments.get(commit, [])], {}
        return 404, {"message": "404 Not Found"}, {}

    def _change(self, place: str, said: Json) -> Reply:
        if found := re.fullmatch(r"jobs/(\d+)/play", place):
            run = self.runs[int(found[1]) // 1000]
            if self.is_outdated:
                return 403, {"message": "403 Forbidden"}, {}
            if run.status != "waiting":
                return 400, {"message": "400 Bad request - Unplayable Job"}, {}
            run.status = "running"
            run.answers.append(("approved", ""))
            return 200, self._held(run), {}
        if found := re.fullmatch(r"repository/commits/(\w+)/comments", place):
            self.comments.setdefault(found[1], []).append(said["note"])
            self._hear(found[1], said["note"])
            return 201, said, {}
        return 404, {"message": "404 Not Found"}, {}

    def _hear(self, commit: str, note: str) -> None:
        """Take a comment as people do: it is about the newest pipeline of its commit."""
        run = [each for each in self.runs.values() if each.commit == commit][-1]
        if note.startswith("`Released: "):
            run.answers[-1] = "approved", note
        elif note.startswith("`Rejected: "):
            run.answers.append(("rejected", note))
        else:
            run.notes.append(note)

    def _pipeline(self, run: Run) -> Json:
        of_tag = {"ref": run.branch, "tag": True, "source": self.source}
        return {"id": run.number, "sha": run.commit, "user": {"username": run.actor}} | of_tag

    def _held(self, run: Run) -> Json:
        return self._job(1000 * run.number, "manual" if run.status == "waiting" else run.status, run)

    def _job(self, number: int, status: str, run: Run) -> Json:
        now = self.created.setdefault(number, datetime.now(UTC).isoformat(timespec="milliseconds"))
        build = self.builds.get(run.number, {}).get("id")  # to run it again changes the pipeline
        of_run: Json = {
            "ref": run.branch,
            "user": {"username": run.again_by or run.actor},
            "commit": {"id": run.commit, "message": run.message},
            "pipeline": {"id": run.number, "sha": run.commit, "updated_at": f"after job {build}"},
        }
        of_run |= {"artifacts": [{"file_type": kind} for kind in ("archive", *self.reports)]}
        return {"id": number, "status": status, "created_at": now, "artifacts_file": None} | of_run

    def _deployment(self, run: Run) -> Json:
        return {"environment": {"name": ENVIRONMENT}, "status": "blocked", "deployable": self._held(run)}
