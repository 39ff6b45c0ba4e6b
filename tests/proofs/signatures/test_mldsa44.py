# SPDX-License-Identifier: Apache-2.0
"""Tests for ML-DSA-44, and for hybrid keys and their signatures in envelopes.

``wycheproof_mldsa_44_verify.json.gz`` comes from Project Wycheproof (github.com/C2SP/wycheproof, Apache-2.0).
It is ``testvectors_v1/mldsa_44_verify_test.json`` at commit dac1dd4729fd1f8dd9e1e9f3dce51d783da6c166, whose
SHA-256 is 0ca1b5df4575263e29b31fae7569a3da41df9a3b6fee56720a992d0cd1153b68. Our copy keeps 173 of the 180
tests. It omits tests 3 to 5 and 140 to 143, because they have a context string and Quorumseal's context is
always empty. It also omits ``publicKeyDer``, which repeats each key. The Go tests use the same file.
"""

import gzip
import json
import pickle
from pathlib import Path
from typing import Any, Final

import pytest

from quorumseal.errors import BadSignatureError, FormatError, QuorumsealError, UnsupportedLibraryError
from quorumseal.frozen import replace
from quorumseal.proofs.signatures import mldsa44
from quorumseal.proofs.signatures.dsse import (
    PAYLOAD_TYPE,
    Envelope,
    Signature,
    pre_authentication_encoding,
    sign_payload,
)
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.signatures.keys import HybridPrivateKey, MlDsaPrivateKey
from quorumseal.proofs.signatures.sigstore_export import sigstore_bundle
from quorumseal.proofs.strict_json.fields import FieldReader
from tests.harness.keys import second_secret, secret
from tests.harness.old_cryptography import DEFECTS, without_mldsa

WYCHEPROOF: Final = json.loads(
    gzip.decompress(Path(__file__).with_name("wycheproof_mldsa_44_verify.json.gz").read_bytes())
)
VECTORS: Final = [
    {**vector, "key": group["publicKey"]} for group in WYCHEPROOF["testGroups"] for vector in group["tests"]
]
ALICE = secret("alice/hybrid")
SECOND = second_secret("alice/hybrid")
MALLORY = second_secret("mallory")
PAYLOAD: Final = b'{"approved":true}'
MESSAGE: Final = pre_authentication_encoding(PAYLOAD_TYPE, PAYLOAD)
ENVELOPE: Final = sign_payload(PAYLOAD, ALICE)
FORGERIES: Final[dict[str, dict[str, bytes | None]]] = {
    "stripped": {"mldsa44": None},
    "the attacker's key and signature": {"mldsa44": MALLORY.raw + MALLORY.sign(MESSAGE)},
    "the attacker's key": {"mldsa44": MALLORY.raw + SECOND.sign(MESSAGE)},
    "the attacker's signature": {"mldsa44": SECOND.raw + MALLORY.sign(MESSAGE)},
    "replayed": {"mldsa44": SECOND.raw + SECOND.sign(b"an earlier message")},
    "without the DSSE prefix": {"mldsa44": SECOND.raw + SECOND.sign(PAYLOAD)},
    "zeros": {"mldsa44": SECOND.raw + bytes(mldsa44.SIGNATURE_BYTES)},
    "only the second signature is valid": {"sig": secret("mallory").sign(MESSAGE)},
}


def forged(**changes: Any) -> Envelope:
    return replace(ENVELOPE, signatures=(replace(ENVELOPE.signatures[0], **changes),))


def test_the_wycheproof_file_is_complete() -> None:
    results = [vector["result"] for vector in VECTORS]
    assert len(results) == 173
    assert results.count("valid") == 75
    assert results.count("invalid") == 98


@pytest.mark.parametrize("vector", VECTORS, ids=lambda vector: str(vector["tcId"]))
def test_verification_agrees_with_wycheproof(vector: dict[str, Any]) -> None:
    key, signature, message = (bytes.fromhex(vector[name]) for name in ("key", "sig", "msg"))
    if vector["result"] == "valid":
        mldsa44.verify(key, signature, message)
    else:
        with pytest.raises(BadSignatureError):
            mldsa44.verify(key, signature, message)


def test_a_seed_gives_the_key_of_the_example_in_the_specification() -> None:
    digest = "sha256:eb4e7302842153b0fa19e8620739ad258af4929c26dd89079a7ec7d4282208e1"
    assert MlDsaPrivateKey(bytes(mldsa44.SEED_BYTES)).digest == digest


@pytest.mark.parametrize("key", [SECOND, ALICE], ids=["second key", "hybrid key"])
def test_a_seed_is_neither_shown_nor_pickled(key: object) -> None:
    assert repr(SECOND.seed) not in repr(key)
    with pytest.raises(TypeError):
        pickle.dumps(key)


def test_a_second_key_changes_the_fingerprint_but_not_the_id() -> None:
    classical = secret("alice").public
    swapped = HybridPrivateKey(secret("alice"), MALLORY).public
    keys = (classical, ALICE.public, swapped)
    assert [key.is_hybrid for key in keys] == [False, True, True]
    assert len({key.fingerprint for key in keys}) == 3
    assert {(key.id, key.ssh_fingerprint, key.classical) for key in keys} == {
        (classical.id, classical.fingerprint, classical)
    }


@pytest.mark.parametrize("kind", ["", "/p256", "/stick", "/p256-stick", "/phone"])
def test_a_key_of_any_scheme_can_be_hybrid(kind: str) -> None:
    hybrid = secret(f"alice/hybrid{kind}")
    classical = secret(f"alice{kind}")
    assert sign_payload(PAYLOAD, hybrid).is_signed_by(hybrid.public)
    assert not sign_payload(PAYLOAD, classical).is_signed_by(hybrid.public)


@pytest.mark.parametrize("forgery", FORGERIES)
def test_a_hybrid_signature_needs_both_of_its_keys(forgery: str) -> None:
    assert not forged(**FORGERIES[forgery]).is_signed_by(ALICE.public)


@pytest.mark.parametrize("forgery", [name for name, changes in FORGERIES.items() if "mldsa44" in changes])
def test_a_second_signature_is_ignored_under_a_classical_key(forgery: str) -> None:
    assert forged(**FORGERIES[forgery]).is_signed_by(ALICE.public.classical)


@pytest.mark.parametrize("length", [0, 1312, 2420, 3731, 3733])
def test_a_second_signature_of_another_length_is_malformed(length: int) -> None:
    written = ENVELOPE.signatures[0].to_json()
    assert Signature.read(FieldReader(written)) == ENVELOPE.signatures[0]
    with pytest.raises(FormatError):
        Signature.read(FieldReader({**written, "mldsa44": encode_base64(bytes(length))}))


def test_a_sigstore_bundle_contains_only_the_classical_signature() -> None:
    classical = secret("alice")
    expected = sigstore_bundle(sign_payload(PAYLOAD, classical), classical.public)
    assert sigstore_bundle(ENVELOPE, ALICE.public) == expected


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_library_without_mldsa_neither_accepts_nor_rejects_a_signature(defect: str) -> None:
    with without_mldsa(defect), pytest.raises(UnsupportedLibraryError, match="ML-DSA") as caught:
        ENVELOPE.is_signed_by(ALICE.public)
    # Code that skips invalid documents catches these two types, and must not skip this error.
    assert not isinstance(caught.value, QuorumsealError | ValueError)


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_library_without_mldsa_does_not_sign_with_the_first_key_alone(defect: str) -> None:
    key = HybridPrivateKey(secret("alice"), MlDsaPrivateKey(SECOND.seed))
    with without_mldsa(defect), pytest.raises(UnsupportedLibraryError):
        sign_payload(PAYLOAD, key)
