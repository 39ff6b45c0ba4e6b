# SPDX-License-Identifier: Apache-2.0
"""Tests that a hybrid witness's cosignature counts only if both of its keys signed the same tree and time."""

from base64 import b64decode, b64encode
from datetime import datetime
from hashlib import sha256
from itertools import permutations
from typing import Final

import pytest

from quorumseal.errors import ProofError, UnsupportedLibraryError
from quorumseal.frozen import replace
from quorumseal.proofs.log.cosignature import Cosigner, cosign, read_cosignatures
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.proofs.signatures import mldsa44
from quorumseal.proofs.signatures.keys import HybridPrivateKey, PrivateKey
from tests.harness.documents import DAY, START
from tests.harness.keys import second_secret, secret
from tests.harness.old_cryptography import DEFECTS, without_mldsa
from tests.proofs.error_assertions import refuses

NAME: Final = "acme.example/alice"
ALICE = secret("alice/hybrid/witness")
RAW = second_secret("alice/hybrid/witness").raw
IMPOSTOR: Final = HybridPrivateKey(secret("alice/witness"), second_secret("mallory"))
CHECKPOINT: Final = Checkpoint("log.acme.example", 7, b"\x07" * 32)


def lines(key: PrivateKey = ALICE, tree: Checkpoint = CHECKPOINT, at: datetime = START) -> list[str]:
    return cosign(tree, key, NAME, at=at).splitlines(keepends=True)


def blob_of(line: str) -> bytes:
    return b64decode(line.split(" ")[2])


def line_of(blob: bytes, name: str = NAME) -> str:
    return f"— {name} {b64encode(blob).decode()}\n"


def times(*written: str, listed: PrivateKey = ALICE) -> list[datetime]:
    note = sign_checkpoint(CHECKPOINT, secret("log")) + "".join(written).encode()
    return [cosignature.at for cosignature in read_cosignatures(note, [Cosigner(NAME, listed.public)])]


ED25519, MLDSA, KEY = lines()
EARLY_ED25519, EARLY_MLDSA, _ = lines(at=START - DAY)
_, FOREIGN_MLDSA, FOREIGN_KEY = lines(IMPOSTOR)
INVALID: Final = {
    "another root": lines(tree=replace(CHECKPOINT, root=bytes(32)))[1],
    "another size": lines(tree=replace(CHECKPOINT, size=8))[1],
    "another origin": lines(tree=replace(CHECKPOINT, origin="log.other.example"))[1],
    "another time": line_of(blob_of(MLDSA)[:12] + blob_of(EARLY_MLDSA)[12:]),
    "another key": line_of(blob_of(MLDSA)[:12] + blob_of(FOREIGN_MLDSA)[12:]),
    "another name": line_of(
        blob_of(MLDSA)[:12] + blob_of(cosign(CHECKPOINT, ALICE, "other", at=START).splitlines()[1])[12:]
    ),
    "too short": line_of(blob_of(MLDSA)[:-1]),
    "too long": line_of(blob_of(MLDSA) + b"\0"),
    "part of a time": line_of(blob_of(MLDSA)[:5]),
}
INCOMPLETE: Final = {
    "only Ed25519": (ED25519,),
    "no Ed25519 line": (MLDSA, KEY),
    "no ML-DSA line": (ED25519, KEY),
    "no key line": (ED25519, MLDSA),
    "the attacker's second key": (ED25519, FOREIGN_MLDSA, FOREIGN_KEY),
    "a key line with another hint": (ED25519, MLDSA, line_of(bytes(4) + RAW)),
    "a key line with another name": (ED25519, MLDSA, line_of(blob_of(KEY), "other")),
    "an earlier ML-DSA line": (ED25519, EARLY_MLDSA, KEY),
    "an earlier Ed25519 line": (EARLY_ED25519, MLDSA, KEY),
    "an invalid ML-DSA line and no key line": (ED25519, INVALID["too short"]),
    "an invalid ML-DSA line and no Ed25519 line": (INVALID["too short"], KEY),
}


def test_the_lines_are_written_as_the_specification_says() -> None:
    def hint(kind: bytes) -> bytes:
        return sha256(b"acme.example/alice\n" + kind + RAW).digest()[:4]

    time = int(START.timestamp()).to_bytes(8)
    assert lines(secret("alice/witness")) == [ED25519]
    assert blob_of(KEY) == hint(b"\xffquorumseal.dev/key") + RAW
    assert blob_of(MLDSA)[:12] == hint(b"\x06") + time
    message = (
        b"subtree/v1\n\0\x12acme.example/alice" + time + b"\x10log.acme.example" + bytes(15) + b"\x07" * 33
    )
    mldsa44.verify(RAW, blob_of(MLDSA)[12:], message)


def test_the_three_lines_of_a_hybrid_cosignature_are_accepted_in_any_order() -> None:
    assert [times(*order) for order in permutations((ED25519, MLDSA, KEY))] == [[START]] * 6


@pytest.mark.parametrize("case", INCOMPLETE)
def test_an_incomplete_cosignature_does_not_count(case: str) -> None:
    assert times(*INCOMPLETE[case]) == []


@pytest.mark.parametrize("case", INVALID)
def test_an_invalid_mldsa_line_is_an_error_even_beside_a_valid_one(case: str) -> None:
    with refuses(ProofError, f"the ML-DSA cosignature of {NAME} is invalid"):
        times(ED25519, MLDSA, KEY, INVALID[case])


def test_a_valid_mldsa_line_does_not_excuse_an_invalid_ed25519_line() -> None:
    with refuses(ProofError, f"the cosignature of {NAME} is invalid"):
        times(line_of(blob_of(ED25519)[:12] + bytes(64)), MLDSA, KEY)


def test_an_earlier_cosignature_time_is_used_only_if_both_keys_signed_it() -> None:
    assert times(EARLY_ED25519, ED25519, MLDSA, KEY) == [START]
    assert times(EARLY_MLDSA, ED25519, MLDSA, KEY) == [START]
    assert times(ED25519, MLDSA, KEY, EARLY_ED25519, EARLY_MLDSA) == [START - DAY]


def test_added_key_lines_do_not_hide_the_listed_key() -> None:
    decoys = FOREIGN_KEY, FOREIGN_MLDSA, line_of(bytes(4) + RAW), line_of(blob_of(KEY)[:-1])
    assert times(*decoys, ED25519, MLDSA, KEY) == [START]


def test_the_additional_lines_are_ignored_for_a_classical_witness() -> None:
    assert times(ED25519, INVALID["too short"], KEY, listed=secret("alice/witness")) == [START]


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_library_without_mldsa_does_not_count_the_ed25519_line_alone(defect: str) -> None:
    with without_mldsa(defect), pytest.raises(UnsupportedLibraryError):
        times(ED25519, MLDSA, KEY)
