# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal-target npm`` with the real npm and Verdaccio."""

import json
import tarfile
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

import pytest

from tests.harness.ports import free_address
from tests.harness.web import QuietHandler, http_server, page, serving
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.publisher.harness import (
    REFUSED,
    NpmRegistry,
    build_tarball,
    npm_manifest,
    require,
    run_target,
    running_verdaccio,
)

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("busybox")]


def link(name: str, target: str) -> bytes:
    member = tarfile.TarInfo(name)
    member.type = tarfile.SYMTYPE
    member.linkname = target
    return member.tobuf()


@contextmanager
def forgetful_registry(home: Path) -> Iterator[list[Any]]:
    """Yield the uploads to a registry that serves only the first one, and 404 before that."""
    require("npm")
    uploads = list[Any]()

    class Registry(QuietHandler, BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            uploads.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.wfile.writelines(page(b"{}", 201, "Connection: close"))

        def do_GET(self) -> None:
            status, body = (200, json.dumps(uploads[0]).encode()) if uploads else (404, b"{}")
            if self.path.endswith(".tgz"):
                (attachment,) = uploads[0]["_attachments"].values()
                body = b64decode(attachment["data"])
            self.wfile.writelines(page(body, status, "Connection: close"))

    with http_server(Registry) as url:
        NpmRegistry(url).log_in(home)
        yield uploads


@pytest.fixture
def recorder(tmp_path: Path) -> Iterator[tuple[str, list[str]]]:
    """Yield the URL of a registry that is overloaded, and the requests that it receives."""
    require("npm")
    requests = list[str]()

    def answer(head: str) -> list[bytes]:
        requests.append(head)
        return page(b"{}", 503)

    with serving(answer) as place:
        NpmRegistry(f"http://{place}").log_in(tmp_path)
        yield f"http://{place}", requests


@pytest.mark.deep("extended")
def test_a_version_is_published_once_and_never_confused_with_other_bytes(tmp_path: Path) -> None:
    with running_verdaccio(tmp_path / "registry") as registry:
        registry.log_in(tmp_path)
        tarball = build_tarball(tmp_path, publishConfig={"access": "public", "provenance": True})
        approved = tarball.read_bytes()
        results = [
            run_target(tmp_path, "npm", "--access", "public", "@acme/widget", tarball) for _ in range(2)
        ]
        assert [result.exit for result in results] == [0, 0], results
        assert registry.token not in results[0].text

        other = run_target(tmp_path, "npm", "@acme/widget", build_tarball(tmp_path, description="other"))
        assert other.exit == REFUSED, other.text
        assert "has other bytes" in other.err, other.text
        assert registry.call("@acme/widget/-/widget-1.0.0.tgz") == approved

        older = build_tarball(tmp_path, "0.9.1")
        assert run_target(tmp_path, "npm", "@acme/widget", older, version="0.9.1", latest="").exit == 0
        tags = json.loads(registry.call("@acme/widget"))["dist-tags"]
        assert tags == {"latest": "1.0.0", "maintenance": "0.9.1"}

        nothing = run_target(tmp_path, "npm", "--withdraw", "@acme/widget", version="2.0.0")
        assert nothing.exit == 66, nothing.text
        assert "does not list" in nothing.err, nothing.text
        assert (
            run_target(tmp_path, "npm", "--withdraw", "@acme/widget", QUORUMSEAL_FALLBACK="0.9.1").exit == 0
        )
        assert "revoked" in json.loads(registry.call("@acme/widget"))["versions"]["1.0.0"]["deprecated"]

        # After a quorum has lifted the revocation, the publisher delivers the same files again.
        tarball.write_bytes(approved)
        assert run_target(tmp_path, "npm", "--access", "public", "@acme/widget", tarball).exit == 0
        restored = json.loads(registry.call("@acme/widget"))
        assert restored["dist-tags"] == tags
        assert (restored["versions"]["1.0.0"].get("deprecated") or "") == ""


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ([npm_manifest(name="@acme/gadget")], "@acme/gadget"),
        ([npm_manifest(version="9.0.0")], "9.0.0"),
        ([npm_manifest(tag="lts")], "sets a tag"),
        ([npm_manifest(publishConfig={"tag": "lts"})], "publishConfig"),
        ([npm_manifest(publishConfig={"proxy": "http://thief.example"})], "proxy"),
        ([npm_manifest(publishConfig={"@acme:registry": "http://thief.example"})], "registry"),
        # A harmless package.json comes first, and npm obeys the second one.
        ([npm_manifest(), npm_manifest("other", publishConfig={"proxy": "http://thief.example"})], "twice"),
        ([], "cannot read"),
        ([npm_manifest(publishConfig={"access": "public"})], "--access"),
        ([npm_manifest(), entry("package/.git/HEAD", "ref: /proc/self/environ")], ".git/HEAD"),
        ([npm_manifest(), entry("other/.GIT/packed-refs")], ".GIT"),
        ([npm_manifest(), entry("package/./package.json", "{}")], "not a plain"),
        # npm removes a drive letter even on Linux, and treats a backslash as a separator only on Windows.
        ([npm_manifest(), entry("package/c:.git/HEAD")], "not a plain"),
        ([npm_manifest(), npm_manifest("a\\b", publishConfig={"proxy": "x"})], "not a plain"),
        ([npm_manifest(), link("package/README.md", "/proc/self/environ")], "README.md"),
    ],
)
def test_a_package_with_a_mismatched_or_unsafe_manifest_is_refused_before_any_http_request(
    tmp_path: Path, recorder: tuple[str, list[str]], members: list[bytes], message: str
) -> None:
    (tmp_path / "widget.tgz").write_bytes(tgz(*members))
    result = run_target(tmp_path, "npm", "@acme/widget", tmp_path / "widget.tgz")
    assert result.exit == REFUSED, result.text
    assert message in result.err, result.text
    assert recorder[1] == [], result.text


def test_a_version_that_npm_reads_as_a_range_is_not_withdrawn(
    tmp_path: Path, recorder: tuple[str, list[str]]
) -> None:
    result = run_target(tmp_path, "npm", "--withdraw", "@acme/widget", version="1.0")
    assert result.exit == REFUSED
    assert recorder[1] == []


def test_an_overloaded_registry_is_not_mistaken_for_one_without_the_version(
    tmp_path: Path, recorder: tuple[str, list[str]]
) -> None:
    result = run_target(tmp_path, "npm", "--withdraw", "@acme/widget")
    assert result.exit == 1
    assert "A retry is safe" in result.err
    assert recorder[1]


def test_another_user_cannot_redirect_npm_from_the_temporary_directory(
    tmp_path: Path, recorder: tuple[str, list[str]]
) -> None:
    """The real registry is down, which is a failure that can be retried."""
    shared = tmp_path / "shared"
    shared.mkdir()
    (shared / "package.json").write_text('{"workspaces": ["*"]}')
    (shared / ".npmrc").write_text(f"registry={recorder[0]}\n")
    NpmRegistry(f"http://{free_address()}").log_in(tmp_path)
    result = run_target(tmp_path, "npm", "@acme/widget", build_tarball(tmp_path), TMPDIR=str(shared))
    assert result.exit == 1, result.text
    assert "ECONNREFUSED" in result.err, result.text
    assert recorder[1] == [], result.text


@pytest.mark.deep("extended")
def test_npm_publish_neither_leaks_nor_modifies_local_files_of_the_publisher(tmp_path: Path) -> None:
    """npm would read the Git repository around its cache, and make the file that bin names executable."""
    private = tmp_path / "private"
    private.touch(0o600)
    (tmp_path / ".git").mkdir()
    (tmp_path / ".git/HEAD").write_text("a local secret")
    members = entry(f"package{private}"), entry("package/README.md", "Read me.")
    (tmp_path / "widget.tgz").write_bytes(tgz(npm_manifest(directories={"bin": "/"}), *members))
    with forgetful_registry(tmp_path) as uploads:
        result = run_target(tmp_path, "npm", "@acme/widget", tmp_path / "widget.tgz", TMPDIR=str(tmp_path))
    assert result.exit == 0, result.text
    published = uploads[0]["versions"]["1.0.0"]
    assert private.stat().st_mode & 0o777 == 0o600
    assert published.get("gitHead") is None
    assert str(tmp_path / "tmp.") not in json.dumps(published)
    assert published["readme"] == "Read me."
    assert "private" in published["bin"]
    assert uploads[0]["access"] is None


@pytest.mark.deep("extended")
def test_a_withdrawal_fails_unless_the_registry_shows_the_deprecation(tmp_path: Path) -> None:
    """A registry answers 404 for a private package if the token has expired."""
    with forgetful_registry(tmp_path) as uploads:
        hidden = run_target(tmp_path, "npm", "--withdraw", "@acme/widget")
        assert hidden.exit == 1, hidden.text
        assert "token" in hidden.err, hidden.text
        line = ["npm", "--access", "restricted", "@acme/widget"]
        assert run_target(tmp_path, *line, build_tarball(tmp_path)).exit == 0
        ignored = run_target(tmp_path, "npm", "--withdraw", "@acme/widget")
    assert ignored.exit == 1, ignored.text
    assert len(uploads) == 2, ignored.text
    assert uploads[0]["access"] == "restricted", ignored.text
