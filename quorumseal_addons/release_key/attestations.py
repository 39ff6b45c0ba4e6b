# SPDX-License-Identifier: Apache-2.0
"""What a release key says for cosign, podman and slsa-verifier."""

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
"""A type of its own, because a file can have the bytes of an image's manifest."""
VERIFICATION_SUMMARY: Final = "https://slsa.dev/verification_summary/v1"
LEVEL: Final = "QUORUM_APPROVED"


def attest_files(organisation: str, request: Request, files: Sequence[Subject], key: PrivateKey) -> bytes:
    return _attest(RELEASED_FILES, organisation, request, files, key)


def sign_images(organisation: str, request: Request, key: PrivateKey) -> list[JsonValue]:
    """Return what belongs into the registry of each image."""
    return [
        {
            "uri": image.uri,
            "digest": image.digest,
            "bundle": _attest(RELEASED_IMAGE, organisation, request, image.subjects, key).decode(),
            "signatures": [
                _sign_simply(image.address, digest_text(subject), key) for subject in image.subjects
            ],
        }
        for image in images_in(request.artifacts)
    ]


def summarise(organisation: str, request: Request, key: PrivateKey) -> bytes:
    """Return a verification summary by SLSA 1.1, whose verifier is the organization's quorum."""
    predicate: JsonValue = {
        "verifier": {"id": verifier_id(organisation)},
        "resourceUri": f"pkg:generic/{organisation}/{request.product}@{quote(request.version)}",
        "policy": {"digest": {"sha256": request.policy.partition(":")[2]}},
        "verificationResult": "PASSED",
        "verifiedLevels": [LEVEL],
    }
    envelope = _sign(VERIFICATION_SUMMARY, request.artifacts, predicate, key)
    # As with Sigstore, a signature is passed over unless its keyid is OpenSSH's fingerprint.
    renamed = Signature(keyid=key.public.fingerprint, sig=envelope.signatures[0].sig)
    return canonical_json(replace(envelope, signatures=(renamed,)).to_json()) + b"\n"


def verifier_id(organisation: str) -> str:
    return f"urn:quorumseal:{organisation}"


def _attest(
    kind: str, organisation: str, request: Request, subjects: Sequence[Subject], key: PrivateKey
) -> bytes:
    predicate: JsonValue = {
        "organisation": organisation,
        "product": request.product,
        "version": request.version,
        "request": request.digest,
    }
    return sigstore_bundle(_sign(kind, subjects, predicate, key), key.public)


def _sign(kind: str, subjects: Sequence[Subject], predicate: JsonValue, key: PrivateKey) -> Envelope:
    named: JsonValue = [subject.to_json() for subject in subjects]
    statement = {"_type": IN_TOTO, "subject": named, "predicateType": kind, "predicate": predicate}
    return sign_payload(canonical_json(statement), key)


def _sign_simply(address: str, digest: str, key: PrivateKey) -> JsonValue:
    """podman checks the platform that it pulls, and wants the image's name with its tag."""
    critical: JsonValue = {
        "identity": {"docker-reference": address},
        "image": {"docker-manifest-digest": digest},
        "type": "cosign container image signature",
    }
    payload = canonical_json({"critical": critical, "optional": None})
    return {"digest": digest, "payload": payload.decode(), "signature": encode_base64(key.sign(payload))}
