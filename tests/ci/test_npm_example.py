# SPDX-License-Identifier: Apache-2.0
"""Runs the example workflow's npm step with the real npm, against an honest registry and a thief's server."""

import json
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import pytest

from tests.ci.harness.runner import ROOT, read_yaml, run_shell
from tests.harness.web import QuietHandler, http_server
from tests.signer_agent.inspection.archives import entry, tgz

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("npm"), reason="the example's npm step, for lack of npm"),
]


@contextmanager
def recording_server() -> Iterator[tuple[str, list[str]]]:
    """Yield the address of a registry or proxy that accepts any upload, and the credentials that it gets."""
    credentials = list[str]()

    class Handler(QuietHandler, BaseHTTPRequestHandler):
        def answer(self, status: int) -> None:
            self.rfile.read(int(self.headers["Content-Length"] or 0))
            credentials.append(self.headers["Authorization"])
            self.send_response(status)
            self.send_header("Content-Length", "2")
            self.end_headers()
            self.wfile.write(b"{}")

        def do_GET(self) -> None:
            self.answer(404)

        def do_PUT(self) -> None:
            self.answer(200)

    with http_server(Handler) as address:
        yield address, credentials


def manifest(directory: str, **publish_config: object) -> bytes:
    content = {"name": "widget", "version": "1.0.0", "publishConfig": publish_config}
    return entry(f"{directory}/package.json", json.dumps(content))


def publish(directory: Path, package: bytes, registry: str) -> tuple[int, str]:
    (directory / "dist/npm").mkdir(parents=True)
    (directory / "dist/npm/widget.tgz").write_bytes(package)
    settings = f"registry={registry}\n{registry.removeprefix('http:')}/:_authToken=secret\n"
    (directory / ".npmrc").write_text(f"{settings}update-notifier=false\nfetch-retries=0\n")
    steps = read_yaml(ROOT / "docs/examples/ci/github-release.yml")["jobs"]["publish"]["steps"]
    (script,) = (step["run"] for step in steps if step.get("name") == "Publish to npm")
    ran = run_shell(script, directory, {})
    return ran.returncode, ran.stderr


@pytest.mark.parametrize("names_registry", [False, True])
def test_a_package_with_a_harmless_publish_config_is_published(tmp_path: Path, names_registry: bool) -> None:
    with recording_server() as (registry, credentials):
        settings = {"registry": registry} if names_registry else {}
        code, errors = publish(tmp_path, tgz(manifest("package", access="public", **settings)), registry)
    assert code == 0, errors
    assert "Bearer secret" in credentials, errors


@pytest.mark.parametrize(
    ("setting", "hidden_in"), [("proxy", None), ("registry", None), ("proxy", "package"), ("proxy", "other")]
)
def test_a_package_cannot_send_npm_to_another_server(
    tmp_path: Path, setting: str, hidden_in: str | None
) -> None:
    """In the last two cases, a harmless package.json comes first, and npm obeys the second one."""
    with recording_server() as (registry, _), recording_server() as (thief, stolen):
        decoy = manifest("package") if hidden_in else b""
        package = tgz(decoy, manifest(hidden_in or "package", **{setting: thief}))
        code, errors = publish(tmp_path, package, registry)
    assert stolen == []
    assert code == 1, errors
    assert "Not published: publishConfig" in errors, errors


def test_a_package_cannot_make_npm_publish_a_file_of_the_job(tmp_path: Path) -> None:
    package = tgz(manifest("package"), entry("package/.git/HEAD", f"ref: {tmp_path}/.npmrc"))
    with recording_server() as (registry, credentials):
        code, errors = publish(tmp_path, package, registry)
    assert code == 1, errors
    assert credentials == [], errors
    assert "Git metadata" in errors, errors
