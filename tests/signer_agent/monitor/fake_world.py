# SPDX-License-Identifier: Apache-2.0
"""A scriptable registry on loopback, and a monitored organization whose log is in memory."""

import hashlib
import io
import json
import shlex
import tarfile
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from fnmatch import fnmatchcase
from functools import cache, lru_cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final, NamedTuple, cast

import pytest

from quorumseal.cli.main import main
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.policy_settings import Target
from quorumseal.statements.shipped_list import Label, ShippedList, write_shipped
from signer_agent.context import AgentContext
from signer_agent.inspection.child_process import run_worker
from signer_agent.monitor.check import Report, open_monitor
from signer_agent.monitor.findings import Status
from tests.harness.documents import MINUTE, subject
from tests.harness.in_memory_org import SETTINGS, InMemoryOrg
from tests.harness.process_org import CommandResult
from tests.harness.publishers import with_targets
from tests.harness.web import QuietHandler, http_server

LISTING_PATHS: Final = {
    "npm": "/widget",
    "pypi": "/simple/widget/",
    "oci": "/v2/widget/tags/list",
}
KINDS: Final = tuple(LISTING_PATHS)
_FILES: Final = {
    "npm": "widget-{version}.tgz",
    "pypi": "widget-{version}-py3-none-any.whl",
    "oci": "widget",
}
_STAGING: Final = "ci.acme.example/widget"
_run_worker_once: Final = lru_cache(maxsize=256)(run_worker)
"""Remembers the real worker's answers by their exact input, because most tests serve the same few tarballs.

Failures are not remembered. A test that changes the worker's environment must not use ``world``.
"""


class Page(NamedTuple):
    """An HTTP response."""

    body: bytes = b""
    status: int = 200
    headers: Mapping[str, str] = {}


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


@cache
def content_of(kind: str, build: str) -> bytes:
    """Return the bytes of a build, which is named like its version, or anything else if it is malware."""
    if kind != "npm":
        return f"{build}\n".encode()
    return tarball_of("package/package.json", json.dumps({"name": "widget", "version": build}).encode())


def tarball_of(path: str, manifest: bytes) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        member = tarfile.TarInfo(path)
        member.size = len(manifest)
        archive.addfile(member, io.BytesIO(manifest))
    return packed.getvalue()


class Registry:
    """Serves the package ``widget`` in one ecosystem's format. ``overrides`` replaces responses by path."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.url = ""
        self.builds: dict[str, str] = {}
        """The build that each version or tag serves."""
        self.withdrawn: set[str] = set()
        self.files: dict[str, str] = {}
        """Additional builds on a Python index, by file name."""
        self.dist_tags: dict[str, str] = {}
        self.metadata: dict[str, dict[str, Any]] = {}
        self.removed: list[str] = []
        self.overrides: dict[str, Page | Callable[[], Page]] = {}
        self.requests: list[tuple[str, dict[str, str], int]] = []

    @property
    def location(self) -> str:
        return {
            "pypi": f"pypi:widget {self.url}/simple",
            "oci": f"oci:{self.url.removeprefix('http://')}/widget",
        }.get(self.kind, f"{self.kind}:widget {self.url}")

    def publish(self, name: str, build: str = "") -> None:
        """Serve a build under a version or tag. By default, it is that version's own build."""
        self.builds[name] = build or name

    def break_listing(self, page: Page | Callable[[], Page]) -> None:
        self.overrides[LISTING_PATHS[self.kind]] = page

    def artifact(self, version: str) -> Subject:
        """Return the artifact that a request names for a version's own build."""
        artifact = subject(_FILES[self.kind].format(version=version), content_of(self.kind, version))
        return replace(artifact, uri=f"oci://{_STAGING}:candidate") if self.kind == "oci" else artifact

    def target(self, **changes: Any) -> Target:
        files, staging = ((), _STAGING) if self.kind == "oci" else ((_FILES[self.kind],), None)
        usual = Target(name=self.kind, product="widget", files=files, staging=staging, location=self.location)
        return replace(usual, **changes)

    def listing(self) -> Page:
        """Return the honest listing, with an ETag."""
        data = json.dumps(self._document()).encode()
        return Page(data, headers={"Content-Type": "application/json", "ETag": f'"{sha256(data)}"'})

    def _hash(self, build: str) -> str:
        return sha256(content_of(self.kind, build))

    def _manifest(self, version: str, build: str) -> dict[str, Any]:
        integrity = f"sha512-{b64encode(hashlib.sha512(content_of('npm', build)).digest()).decode()}"
        dist = {"integrity": integrity, "tarball": f"{self.url}/tarballs/{build}"}
        usual = {"name": "widget", "version": version, "dist": dist, "deprecated": version in self.withdrawn}
        return usual | self.metadata.get(version, {})

    def _document(self) -> Any:
        builds = self.builds.items()
        file_name = _FILES[self.kind].format
        match self.kind:
            case "npm":
                versions = {name: self._manifest(name, build) for name, build in builds}
                times = dict.fromkeys([*versions, *self.removed, "created"], "")
                return {"versions": versions, "dist-tags": self.dist_tags, "time": times}
            case "pypi":
                files = [(file_name(version=name), build, name in self.withdrawn) for name, build in builds]
                files += [(name, build, False) for name, build in self.files.items()]
                return {
                    "files": [
                        {"filename": name, "hashes": {"sha256": self._hash(build)}, "yanked": is_yanked}
                        for name, build, is_yanked in files
                    ]
                }
        return {"tags": list(self.builds)}

    def respond(self, path: str) -> Page:
        name = path.rpartition("/")[2]
        if page := self.overrides.get(path):
            return page() if callable(page) else page
        if path == LISTING_PATHS[self.kind]:
            return self.listing()
        if path.startswith("/tarballs/"):
            return Page(content_of("npm", name))
        if "/manifests/" in path and name in self.builds:
            return Page(headers={"Docker-Content-Digest": f"sha256:{self._hash(self.builds[name])}"})
        return Page(status=404)


@contextmanager
def running_registry(kind: str) -> Iterator[Registry]:
    """Run an empty registry for the duration of the ``with`` block."""
    registry = Registry(kind)

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            path, _, query = self.path.partition("?")
            page = registry.respond(path)
            if path == LISTING_PATHS["oci"] and query.startswith("n="):
                # Like "crane registry serve", cut the list short without a Link header.
                page = Page(json.dumps({"tags": list(registry.builds)[: int(query[2:])]}).encode())
            if self.headers.get("If-None-Match", "none") == page.headers.get("ETag"):
                page = Page(status=304)
            registry.requests.append((path, dict(self.headers), page.status))
            with suppress(OSError):
                self.send_response(page.status)
                for name, value in {"Content-Length": str(len(page.body)), **page.headers}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(page.body if self.command == "GET" else b"")

        def do_HEAD(self) -> None:
            self.do_GET()

    with http_server(Handler) as registry.url:
        yield registry


class MonitorHarness:
    """An organization, its registries, and the agent host of its monitor, which all share one clock."""

    def __init__(
        self, directory: Path, patch: pytest.MonkeyPatch, capture: pytest.CaptureFixture[str]
    ) -> None:
        self.directory = directory
        self.settings_file = directory / "agent.toml"
        self._capture = capture
        self.allowed_registries: list[str] = []
        self.storage: dict[str, bytes] = {}
        self.sync_error: UserFacingError | None = None
        self.on_sync: Callable[[], object] = lambda: None
        self.org = InMemoryOrg()
        self.settings_file.write_text("[monitor]\n")
        self.new_registry: Callable[[str], Registry]
        patch.chdir(directory)
        patch.setenv("HOME", str(directory))
        patch.setenv("DOCKER_CONFIG", str(directory))
        patch.delenv("QUORUMSEAL_HOME", raising=False)
        patch.setattr("signer_agent.monitor.check.datetime", SimpleNamespace(now=lambda _: self.org.now))
        patch.setattr("signer_agent.monitor.command.open_agent_context", lambda _: nullcontext(self))
        patch.setattr("signer_agent.monitor.npm.run_worker", _run_worker_once)

    def stored_log(self) -> tuple[LogState, LogHistory]:
        return self.org.state, self.org.store

    def sync_if_possible(self, **_: float) -> UserFacingError | None:
        self.on_sync()
        return self.sync_error

    def download(self, digest: str, path: Path, **_: float) -> None:
        if digest not in self.storage:
            raise UserFacingError("artifact.missing", "The coordinator does not have the file", "Upload it.")
        path.write_bytes(self.storage[digest])

    def watch(self, *targets: Target) -> None:
        """Start the organization again, with these targets."""
        has_publisher = any(target.publisher for target in targets)
        notes = replace(SETTINGS, targets=targets).to_json()
        self.org = InMemoryOrg(**with_targets(*targets)) if has_publisher else InMemoryOrg(notes=notes)

    def start(self, kind: str, *versions: str, **target: Any) -> Registry:
        """Monitor a new registry, at which these versions are approved and served."""
        registry = self.add_registry(kind)
        self.watch(registry.target(**target))
        for version in versions:
            self.ship(registry, version)
        return registry

    def add_registry(self, kind: str) -> Registry:
        """Start a registry, and list it under ``registries``."""
        registry = self.new_registry(kind)
        self.allowed_registries += [registry.url, registry.url.replace("http:", "oci:")]
        return registry

    def approve(self, registry: Registry, version: str, action: str = "release", **changes: Any) -> Request:
        return self.org.release(version, action, **{"artifacts": (registry.artifact(version),), **changes})

    def ship(self, registry: Registry, version: str, action: str = "release", **changes: Any) -> Request:
        registry.publish(version)
        return self.approve(registry, version, action, **changes)

    def acknowledge(self, label: Label, status: Status = Status.UNAPPROVED) -> None:
        """Adopt a policy whose ``shipped.txt`` adds the items that have this status."""
        report = self.check()
        rows = [row for row in report.rows if row.status is status]
        new = {(row.location.text, *row.item.key): label for row in rows}
        self.adopt_list({**(report.shipped or {}), **new})

    def adopt_list(self, shipped: ShippedList) -> None:
        """Adopt a policy with this ``shipped.txt``."""
        data = write_shipped(shipped)
        self.storage[digest_of(data)] = data
        self.org.change(notes=replace(self.org.settings, shipped=digest_of(data)).to_json())

    def check(self) -> Report:
        """Let a minute pass, and run a check with a new monitor, so that it shares only the cache."""
        self.org.now += MINUTE
        host = cast(AgentContext, self)
        return open_monitor(host).check(host)

    def findings(self) -> list[str]:
        """Run a check, and return each finding that is more than a fact as ``SEVERITY: TEXT``."""
        found = self.check().findings
        return [
            f"{finding.severity.name.lower()}: {finding.text}"
            for finding in found
            if finding.severity is not Severity.FACT
        ]

    def expect(self, *patterns: str) -> None:
        """Run a check, and assert that its findings match these patterns, in which ``*`` is any text."""
        found = self.findings()
        assert len(found) == len(patterns), found
        assert all(map(fnmatchcase, found, patterns, strict=False)), found

    def run(self, line: str = "", *, exit_code: int) -> CommandResult:
        """Run ``quorumseal monitor`` a minute later, and assert its exit code."""
        self.org.now += MINUTE
        home = ["--home", str(self.directory)]
        result = CommandResult(main(["monitor", *home, *shlex.split(line)]), *self._capture.readouterr())
        assert result.exit == exit_code, result.out + result.err
        return result


@pytest.fixture
def world(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[MonitorHarness]:
    with ExitStack() as servers:
        created = MonitorHarness(tmp_path, monkeypatch, capsys)
        created.new_registry = lambda kind: servers.enter_context(running_registry(kind))
        yield created
