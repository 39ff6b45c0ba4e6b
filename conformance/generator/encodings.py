# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for JSON and envelopes (section 5). Most faults are in the bundle's unsigned notes."""

import json
from typing import Any, Final

from conformance.generator.edits import Edit, alter, drop, put, swap
from conformance.generator.organization import SMALLEST, rewritten
from conformance.generator.scene import (
    ACCEPTED,
    BUNDLE,
    SMALL,
    SMALL_RELEASE,
    STATUS,
    TRUST,
    Scene,
    Table,
    under,
)

MAX_MARKS: Final = 250_000
"""The maximum number of commas and opening brackets in a document."""


def _bundle(edit: Edit) -> Scene:
    return SMALL_RELEASE.edit(BUNDLE, edit)


def _trust(edit: Edit) -> Scene:
    return SMALL_RELEASE.edit(TRUST, edit)


def _notes(notes: bytes) -> Scene:
    return _bundle(swap(b'}],"policy":', b'}],"notes":%b,"policy":' % notes))


def _value(value: bytes) -> Scene:
    return _notes(b'{"a":%b}' % value)


def _nested(levels: int) -> Scene:
    lists = levels - 2  # The bundle and its notes account for two levels.
    return _value(b"[" * lists + b"]" * lists)


def _marks(count: int) -> Scene:
    """Pad the bundle to ``count`` commas and opening brackets. None of its strings may contain either."""
    present = sum(map(_value(b"[0]").files[BUNDLE].count, b",[{"))
    pairs, single = divmod(count - present, 2)
    return _value(b"[0" + b",[]" * pairs + b",0" * single + b"]")


def _with_extra_signatures(*others: dict[str, str]) -> Scene:
    """Insert these signatures before alice's signature in the policy's envelope."""
    return _bundle(alter("policy.signatures", lambda alices: [*others, *alices]))


def _stranger(number: int = 0, sig: str = "AAAA") -> dict[str, str]:
    return {"keyid": f"sha256:{number:064x}", "sig": sig}


def _indented(data: bytes) -> bytes:
    return json.dumps(json.loads(data), indent=1).encode()


def _reversed(data: bytes) -> bytes:
    fields: dict[str, Any] = json.loads(data)
    return json.dumps(dict(reversed(fields.items())), separators=(",", ":")).encode()


def _with_line_end(data: bytes) -> bytes:
    return data + b"\n"


CASES: Final[Table] = {
    ("json", ACCEPTED): {
        "Numbers are the greatest and the least": _value(b"[9007199254740991,-9007199254740991,0]"),
        "There are 32 levels": _nested(32),
        "There are 250,000 commas and opening brackets": _marks(MAX_MARKS),
        "Brackets in a text are no levels": _value(b'"\\"%b"' % (b"[" * 40)),
        "A text has every escape": _value(rb'"\"\\\b\t\n\f\r\u0000\u001f"'),
        "A text has what other writers escape": _value('"/<>&\x7f\u2028\ufffd\uffff\U0001f600"'.encode()),
        "Names are sorted by what they mean, not by their escapes": _notes(
            b'{"":0,"\\n":0,"A":0,"a":0,"\x7f":0}'
        ),
        "The trust file is indented": _trust(lambda data: _indented(data).replace(b"\n", b"\r\n") + b"\n"),
        "The trust file's names are in another order": _trust(_reversed),
        "The trust file has a needless escape": _trust(swap(b'"acme"', rb'"\u0061cme"')),
    },
    ("json", "format.unknown"): {
        "The type is judged before the spelling": _bundle(lambda _: b'{ "mediaType": "something else" }\n'),
    },
    ("json", "format.malformed"): {
        "The bundle is empty": _bundle(lambda _: b""),
        "The bundle is cut short": _bundle(lambda data: data[:-1]),
        "A second value follows the trust file": _trust(lambda data: data + b"{}"),
        "The trust file has a byte order mark": _trust(lambda data: b"\xef\xbb\xbf" + data),
        "The trust file is in UTF-16": _trust(lambda data: data.decode().encode("utf-16-le")),
        "The trust file has a name twice": _trust(swap(b"{", b'{"status_required":true,')),
        "The trust file has a name twice by an escape": _trust(swap(b"{", rb'{"\u0073tatus_required":true,')),
        "The trust file has a last comma": _trust(swap(b"}", b",}")),
        "The trust file has a fraction": _trust(swap(b":604800", b":604800.0")),
        "The trust file has an exponent": _trust(swap(b":604800", b":6048e2")),
        "The trust file has minus zero": _trust(swap(b":604800", b":-0")),
        "The trust file has a leading zero": _trust(swap(b":604800", b":0604800")),
        "A text is no UTF-8": _value(b'"\xff"'),
        "A text has an overlong character": _value(b'"\xc0\xaf"'),
        "A text has half a pair as an escape": _value(rb'"\ud800"'),
        "A text has half a pair as bytes": _value(b'"\xed\xa0\x80"'),
        "A text has a bare tab": _value(b'"\t"'),
        "Notes have a name twice": _notes(b'{"a":0,"a":0}'),
        "A number is too great": _value(b"9007199254740992"),
        "A number is too small": _value(b"-9007199254740992"),
        "A number has a fraction": _value(b"0.5"),
        "A number is NaN": _value(b"NaN"),
        "There are 33 levels": _nested(33),
        "There are 250,001 commas and opening brackets": _marks(MAX_MARKS + 1),
        "The bundle has a line end": _bundle(_with_line_end),
        "The bundle has a space": _value(b" 0"),
        "The bundle's names are in another order": _bundle(_reversed),
        "A name is not ASCII": _notes('{"\u00e9":0}'.encode()),
        "A slash is escaped": _value(rb'"\/"'),
        "A letter is escaped": _value(rb'"\u00e9"'),
        "An escape is in upper case": _value(rb'"\u001F"'),
        "A line feed has the long escape": _value(rb'"\u000a"'),
        "The status file has a line end": SMALL_RELEASE.status().edit(STATUS, _with_line_end),
        "A signed request is indented": SMALL.release("alice", edit=_indented),
        "A signed request has a name twice": SMALL.release(
            "alice", edit=swap(b'"version":', b'"version":"0.9","version":')
        ),
        "A signed policy has a line end": under(rewritten(policy=_with_line_end, of=SMALLEST)).release(
            "alice"
        ),
    },
    ("envelopes", ACCEPTED): {"There are 64 signatures": _with_extra_signatures(*map(_stranger, range(63)))},
    ("envelopes", "format.malformed"): {
        "There is no signature": _bundle(put("roots.0.signatures", [])),
        "There are 65 signatures": _with_extra_signatures(*map(_stranger, range(64))),
        "Signatures are out of order": _with_extra_signatures(_stranger(1), _stranger(0)),
        "A keyid stands twice": _with_extra_signatures(_stranger(), _stranger()),
        "A keyid is no digest": _with_extra_signatures({"keyid": "", "sig": "AAAA"}),
        "A signature has an unknown field": _with_extra_signatures({**_stranger(), "cert": ""}),
        "The payload type is another": _bundle(put("policy.payloadType", "application/json")),
        "The payload type is missing": _bundle(drop("policy.payloadType")),
        "Base64 has no padding": _with_extra_signatures(_stranger(sig="AA")),
        "Base64 has spare bits": _with_extra_signatures(_stranger(sig="AB==")),
        "Base64 has the alphabet for addresses": _with_extra_signatures(_stranger(sig="-_-_")),
        "Base64 has a line feed": _with_extra_signatures(_stranger(sig="AAAA\n")),
    },
    ("envelopes", "root.quorum"): {
        "A valid signature stands under another keyid": _bundle(
            put("policy.signatures.0.keyid", _stranger()["keyid"])
        ),
    },
}
