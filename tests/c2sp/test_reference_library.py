# SPDX-License-Identifier: Apache-2.0
"""Tests that the C2SP reference library, github.com/transparency-dev/formats, accepts our cosignatures."""

import subprocess
from base64 import b64decode, b64encode
from hashlib import sha256
from pathlib import Path
from typing import Final

import pytest

from quorumseal.proofs.log.cosignature import cosign
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from tests.harness.documents import START
from tests.harness.keys import second_secret, secret
from tests.verifier_go.programs import run

pytestmark = pytest.mark.slow

CHECKPOINT: Final = Checkpoint("log.acme.example/1", 1_000_003, sha256(b"root").digest())
ALICE = "acme.example/alice"
CAROL = "acme.example/carol"
HYBRID = "alice/hybrid/witness"
CLASSICAL = "carol/witness"
NOTE: Final = (
    sign_checkpoint(CHECKPOINT, secret("log/hybrid")).decode()
    + cosign(CHECKPOINT, secret(HYBRID), ALICE, at=START)
    + cosign(CHECKPOINT, secret(CLASSICAL), CAROL, at=START)
)


def verifier_key(name: str, kind: bytes, raw: bytes) -> str:
    """Return a public key in the text form of c2sp.org/signed-note."""
    key_hash = sha256(name.encode() + b"\n" + kind + raw).hexdigest()[:8]
    return f"{name}+{key_hash}+{b64encode(kind + raw).decode()}"


LOG_KEY: Final = verifier_key(CHECKPOINT.origin, b"\x01", secret("log/hybrid").public.raw)
WITNESS_KEYS: Final = {
    "Ed25519 line of a hybrid witness": verifier_key(ALICE, b"\x04", secret(HYBRID).public.raw),
    "ML-DSA line of a hybrid witness": verifier_key(ALICE, b"\x06", second_secret(HYBRID).raw),
    "Ed25519 line of a classical witness": verifier_key(CAROL, b"\x04", secret(CLASSICAL).public.raw),
}


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    built = tmp_path_factory.mktemp("c2sp") / "c2sp"
    run("go", "build", "-C", Path(__file__).parent, "-o", built, ".")
    return built


def verify(program: Path, note: str, *keys: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [program, LOG_KEY, *keys], input=note, capture_output=True, encoding="utf-8", check=False
    )


def test_the_library_verifies_both_types_of_cosignature_and_ignores_the_key_line(program: Path) -> None:
    result = verify(program, NOTE, *WITNESS_KEYS.values())
    expected = [f"{'+'.join(key.split('+')[:2])} {int(START.timestamp())}" for key in WITNESS_KEYS.values()]
    assert result.stderr == ""
    assert result.stdout.splitlines() == expected


@pytest.mark.parametrize("key", WITNESS_KEYS.values(), ids=WITNESS_KEYS)
def test_the_library_refuses_a_cosignature_whose_time_was_changed(program: Path, key: str) -> None:
    key_hash = bytes.fromhex(key.split("+")[1])
    blobs = (b64decode(line.split(" ")[2]) for line in NOTE.partition("\n\n")[2].splitlines())
    (blob,) = (blob for blob in blobs if blob.startswith(key_hash))
    changed = blob[:11] + bytes([blob[11] ^ 1]) + blob[12:]
    result = verify(program, NOTE.replace(b64encode(blob).decode(), b64encode(changed).decode()), key)
    assert result.returncode == 1
    assert "invalid signature" in result.stderr
