# SPDX-License-Identifier: Apache-2.0
"""Builds the attestations and image signatures that cosign, podman, and slsa-verifier verify."""

from collections.abc import Sequence
from typing import Final
from urllib.parse import quote

from quorumseal.frozen import replace
from quorumseal.kernel.documents import IN_TOTO, Subject
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope, Signature, sign_payload
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.signatures.sigstore import sigstore_bundle
from quorumseal.proofs.strict_json.document import JsonValue, canonical_json
from quorumseal.rules.images import digest_text, images_in

RELEASED_FILES: Final = "https://quorumseal.dev/released-files/v1"
RELEASED_IMAGE: Final = "https://quorumseal.dev/released-image/v1"
"""Images have their own predicate type, so that a file with a manifest's bytes cannot pass as an image."""
VERIFICATION_SUMMARY: Final = "https://slsa.dev/verification_summary/v1"
LEVEL: Final = "QUORUM_APPROVED"


def attest_files(organisation: str, request: Request, files: Sequence[Subject], key: PrivateKey) -> bytes:
    """Return a Sigstore bundle in which the release key attests that ``files`` belong to the release."""
    return _attest(RELEASED_FILES, organisation, request, files, key)


def sign_images(organisation: str, request: Request, key: PrivateKey) -> list[JsonValue]:
    """Return the attestation and the signatures to attach to each of the release's images in its registry."""
    return [
        {
            "uri": image.uri,
            "digest": image.digest,
            "bundle": _attest(RELEASED_IMAGE, organisation, request, image.subjects, key).decode(),
            "signatures": [
                _simple_signature(image.address, digest_text(subject), key) for subject in image.subjects
            ],
        }
        for image in images_in(request.artifacts)
    ]


def verification_summary(organisation: str, request: Request, key: PrivateKey) -> bytes:
    """Return a signed SLSA 1.1 verification summary (VSA) that names the organization as the verifier."""
    predicate: JsonValue = {
        "verifier": {"id": verifier_id(organisation)},
        "resourceUri": f"pkg:generic/{organisation}/{request.product}@{quote(request.version)}",
        "policy": {"digest": {"sha256": request.policy.partition(":")[2]}},
        "verificationResult": "PASSED",
        "verifiedLevels": [LEVEL],
    }
    envelope = _sign(VERIFICATION_SUMMARY, request.artifacts, predicate, key)
    # Like Sigstore, slsa-verifier ignores a signature unless its keyid is the key's OpenSSH fingerprint.
    renamed = Signature(keyid=key.public.fingerprint, sig=envelope.signatures[0].sig)
    return canonical_json(replace(envelope, signatures=(renamed,)).to_json()) + b"\n"


def verifier_id(organisation: str) -> str:
    """Return the URI that identifies the organization as the verifier in a SLSA verification summary."""
    return f"urn:quorumseal:{organisation}"


def _attest(
    predicate_type: str, organisation: str, request: Request, subjects: Sequence[Subject], key: PrivateKey
) -> bytes:
    predicate: JsonValue = {
        "organisation": organisation,
        "product": request.product,
        "version": request.version,
        "request": request.digest,
    }
    return sigstore_bundle(_sign(predicate_type, subjects, predicate, key), key.public)


def _sign(
    predicate_type: str, subjects: Sequence[Subject], predicate: JsonValue, key: PrivateKey
) -> Envelope:
    named: JsonValue = [subject.to_json() for subject in subjects]
    statement = {"_type": IN_TOTO, "subject": named, "predicateType": predicate_type, "predicate": predicate}
    return sign_payload(canonical_json(statement), key)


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
    return {"digest": digest, "payload": payload.decode(), "signature": encode_base64(key.sign(payload))}
