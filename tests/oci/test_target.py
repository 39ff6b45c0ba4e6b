# SPDX-License-Identifier: Apache-2.0
"""Tests for ``quorumseal-target image``, against a registry and a coordinator that attackers control."""

import json
from pathlib import Path

import pytest

from quorumseal.cli.main import main
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject, write_file
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.image import hash_of
from quorumseal.oci.manifests import INDEX
from quorumseal.oci.referrers import fetch_attachments, push_attachment
from quorumseal.oci.tagged_lists import build_manifest
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.signature_directory import write_signature_files
from quorumseal.release_key.signatures import files_of, messages_of
from quorumseal.release_key.signing_protocol import SignResponse
from quorumseal.statements.image_file_split import digest_text
from quorumseal.statements.policy_settings import Target
from quorumseal.verification.images import BUNDLE_TYPE
from signer_agent.publisher import image_target as target
from tests.harness.in_memory_org import SETTINGS
from tests.harness.keys import secret
from tests.oci.fake_registry import Reply, small_registry
from tests.oci.harness import ImageHarness
from tests.oci.small_image import small_image
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow

STAGING = "staging/candidates"
RECORD = Path("image-attachments.txt")
SBOM = "widget.cdx.json"


class Publisher:
    """Runs the target command as a publisher does, and inspects the destination repository."""

    def __init__(
        self, site: ImageHarness, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
    ) -> None:
        self.site = site
        self.registry = site.registry
        self.error = ""
        self._monkeypatch = monkeypatch
        self._capsys = capsys
        staging = f"{self.registry.host}/{STAGING}"
        location = f"oci:{self.registry.host}/widget"
        image_target = Target(name="image", product="widget", files=(), staging=staging, location=location)
        site.change_policy(notes=replace(SETTINGS, targets=(image_target,)).to_json())
        monkeypatch.setenv("QUORUMSEAL_ATTACHMENTS", str(RECORD))

    def release(self, version: str = "1.0", action: Action = Action.RELEASE) -> Request:
        AttachmentRecord(RECORD, f"oci:{self.registry.host}/widget", f"widget@{version}").begin()
        return self.site.commit(version, self.site.push("candidate", version, STAGING), action)

    def run(self, version: str = "1.0", *options: str, name: str = "widget", latest: str = "") -> int:
        files = {
            "BUNDLE": f"widget@{version}.quorumseal.json",
            "STATUS": "status.json",
            "TRUST": "trust.json",
        }
        artifacts = self.site.releases[version].artifacts
        digests = " ".join(digest_text(artifact) for artifact in artifacts if artifact.uri)
        variables = {"PRODUCT": "widget", "VERSION": version, "LATEST": latest, "IMAGES": digests}
        for variable, value in (variables | ({} if "--withdraw" in options else files)).items():
            self._monkeypatch.setenv(f"QUORUMSEAL_{variable}", value)
        self.registry.heard.clear()
        code = target.main([*options, f"{self.registry.host}/{name}"])
        self.error = " ".join(self._capsys.readouterr().err.split())
        return code

    def signed_release(self, version: str = "1.0") -> Request:
        """Approve an image, and provide the release key's signatures of it."""
        if not self.site.org.state.policy.release_keys:
            self.site.change_policy(release_keys=listing())
        self.sign(request := self.release(version), version=version)
        return request

    def release_with_sbom(self, content: bytes) -> None:
        """Approve and sign an image with an SBOM, and provide the SBOM as a publisher does."""
        self.site.change_policy(release_keys=listing())
        sbom = Subject(name=SBOM, digest=hash_of(digest_of(content)))
        self.sign(self.site.commit("1.0", (*self.site.push("candidate", "1.0", STAGING), sbom)))
        Path(SBOM).write_bytes(content)
        self._monkeypatch.setenv("QUORUMSEAL_FILES", ".")

    def verify(self, tag: str, *options: str) -> str:
        """Verify an image in the destination, and return its version or the error code."""
        image = f"{self.registry.host}/widget:{tag}"
        main(["verify", "--trust", "trust.json", "--json", "--image", image, *options])
        result = json.loads(self._capsys.readouterr().out)
        return str(result["version"] if result["verified"] else result["code"])

    def sign(self, request: Request, label: str = "release", version: str = "1.0") -> bytes:
        """Write a key's signatures of a request to where the command looks for those of ``version``."""
        key = secret(label)
        policy = self.site.org.ceremony_state_of(request).policy
        signatures = {
            message: key.sign(message) for message in messages_of("acme", request, policy, key.public)
        }
        files = files_of("acme", request, policy, key.public, signatures)
        write_signature_files(".", f"widget@{version}", files)
        return files["images.json"]

    @property
    def manifests(self) -> dict[str, str]:
        """The digest under each tag and digest of the destination."""
        found = self.registry.manifests.items()
        return {wanted: manifest.digest for (name, wanted), manifest in found if name == "widget"}

    def attached(self, request: Request) -> tuple[int, ...]:
        """Count the Quorumseal bundles, the Sigstore bundles, and the layers under cosign's two tags.

        No individual approval is ever attached, so the tag for attestations must stay empty.
        """
        repository = self.registry.repository()
        digest = digest_text(request.artifacts[0])
        tags = (repository.find_manifest(f"{digest.replace(':', '-')}.{end}") for end in ("att", "sig"))
        kinds = (len([*fetch_attachments(repository, digest, kind)]) for kind in (BUNDLE_TYPE, BUNDLE))
        return (*kinds, *(len(manifest.read()["layers"]) if manifest else 0 for manifest in tags))


@pytest.fixture(params=["plain", "harbor"])
def publisher(
    request: pytest.FixtureRequest,
    site: ImageHarness,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Publisher:
    site.registry.is_harbor = request.param == "harbor"
    return Publisher(site, monkeypatch, capsys)


@pytest.fixture
def harbor(
    site: ImageHarness, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Publisher:
    """Return a publisher whose destination serves only signed images, and has immutable version tags."""
    site.registry.is_harbor = True
    site.registry.signed_only = "widget"
    site.registry.immutable = "[0-9]*"
    return Publisher(site, monkeypatch, capsys)


@pytest.mark.parametrize("lists_referrers", [True, False])
def test_a_withdrawal_removes_everything_attached_for_its_release_and_nothing_else(
    publisher: Publisher, lists_referrers: bool
) -> None:
    publisher.registry.lists_referrers = lists_referrers
    first = publisher.signed_release("1.0")
    second = publisher.signed_release("1.1")
    assert publisher.run("1.0") == 0
    assert publisher.run("1.1") == 0
    assert publisher.attached(first) == (1, 1, 0, 1)
    publisher.site.commit("1.0", first.artifacts, Action.REVOKE)
    assert publisher.run("1.0", "--withdraw") == 0
    assert publisher.run("1.0", "--withdraw") == 0
    assert publisher.attached(first) == (0, 0, 0, 0)
    assert publisher.attached(second) == (1, 1, 0, 1)
    assert publisher.run("1.0") == 1
    assert publisher.attached(first) == (0, 0, 0, 0)
    assert "release.revoked" in publisher.error


def test_only_the_approved_digests_are_read_from_staging(publisher: Publisher) -> None:
    """After the approval, an attacker moves the tag and attaches a forged signature in staging."""
    request = publisher.release()
    image = small_image("1.0")
    publisher.site.push("candidate", "backdoor", STAGING)
    push_attachment(publisher.registry.repository(STAGING), image.digest, BUNDLE, b"forged")
    assert publisher.run() == 0
    heard = [line.split() for line, _ in publisher.registry.heard if STAGING in line]
    approved = {
        image.digest,
        *(manifest.digest for manifest in image.manifests),
        *map(digest_of, image.blobs),
    }
    assert {method for method, _ in heard} == {"GET"}
    assert {path.rpartition("/")[2] for _, path in heard} <= approved
    assert publisher.manifests["1.0"] == image.digest
    assert publisher.attached(request) == (1, 0, 0, 0)


@pytest.mark.parametrize("part", ["index", "manifest", "layer"])
def test_other_bytes_from_staging_are_never_uploaded(publisher: Publisher, part: str) -> None:
    publisher.release()
    image = small_image("1.0")
    evil = small_image("6.6")
    path, body, media_type = {
        "index": (f"manifests/{image.digest}", evil.index.data, evil.index.media_type),
        "manifest": (f"manifests/{image.manifests[0].digest}", evil.manifests[0].data, evil.index.media_type),
        "layer": (f"blobs/{digest_of(image.blobs[0])}", evil.blobs[0], ""),
    }[part]
    publisher.registry.lies[f"GET /v2/{STAGING}/{path}"] = Reply(200, body, {"Content-Type": media_type})
    # The repositories of the fake registry share their blobs, so the destination has to deny having this one.
    publisher.registry.lies[f"HEAD /v2/widget/{path}"] = Reply(404)
    assert publisher.run() == 1
    assert "image.mismatch" in publisher.error
    assert [line for line, _ in publisher.registry.heard if line.startswith(("PUT", "POST"))] == []


@pytest.mark.parametrize("tag", ["0.9", "latest"])
def test_the_tag_comes_from_the_version_and_never_from_the_requester(publisher: Publisher, tag: str) -> None:
    publisher.site.commit("1.0+build.7", publisher.site.push(tag, "1.0", STAGING))
    assert publisher.run("1.0+build.7") == 0
    assert [name for name in publisher.manifests if not name.startswith("sha256")] == ["1.0_build.7"]
    assert publisher.run("1.0+build.7", latest="1") == 0
    assert publisher.manifests["latest"] == small_image("1.0").digest


@pytest.mark.parametrize(
    "address",
    [
        "{other}/{staging}:1",
        "{host}/widget:1",
        "{host}/{staging}-2:1",
        "{host}/{staging}/../../secret:1",
        "{host}@{other}/{staging}:1",
    ],
)
def test_a_requester_cannot_direct_the_publisher_to_another_host_or_repository(
    publisher: Publisher, address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An honest coordinator refuses these requests, so this one skips that check."""
    monkeypatch.setattr("quorumseal.rules.admission.check_target_files", lambda *_: None)
    artifacts = publisher.site.push("1", name=STAGING)
    with small_registry() as other:
        uri = "oci://" + address.format(host=publisher.registry.host, other=other.host, staging=STAGING)
        publisher.site.commit("1.0", tuple(replace(artifact, uri=uri) for artifact in artifacts))
        assert publisher.run() == 65
        assert publisher.registry.heard == []
        assert other.heard == []


def test_a_further_image_from_another_host_is_neither_read_nor_delivered(publisher: Publisher) -> None:
    with small_registry() as other:
        extra = replace(publisher.site.push("1", name="extra")[0], uri=f"oci://{other.host}/extra:1")
        publisher.site.commit("1.0", (extra, *publisher.site.push("1.0", name=STAGING)))
        assert publisher.run() == 0
        assert other.heard == []
    assert digest_text(extra) not in publisher.manifests


def test_the_policy_and_the_command_must_name_the_same_destination(publisher: Publisher) -> None:
    publisher.release()
    assert publisher.run(name="gadget") == 65
    assert publisher.registry.heard == []
    assert "has 0 images" in publisher.error


@pytest.mark.parametrize(("location", "name"), [("oci:{host}/widget", "gadget"), ("", "widget")])
def test_nothing_is_withdrawn_from_a_repository_that_is_not_the_targets_location(
    publisher: Publisher, monkeypatch: pytest.MonkeyPatch, location: str, name: str
) -> None:
    publisher.release()
    assert publisher.run() == 0

    monkeypatch.setenv("QUORUMSEAL_LOCATION", location.format(host=publisher.registry.host))
    assert publisher.run("1.0", "--withdraw", name=name) == target.REFUSED
    assert "location in the policy" in publisher.error
    assert not publisher.registry.heard


def test_a_delivery_to_one_location_does_not_count_for_a_target_with_another(
    publisher: Publisher, monkeypatch: pytest.MonkeyPatch
) -> None:
    publisher.release()
    monkeypatch.setenv("QUORUMSEAL_LOCATION", "oci:mirror.acme.example/widget")
    assert publisher.run() == target.REFUSED
    assert not publisher.registry.heard


def test_a_release_with_two_images_for_one_tag_is_refused(publisher: Publisher) -> None:
    second = (
        replace(subject, name=f"z/{subject.name}") for subject in publisher.site.push("b", name=STAGING)
    )
    publisher.site.commit("1.0", (*publisher.site.push("a", name=STAGING), *second))
    assert publisher.run() == 65
    assert publisher.registry.heard == []
    assert "has 2 images" in publisher.error


@pytest.mark.parametrize("is_in_destination", [False, True])
def test_a_digest_that_a_request_falsely_lists_as_a_platform_is_not_signed(
    publisher: Publisher, is_in_destination: bool
) -> None:
    artifacts = publisher.site.push("1.0", name=STAGING)
    evil = publisher.site.push("evil")[0]
    if is_in_destination:
        publisher.site.push("1.0")
    hidden = Subject(name=f"{STAGING}/z", digest=evil.digest, uri=artifacts[0].uri)
    publisher.site.commit("1.0", (*artifacts, hidden))
    before = publisher.manifests
    assert publisher.run() == 1
    assert publisher.manifests == before
    assert "other platforms" in publisher.error


def test_a_registry_cannot_send_the_publisher_or_its_login_to_another_internal_host(
    publisher: Publisher,
) -> None:
    request = publisher.release()
    with small_registry() as internal:
        redirect = Reply(302, headers={"Location": f"http://{internal.host}/admin"})
        publisher.registry.lies[f"GET /v2/{STAGING}/manifests/{digest_text(request.artifacts[0])}"] = redirect
        assert publisher.run() == 1
        assert internal.heard == []
        assert f"--allow http://{internal.host}" in publisher.error
        publisher.run("1.0", "--allow", f"http://{internal.host}")
        assert internal.heard == [("GET /admin", "")]


def test_a_retry_completes_a_delivery_and_no_tag_exists_before_the_proofs(publisher: Publisher) -> None:
    request = publisher.signed_release()
    tag = f"{digest_text(request.artifacts[0]).replace(':', '-')}.sig"
    publisher.registry.lies[f"PUT /v2/widget/manifests/{tag}"] = Reply(503)
    assert publisher.run() == 1
    assert "1.0" not in publisher.manifests
    publisher.registry.lies = {}
    assert publisher.run() == 0
    delivered = publisher.manifests
    assert publisher.run() == 0
    assert publisher.manifests == delivered
    assert publisher.attached(request) == (1, 1, 0, 1)


def test_a_tag_that_still_has_another_image_does_not_count_as_delivered(publisher: Publisher) -> None:
    publisher.site.push("latest", "squatter")
    publisher.release()
    publisher.registry.lies["PUT /v2/widget/manifests/latest"] = Reply(201)
    assert publisher.run(latest="1") == 1
    assert "serves another image" in publisher.error


def test_a_withdrawal_fails_until_the_registry_has_really_deleted_the_signature(publisher: Publisher) -> None:
    request = publisher.signed_release()
    registry = publisher.registry
    publisher.run()
    for status in (503, 522, 408, 403):  # None of these means that the registry has no referrers API.
        registry.lies[f"GET /v2/widget/referrers/{digest_text(request.artifacts[0])}"] = Reply(status)
        assert publisher.run("1.0", "--withdraw") == 1
    registry.lies = {}
    registry.deletes = False
    assert publisher.run("1.0", "--withdraw") == 1
    assert publisher.attached(request) == (1, 1, 0, 0)
    assert "did not delete" in publisher.error
    registry.deletes = True
    assert publisher.run("1.0", "--withdraw") == 0
    assert publisher.attached(request) == (0, 0, 0, 0)


def test_a_tag_that_cannot_be_changed_keeps_no_referrer_from_being_withdrawn(publisher: Publisher) -> None:
    request = publisher.signed_release()
    publisher.run()
    tag = f"{digest_text(request.artifacts[0]).replace(':', '-')}.sig"
    publisher.registry.lies[f"PUT /v2/widget/manifests/{tag}"] = Reply(400)
    publisher.registry.lies[f"DELETE /v2/widget/manifests/{publisher.manifests[tag]}"] = Reply(400)
    assert publisher.run("1.0", "--withdraw") == 1
    assert publisher.attached(request) == (0, 0, 0, 1)
    assert "status 400" in publisher.error


def test_a_break_glass_image_gets_no_approvals_that_other_tools_would_accept_forever(
    publisher: Publisher,
) -> None:
    publisher.site.change_policy(release_keys=listing())
    request = publisher.release(action=Action.BREAK_GLASS)
    assert publisher.run() == 0
    assert publisher.attached(request) == (1, 0, 0, 0)


def test_nothing_is_delivered_without_the_listed_keys_signatures_of_this_release(
    publisher: Publisher,
) -> None:
    publisher.site.change_policy(release_keys=listing())
    request = publisher.release()
    same_image = publisher.site.commit("1.1", request.artifacts)
    assert publisher.run() == 1
    assert publisher.manifests == {}
    for signed, label in ((request, "dropped"), (same_image, "release")):
        publisher.sign(signed, label)
        assert publisher.run() == 1
        assert publisher.manifests == {}
        assert "image.unsigned" in publisher.error
    for content in (b"{", b"{}", write_file(SignResponse(signatures=()))):
        Path("widget@1.0.signatures/raw-signatures.json").write_bytes(content)
        assert publisher.run() == 1
        assert publisher.manifests == {}
    publisher.sign(request)
    assert publisher.run() == 0
    assert publisher.attached(request) == (1, 1, 0, 1)
    assert publisher.run("1.0", "--withdraw") == 0
    assert publisher.attached(request) == (0, 0, 0, 0)


def test_signatures_name_the_destination_and_ignore_payloads_that_the_coordinator_injects(
    publisher: Publisher,
) -> None:
    publisher.site.change_policy(release_keys=listing())
    request = publisher.release()
    document = json.loads(publisher.sign(request))
    signature = document["images"][0]["signatures"][0]
    payload = signature["payload"]
    assert json.loads(payload)["critical"]["identity"] == {
        "docker-reference": f"{publisher.registry.host}/widget:1.0"
    }
    signature |= {"payload": "injected", "digest": digest_of(b"another image")}
    Path("widget@1.0.signatures/images.json").write_text(json.dumps(document))
    assert publisher.run() == 0
    assert publisher.attached(request) == (1, 1, 0, 1)
    assert {payload.encode(), b"injected"} & {*publisher.registry.blobs.values()} == {payload.encode()}


def test_running_the_command_again_adds_the_signatures_of_a_new_release_key(publisher: Publisher) -> None:
    request = publisher.release()
    publisher.run()
    publisher.site.change_policy(release_keys=listing())
    publisher.sign(request)
    publisher.registry.manifests = {
        place: manifest for place, manifest in publisher.registry.manifests.items() if place[0] != STAGING
    }
    assert publisher.run() == 0
    assert publisher.attached(request) == (1, 1, 0, 1)


def test_a_product_without_a_release_key_needs_no_signatures(publisher: Publisher) -> None:
    publisher.site.change_policy(release_keys=listing(products="gadget"))
    request = publisher.release()
    assert publisher.run() == 0
    assert publisher.attached(request) == (1, 0, 0, 0)


def test_verify_expects_the_name_of_the_destination_and_not_that_of_staging(publisher: Publisher) -> None:
    publisher.release()
    publisher.run()
    verify = ["verify", "--trust", "trust.json", "--bundle", "widget@1.0.quorumseal.json", "--image"]
    assert main([*verify, f"{publisher.registry.host}/widget:1.0"]) == 0
    assert main([*verify, f"{publisher.registry.host}/{STAGING}:candidate"]) == 3


@pytest.mark.parametrize("version", ["latest", "stable", "sha256-0.sig"])
def test_a_version_cannot_take_over_a_tag_that_has_another_purpose(
    publisher: Publisher, version: str
) -> None:
    publisher.site.push("stable", "0.9")
    before = publisher.manifests
    publisher.release(version)
    assert publisher.run(version) == 65
    assert publisher.manifests == before
    assert "image.tag_taken" in publisher.error


def test_a_version_tag_moves_only_away_from_an_image_that_was_revoked_as_that_version(
    publisher: Publisher,
) -> None:
    first = publisher.release()
    assert publisher.run() == 0
    revocation = publisher.site.commit("1.0", first.artifacts, Action.REVOKE)
    assert publisher.run("1.0", "--withdraw") == 0
    lifts = frozenset({publisher.site.org.ceremony_state_of(revocation).chain[-1].entry.digest})
    publisher.site.commit("1.0", publisher.site.push("candidate", "fixed", STAGING), lifts=lifts)
    publisher.site.push("1.0", "unrelated")
    assert publisher.run() == 65
    publisher.site.push("1.0", "1.0")
    assert publisher.run() == 0
    assert publisher.manifests["1.0"] == small_image("fixed").digest


def test_a_signed_only_harbor_serves_an_image_from_its_delivery_until_its_withdrawal(
    harbor: Publisher,
) -> None:
    harbor.signed_release()
    assert harbor.run(latest="1") == 0
    assert harbor.run(latest="1") == 0
    assert harbor.verify("1.0") == "1.0"

    assert harbor.run("1.0", "--withdraw") == 0
    assert harbor.registry.signatures == {}
    assert harbor.verify("1.0") == "image.blocked"

    harbor.signed_release("1.1")
    assert harbor.run("1.1", latest="1") == 0
    assert harbor.verify("latest") == "1.1"


@pytest.mark.parametrize("signed_digests", [0, 1, 2])
def test_a_retry_completes_an_image_that_harbor_still_blocks(harbor: Publisher, signed_digests: int) -> None:
    unsigned = digest_text(harbor.signed_release().artifacts[signed_digests])
    harbor.registry.lies[f"PUT /v2/widget/manifests/{unsigned.replace(':', '-')}.sig"] = Reply(503)
    assert harbor.run() == 1
    assert f"already public as {harbor.registry.host}/widget@sha256:" in harbor.error

    harbor.registry.lies = {}
    assert harbor.run() == 0
    assert harbor.verify("1.0") == "1.0"


def test_a_failed_copy_says_what_may_be_public(harbor: Publisher) -> None:
    digest = digest_text(harbor.signed_release().artifacts[0])
    harbor.registry.lies[f"PUT /v2/widget/manifests/{digest}"] = Reply(503)

    assert harbor.run() == 1
    assert f"may already be public in {harbor.registry.host}/widget" in harbor.error


def test_an_approved_index_with_a_subject_is_not_copied(harbor: Publisher) -> None:
    image = small_image(index={"subject": {"digest": small_image("0.9").digest}})
    image.push(harbor.registry.repository(STAGING), "hostile")
    index, *platforms = harbor.site.push("candidate", "1.0", STAGING)
    harbor.site.commit("1.0", (replace(index, digest=hash_of(image.digest)), *platforms))
    before = harbor.manifests

    assert harbor.run() == 1
    assert "has a subject" in harbor.error
    assert harbor.manifests == before


def test_an_image_without_signatures_gets_no_tag_in_a_signed_only_harbor(harbor: Publisher) -> None:
    harbor.release(action=Action.BREAK_GLASS)
    assert harbor.run() == 1
    assert "The image is not signed by cosign" in harbor.error
    assert harbor.registry.tags() == []


def test_a_version_cannot_take_over_a_tag_whose_image_harbor_blocks(harbor: Publisher) -> None:
    small_image("0.9").place(harbor.registry, "stable")
    before = harbor.manifests
    harbor.signed_release("stable")

    assert harbor.run("stable") == 1
    assert "The tag stable already exists" in harbor.error
    assert harbor.manifests == before


def test_if_all_tags_are_immutable_delivery_needs_no_latest_and_withdrawal_fails(harbor: Publisher) -> None:
    small_image("0.9").place(harbor.registry, "latest")
    harbor.signed_release()
    harbor.registry.immutable = "**"

    assert harbor.run(latest="1") == 1
    assert "The tag latest is configured as immutable" in harbor.error
    assert f"already public as {harbor.registry.host}/widget:1.0" in harbor.error
    assert harbor.run("1.0", "--no-latest", latest="1") == 0

    assert harbor.run("1.0", "--withdraw") == 1
    assert "is configured as immutable" in harbor.error


def test_a_large_sbom_is_attached_saved_and_withdrawn(
    harbor: Publisher, monkeypatch: pytest.MonkeyPatch
) -> None:
    content = bytes(5 << 20)
    repository = harbor.registry.repository()
    digest = small_image("1.0").digest
    harbor.release_with_sbom(content)
    assert harbor.run() == 0
    assert repository.referrers(digest, "application/vnd.cyclonedx+json")

    monkeypatch.delenv("QUORUMSEAL_FILES")
    assert harbor.run() == 0
    assert harbor.verify("1.0", "--save-sbom", "saved") == "1.0"
    assert Path("saved", SBOM).read_bytes() == content

    assert harbor.run("1.0", "--withdraw") == 0
    assert repository.referrers(digest) == []


def test_an_altered_or_substituted_sbom_is_never_saved(publisher: Publisher) -> None:
    publisher.release_with_sbom(b"approved")
    assert publisher.run() == 0
    registry = publisher.registry
    push_attachment(
        registry.repository(), small_image("1.0").digest, "application/vnd.cyclonedx+json", b"forged"
    )

    registry.blobs[digest_of(b"approved")] = b"forged"
    assert publisher.verify("1.0", "--save-sbom", "saved") == "image.mismatch"
    del registry.blobs[digest_of(b"approved")]
    assert publisher.verify("1.0", "--save-sbom", "saved") == "image.no_sbom"
    assert not Path("saved").exists()


def test_nothing_is_delivered_with_an_altered_sbom(harbor: Publisher) -> None:
    harbor.release_with_sbom(b"approved")
    Path(SBOM).write_bytes(b"altered")

    assert harbor.run() == 1
    assert "is not the approved SBOM" in harbor.error
    assert harbor.manifests == {}


def test_saving_an_sbom_fails_if_the_release_has_none(harbor: Publisher) -> None:
    harbor.signed_release()
    assert harbor.run() == 0
    assert harbor.verify("1.0", "--save-sbom", "saved") == "image.no_sbom"


@pytest.mark.parametrize("deletes", [True, False])
@pytest.mark.parametrize("missing", ["header", "image"])
def test_a_broken_referrers_api_and_a_planted_index_cause_no_false_withdrawal(
    publisher: Publisher, missing: str, deletes: bool
) -> None:
    registry = publisher.registry
    request = publisher.signed_release()
    image = digest_text(request.artifacts[0])
    assert publisher.run() == 0
    registry.manifests["widget", image.replace(":", "-")] = build_manifest(INDEX, manifests=[])
    registry.deletes = deletes
    if missing == "image":
        registry.lies[f"GET /v2/widget/referrers/{image}"] = Reply(404)
        del registry.manifests["widget", image]
    else:
        registry.lists_referrers = False  # This also drops the OCI-Subject header.

    exit_code = publisher.run("1.0", "--withdraw")

    registry.lists_referrers = True
    registry.lies.clear()
    assert exit_code == 1
    assert "could not be checked" in publisher.error

    exit_code = publisher.run("1.0", "--withdraw")
    expected = (0, (0, 0, 0, 0)) if deletes else (1, (1, 1, 0, 0))
    assert (exit_code, publisher.attached(request)) == expected


def test_a_record_that_was_lost_and_written_again_proves_no_withdrawal(publisher: Publisher) -> None:
    publisher.registry.lists_referrers = False
    publisher.signed_release()
    assert publisher.run() == 0
    RECORD.unlink()
    assert publisher.run() == 0

    assert publisher.run("1.0", "--withdraw") == 1
    assert "could not be checked" in publisher.error


def test_the_digest_of_one_platform_verifies_until_the_release_is_revoked(publisher: Publisher) -> None:
    request = publisher.signed_release()
    assert publisher.run() == 0
    references = ["1.0", *(f"1.0@{digest_text(artifact)}" for artifact in request.artifacts)]
    assert {publisher.verify(reference) for reference in references} == {"1.0"}

    publisher.site.commit("1.0", request.artifacts, Action.REVOKE)
    assert publisher.run("1.0", "--withdraw") == 0
    assert {publisher.verify(reference) for reference in references} == {"bundle.missing"}
    codes = {publisher.verify(reference, "--status", "status.json") for reference in references}
    assert codes == {"release.revoked"}


def deliver_two_versions(publisher: Publisher, monkeypatch: pytest.MonkeyPatch) -> None:
    """Deliver 1.0 and 1.1, and make the first the fallback."""
    for version in "1.0", "1.1":
        publisher.signed_release(version)
        assert publisher.run(version, latest="1") == 0
    monkeypatch.setenv("QUORUMSEAL_FALLBACK_IMAGE", small_image("1.0").digest)


@pytest.mark.parametrize(
    ("latest", "options", "expected"),
    [("1.1", (), "1.0"), ("1.1", ("--no-latest",), "1.1"), ("other", (), "other")],
)
def test_a_withdrawal_moves_latest_only_from_the_revoked_image_and_ignores_version_tags(
    publisher: Publisher,
    monkeypatch: pytest.MonkeyPatch,
    latest: str,
    options: tuple[str, ...],
    expected: str,
) -> None:
    deliver_two_versions(publisher, monkeypatch)
    publisher.site.push("1.0", "backdoor")
    publisher.site.push("latest", latest)

    assert publisher.run("1.1", "--withdraw", *options) == 0
    assert publisher.manifests["latest"] == small_image(expected).digest


def test_if_latest_cannot_be_moved_the_signatures_are_removed_and_a_retry_moves_it(
    harbor: Publisher, monkeypatch: pytest.MonkeyPatch
) -> None:
    deliver_two_versions(harbor, monkeypatch)
    harbor.registry.lies["PUT /v2/widget/manifests/latest"] = Reply(403)
    assert harbor.run("1.1", "--withdraw") == 1
    assert "widget:latest was not moved" in harbor.error
    assert harbor.verify("latest") == "image.blocked"

    harbor.registry.lies = {}
    assert harbor.run("1.1", "--withdraw") == 0
    assert harbor.verify("latest") == "1.0"


def test_a_failed_repeat_leaves_the_earlier_proofs(publisher: Publisher) -> None:
    request = publisher.signed_release()
    assert publisher.run() == 0

    publisher.site.change_policy(release_keys=listing("release/p256"))
    publisher.sign(request, "release/p256")
    tag = f"{digest_text(request.artifacts[0]).replace(':', '-')}.sig"
    publisher.registry.lies[f"PUT /v2/widget/manifests/{tag}"] = Reply(503)
    assert publisher.run() == 1
    assert publisher.attached(request) == (1, 1, 0, 1)
    assert publisher.verify("1.0") == "1.0"


def test_an_image_whose_bundle_is_gone_is_refused_until_it_is_delivered_again(publisher: Publisher) -> None:
    publisher.release()
    assert publisher.run() == 0
    del publisher.registry.blobs[digest_of(Path("widget@1.0.quorumseal.json").read_bytes())]
    assert publisher.verify("1.0") == "bundle.missing"

    assert publisher.run() == 0
    assert publisher.verify("1.0") == "1.0"


def test_the_unchanged_image_of_an_emergency_gets_the_emergencys_error(publisher: Publisher) -> None:
    image = publisher.release().artifacts
    assert publisher.run() == 0
    publisher.site.commit("1.1", image, Action.BREAK_GLASS)
    assert publisher.run("1.1") == 0
    publisher.site.commit("1.2", image)
    assert publisher.run("1.2") == 0
    assert publisher.verify("1.1", "--version", "1.1") == "release.provisional"


def test_an_entry_that_is_gone_does_not_hide_why_a_bundle_is_refused(publisher: Publisher) -> None:
    image = digest_text(publisher.release(action=Action.BREAK_GLASS).artifacts[0])
    assert publisher.run() == 0
    push_attachment(publisher.registry.repository(), image, BUNDLE_TYPE, b"deleted")
    del publisher.registry.blobs[digest_of(b"deleted")]
    assert publisher.verify("1.0") == "release.provisional"
