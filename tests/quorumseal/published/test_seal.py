# SPDX-License-Identifier: Apache-2.0
"""What a release key signs is what people were shown, and nothing else is taken for a seal."""

import hashlib
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from quorumseal.artifacts.images.reference import images_of
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.sigstore import sigstore_bundle, verify_sigstore
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.published.seal import (
    SUMMARY,
    SUMS,
    Seal,
    SealSignatures,
    check_file_names,
    check_seal,
    image_payloads,
    preview_seal,
    sign_seal,
)
from quorumseal.rules.statements.signed import Signed
from quorumseal.rules.statements.statements import Evidence, Request, Subject
from quorumseal.value import replace
from tests.stage.burning import revocation
from tests.stage.organisation import NOW, Organisation, ceremony_number, key_of
from tests.stage.refusing import refuses
from tests.stage.table import for_each_row

SCHEMES = {"ed25519": frozenset[str](), "p256": frozenset({"seal"})}
NAMES = ("image", "image/linux-amd64", "a.txt", "b.txt")
PLACE = "oci://registry.acme.example/widget:1.0"
SUMS_OF_BOTH = b"".join(
    hashlib.sha256(name).hexdigest().encode() + b"  " + name + b"\n" for name in (b"a.txt", b"b.txt")
)


def acme(scheme: str = "ed25519") -> Organisation:
    return Organisation(seals=frozenset({"seal"}), p256=SCHEMES[scheme])


def request(of: Organisation, *, uri: str = PLACE) -> Request:
    return of.request(
        subjects=tuple(
            Subject(name=name, digest=digest_of(name.encode()), uri=uri if name.startswith("image") else "")
            for name in NAMES
        )
    )


def sealed(organisation: Organisation, asked: Request, *attached: bytes) -> Seal:
    """Return what a coordinator makes of the sealing part's answer."""
    approved, key = organisation.sign_request(asked), organisation.key("seal")
    return check_seal(sign_seal(approved, key, attached), approved, [key.public], attached)


@pytest.mark.parametrize("scheme", SCHEMES)
def test_a_seal_is_accepted_for_its_release_and_is_what_people_were_shown(scheme: str) -> None:
    organisation = acme(scheme)
    asked, policy = request(organisation), organisation.policy.policy
    seal = sealed(organisation, asked)
    assert seal.files[SUMS] == SUMS_OF_BOTH
    assert (f"{SUMS}.minisig" in seal.files) is (scheme == "ed25519")
    first, sums, image, platforms, attested, name = preview_seal(asked, policy, at=NOW)
    assert organisation.key("seal").public.key_id in first
    assert sums.endswith(digest_of(seal.files[SUMS]))
    organisation.key("seal").public.verify(seal.signatures["image"], image.encode())
    assert "each of its platforms" in platforms
    assert "https://quorumseal.dev/seal/v1, https://quorumseal.dev/image-seal/v1" in attested
    assert "acme.example releases" in name


@for_each_row("name", ["release-key.pub/a", "sha256sums/a", "a.txt.sigstore.json/b/c"])
def test_no_name_of_a_file_keeps_an_approved_release_from_being_published(name: str) -> None:
    subjects = [Subject(name=each, digest=digest_of(b"")) for each in ("a.txt", name)]
    asked = acme().request(subjects=tuple(subjects))
    with refuses("request.names", match=f"{name} lies in a folder"):
        check_file_names(asked)
    check_file_names(request(acme()))
    check_file_names(replace(asked, subjects=(replace(subjects[1], name="dist/release-key.pub"),)))


NAMED_BY_PEOPLE = (
    "My App Setup 1.2.exe",
    "größe.tar.gz",
    "widget_1.0~rc1_amd64.deb",
    "sub/notes (final), 1 = ok!.txt",
    "ü" * 127,
    "x" * 255,
)


def test_sha256sum_and_file_systems_take_what_is_sealed_under_names_as_people_have_them(
    tmp_path: Path,
) -> None:
    organisation = acme()
    asked = organisation.request(
        subjects=tuple(Subject(name=name, digest=digest_of(name.encode())) for name in NAMED_BY_PEOPLE)
    )
    check_file_names(asked)
    seal = sealed(organisation, asked)
    for name, data in {**seal.files, **{name: name.encode() for name in NAMED_BY_PEOPLE}}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(data)
    checked = subprocess.run(
        ["sha256sum", "--check", "--strict", SUMS], cwd=tmp_path, capture_output=True, check=False
    )
    assert (checked.returncode, checked.stdout.count(b": OK")) == (0, len(NAMED_BY_PEOPLE))


def test_a_name_that_is_the_digest_of_a_long_one_is_refused_where_their_seals_would_meet() -> None:
    long = "x" * 250
    names = (long, digest_of(long.encode()).partition(":")[2])
    asked = acme().request(subjects=tuple(Subject(name=name, digest=digest_of(b"")) for name in names))
    with refuses("request.names", match="the same name"):
        check_file_names(asked)


def test_a_release_of_images_alone_has_no_list_of_files() -> None:
    organisation = acme()
    asked = request(organisation)
    asked = replace(asked, subjects=asked.subjects[:2])
    seal = sealed(organisation, asked)
    assert SUMS not in seal.files
    assert len(preview_seal(asked, organisation.policy.policy, at=NOW)) == 5


def test_nothing_is_promised_without_a_release_key_or_where_nothing_is_released() -> None:
    organisation = acme()
    assert preview_seal(organisation.request(), Organisation().policy.policy, at=NOW) == ()
    assert preview_seal(revocation(digest_of(b"")), organisation.policy.policy, at=NOW) == ()
    (nothing,) = preview_seal(request(organisation, uri="oci://No Image"), organisation.policy.policy, at=NOW)
    assert nothing.startswith("nothing: ")


def signed(by: str, *leave_out: bytes) -> Callable[[Organisation, Signed[Request]], SealSignatures]:
    """Return how a key signs a release, but for some messages."""

    def sign(of: Organisation, approved: Signed[Request]) -> SealSignatures:
        answer = sign_seal(approved, key_of(by))
        left = {
            digest: made
            for digest, made in answer.signatures.items()
            if digest not in map(digest_of, leave_out)
        }
        return SealSignatures(key=of.key("seal").public.key_id, signatures=left)

    return sign


def shuffled(_: Organisation, approved: Signed[Request]) -> SealSignatures:
    answer = sign_seal(approved, key_of("seal"))
    made = dict(zip(answer.signatures, [*answer.signatures.values()][::-1], strict=True))
    return replace(answer, signatures=made)


SPOILT: dict[str, Callable[[Organisation, Signed[Request]], SealSignatures]] = {
    "another key": lambda _, approved: sign_seal(approved, key_of("mallory")),
    "another key's signatures": signed("mallory"),
    "all but the signature of the list": signed("seal", SUMS_OF_BOTH),
    "each signature for another message": shuffled,
}


@for_each_row("answer", SPOILT.values(), ids=SPOILT)
def test_a_coordinator_publishes_no_other_seal(
    answer: Callable[[Organisation, Signed[Request]], SealSignatures],
) -> None:
    organisation = acme()
    approved = organisation.sign_request(request(organisation))
    with refuses("seal", "signature"):
        check_seal(answer(organisation, approved), approved, [organisation.key("seal").public])


def test_an_attached_file_is_signed_whole_under_the_names_that_its_tool_looks_for() -> None:
    organisation, index = acme(), b"Suite: stable\n"
    names = ["Release", "apt/Release", "yum/repomd.xml", "old/Release", "notes.txt"]
    asked = organisation.request(
        subjects=tuple(Subject(name=each, digest=digest_of(index)) for each in names)
    )
    evidence = Evidence(kind="other", name="Release", media_type="text/plain", digest=digest_of(index))
    attached = replace(asked, evidence=(evidence,))
    assert "apt/InRelease" not in sealed(organisation, asked, index).files
    files = sealed(organisation, attached, index).files.keys()
    assert files >= {"Release.gpg", "apt/InRelease", "apt/Release.gpg", "yum/repomd.xml.asc"}
    assert "notes.txt.asc" not in files, "a mirror could show it to apt as an index"
    assert preview_seal(attached, organisation.policy.policy, at=NOW)[2] == (
        "the bytes of Release, apt/Release, yum/repomd.xml and 1 more, for gpg, apt and dnf"
    )
    check_file_names(attached)


def test_the_verification_summary_of_a_file_lets_no_image_with_its_bytes_in() -> None:
    organisation, manifest = acme(), digest_of(b"{}")
    asked = organisation.request(subjects=(Subject(name="widget.json", digest=manifest),))
    key = organisation.key("seal").public
    bundle = sigstore_bundle(Envelope.read(sealed(organisation, asked).files[SUMMARY]), key)
    verify_sigstore(bundle, key, {manifest})
    with refuses("artifact.other_bytes"):
        verify_sigstore(bundle, key, {manifest}, image=True)


def test_the_name_that_podman_compares_is_signed_with_its_tag() -> None:
    (image,) = images_of(request(acme()))
    payloads = image_payloads(image)
    assert payloads.keys() == {"image", "image/linux-amd64"}
    for payload in payloads.values():
        assert b'"docker-reference":"registry.acme.example/widget:1.0"' in payload


def test_the_seal_of_another_version_with_the_same_bytes_is_not_published() -> None:
    organisation = acme()
    asked = request(organisation)
    later = replace(asked, version="1.1", ceremony=ceremony_number(2))
    answer = sign_seal(organisation.sign_request(asked), organisation.key("seal"))
    with refuses("seal.unsealed", match="did not sign all of this release"):
        check_seal(answer, organisation.sign_request(later), [organisation.key("seal").public])
