# SPDX-License-Identifier: Apache-2.0
"""Collects what the rules in ``broken_builds`` need to know about the contents of a package's files.

An inventory does not keep those contents, so they are scanned while the package is read. The scans use only
patterns on bytes, and not Python's parser, so their results are the same on every version of Python.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from signer_agent.inspection.formats.source_code import is_auxiliary
from signer_agent.inspection.inventory import BuildClues

MAX_SCANNED_BYTES: Final = 64 << 20
MAX_IMPORTS: Final = 50_000
"""The scans use the reader's time, so they stop at either limit instead of making the package unreadable."""
PEM_ENDINGS: Final = (".pem", ".key")
_MAX_NAME_CHARS: Final = 200

_WINDOWS_SCRIPT: Final = re.compile(rb"#![^\n]{0,500}\r\n")
_PEM_LABEL: Final = re.compile(rb"-----BEGIN ([^\n-]{0,60})")
_PUBLIC_LABELS: Final = (b"CERTIFICATE", b"PUBLIC KEY", b"PUBLIC KEY BLOCK", b"CRL")
_LIBRARY_DIRECTORY: Final = re.compile(r"\A[^/]*\.data/(?:purelib|platlib)/")
_IMPORT: Final = re.compile(rb"\n(?:from ([\w.]{1,200}+) import\b|import ([\w., ]{1,200}+)(?![\w., ]))")
"""Matches an unindented import. An indented one may be conditional, or may run only in a function."""


class ClueCollector:
    """Accumulates the ``BuildClues`` of one artifact."""

    def __init__(self, *, is_wheel: bool) -> None:
        self._is_wheel = is_wheel
        self._windows_scripts = set[str]()
        self._certificates = set[str]()
        self._imports = dict[str, str]()
        self._resolved = set[bytes]()
        self._import_count = 0
        self._scanned_bytes = 0

    def scan(self, name: str, contents: bytes) -> None:
        """Examine the whole contents of one file."""
        if _WINDOWS_SCRIPT.match(contents):
            self._windows_scripts.add(name)

        if name.endswith(PEM_ENDINGS):
            self._scanned_bytes += len(contents)
            # A file that is not scanned gets the benefit of the doubt.
            if self._scanned_bytes > MAX_SCANNED_BYTES or _has_only_certificates(contents):
                self._certificates.add(name)

        is_module = self._is_wheel and name.endswith(".py") and len(name) <= _MAX_NAME_CHARS
        if is_module and not is_auxiliary(name):
            self._scanned_bytes += len(contents)
            if not self._is_exhausted:
                self._add_imports(without_library_directory(name), contents)

    def _add_imports(self, name: str, contents: bytes) -> None:
        packages = name.split("/")[:-1]
        for statement, is_in_string in _find_imports(contents):
            self._import_count += 1 + statement[0].count(b",")
            if self._is_exhausted:
                return
            # Most modules of a package repeat the same imports, which need to be resolved only once.
            if is_in_string or statement[0] in self._resolved:
                continue

            for module in _list_submodules(statement, packages):
                self._imports.setdefault(module, name)
            if not statement[0].startswith(b"\nfrom ."):
                self._resolved.add(statement[0])

    @property
    def _is_exhausted(self) -> bool:
        return self._import_count > MAX_IMPORTS or self._scanned_bytes > MAX_SCANNED_BYTES

    def finish(self, installed_names: Mapping[str, str]) -> BuildClues:
        """Return the clues, given the name that each file in the archive has in the inventory."""
        return BuildClues(
            windows_scripts=frozenset(installed_names[name] for name in self._windows_scripts),
            certificates=frozenset(installed_names[name] for name in self._certificates),
            imports=None if self._is_exhausted else self._imports,
        )


def without_library_directory(name: str) -> str:
    """Return where a wheel's file is installed, if it is below ``purelib`` or ``platlib``."""
    return _LIBRARY_DIRECTORY.sub("", name)


def _has_only_certificates(contents: bytes) -> bool:
    labels = {match[1] for match in _PEM_LABEL.finditer(contents)}
    return bool(labels) and all(label.endswith(_PUBLIC_LABELS) for label in labels)


def _find_imports(contents: bytes) -> Iterator[tuple[re.Match[bytes], bool]]:
    """Yield each line that looks like an import, and whether it seems to be inside a long string."""
    source = b"\n" + contents
    quotes = 0
    counted = 0
    for statement in _IMPORT.finditer(source):
        skipped = source[counted : statement.start()]
        quotes += skipped.count(b'"""') + skipped.count(b"'''")
        counted = statement.end()
        yield statement, quotes % 2 == 1


def _list_submodules(statement: re.Match[bytes], packages: list[str]) -> Iterator[str]:
    """Yield the absolute names that a statement imports, except for top-level modules.

    In ``from a.b import c``, only ``a.b`` counts, because ``c`` need not be a module.
    """
    listed = (statement[1] or statement[2]).decode()
    for item in listed.split(","):
        module = item.strip().partition(" ")[0]  # The rest is "as NAME".
        relative_name = module.lstrip(".")

        if level := len(module) - len(relative_name):
            if level > len(packages) or not relative_name:
                continue
            module = ".".join([*packages[: len(packages) - level + 1], relative_name])
        if "." in module.rstrip("."):
            yield module
