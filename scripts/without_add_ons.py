# SPDX-License-Identifier: Apache-2.0
"""Take add-ons out of a copy of this tree, by directory and entry alone, and play the core's stories there."""

import ast
import os
import shutil
import subprocess
import sys
from argparse import ArgumentParser
from collections.abc import Collection
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.addon_registry import ADD_ONS

_PROJECT: Final = Path(__file__).parents[1]
_COPIED: Final = (
    "quorumseal",
    "coordinator",
    "signer_agent",
    "quorumseal_addons",
    "tests/harness",
    "tests/scenarios",
)
_ALL_STORIES: Final = ("tests/scenarios/commands",)
_ONE_STORY: Final = ("tests/scenarios/commands/test_releasing.py", "-k", "three_people and sqlite")
_LOOK_AROUND: Final = """
import importlib.util, sys
from quorumseal.cli.main import main
from quorumseal.addon_registry import ADD_ONS
from quorumseal.cli.command_table import COMMANDS
for name in sys.argv[1:]:
    assert name not in ADD_ONS and not importlib.util.find_spec(f"quorumseal_addons.{name}"), name
for name in COMMANDS:
    main([*name.split(), "--help"])
"""
"""They are gone, and each command that stays starts, or says which add-on it lacks."""


def main() -> int:
    parser = ArgumentParser(prog="scripts/without", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="ADD-ON", help="take out only these, one after the other")
    parser.add_argument("--deep", action="store_true", help="all stories, and each add-on alone")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - set(ADD_ONS):
        parser.error(f"there is no add-on {min(unknown)}")
    alone = arguments.names or ([*ADD_ONS] if arguments.deep else [])
    stories = _ALL_STORIES if arguments.deep else _ONE_STORY
    rounds = [[each] for each in alone] or [[*ADD_ONS]]
    failed = [", ".join(names) for names in rounds if not _passes_without(names, stories)]
    print(f"FAILED without {'; '.join(failed)}" if failed else "The core's stories pass.")
    return int(bool(failed))


def _passes_without(names: Collection[str], stories: Collection[str]) -> bool:
    print(f"== without {', '.join(names)}", flush=True)
    with TemporaryDirectory() as scratch:
        copy = Path(scratch)
        for directory in _COPIED:
            shutil.copytree(_PROJECT / directory, copy / directory)
        for file in ("pyproject.toml", "tests/__init__.py", "tests/conftest.py"):
            shutil.copy(_PROJECT / file, copy / file)
        for name in names:
            shutil.rmtree(copy / "quorumseal_addons" / name)
        _remove_entries(copy / "quorumseal/addon_registry.py", names)

        def passes(*words: str, stdout: int | None = None) -> bool:
            environment = {**os.environ, "PYTHONPATH": scratch}
            ended = subprocess.run(
                [sys.executable, *words], cwd=copy, env=environment, stdout=stdout, check=False
            )
            return ended.returncode == 0

        return passes("-c", _LOOK_AROUND, *names, stdout=subprocess.DEVNULL) and passes(
            "-m", "pytest", f"--basetemp={copy / 'played'}", *stories
        )


def _remove_entries(table: Path, names: Collection[str]) -> None:
    """Delete their lines, as a person would."""
    text = table.read_text()
    (entries,) = (
        stmt.value
        for stmt in ast.parse(text).body
        if isinstance(stmt, ast.AnnAssign) and ast.unparse(stmt.target) == "ADD_ONS"
        if isinstance(stmt.value, ast.Dict)
    )
    lines = text.splitlines(keepends=True)
    for key, entry in reversed([*zip(entries.keys, entries.values, strict=True)]):
        if isinstance(key, ast.Constant) and key.value in names:
            del lines[key.lineno - 1 : entry.end_lineno]
    table.write_text("".join(lines))


if __name__ == "__main__":
    sys.exit(main())
