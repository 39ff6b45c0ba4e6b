# SPDX-License-Identifier: Apache-2.0
"""Keys that make unusual or malformed signatures, which a lenient verifier might still accept."""

from base64 import urlsafe_b64encode
from collections.abc import Callable
from functools import cache, lru_cache
from hashlib import sha256, sha512
from itertools import count
from random import Random
from typing import Final

from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from nacl.bindings import crypto_core_ed25519_add as add_points
from nacl.bindings import crypto_scalarmult_ed25519_base_noclamp as times_base

from quorumseal.frozen import Frozen
from quorumseal.proofs.signatures.encodings import encode_base64, ssh_string
from quorumseal.proofs.strict_json.values import digest_of
from tests.differential.byte_mutations import JSON, damage, respell
from tests.differential.json_mutations import Json, change_text
from tests.differential.second_keys import SecondKey
from tests.harness.authenticators import PAGE
from tests.harness.keys import key, secret

_P = 2**255 - 19
_L = 2**252 + 27742317777372353535851937790883648493
_N: Final = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
_ORDER_8: Final = 0x7A03AC9277FDC74EC6CC392CFA53202A0F67100D760B3CBA4FD84D3D706A17C7
_NEUTRAL, *_TORSION = (y.to_bytes(32, "little") for y in (1, _P - 1, 0, _ORDER_8, _P - _ORDER_8))
_MISSPELT: Final = [y.to_bytes(32, "little") for y in (_P, _P + 1, 1 + 2**255, _P + 1 + 2**255, 2)]
_PASSKEY: Final = "passkey-ecdsa-p256-sha256"
_SSH_TYPES: Final = {
    "security-key-ed25519": b"sk-ssh-ed25519@openssh.com",
    "security-key-ecdsa-p256-sha256": b"sk-ecdsa-sha2-nistp256@openssh.com",
    _PASSKEY: b"webauthn-sk-ecdsa-sha2-nistp256@openssh.com",
}
_ASPECTS: Final = {
    "ed25519": "none listing point point nonce scalar bytes",
    "ecdsa-p256-sha256": "none listing point scalar integer der bytes",
    "security-key-ed25519": "none listing point nonce scalar bytes application flags flags type",
    "security-key-ecdsa-p256-sha256": "none listing point scalar integer bytes application flags flags type",
    _PASSKEY: "none listing point scalar integer bytes application flags flags type client client client",
}
"""What can be odd under each scheme."""
_PAGES: Final = (
    *(f"{PAGE}:{port}" for port in (443, 80, 8443, 0, "08443", 99999, 100000)),
    *(f"https://{'a' * 60}.{'b' * length}" for length in (59, 60)),
    *(f"https://{host}" for host in ("a" * 63, "a" * 64, "a-.example", "a.example.", "A.example", "a/", "")),
    *("http://localhost", "http://localhost:8080", "http://localhost:80", "http://a.example", f"{PAGE}\n"),
)
_CLIENT_ENDS: Final = (
    *(b"}", b"", b"} ", b',"crossOrigin":true}', b',"topOrigin":"x"}', b',"crossOrigin":false,}'),
    *(b',"crossOrigin":false,"%b' % rest for rest in (b"", b'more":1}', b"\xff", b'crossOrigin":true}')),
    *(b',"crossOrigin":%b}' % value for value in (b"0", b"null", b'"false"', b"[]")),
    *(b',"more":%b}' % value for value in (b"null", b"1.5", b"-0", b'{"a":1,"a":1}', b'"\xc3\xa9"')),
    *(b',"more":%b%b}' % (b"[" * depth, b"]" * depth) for depth in (31, 32)),
    *(b',"topOrigin":null}', b',"origin":"https://evil.example"}', b',"\xc3\xa9":1}'),
    # These make signatures of about 1,024 bytes.
    *(b',"more":"'.ljust(length, b"x") + b'"}' for length in range(666, 682)),
)


class MalformedSigner(Frozen, eq=False):
    """A public key as a policy lists it, together with the means to sign for that key."""

    listed: Json
    bare: bytes
    sign: Callable[[bytes], bytes]
    second: SecondKey | None = None

    @property
    def id(self) -> str:
        return digest_of(self.listed["public"].encode())


@cache
def honest_pen(label: str) -> MalformedSigner:
    sign = lru_cache(maxsize=1000)(secret(label).sign)
    return MalformedSigner(listed=key(label).to_json(), bare=secret(label).public.raw, sign=sign)


def odd_pen(label: str, chance: Random) -> MalformedSigner:
    signs_notes = label == "log" or label.endswith("/witness")
    scheme = chance.choice([*_ASPECTS, _PASSKEY, *["ed25519"] * (12 if signs_notes else 1)])
    odd = _OddKey(scheme, chance)
    return MalformedSigner(listed=odd.listing(), bare=odd.point, sign=odd.sign)


class _OddKey:
    """A key with exactly one unusual property, so that no other defect can mask that property."""

    def __init__(self, scheme: str, chance: Random) -> None:
        self._scheme = scheme
        self._chance = chance
        self._aspect = chance.choice(_ASPECTS[scheme].split())
        self._is_edwards = scheme.endswith("ed25519")
        self._honest = secret("odd" if self._is_edwards else "odd/p256")
        if self._is_edwards:
            scalar = chance.randrange(1, _L)
            point = times_base(scalar.to_bytes(32, "little"))
            mixed = [(scalar, add_points(point, torsion)) for torsion in _TORSION]
            small = [(0, small_point) for small_point in (_NEUTRAL, *_TORSION, *_MISSPELT)]
            self._scalar, self.point = self._pick("point", (scalar, point), *mixed, *mixed, *small)
        else:
            point = self._honest.public.raw
            parity = point[-1] & 1
            off_curve = point[:-1] + bytes([point[-1] ^ 1])
            compressed = bytes([2 + parity]) + point[1:33]
            hybrid = bytes([6 + parity]) + point[1:]
            self.point = self._pick("point", point, off_curve, compressed, hybrid, b"\4" + bytes(64), b"\0")
        if scheme == _PASSKEY:
            self._application = self._pick("application", PAGE, *_PAGES)
        else:
            others = ("", "ssh", "ssh:x", "ssh: ", "ssh:\n", "ssh:\xe9", "ssh:" + "x" * 64, "ssh:" + "x" * 65)
            self._application = self._pick("application", "ssh:", *others)

    def _pick[T](self, aspect: str, usual: T, *odd: T) -> T:
        return self._chance.choice(odd) if aspect == self._aspect else usual

    def listing(self) -> Json:
        spki = self._honest.public.spki.removesuffix(self._honest.public.raw) + self.point
        bare = {"scheme": self._scheme, "public": encode_base64(spki)}
        usual = bare | {"application": self._application} if self._scheme in _SSH_TYPES else bare
        publics = [change_text(bare["public"], self._chance) for _ in range(4)]
        publics += [
            encode_base64(encoding) for encoding in (spki + b"\0", self.point, damage(spki, self._chance))
        ]
        return self._pick(
            "listing",
            usual,
            bare,
            *(usual | {"public": public} for public in publics),
            *(usual | {"application": application} for application in ("", "ssh:")),
            *(
                usual | {"scheme": other_scheme}
                for other_scheme in ("ml-dsa-65", self._chance.choice([*_ASPECTS]))
            ),
        )

    def sign(self, message: bytes) -> bytes:
        made = self._as_authenticator(message) if self._scheme in _SSH_TYPES else self._sign_bare(message)
        return self._pick("bytes", made, made + b"\0", made[:-1], b"", damage(made, self._chance))

    def _sign_bare(self, message: bytes) -> bytes:
        return self._sign_edwards(message) if self._is_edwards else self._sign_p256(message)

    def _sign_edwards(self, message: bytes) -> bytes:
        """Try nonces until the challenge is divisible by 8, which cancels the key's small-order component."""
        for nonce in count(self._chance.randrange(1, _L // 2)):
            point = times_base(nonce.to_bytes(32, "little"))
            mixed = (nonce, add_points(point, self._chance.choice(_TORSION)))
            small = (0, self._chance.choice((*_TORSION, *_MISSPELT)))
            r, point = self._pick("nonce", (nonce, point), mixed, small, (0, _NEUTRAL))
            challenge = int.from_bytes(sha512(point + self.point + message).digest(), "little") % _L
            if self._aspect != "point" or challenge % 8 == 0:
                s = (r + challenge * self._scalar) % _L
                return point + self._pick("scalar", s, s + _L, s + 8 * _L, s + 2**255).to_bytes(32, "little")
        raise AssertionError

    def _sign_p256(self, message: bytes) -> bytes:
        r, s = decode_dss_signature(self._honest.sign(message))
        numbers = self._pick("scalar", (r, s), *[(r, _N - s)] * 3, (r, s + _N), (r + _N, s), (0, 0), (r, _N))
        first, second = (number.to_bytes(number.bit_length() // 8 + 1) for number in numbers)
        first = self._pick("integer", first, b"\0" + first, first.lstrip(b"\0"), b"")
        if self._scheme in _SSH_TYPES:
            return ssh_string(first) + ssh_string(second)
        body = b"".join(bytes([2, len(integer)]) + integer for integer in (first, second))
        return self._pick(
            "der",
            bytes([0x30, len(body)]) + body,
            bytes([0x30, 0x81, len(body)]) + body,
            b"\x30\x80" + body + b"\0\0",
            bytes([0x30, len(body) + 2]) + body + b"\5\0",
            r.to_bytes(32) + s.to_bytes(32),
        )

    def _as_authenticator(self, message: bytes) -> bytes:
        data = b"SSHSIG" + b"".join(
            map(ssh_string, (b"quorumseal", b"", b"sha512", sha512(message).digest()))
        )
        head = bytes([self._pick("flags", 5, *range(256))]) + self._chance.randbytes(4)
        application = self._application.encode()
        extensions = b""
        rest = b""
        if self._scheme == _PASSKEY:
            extensions = self._pick("flags", b"", b"", b"\xa0")
            challenge = urlsafe_b64encode(data).rstrip(b"=")
            start = b'{"type":"webauthn.get","challenge":"%b","origin":"%b"' % (challenge, application)
            usual = start + b',"crossOrigin":false}'
            others = [usual.replace(b"get", b"create"), *(damage(usual, self._chance) for _ in range(4))]
            others += [respell(usual, JSON, self._chance) for _ in range(20)]
            data = self._pick("client", usual, *others, *(start + end for end in _CLIENT_ENDS))
            origin = self._pick("type", application, application, b"https://evil.example")
            rest = b"".join(map(ssh_string, (origin, data, extensions)))
            application = application.partition(b"://")[2].partition(b":")[0]
        bare = self._sign_bare(sha256(application).digest() + head + extensions + sha256(data).digest())
        kind = self._pick("type", _SSH_TYPES[self._scheme], *_SSH_TYPES.values())
        return ssh_string(kind) + ssh_string(bare) + head + rest
