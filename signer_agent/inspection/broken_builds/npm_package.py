# SPDX-License-Identifier: Apache-2.0
"""Checks the files that an npm package's manifest names: its entry points, its types, and its commands."""

import posixpath
from collections.abc import Iterator
from typing import Final

from quorumseal.record.finding_types import WINDOWS_LINE_ENDING
from quorumseal.record.severity import Severity
from signer_agent.inspection.installers.npm import read_manifest
from signer_agent.inspection.inventory import Inventory
from signer_agent.inspection.observations import Observation, observe

_MODULE_ENDINGS: Final = ("", ".js", ".json", ".node", "/index.js", "/index.json", "/index.node")
_DECLARATION_ENDINGS: Final = ("", ".d.ts", ".ts", "/index.d.ts", "/index.ts")
_ENDINGS_BY_FIELD: Final = {
    "main": _MODULE_ENDINGS,
    "types": _DECLARATION_ENDINGS,
    "typings": _DECLARATION_ENDINGS,
    "bin": ("",),
    "exports": ("",),
}
"""The fields that name files, each with what Node.js or TypeScript may add to a path in order to find it."""
_MAX_PATH_CHARS: Final = 1_000


def find_absent_files(package: Inventory) -> dict[str, str] | None:
    """Map each absent path that the manifest names to its field, or return None if it cannot be read."""
    manifest = read_manifest(package.texts.get("package.json", ""))
    if not manifest and "package.json" in package.files:
        return None

    absent: dict[str, str] = {}
    for field, endings in _ENDINGS_BY_FIELD.items():
        if endings is _DECLARATION_ENDINGS and "typesVersions" in manifest:
            continue  # That field sends TypeScript to other files.

        for path in _list_paths(manifest.get(field)):
            is_pattern = field == "exports" and ("*" in path or path.endswith("/"))
            exists = any(_normalize(path + ending) in package.files for ending in endings)
            if not is_pattern and not exists:
                absent.setdefault(_normalize(path), f'named by "{field}" in package.json')
    return absent


def check_line_endings(package: Inventory) -> Iterator[Observation]:
    """Warn about each command whose interpreter's name would end with a carriage return."""
    manifest = read_manifest(package.texts.get("package.json", ""))
    commands = {_normalize(path) for path in _list_paths(manifest.get("bin"))}

    if broken := sorted(commands & package.clues.windows_scripts):
        message = "The first line of these commands has a Windows line ending, which fails on Linux and macOS"
        yield observe(Severity.WARNING, WINDOWS_LINE_ENDING, message, broken)


def _list_paths(value: object) -> Iterator[str]:
    """Yield every string in a field's value. This does not recurse, because ``exports`` can nest deeply."""
    pending = [value]
    while pending:
        match pending.pop():
            # A URL names no file, and its login would not be masked once it was normalized.
            case str(path) if 0 < len(path) <= _MAX_PATH_CHARS and "://" not in path:
                yield path
            case dict(members):
                pending.extend(members.values())
            case list(items):
                pending.extend(items)


def _normalize(path: str) -> str:
    """Return the name that a path has in an inventory, such as ``bin/cli.js`` for ``./bin/cli.js``."""
    return posixpath.normpath(path).lstrip("/")
