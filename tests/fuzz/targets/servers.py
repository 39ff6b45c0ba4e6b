# SPDX-License-Identifier: Apache-2.0
"""Fuzzes responses from HTTP servers, container registries, and OIDC issuers."""

import json
import re
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from typing import Any, Final
from unittest.mock import patch

from cryptography.hazmat.primitives.asymmetric.padding import PKCS1v15
from cryptography.hazmat.primitives.hashes import SHA256

from quorumseal.errors import QuorumsealError
from quorumseal.interop.oidc_token import fetch_keys, open_token
from quorumseal.oci.manifests import INDEX, MANIFEST
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import Repository
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.system.http_client import HttpClient, HttpRequestError, HttpResponse, fetch
from signer_agent.inspection.images import lookup_worker
from tests.fuzz.target import Target, check_honest, refusing
from tests.harness.documents import START
from tests.harness.oidc_issuer import FakeOidcIssuer, encode, rsa_key

_NEXT: Final = b"\n----\n"
_MAX_BYTES: Final = 100
_OK: Final = b"HTTP/1.1 200 OK\r\n"


@contextmanager
def answering(data: bytes) -> Iterator[None]:
    """Replace the network, so that each connection receives the next response from the input, without TLS."""
    answers = iter(data.split(_NEXT))

    @contextmanager
    def open_socket(*_: object) -> Iterator[socket.socket]:
        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.settimeout(1)
            theirs.sendall(next(answers, b""))
            theirs.shutdown(socket.SHUT_WR)
            yield ours

    with (
        patch.object(HttpClient, "open_socket", open_socket),
        patch("quorumseal.system.http_client._find_proxy", lambda _: None),
        patch("quorumseal.system.http_client.tls_context", lambda _: _NoTls),
    ):
        yield


class _NoTls:
    @staticmethod
    def wrap_socket(connected: socket.socket, **_: object) -> socket.socket:
        return connected


def _download() -> None:
    body = fetch("https://acme.example/a", max_bytes=_MAX_BYTES, seconds=60)
    check_honest(len(body) <= _MAX_BYTES, body)


def _repository() -> Repository:
    return Repository(
        read_reference("registry.acme.example/widget"), allowlist=None, login=lambda _: None, seconds=60
    )


def _fetch_blob() -> None:
    check_honest(_repository().fetch_blob(digest_of(b"blob")) == b"blob", "another blob")


_CALLS: Final[tuple[Callable[[], object], ...]] = (
    _download,
    _fetch_blob,
    lambda: _repository().referrers(digest_of(b""), "a"),
    lambda: _repository().push_blob(b"blob"),
    lambda: fetch_keys("https://issuer.example"),
)


def read_answers(data: bytes) -> None:
    """Run the HTTP client that the first byte selects against the responses in the rest of the input."""
    with answering(data[1:]):
        _CALLS[sum(data[:1]) % len(_CALLS)]()


def answers() -> Iterator[bytes]:
    moved = b"HTTP/1.1 302 Found\r\nLocation: https://[::2]:1/b?c\r\n\r\n"
    login = b'HTTP/1.1 401 No\r\nWWW-Authenticate: Bearer realm="https://a.example/t",service="a"\r\n\r\n'
    index = b"Content-Type: %b\r\n" % INDEX.encode()
    empty = b'\r\n{"manifests":[{}]}'
    key = b'{"kty":"RSA","kid":"a","e":"AQAB","n":"%b"}' % encode(b"\xff" * 256)
    for call, responses in (
        (0, [moved, _OK + b"Content-Length: 4\r\n\r\nblob"]),
        (0, [_OK + b"Transfer-Encoding: chunked\r\n\r\n4\r\nblob\r\n0\r\n\r\n"]),
        (1, [login, _OK + b'\r\n{"token":"a"}', moved, _OK + b"\r\nblob"]),
        (2, [_OK + index + b'Link: <//a.example/b>; rel="next"\r\n' + empty, _OK + index + empty]),
        (
            3,
            [
                b"HTTP/1.1 404 No\r\n\r\n",
                moved.replace(b"302", b"202"),
                b"HTTP/1.1 201 A\r\n",
            ],
        ),
        (4, [_OK + b'\r\n{"jwks_uri":"https://issuer.example/keys"}', _OK + b'\r\n{"keys":[%b]}' % key]),
    ):
        yield bytes([call]) + _NEXT.join(responses)


def read_image(data: bytes) -> None:
    """Read an image from a registry that serves one document for each line. The tag names the last line.

    The placeholder ``<d0>`` stands for the digest of line 0, and ``<s0>`` for its size.
    """
    digests = list[bytes]()
    sizes = list[bytes]()
    documents = dict[str, bytes]()
    for line in data.split(b"\n")[:10]:
        line = re.sub(rb"<d(\d)>", lambda mark: b"".join(digests[int(mark[1]) :][:1]), line)
        line = re.sub(rb"<s(\d)>", lambda mark: b"".join(sizes[int(mark[1]) :][:1]), line)
        sizes.append(b"%d" % len(line))
        documents["latest"] = documents[digest_of(line)] = line
        digests.append(digest_of(line).encode())

    def send(_: Repository, __: str, address: Any, *___: object, **____: object) -> HttpResponse:
        body = documents.get(address.target.rpartition("/")[2])
        kind = INDEX if b'"manifests"' in (body or b"") else MANIFEST
        return HttpResponse(
            status=404 if body is None else 200, headers={"content-type": kind}, body=body or b""
        )

    with patch.object(Repository, "_send", send):
        reference = read_reference("a.example/widget")
        found = lookup_worker._describe(Repository(reference, allowlist=None), reference, "widget")
    json.dumps(found.to_json(), ensure_ascii=False).encode()
    for subject in found.artifacts:
        check_honest(f"sha256:{subject.digest.sha256.hex()}" in documents, subject)


def images() -> list[bytes]:
    config = (
        b'{"os":"linux","architecture":"arm64","created":"2027-01-04","config":{"User":"a","Env":["A=b"],'
        b'"Labels":{"a":"b"},"ExposedPorts":{"80/tcp":{}},"Healthcheck":{"Test":["a"]}},'
        b'"rootfs":{"diff_ids":["a"]}}'
    )
    manifest = (
        b'{"config":{"mediaType":"application/vnd.oci.image.config.v1+json","digest":"<d0>","size":<s0>},'
        b'"layers":[{"mediaType":"application/vnd.oci.image.layer.v1.tar","digest":"<d0>","size":1}]}'
    )
    index = (
        b'{"manifests":[{"mediaType":"%b","digest":"<d1>","size":<s1>,'
        b'"platform":{"os":"linux","architecture":"arm64","variant":"v8"}}]}'
    )
    return [b"\n".join([config, manifest]), b"\n".join([config, manifest, index % MANIFEST.encode()])]


_ISSUERS: Final = FakeOidcIssuer(provider="github"), FakeOidcIssuer(provider="gitlab")
_HEADER: Final = b'{"alg":"RS256","kid":"first"}'


def _claims(issuer: FakeOidcIssuer) -> bytes:
    return json.dumps(issuer.claims("quorumseal:acme:any", at=START), separators=(",", ":")).encode()


@cache
def _sign(message: bytes) -> bytes:
    return rsa_key("first").sign(message, PKCS1v15(), SHA256())


def read_job_token(data: bytes) -> None:
    """Verify a CI job token, whose header and claims are two lines of the input.

    The first byte selects the CI provider, and whether the provider signs arbitrary content.
    """
    signs_anything, provider = divmod(sum(data[:1]) % 4, 2)
    issuer = _ISSUERS[provider]
    (header, _, claims) = data[1:].partition(b"\n")
    signed = encode(header) + b"." + encode(claims)
    honest = encode(_HEADER) + b"." + encode(_claims(issuer))
    signature = rsa_key("first").sign(signed, PKCS1v15(), SHA256()) if signs_anything else _sign(honest)
    keys = {"first": rsa_key("first").public_key()}
    push = open_token(
        signed + b"." + encode(signature), keys, issuer.settings(), "acme", "widget", "1.0", at=START
    )
    said = json.loads(claims)
    true = json.loads(_claims(issuer))
    chosen_by_policy = true.keys() - {"aud", "sha", "iat", "nbf", "exp"}
    check_honest(signs_anything or signed == honest, push)
    check_honest(all(said[name] == true[name] for name in chosen_by_policy), push)


def job_tokens() -> list[bytes]:
    return [bytes([selector]) + _HEADER + b"\n" + _claims(_ISSUERS[selector % 2]) for selector in range(4)]


TARGETS: Final = {
    "http": Target(refusing(read_answers, HttpRequestError, QuorumsealError), answers),
    "images": Target(refusing(read_image), images),
    "job-tokens": Target(refusing(read_job_token), job_tokens),
}
