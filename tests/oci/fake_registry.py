# SPDX-License-Identifier: Apache-2.0
"""An in-process registry that behaves correctly unless a test overrides one of its responses.

With ``is_harbor``, it follows five rules that were observed in Harbor 2.15.2:

1. A manifest becomes a signature of an image if it is pushed under the ``.sig`` tag with a simple signing
   layer, or has a subject and the Sigstore bundle type. It remains one until it is deleted by digest.
2. In a "signed only" repository, reading a manifest returns 412, unless it is a signature or has one.
3. Blobs, referrers lists, and pushes are exempt from that rule.
4. Pushing an existing immutable tag, or deleting its manifest, returns 412.
5. Deleting a manifest also deletes its referrers, and deleting an index also deletes its untagged entries.
"""

import json
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from urllib.parse import parse_qs, urlsplit

from quorumseal.frozen import Frozen
from quorumseal.frozen import field as value_field
from quorumseal.oci.manifests import CONFIG, INDEX
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import FetchedManifest, Repository
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from tests.harness.waiting import MAX_WAIT_SECONDS
from tests.harness.web import QuietHandler, http_server

_PLACE = re.compile(r"/v2/(?P<name>.+)/(?P<kind>manifests|blobs|referrers)/(?P<wanted>.+)")
SIMPLE_SIGNING = "application/vnd.dev.cosign.simplesigning.v1+json"
_CHUNK = bytes(1 << 16)


class Reply(Frozen, kw_only=False):
    """An HTTP response of the fake registry."""

    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = value_field(default_factory=dict)
    endless: bool = False
    pause_seconds: float = 0


def refusal(code: str, message: str, status: int = 412) -> Reply:
    """Return an error response in the format of the distribution specification."""
    return Reply(status, json.dumps({"errors": [{"code": code, "message": message}]}).encode())


@dataclass
class FakeRegistry:
    """The registry's content, the requests that it received, and the responses that tests override."""

    host: str
    lists_referrers: bool = True
    deletes: bool = True
    is_harbor: bool = False
    signed_only: str = ""
    """The repository in which Harbor serves only signed images, if any."""
    immutable: str = ""
    """A pattern for the tags that Harbor treats as immutable."""
    signatures: dict[tuple[str, str], str] = field(default_factory=dict)
    """The digest of the image that Harbor counts as signed, by each signature's repository and digest."""
    wants: str = ""
    """The ``Authorization`` header that the registry requires, if any."""
    challenge: str = ""
    manifests: dict[tuple[str, str], FetchedManifest] = field(default_factory=dict)
    blobs: dict[str, bytes] = field(default_factory=dict)
    lies: dict[str, Reply] = field(default_factory=dict)
    """The overridden responses, by request line, such as ``GET /v2/widget/manifests/1.0``."""
    heard: list[tuple[str, str]] = field(default_factory=list)
    """Every received request, with its ``Authorization`` header."""

    def repository(
        self, name: str = "widget", *, push: bool = True, seconds: float = MAX_WAIT_SECONDS
    ) -> Repository:
        """Return the product's client for a repository. All of the client's requests share ``seconds``."""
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
                return self._get_manifest(name, found)
            case "GET", "manifests":
                return refusal("MANIFEST_UNKNOWN", "manifest unknown", 404)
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
                return self._delete_manifest(name, wanted)
            case "GET", "referrers" if self.lists_referrers:
                kinds = parse_qs(url.query).get("artifactType", [])
                listed = self._referrers(name, wanted, kinds)
                return Reply(body=json.dumps({"manifests": listed}).encode(), headers={"Content-Type": INDEX})
        return Reply(404)

    def tags(self, name: str = "widget") -> list[str]:
        """Return a repository's tags."""
        return [wanted for place, wanted in self.manifests if place == name and ":" not in wanted]

    def _is_immutable(self, name: str, reference: str) -> bool:
        return fnmatchcase(reference, self.immutable) and reference in self.tags(name)

    def _get_manifest(self, name: str, manifest: FetchedManifest) -> Reply:
        signed = {image for (place, _), image in self.signatures.items() if place == name}
        is_signature = (name, manifest.digest) in self.signatures
        if name == self.signed_only and not is_signature and manifest.digest not in signed:
            return refusal("PROJECTPOLICYVIOLATION", "The image is not signed by cosign.")

        headers = {"Content-Type": manifest.media_type}
        return Reply(body=manifest.data, headers=headers)

    def _link_signature(self, name: str, reference: str, manifest: FetchedManifest) -> None:
        fields = json.loads(manifest.data)
        layer_types = [layer.get("mediaType") for layer in fields.get("layers", [])]
        if reference.endswith(".sig") and SIMPLE_SIGNING in layer_types:
            self.signatures[name, manifest.digest] = reference.removesuffix(".sig").replace("-", ":")
        elif "subject" in fields and fields.get("artifactType") == BUNDLE:
            self.signatures[name, manifest.digest] = fields["subject"]["digest"]

    def _put_manifest(self, name: str, reference: str, media_type: str, body: bytes) -> Reply:
        if self._is_immutable(name, reference):
            return refusal("PRECONDITION", f"The tag {reference} is configured as immutable.")

        document = FetchedManifest(data=body, media_type=media_type)
        self.manifests[name, reference] = document
        self.manifests[name, document.digest] = document
        if self.is_harbor:
            self._link_signature(name, reference, document)

        refers = self.lists_referrers and "subject" in json.loads(body)
        return Reply(201, headers={"OCI-Subject": "yes"} if refers else {})

    def _dependents(self, name: str, digest: str) -> set[str]:
        """Return the manifests that Harbor deletes along with this one."""
        if not self.is_harbor or (name, digest) not in self.manifests:
            return set()

        entries = json.loads(self.manifests[name, digest].data).get("manifests", [])
        tagged = {self.manifests[name, tag].digest for tag in self.tags(name)}
        untagged = {entry["digest"] for entry in entries} - tagged
        return untagged | {str(referrer["digest"]) for referrer in self._referrers(name, digest, [])}

    def _delete_manifest(self, repository: str, digest: str) -> Reply:
        if not self.deletes:
            return Reply(405)
        for (name, reference), manifest in self.manifests.items():
            if manifest.digest == digest and self._is_immutable(name, reference):
                return refusal("PRECONDITION", f"The tag {reference} is configured as immutable.")

        for dependent in self._dependents(repository, digest):
            self._delete_manifest(repository, dependent)

        self.signatures = {at: image for at, image in self.signatures.items() if at[1] != digest}
        kept = {at: manifest for at, manifest in self.manifests.items() if manifest.digest != digest}
        gone = len(kept) < len(self.manifests)
        self.manifests = kept
        return Reply(202 if gone else 404)

    def _referrers(self, name: str, digest: str, kinds: Sequence[str]) -> list[dict[str, object]]:
        found = {
            manifest.digest: manifest for (place, _), manifest in [*self.manifests.items()] if place == name
        }
        listed = []
        for referrer, manifest in found.items():
            fields = json.loads(manifest.data)
            subject = self.signatures.get((name, referrer)) or fields.get("subject", {}).get("digest")
            kind = fields.get("artifactType", CONFIG)
            if subject != digest or (kinds and kind not in kinds):
                continue

            entry = {
                "mediaType": manifest.media_type,
                "digest": referrer,
                "size": len(manifest.data),
                "artifactType": kind,
            }
            if self.is_harbor and "annotations" in fields:
                entry["annotations"] = fields["annotations"]
            listed.append(entry)
        return listed


@contextmanager
def small_registry() -> Iterator[FakeRegistry]:
    """Serve a fake registry on the loopback interface."""

    class Handler(QuietHandler):
        # Docker tries TLS first, and falls back on HTTP only if the error has a status line.
        default_request_version = "HTTP/1.0"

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
