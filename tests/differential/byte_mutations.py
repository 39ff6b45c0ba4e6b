# SPDX-License-Identifier: Apache-2.0
"""Byte-level mutations, both random and aimed at what lenient parsers of JSON and signed notes accept."""

import re
from collections.abc import Callable, Sequence
from random import Random
from typing import Final

from tests.differential.json_mutations import change_text

type _Respelling = tuple[bytes, bytes | Callable[[re.Match[bytes]], bytes]]
"""A pattern, and what replaces one of its matches."""

_MEMBER: Final = rb'"\w+":(?:"[^"]*"|\w+)'
_NUMBERS: Final = (rb"\1.0", rb"\1e0", rb"\1E+0", rb"0\1", rb"+\1", rb"-\1", b"-0", b"NaN", b"9" * 400)
_ESCAPES: Final = (rb"\\ud800", rb"\\udc00\\ud800", rb"\\ud83d\\ude00", rb"\\u0000", rb"\\x41", rb"\\u00g0")
_NO_TEXT: Final = (b"\xff", b"\xc0\xaf", b"\xed\xa0\x80", b"\xf4\x90\x80\x80", b"\xe2\x80", b"\t", b"\x7f")
JSON: Final[Sequence[_Respelling]] = (
    *((rb"[,:{\[]|\Z|\A", rb"\g<0>" + gap) for gap in (b" ", b"\n", b"\r\t", b"\f", b"\xc2\xa0", b"/**/")),
    *((rb"(?<=:)([0-9]+)(?=[,}])", number) for number in _NUMBERS),
    *((rb'(?<=:")', odd) for odd in (*_ESCAPES, *_NO_TEXT)),
    *((rb"\Z", end) for end in (b"\n", b"\0", b"{}", b",")),
    (rb"\A", b"\xef\xbb\xbf"),
    (rb"(?s)\A.*", rb"[\g<0>]"),
    (rb'(?<=")[a-z_]', lambda letter: b"\\u%04x" % ord(letter[0])),
    (rb'(?<=")[j-o]', lambda letter: b"\\u%04X" % ord(letter[0])),
    (rb"/", rb"\\/"),
    (rb"\\n", rb"\\u000a"),
    (rb"[\]}]", rb",\g<0>"),
    (rb"true|false", lambda word: word[0].title()),
    (_MEMBER, rb"\g<0>,\g<0>"),
    (_MEMBER, lambda member: b'%b,"\\u%04x%b' % (member[0], member[0][1], member[0][2:])),
    (rb"(%b),(%b)" % (_MEMBER, _MEMBER), rb"\2,\1"),
    (rb"/v1", b"/v0"),
)
_DASH: Final = "\N{EM DASH} ".encode()
_STRANGERS: Final = ("x", "", "a+b", "a b", "\x7f", "\x85", "\xa0", "\u180e", "\u200b", "\u2028", "\ufeff")
NOTE: Final[Sequence[_Respelling]] = (
    *((rb"(?m)^[0-9]+$", size) for size in (rb"0\g<0>", rb"+\g<0>", rb"\g<0> ", b"0", b"%d" % 2**53)),
    *((rb"\n", end) for end in (b"", b"\r\n", b"\n\n", b" \n", b"\nmore\n")),
    *((rb"\Z", _DASH + name.encode() + b" AAAAAAA=\n") for name in _STRANGERS),
    *((rb"\Z", _DASH + b"x %b\n" % blob) for blob in (b"AAAAAA==", b"AAAAAAB=", b"AAAAAAA", b"AAAA AAAA")),
    *((rb"\Z", b"".join(_DASH + b"x%d AAAAAAA=\n" % number for number in range(n))) for n in (61, 62)),
    (rb".+\n", rb"\g<0>\g<0>"),
    (rb".+\n", b""),
    (rb"(.+\n)(.+\n)", rb"\2\1"),
    (rb"(.+ .{8}).+\n", rb"\g<0>\1\n"),
    (rb"(.+ .{20})....(.+\n)", rb"\g<0>\1AAAA\2"),
    (rb".+", lambda line: line[0].swapcase()),
)


def respell(data: bytes, ways: Sequence[_Respelling], chance: Random) -> bytes:
    pattern, written = chance.choice(ways)
    matches = [*re.finditer(pattern, data)]
    if not matches:
        return data
    match = chance.choice(matches)
    new = match.expand(written) if isinstance(written, bytes) else written(match)
    return data[: match.start()] + new + data[match.end() :]


def damage(data: bytes, chance: Random) -> bytes:
    at = chance.randrange(len(data) or 1)
    before = data[:at]
    after = data[at + 1 :]
    return chance.choice(
        (
            before + bytes(byte ^ 1 << chance.randrange(8) for byte in data[at : at + 1]) + after,
            before + chance.randbytes(1) + data[at:],
            before + after,
            before,
            before + data[chance.randint(0, len(data)) :],
            change_text(data.decode(errors="replace"), chance).encode(),
        )
    )
