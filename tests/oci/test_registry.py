# SPDX-License-Identifier: Apache-2.0
"""Tests the registry client against wrong content, redirects, and authentication challenges."""

import json
import socket
from base64 import b64encode
from collections.abc import Iterator

import pytest

from quorumseal.oci.credentials import RegistryCredentials
from quorumseal.oci.errors import ImageError
from quorumseal.oci.manifests import INDEX, MAX_MANIFEST_BYTES
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import FetchedManifest, Repository
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.database_org import refuses
from tests.oci.fake_registry import FakeRegistry, Reply, refusal, small_registry
from tests.oci.small_image import small_image

DATA = b"some bytes of an image"
BLOB = f"GET /v2/widget/blobs/{digest_of(DATA)}"
ALICE = RegistryCredentials(user="alice", password="correct horse")
BASIC = "Basic " + b64encode(b"alice:correct horse").decode()


@pytest.fixture
def registry() -> Iterator[FakeRegistry]:
    with small_registry() as registry:
        small_image().place(registry, "1.0")
        registry.blobs[digest_of(DATA)] = DATA
        registry.heard.clear()
        yield registry


@pytest.fixture
def elsewhere() -> Iterator[FakeRegistry]:
    with small_registry() as registry:
        yield registry


def _logged_in(registry: FakeRegistry, credentials: RegistryCredentials | None = ALICE) -> Repository:
    return Repository(
        read_reference(f"{registry.host}/widget"), allowlist=None, login=lambda _: credentials, push=True
    )


def test_pushed_manifests_and_blobs_can_be_fetched(registry: FakeRegistry) -> None:
    repository = registry.repository()
    assert repository.fetch_blob(repository.push_blob(b"more")) == b"more"
    assert (
        repository.fetch_manifest("1.0")
        == repository.fetch_manifest(small_image().digest)
        == small_image().index
    )
    with refuses("image.unknown", match="has no image 2.0"):
        repository.fetch_manifest("2.0")
    with refuses("image.unknown", match="which the image needs"):
        repository.fetch_blob(digest_of(b"nothing"))


def test_a_blob_or_manifest_that_does_not_match_its_digest_is_refused(registry: FakeRegistry) -> None:
    digest = small_image().digest
    registry.lies[BLOB] = Reply(body=b"other bytes")
    registry.lies[f"GET /v2/widget/manifests/{digest}"] = Reply(body=b"{}", headers={"Content-Type": INDEX})
    with refuses("image.mismatch"):
        registry.repository().fetch_blob(digest_of(DATA))
    with refuses("image.mismatch"):
        registry.repository().fetch_manifest(digest)


def test_a_manifests_digest_is_computed_and_not_taken_from_the_response_header(
    registry: FakeRegistry,
) -> None:
    index = small_image().index
    registry.lies["GET /v2/widget/manifests/1.0"] = Reply(
        body=index.data, headers={"Content-Type": INDEX, "Docker-Content-Digest": digest_of(b"another image")}
    )
    assert registry.repository().fetch_manifest("1.0").digest == digest_of(index.data)


def test_an_endless_response_is_cut_off_at_the_size_limit(registry: FakeRegistry) -> None:
    registry.lies[BLOB] = Reply(endless=True)
    with refuses("image.unreachable", match=f"more than {MAX_MANIFEST_BYTES:,} bytes"):
        registry.repository().fetch_blob(digest_of(DATA))


def test_a_registry_that_is_down_slow_or_failing_is_reported_as_unreachable(registry: FakeRegistry) -> None:
    with refuses("image.unreachable", match="the request to .* failed"):
        Repository(read_reference("127.0.0.1:9/widget"), allowlist=None, seconds=1).fetch_manifest("1.0")
    registry.lies["GET /v2/widget/manifests/1.0"] = Reply(pause_seconds=5)
    with refuses("image.unreachable", match="in time"):
        registry.repository(seconds=0.1).fetch_manifest("1.0")
    registry.lies["GET /v2/widget/manifests/1.0"] = Reply(503)
    with refuses("image.unreachable", match="status 503"):
        registry.repository().fetch_manifest("1.0")


def test_a_redirect_is_followed_without_forwarding_credentials(
    registry: FakeRegistry, elsewhere: FakeRegistry
) -> None:
    registry.wants = BASIC
    registry.challenge = 'Basic realm="widget"'
    registry.lies[BLOB] = Reply(307, headers={"Location": f"http://{elsewhere.host}/store?key=a%2Fb"})
    elsewhere.lies["GET /store"] = Reply(body=DATA)
    repository = _logged_in(registry)
    repository.fetch_manifest("1.0")
    assert repository.fetch_blob(digest_of(DATA)) == DATA
    assert (BLOB, BASIC) in registry.heard
    assert elsewhere.heard == [("GET /store?key=a%2Fb", "")]


def test_the_target_of_a_redirect_cannot_ask_for_the_credentials(
    registry: FakeRegistry, elsewhere: FakeRegistry
) -> None:
    registry.lies[BLOB] = Reply(302, headers={"Location": f"http://{elsewhere.host}/store"})
    for challenge in ('Basic realm="x"', f'Bearer realm="http://{elsewhere.host}/token",service="x"'):
        elsewhere.lies["GET /store"] = Reply(401, headers={"WWW-Authenticate": challenge})
        with refuses("image.unreachable", match="requires its own credentials"):
            _logged_in(registry).fetch_blob(digest_of(DATA))
    assert {authorization for _, authorization in elsewhere.heard} == {""}
    assert {asked for asked, _ in elsewhere.heard} == {"GET /store"}


@pytest.mark.parametrize(
    ("place", "said"),
    [
        (BLOB.removeprefix("GET "), "too many times"),
        ("ftp://files.example/x", "returned an invalid URL"),
        ("https://[::2,2]/x", "returned an invalid URL"),
        ("http://user@files.example/x", "returned an invalid URL"),
    ],
)
def test_a_redirect_loop_or_invalid_redirect_url_is_refused(
    registry: FakeRegistry, place: str, said: str
) -> None:
    registry.lies[BLOB] = Reply(302, headers={"Location": place})
    with refuses("image.unreachable", match=said):
        registry.repository().fetch_blob(digest_of(DATA))


def test_a_registry_name_that_resolves_to_loopback_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    here = (socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", 443))
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: [here])
    with refuses("image.unreachable", match="resolves to 127.0.0.1"):
        Repository(read_reference("registry.acme.example/widget"), allowlist=None).fetch_manifest("1.0")


@pytest.mark.parametrize(
    ("place", "said"),
    [("http://files.example/x", "without https"), ("https://169.254.169.254/latest/meta-data", "link-local")],
)
def test_a_local_registry_cannot_redirect_to_plain_http_or_link_local_addresses(
    registry: FakeRegistry, place: str, said: str
) -> None:
    """A requester can name ``localhost``, which each reviewer's computer would then contact."""
    registry.lies[BLOB] = Reply(302, headers={"Location": place})
    with refuses("image.unreachable", match=said):
        registry.repository().fetch_blob(digest_of(DATA))


def test_basic_credentials_are_sent_only_after_a_challenge_and_wrong_ones_are_reported(
    registry: FakeRegistry,
) -> None:
    registry.wants = BASIC
    registry.challenge = 'Basic realm="widget"'
    assert _logged_in(registry).fetch_manifest("1.0").digest == small_image().digest
    assert [authorization for _, authorization in registry.heard] == ["", BASIC]
    for credentials in (None, RegistryCredentials(user="alice", password="wrong")):
        with refuses("image.login", match="denied permission to change widget"):
            _logged_in(registry, credentials).fetch_manifest("1.0")


@pytest.mark.parametrize("name", ["token", "access_token"])
def test_a_bearer_token_is_requested_with_both_pull_and_push_scope(registry: FakeRegistry, name: str) -> None:
    challenge = f'Bearer realm="http://{registry.host}/token",service="acme",scope="repository:widget:pull"'
    registry.wants = "Bearer t0ken"
    registry.challenge = challenge
    registry.lies["GET /token"] = Reply(body=json.dumps({name: "t0ken"}).encode())
    _logged_in(registry).fetch_manifest("1.0")
    _logged_in(registry, None).fetch_manifest("1.0")
    asked = [request for request in registry.heard if "/token" in request[0]]
    scope = "GET /token?scope=repository%3Awidget%3Apull%2Cpush&service=acme"
    assert asked == [(scope, BASIC), (scope, "")]


def test_an_identity_token_is_exchanged_by_post_and_never_appears_in_a_url(registry: FakeRegistry) -> None:
    registry.wants = "Bearer t0ken"
    registry.challenge = f'Bearer realm="http://{registry.host}/token"'
    registry.lies["POST /token"] = Reply(body=b'{"access_token": "t0ken"}')
    _logged_in(registry, RegistryCredentials(token="identity")).fetch_manifest("1.0")
    assert registry.heard[1] == ("POST /token", "")


@pytest.mark.parametrize(
    "answer",
    [Reply(403), Reply(body=b"{}"), Reply(body=b'{"token": 1}'), Reply(body=b'{"token": "a\\nb: c"}')],
)
def test_a_malformed_token_is_refused(registry: FakeRegistry, answer: Reply) -> None:
    registry.wants = "Bearer t0ken"
    registry.challenge = f'Bearer realm="http://{registry.host}/token"'
    registry.lies["GET /token"] = answer
    with refuses("image.login"):
        _logged_in(registry).fetch_manifest("1.0")


def test_an_unknown_authentication_challenge_is_a_login_error(registry: FakeRegistry) -> None:
    registry.wants = "Negotiate x"
    registry.challenge = "Negotiate"
    with refuses("image.login"):
        _logged_in(registry).fetch_manifest("1.0")


@pytest.mark.parametrize("data", [b"", b"[]", b'{"a":1,"a":2}', b"[" * 100_000, b"\xff"])
def test_a_manifest_that_is_not_a_json_object_or_has_duplicate_keys_is_refused(data: bytes) -> None:
    with refuses("image.malformed"):
        FetchedManifest(data=data, media_type=INDEX).read()


def test_a_manifest_that_could_be_read_as_an_image_or_an_index_is_refused() -> None:
    """The media type is in a header, so a registry could report different types to reviewers and users."""
    for said in b'{"manifests": [], "layers": []}', b'{"layers": [], "fsLayers": []}':
        with refuses("image.malformed", match="could be read either as"):
            FetchedManifest(data=said, media_type=INDEX).read()


@pytest.mark.parametrize(
    ("data", "media_type"),
    [
        (b'{"mediaType": "another", "manifests": []}', INDEX),
        (b'{"manifests": []}', "application/vnd.docker.distribution.manifest.list.v2+json"),
        (b'{"layers": []}', "application/vnd.docker.distribution.manifest.v2+json"),
        (b'{"layers": []}', INDEX),
    ],
)
def test_a_manifest_whose_bytes_do_not_have_the_reported_type_is_refused(
    data: bytes, media_type: str
) -> None:
    with refuses("image.malformed", match="has another type"):
        FetchedManifest(data=data, media_type=media_type).read()


@pytest.mark.parametrize(
    ("reply", "reason"),
    [
        (Reply(body=b"other"), "sent content that does not match"),
        (Reply(endless=True), "larger than the image's manifest declares"),
        (Reply(503), "returned HTTP status 503"),
        (Reply(401), "denied permission to read"),
    ],
)
def test_copying_a_layer_fails_if_the_registry_replaces_or_withholds_it(
    registry: FakeRegistry, reply: Reply, reason: str
) -> None:
    registry.lies[f"GET /v2/widget/blobs/{digest_of(b'layer')}"] = reply
    source = Repository(read_reference(f"{registry.host}/widget"), allowlist=None)
    with pytest.raises(ImageError, match=reason):
        source.copy_layer(digest_of(b"layer"), 5, len)


@pytest.mark.parametrize("status", [400, 403, 412])
def test_a_refusal_is_quoted_escaped_and_shortened(registry: FakeRegistry, status: int) -> None:
    registry.lies["GET /v2/widget/manifests/1.0"] = refusal("DENIED", "No.'\x1b[2J\n" + "x" * 9000, status)

    with pytest.raises(ImageError) as raised:
        registry.repository().fetch_manifest("1.0")

    assert r"""The registry says: 'DENIED: No."\x1b[2J\nxx""" in raised.value.reason
    assert len(raised.value.reason) < 400
