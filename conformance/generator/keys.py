# SPDX-License-Identifier: Apache-2.0
"""Conformance cases with unusual keys and signatures in the five signature schemes.

A lenient verifier would accept most of the cases that must be rejected.
"""

from typing import Any, Final

from conformance.generator.edits import Edit, flip_last_bit, swap
from conformance.generator.organization import SMALLEST
from conformance.generator.scene import ACCEPTED, Scene, Table, under
from conformance.generator.signatures import (
    CLIENT,
    ED25519,
    ED25519_TYPE,
    NEUTRAL,
    NEUTRAL_MISSPELT,
    OF_ORDER_8,
    P256,
    P256_TYPE,
    PAGE,
    L,
    N,
    ecdsa,
    integer,
    passkey,
    passkey_of_size,
    point,
    schnorr,
    security_key,
)
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope, Signature
from quorumseal.proofs.signatures.encodings import encode_base64
from tests.harness.documents import START, PolicyFixture, approval, signer
from tests.harness.keys import key

SCALAR: Final = 2**200 + 1
PUBLIC: Final = point(SCALAR)
OF_ED25519 = key("alice")
OF_P256 = key("alice/p256")
ED25519_PREFIX = ED25519.public.spki[:-32]
P256_PREFIX = P256.public.spki[:-65]
ODD_Y: Final = P256.public.raw[-1] & 1


def _listing(listed: Key) -> Scene:
    """Return a scene whose policy lists this key for bob, and in which alice's approval is sufficient."""
    bob = replace(signer("bob", "engineering"), keys=(listed,))
    signers = SMALLEST.signers_with(signer("alice/2", "engineering"), bob)
    policy = replace(SMALLEST.policy, signers=signers)
    return under(PolicyFixture.create_first(SMALLEST.root, policy, "alice")).ask().approve("alice/2")


def _signed(listed: Key, sign: Edit) -> Scene:
    """Return a scene in which bob also approves. One invalid signature invalidates the whole ceremony."""
    scene = _listing(listed)
    payload = approval("bob", scene.asked, START, "engineering").payload
    made = sign(b"DSSEv1 28 application/vnd.in-toto+json %d %b" % (len(payload), payload))
    return scene.add(Envelope(payload=payload, signatures=(Signature(keyid=listed.id, sig=made),))).commit()


def _then(sign: Edit, edit: Edit) -> Edit:
    return lambda message: edit(sign(message))


def _public(listed: Key, spki: bytes) -> Key:
    return replace(listed, public=encode_base64(spki))


def _schnorr(public: bytes = PUBLIC, scalar: int = SCALAR, **how: Any) -> Scene:
    return _signed(_public(OF_ED25519, ED25519_PREFIX + public), schnorr(public, scalar, **how))


def _stick(kind: bytes = ED25519_TYPE, application: str = "ssh:", **how: Any) -> Scene:
    return _signed(_stick_key(kind, application), security_key(kind, application=application, **how))


def _stick_key(kind: bytes = ED25519_TYPE, application: str | None = "ssh:") -> Key:
    bare = OF_P256 if kind == P256_TYPE else OF_ED25519
    return replace(bare, scheme=f"security-key-{bare.scheme}", application=application)


def _phone(origin: str = PAGE, **how: Any) -> Scene:
    return _signed(replace(PHONE, application=origin), passkey(origin, **how))


def _client(old: str, new: str) -> Scene:
    return _phone(client=swap(old.encode(), new.encode())(CLIENT.encode()).decode())


def _longer(data: bytes) -> bytes:
    return data + b"\0"


def _padded(number: bytes) -> bytes:
    return b"\0" + number


def _plus_n(number: bytes) -> bytes:
    return integer(int.from_bytes(number) + N)


PHONE: Final = replace(OF_P256, scheme="passkey-ecdsa-p256-sha256", application=PAGE)
ESCAPED_PAGE: Final = PAGE.replace("/", "\\/")
COMPRESSED: Final = bytes.fromhex("3039301306072a8648ce3d020106082a8648ce3d030107032200")

CASES: Final[Table] = {
    ("keys", ACCEPTED): {
        "A key of an unknown scheme is listed": _listing(Key(scheme="ml-dsa-65", public="any text")).commit(),
        "A key of small order is listed": _listing(_public(OF_ED25519, ED25519_PREFIX + NEUTRAL)).commit(),
        "Ed25519 has another nonce than usual": _schnorr(),
        "ECDSA has the low s": _signed(OF_P256, ecdsa()),
        "ECDSA has the high s": _signed(OF_P256, ecdsa(high=True)),
        "A security key is of Ed25519": _stick(),
        "A security key is of P-256": _stick(P256_TYPE),
        "A security key has the longest application": _stick(application="ssh:" + "~" * 64),
        "A security key sets further flags": _stick(flags=0x7F),
        "A passkey signs as usual": _phone(),
        "A passkey is synchronised and counts": _phone(flags=0x1D, counter=2**32 - 1),
        "A passkey has extensions": _phone(flags=0x85, extensions=b"\xa0"),
        "A passkey's client lacks crossOrigin": _client(',"crossOrigin":false', ""),
        "A passkey's client has more members": _client("}", ',"other":"text"}'),
        "A passkey's page has a port": _phone(f"{PAGE}:8443"),
        "A passkey's page is on localhost": _phone("http://localhost:8080"),
        "A passkey's origin has 128 characters": _phone(f"https://{'a' * 63}.{'b' * 48}.example"),
        "A passkey's signature has 1,024 bytes": _signed(PHONE, passkey_of_size(1024)),
        "A passkey's client has a member before crossOrigin": _client(',"cross', ',"other":0,"cross'),
        "A passkey's client ends with white space": _client("}", "} "),
        "A passkey's client is written as on Android": _client(
            '"ORIGIN","crossOrigin":false', f'"{ESCAPED_PAGE}","androidPackageName":"org.mozilla.firefox"'
        ),
        "A passkey's client has another order and white space": _phone(
            client=' { "origin": "ORIGIN",\r\n\t"challenge": "CHALLENGE", "type": "webauthn.get" }\n'
        ),
        "A passkey's client escapes a name": _client('"type"', '"t\\u0079pe"'),
        "A passkey's client escapes its type": _client("webauthn.get", "webauthn\\u002Eget"),
        "A passkey's client has a token binding": _client("{", '{"tokenBinding":{"status":"supported"},'),
        "A passkey's client has other members of every type": _client(
            "}", ',"a":null,"b":[true,-1],"c":"\u00e9","d":{"topOrigin":"x"},"Origin":"x"}'
        ),
        "A passkey's client has 32 levels": _client("}", f',"other":{"[" * 31}{"]" * 31}}}'),
    },
    ("keys", "format.unknown"): {
        "A key of an unknown scheme signs": _signed(replace(OF_ED25519, scheme="ml-dsa-65"), ED25519.sign),
    },
    ("keys", "statement.signature"): {
        "A key is of the other curve than its scheme": _signed(replace(OF_P256, scheme="ed25519"), ecdsa()),
        "A key's base64 has no padding": _signed(
            replace(OF_ED25519, public=OF_ED25519.public[:-1]), ED25519.sign
        ),
        "A key has no prefix": _signed(_public(OF_ED25519, ED25519.public.raw), ED25519.sign),
        "A key has a byte too many": _signed(_public(OF_ED25519, _longer(ED25519.public.spki)), ED25519.sign),
        "A plain key has an application": _signed(replace(OF_ED25519, application="ssh:"), ED25519.sign),
        "A plain key has an empty application": _signed(replace(OF_P256, application=""), ecdsa()),
        "The message is the bare payload": _signed(
            OF_ED25519, lambda text: ED25519.sign(text.split(b" ", 4)[4])
        ),
        "The signature is empty": _signed(OF_ED25519, lambda _: b""),
        "Ed25519 has 65 bytes": _signed(OF_ED25519, _then(ED25519.sign, _longer)),
        "Ed25519 has L added to S": _schnorr(s=L),
        "Ed25519 has the neutral R": _schnorr(nonce=0),
        "Ed25519 has a misspelt R": _schnorr(nonce=0, plus=NEUTRAL_MISSPELT),
        "Ed25519 holds only with the cofactor": _schnorr(plus=OF_ORDER_8),
        "Ed25519 has the neutral key": _schnorr(NEUTRAL, 0),
        "Ed25519 has a misspelt key": _schnorr(NEUTRAL_MISSPELT, 0),
        "Ed25519 has a key of order 8": _schnorr(OF_ORDER_8, 0),
        "Ed25519 has a key of order 8L": _schnorr(point(SCALAR, OF_ORDER_8)),
        "Ed25519 has a key off the curve": _schnorr((2).to_bytes(32, "little"), 0),
        "ECDSA is of another message": _signed(OF_P256, lambda message: ecdsa()(_longer(message))),
        "ECDSA has zero for r and s": _signed(OF_P256, ecdsa(r=lambda _: b"\0", s=lambda _: b"\0")),
        "ECDSA has n added to r": _signed(OF_P256, ecdsa(r=_plus_n)),
        "ECDSA has n added to s": _signed(OF_P256, ecdsa(s=_plus_n)),
        "ECDSA has a needless zero": _signed(OF_P256, ecdsa(r=_padded)),
        "ECDSA lacks the zero before a high s": _signed(
            OF_P256, ecdsa(high=True, s=lambda number: number[1:])
        ),
        "ECDSA has the long form of a length": _signed(OF_P256, _then(ecdsa(), swap(b"\x30", b"\x30\x81"))),
        "ECDSA has a byte after its end": _signed(OF_P256, _then(ecdsa(), _longer)),
        "ECDSA has a key off the curve": _signed(_public(OF_P256, flip_last_bit(P256.public.spki)), ecdsa()),
        "ECDSA has a compressed key": _signed(
            _public(OF_P256, COMPRESSED + bytes([2 + ODD_Y]) + P256.public.raw[1:33]), ecdsa()
        ),
        "ECDSA has a hybrid key": _signed(
            _public(OF_P256, P256_PREFIX + bytes([6 + ODD_Y]) + P256.public.raw[1:]), ecdsa()
        ),
        "A security key was not touched": _stick(flags=0x04),
        "A security key of P-256 was not touched": _stick(P256_TYPE, flags=0),
        "A security key announces extensions": _stick(flags=0x81),
        "A security key signs in another namespace": _stick(namespace=b"git"),
        "A security key signs for another application": _signed(
            _stick_key(), security_key(application="ssh:x")
        ),
        "A security key's application is not of SSH": _stick(application="acme.example"),
        "A security key's application is too long": _stick(application="ssh:" + "~" * 65),
        "A security key has no application": _signed(
            _stick_key(application=None), security_key(application="")
        ),
        "A security key names another type": _signed(_stick_key(), security_key(b"ssh-ed25519")),
        "A security key's counter was changed": _signed(_stick_key(), _then(security_key(), flip_last_bit)),
        "A security key has a byte after its end": _signed(_stick_key(), _then(security_key(), _longer)),
        "A security key's r has a needless zero": _stick(P256_TYPE, r=_padded),
        "A security key signs as a plain key": _signed(_stick_key(), ED25519.sign),
        "A passkey signs as a security key": _signed(PHONE, security_key(P256_TYPE, application=PAGE)),
        "A passkey was not touched": _phone(flags=0x04),
        "A passkey did not verify its owner": _phone(flags=0x01),
        "A passkey announces extensions and has none": _phone(flags=0x85),
        "A passkey has extensions unannounced": _phone(extensions=b"\xa0"),
        "A passkey names another origin": _phone(named="https://evil.example"),
        "A passkey signs for another host": _phone(host="acme.example"),
        "A passkey was asked by another page": _client("ORIGIN", "ORIGIN.evil.example"),
        "A passkey was asked in a frame": _client("false", "true"),
        "A passkey was asked to register": _client("webauthn.get", "webauthn.create"),
        "A passkey has another challenge": _client("CHALLENGE", "CHALLENGEA"),
        "A passkey's client names two origins": _client("}", ',"origin":"https://evil.example"}'),
        "A passkey's client names the right origin last": _client("{", '{"origin":"https://evil.example",'),
        "A passkey's client repeats a name with an escape": _client("}", ',"\\u006frigin":"ORIGIN"}'),
        "A passkey's client repeats crossOrigin": _client("}", ',"crossOrigin":true}'),
        "A passkey's client repeats an ignored name": _client("}", ',"other":{"a":1,"a":1}}'),
        "A passkey's client has a topOrigin": _client("}", ',"topOrigin":"https://evil.example"}'),
        "A passkey's client has a null topOrigin": _client("}", ',"topOrigin":null}'),
        "A passkey's crossOrigin is zero": _client("false", "0"),
        "A passkey's crossOrigin is null": _client("false", "null"),
        "A passkey's crossOrigin is a text": _client("false", '"false"'),
        "A passkey's client has no type": _client('"type":"webauthn.get",', ""),
        "A passkey's client capitalizes origin": _client('"origin"', '"Origin"'),
        "A passkey's client has its origin in another member": _client(
            '"origin":"ORIGIN"', '"other":{"origin":"ORIGIN"}'
        ),
        "A passkey's challenge has padding": _client("CHALLENGE", "CHALLENGE="),
        "A passkey's client is truncated": _client("}", ',"'),
        "A passkey's client has a brace after its end": _client("}", "}}"),
        "A passkey's client is a list": _phone(client=f"[{CLIENT}]"),
        "A passkey's client has a byte order mark": _phone(client=f"\ufeff{CLIENT}"),
        "A passkey's client has a fraction": _client("}", ',"other":1.5}'),
        "A passkey's client has half a surrogate pair": _client("}", ',"other":"\\ud800"}'),
        "A passkey's client is not UTF-8": _phone(client=CLIENT.replace("}", ',"other":"\udcff"}')),
        "A passkey's client has a name that is not ASCII": _client("}", ',"\u00e9":0}'),
        "A passkey's client has 33 levels": _client("}", f',"other":{"[" * 32}{"]" * 32}}}'),
        "A passkey has a byte after its end": _signed(PHONE, _then(passkey(), _longer)),
        "A passkey's signature has 1,025 bytes": _signed(PHONE, passkey_of_size(1025)),
        "A passkey's page is not encrypted": _phone("http://approve.acme.example"),
        "A passkey's page names port 443": _phone(f"{PAGE}:443"),
        "A passkey's page names port 80": _phone("http://localhost:80"),
        "A passkey's page has a path": _phone(f"{PAGE}/"),
        "A passkey's page has a capital": _phone("https://Approve.acme.example"),
        "A passkey's origin has 129 characters": _phone(f"https://{'a' * 63}.{'b' * 49}.example"),
    },
}
