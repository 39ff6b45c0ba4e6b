# SPDX-License-Identifier: Apache-2.0
"""A requester cannot choose which hosts other people's machines contact (server-side request forgery)."""

import socket

import pytest

from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.values import digest_of
from signer_agent.inspection.inspector_runner import LocalFile
from tests.harness.cli_org import CliOrg
from tests.oci.fake_registry import FakeRegistry, Reply, small_registry
from tests.oci.small_image import small_image
from tests.signer_agent.inspection.archives import entry, tar
from tests.signer_agent.inspection.samples import codes_of, sample

pytestmark = pytest.mark.slow

LAYER = tar(entry("app", "1.0"))
IMAGE = small_image(platforms=["linux/amd64"], layers=[LAYER])
MANIFEST_REQUEST = "GET /v2/widget/manifests/1.0"


def _allow(people: CliOrg, name: str, *prefixes: str) -> None:
    home = people.agent_factory.home(name)
    home.write_settings(replace(home.read_settings(), registries=prefixes))


def _request(people: CliOrg, registry: FakeRegistry) -> None:
    IMAGE.place(registry, "1.0")
    people.run("rita", f"request widget@1.0 --image {registry.host}/widget:1.0 --yes")
    registry.heard.clear()


@pytest.mark.inspected
@pytest.mark.parametrize("prefix", ["oci://other.example", "oci://{}/widge", "oci://{}0", "http://{}"])
def test_a_review_contacts_no_registry_that_the_approver_has_not_allowed(
    people: CliOrg, registry: FakeRegistry, prefix: str
) -> None:
    _request(people, registry)
    _allow(people, "alice", prefix.format(registry.host))
    shown = people.run("alice", "review widget@1.0").text
    assert registry.heard == []
    assert "An image was not checked" in shown
    assert f'"oci://{registry.host}/widget"' in shown

    _allow(people, "alice", f"oci://{registry.host}/widget")
    assert "The image in the registry matches" in people.run("alice", "review widget@1.0").text
    assert MANIFEST_REQUEST in dict(registry.heard)


@pytest.mark.inspected
def test_the_review_of_an_image_reads_its_layers_where_it_was_typed_or_allowed(
    people: CliOrg, registry: FakeRegistry
) -> None:
    IMAGE.place(registry, "1.0")
    _allow(people, "alice")  # Typing the image's address is enough for a requester who also approves.
    _allow(people, "carol", f"oci://{registry.host}")
    requested = people.run("alice", f"request widget@1.0 --image {registry.host}/widget:1.0 --yes")
    for shown in (requested, people.run("carol", "approve widget@1.0 --yes")):
        assert "· 2 files, 3 bytes" in shown.text
    assert f"GET /v2/widget/blobs/{digest_of(LAYER)}" in dict(registry.heard)


@pytest.mark.parametrize("via", ["redirect", "token realm"])
def test_an_allowed_registry_cannot_send_a_review_to_another_internal_host(
    people: CliOrg, registry: FakeRegistry, via: str
) -> None:
    _request(people, registry)
    with small_registry() as internal:
        url = f"http://{internal.host}/admin"
        registry.lies[MANIFEST_REQUEST] = {
            "redirect": Reply(302, headers={"Location": url}),
            "token realm": Reply(401, headers={"WWW-Authenticate": f'Bearer realm="{url}"'}),
        }[via]
        _allow(people, "alice", f"oci://{registry.host}")
        shown = people.run("alice", "review widget@1.0").text
        assert internal.heard == []
        assert f'"http://{internal.host}"' in shown

        _allow(people, "alice", f"oci://{registry.host}", f"http://{internal.host}")
        people.run("alice", "review widget@1.0")
        assert internal.heard


def test_a_redirect_to_a_name_that_resolves_to_a_private_address_is_not_followed(
    people: CliOrg, registry: FakeRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    _request(people, registry)
    _allow(people, "alice", f"oci://{registry.host}")
    registry.lies[MANIFEST_REQUEST] = Reply(302, headers={"Location": "https://storage.example/"})
    monkeypatch.setattr("quorumseal.system.http_client._find_proxy", lambda _: None)
    monkeypatch.setattr(
        "quorumseal.system.http_client._resolve",
        lambda host, _: [(socket.AF_INET, "10.255.255.1" if host == "storage.example" else host)],
    )
    assert '"https://storage.example"' in people.run("alice", "review widget@1.0").text


def _as_artifact(registry: FakeRegistry) -> LocalFile:
    IMAGE.place(registry, "1.0")
    digest = IMAGE.digest.removeprefix("sha256:")
    return LocalFile(name="widget", sha256=digest, uri=f"oci://{registry.host}/widget:1.0")


def test_the_inspector_of_a_machine_agent_contacts_no_registry_by_default(registry: FakeRegistry) -> None:
    """A machine agent starts the inspector without describing the request's images first."""
    codes = codes_of(sample(_as_artifact(registry)))
    assert registry.heard == []
    assert codes == set()
