# SPDX-License-Identifier: Apache-2.0
"""Scans source code for host names, risky capabilities, invisible characters, and very long lines.

The scan uses simple patterns and does not parse the code, so a determined attacker can evade it.
"""

import ctypes
import re
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Final

from quorumseal.platforms.libc import LIBC

MAX_ADDRESSES: Final = 5_000
MAX_READABLE_LINE_BYTES: Final = 1_000
_OVERLAP_BYTES: Final = 256

_CODE_SUFFIX: Final = re.compile(
    r"[cm]?[jt]sx?|pyw?|sh|bash|rb|pl|php|ps1|bat|cmd|lua|go|rs|java|kt|c|cc|cpp|h|m4"
)
_TEST: Final = re.compile(r"(?:^|/)(?:tests?|__tests__)/")
_HIDDEN: Final = (
    # U+202A to U+202E and U+2066 to U+2069 reorder the displayed text (the "Trojan Source" attack).
    re.compile(rb"\xe2\x80[\xaa-\xae]"),
    re.compile(rb"\xe2\x81[\xa6-\xa9]"),
    # U+E0000 to U+E01FF can invisibly encode a whole program. The Welsh flag emoji uses six in a row.
    re.compile(rb"\xf3\xa0[\x80-\x87][\x80-\xbf](?:\xf3\xa0[\x80-\x87][\x80-\xbf]){7}"),
    # The variation selectors U+FE00 to U+FE0F can also encode a program. An emoji uses only one.
    re.compile(rb"\xef\xb8[\x80-\x8f](?:\xef\xb8[\x80-\x8f]){2}"),
)
"""The patterns are separate because a regular expression with a fixed prefix is about 100 times faster."""
_MAX_COMMENT_BYTES: Final = 200
_COMMENT: Final = re.compile(rb"\n[ \t]*(?:#|//|/?\*+[^\"'`\n]*$|\"\"\"[A-Z][^\"'`\n]*$)[^\n]*$|<\w+$")
"""Matches a comment or docstring before a URL. A line that starts with ``*`` is code if it has quotes."""
_ADDRESS: Final = re.compile(rb"://([\w-]{1,63}(?:\.[\w-]{1,63}){1,9})")

_PROGRAM_STARTERS: Final = (
    b"child_process", b"subprocess", b"os.system(", b"os.popen(", b"ProcessBuilder", b".getRuntime().exec",
    b"posix_spawn", b"Deno.Command", b"Bun.spawn",
)  # fmt: skip
_EVALUATORS: Final = (b"new Function(", b"marshal.loads(", b"runInThisContext(", b"runInNewContext(")
_EVALUATES: Final = re.compile(rb"(?:eval(?<![\w.]eval)|exec(?<![\w.]exec))\(")
"""Matches calls of ``eval`` and ``exec``, but not method calls such as JavaScript's ``/x/.exec(text)``."""
_CONTACTS: Final = re.compile(
    rb"(?:(?:fetch|urlopen|urlretrieve|request|get|post|sendBeacon|WebSocket)\( ?f?[\"'`]"
    rb"|(?:curl|wget) [^\n:]{0,40})\w{2,5}://\w"
)
"""Matches a URL that is passed directly to a network function, as in the backdoor in @solana/web3.js."""
_EXAMPLE: Final = re.compile(rb"[ \t]*(?:#|//|/?\*|>>>|\.\.\. )")
"""Matches the start of a line that is a comment or an example in a docstring."""
STARTS_PROGRAMS: Final = "starts other programs"
_ABILITIES: Final[dict[str, Callable[[bytes], object]]] = {
    "contacts a fixed network address": lambda code: _has_any(code, (b"://",)) and _contacts_address(code),
    STARTS_PROGRAMS: lambda code: _has_any(code, _PROGRAM_STARTERS),
    "runs text as code": lambda code: (
        _has_any(code, _EVALUATORS) or (_has_any(code, (b"eval(", b"exec(")) and _EVALUATES.search(code))
    ),
}
_strstr: Final = ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_char_p, ctypes.c_char_p)(("strstr", LIBC))


def is_code(name: str) -> bool:
    """Return whether a file name has the extension of a common programming language."""
    return _CODE_SUFFIX.fullmatch(name.rpartition(".")[2]) is not None


def is_test(name: str) -> bool:
    """Return whether a file is in a test directory. Tests often contain URLs that are never contacted."""
    return _TEST.search(name) is not None


class CodeFacts:
    """Scans one source file chunk by chunk. The ``abilities`` set is shared by all files of the artifact."""

    def __init__(self, abilities: set[str]) -> None:
        self._longest_line = MAX_READABLE_LINE_BYTES
        self.has_hidden_text = False
        self.addresses = set[str]()
        self._abilities = abilities
        self._line_begun, self._end = 0, b""

    @property
    def longest_line(self) -> int:
        """The length of the longest line if it exceeds ``MAX_READABLE_LINE_BYTES``, and otherwise 0."""
        return self._longest_line if self._longest_line > MAX_READABLE_LINE_BYTES else 0

    def learn(self, data: bytes) -> None:
        """Scan the next chunk of the file."""
        self._measure_lines(data)
        code = self._end + data  # A URL may begin in one chunk and end in the next.
        self.addresses.update(_find_addresses(code))
        self._abilities |= find_abilities(code, self._abilities)
        self.has_hidden_text = self.has_hidden_text or _has_hidden_text(code)
        self._end = data[-_OVERLAP_BYTES:]

    def _measure_lines(self, data: bytes) -> None:
        """Track the longest line. Skipping the shorter lines is 20 times faster than splitting the text."""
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
    """Yield the host name of each URL in a chunk of code, except for URLs in comments."""
    if _has_any(code, (b"://",)):
        for found in _ADDRESS.finditer(code):
            start = max(0, found.start() - _MAX_COMMENT_BYTES)
            host = found[1].decode("ascii", "replace").lower()
            if not _COMMENT.search(code, start, found.start()):
                yield host


def _contacts_address(code: bytes) -> bool:
    """Return whether code outside comments passes a URL to a network function."""
    lines = (code[max(0, url.start() - _MAX_COMMENT_BYTES) : url.end()] for url in _ADDRESS.finditer(code))
    last_lines = (line.rpartition(b"\n")[2] for line in lines)
    return any(_CONTACTS.search(line) and not _EXAMPLE.match(line) for line in last_lines)


def find_abilities(code: bytes, known: Collection[str]) -> set[str]:
    """Return the risky capabilities in a chunk of code.

    The capabilities in ``known`` are skipped to save time.
    """
    return {ability for ability, has in _ABILITIES.items() if ability not in known and has(code)}


def _has_hidden_text(code: bytes) -> bool:
    return not code.isascii() and any(pattern.search(code) for pattern in _HIDDEN)


def _has_any(code: bytes, words: Iterable[bytes]) -> bool:
    """Return whether the code contains any of the words. C's ``strstr`` is three times faster than ``in``."""
    text = code.replace(b"\0", b"\n")  # strstr stops at a NUL byte, which would hide the rest of the code.
    return any(_strstr(text, word) for word in words)
