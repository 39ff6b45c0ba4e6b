# SPDX-License-Identifier: Apache-2.0
"""Lists the programs and libraries with which the shipped target commands upload, for ``quorumseal doctor``.

Without this check, a missing tool would be noticed only when the first approved release fails to upload.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

PROGRAMS: Final[Mapping[str, tuple[str, ...]]] = {
    "directory": (),
    "github": ("gh",),
    "image": (),
    "npm": ("npm", "node"),
    "pypi": (),
    "relay": ("git",),
    "signed": (),
}
"""The programs that each kind of target runs, apart from the shell and the standard utilities."""
_LIBRARIES: Final = {"pypi": {"twine": "twine"}}


def list_programs(command: Sequence[str]) -> list[str]:
    """Return the programs that a shipped command runs. For any other command, they are unknown."""
    return [program for kind in _list_kinds(command) for program in PROGRAMS.get(kind, ())]


def list_libraries(command: Sequence[str]) -> dict[str, str]:
    """Return the modules that a shipped command imports, each with the package that provides it."""
    libraries: dict[str, str] = {}
    for kind in _list_kinds(command):
        libraries |= _LIBRARIES.get(kind, {})
    return libraries


def _list_kinds(command: Sequence[str]) -> list[str]:
    """Return the kind of a shipped command, followed by the kinds that it runs in turn."""
    if not command or Path(command[0]).name != "quorumseal-target":
        return []

    match command[1:]:
        case ("relay", registry, *_):
            return ["relay", registry]
        case ("signed", _, _, deliver, *_):
            return ["signed", *_list_kinds(deliver.split())]
    return list(command[1:2])
