# SPDX-License-Identifier: Apache-2.0
"""Finds the modules that a wheel's scripts run, or that its own code imports, but that the wheel lacks."""

import re
from collections.abc import Iterator
from typing import Final

from signer_agent.inspection.formats.build_clues import without_library_directory
from signer_agent.inspection.inventory import Inventory

_MODULE_FILE: Final = re.compile(r"([^.]+)\.(?:pyi?|pyc|(?:[^/]*\.)?(?:so|pyd))")
"""Matches a module's file. A compiled module can have a tag in its name, as in ``speedups.abi3.so``."""
_ENTRY_POINTS: Final = re.compile(r"[^/]*\.dist-info/entry_points\.txt")
_SCRIPT_SECTIONS: Final = ("[console_scripts]", "[gui_scripts]")
_SCRIPT_MODULE: Final = re.compile(r"[ \t]*([A-Za-z0-9_.]{1,200})[ \t]*(?::|\[|\Z)")


class _Modules:
    """The modules in a wheel, by their dotted names."""

    def __init__(self, wheel: Inventory) -> None:
        self._files = set[str]()
        self._directories = set[str]()

        for name in wheel.files:
            module_file = _MODULE_FILE.fullmatch(without_library_directory(name))
            if module_file is None:
                continue

            module = module_file[1].replace("/", ".")
            self._files.add(module)
            directory = module.rpartition(".")[0]
            while directory and directory not in self._directories:
                self._directories.add(directory)
                directory = directory.rpartition(".")[0]

    def is_own(self, module: str) -> bool:
        """Return whether a module belongs to a regular package of the wheel. Others share a namespace."""
        top_level = module.partition(".")[0]
        return f"{top_level}.__init__" in self._files

    def lacks(self, module: str) -> bool:
        """Return whether a module is absent. One below a plain module, like ``six.moves``, is made later."""
        if module in self._directories:
            return False

        while module:
            if module in self._files:
                return False
            module = module.rpartition(".")[0]
        return True


def find_absent_modules(wheel: Inventory) -> dict[str, str] | None:
    """Map each module that the wheel needs and lacks to what needs it, or return None if that is unknown."""
    if wheel.clues.imports is None:
        return None

    modules = _Modules(wheel)

    absent = {}
    for module, importer in wheel.clues.imports.items():
        if modules.is_own(module) and modules.lacks(module):
            absent[module] = f"imported by {importer}"
    for module in _list_script_modules(wheel):
        if modules.lacks(module):
            absent[module] = "run by a script in entry_points.txt"
    return absent


def _list_script_modules(wheel: Inventory) -> Iterator[str]:
    """Yield the module of each script, such as ``widget.cli`` for ``widget = widget.cli:main``."""
    for name in filter(_ENTRY_POINTS.fullmatch, wheel.texts):
        section = ""
        for line in map(str.strip, wheel.texts[name].split("\n")):
            if line.startswith("["):
                section = line
            elif section in _SCRIPT_SECTIONS and not line.startswith(("#", ";")):
                _, _, target = line.partition("=")
                if module := _SCRIPT_MODULE.match(target):
                    yield module[1]
