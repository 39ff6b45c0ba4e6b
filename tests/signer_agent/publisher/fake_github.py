# SPDX-License-Identifier: Apache-2.0
"""An imitation of the releases of github.com/acme/widget, for the real ``gh``.

The server acts as an HTTPS proxy that answers every request itself, so the guide's commands run unchanged.
"""

import json
import shutil
import ssl
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import count
from pathlib import Path
from threading import Lock
from typing import Any, Final
from urllib.parse import parse_qs, parse_qsl, quote, unquote, urlsplit

import pytest

from tests.harness.web import QuietHandler, http_server
from tests.signer_agent.publisher.harness import PASSWORD, run_program

REPOSITORY: Final = "github.com/acme/widget"
COMMIT: Final = "a" * 40
_RELEASES: Final = "https://api.github.com/repos/acme/widget/releases"
_NOT_FOUND: Final = 404, {"message": "Not Found"}

Response = tuple[int, object]


@dataclass
class Release:
    """A release or a draft, with the fields of GitHub's API and the content of its files."""

    fields: dict[str, Any]
    files: dict[str, bytes] = field(default_factory=dict)


class FakeGitHub:
    """The state of the repository, which a test can read and change."""

    def __init__(self) -> None:
        self.name = "acme/widget"
        self.tags = {"v1.0.0": COMMIT}
        self.releases: dict[str, Release] = {}
        self.intercept: Callable[[str], Response | None] = lambda _: None
        """Receives ``METHOD URL`` before each request is handled, and can return another response."""
        self.environment: dict[str, str] = {}
        """The variables that direct ``gh`` to this server."""
        self._ids = count(1)
        self._lock = Lock()

    def add(self, files: Mapping[str, bytes], **fields: object) -> Release:
        """Create a release, as everybody with write access can."""
        number = next(self._ids)
        url = f"{_RELEASES}/{number}"
        defaults = {"id": number, "url": url, "upload_url": url + "/assets{?name}", "tag_name": "v1.0.0"}
        release = Release({**defaults, "draft": False, **fields}, dict(files))
        self.releases[str(number)] = release
        return release

    def public_files(self, tag: str = "v1.0.0") -> dict[str, bytes] | None:
        """Return the files that a user can download, or None if the tag has no published release."""
        release = self._find(tag, draft=False)
        return release.files if release else None

    def answer(self, method: str, url: str, body: bytes) -> Response:
        with self._lock:
            return self.intercept(f"{method} {url}") or self._route(method, url, body)

    def _find(self, tag: str, *, draft: bool) -> Release | None:
        for release in self.releases.values():
            if (release.fields["tag_name"], release.fields["draft"]) == (tag, draft):
                return release
        return None

    def _route(self, method: str, url: str, body: bytes) -> Response:
        path = unquote(urlsplit(url).path).removeprefix("/repos/acme/widget")
        result: object = None
        match method, path.split("/")[1:]:
            case "POST", ["graphql"]:
                result = {"data": self._query(json.loads(body))}
            case "GET", [] | [""]:
                result = {"full_name": self.name}
            case "GET", ["commits", "tags", *tag] if commit := self.tags.get("/".join(tag)):
                result = {"sha": commit}
            case "GET", ["releases"]:
                result = [_describe(release) for release in self.releases.values()]
            case "POST", ["releases"]:
                result = _describe(self.add({}, **json.loads(body)))
            case "GET", ["releases", "tags", *tag] if found := self._find("/".join(tag), draft=False):
                result = _describe(found)
            case _, ["releases", number, *rest] if number in self.releases:
                names = parse_qs(urlsplit(url).query).get("name", [])
                return self._route_release(method, number, rest + names, body)
        return _NOT_FOUND if result is None else (200, result)

    def _route_release(self, method: str, number: str, path: list[str], body: bytes) -> Response:
        release = self.releases[number]
        is_mutable = not release.fields.get("immutable")
        match method, path:
            case "GET" | "PATCH", []:
                release.fields.update(json.loads(body or "{}"))
                return 200, _describe(release)
            case "DELETE", []:
                del self.releases[number]
                return 204, b""
            case "GET", ["assets", *parts]:  # A hostile asset's name can contain slashes.
                return 200, release.files["/".join(parts)]
            case "POST", ["assets", name] if is_mutable and name not in release.files:
                release.files[name] = body
                return 201, {"name": name}
            case "DELETE", ["assets", name] if is_mutable:
                del release.files[name]
                return 204, b""
        return 422, {"message": "Validation Failed"}

    def _query(self, request: dict[str, Any]) -> object:
        if "viewer" in request["query"]:
            return {"viewer": {"login": "publisher"}}
        tag = request["variables"]["tagName"].removeprefix("refs/tags/")
        if "RepositoryFindRef" in request["query"]:
            return {"repository": {"ref": {"id": self.tags.get(tag, "")}}}
        if draft := self._find(tag, draft=True):
            return {"repository": {"release": {"databaseId": draft.fields["id"], "isDraft": True}}}
        return {"repository": {"release": None}}


def _describe(release: Release) -> dict[str, Any]:
    url = release.fields["url"]
    assets = [
        {"name": name, "state": "uploaded", "url": f"{url}/assets/{quote(name, safe='@')}"}
        for name in release.files
    ]
    return release.fields | {"assets": assets}


class _Handler(QuietHandler):
    def __init__(self, github: FakeGitHub, tls: ssl.SSLContext, *arguments: Any) -> None:
        self._github = github
        self._tls = tls
        super().__init__(*arguments)

    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        # gh looks for a draft and a release at once, and drops the slower connection.
        with suppress(OSError), self._tls.wrap_socket(self.connection, server_side=True) as tunnel:
            _Handler(self._github, self._tls, tunnel, self.client_address, self.server)

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers.get("Authorization") == f"token {PASSWORD}":
            status, result = self._github.answer(self.command, self.path, body)
        else:
            status, result = 401, {"message": "Bad credentials"}
        self.send_response(status)
        if isinstance(result, list):
            result = self._paginate(result)
        if not isinstance(result, bytes):
            self.send_header("Content-Type", "application/json")
            result = json.dumps(result).encode()
        self.send_header("Content-Length", str(len(result)))
        self.end_headers()
        self.wfile.write(result)

    do_POST = do_PATCH = do_DELETE = do_GET

    def _paginate(self, releases: list[object]) -> list[object]:
        """Return the requested page of a list, and send the link to the next page if there is one."""
        query = dict(parse_qsl(urlsplit(self.path).query))
        size = min(int(query.get("per_page", 30)), 100)
        page = int(query.get("page", 1))
        end = page * size
        if end < len(releases):
            self.send_header("Link", f'<{_RELEASES}?per_page={size}&page={page + 1}>; rel="next"')
        return releases[end - size : end]


@contextmanager
def running_github(directory: Path) -> Iterator[FakeGitHub]:
    """Yield a repository that has the tag v1.0.0 and no releases, and whose token is ``PASSWORD``."""
    for program in "gh", "openssl":
        if not shutil.which(program):
            pytest.skip(f"delivery to GitHub, for lack of {program}")
    certificate = directory / "github.pem"
    key = directory / "github.key"
    make = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=test -addext subjectAltName=DNS:api.github.com"
    run_program(directory, *make.split(), "-keyout", key, "-out", certificate)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)

    github = FakeGitHub()
    with http_server(partial(_Handler, github, tls)) as url:
        github.environment = {
            "HTTPS_PROXY": url,
            "NO_PROXY": "localhost,127.0.0.1",
            "SSL_CERT_FILE": str(certificate),
            "GH_NO_UPDATE_NOTIFIER": "1",
            "GH_TELEMETRY": "false",
            # These would otherwise let a developer's own token replace the login of a test.
            "GH_TOKEN": "",
            "GITHUB_TOKEN": "",
            "GH_CONFIG_DIR": "",
        }
        yield github
