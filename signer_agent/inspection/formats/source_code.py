# SPDX-License-Identifier: Apache-2.0
"""Finds the network addresses in source code. This is the only heuristic in the review.

The scan does not parse the code, so a determined attacker can evade it. It stays because careless attackers
are the common kind, and because the promise of the review does not depend on it.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from signer_agent.inspection.url_logins import LOGIN, MAX_LOGIN_CHARS, mask_address

MAX_ADDRESSES: Final = 5_000
_MAX_ADDRESS_BYTES: Final = 4 * MAX_LOGIN_CHARS

_CODE_SUFFIX: Final = re.compile(
    r"[cm]?[jt]sx?|pyw?|sh|bash|rb|pl|php|ps1|bat|cmd|lua|go|rs|java|kt|c|cc|cpp|h|m4"
)
_TEST: Final = re.compile(r"(?:^|/)(?:tests?|__tests__)/")
_AUXILIARY: Final = re.compile(r"(?:^|/)(?:\.[^/]*|tests?|__tests__|docs?|examples?|benchmarks?|scripts)/")
_DOCUMENTATION: Final = re.compile(r"-(?:javadoc|groovydoc|scaladoc|docs?)\.(?:jar|zip|tgz|tar\.\w+)\Z")
_MAX_COMMENT_BYTES: Final = 200
_COMMENT: Final = re.compile(rb"\n[ \t]*(?:#|//|/?\*+[^\"'`\n]*$|\"\"\"[A-Z][^\"'`\n]*$)[^\n]*$|<\w+$")
"""Matches a comment or docstring before a URL. A line that starts with ``*`` is code if it has quotes."""
_HOST: Final = r"[\w-]{1,63}(?:\.[\w-]{1,63}){1,9}"
_ADDRESS: Final = re.compile(rf"://({LOGIN}[\w.-]{{0,255}}|{_HOST})".encode())


def is_code(name: str) -> bool:
    """Return whether a file name has the extension of a common programming language."""
    return _CODE_SUFFIX.fullmatch(name.rpartition(".")[2]) is not None


def is_test(name: str) -> bool:
    """Return whether a file is in a test directory. Tests often contain URLs that are never contacted."""
    return _TEST.search(name) is not None


def is_auxiliary(name: str) -> bool:
    """Return whether a file is in a hidden directory, or in one for tests, examples, or the like."""
    return _AUXILIARY.search(name) is not None


def is_documentation(artifact: str) -> bool:
    """Return whether an artifact is named like generated documentation. This may only change an order."""
    return _DOCUMENTATION.search(artifact) is not None


def list_masked_addresses(line: str) -> list[str]:
    """Return the addresses in one line of code as a finding names them."""
    addresses = _ADDRESS.findall(line.encode(errors="replace"))
    return [mask_address(address.decode().lower()) for address in addresses]


def scan_addresses(chunks: Iterable[bytes], addresses: set[str]) -> Iterator[bytes]:
    """Yield the chunks of a file, and add the address of each URL outside a comment to ``addresses``.

    An address includes its login, so that a new login is reported even if its host is known.
    """
    code = b""
    start = 0
    for data in chunks:
        code += data
        # A URL near the end waits for the next chunk, because a truncated token could look like a host.
        end = len(code) - _MAX_ADDRESS_BYTES
        if end > _MAX_COMMENT_BYTES:
            _add_addresses(code, range(start, end), addresses)
            code = code[end - _MAX_COMMENT_BYTES :]
            start = _MAX_COMMENT_BYTES
        yield data

    _add_addresses(code, range(start, len(code)), addresses)


def _add_addresses(code: bytes, positions: range, addresses: set[str]) -> None:
    """Add the addresses that start at one of these positions."""
    if len(addresses) >= MAX_ADDRESSES:
        return

    for url in _ADDRESS.finditer(code, positions.start):
        if url.start() not in positions:
            return
        context_start = max(0, url.start() - _MAX_COMMENT_BYTES)
        if not _COMMENT.search(code, context_start, url.start()):
            addresses.add(url[1].decode().lower())
