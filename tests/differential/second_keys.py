# SPDX-License-Identifier: Apache-2.0
"""The ML-DSA-44 halves of hybrid keys, and mutations of their listings, signatures, and checkpoint lines."""

from collections.abc import Callable
from functools import cache, lru_cache
from random import Random
from typing import Final, NamedTuple

from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.signatures.mldsa44 import RAW_BYTES, SIGNATURE_BYTES
from quorumseal.proofs.strict_json.values import digest_of
from tests.differential.byte_mutations import damage
from tests.differential.json_mutations import Json, change_text
from tests.harness.documents import witness_name
from tests.harness.keys import second_secret

ED25519_LINE = b"\x04"
MLDSA_LINE = b"\x06"
KEY_LINE = b"\xffquorumseal.dev/key"
_OTHER_LABELS: Final = ("mallory", "carol", "alice/root", "bob/witness", "log", "release-key")
_HINT_BYTES: Final = 84
"""An ML-DSA-44 signature ends with this many bytes of hints, which have exactly one valid encoding."""


class SecondKey(NamedTuple):
    """A second key. In a mutant, its three parts need not belong together."""

    listed: str | None
    """The digest that the root or policy lists."""
    raw: bytes
    sign: Callable[[bytes], bytes]


class Line(NamedTuple):
    """A signature line of a checkpoint, before its hint is computed."""

    name: str
    kind: bytes
    raw: bytes
    content: bytes


@cache
def honest_second_key(label: str) -> SecondKey:
    """Return a second key that remembers its signatures, so that unchanged documents keep their digests."""
    key = second_secret(label)
    return SecondKey(key.digest, key.raw, lru_cache(maxsize=1000)(key.sign))


def odd_second_key(label: str, chance: Random) -> SecondKey:
    """Return a second key that is shared, unlisted, mismatched, or not a valid key at all."""
    honest = honest_second_key(label)
    other = honest_second_key(chance.choice(_OTHER_LABELS))
    raw = chance.choice(
        (honest.raw[:-1], honest.raw + b"\0", b"\0", bytes(RAW_BYTES), _flip(honest.raw, chance))
    )
    return chance.choice(
        (
            other,
            other,
            honest._replace(listed=None),
            honest._replace(listed=other.listed),
            honest._replace(listed=digest_of(b"")),
            honest._replace(raw=other.raw),
            honest._replace(sign=other.sign),
            *[honest._replace(listed=digest_of(raw), raw=raw)] * 3,
        )
    )


def change_second_signature(signature: Json, message: bytes, key: SecondKey, chance: Random) -> Json:
    """Strip, swap, replay, or damage the second signature within one signature of an envelope."""
    other = honest_second_key(chance.choice(_OTHER_LABELS))
    made = key.sign(message)
    seconds = (
        other.raw + other.sign(message),
        other.raw + made,
        key.raw + other.sign(message),
        key.raw + key.sign(message[:-1]),
        key.raw + _flip(made, chance),
        key.raw + made[:-_HINT_BYTES] + _flip(made[-_HINT_BYTES:], chance),
        key.raw + bytes(SIGNATURE_BYTES),
        made + key.raw,
        chance.choice((b"", made, key.raw, key.raw + made[:-1], key.raw + made + b"\0")),
    )
    return chance.choice(
        (
            *[{"keyid": signature["keyid"], "sig": signature["sig"]}] * 3,
            *({**signature, "mldsa44": encode_base64(second)} for second in seconds),
            {**signature, "mldsa44": change_text(signature["mldsa44"], chance)},
            {**signature, "sig": encode_base64(bytes(64))},
        )
    )


def change_lines(lines: list[Line], chance: Random) -> list[Line]:
    """Drop, replace, or add one or two of a hybrid witness's lines, and shuffle them."""
    changed = [*lines]
    for line in chance.sample(lines, chance.choice((1, 1, 2))):
        other = honest_second_key(chance.choice(_OTHER_LABELS)).raw
        odd = chance.choice(
            (
                line._replace(name=witness_name(chance.choice(("alice", "bob", "carol", "mallory")))),
                line._replace(kind=chance.choice((b"\x01", ED25519_LINE, MLDSA_LINE, KEY_LINE, b"\xff"))),
                line._replace(raw=other),
                line._replace(raw=other, content=other),
                line._replace(content=_flip(line.content, chance)),
                line._replace(content=damage(line.content, chance)),
                line._replace(content=line.content[: chance.choice((1, 7, 8, 9, -1))]),
            )
        )
        changed.remove(line)
        changed += chance.choice(([], [odd], [odd], [line, odd], [line, odd]))
    return chance.sample(changed, len(changed))


def _flip(data: bytes, chance: Random) -> bytes:
    return (int.from_bytes(data) ^ 1 << chance.randrange(8 * len(data))).to_bytes(len(data))
