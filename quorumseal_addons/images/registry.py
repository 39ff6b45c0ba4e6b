# SPDX-License-Identifier: Apache-2.0
"""Read and write a repository of a registry (OCI distribution 1.1); check all bytes by their digests."""

import hashlib
import re
from base64 import b64encode
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final
from urllib.parse import quote, urlencode, urljoin

from quorumseal.artifacts.downloads import is_allowed, is_public_address
from quorumseal.artifacts.image_errors import ImageError
from quorumseal.artifacts.image_parser import (
    INDEX,
    INDEXES,
    MANIFESTS,
    MAX_MANIFEST_BYTES,
    objects_in,
    read_json,
    read_manifest,
    read_object,
)
from quorumseal.frozen import Frozen, replace
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.images import IMAGE_SCHEME
from quorumseal.system.http_client import (
    REDIRECTS,
    HttpClient,
    HttpRequestError,
    HttpResponse,
    HttpUrl,
    read_http_address,
    share_time,
)
from quorumseal_addons.images.credentials import RegistryCredentials, find_login
from quorumseal_addons.images.reference import ImageReference
from quorumseal_addons.images.ssrf_guard import is_forbidden, is_own_address

_TYPES: Final = ", ".join((*MANIFESTS, *INDEXES))
MAX_REGISTRY_SECONDS: Final = 60.0
_MAX_SILENT_SECONDS: Final = 5.0
_MIN_BYTES_PER_SECOND: Final = 1 << 20
"""For layers: people wait for a download, but not for a registry that dawdles."""
_HUB: Final = {"docker.io": "registry-1.docker.io"}
_CHALLENGE: Final = re.compile(r'(\w+)="([^"]*)"')
_LOCAL: Final = re.compile(r"(?:localhost|127\.[0-9.]+|\[::1\])(?::[0-9]+)?")
_OK, _CREATED, _ACCEPTED, _UNAUTHORISED, _FORBIDDEN, _MISSING = 200, 201, 202, 401, 403, 404
_NO_SUCH_CALL: Final = (400, 404, 405, 406, 501)
_NEXT: Final = re.compile(r'<([^>]+)>; *rel="?next"?')
_MAX_REDIRECTS: Final = 5
_MAX_PAGES: Final = 100
MAX_LIST_BYTES: Final = 16 << 20
"""For the list of attachments: one with the longest annotations that a registry accepts hides no other."""


class FetchedManifest(Frozen):
    """A manifest or an index, byte for byte."""

    data: bytes
    media_type: str

    @property
    def digest(self) -> str:
        return digest_of(self.data)

    def read(self) -> dict[str, Any]:
        return read_manifest(self.data, self.media_type)


class Allowlist(Frozen):
    """The addresses that the owner of this machine allows requests to lead to.

    A requester chooses the address of an image. Without this list, they could make other people's machines
    call hosts that they cannot reach themselves (server-side request forgery, or SSRF).
    """

    prefixes: tuple[str, ...]
    """``oci://HOST/PATH`` allows repositories. ``https://HOST/PATH`` allows an internal server to which
    a registry refers its clients for tokens or layers."""
    advice: str = 'If you trust it, add "{url}" to fetch in your agent.toml.'
    """How to allow an address, which it can name as ``{url}``, or without its scheme as ``{place}``."""

    def explain_error(self, reason: str, url: str) -> ImageError:
        advice = self.advice.format(url=url, place=url.partition("://")[2])
        return ImageError("image.not_allowed", reason, advice)


class Repository:
    """A repository of images in a registry.  It uses the login of the user who runs the command.

    All calls together may take ``seconds`` from now on. The repository must be on the ``allowlist``, and its
    registry can refer the client only to public servers or to those on the list. Pass None only if the user
    of this machine typed the reference.
    """

    def __init__(
        self,
        reference: ImageReference,
        *,
        allowlist: Allowlist | None,
        push: bool = False,
        login: Callable[[str], RegistryCredentials | None] = find_login,
        seconds: float = MAX_REGISTRY_SECONDS,
    ) -> None:
        url = f"{IMAGE_SCHEME}{reference.place}"
        if allowlist is not None and not is_allowed(url, allowlist.prefixes):
            reason = f"{reference.host} was not contacted, because your settings do not allow this repository"
            raise allowlist.explain_error(reason, url)
        self.host, self.name = reference.host, reference.repository
        self._allowlist = allowlist
        self._local = _LOCAL.fullmatch(self.host) is not None
        self._actions = "pull,push" if push else "pull"
        self._login = login
        self._client = share_time(HttpClient(seconds=seconds))
        self._authorization = ""

    def __str__(self) -> str:
        return f"{self.host}/{self.name}"

    def find_manifest(self, wanted: str) -> FetchedManifest | None:
        """Return the manifest or index of a tag or digest, or None if there is none."""
        response = self._call("GET", f"manifests/{wanted}", {"Accept": _TYPES})
        if response.status == _MISSING:
            return None
        self._check_status(response, _OK)
        found = FetchedManifest(
            data=response.body, media_type=response.headers.get("content-type", "").partition(";")[0]
        )
        self._check_digest(found.data, wanted)
        return found

    def fetch_manifest(self, wanted: str) -> FetchedManifest:
        found = self.find_manifest(wanted)
        if found is None:
            raise ImageError("image.unknown", f"{self} has no image {wanted}")
        return found

    def fetch_blob(self, digest: str) -> bytes:
        """Return a short blob, such as a configuration."""
        response = self._call("GET", f"blobs/{digest}")
        if response.status == _MISSING:
            raise ImageError("image.unknown", f"{self} does not have {digest}, which its image names")
        self._check_status(response, _OK)
        self._check_digest(response.body, digest)
        return response.body

    def copy_layer(self, digest: str, size: int, write: Callable[[bytes], object]) -> None:
        """Write a layer piece by piece; refuse other bytes, after they were written."""
        hashed, written = hashlib.sha256(), 0

        def copy(piece: bytes) -> None:
            nonlocal written
            hashed.update(piece)
            written += len(piece)
            write(piece)

        response = self._call("GET", f"blobs/{digest}", most_bytes=size, write=copy)
        self._check_status(response, _OK)
        if f"sha256:{hashed.hexdigest()}" != digest or written != size:
            raise ImageError("image.other_bytes", f"{self} sent other bytes than those of {digest}")

    def push_blob(self, data: bytes) -> str:
        digest = digest_of(data)
        if self._call("HEAD", f"blobs/{digest}").status == _OK:
            return digest
        begun = self._check_status(self._call("POST", "blobs/uploads/", body=b""), _ACCEPTED)
        place = self._join(f"{self._base}blobs/uploads/", begun.headers.get("location", ""))
        place += ("&" if "?" in place else "?") + urlencode({"digest": digest})
        put = self._call("PUT", place, {"Content-Type": "application/octet-stream"}, data)
        self._check_status(put, _CREATED)
        return digest

    def push_manifest(self, wanted: str, document: FetchedManifest) -> HttpResponse:
        put = self._call("PUT", f"manifests/{wanted}", {"Content-Type": document.media_type}, document.data)
        return self._check_status(put, _CREATED)

    def delete_manifest(self, digest: str) -> None:
        """Delete a manifest, and look whether it is gone; many registries refuse that."""
        response = self._call("DELETE", f"manifests/{digest}")
        if self.find_manifest(digest) is not None:
            raise ImageError(
                "image.kept",
                f"{self} does not delete {digest} (status {response.status})",
                "Allow deletion there, or delete it with the registry's own tools.",
            )

    def referrers(self, digest: str, artifact_type: str) -> list[dict[str, Any]] | None:
        """Return the manifests that refer to a digest, or None if the registry has no such list."""
        place, found, read = f"referrers/{digest}?{urlencode({'artifactType': artifact_type})}", [], 0
        for _ in range(_MAX_PAGES):
            response = self._call("GET", place, most_bytes=MAX_LIST_BYTES)
            if response.status not in _NO_SUCH_CALL:  # it may have a list: approvals in there would stay
                self._check_status(response, _OK)
            if response.status != _OK or not response.headers.get("content-type", "").startswith(INDEX):
                return None
            read += len(response.body)
            if read > MAX_LIST_BYTES:
                break
            found += objects_in(read_object(read_json(response.body)), "manifests")
            more = _NEXT.match(response.headers.get("link", ""))
            if more is None:
                return found
            place = more[1]
        raise ImageError("image.malformed", f"{self} never comes to the end of what refers to {digest}")

    @property
    def _base(self) -> str:
        scheme = "http" if self._local else "https"
        return f"{scheme}://{_HUB.get(self.host, self.host)}/v2/{self.name}/"

    def _call(
        self,
        method: str,
        place: str,
        headers: Mapping[str, str] | None = None,
        body: bytes | None = None,
        *,
        most_bytes: int = MAX_MANIFEST_BYTES,
        write: Callable[[bytes], object] | None = None,
    ) -> HttpResponse:
        """Call the registry, and log in if it asks for it; ``write`` gets the body of a good answer."""
        url = self._join(self._base, place)
        response = self._follow_redirects(method, url, headers or {}, body, most_bytes, write)
        if response.status == _UNAUTHORISED:
            if method == "DELETE":  # not before: some refuse a login that asks for more than they know
                self._actions = "pull,push,delete"
            self._authorization = self._log_in(response.headers.get("www-authenticate", ""))
            response = self._follow_redirects(method, url, headers or {}, body, most_bytes, write)
        return response

    def _follow_redirects(
        self,
        method: str,
        url: str,
        headers: Mapping[str, str],
        body: bytes | None,
        most_bytes: int,
        write: Callable[[bytes], object] | None,
    ) -> HttpResponse:
        """Call, and follow redirects.  Only the registry itself gets the login."""
        for _ in range(_MAX_REDIRECTS):
            address = self._address(url)
            own = {"Authorization": self._authorization} if self._authorization else {}
            said = {**headers, **(own if self._is_own(address) else {})}
            response = self._send(method, address, said, body, most_bytes, write)
            if response.status == _UNAUTHORISED and not self._is_own(address):
                raise ImageError(
                    "image.unreachable",
                    f"{self.host} leads to {address.host}, which asks for a login, and gets none",
                )
            if response.status not in REDIRECTS or method not in ("GET", "HEAD"):
                return response
            url = self._join(url, response.headers.get("location", ""))
        raise ImageError("image.unreachable", f"{self.host} sends its readers round in circles")

    def _send(
        self,
        method: str,
        url: HttpUrl,
        headers: Mapping[str, str],
        body: bytes | None,
        most_bytes: int = MAX_MANIFEST_BYTES,
        write: Callable[[bytes], object] | None = None,
    ) -> HttpResponse:
        client = replace(self._client(), check_address=partial(self._check_address, url))
        try:
            if write is None:
                return client.call(method, url, headers, body, max_bytes=most_bytes)
            client = replace(
                client,
                seconds=min(client.seconds, _MAX_SILENT_SECONDS),
                min_bytes_per_second=_MIN_BYTES_PER_SECOND,
            )
            with client.open(method, url, headers, body) as (response, pieces):
                for piece in pieces if response.status == _OK else ():
                    most_bytes -= len(piece)
                    if most_bytes < 0:
                        raise HttpRequestError("it sends more bytes than the image says")
                    write(piece)
            return response
        except HttpRequestError as reason:
            raise ImageError(
                "image.unreachable", f"{url.host} does not answer as a registry: {reason}"
            ) from None

    def _join(self, base: str, place: str) -> str:
        try:
            return urljoin(base, place)
        except ValueError:
            raise ImageError("image.unreachable", f"{self.host} leads to no address") from None

    def _address(self, url: str) -> HttpUrl:
        try:
            address = read_http_address(quote(url, safe="%/:=&?~#+!$,;'@()*[]"))
        except ValueError as reason:
            raise ImageError("image.unreachable", f"{self.host} leads to no address: {reason}") from None
        if not (address.secure or (self._local and _LOCAL.fullmatch(address.authority))):
            raise ImageError("image.unreachable", f"{self.host} leads to {address.host}, which is not https")
        return address

    def _is_own(self, url: HttpUrl) -> bool:
        own = self._address(self._base)
        return (url.secure, url.host, url.port) == (own.secure, own.host, own.port)

    def _check_address(self, server: HttpUrl, ip: str) -> None:
        """Refuse an IP address of the registry, or of a server to which the registry has referred us.

        This machine's own and link-local addresses are refused unless the registry is called ``localhost``.
        """
        if is_forbidden(ip) and not (self._local and is_own_address(ip)):
            raise HttpRequestError(f"its name means {ip}, which is this machine or its own link")
        if self._allowlist is None or self._is_own(server) or is_public_address(ip):
            return
        origin = f"{'https' if server.secure else 'http'}://{server.authority}"
        if not is_allowed(origin + server.target.partition("?")[0], self._allowlist.prefixes):
            reason = f"{self.host} refers to {server.authority}, an internal host that was not contacted"
            raise self._allowlist.explain_error(reason, origin)

    def _log_in(self, challenge: str) -> str:
        """Return the Authorization header for a registry that asks for a login."""
        scheme, _, rest = challenge.partition(" ")
        credentials, asked = self._login(self.host), dict(_CHALLENGE.findall(rest))
        basic = f"{credentials.user}:{credentials.password}" if credentials and credentials.user else ""
        encoded = f"Basic {b64encode(basic.encode()).decode()}" if basic else ""
        if scheme.lower() == "basic" and encoded:
            return encoded
        if scheme.lower() != "bearer" or "realm" not in asked:
            raise self._login_refused()
        query = {
            "scope": f"repository:{self.name}:{self._actions}",
            "service": asked.get("service", ""),
        }
        realm = self._address(asked["realm"])
        if credentials and credentials.token:
            form = {
                **query,
                "grant_type": "refresh_token",
                "refresh_token": credentials.token,
                "client_id": "quorumseal",
            }
            headers = {"Content-Type": "application/x-www-form-urlencoded"}
            response = self._send("POST", realm, headers, urlencode(form).encode())
        else:
            url = asked["realm"] + ("&" if "?" in asked["realm"] else "?") + urlencode(query)
            response = self._send(
                "GET", self._address(url), {"Authorization": encoded} if encoded else {}, None
            )
        if response.status != _OK:
            raise self._login_refused()
        said = read_object(read_json(response.body))
        token = said.get("token") or said.get("access_token")
        if not isinstance(token, str) or not token.isascii() or not token.isprintable():
            raise self._login_refused()
        return f"Bearer {token}"

    def _check_status(self, response: HttpResponse, status: int) -> HttpResponse:
        if response.status in (_UNAUTHORISED, _FORBIDDEN):
            raise self._login_refused()
        if response.status != status:
            raise ImageError("image.unreachable", f"{self} answers with status {response.status}")
        return response

    def _login_refused(self) -> ImageError:
        may = "change" if "push" in self._actions else "read"
        return ImageError(
            "image.login",
            f"{self.host} does not let you {may} {self.name}",
            f"Log in as the other tools do: docker login {self.host}, or podman login {self.host}.",
        )

    def _check_digest(self, data: bytes, wanted: str) -> None:
        if wanted.startswith("sha256:") and digest_of(data) != wanted:
            raise ImageError("image.other_bytes", f"{self} sent other bytes than those of {wanted}")
