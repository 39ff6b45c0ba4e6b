# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the small parsers that the kernel uses. The Go verifier shares these inputs, except for ``keys``."""

import json
import re
from base64 import b64decode
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache
from typing import Final

from quorumseal.errors import QuorumsealError, quoted
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.signers import Key, load_key
from quorumseal.kernel.trust_file import read_trust
from quorumseal.proofs.log.cosignature import Cosigner, read_cosignatures
from quorumseal.proofs.log.signed_note import open_checkpoint, sign_note
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json, read_json
from quorumseal.rpc.json_messages import read_object
from quorumseal.terminal.untrusted_text import (
    lookalike_warning,
    quote_untrusted_name,
    shell_quote,
    visible,
)
from tests.fuzz.attacker import Attacker, CompromiseLevel
from tests.fuzz.target import SEEDS, Target, check_honest, check_shown, refusing
from tests.harness import example_org
from tests.harness.keys import secret

_ORIGIN: Final = "log.acme.example/1"
_SECONDS: Final = 1799053260
_NOTE: Final[bytes] = json.loads(
    Attacker(CompromiseLevel.EVERYTHING).seal(b"entry\n<c0 %d alice bob>" % _SECONDS)[1]
)[0]["checkpoint"].encode()


def read_trust_file(data: bytes) -> None:
    """Parse a trust file, and check that the strict JSON parser agrees with Python's ``json`` module."""
    value = read_json(data)
    check_honest(value == json.loads(data) == read_json(canonical_json(value)), value)
    trust = read_trust(data)
    check_honest(trust.to_json().items() <= json.loads(data).items(), trust)


def trust_files() -> list[bytes]:
    trust = example_org.FIRST.trust()
    whole = replace(trust, oldest_policy=trust.root, status_url="https://acme.example/status.json")
    return [write_file(trust), json.dumps(json.loads(write_file(whole)), indent=1).encode()]


def read_checkpoint(data: bytes) -> None:
    """Parse a checkpoint. If the first byte is odd, the text is first signed with the log key."""
    note = data[1:]
    is_stolen = sum(data[:1]) % 2
    if is_stolen:
        text, _, lines = note.partition(b"\n\n")
        note = sign_note(text.decode(errors="replace") + "\n", secret("log"), _ORIGIN) + lines
    checkpoint = open_checkpoint(note, _ORIGIN, [secret("log").public])
    cosigned = read_cosignatures(note, [Cosigner("acme.example/alice", secret("alice/witness").public)])
    check_honest(_NOTE.startswith(checkpoint.text.encode()) or (is_stolen and not cosigned), note)
    check_honest(
        {cosignature.at for cosignature in cosigned} <= {datetime.fromtimestamp(_SECONDS, UTC)}, note
    )


def checkpoints() -> list[bytes]:
    return [b"0" + _NOTE, b"1" + re.sub(rb".* log\..*\n", b"", _NOTE)]


@cache
def signatures() -> list[bytes]:
    """Yield a seed for each scheme: a key in policy format, a newline, and its signature of ``message``."""
    lines = (SEEDS / "signatures.txt").read_bytes().splitlines()
    return [listed + b"\n" + b64decode(signature) for listed, signature in map(bytes.split, lines)]


def _listed(data: bytes) -> Key:
    return read_object(data.partition(b"\n")[0], Key)


@cache
def _honest_keys() -> list[Key]:
    return [*map(_listed, signatures())]


def read_signature(data: bytes) -> None:
    listed = _listed(data)
    if (key := load_key(listed)) is None:
        raise QuorumsealError("key.malformed")
    key.verify(data.partition(b"\n")[2], b"message")
    check_honest(listed in _honest_keys(), listed)


def read_public_key(data: bytes) -> None:
    """Parse a public key in PEM or ssh-agent format, and check that each key has only one encoding."""
    if data.startswith(b"-"):
        check_honest(PublicKey.from_pem(data).to_pem().decode().split() == data.decode().split(), data)
    else:
        check_honest(PublicKey.from_ssh(data).ssh_blob == data, data)


def public_keys() -> list[bytes]:
    keys = [secret(f"alice{suffix}").public for suffix in ("", "/p256", "/stick", "/p256-stick")]
    return [*(key.ssh_blob for key in keys), *(key.to_pem() for key in keys[:2])]


def show_text(data: bytes) -> None:
    data = data[:1000]  # each character is looked at, which is slow under atheris
    texts = [data.decode(errors="surrogateescape")]
    with suppress(UnicodeError):
        texts.append(data.decode("utf-16-be"))  # most bytes are letters of far scripts then
    for text in texts:
        check_shown(*(show(text) for show in (visible, shell_quote, quote_untrusted_name, quoted)))
        lookalike_warning(text)


TARGETS: Final = {
    "trust": Target(refusing(read_trust_file), trust_files),
    "checkpoints": Target(refusing(read_checkpoint), checkpoints),
    "signatures": Target(refusing(read_signature), signatures),
    "keys": Target(refusing(read_public_key), public_keys),
    "texts": Target(
        refusing(show_text), lambda: ["w\u0456dget e\u0301\x1b[2J\u202e\u05d0 \u2713\n".encode()]
    ),
}
