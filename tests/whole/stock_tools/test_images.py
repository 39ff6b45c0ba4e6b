# SPDX-License-Identifier: Apache-2.0
"""Images in a registry of other people that lists no referrers: stock tools take what is published there."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from coordinator.publication.destination import ReleaseFiles
from coordinator.publication.image_registry import Registry
from quorumseal.artifacts.images.attachments import push_attachment
from quorumseal.artifacts.images.reference import read_reference
from quorumseal.artifacts.images.registry import Repository
from quorumseal.proofs.signatures.keys import Scheme
from quorumseal.proofs.signatures.sigstore import BUNDLE
from quorumseal.published.images import verify_image
from quorumseal.rules.statements.document import predicate_type
from quorumseal.value import Value
from quorumseal.verifier.policy_chain import write_trust
from quorumseal.verifier.validity import Validity, VerifyOptions
from signer_agent.organisation.tool_policies import make_demand, write_cosign_script, write_podman_policy
from signer_agent.releases.request import fetch_image
from tests.stage.real_registries import real_registry
from tests.stage.sealed_releases import SealedReleases
from tests.stage.small_image import PLATFORMS, small_image
from tests.stage.small_registry import small_registry
from tests.stage.workshop import accepted
from tests.whole.stock_tools.tools import accepts, find_manual_command, needs, refuses, run

pytestmark = [pytest.mark.slow, needs("crane")]


class Images(Value):
    """A registry with a released image and another one, and a consumer's folder with the keys."""

    folder: Path
    host: str
    image: str
    other: str
    releases: SealedReleases
    published: ReleaseFiles


@pytest.fixture(scope="module")
def images(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Images]:
    """Push two images by crane, and release one of them."""
    folder, releases = tmp_path_factory.mktemp("images"), SealedReleases(Scheme.ECDSA_P256)
    with real_registry("crane", folder) as host:
        for version in ("1.0", "2.0"):
            layout = small_image(version).write_layout(folder / version)
            accepts("crane", "push", layout, f"{host}/team/widget:{version}", folder=folder)
        published = releases.release({}, [fetch_image(f"{host}/team/widget:1.0")])
        assert published.seal is not None
        Registry(host).publish(published, accepted)
        for name in ("alice", "carol", "seal", "mallory"):
            (folder / f"{name}.pub").write_bytes(releases.organisation.key(name).public.to_pem())
        yield Images(
            folder=folder,
            host=host,
            image=f"{host}/team/widget@{small_image('1.0').digest}",
            other=f"{host}/team/widget@{small_image('2.0').digest}",
            releases=releases,
            published=published,
        )


@needs("cosign")
@pytest.mark.parametrize(
    ("signer", "word"), [("alice", "approval"), ("carol", "approval"), ("seal", "image-seal")]
)
def test_cosign_takes_an_image_by_each_key(images: Images, signer: str, word: str) -> None:
    for verb in (["verify"], ["verify-attestation", "--type", predicate_type(word)]):
        words = ["cosign", *verb, "--insecure-ignore-tlog", "--key"]
        accepts(*words, f"{signer}.pub", images.image, folder=images.folder)
        (images.folder / "mallory.pub").write_bytes(
            images.releases.organisation.key("mallory").public.to_pem()
        )
        refuses(*words, "mallory.pub", images.image, folder=images.folder, says="no matching")


@needs("cosign")
def test_cosign_finds_approvals_in_a_registrys_own_list(tmp_path: Path) -> None:
    releases = SealedReleases(Scheme.ED25519)
    (tmp_path / "alice.pub").write_bytes(releases.organisation.key("alice").public.to_pem())
    with small_registry() as registry:
        small_image().place(registry, "1.0")
        published = releases.release({}, [fetch_image(f"{registry.host}/widget:1.0")])
        Registry(registry.host).publish(published, accepted)
        words = ["cosign", "verify", "--insecure-ignore-tlog", "--key", "alice.pub"]
        accepts(*words, f"{registry.host}/widget@{small_image().digest}", folder=tmp_path)
        assert any("/referrers/" in call for call, _ in registry.heard)


@needs("cosign")
def test_cosign_refuses_another_image_with_the_same_approvals(images: Images) -> None:
    """Whoever may push can put them beside anything."""
    reference = read_reference(images.other)
    for each in images.published.attestations:
        push_attachment(Repository(reference, push=True), reference.digest, BUNDLE, each.bundle)
    words = ["cosign", "verify", "--insecure-ignore-tlog", "--key", "alice.pub"]
    refuses(*words, images.other, folder=images.folder, says="digest")


@needs("cosign")
@pytest.mark.parametrize("sealed", [False, True], ids=["quorum", "seal"])
def test_an_exported_script_takes_the_image_and_no_file_that_is_pushed_as_one(
    images: Images, sealed: bool
) -> None:
    """``cosign verify`` itself takes both: it asks for no type."""
    at, product = images.releases.now, images.published.name.partition("@")[0]
    demanded = make_demand(images.releases.organisation.policy, product, (), sealed=sealed, at=at)
    (images.folder / "approved.sh").write_text(write_cosign_script(demanded))
    accepts("sh", "approved.sh", images.image, folder=images.folder)
    other = read_reference(images.other)
    repository = Repository(other, push=True)
    files = images.releases.release({"build-info.json": repository.fetch_manifest(other.digest).data})
    assert files.seal is not None
    for bundle in (
        *(each.bundle for each in files.attestations),
        files.seal.files["build-info.json.sigstore.json"],
    ):
        push_attachment(repository, other.digest, BUNDLE, bundle)
    accepts(
        "cosign",
        "verify",
        "--insecure-ignore-tlog",
        "--key",
        "alice.pub",
        images.other,
        folder=images.folder,
    )
    refuses("sh", "approved.sh", images.other, folder=images.folder, says="no signature was found")


@needs("cosign")
def test_older_tools_find_each_approval_under_a_tag(images: Images) -> None:
    """Kyverno 1.17 and policy-controller read it in the same way, and count the quorum."""
    words = ["cosign", "verify-attestation", "--new-bundle-format=false", "--insecure-ignore-tlog"]
    words += ["--type", predicate_type("approval"), "--key"]
    for signer in ("alice", "carol"):
        accepts(*words, f"{signer}.pub", images.image, folder=images.folder)
    refuses(*words, "seal.pub", images.image, folder=images.folder, says="no matching")
    refuses(*words, "alice.pub", images.other, folder=images.folder, says="no matching")


@needs("cosign")
def test_the_tag_that_older_tools_read(images: Images) -> None:
    words = ["cosign", "verify", "--new-bundle-format=false", "--insecure-ignore-tlog", "--key"]
    accepts(*words, "seal.pub", images.image, folder=images.folder)
    refuses(*words, "alice.pub", images.image, folder=images.folder, says="signature")
    refuses(*words, "seal.pub", images.other, folder=images.folder, says="no signatures")


@needs("skopeo")
def test_podman_and_skopeo_take_each_platform_by_an_exported_policy(images: Images) -> None:
    at, product = images.releases.now, images.published.name.partition("@")[0]
    demanded = make_demand(images.releases.organisation.policy, product, (), sealed=True, at=at)
    (images.folder / "policy.json").write_text(write_podman_policy(demanded, [f"{images.host}/team/widget"]))
    (images.folder / "registries.yaml").write_text(
        f"docker: {{'{images.host}': {{use-sigstore-attachments: true}}}}\n"
    )
    words: list[str | Path] = ["skopeo", "--policy", "policy.json", "--registries.d", images.folder]
    for platform in PLATFORMS:
        architecture = platform.partition("/")[2]
        copy = [*words, "--override-arch", architecture, "copy", "--src-tls-verify=false"]
        source, to = f"docker://{images.host}/team/widget", f"dir:{images.folder}/{architecture}"
        accepts(*copy, f"{source}:1.0", to, folder=images.folder)
        refuses(*copy, f"{source}:2.0", to, folder=images.folder, says="signature was required")


@needs("skopeo")
def test_skopeo_takes_other_tags_and_mirrors_only_if_the_policy_says_so(images: Images) -> None:
    at, product = images.releases.now, images.published.name.partition("@")[0]
    demanded = make_demand(images.releases.organisation.policy, product, (), sealed=True, at=at)
    origin, mirror = f"{images.host}/team/widget", f"{images.host}/mirror/widget"
    for tag in run("crane", "ls", origin, folder=images.folder).stdout.split():
        accepts("crane", "copy", f"{origin}:{tag}", f"{mirror}:{tag}", folder=images.folder)
    accepts("crane", "copy", f"{mirror}:1.0", f"{mirror}:latest", folder=images.folder)
    (images.folder / "registries.yaml").write_text(
        f"docker: {{'{images.host}': {{use-sigstore-attachments: true}}}}\n"
    )
    copy: list[str | Path] = ["skopeo", "--policy", "policy.json", "--registries.d", images.folder]
    copy += ["--override-arch", "amd64", "copy", "--src-tls-verify=false"]
    for any_tag, mirror_of, taken in (
        (False, None, ()),
        (False, origin, ("1.0",)),
        (True, origin, ("1.0", "latest")),
    ):
        (images.folder / "policy.json").write_text(
            write_podman_policy(demanded, [mirror], any_tag=any_tag, mirror_of=mirror_of)
        )
        for tag in ("1.0", "latest", "2.0"):
            words = [*copy, f"docker://{mirror}:{tag}", f"dir:{images.folder}/{any_tag}-{tag}"]
            if tag in taken:
                accepts(*words, folder=images.folder)
            else:
                refuses(*words, folder=images.folder, says="ignature")


def test_quorumseal_finds_the_bundle_beside_the_image(images: Images) -> None:
    terms = VerifyOptions(now=images.releases.now)
    assert verify_image(images.image, images.releases.log.trust, terms).validity is Validity.APPROVED


def test_flux_is_told_only_a_digest_that_was_approved(images: Images) -> None:
    """The line is the manual's, and a script in the place of ``kubectl`` keeps what it is told."""
    line = find_manual_command("quorumseal verify --image")
    (images.folder / "trust.json").write_bytes(write_trust(images.releases.log.trust))
    kubectl, told = images.folder / "kubectl", images.folder / "told"
    kubectl.write_text('#!/bin/sh\necho "$@" >told\n')
    kubectl.chmod(0o755)

    def deploy(image: str) -> int:
        repository, _, digest = image.partition("@")
        script = f"PATH=$PWD:$PATH; {line.replace('registry.acme.example/manifests', repository)}"
        return run("sh", "-c", script, folder=images.folder, DIGEST=digest).returncode

    assert deploy(images.other) != 0
    assert not told.exists()
    assert deploy(images.image) == 0
    assert f"digest: '{images.image.partition('@')[2]}'" in told.read_text()


@needs("cosign", "skopeo")
def test_no_tool_accepts_a_release_that_was_withdrawn(images: Images) -> None:
    at, product = images.releases.now, images.published.name.partition("@")[0]
    demanded = make_demand(images.releases.organisation.policy, product, (), sealed=True, at=at)
    (images.folder / "policy.json").write_text(write_podman_policy(demanded, [f"{images.host}/team/widget"]))
    (images.folder / "registries.yaml").write_text(
        f"docker: {{'{images.host}': {{use-sigstore-attachments: true}}}}\n"
    )
    cosign = ["cosign", "verify", "--insecure-ignore-tlog", "--key"]
    older = ["cosign", "verify-attestation", "--new-bundle-format=false", "--insecure-ignore-tlog"]
    older += ["--type", predicate_type("approval"), "--key"]
    skopeo: list[str | Path] = ["skopeo", "--policy", "policy.json", "--registries.d", images.folder, "copy"]
    skopeo += ["--src-tls-verify=false", f"docker://{images.host}/team/widget:1.0", "dir:withdrawn"]
    Registry(images.host).withdraw(images.published)
    try:
        refuses(*cosign, "alice.pub", images.image, folder=images.folder, says="no signatures found")
        refuses(*older, "alice.pub", images.image, folder=images.folder, says="no matching")
        refuses(*skopeo, folder=images.folder, says="no signature exists")
    finally:
        Registry(images.host).publish(images.published, accepted)
    accepts(*cosign, "alice.pub", images.image, folder=images.folder)
    accepts(*skopeo, folder=images.folder)


def test_the_same_push_twice_changes_nothing(images: Images) -> None:
    def kept() -> list[object]:
        tags = run("crane", "ls", f"{images.host}/team/widget", folder=images.folder).stdout.split()
        repository = Repository(read_reference(images.image))
        return [
            *((tag, repository.fetch_manifest(tag)) for tag in sorted(tags)),
            repository.referrers(small_image().digest, BUNDLE),
        ]

    before = kept()
    assert len(before) > 3
    Registry(images.host).publish(images.published, accepted)
    assert kept() == before
