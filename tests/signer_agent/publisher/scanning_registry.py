# SPDX-License-Identifier: Apache-2.0
"""Imitates the public npm registry's malware scan, with a clock that the test supplies.

An accepted version and its dist-tag stay hidden until the scan ends, and a second upload gets the status 409.
The scan of a staged version starts when a maintainer approves it.
"""

import json
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from threading import Lock
from typing import Any
from urllib.parse import unquote, urlsplit
from uuid import uuid4

from tests.harness.web import QuietHandler, http_server, page
from tests.signer_agent.publisher.harness import PASSWORD, NpmRegistry, require


def answer(status: int, body: object, *headers: str) -> list[bytes]:
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    return page(data, status, "\r\n".join(["Connection: close", *headers]))


@dataclass
class ScanningRegistry:
    """A registry for one package. ``clock`` returns seconds, and ``scan_seconds`` applies to new uploads."""

    name: str
    clock: Callable[[], float]
    url: str = ""
    scan_seconds: float = 0
    refusal: list[bytes] | None = None
    """An ``answer`` that every upload gets instead of being accepted."""
    requests: list[str] = field(default_factory=list)
    """The method of each request."""
    stages: dict[str, Any] = field(default_factory=dict)
    """The uploads that wait for a maintainer, by ID."""
    _scans: dict[str, tuple[float, Any]] = field(default_factory=dict)
    _versions: dict[str, Any] = field(default_factory=dict)
    _tags: dict[str, str] = field(default_factory=dict)
    _tarballs: dict[str, bytes] = field(default_factory=dict)
    _lock: Lock = field(default_factory=Lock)

    @property
    def client(self) -> NpmRegistry:
        return NpmRegistry(self.url)

    def served(self) -> Any:
        """Return the package's metadata, as an installer would get it now."""
        return json.loads(self.client.call(self.name))

    def approve_stage(self) -> None:
        _, upload = self.stages.popitem()
        self._accept(upload)

    def respond(self, method: str, path: str, login: str, body: Any) -> list[bytes]:
        with self._lock:
            self.requests.append(method)
            self._finish_scans()
            # The test's own client sends no token.
            if login not in {"", f"Bearer {PASSWORD}"} and (method != "GET" or path == "/-/whoami"):
                return answer(401, {"error": "The token is not valid."})
            if path.startswith("/-/stage"):
                return self._respond_about_stages(path, body)
            if method == "GET":
                return self._read(path)

            tag = path.partition("/dist-tags/")[2]
            if method == "DELETE":
                del self._tags[tag]
            elif tag:
                self._tags[tag] = body
            elif "_attachments" in body:
                return self.refusal or self._accept(body)
            else:
                self._versions.update(body["versions"])
            return answer(200, {})

    def _respond_about_stages(self, path: str, body: Any) -> list[bytes]:
        if body:
            stage = str(uuid4())
            self.stages[stage] = body
            return answer(201, {"stageId": stage})

        items = []
        for stage, upload in self.stages.items():
            (version,) = upload["versions"]
            (attachment,) = upload["_attachments"].values()
            if path == f"/-/stage/{stage}/tarball":
                return answer(200, b64decode(attachment["data"]))
            items.append({"id": stage, "packageName": self.name, "version": version})
        return answer(200, {"items": items, "total": len(items)})

    def _finish_scans(self) -> None:
        for version, (end, upload) in list(self._scans.items()):
            if end <= self.clock():
                del self._scans[version]
                self._versions.update(upload["versions"])
                self._tags.update(upload["dist-tags"])
                for file, attachment in upload["_attachments"].items():
                    self._tarballs[f"/{self.name}/-/{file}"] = b64decode(attachment["data"])

    def _read(self, path: str) -> list[bytes]:
        if path == "/-/whoami":
            return answer(200, {"username": "publisher"})
        if path in self._tarballs:
            return answer(200, self._tarballs[path])
        if path == f"/-/package/{self.name}/dist-tags":
            return answer(200, self._tags)
        if path == f"/{self.name}" and self._versions:
            return answer(200, {"name": self.name, "versions": self._versions, "dist-tags": self._tags})
        return answer(404, {"error": "Not found"})

    def _accept(self, upload: Any) -> list[bytes]:
        (version,) = upload["versions"]
        if version in self._scans:
            return answer(409, {"error": f"Version {version} is still being processed."})
        if version in self._versions:
            return answer(403, {"error": "You cannot publish over the previously published versions."})
        self._scans[version] = (self.clock() + self.scan_seconds, upload)
        return answer(202, {"success": True})


@contextmanager
def scanning_registry(name: str, clock: Callable[[], float]) -> Iterator[ScanningRegistry]:
    require("npm")
    registry = ScanningRegistry(name, clock)

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            data = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            path = unquote(urlsplit(self.path).path)
            login = self.headers.get("Authorization", "")
            self.wfile.writelines(registry.respond(self.command, path, login, json.loads(data or "null")))

        do_POST = do_PUT = do_DELETE = do_GET

    with http_server(Handler) as url:
        registry.url = url
        yield registry
