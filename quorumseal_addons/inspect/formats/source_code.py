# SPDX-License-Identifier: Apache-2.0
"""What a reader learns from code: its addresses, its abilities, and what people cannot read in it."""

import ctypes
import re
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

MAX_ADDRESSES: Final = 5_000
MAX_READABLE_LINE_BYTES: Final = 1_000
_OVERLAP_BYTES: Final = 256

_CODE_SUFFIX: Final = re.compile(
    r"[cm]?[jt]sx?|pyw?|sh|bash|rb|pl|php|ps1|bat|cmd|lua|go|rs|java|kt|c|cc|cpp|h|m4"
)
_TEST: Final = re.compile(r"(?:^|/)(?:tests?|__tests__)/")
_HIDDEN: Final = (
    re.compile(rb"\xe2\x80[\xaa-\xae]"),  # U+202A to U+202E turn text around, and so do
    re.compile(rb"\xe2\x81[\xa6-\xa9]"),  # U+2066 to U+2069
    re.compile(rb"\xf3\xa0[\x80-\x87][\x80-\xbf](?:\xf3\xa0[\x80-\x87][\x80-\xbf]){7}"),
    # a whole program can be written in U+E0000 to U+E01FF, while the flag of Wales has six of them,
    re.compile(rb"\xef\xb8[\x80-\x8f](?:\xef\xb8[\x80-\x8f]){2}"),  # or in U+FE00 to U+FE0F; an emoji has one
)
"""Apart: the first bytes of an expression that are always the same make it a hundred times as fast."""
_MAX_COMMENT_BYTES: Final = 200
_COMMENT: Final = re.compile(rb"\n[ \t]*(?:#|//|/?\*+[^\"'`\n]*$|\"\"\"[A-Z][^\"'`\n]*$)[^\n]*$|<\w+$")
"""A comment or description before an address.  Code can begin with ``*``, too, but then has quotes."""
_ADDRESS: Final = re.compile(rb"://([\w-]{1,63}(?:\.[\w-]{1,63}){1,9})")

_PROGRAM_STARTERS: Final = (
    b"child_process", b"subprocess", b"os.system(", b"os.popen(", b"ProcessBuilder", b".getRuntime().exec",
    b"posix_spawn", b"Deno.Command", b"Bun.spawn",
)  # fmt: skip
_EVALUATORS: Final = (b"new Function(", b"marshal.loads(", b"runInThisContext(", b"runInNewContext(")
_EVALUATES: Final = re.compile(rb"(?:eval(?<![\w.]eval)|exec(?<![\w.]exec))\(")
"""But not JavaScript's ``/x/.exec(text)``."""
_ABILITIES: Final[dict[str, Callable[[bytes], object]]] = {
    "starts other programs": lambda code: _has_any(code, _PROGRAM_STARTERS),
    "runs text as code": lambda code: (
        _has_any(code, _EVALUATORS) or (_has_any(code, (b"eval(", b"exec(")) and _EVALUATES.search(code))
    ),
}
_strstr: Final = ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_char_p, ctypes.c_char_p)(
    ("strstr", ctypes.CDLL(None))
)


def is_code(name: str) -> bool:
    return _CODE_SUFFIX.fullmatch(name.rpartition(".")[2]) is not None


def is_test(name: str) -> bool:
    """Return whether a file is one of the tests: these name addresses that nothing calls."""
    return _TEST.search(name) is not None


class CodeFacts:
    """What is learnt from code, piece by piece; ``abilities`` are those of all files."""

    def __init__(self, abilities: set[str]) -> None:
        self._longest_line = MAX_READABLE_LINE_BYTES
        self.has_hidden_text = False
        self.addresses = set[str]()
        self._abilities = abilities
        self._line_begun, self._end = 0, b""

    @property
    def longest_line(self) -> int:
        return self._longest_line if self._longest_line > MAX_READABLE_LINE_BYTES else 0

    def learn(self, data: bytes) -> None:
        self._measure_lines(data)
        code = self._end + data  # an address may begin in one piece and end in the next
        self.addresses.update(_find_addresses(code))
        self._abilities |= find_abilities(code, self._abilities)
        self.has_hidden_text = self.has_hidden_text or _has_hidden_text(code)
        self._end = data[-_OVERLAP_BYTES:]

    def _measure_lines(self, data: bytes) -> None:
        """Look only where a line could be longer than the longest so far: 20 times as fast as splitting."""
        end = data.find(b"\n")
        longest = max(self._longest_line, self._line_begun + (end if end >= 0 else len(data)))
        while end >= 0 and end + longest < len(data):
            start = end + 1
            end = data.rfind(b"\n", start, start + longest + 1)
            if end < 0:
                end = data.find(b"\n", start + longest)
                longest = (end if end >= 0 else len(data)) - start
        last = data.rfind(b"\n")
        self._line_begun = len(data) - 1 - last if last >= 0 else self._line_begun + len(data)
        self._longest_line = longest


def _find_addresses(code: bytes) -> Iterator[str]:
    """Yield each host that a piece of code names in an address, but for those in comments."""
    if _has_any(code, (b"://",)):
        for found in _ADDRESS.finditer(code):
            start = max(0, found.start() - _MAX_COMMENT_BYTES)
            host = found[1].decode("ascii", "replace").lower()
            if not _COMMENT.search(code, start, found.start()):
                yield host


def find_abilities(code: bytes, known: Collection[str]) -> set[str]:
    """Return what a piece of code can do that attacks need, but for what is known: searching takes time."""
    return {ability for ability, has in _ABILITIES.items() if ability not in known and has(code)}


def _has_hidden_text(code: bytes) -> bool:
    return not code.isascii() and any(pattern.search(code) for pattern in _HIDDEN)


def _has_any(code: bytes, words: Iterable[bytes]) -> bool:
    """Search as C does: three times as fast as ``in``, with which this took longer than unpacking."""
    text = code.replace(b"\0", b"\n")  # C would stop there, and what follows would be hidden
    return any(_strstr(text, word) for word in words)
