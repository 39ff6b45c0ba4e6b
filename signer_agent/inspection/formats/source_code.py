# SPDX-License-Identifier: Apache-2.0
"""Finds the network addresses in source code, and masks the logins of URLs.

The scan is the only heuristic in the review. It does not parse the code, so a determined attacker can evade
it. It stays because careless attackers are the common kind, and because the promise of the review does not
depend on it.

An attacker could disguise a host or a command as a login in order to have it masked. Text therefore counts as
a login only if shells and clients agree that it is one.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

MAX_ADDRESSES: Final = 5_000
_MAX_LOGIN_CHARS: Final = 4_000
_MAX_ADDRESS_BYTES: Final = 4 * _MAX_LOGIN_CHARS

_CODE_SUFFIX: Final = re.compile(
    r"[cm]?[jt]sx?|pyw?|sh|bash|rb|pl|php|ps1|bat|cmd|lua|go|rs|java|kt|c|cc|cpp|h|m4"
)
_TEST: Final = re.compile(r"(?:^|/)(?:tests?|__tests__)/")
_MAX_COMMENT_BYTES: Final = 200
_COMMENT: Final = re.compile(rb"\n[ \t]*(?:#|//|/?\*+[^\"'`\n]*$|\"\"\"[A-Z][^\"'`\n]*$)[^\n]*$|<\w+$")
"""Matches a comment or docstring before a URL. A line that starts with ``*`` is code if it has quotes."""

_LOGIN: Final = rf"(?:[A-Za-z0-9_.~:+=!-]|%[0-9A-Fa-f]{{2}}){{1,{_MAX_LOGIN_CHARS}}}@"
"""A shell expands none of these characters. A second ``@`` is excluded, because clients disagree about it."""
_SCHEME: Final = r"\b(?ai:https?|(?:postgres|postgresql|mysql|mongodb|rediss?|amqps?)(?:\+\w{1,20})?)://"
"""``git`` and ``ssh`` do not belong here, because Git and npm can take their host from before the ``@``."""
_MASK: Final = "MASKED@"
"""The mask is an ordinary login, so imitating it gains nothing. A shell would expand asterisks."""
_HOST: Final = r"[\w-]{1,63}(?:\.[\w-]{1,63}){1,9}"
_ADDRESS: Final = re.compile(rf"://({_LOGIN}[\w.-]{{0,255}}|{_HOST})".encode())


def is_code(name: str) -> bool:
    """Return whether a file name has the extension of a common programming language."""
    return _CODE_SUFFIX.fullmatch(name.rpartition(".")[2]) is not None


def is_test(name: str) -> bool:
    """Return whether a file is in a test directory. Tests often contain URLs that are never contacted."""
    return _TEST.search(name) is not None


def mask_logins(text: str) -> str:
    """Replace the user name and password of each URL in a text."""
    return re.sub(f"({_SCHEME}){_LOGIN}", rf"\1{_MASK}", text)


def mask_address(address: str) -> str:
    """Replace the login of an address that ``scan_addresses`` found."""
    login, _, host = address.rpartition("@")
    return _MASK + host if login else host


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
