# SPDX-License-Identifier: Apache-2.0
"""Finds the network addresses in source code. This is the only heuristic in the review.

The scan does not parse the code, so a determined attacker can evade it. It stays because careless attackers
are the common kind, and because the promise of the review does not depend on it.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

MAX_ADDRESSES: Final = 5_000
_OVERLAP_BYTES: Final = 256

_CODE_SUFFIX: Final = re.compile(
    r"[cm]?[jt]sx?|pyw?|sh|bash|rb|pl|php|ps1|bat|cmd|lua|go|rs|java|kt|c|cc|cpp|h|m4"
)
_TEST: Final = re.compile(r"(?:^|/)(?:tests?|__tests__)/")
_MAX_COMMENT_BYTES: Final = 200
_COMMENT: Final = re.compile(rb"\n[ \t]*(?:#|//|/?\*+[^\"'`\n]*$|\"\"\"[A-Z][^\"'`\n]*$)[^\n]*$|<\w+$")
"""Matches a comment or docstring before a URL. A line that starts with ``*`` is code if it has quotes."""
_LOGIN: Final = r"[A-Za-z0-9_.~%:@+=!*-]+@"
"""Matches the user name and password of a URL. It has no character that ends a host name, a string, or a word
of a shell command, because a host or a command could otherwise pose as a login in order to be masked."""
_ADDRESS: Final = re.compile(rf"://(?:{_LOGIN})?+[\w-]{{1,63}}(?:\.[\w-]{{1,63}}){{1,9}}".encode())


def is_code(name: str) -> bool:
    """Return whether a file name has the extension of a common programming language."""
    return _CODE_SUFFIX.fullmatch(name.rpartition(".")[2]) is not None


def is_test(name: str) -> bool:
    """Return whether a file is in a test directory. Tests often contain URLs that are never contacted."""
    return _TEST.search(name) is not None


def mask_logins(text: str) -> str:
    """Replace the user name and password of each URL in a text with asterisks."""
    return re.sub(f"://{_LOGIN}", "://***@", text)


def list_addresses(line: str) -> list[str]:
    """Return the addresses in one line of code, in the form in which ``scan_addresses`` reports them."""
    return [_address_of(url) for url in _ADDRESS.finditer(line.encode(errors="replace"))]


def _address_of(url: re.Match[bytes]) -> str:
    """Return a URL's host with its masked login, so that a new login to a known host is a new address."""
    return mask_logins(url[0].decode("ascii")).removeprefix("://").lower()


def scan_addresses(chunks: Iterable[bytes], addresses: set[str]) -> Iterator[bytes]:
    """Yield the chunks of a file, and add the address of each URL outside a comment to ``addresses``."""
    overlap = b""
    for data in chunks:
        code = overlap + data
        overlap = data[-_OVERLAP_BYTES:]  # A URL may begin in one chunk and end in the next.

        if len(addresses) < MAX_ADDRESSES:
            for url in _ADDRESS.finditer(code):
                context_start = max(0, url.start() - _MAX_COMMENT_BYTES)
                if not _COMMENT.search(code, context_start, url.start()):
                    addresses.add(_address_of(url))

        yield data
