# SPDX-License-Identifier: Apache-2.0
"""An in-process registry that behaves correctly unless a test overrides one of its responses."""

import json
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from urllib.parse import parse_qs, urlsplit

from quorumseal.frozen import Frozen
from quorumseal.frozen import field as value_field
from quorumseal.oci.image_parser import INDEX
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import FetchedManifest, Repository
from tests.harness.web import QuietHandler, http_server

_PLACE = re.compile(r"/v2/(?P<name>.+)/(?P<kind>manifests|blobs|referrers)/(?P<wanted>.+)")
_CHUNK = bytes(1 << 16)


class Reply(Frozen, kw_only=False):
    """An HTTP response of the fake registry."""

    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = value_field(default_factory=dict)
    endless: bool = False
    pause_seconds: float = 0


@dataclass
class FakeRegistry:
    """The registry's content, the requests that it received, and the responses that tests override."""

    host: str
    lists_referrers: bool = True
    deletes: bool = True
    wants: str = ""
    """The ``Authorization`` header that the registry requires, if any."""
    challenge: str = ""
    manifests: dict[tuple[str, str], FetchedManifest] = field(default_factory=dict)
    blobs: dict[str, bytes] = field(default_factory=dict)
    lies: dict[str, Reply] = field(default_factory=dict)
    """The overridden responses, by request line, such as ``GET /v2/widget/manifests/1.0``."""
    heard: list[tuple[str, str]] = field(default_factory=list)
    """Every received request, with its ``Authorization`` header."""

    def repository(self, name: str = "widget", *, push: bool = True, seconds: float = 10) -> Repository:
        """Return the product's client for one of this registry's repositories."""
        reference = read_reference(f"{self.host}/{name}")
        return Repository(reference, allowlist=None, push=push, login=lambda _: None, seconds=seconds)

    def answer(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Reply:
        """Answer a request."""
        url = urlsplit(target)
        authorization = headers.get("Authorization", "")
        self.heard.append((f"{method} {target}", authorization))

        if lie := self.lies.get(f"{method} {url.path}"):
            return lie
        if self.wants not in ("", authorization):
            return Reply(401, headers={"WWW-Authenticate": self.challenge})

        place = _PLACE.fullmatch(url.path)
        if place is None:
            return Reply(200 if url.path == "/v2/" else 404)
        name = place["name"]
        wanted = place["wanted"]
        match method, place["kind"]:
            case "GET" | "HEAD", "manifests" if found := self.manifests.get((name, wanted)):
                return Reply(body=found.data, headers={"Content-Type": found.media_type})
            case "GET" | "HEAD", "blobs" if wanted in self.blobs:
                return Reply(body=self.blobs[wanted])
            case "POST", "blobs":
                return Reply(202, headers={"Location": f"/v2/{name}/blobs/uploads/1?state=a%2Fb"})
            case "PUT", "manifests":
                return self._put_manifest(name, wanted, headers.get("Content-Type", ""), body)
            case "PUT", "blobs":
                self.blobs[parse_qs(url.query)["digest"][0]] = body
                return Reply(201)
            case "DELETE", "manifests":
                return self._delete_manifest(wanted)
            case "GET", "referrers" if self.lists_referrers:
                kinds = parse_qs(url.query).get("artifactType", [])
                listed = self._referrers(name, wanted, kinds)
                return Reply(body=json.dumps({"manifests": listed}).encode(), headers={"Content-Type": INDEX})
        return Reply(404)

    def _put_manifest(self, name: str, reference: str, media_type: str, body: bytes) -> Reply:
        document = FetchedManifest(data=body, media_type=media_type)
        self.manifests[name, reference] = document
        self.manifests[name, document.digest] = document

        refers = self.lists_referrers and "subject" in json.loads(body)
        return Reply(201, headers={"OCI-Subject": "yes"} if refers else {})

    def _delete_manifest(self, digest: str) -> Reply:
        if not self.deletes:
            return Reply(405)

        kept = {at: manifest for at, manifest in self.manifests.items() if manifest.digest != digest}
        gone = len(kept) < len(self.manifests)
        self.manifests = kept
        return Reply(202 if gone else 404)

    def _referrers(self, name: str, digest: str, kinds: Sequence[str]) -> list[dict[str, object]]:
        found = {
            manifest.digest: manifest for (place, _), manifest in [*self.manifests.items()] if place == name
        }
        said = {referrer: json.loads(document.data) for referrer, document in found.items()}
        return [
            {
                "mediaType": found[referrer].media_type,
                "digest": referrer,
                "size": len(found[referrer].data),
                "artifactType": manifest.get("artifactType"),
            }
            for referrer, manifest in said.items()
            if manifest.get("subject", {}).get("digest") == digest
            and (not kinds or manifest.get("artifactType") in kinds)
        ]


@contextmanager
def small_registry() -> Iterator[FakeRegistry]:
    """Serve a fake registry on the loopback interface."""

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            reply = registry.answer(self.command, self.path, dict(self.headers), body)
            time.sleep(reply.pause_seconds)
            with suppress(OSError):  # whoever hears enough hangs up
                self.send_response(reply.status)
                for name, value in reply.headers.items():
                    self.send_header(name, value)
                if not reply.endless:
                    self.send_header("Content-Length", str(len(reply.body)))
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(reply.body)
                while reply.endless:
                    self.wfile.write(_CHUNK)

        do_HEAD = do_POST = do_PUT = do_DELETE = do_GET

    with http_server(Handler) as address:
        registry = FakeRegistry(address.removeprefix("http://"))
        yield registry
