# SPDX-License-Identifier: Apache-2.0
"""Imitates what PyPI has and pypiserver lacks: a cache, stored requirements, yanks, and refusals."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from email import message_from_bytes
from pathlib import Path

from tests.harness.web import QuietHandler, http_server
from tests.signer_agent.publisher.harness import PythonIndex


@dataclass
class FakePyPI:
    """An index with the project widget. A test changes its fields to change its behavior."""

    url: str = ""
    files: dict[str, bytes] = field(default_factory=dict)
    requirements: dict[str, object] = field(default_factory=dict)
    """The fields of the version's JSON page."""
    is_hidden: bool = False
    """Whether a cache hides the files."""
    link_attributes: str = ""
    """The attributes of every link, such as ``data-yanked``."""
    responses: dict[str, tuple[int, str]] = field(default_factory=dict)
    """The status and body that replace the normal response, by path or by the name of an uploaded file."""
    headers: dict[str, str] = field(default_factory=lambda: {"X-PyPI-Last-Serial": "1"})
    """The headers that identify the index's software."""
    methods: list[str] = field(default_factory=list)
    """The method of each request so far."""

    @property
    def location(self) -> str:
        return f"pypi:widget {self.url}/simple"

    def log_in(self, home: Path) -> None:
        PythonIndex(f"{self.url}/legacy/", home).log_in(home)

    def read(self, path: str) -> tuple[int, str | bytes]:
        visible = {} if self.is_hidden else self.files
        if path in self.responses:
            return self.responses[path]
        if path.startswith("/files/"):
            return 200, self.files[path.removeprefix("/files/")]
        if path.startswith("/simple/"):
            links = "".join(f'<a href="/files/{name}" {self.link_attributes}>{name}</a>' for name in visible)
            return 200, f'<meta name="pypi:repository-version" content="1.4">{links}'
        if path.startswith("/pypi/widget/") and (visible or self.requirements):
            return 200, json.dumps({"info": self.requirements})
        return 404, ""

    def upload(self, content_type: str, body: bytes) -> tuple[int, str]:
        form = message_from_bytes(f"Content-Type: {content_type}\r\n\r\n".encode() + body)
        (file,) = (part for part in form.walk() if part.get_filename())
        name = file.get_filename("")
        if name in self.responses:
            return self.responses[name]
        content = file.get_payload(decode=True)
        assert isinstance(content, bytes)
        if self.files.setdefault(name, content) != content:
            return 400, "File already exists."
        return 200, "OK"


@contextmanager
def running_fake_pypi() -> Iterator[FakePyPI]:
    """Yield an empty index that accepts any token."""
    index = FakePyPI()

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            self.respond(*index.read(self.path))

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if self.path == "/legacy":
                self.respond(400, "POST body may not contain duplicate keys")
                return
            self.respond(*index.upload(self.headers["Content-Type"], body))

        def respond(self, status: int, body: str | bytes) -> None:
            index.methods.append(self.command)
            self.send_response(status)
            self.send_header(
                "Content-Type", "application/json" if self.path.endswith("/json") else "text/html"
            )
            for name, value in index.headers.items():
                self.send_header(name, value)
            self.send_header("Location", "/elsewhere/")
            self.end_headers()
            self.wfile.write(body.encode() if isinstance(body, str) else body)

    with http_server(Handler) as index.url:
        yield index
