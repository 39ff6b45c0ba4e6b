# SPDX-License-Identifier: Apache-2.0
"""Tests that the manual's commands accept an approved release, and reject other files and other keys."""

import hashlib
import json
import shutil
from base64 import b64decode
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import IN_TOTO
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.release_key.platform_statement import write_statement
from quorumseal.release_key.signatures import RELEASED_FILES, certificate_message, messages_of
from signer_agent.release_key.create_command import COMPARE_FILES, verify_commands
from tests.harness.documents import GOOD, MINUTE, subject
from tests.harness.grpc_org import now
from tests.harness.keys import secret
from tests.harness.skopeo import require_skopeo
from tests.release_key.consumer_commands import (
    COSIGN_ATTESTATION,
    COSIGN_SIGNATURE,
    FILE,
    MANUAL,
    accepts,
    pin,
    recipe_with,
)
from tests.release_key.harness import IMAGE, ReleaseKeyHarness

SLOW = pytest.mark.slow
NEEDS_COSIGN = pytest.mark.skipif(not shutil.which("cosign"), reason="standard tools, for lack of cosign")
SBOM = b'{"serialNumber":"$(evil)","bomFormat":"CycloneDX"}'
MANIFEST = b'{"schemaVersion":2,"annotations":{"a":"$(evil)"}}'


@pytest.mark.slow
@pytest.mark.parametrize("label", ["release", "release/p256"])
@pytest.mark.parametrize(
    "tool",
    [
        "gpg",
        "ssh-keygen",
        "openssl",
        pytest.param(COSIGN_SIGNATURE, marks=SLOW),
        pytest.param(COSIGN_ATTESTATION, marks=SLOW),
        pytest.param("slsa-verifier", marks=SLOW),
    ],
)
def test_a_standard_tool_accepts_an_approved_release_and_refuses_other_bytes_or_keys(
    tmp_path: Path, tool: str, label: str
) -> None:
    program = tool.split(maxsplit=1)[0]
    if shutil.which(program) is None:
        pytest.skip(f"standard tools, for lack of {program}")
    keeper = ReleaseKeyHarness(tmp_path, label, at=now() - 10 * MINUTE)
    asked = keeper.org.release(
        artifacts=(subject("linux/widget", b"elf"), subject("sbom.cdx.json", SBOM), subject(FILE))
    )
    for name, data in {**keeper.files(asked), FILE: GOOD}.items():
        (tmp_path / name).write_bytes(data)
    printed = verify_commands("acme", "widget", keeper.key.public).get(tool)
    if tool == COSIGN_SIGNATURE:
        printed = recipe_with(tool)
    if printed is not None:
        assert printed in MANUAL
        assert COMPARE_FILES in MANUAL
    line = f"{printed} && FILE={FILE} && {COMPARE_FILES}" if printed else recipe_with(tool)

    pin(f"mallory/{label}", tmp_path)
    assert not accepts(line, tmp_path)
    pin(label, tmp_path)
    assert accepts(line, tmp_path)

    # A mirror serves an unlisted file next to a genuine one.
    (tmp_path / "unlisted").write_bytes(b"evil")
    assert not accepts(line.replace(FILE, "unlisted"), tmp_path)

    # A mirror serves one signed file under the name of another.
    for content in (SBOM, b"elf"):
        (tmp_path / FILE).write_bytes(content)
        assert not accepts(line, tmp_path)

    (tmp_path / FILE).unlink()
    assert not accepts(line, tmp_path)

    (tmp_path / FILE).write_bytes(b"evil")
    assert not accepts(line, tmp_path)
    sums = tmp_path / "SHA256SUMS"
    sums.write_text(f"{subject(FILE, b'evil').digest.sha256.hex()}  {FILE}\n")
    assert not accepts(line, tmp_path)


@SLOW
@pytest.mark.parametrize("tool", [COSIGN_ATTESTATION, "slsa-verifier"])
@pytest.mark.parametrize(
    "image_content",
    [MANIFEST, f"{hashlib.sha256(MANIFEST).hexdigest()}  {FILE}\n".encode()],
    ids=["manifest", "checksum line"],
)
def test_a_standard_tool_refuses_an_image_in_place_of_a_file(
    tmp_path: Path, tool: str, image_content: bytes
) -> None:
    program = tool.split(maxsplit=1)[0]
    if shutil.which(program) is None:
        pytest.skip(f"standard tools, for lack of {program}")

    host = ReleaseKeyHarness(tmp_path)
    image = replace(subject(FILE, image_content), uri=IMAGE.uri)
    files = host.files(host.org.release(artifacts=(image,)))
    [signed_image] = json.loads(files["images.json"])["images"]

    pin("release", tmp_path)
    (tmp_path / "vsa.intoto.jsonl").write_bytes(files["vsa.intoto.jsonl"])
    (tmp_path / "files.sigstore.json").write_text(signed_image["bundle"])
    (tmp_path / FILE).write_bytes(MANIFEST)

    assert not accepts(recipe_with(tool), tmp_path)


@SLOW
@NEEDS_COSIGN
def test_the_cosign_command_refuses_a_legacy_bundle_that_brings_its_own_key(tmp_path: Path) -> None:
    """Without ``--trusted-root``, cosign 3.0.4 prefers the key in such a bundle (GHSA-fx35-mq7g-6g98)."""
    forger = secret("mallory/release/p256")
    file = subject(FILE, b"evil").to_json()
    statement = {"_type": IN_TOTO, "subject": [file], "predicateType": RELEASED_FILES, "predicate": {}}
    envelope = sign_payload(json.dumps(statement).encode(), forger)
    bundle = {
        "base64Signature": encode_base64(json.dumps(envelope.to_json()).encode()),
        "cert": encode_base64(forger.public.to_pem()),
    }

    pin("release", tmp_path)
    (tmp_path / "files.sigstore.json").write_text(json.dumps(bundle))
    (tmp_path / FILE).write_bytes(b"evil")

    assert not accepts(recipe_with(COSIGN_ATTESTATION), tmp_path)

    # Only --trusted-root stops the forgery if the user also passes the file.
    assert not accepts(f"{recipe_with(COSIGN_ATTESTATION)} {FILE}", tmp_path)


@SLOW
@NEEDS_COSIGN
@pytest.mark.parametrize("label", ["release", "release/p256"])
def test_nothing_else_that_the_key_signs_gets_a_file_past_the_cosign_signature_recipe(
    tmp_path: Path, label: str
) -> None:
    """cosign accepts any signed message as the list, so none of them may contain a requester's line."""
    forged_list = f"{hashlib.sha256(b'evil').hexdigest()}  {FILE}\n".encode()
    image = replace(subject("widget-image", forged_list), uri=IMAGE.uri)
    host = ReleaseKeyHarness(tmp_path, label)
    request = host.org.release(
        artifacts=(subject("notes.txt", forged_list), subject("other", b"evil"), image)
    )
    messages = messages_of("acme", request, host.org.state.policy, host.key.public)
    recipe = recipe_with(COSIGN_SIGNATURE)
    pin(label, tmp_path)

    for message in (*messages, certificate_message("acme", host.key.public)):
        (tmp_path / "SHA256SUMS.sig").write_bytes(host.key.sign(message))
        (tmp_path / "SHA256SUMS").write_bytes(message)
        assert accepts(recipe, tmp_path)
        for content in (b"evil", forged_list, message):
            (tmp_path / FILE).write_bytes(content)
            assert not accepts(recipe_with(COMPARE_FILES), tmp_path)

    # The image's attestation has the hash of the forged list, which is why the guide rules out --bundle.
    [signed_image] = json.loads(host.files(request)["images.json"])["images"]
    (tmp_path / "SHA256SUMS").write_bytes(forged_list)
    (tmp_path / "SHA256SUMS.sig").write_text(signed_image["bundle"])
    assert not accepts(recipe, tmp_path)
    assert accepts(recipe.replace("--signature", "--bundle"), tmp_path)


@SLOW
@NEEDS_COSIGN
def test_the_cosign_signature_recipe_refuses_a_legacy_bundle_or_no_signature(tmp_path: Path) -> None:
    forger = secret("mallory/release/p256")
    bundle = {
        "base64Signature": encode_base64(forger.sign(b"forged")),
        "cert": encode_base64(forger.public.to_pem()),
    }
    pin("release/p256", tmp_path)
    (tmp_path / "SHA256SUMS").write_bytes(b"forged")
    assert not accepts(recipe_with(COSIGN_SIGNATURE), tmp_path)

    for signature in ("", json.dumps(bundle)):
        (tmp_path / "SHA256SUMS.sig").write_text(signature)
        assert not accepts(recipe_with(COSIGN_SIGNATURE), tmp_path)


@SLOW
@NEEDS_COSIGN
@pytest.mark.parametrize(
    ("verb", "error"),
    [
        ("verify-blob", "no supported digest algorithms found"),
        ("verify-blob-attestation", "provided artifact digests does not match"),
    ],
)
def test_the_guide_quotes_the_error_that_cosign_gives_for_a_plain_file(
    tmp_path: Path, capfd: pytest.CaptureFixture[str], verb: str, error: str
) -> None:
    host = ReleaseKeyHarness(tmp_path)
    files = host.files(host.org.release())
    (tmp_path / "files.sigstore.json").write_bytes(files["files.sigstore.json"])
    (tmp_path / FILE).write_bytes(GOOD)
    pin("release", tmp_path)
    options = "--key keys/widget/acme.pem --insecure-ignore-tlog --bundle files.sigstore.json"

    assert not accepts(f"cosign {verb} {options} {FILE}", tmp_path)
    assert error in capfd.readouterr().err
    assert error in MANUAL


@SLOW
@pytest.mark.skipif(not shutil.which("gpg"), reason="standard tools, for lack of gpg")
def test_the_armored_key_is_the_same_as_the_binary_keyring(tmp_path: Path) -> None:
    pin("release/p256", tmp_path)
    assert accepts("gpg --dearmor <keys/widget/acme.asc | cmp - keys/widget/acme.gpg", tmp_path)


def test_no_statement_of_a_release_key_has_the_sha256_of_a_file_as_a_subject(tmp_path: Path) -> None:
    """``cosign verify`` would accept such a file as the manifest of an image."""
    host = ReleaseKeyHarness(tmp_path)
    file = subject("testdata.json", MANIFEST)
    request = host.org.release(artifacts=(file, IMAGE))
    files = host.files(request)
    envelopes = [
        json.loads(files["vsa.intoto.jsonl"]),
        json.loads(files["files.sigstore.json"])["dsseEnvelope"],
        json.loads(write_statement(request, [file], host.key)),
    ]

    digests: set[str | None] = set()
    for envelope in envelopes:
        statement = json.loads(b64decode(envelope["payload"]))
        digests.update(listed["digest"].get("sha256") for listed in statement["subject"])

    assert IMAGE.digest.sha256.hex() in digests
    assert file.digest.sha256.hex() not in digests


@SLOW
@pytest.mark.parametrize("label", ["release", "release/p256"])
def test_skopeo_accepts_an_approved_image_under_its_own_name_and_key(tmp_path: Path, label: str) -> None:
    """skopeo verifies with podman's library. The image is in a directory, so no registry is needed."""
    require_skopeo()
    config = hashlib.sha256(b"{}").hexdigest()
    kind = "application/vnd.oci.image.config.v1+json"
    described = {"mediaType": kind, "digest": f"sha256:{config}", "size": 2}
    manifest = json.dumps({"schemaVersion": 2, "config": described, "layers": []}).encode()
    keeper = ReleaseKeyHarness(tmp_path, label)
    asked = keeper.org.release(artifacts=(replace(IMAGE, digest=subject(content=manifest).digest),))
    [signed] = json.loads(keeper.files(asked)["images.json"])["images"][0]["signatures"]
    stored = {
        "mimeType": "application/vnd.dev.cosign.simplesigning.v1+json",
        "payload": encode_base64(signed["payload"].encode()),
        "annotations": {"dev.cosignproject.cosign/signature": signed["signature"]},
    }
    (tmp_path / "manifest.json").write_bytes(manifest)
    (tmp_path / config).write_bytes(b"{}")
    (tmp_path / "signature-1").write_text(f"\0sigstore-json\n{json.dumps(stored)}")

    def copies(by: str, tag: str) -> bool:
        pin(by, tmp_path)
        identity = {"type": "exactReference", "dockerReference": f"registry.acme.example/widget:{tag}"}
        demand = {"type": "sigstoreSigned", "keyPath": "keys/widget/acme.pem", "signedIdentity": identity}
        (tmp_path / "policy.json").write_text(json.dumps({"default": [demand]}))
        return accepts("skopeo --policy policy.json copy dir:. dir:copy", tmp_path)

    assert copies(label, "1.0")
    assert not copies(label, "2.0")
    assert not copies(f"x/{label}", "1.0")
