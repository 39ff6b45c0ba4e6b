# SPDX-License-Identifier: Apache-2.0
"""A double of GitHub: one App, one repository, and an environment whose jobs that App holds.

It speaks what GitHub documents, and refuses what GitHub refuses: a login that is not RS256 or lives too long,
a token without its rights or for another repository, a note that is too long or one too many, and an answer
to a job that does not wait. ``test_description.py`` holds it against GitHub's description of its API.
Nothing here was compared with GitHub itself.
"""

import hashlib
import io
import json
import re
import secrets
import time
import zipfile
from base64 import urlsafe_b64decode
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cache
from threading import Event
from typing import Any, Protocol, TypeVar
from urllib.parse import parse_qs, urlsplit

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.asymmetric.rsa import RSAPrivateKey, RSAPublicKey, generate_private_key
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from tests.stage.web import QuietHandler, http_server

REPOSITORY, APP, INSTALLATION, ENVIRONMENT = "acme/widget", 4711, 99, "release"
WORKFLOW = ".github/workflows/release.yml"
COMMIT = "1f0c" * 10
GRANTED = {"actions": "read", "contents": "read", "deployments": "write"}
Reply = tuple[int, Any, dict[str, str]]
Json = dict[str, Any]


@cache
def make_app_key() -> tuple[RSAPrivateKey, bytes]:
    """Return an App's private key, and the file in which GitHub hands it out."""
    key = generate_private_key(65537, 2048)
    return key, key.private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption())


def pack(files: Mapping[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return packed.getvalue()


@dataclass
class Run:
    """A run of the release workflow, whose last job wants the environment."""

    number: int
    commit: str
    branch: str
    event: str = "push"
    actor: str = "Rita-at-Acme"
    again_by: str = ""
    """Who ran it again."""
    message: str = "Fix signing in\n\nIt failed since noon."
    environment: str = ENVIRONMENT
    updated_at: str = "2026-12-24T09:00:00Z"
    attempt: int = 1
    status: str = "waiting"
    started_at: datetime = field(default_factory=lambda: datetime.now(UTC))
    artifacts: list[Json] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    answers: list[tuple[str, str]] = field(default_factory=list)
    answered_at: float = 0

    def describe(self) -> Json:
        return {
            "id": self.number,
            "run_attempt": self.attempt,
            "head_sha": self.commit,
            "head_branch": self.branch,
            "event": self.event,
            "path": WORKFLOW,
            "status": self.status,
            "actor": {"login": self.actor},
            "triggering_actor": {"login": self.again_by or self.actor},
            "head_commit": {"id": self.commit, "message": self.message},
            "updated_at": self.updated_at,
            "run_started_at": self.started_at.strftime("%Y-%m-%dT%H:%M:%SZ"),
            "repository": {"full_name": REPOSITORY},
        }


@dataclass
class GitHubDouble:
    """What the repository holds, and what GitHub says in its place."""

    app_key: RSAPublicKey
    granted: Mapping[str, str] = field(default_factory=lambda: dict(GRANTED))
    outage: Reply | None = None
    """The answer to every call while GitHub is away, or limits calls."""
    stalled: str = ""
    """GitHub does not answer calls that match this pattern, until it is ``awake`` again."""
    awake: Event = field(default_factory=Event)
    tags: dict[str, str] = field(default_factory=dict)
    workflow: bytes = b"on: {push: {tags: ['v*']}}\n"
    without_workflow: str = ""
    """A commit that lacks the workflow, such as that of a pull request."""
    has_workflow: bool = True
    is_enterprise_server: bool = False
    rules: dict[str, dict[int, bool]] = field(default_factory=lambda: {ENVIRONMENT: {APP: True}})
    """Of each environment: its Apps, and whether their rules are enabled."""
    stale: list[Json] | None = None
    """What GitHub still lists as waiting, while its filtered lists are behind."""
    counted: int = 0
    """The calls that use up the App's rate limit."""
    runs: dict[int, Run] = field(default_factory=dict)
    blobs: dict[int, bytes] = field(default_factory=dict)
    tokens: dict[str, tuple[float, Mapping[str, str]]] = field(default_factory=dict)
    calls: list[str] = field(default_factory=list)
    url: str = ""

    # What happens in the repository

    def push_tag(self, tag: str, files: Mapping[str, bytes], *, commit: str = COMMIT, **fields: Any) -> Run:
        """Push a tag: its first job has built the files, and its second is held."""
        self.tags[tag] = commit
        run = Run(**{"number": 1000 + len(self.runs), "commit": commit, "branch": tag, **fields})
        self.upload(run, files)
        self.runs[run.number] = run
        return run

    def upload(self, run: Run, files: Mapping[str, bytes], name: str = "dist") -> None:
        """Upload an artifact, in place of one of the same name, as ``overwrite: true`` does."""
        number, packed = len(self.blobs) + 1, pack(files)
        self.blobs[number] = packed
        digest = (
            {} if self.is_enterprise_server else {"digest": f"sha256:{hashlib.sha256(packed).hexdigest()}"}
        )
        kept = [each for each in run.artifacts if each["name"] != name]
        run.artifacts = [*kept, {"id": number, "name": name, "expired": False} | digest]

    def start_again(self, run: Run) -> None:
        """Run the failed jobs again: another attempt with the artifacts that are there."""
        run.attempt, run.status, run.notes = run.attempt + 1, "waiting", []
        run.started_at = datetime.now(UTC)

    # What the App calls

    def answer(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Reply:
        place, bearer = target.partition("?")[0], headers.get("Authorization", "").removeprefix("Bearer ")
        self.calls.append(f"{method} {target}")
        if self.outage is not None:
            return self.outage
        if self.stalled and re.search(self.stalled, target):
            self.awake.wait(30)
        if found := re.fullmatch(r"/blobs/(\d+)", place):  # another host, which refuses the token
            return (400, None, {}) if bearer else (200, self.blobs[int(found[1])], {})
        said = json.loads(body) if body else {}
        if place == f"/repos/{REPOSITORY}/installation":
            return (200, {"id": INSTALLATION}, {}) if self._is_app(bearer) else _refuse(401)
        if place == f"/app/installations/{INSTALLATION}/access_tokens":
            return self._make_token(said) if self._is_app(bearer) else _refuse(401)
        until, rights = self.tokens.get(bearer, (0, {}))
        if until < time.time():
            return _refuse(404 if place.endswith("/installation") else 401)
        if not place.startswith(f"/repos/{REPOSITORY}/"):
            return _refuse(404)
        place = place.removeprefix(f"/repos/{REPOSITORY}/")
        needs = "contents" if place.startswith(("commits", "contents")) else "actions"
        needs = "deployments" if method == "POST" else needs
        status, told, given = (
            self._answer_repository(method, place, target, said) if needs in rights else _refuse(403)
        )
        given["X-Accepted-GitHub-Permissions"] = f"{needs}={GRANTED[needs]}"  # whatever the status is
        if status == 200:
            given["ETag"] = f'W/"{hashlib.sha256(f"{bearer} {told}".encode()).hexdigest()}"'
            if headers.get("If-None-Match") == given["ETag"]:
                return 304, None, given
        self.counted += 1
        return status, told, given

    def _list_runs(self, target: str) -> Reply:
        runs = [run.describe() for run in reversed(self.runs.values())]
        if "status=waiting" in target:
            runs = [run for run in runs if run["status"] == "waiting"] if self.stale is None else self.stale
        return 200, {"total_count": len(runs), "workflow_runs": cut_page(runs, target)}, {}

    def _list_rules(self, environment: str) -> Reply:
        if environment not in self.rules:
            return _refuse(404)
        rules = [{"enabled": is_on, "app": {"id": app}} for app, is_on in self.rules[environment].items()]
        return 200, {"total_count": len(rules), "custom_deployment_protection_rules": rules}, {}

    def _answer_repository(self, method: str, place: str, target: str, said: Json) -> Reply:
        if found := re.fullmatch(r"environments/([^/]+)/deployment_protection_rules", place):
            return self._list_rules(found[1])
        if found := re.fullmatch(r"commits/tags/(.+)", place):
            commit = self.tags.get(found[1])
            return (200, commit.encode(), {}) if commit else _refuse(422)
        if place == f"contents/{WORKFLOW}" and not target.endswith(f"={self.without_workflow}"):
            return 200, self.workflow, {}
        if place == "actions/workflows/release.yml/runs" and self.has_workflow:
            return self._list_runs(target)
        if found := re.fullmatch(r"actions/artifacts/(\d+)/zip", place):
            return 302, None, {"Location": f"{self.url}/blobs/{found[1]}"}
        found = re.fullmatch(r"actions/runs/(\d+)(?:/(\w+))?", place)
        run = self.runs.get(int(found[1])) if found else None
        if found is None or run is None:
            return _refuse(404)
        match found[2]:
            case None:
                return 200, run.describe(), {}
            case "artifacts":
                (name,) = parse_qs(urlsplit(target).query)["name"]
                return 200, {"artifacts": [each for each in run.artifacts if each["name"] == name]}, {}
            case "pending_deployments":
                wanted = [{"environment": {"name": run.environment}}]
                return 200, wanted if run.status == "waiting" else [], {}
            case "deployment_protection_rule" if method == "POST":
                return self._review(run, said)
        return _refuse(404)

    def _review(self, run: Run, said: Json) -> Reply:
        state, comment = said.get("state"), said.get("comment", "")
        if run.status != "waiting" or said.get("environment_name") != ENVIRONMENT or len(comment) > 1024:
            return _refuse(422)
        if state is None:
            if not comment or len(run.notes) >= 10:
                return _refuse(422)
            run.notes.append(comment)
            return 204, None, {}
        if state not in ("approved", "rejected"):
            return _refuse(422)
        run.answers.append((state, comment))
        run.answered_at, run.status = time.monotonic(), "in_progress" if state == "approved" else "completed"
        return 204, None, {}

    def _make_token(self, said: Json) -> Reply:
        wanted = said["permissions"]
        if said["repositories"] != ["widget"] or any(
            self.granted.get(name) != wanted[name] for name in wanted
        ):
            return _refuse(422)
        token = secrets.token_urlsafe(20)
        self.tokens[token] = time.time() + 3600, wanted
        return 201, {"token": token, "permissions": wanted}, {}

    def _is_app(self, jwt: str) -> bool:
        try:
            head, claims, signature = jwt.split(".")
            self.app_key.verify(_decode(signature), f"{head}.{claims}".encode(), PKCS1v15(), SHA256())
            said, now = json.loads(_decode(claims)), time.time()
        except (ValueError, InvalidSignature):
            return False
        return (json.loads(_decode(head))["alg"], said["iss"]) == ("RS256", str(APP)) and (
            said["iat"] <= now < said["exp"] <= now + 600
        )


def cut_page(listed: list[Json], target: str) -> list[Json]:
    """Return the page of a list that an address asks for."""
    asked = parse_qs(urlsplit(target).query)
    size, page = int(asked["per_page"][0]), int(asked.get("page", ["1"])[0])
    return listed[size * (page - 1) : size * page]


def _decode(text: str) -> bytes:
    return urlsafe_b64decode(text + "=" * (-len(text) % 4))


def _refuse(status: int) -> Reply:
    return status, {"message": "refused by the double"}, {}


class Double(Protocol):
    """What can be served."""

    url: str

    def answer(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Reply: ...


_Double = TypeVar("_Double", bound=Double)


@contextmanager
def served(double: _Double) -> Iterator[_Double]:
    """Serve a double on loopback until the end."""

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, said, headers = double.answer(self.command, self.path, dict(self.headers), body)
            data = said if isinstance(said, bytes) else b"" if said is None else json.dumps(said).encode()
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(data))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(data)

        do_POST = do_GET

    with http_server(Handler) as double.url:
        yield double
