# SPDX-License-Identifier: Apache-2.0
"""Derives from a release request the messages that a release key signs, and the files that are published.

Signing has three steps: ``messages_of`` lists the messages, a signing host or a threshold key signs them, and
``files_of`` assembles the files from the signatures. The messages depend only on the organization, the
request, the policy that the request names, and the public key, so each party computes them itself instead of
trusting another party's list.

This module also builds the attestations and image signatures that cosign, podman, and slsa-verifier verify.
"""

import hashlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final
from urllib.parse import quote

from quorumseal.frozen import Frozen, replace
from quorumseal.interop.openpgp import (
    armor_certificate,
    is_certificate_of,
    openpgp_certificate,
    openpgp_signature,
)
from quorumseal.interop.openssh import allowed_signer, ssh_signature
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.documents import IN_TOTO, Subject, read_file, write_file
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope, Signature, sign_payload
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.signatures.sigstore_export import sigstore_bundle
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue, canonical_json
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.release_key.signing_protocol import SignResponse
from quorumseal.statements.file_names import check_names
from quorumseal.statements.image_file_split import digest_text, files_in
from quorumseal.statements.policy_settings import published_images

RAW_SIGNATURES: Final = "raw-signatures.json"
"""The file with the signature of each message, and the only one that agents take from the coordinator."""
IMAGE_SIGNATURES: Final = "images.json"
_PLACEHOLDER_SIGNATURE: Final = bytes.fromhex("3006020101020101")


class _DelegatingKey(Frozen, kw_only=False, eq=False):
    """A substitute for a private key that is held elsewhere. It delegates signing to a callback."""

    public: PublicKey
    callback: Callable[[bytes], bytes]

    def sign(self, message: bytes) -> bytes:
        return self.callback(message)


def messages_of(organization: str, request: Request, policy: Policy, key: PublicKey) -> tuple[bytes, ...]:
    """Return the distinct messages that a key signs for a release, in a deterministic order."""
    return _record_messages(key, lambda recorder: dict(_write(organization, request, policy, recorder)))


def certificate_message(organization: str, key: PublicKey) -> bytes:
    """Return the message that a key signs for its own OpenPGP certificate."""
    return _record_messages(key, lambda recorder: public_files(organization, recorder))[0]


def _record_messages(key: PublicKey, use: Callable[[PrivateKey], object]) -> tuple[bytes, ...]:
    """Call ``use`` with a key that signs nothing, and return the distinct messages that it was given."""
    messages: list[bytes] = []

    def record(message: bytes) -> bytes:
        messages.append(message)
        return _PLACEHOLDER_SIGNATURE

    use(_DelegatingKey(key, record))
    return tuple(dict.fromkeys(messages))


def files_of(
    organization: str, request: Request, policy: Policy, key: PublicKey, signatures: Mapping[bytes, bytes]
) -> dict[str, bytes]:
    """Return the files to publish for a release, by name, given a mapping from messages to signatures.

    Raises:
        BadSignatureError: The signature of a message is missing or was not made by ``key``.
    """
    signer = _replaying(key, signatures)
    messages = messages_of(organization, request, policy, key)
    verified_signatures = tuple(signer.sign(message) for message in messages)

    files = dict(_write(organization, request, policy, signer))
    files[RAW_SIGNATURES] = write_file(SignResponse(signatures=verified_signatures))
    return files


def open_release_key_file(
    data: bytes, organization: str, ceremony: Ceremony, newest: Policy
) -> dict[str, bytes]:
    """Verify the untrusted content of ``RAW_SIGNATURES``, and rebuild every other file from it.

    A malicious coordinator therefore cannot supply its own checksums, or the signatures of another key or
    release. Nothing has to parse the formats of other tools.

    Returns:
        The files to publish with the release, by name.

    Raises:
        QuorumsealError: A signature is missing, or the product's current release key did not make it.
    """
    request = ceremony.request
    policy = ceremony.policy
    key = find_release_key(newest, request.product)
    if key is None:
        return {}

    messages = messages_of(organization, request, policy, key)
    response = read_file(data, SignResponse)
    signatures = dict(zip(messages, response.signatures, strict=False))
    return files_of(organization, request, policy, key, signatures)


def open_public_files(organization: str, key: PublicKey, signature: bytes) -> dict[str, bytes]:
    """Verify the untrusted signature of ``certificate_message``, and return what ``public_files`` returns."""
    message = certificate_message(organization, key)
    signer = _replaying(key, {message: signature})
    return public_files(organization, signer)


def _replaying(key: PublicKey, signatures: Mapping[bytes, bytes]) -> PrivateKey:
    """Return a substitute for the private key, which "signs" by verifying and returning a known signature."""

    def look_up(message: bytes) -> bytes:
        key.verify(signatures.get(message, b""), message)
        return signatures[message]

    return _DelegatingKey(key, look_up)


def public_files(organization: str, key: PrivateKey) -> dict[str, bytes]:
    """Return the public key in the PEM, OpenSSH, and OpenPGP formats, by file name.

    These files are never published with a release, because an attacker could replace key and signatures.
    """
    certificate = openpgp_certificate(key, _user_id(organization))
    return {
        f"{organization}.pem": key.public.to_pem(),
        f"{organization}.ssh": allowed_signer(key.public, organization),
        f"{organization}.asc": armor_certificate(certificate),
        f"{organization}.gpg": certificate,
    }


def public_file_names(organization: str) -> list[str]:
    """Return the names of the files that ``public_files`` returns for any key."""
    return [f"{organization}.{suffix}" for suffix in ("pem", "ssh", "asc", "gpg")]


def is_public_file(data: bytes, organization: str, key: PublicKey) -> bool:
    """Return whether ``data`` is one of this key's public files, and contains nothing else."""
    if data.strip() in (key.to_pem().strip(), allowed_signer(key, organization).strip()):
        return True
    return is_certificate_of(data, key, _user_id(organization))


def _user_id(organization: str) -> str:
    return f"{organization} releases"


def _write(
    organization: str, request: Request, policy: Policy, key: PrivateKey
) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of each published file, signing with ``key``.

    The key never signs the content of an artifact directly. If the key signed artifacts, an attacker could
    submit an artifact that looks like a published file, such as SHA256SUMS, and obtain a valid signature for
    it.
    """
    yield "vsa.intoto.jsonl", verification_summary(organization, request, key)

    images = sign_images(organization, request, policy, key)
    if images:
        yield IMAGE_SIGNATURES, canonical_json({"images": images})

    if files := files_in(request.artifacts):
        # A file name must not be able to inject a line into SHA256SUMS, or be read as a command-line option.
        check_names([subject.name for subject in files])
        sums = b"".join(_checksum_line(file) for file in files)

        yield "SHA256SUMS", sums
        yield "SHA256SUMS.sig", key.sign(sums)
        yield "SHA256SUMS.ssh.sig", ssh_signature(sums, key)
        yield "SHA256SUMS.asc", openpgp_signature(sums, key, request.signed_at)
        yield "files.sigstore.json", _attest(RELEASED_FILES, organization, request, files, key)


RELEASED_FILES: Final = "https://quorumseal.dev/released-files/v1"
RELEASED_IMAGE: Final = "https://quorumseal.dev/released-image/v1"
FILE_DIGEST: Final = "checksumLine"
"""The name of the digest that identifies a file in an attestation. See ``_attested_subject``."""
VERIFICATION_SUMMARY: Final = "https://slsa.dev/verification_summary/v1"
LEVEL: Final = "QUORUM_APPROVED"


def sign_images(organization: str, request: Request, policy: Policy, key: PrivateKey) -> list[JsonValue]:
    """Return the attestation and the signatures to attach to each of the release's images in its registry."""
    signed_images: list[JsonValue] = []
    for image in published_images(request, policy):
        bundle = _attest(RELEASED_IMAGE, organization, request, image.subjects, key)
        signatures = [
            _simple_signature(image.address, digest_text(subject), key) for subject in image.subjects
        ]
        signed_images.append(
            {"uri": image.uri, "digest": image.digest, "bundle": bundle.decode(), "signatures": signatures}
        )
    return signed_images


def verification_summary(organization: str, request: Request, key: PrivateKey) -> bytes:
    """Return a signed SLSA 1.1 verification summary (VSA) that names the organization as the verifier."""
    predicate: JsonValue = {
        "verifier": {"id": f"urn:quorumseal:{organization}"},
        "resourceUri": f"pkg:generic/{organization}/{request.product}@{quote(request.version)}",
        "policy": {"digest": {"sha256": request.policy.partition(":")[2]}},
        "verificationResult": "PASSED",
        "verifiedLevels": [LEVEL],
    }
    envelope = _sign(VERIFICATION_SUMMARY, request.artifacts, predicate, key)

    # Like Sigstore, slsa-verifier ignores a signature unless its keyid is the key's OpenSSH fingerprint.
    renamed = Signature(keyid=key.public.fingerprint, sig=envelope.signatures[0].sig)
    envelope = replace(envelope, signatures=(renamed,))
    return canonical_json(envelope.to_json()) + b"\n"


def _attest(
    predicate_type: str, organization: str, request: Request, subjects: Sequence[Subject], key: PrivateKey
) -> bytes:
    predicate: JsonValue = {
        "organization": organization,
        "product": request.product,
        "version": request.version,
        "request": request.digest,
    }
    envelope = _sign(predicate_type, subjects, predicate, key)
    return sigstore_bundle(envelope, key.public)


def _sign(
    predicate_type: str, subjects: Sequence[Subject], predicate: JsonValue, key: PrivateKey
) -> Envelope:
    named: JsonValue = [_attested_subject(subject) for subject in subjects]
    statement = {"_type": IN_TOTO, "subject": named, "predicateType": predicate_type, "predicate": predicate}
    return sign_payload(canonical_json(statement), key)


def _attested_subject(subject: Subject) -> JsonValue:
    """Return the entry with which an attestation lists an artifact.

    cosign and slsa-verifier compare only digests. If a file were listed by the hash of its content, an SBOM
    could pass as a script, and a file could pass as an image. A file is therefore listed by the hash of its
    line in SHA256SUMS, which includes its name (ADR 68).
    """
    is_image = subject.uri is not None
    if is_image:
        return subject.to_json()

    digest = hashlib.sha256(_checksum_line(subject)).hexdigest()
    return {"name": subject.name, "digest": {FILE_DIGEST: digest}}


def _checksum_line(file: Subject) -> bytes:
    """Return the line that ``sha256sum`` prints for a file."""
    return f"{file.digest.sha256.hex()}  {file.name}\n".encode()


def _simple_signature(address: str, digest: str, key: PrivateKey) -> JsonValue:
    """Sign an image digest in the "simple signing" format.

    podman verifies the digest of the platform that it pulls, and expects the image name to include the tag.
    """
    critical: JsonValue = {
        "identity": {"docker-reference": address},
        "image": {"docker-manifest-digest": digest},
        "type": "cosign container image signature",
    }
    payload = canonical_json({"critical": critical, "optional": None})

    signature = key.sign(payload)
    return {"digest": digest, "payload": payload.decode(), "signature": encode_base64(signature)}
