# SPDX-License-Identifier: Apache-2.0
"""Signs the fuzzer's inputs, so that mutations reach the code behind the signature and digest checks.

An input is a template, called a draft. Its first byte selects which keys were stolen. Each of the following
lines can refer to earlier lines with these placeholders:

``<t3>``                  the text of line 3, counted from 0
``<d3>``                  its digest
``<e3 alice bob>``        an envelope of it, signed by these keys
``<c3 SECONDS alice>``    proofs that it is in the log, cosigned by these witnesses
``<k0 alice>``            a key as a policy lists it; ``<i0 alice>`` is its id

The consumer trusts line 0. A line that begins with ``!`` is a status file, and the last line is the bundle.
A key that was not stolen signs only the messages that it signs in ``drafts/``. For other messages, the
signature is made with mallory's key instead, and is therefore invalid. The Go verifier's ``thief_test.go``
implements the same format, so both verifiers share the drafts and the corpus.
"""

import re
from base64 import b64encode
from enum import IntEnum
from functools import cache, lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Final

from nacl.signing import SigningKey

DRAFTS: Final = Path(__file__).parent / "drafts"
_MARK: Final = re.compile(rb"<([tdecki])([0-9]{1,2})((?: [a-z0-9/-]{1,18}){0,6})>")
_MAX_LINE_BYTES: Final = 1 << 17
_ORIGIN: Final = b"log.acme.example/1"
_TYPE: Final = b"application/vnd.in-toto+json"
_SPKI: Final = bytes.fromhex("302a300506032b6570032100")


class CompromiseLevel(IntEnum):
    """Which keys the attacker has stolen. Each level includes the keys of the lower levels."""

    NOTHING = 0
    LOG_KEY = 1
    ALL_BUT_A_QUORUM = 2
    """The keys of all witnesses, of the requester rita, and of the approver bob."""
    EVERYTHING = 3

    def has(self, label: bytes) -> bool:
        if label == b"log":
            return self >= CompromiseLevel.LOG_KEY
        if label in (b"rita", b"bob") or label.endswith(b"/witness"):
            return self >= CompromiseLevel.ALL_BUT_A_QUORUM
        return self is CompromiseLevel.EVERYTHING


class Attacker:
    """Signs drafts with stolen keys, and replays signatures that the owners of the other keys have made."""

    def __init__(
        self, theft: CompromiseLevel, overheard: frozenset[tuple[bytes, bytes]] = frozenset()
    ) -> None:
        self._theft = theft
        self._overheard = overheard
        self.signed = set[tuple[bytes, bytes]]()

    def seal(self, draft: bytes) -> list[bytes]:
        """Replace the placeholders in a draft with digests, signatures, and proofs, and return its lines."""
        lines: list[bytes] = []

        def fill(mark: re.Match[bytes]) -> bytes:
            line = lines[int(mark[2])] if int(mark[2]) < len(lines) else b""
            return self._fill(mark[1], line, mark[3].split())

        for line in draft.split(b"\n"):
            lines.append(_MARK.sub(fill, line)[:_MAX_LINE_BYTES])
        return lines

    def _fill(self, kind: bytes, line: bytes, words: list[bytes]) -> bytes:
        match kind, words:
            case b"d", _:
                return _digest(line)
            case b"e", _:
                return self._envelope(line, words)
            case b"c", [seconds, *witnesses] if seconds.isdigit():
                return self._proofs(line, int(seconds), witnesses)
            case b"k", [label]:
                return b'{"public":"%b","scheme":"ed25519"}' % _public(label)
            case b"i", [label]:
                return _digest(_public(label))
        return line

    def _envelope(self, payload: bytes, labels: list[bytes]) -> bytes:
        message = b"DSSEv1 %d %b %d %b" % (len(_TYPE), _TYPE, len(payload), payload)
        signatures = sorted(
            b'{"keyid":"%b","sig":"%b"}' % (_digest(_public(label)), b64encode(self._sign(label, message)))
            for label in labels
        )
        parts = b64encode(payload), _TYPE, b",".join(signatures)
        return b'{"payload":"%b","payloadType":"%b","signatures":[%b]}' % parts

    def _proofs(self, entry: bytes, seconds: int, witnesses: list[bytes]) -> bytes:
        """Return a proof for a log with two leaves: this entry, and a leaf whose hash is all zeros."""
        root = sha256(b"\1" + sha256(b"\0" + entry).digest() + bytes(32)).digest()
        text = b"%b\n2\n%b\n" % (_ORIGIN, b64encode(root))
        note = text + b"\n" + self._note_line(_ORIGIN, b"log", b"\1", b"", text)
        for witness in witnesses:
            message = b"cosignature/v1\ntime %d\n%b" % (seconds, text)
            name = b"acme.example/%b" % witness
            note += self._note_line(name, witness + b"/witness", b"\4", seconds.to_bytes(8), message)
        return b'[{"checkpoint":"%b","inclusion":["%b"],"index":0}]' % (
            note.replace(b"\n", rb"\n"),
            b"0" * 64,
        )

    def _note_line(self, name: bytes, label: bytes, kind: bytes, time: bytes, message: bytes) -> bytes:
        hint = sha256(name + b"\n" + kind + bytes(_secret(label).verify_key)).digest()[:4]
        return b"\xe2\x80\x94 %b %b\n" % (name, b64encode(hint + time + self._sign(label, message)))

    def _sign(self, label: bytes, message: bytes) -> bytes:
        self.signed.add((label, message))
        is_at_hand = self._theft.has(label) or (label, message) in self._overheard
        return _signature(label if is_at_hand else b"mallory", message)


@cache
def honest_drafts() -> dict[str, bytes]:
    """Return the honest drafts by name, without the first byte that selects the compromise level."""
    return {path.stem: path.read_bytes().removesuffix(b"\n") for path in sorted(DRAFTS.glob("*.txt"))}


@cache
def _overhear() -> frozenset[tuple[bytes, bytes]]:
    owners = Attacker(CompromiseLevel.EVERYTHING)
    for draft in honest_drafts().values():
        owners.seal(draft)
    return frozenset(owners.signed)


def seal(data: bytes) -> tuple[CompromiseLevel, list[bytes]]:
    """Return the compromise level that the first byte selects, and the signed lines of the draft."""
    theft = CompromiseLevel(sum(data[:1]) % len(CompromiseLevel))
    return theft, Attacker(theft, _overhear()).seal(data[1:])


@lru_cache(maxsize=1000)
def _secret(label: bytes) -> SigningKey:
    return SigningKey(sha256(label).digest())


@lru_cache(maxsize=1000)
def _signature(label: bytes, message: bytes) -> bytes:
    return _secret(label).sign(message).signature


def _public(label: bytes) -> bytes:
    return b64encode(_SPKI + bytes(_secret(label).verify_key))


def _digest(data: bytes) -> bytes:
    return b"sha256:" + sha256(data).hexdigest().encode()
