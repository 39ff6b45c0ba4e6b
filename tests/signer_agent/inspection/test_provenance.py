# SPDX-License-Identifier: Apache-2.0
"""Provenance counts only if the policy's repository built these bytes, and its forge says so.

``attestations`` has real ones, which cli/cli, sigstore-python and npm publish.
"""

import json
import socket
import sys
from base64 import b64decode, b64encode
from collections.abc import Callable

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding

from quorumseal.frozen import replace
from signer_agent.inspection.evidence import provenance
from signer_agent.inspection.evidence.provenance import (
    ProvenanceError,
    UnverifiableError,
    verify_provenance,
)
from tests.signer_agent.inspection.sample_reports import ATTESTATIONS, DIGEST, GITHUB, REPOSITORY, SOURCE

pytestmark = pytest.mark.slow  # it takes a second to load Sigstore's library

OTHER_DIGEST = "sha256:" + "ab" * 32


@pytest.fixture(autouse=True)
def _offline(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise AssertionError("verifying provenance used the network")

    monkeypatch.setattr(socket, "socket", refuse)
    monkeypatch.setattr(socket, "getaddrinfo", refuse)


def refused(data: bytes, digest: str = DIGEST, source: str = SOURCE) -> str:
    with pytest.raises(ProvenanceError) as error:
        verify_provenance(data, [digest], source)
    return str(error.value)


def test_an_attestation_says_which_build_made_the_artifact() -> None:
    (found,) = verify_provenance(GITHUB, [OTHER_DIGEST, DIGEST], SOURCE)
    assert found.about == {DIGEST}
    assert found.repository == REPOSITORY
    assert found.ref == "refs/heads/main"
    assert found.commit == "95baf27389e83e6a5c48f42e190d48d7abcea19e"
    assert found.builder == "github-hosted"
    assert found.text == f"built from {REPOSITORY} at branch main (95baf273)"


def test_provenance_text_distinguishes_a_tag_from_a_branch_of_the_same_name() -> None:
    (found,) = verify_provenance(GITHUB, [DIGEST], SOURCE)
    tag, branch = (replace(found, ref=f"refs/{kind}/v1.1").text for kind in ("tags", "heads"))
    assert " at tag v1.1 " in tag
    assert " at branch v1.1 " in branch


def test_a_plain_signature_from_a_workflow_is_not_accepted_as_provenance() -> None:
    digest = "sha256:c4e92e9ecc828bef2aa7dba1de8ac983511f7532a0df11c770d39099a25cf201"
    signed = (ATTESTATIONS / "signed-file.json").read_bytes()
    assert "cannot verify the provenance" in refused(signed, digest, "github.com/trailofbits/rfc8785.py")


def test_npm_provenance_with_a_sha512_subject_is_verified() -> None:
    digest = (
        "sha512:d5b6c00045bffc61f10fec68150b5172480db617abc97806897904b67d732705"
        "e768ff89cdae26e531cba2319f967d50435825640f00c5721973d56da11fca45"
    )
    npm = (ATTESTATIONS / "npm.json").read_bytes()
    (found,) = verify_provenance(npm, [OTHER_DIGEST, digest], "github.com/cacheplane/b4run")
    assert found.about == {digest}
    assert found.text == "built from github.com/cacheplane/b4run at tag v0.15.5 (877ce489)"


@pytest.mark.parametrize(
    "source",
    [
        "github.com/malancas/other",
        "github.com/attacker/attest-demo",  # a fork
        "github.com/malancas/attest",  # the names begin alike
        "github.com/malancas/attest-demo-2",
        "github.com/malancas",
    ],
)
def test_provenance_of_another_repository_is_refused(source: str) -> None:
    assert "but the policy requires" in refused(GITHUB, source=source)


@pytest.mark.parametrize(
    "ref",
    [
        "",  # tags alone: each member can push a branch
        "@refs/tags/main",
        "@refs/tags/*",
        "@refs/heads/mai",
        "@refs/heads/main/*",
        "@refs/heads/release*",
    ],
)
def test_provenance_of_a_branch_that_the_policy_does_not_name_is_refused(ref: str) -> None:
    assert "the policy only allows releases from" in refused(GITHUB, source=REPOSITORY + ref)


def test_a_build_of_a_tag_passes_unless_the_policy_names_others(monkeypatch: pytest.MonkeyPatch) -> None:
    """The published attestation is of a branch: the name in its certificate is replaced."""
    read = provenance._read_certificate
    monkeypatch.setattr(
        provenance, "_read_certificate", lambda bundle: {**read(bundle), provenance._REF: "refs/tags/v1.1"}
    )
    for named in ("", "@refs/tags/v*", "@refs/tags/v1.1"):
        assert verify_provenance(GITHUB, [DIGEST], REPOSITORY + named)[0].ref == "refs/tags/v1.1"
    for named in ("@refs/tags/v1", "@refs/tags/v2*", "@refs/heads/*"):
        assert "the policy only allows releases from" in refused(GITHUB, source=REPOSITORY + named)


@pytest.mark.parametrize(
    "claims",
    [
        {provenance._TRIGGER: "pull_request_target"},
        {provenance._TRIGGER: "merge_request_event"},
        {provenance._TRIGGER: "external_pull_request_event"},
        {provenance._REF: "refs/pull/1/merge"},
        {provenance._REF: "refs/merge-requests/1/head"},
    ],
)
def test_a_build_for_a_pull_request_or_a_merge_request_is_refused(
    monkeypatch: pytest.MonkeyPatch, claims: dict[str, str]
) -> None:
    read = provenance._read_certificate
    monkeypatch.setattr(provenance, "_read_certificate", lambda bundle: {**read(bundle), **claims})
    assert "which anyone can open" in refused(GITHUB, source=f"{REPOSITORY}@refs/*")


def test_provenance_of_other_bytes_is_refused() -> None:
    assert "files that are not in this release" in refused(GITHUB, digest=OTHER_DIGEST)


def test_an_issuer_that_only_shares_a_prefix_with_the_ci_providers_is_refused() -> None:
    digest = "sha256:afa27b44d43b02a9fea41d13cedc2e4016cfcf87c5dbf990e593669aa8ce286d"
    data = (ATTESTATIONS / "other-issuer.json").read_bytes()
    assert "has no valid signature" in refused(data, digest, "github.com/too-legit/attest")


def with_payload(old: str, new: str) -> bytes:
    attestation = json.loads(GITHUB)
    payload = b64decode(attestation["dsseEnvelope"]["payload"]).replace(old.encode(), new.encode())
    attestation["dsseEnvelope"]["payload"] = b64encode(payload).decode()
    return json.dumps(attestation).encode()


def with_own_certificate() -> bytes:
    """Sign the same statement with a certificate that names the same build, and made itself."""
    attestation = json.loads(GITHUB)
    material = attestation["verificationMaterial"]
    envelope = attestation["dsseEnvelope"]
    real = x509.load_der_x509_certificate(b64decode(material["certificate"]["rawBytes"]))
    key = ec.generate_private_key(ec.SECP256R1())
    builder = x509.CertificateBuilder(
        real.issuer,
        real.subject,
        key.public_key(),
        real.serial_number,
        real.not_valid_before_utc,
        real.not_valid_after_utc,
        list(real.extensions),
    )
    own = builder.sign(key, hashes.SHA256()).public_bytes(Encoding.DER)
    payload = b64decode(envelope["payload"])
    kind = envelope["payloadType"]
    signed = f"DSSEv1 {len(kind)} {kind} {len(payload)} ".encode() + payload
    material["certificate"]["rawBytes"] = b64encode(own).decode()
    envelope["signatures"] = [{"sig": b64encode(key.sign(signed, ec.ECDSA(hashes.SHA256()))).decode()}]
    return json.dumps(attestation).encode()


@pytest.mark.parametrize(
    ("forge", "digest"),
    [
        (lambda: with_payload(DIGEST[7:], OTHER_DIGEST[7:]), OTHER_DIGEST),  # about the attacker's file
        (lambda: with_payload("refs/heads/main", "refs/tags/v1"), DIGEST),
        (with_own_certificate, DIGEST),
    ],
)
def test_a_forged_attestation_is_refused(forge: Callable[[], bytes], digest: str) -> None:
    assert "has no valid signature" in refused(forge(), digest)


@pytest.mark.parametrize(
    "data",
    [
        GITHUB[:-200],
        b"",
        b"[" * 10_000,
        b"{}",
        b"[]",
        b'{"attestations":[]}',
        b'{"attestations":3}',
        GITHUB * 31,  # would take a second
        (ATTESTATIONS / "npm-2023.json").read_bytes(),
        (ATTESTATIONS / "private.json").read_bytes(),
    ],
)
def test_an_unusable_attestation_is_reported_as_unverifiable_and_not_as_forged(data: bytes) -> None:
    with pytest.raises(UnverifiableError) as error:
        verify_provenance(data, [DIGEST], SOURCE)
    assert "cannot verify the provenance" in str(error.value)


def test_provenance_is_found_in_a_list_that_also_has_unusable_attestations() -> None:
    """GitHub and npm answer with lists; `gh attestation download` writes one to a line."""
    unusable = (ATTESTATIONS / "private.json").read_bytes()
    listed = b'{"attestations":[{"bundle":%s},{"bundle":%s}]}' % (unusable.strip(), GITHUB.strip())
    for data in (listed, unusable + GITHUB):
        assert [
            verified_provenance.repository
            for verified_provenance in verify_provenance(data, [DIGEST], SOURCE)
        ] == [REPOSITORY]


def test_provenance_is_unverifiable_without_the_sigstore_library(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "sigstore.models", None)
    with pytest.raises(UnverifiableError) as error:
        verify_provenance(GITHUB, [DIGEST], SOURCE)
    assert "add the list provenance" in str(error.value)


@pytest.mark.parametrize("other", ["v1.1", "1.1", "gadget-v1.1", "old/widget-v1.1", "widget-v1.0"])
def test_only_a_build_of_exactly_the_versions_tag_counts(other: str) -> None:
    (build,) = verify_provenance(GITHUB, [DIGEST], SOURCE)
    right = replace(build, ref="refs/tags/widget-v1.1")
    wrong = replace(build, ref=f"refs/tags/{other}")

    assert provenance.select_builds([wrong, right], "widget-v1.1") == (right,)
    with pytest.raises(ProvenanceError, match="this version's tag is widget-v1"):
        provenance.select_builds([wrong], "widget-v1.1")
