# SPDX-License-Identifier: Apache-2.0
"""GitHub: a custom deployment protection rule of an environment holds the job, and a GitHub App answers it.

The App's token can read runs, artifacts and the workflow's file, and answer for the App's own rule. It is
valid for an hour, for one repository. No redirect gets it.
"""

import json
import re
import time
from base64 import urlsafe_b64encode
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final
from urllib.parse import quote

from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from quorumseal.cli.http_client import REDIRECTS, HttpAnswer
from quorumseal.cli.refusals import ExplainedError
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.refusal import quoted
from quorumseal_addons.forges.clients.archive import fetch_archive, make_empty_folder, unpack_archive
from quorumseal_addons.forges.clients.forge_api import (
    ListedJobs,
    call_forge,
    describe_job,
    find_pause,
    make_answer_error,
    read_answer,
    read_pages,
    read_redirect,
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

PERMISSIONS: Final = {"actions": "read", "contents": "read", "deployments": "write"}
MAX_NOTE_CHARS: Final = 1024
MAX_NOTES: Final = 9
"""GitHub takes ten for a deployment, and does not say whether the answer is one of them."""
_NEWEST_RUNS: Final = 30
_TOKEN_SECONDS: Final = 50 * 60
_JWT_SECONDS: Final = 9 * 60
_CLOCK_SKEW_SECONDS: Final = 60
_JSON: Final = "application/vnd.github+json"
_RAW: Final = "application/vnd.github.raw+json"
_COMMIT: Final = "application/vnd.github.sha"
_MARKDOWN: Final = re.compile(r"([\\`*_{}\[\]()<>#!|~&])")


def read_app_key(pem: bytes) -> RSAPrivateKey:
    """Return the private key that GitHub made for the App."""
    try:
        key = load_pem_private_key(pem, None)
    except (ValueError, TypeError):
        key = None
    if not isinstance(key, RSAPrivateKey):
        reason = "The App's key is no RSA key in PEM without a passphrase"
        raise ExplainedError(
            "usage.settings", reason, "GitHub makes one on the App's page, under Private keys."
        )
    return key


class GitHub:
    """The jobs that GitHub holds for one App."""

    def __init__(self, app: int, key: RSAPrivateKey, api: str) -> None:
        self._app, self._key, self._api = app, key, api
        self._tokens = dict[str, tuple[str, float]]()
        """Of each repository, with the time until which it is used."""
        self._listed = ListedJobs()
        self._lists = dict[tuple[GuardedJob, str], HttpAnswer]()
        """The last answer for each page of runs."""
        self._notes = Counter[str]()

    def fetch_protection(self, guarded: GuardedJob) -> SeenProtection:
        place = f"environments/{quote(guarded.environment, safe='')}/deployment_protection_rules"
        answer = self._call(guarded, "GET", place, may_fail=(404,))
        if answer.status == 404:
            text = "GitHub shows no such environment, and would make one that holds no job. Make it yourself."
            return SeenProtection(Protection.UNGUARDED, text)
        said, name = read_answer(answer, "GitHub"), "custom_deployment_protection_rules"
        rules = said.objects(name) if name in said else []
        if not any(each.flag("enabled") and each.object("app").integer("id") == self._app for each in rules):
            text = "Its jobs do not wait for the gate. Turn on the App under Deployment protection rules."
            return SeenProtection(Protection.UNGUARDED, text)
        if self._call(guarded, "GET", f"{_workflow(guarded)}/runs?per_page=1", may_fail=(404,)).status == 404:
            text = f"GitHub knows no workflow {guarded.workflow}. Commit it, or name yours in agent.toml."
            return SeenProtection(Protection.UNSURE, text)
        return SeenProtection(Protection.GUARDING)

    def find_held_jobs(self, guarded: GuardedJob) -> HeldJobs:
        waiting = read_pages(lambda page: self._list_runs(guarded, f"status=waiting&{page}"))
        # GitHub's filtered lists have been stale for days, so the list of the newest runs corrects them.
        newest = {run.integer("id"): run for run in self._list_runs(guarded, f"per_page={_NEWEST_RUNS}")}
        known = {run.integer("id") for run in waiting}
        listed = [newest.get(run.integer("id"), run) for run in waiting]
        listed += [run for number, run in newest.items() if number not in known and _is_waiting(run)]
        return self._listed.find_held_jobs(
            guarded,
            listed,
            lambda run: self._describe(guarded, run) if self._waits_for(guarded, run) else None,
        )

    def fetch_files(self, guarded: GuardedJob, held: HeldJob, folder: Path) -> BuiltFiles:
        found = self._list_artifacts(guarded, held)
        if "dist" not in found:
            raise RejectedError("The run has no artifact named dist: an earlier job has to upload it.")
        make_empty_folder(folder)
        files = {
            name: self._fetch_artifact(guarded, artifact, folder / name) for name, artifact in found.items()
        }
        return BuiltFiles(
            version=_version_of(found),
            artifacts=files["dist"],
            evidence=files.get("evidence", {}),
        )

    def is_unchanged(self, guarded: GuardedJob, held: HeldJob, files: BuiltFiles) -> bool:
        run = self._read(guarded, _run(held))
        if (
            (run.text("status"), run.text("head_sha")) == ("waiting", held.runs.commit)
            and _key_of(run) == held.key
            and self._find_commit(guarded, held.tag) == held.runs.commit
            and _version_of(self._list_artifacts(guarded, held)) == files.version
        ):
            return True
        self._listed.forget(guarded)  # its tag may have moved
        return False

    def explain(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        if self._notes[held.key] < MAX_NOTES:
            self._notes[held.key] += 1
            self._answer(guarded, held, text)

    def release(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        self._answer(guarded, held, text, "approved")

    def reject(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        self._answer(guarded, held, text, "rejected")

    def _answer(self, guarded: GuardedJob, held: HeldJob, text: str, state: str = "") -> None:
        body = {"environment_name": guarded.environment, "comment": write_note(text)}
        body |= {"state": state} if state else {}
        self._call(guarded, "POST", f"{_run(held)}/deployment_protection_rule", body=body)

    def _list_runs(self, guarded: GuardedJob, query: str) -> list[Fields]:
        """Return a page of the workflow's runs; GitHub counts no call that it answers with "not modified"."""
        before = self._lists.get((guarded, query))
        place, etag = f"{_workflow(guarded)}/runs?{query}", before.headers.get("etag", "") if before else ""
        answer = self._call(guarded, "GET", place, etag=etag, may_fail=(304, 404))
        if answer.status == 404:  # no failure, or the first job would wait: fetch_protection tells of it
            return []
        self._lists[guarded, query] = answer = before if before and answer.status == 304 else answer
        return read_answer(answer, "GitHub").objects("workflow_runs")

    def _waits_for(self, guarded: GuardedJob, run: Fields) -> bool:
        """Whether the job that waits wants the guarded environment.

        GitHub does not say whether this list has jobs that only an App holds. A run that waits and has an
        empty list is therefore taken for such a one.
        """
        if not _is_waiting(run):
            return False
        place = f"actions/runs/{run.integer('id')}/pending_deployments"
        waiting = self._read(guarded, place).objects("items")
        names = {each.object("environment").text("name").casefold() for each in waiting}
        return not names or guarded.environment.casefold() in names  # to GitHub, case makes no difference

    def _describe(self, guarded: GuardedJob, run: Fields) -> HeldJob:
        commit, tag = run.text("head_sha"), ""
        if run.text("event") == "push":
            # A branch can have the name of a tag, and a tag can have moved.
            named = run.value("head_branch")
            tag = named if isinstance(named, str) and self._find_commit(guarded, named) == commit else ""
        file = f"contents/{quote(guarded.workflow)}?ref={quote(commit)}"
        # A stranger's pull request may lack the file, and is rejected without it.
        workflow = self._call(guarded, "GET", file, accept=_RAW).body if tag else b""
        return describe_job(
            guarded,
            _key_of(run),
            commit=commit,
            about_commit=run.value("head_commit"),
            tag=tag,
            # They differ if it was run again.
            user=_find_value(run, "triggering_actor") or run.value("actor"),
            started_at=run.text("run_started_at"),
            workflow=workflow,
        )

    def _find_commit(self, guarded: GuardedJob, tag: str) -> str | None:
        """Return the commit that a tag names now; nothing if there is no such tag."""
        place = f"commits/tags/{quote(tag)}"
        answer = self._call(guarded, "GET", place, accept=_COMMIT, may_fail=(404, 422))
        return answer.body.decode(errors="replace") if answer.status == 200 else None

    def _list_artifacts(self, guarded: GuardedJob, held: HeldJob) -> Mapping[str, Fields]:
        """Return the newest artifact of each name: a run that is started anew can upload a second one."""
        found = dict[str, Fields]()
        for name in ("dist", "evidence"):  # by name: a poisoned build could upload hundreds of others
            listed = self._read(guarded, f"{_run(held)}/artifacts?name={name}&per_page=100").objects(
                "artifacts"
            )
            there = [each for each in listed if each.text("name") == name and not each.flag("expired")]
            if there:
                found[name] = max(there, key=lambda each: each.integer("id"))
        return found

    def _fetch_artifact(self, guarded: GuardedJob, artifact: Fields, folder: Path) -> Mapping[str, Path]:
        place = f"actions/artifacts/{artifact.integer('id')}/zip"
        answer = self._call(guarded, "GET", place, may_fail=REDIRECTS)
        file = folder.with_suffix(".zip")
        digest = fetch_archive(read_redirect(answer, "GitHub"), {}, file)
        if _find_value(artifact, "digest") not in (None, digest):  # an Enterprise Server lists none
            raise HeldError("The built files are not those that GitHub lists.")
        try:
            return unpack_archive(file, folder)
        finally:
            file.unlink()

    def _read(self, guarded: GuardedJob, place: str) -> Fields:
        return read_answer(self._call(guarded, "GET", place), "GitHub")

    def _call(
        self,
        guarded: GuardedJob,
        method: str,
        place: str,
        *,
        accept: str = _JSON,
        body: object = None,
        etag: str = "",
        may_fail: Sequence[int] = (),
    ) -> HttpAnswer:
        """Call for a repository by its own token."""
        name = guarded.repository.partition("/")[2]
        token, until = self._tokens.get(name, ("", 0.0))
        if time.time() >= until:
            token = self._fetch_token(name)
            self._tokens[name] = token, time.time() + _TOKEN_SECONDS
        answer = self._send(method, f"repos/{name}/{place}", token, accept, body, etag=etag)
        if answer.status == 401:  # such as after a change of the App's permissions
            self._tokens.pop(name, None)
        _check_answer(answer, name, may_fail)
        return answer

    def _fetch_token(self, name: str) -> str:
        """Return a token for one repository, with the fewest permissions."""
        jwt = self._sign_jwt()
        installed = self._send("GET", f"repos/{name}/installation", jwt)
        if installed.status == 404:
            raise HeldError(f"The GitHub App is not installed in {name}.")
        _check_answer(installed, name)
        number = read_answer(installed, "GitHub").integer("id")
        wanted = {"repositories": [name.partition("/")[2]], "permissions": PERMISSIONS}
        made = self._send("POST", f"app/installations/{number}/access_tokens", jwt, body=wanted)
        if made.status == 422:
            needs = ", ".join(f"{each}: {access}" for each, access in PERMISSIONS.items())
            raise HeldError(f"The GitHub App lacks permissions in {name}. It needs {needs}.")
        _check_answer(made, name)
        return read_answer(made, "GitHub").text("token")

    def _sign_jwt(self) -> str:
        now = int(time.time())
        claims = {"iat": now - _CLOCK_SKEW_SECONDS, "exp": now + _JWT_SECONDS, "iss": str(self._app)}
        signed = b".".join(
            urlsafe_b64encode(json.dumps(part).encode()).rstrip(b"=")
            for part in ({"alg": "RS256", "typ": "JWT"}, claims)
        )
        signature = self._key.sign(signed, PKCS1v15(), SHA256())
        return (signed + b"." + urlsafe_b64encode(signature).rstrip(b"=")).decode()

    def _send(
        self, method: str, place: str, token: str, accept: str = _JSON, body: object = None, *, etag: str = ""
    ) -> HttpAnswer:
        headers = {
            "Accept": accept,
            "Authorization": f"Bearer {token}",
            "X-GitHub-Api-Version": "2022-11-28",
        }
        headers |= {"If-None-Match": etag} if etag else {}
        return call_forge("GitHub", method, f"{self._api}/{place}", headers, body)


def write_note(text: str) -> str:
    """Return a text as Markdown that shows it as it is: no name in it makes a link or calls a person."""
    escaped = _MARKDOWN.sub(r"\\\1", re.sub(r"(?<!\w)@", "@\u200b", text))
    return escaped if len(escaped) <= MAX_NOTE_CHARS else escaped[: MAX_NOTE_CHARS - 1].rstrip("\\") + "…"


def _workflow(guarded: GuardedJob) -> str:
    return f"actions/workflows/{quote(guarded.workflow.rpartition('/')[2])}"


def _is_waiting(run: Fields) -> bool:
    return run.value("status") == "waiting"


def _find_value(fields: Fields, name: str) -> object:
    return fields.value(name) if name in fields else None


def _run(held: HeldJob) -> str:
    return f"actions/runs/{held.key.partition('/')[0]}"


def _key_of(run: Fields) -> str:
    return f"{run.integer('id')}/{run.integer('run_attempt')}"


def _version_of(artifacts: Mapping[str, Fields]) -> str:
    return " ".join(f"{each.integer('id')} {_find_value(each, 'digest')}" for each in artifacts.values())


def _check_answer(answer: HttpAnswer, name: str, may_fail: Sequence[int] = ()) -> None:
    """Raise unless GitHub did what it was asked for; name a missing permission."""
    status, headers = answer.status, answer.headers
    if 200 <= status < 300 or status in may_fail:
        return
    if status in (403, 429) and ("retry-after" in headers or headers.get("x-ratelimit-remaining") == "0"):
        raise HeldError("GitHub limits the gate's calls.", pause_seconds=find_pause(headers))
    if status == 401:
        raise HeldError(
            "GitHub does not accept the App's key: compare app and key in [gate] with the App's page, and "
            "this machine's clock."
        )
    if status == 403 and (needs := headers.get("x-accepted-github-permissions")):  # each answer has it
        raise HeldError(f"The GitHub App lacks a permission in {name}: {quoted(needs)}.")
    raise make_answer_error(answer, "GitHub", name)
