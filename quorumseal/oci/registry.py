# SPDX-License-Identifier: Apache-2.0
"""A client for OCI registries (distribution specification 1.1).

The registry is not trusted. Content that is requested by digest is checked against that digest.  Redirects
are restricted to prevent server-side request forgery (SSRF), and do not forward credentials to other hosts.

The client also refuses to contact link-local, multicast, and local IP addresses, because an attacker who
controls a registry's DNS name or its redirects could use those addresses to reach services on this computer,
or a cloud metadata endpoint.
"""

import hashlib
import ipaddress
import re
import socket
from base64 import b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final
from urllib.parse import quote, urlencode, urljoin

from quorumseal.frozen import Frozen, replace
from quorumseal.oci.credentials import RegistryCredentials, find_credentials
from quorumseal.oci.errors import ImageError
from quorumseal.oci.manifests import (
    INDEX,
    INDEXES,
    MANIFESTS,
    MAX_MANIFEST_BYTES,
    objects_in,
    read_json,
    read_manifest,
    read_object,
)
from quorumseal.oci.reference import ImageReference
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.statements.image_file_split import IMAGE_SCHEME
from quorumseal.system.address_checks import is_allowed, is_public_address
from quorumseal.system.http_client import (
    REDIRECTS,
    HttpClient,
    HttpRequestError,
    HttpResponse,
    HttpUrl,
    RequestBody,
    parse_http_url,
    share_deadline,
)

MANIFEST_TYPES: Final = ", ".join((*MANIFESTS, *INDEXES))
MAX_REGISTRY_SECONDS: Final = 60.0
_MAX_SILENT_SECONDS: Final = 5.0
_MIN_BYTES_PER_SECOND: Final = 1 << 20
"""A layer download may take a long time in total, but is aborted if it is slower than this rate."""
_HUB: Final = {"docker.io": "registry-1.docker.io"}
_CHALLENGE: Final = re.compile(r'(\w+)="([^"]*)"')
_LOCAL: Final = re.compile(r"(?:localhost|127\.[0-9.]+|\[::1\])(?::[0-9]+)?")
_OK = 200
_CREATED = 201
_ACCEPTED = 202
_UNAUTHORIZED = 401
_FORBIDDEN = 403
_NOT_FOUND = 404
_PRECONDITION_FAILED = 412
_HARBOR_POLICY: Final = "PROJECTPOLICYVIOLATION"
_UNKNOWN_MANIFEST: Final = ("MANIFEST_UNKNOWN", "NAME_UNKNOWN", "NOT_FOUND")
"""The OCI error codes for a manifest or a repository that does not exist, and Harbor's code for both."""
_UNSUPPORTED_STATUSES: Final = (400, 404, 405, 406, 501)
_NEXT: Final = re.compile(r'<([^<>]+)>[^<]*rel *= *"?next', re.IGNORECASE)
_MAX_REDIRECTS: Final = 5
_MAX_PAGES: Final = 100
MAX_LIST_BYTES: Final = 16 << 20
"""The size limit for a referrers list.

A list repeats each referrer's annotations, and JSON escaping can make them six times as long. Someone with
push access can therefore exceed the limit with one referrer, which makes reading the list an error.
"""
type _Send = Callable[[HttpUrl, Mapping[str, str]], HttpResponse]


class FetchedManifest(Frozen):
    """The exact bytes of a manifest or an image index, with its media type."""

    data: bytes
    media_type: str

    @property
    def digest(self) -> str:
        return digest_of(self.data)

    def read(self) -> dict[str, Any]:
        """Parse the manifest or index as a JSON object."""
        return read_manifest(self.data, self.media_type)


class Allowlist(Frozen):
    """The URL prefixes that this computer's owner allows the registry client to contact.

    A requester chooses the reference of an image. Without this list, a requester could make other people's
    computers contact hosts that the requester cannot reach directly (server-side request forgery, or SSRF).
    """

    prefixes: tuple[str, ...]
    """``oci://HOST/PATH`` allows repositories. ``https://HOST/PATH`` allows an internal server to which
    a registry redirects its clients for tokens or layers."""
    advice: str = 'If you trust the host, add "{url}" to the registries setting in your agent.toml.'
    """A template that tells the user how to allow a URL."""

    def explain_error(self, reason: str, url: str) -> ImageError:
        """Return the error for a URL that is not on the allowlist, with advice on how to allow it."""
        return ImageError("image.not_allowed", reason, self.advice.format(url=url))


class Repository:
    """A client for one repository in a registry, which logs in with the current user's credentials.

    Args:
        allowlist: The repository must be on this list, and the registry can redirect the client only to
            public servers or to servers on the list. Pass None only if the local user typed the reference.
        push: Whether to request write access when logging in.
        login: Returns the credentials for a registry host.
        seconds: The time budget for all requests together, which starts when the client is created.
    """

    def __init__(
        self,
        reference: ImageReference,
        *,
        allowlist: Allowlist | None,
        push: bool = False,
        login: Callable[[str], RegistryCredentials | None] = find_credentials,
        seconds: float = MAX_REGISTRY_SECONDS,
    ) -> None:
        url = f"{IMAGE_SCHEME}{reference.repository_address}"
        if allowlist is not None and not is_allowed(url, allowlist.prefixes):
            reason = f"{reference.host} was not contacted, because your settings do not allow this repository"
            raise allowlist.explain_error(reason, url)

        self.host = reference.host
        self.name = reference.repository
        self._allowlist = allowlist
        self._local = _LOCAL.fullmatch(self.host) is not None
        self._actions = "pull,push" if push else "pull"
        self._login = login
        self._client = share_deadline(HttpClient(seconds=seconds))
        self._authorization = ""

    def __str__(self) -> str:
        return f"{self.host}/{self.name}"

    def find_manifest(self, wanted: str) -> FetchedManifest | None:
        """Return the manifest or index for a tag or digest, or None if the repository does not have it."""
        response = self._call("GET", f"manifests/{wanted}", {"Accept": MANIFEST_TYPES})
        if response.status == _NOT_FOUND:
            return None
        self._check_status(response, _OK)

        self._check_digest(response.body, wanted)
        media_type = response.headers.get("content-type", "").partition(";")[0]
        return FetchedManifest(data=response.body, media_type=media_type)

    def find_served_manifest(self, wanted: str) -> FetchedManifest | None:
        """Like ``find_manifest``, but also return None if Harbor's policy blocks the manifest.

        Harbor never blocks a signature, so this method cannot overlook one.
        """
        try:
            return self.find_manifest(wanted)
        except ImageError as error:
            if error.code != "image.blocked":
                raise
            return None

    def fetch_manifest(self, wanted: str) -> FetchedManifest:
        """Return the manifest or index for a tag or digest. Raise ``ImageError`` if it does not exist."""
        manifest = self.find_manifest(wanted)
        if manifest is None:
            raise ImageError("image.unknown", f"{self} has no image {wanted}")
        return manifest

    def lacks_manifest(self, digest: str) -> bool:
        """Return whether the registry says that it has no such manifest. A proxy's bare 404 is not enough."""
        response = self._call("GET", f"manifests/{digest}", {"Accept": MANIFEST_TYPES})
        code, _, _ = self._read_explanation(response).partition(":")
        return response.status == _NOT_FOUND and code in _UNKNOWN_MANIFEST

    def fetch_blob(self, digest: str, max_bytes: int = MAX_MANIFEST_BYTES) -> bytes:
        """Download a small blob, such as an image configuration, and check it against its digest."""
        response = self._call("GET", f"blobs/{digest}", max_bytes=max_bytes)
        if response.status == _NOT_FOUND:
            raise ImageError("image.unknown", f"{self} is missing the blob {digest}, which the image needs")
        self._check_status(response, _OK)
        self._check_digest(response.body, digest)
        return response.body

    def copy_layer(self, digest: str, size: int, write: Callable[[bytes], object]) -> None:
        """Stream a layer to ``write`` in chunks.

        The digest and size are checked only after the last chunk. If this method raises an error, the caller
        must discard everything that was written.
        """
        hashed = hashlib.sha256()
        written = 0

        def copy(chunk: bytes) -> None:
            nonlocal written
            hashed.update(chunk)
            written += len(chunk)
            write(chunk)

        response = self._call("GET", f"blobs/{digest}", max_bytes=size, write=copy)
        self._check_status(response, _OK)
        if f"sha256:{hashed.hexdigest()}" != digest or written != size:
            raise ImageError("image.mismatch", f"{self} sent content that does not match {digest}")

    def has_blob(self, digest: str) -> bool:
        return self._call("HEAD", f"blobs/{digest}").status == _OK

    def push_blob(self, data: bytes | memoryview) -> str:
        """Upload a blob unless the repository already has it, and return its digest."""
        digest = f"sha256:{hashlib.sha256(data).hexdigest()}"
        if self.has_blob(digest):
            return digest

        upload = self._call("POST", "blobs/uploads/", body=b"")
        self._check_status(upload, _ACCEPTED)

        location = self._join(f"{self._base}blobs/uploads/", upload.headers.get("location", ""))
        location = _add_query(location, {"digest": digest})
        put = self._call("PUT", location, {"Content-Type": "application/octet-stream"}, data)
        self._check_status(put, _CREATED)
        return digest

    def push_manifest(self, wanted: str, document: FetchedManifest) -> HttpResponse:
        """Upload a manifest or index under the tag or digest ``wanted``."""
        put = self._call("PUT", f"manifests/{wanted}", {"Content-Type": document.media_type}, document.data)
        return self._check_status(put, _CREATED)

    def delete_manifest(self, digest: str) -> None:
        """Ask the registry to delete a manifest. The caller must check that the manifest is gone."""
        response = self._call("DELETE", f"manifests/{digest}")
        if response.status != _ACCEPTED:
            raise ImageError(
                "image.not_deleted",
                f"{self} did not delete {digest} (HTTP status {response.status})",
                "Allow the deletion in the registry, or delete the manifest with the registry's own tools.",
                explanation=self._read_explanation(response),
            )

    def referrers(self, digest: str, artifact_type: str = "") -> list[dict[str, Any]] | None:
        """List all manifests that refer to ``digest``.

        Returns:
            None if the registry seems to have no referrers API. A faulty registry or proxy can look the same.
        """
        location = f"referrers/{digest}"
        if artifact_type:
            location = _add_query(location, {"artifactType": artifact_type})

        manifests = []
        bytes_read = 0
        for page_number in range(_MAX_PAGES):
            response = self._call("GET", location, max_bytes=MAX_LIST_BYTES)
            if response.status not in _UNSUPPORTED_STATUSES:
                self._check_status(response, _OK)
            if response.status != _OK or not response.headers.get("content-type", "").startswith(INDEX):
                if page_number == 0:
                    return None
                raise ImageError("image.unreachable", f"{self} listed only some referrers of {digest}")

            bytes_read += len(response.body)
            if bytes_read > MAX_LIST_BYTES:
                break
            page = read_object(read_json(response.body))
            manifests += objects_in(page, "manifests")

            next_page = _NEXT.search(response.headers.get("link", ""))
            if next_page is None:
                return manifests
            location = next_page[1]
        raise ImageError("image.malformed", f"{self} returned too long a list of referrers for {digest}")

    @property
    def _base(self) -> str:
        scheme = "http" if self._local else "https"
        return f"{scheme}://{_HUB.get(self.host, self.host)}/v2/{self.name}/"

    def _call(
        self,
        method: str,
        location: str,
        headers: Mapping[str, str] | None = None,
        body: RequestBody = None,
        *,
        max_bytes: int = MAX_MANIFEST_BYTES,
        write: Callable[[bytes], object] | None = None,
    ) -> HttpResponse:
        """Send a request to the registry. If the registry requires authentication, log in and retry once.

        If ``write`` is given, the body of a successful response is streamed to it.
        """
        url = self._join(self._base, location)
        headers = headers or {}
        send = partial(self._send, method, body=body, max_bytes=max_bytes, write=write)

        response = self._follow_redirects(method, url, headers, send)
        if response.status == _UNAUTHORIZED:
            # The scope for deletion is requested only now, because some registries reject unknown scopes.
            if method == "DELETE":
                self._actions = "pull,push,delete"
            self._authorization = self._log_in(response.headers.get("www-authenticate", ""))
            response = self._follow_redirects(method, url, headers, send)
        return response

    def _follow_redirects(
        self, method: str, url: str, headers: Mapping[str, str], send: _Send
    ) -> HttpResponse:
        """Send a request and follow its redirects. Only the registry's own origin receives credentials."""
        for _ in range(_MAX_REDIRECTS):
            address = self._address(url)
            fields = dict(headers)
            is_registry = self._is_registry_origin(address)
            if is_registry and self._authorization:
                fields["Authorization"] = self._authorization

            response = send(address, fields)
            if response.status == _UNAUTHORIZED and not is_registry:
                reason = f"{self.host} redirected to {address.host}, which requires its own credentials"
                raise ImageError("image.unreachable", reason)
            if response.status not in REDIRECTS or method not in ("GET", "HEAD"):
                return response
            url = self._join(url, response.headers.get("location", ""))
        raise ImageError("image.unreachable", f"{self.host} redirected the request too many times")

    def _send(
        self,
        method: str,
        url: HttpUrl,
        headers: Mapping[str, str],
        body: RequestBody = None,
        max_bytes: int = MAX_MANIFEST_BYTES,
        write: Callable[[bytes], object] | None = None,
    ) -> HttpResponse:
        client = replace(self._client(), check_address=partial(self._check_address, url))
        headers = {"User-Agent": "quorumseal", **headers}
        try:
            if write is None:
                return client.call(method, url, headers, body, max_bytes=max_bytes)

            timeout = min(client.seconds, _MAX_SILENT_SECONDS)
            client = replace(client, seconds=timeout, min_bytes_per_second=_MIN_BYTES_PER_SECOND)
            with client.open(method, url, headers, body) as (response, chunks):
                if response.status != _OK:
                    return response
                for chunk in chunks:
                    max_bytes -= len(chunk)
                    if max_bytes < 0:
                        reason = f"{self} sent a layer that is larger than the image's manifest declares"
                        raise ImageError("image.mismatch", reason)
                    write(chunk)
            return response
        except HttpRequestError as reason:
            raise ImageError("image.unreachable", f"the request to {url.host} failed: {reason}") from None

    def _join(self, base: str, location: str) -> str:
        try:
            return urljoin(base, location)
        except ValueError:
            raise ImageError("image.unreachable", f"{self.host} returned an invalid URL") from None

    def _address(self, url: str) -> HttpUrl:
        try:
            address = parse_http_url(quote(url, safe="%/:=&?~#+!$,;'@()*[]"))
        except ValueError as reason:
            raise ImageError("image.unreachable", f"{self.host} returned an invalid URL: {reason}") from None

        stays_local = self._local and _LOCAL.fullmatch(address.authority)
        if not address.secure and not stays_local:
            raise ImageError("image.unreachable", f"{self.host} redirected to {address.host} without https")
        return address

    def _is_registry_origin(self, url: HttpUrl) -> bool:
        registry = self._address(self._base)
        return (url.secure, url.host, url.port) == (registry.secure, registry.host, registry.port)

    def _check_address(self, server: HttpUrl, ip: str) -> None:
        """Check an IP address before connecting to the registry or to a server that the registry names.

        To prevent SSRF, link-local and multicast addresses are rejected. This computer's own addresses are
        also rejected, unless the image reference names a loopback host such as ``localhost``. If there is an
        allowlist, every internal server other than the registry itself must be on the allowlist.
        """
        if is_forbidden(ip) and not (self._local and is_own_address(ip)):
            raise HttpRequestError(f"the host resolves to {ip}, a local, link-local, or multicast address")
        if self._allowlist is None or self._is_registry_origin(server) or is_public_address(ip):
            return

        scheme = "https" if server.secure else "http"
        origin = f"{scheme}://{server.authority}"
        path = server.target.partition("?")[0]
        if not is_allowed(origin + path, self._allowlist.prefixes):
            reason = f"{self.host} redirected to {server.authority}, an internal host that was not contacted"
            raise self._allowlist.explain_error(reason, origin)

    def _log_in(self, challenge: str) -> str:
        """Answer a ``WWW-Authenticate`` challenge, and return the value for the ``Authorization`` header."""
        scheme, _, rest = challenge.partition(" ")
        credentials = self._login(self.host)
        parameters = dict(_CHALLENGE.findall(rest))

        basic = _basic_authorization(credentials)
        if scheme.lower() == "basic" and basic:
            return basic
        if scheme.lower() != "bearer" or "realm" not in parameters:
            raise self._login_error()

        response = self._request_token(parameters, credentials)
        if response.status != _OK:
            raise self._login_error(self._read_explanation(response))

        fields = read_object(read_json(response.body))
        token = fields.get("token") or fields.get("access_token")
        if not isinstance(token, str) or not token.isascii() or not token.isprintable():
            raise self._login_error()
        return f"Bearer {token}"

    def _request_token(
        self, challenge: Mapping[str, str], credentials: RegistryCredentials | None
    ) -> HttpResponse:
        """Ask the server that a bearer challenge names for a token that gives access to this repository."""
        query = {"scope": f"repository:{self.name}:{self._actions}", "service": challenge.get("service", "")}
        realm = self._address(challenge["realm"])

        if credentials and credentials.token:
            grant = {"grant_type": "refresh_token", "refresh_token": credentials.token}
            form = {**query, **grant, "client_id": "quorumseal"}
            headers = {"Content-Type": "application/x-www-form-urlencoded"}
            return self._send("POST", realm, headers, urlencode(form).encode())

        url = self._address(_add_query(challenge["realm"], query))
        basic = _basic_authorization(credentials)
        headers = {"Authorization": basic} if basic else {}
        return self._send("GET", url, headers)

    def _check_status(self, response: HttpResponse, status: int) -> HttpResponse:
        if response.status == status:
            return response

        explanation = self._read_explanation(response)
        if response.status in (_UNAUTHORIZED, _FORBIDDEN):
            raise self._login_error(explanation)
        if response.status == _PRECONDITION_FAILED and explanation.startswith(_HARBOR_POLICY):
            raise ImageError("image.blocked", f"{self} refuses to serve the image", explanation=explanation)

        reason = f"{self} returned HTTP status {response.status}"
        next_step = ""
        if explanation or response.status == _PRECONDITION_FAILED:
            next_step = "Check the image name, and the registry's rules for this repository."
        raise ImageError("image.unreachable", reason, next_step, explanation=explanation)

    def _read_explanation(self, response: HttpResponse, /) -> str:
        """Return the untrusted code and message of a response's first error, or else an empty string."""
        try:
            error = objects_in(read_object(read_json(response.body)), "errors")[0]
        except ImageError, IndexError:
            return ""
        parts = (error.get("code"), error.get("message"))
        return ": ".join(part for part in parts if isinstance(part, str))

    def _login_error(self, explanation: str = "") -> ImageError:
        action = "change" if "push" in self._actions else "read"
        return ImageError(
            "image.login",
            f"{self.host} denied permission to {action} {self.name}",
            f'Log in with "docker login {self.host}" or "podman login {self.host}".',
            explanation=explanation,
        )

    def _check_digest(self, data: bytes, wanted: str) -> None:
        if wanted.startswith("sha256:") and digest_of(data) != wanted:
            raise ImageError("image.mismatch", f"{self} sent content that does not match {wanted}")


def _basic_authorization(credentials: RegistryCredentials | None) -> str | None:
    """Return the ``Authorization`` header for a user name and password, or None if there is no user name."""
    if not credentials or not credentials.user:
        return None
    login = f"{credentials.user}:{credentials.password}"
    return f"Basic {b64encode(login.encode()).decode()}"


def _add_query(url: str, parameters: Mapping[str, str]) -> str:
    separator = "&" if "?" in url else "?"
    return url + separator + urlencode(parameters)


def is_own_address(address: str) -> bool:
    """Return whether an IP address belongs to this computer."""
    ip = _read_ip_address(address)
    if ip.is_loopback or ip.is_unspecified:
        return True

    family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
    # A computer can bind only to its own addresses, and binding a UDP socket sends no packets.
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.bind((str(ip), 0))
        return True
    return False


def is_forbidden(text: str) -> bool:
    """Return whether an IP address is link-local, multicast, or one of this computer's own addresses."""
    address = _read_ip_address(text)
    return address.is_link_local or address.is_multicast or is_own_address(text)


def _read_ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Parse an IP address, ignoring its zone ID. Convert an IPv4-mapped IPv6 address to IPv4."""
    address = ipaddress.ip_address(text.partition("%")[0])
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        return address.ipv4_mapped
    return address
