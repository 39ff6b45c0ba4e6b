# SPDX-License-Identifier: Apache-2.0
"""Check that the core's scenario tests pass without the add-ons.

Each add-on is removed from a copy of this tree by deleting only its directory and its registry entry.
"""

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
_ALL_SCENARIOS: Final = ("tests/scenarios/commands",)
_ONE_SCENARIO: Final = ("tests/scenarios/commands/test_releasing.py", "-k", "three_people and sqlite")
_SMOKE_TEST: Final = """
import importlib.util, sys
from quorumseal.cli.main import main
from quorumseal.addon_registry import ADD_ONS
from quorumseal.cli.command_table import COMMANDS
for name in sys.argv[1:]:
    assert name not in ADD_ONS and not importlib.util.find_spec(f"quorumseal_addons.{name}"), name
for name in COMMANDS:
    main([*name.split(), "--help"])
"""
"""Checks that the add-ons are gone, and that each command either starts or names the add-on it needs."""


def main() -> int:
    parser = ArgumentParser(prog="scripts/without", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="ADD-ON", help="remove only these add-ons, one at a time")
    parser.add_argument("--deep", action="store_true", help="remove one at a time, and run all scenarios")
    arguments = parser.parse_args()
    if unknown := set(arguments.names) - set(ADD_ONS):
        parser.error(f"there is no add-on {min(unknown)}")
    alone = arguments.names or ([*ADD_ONS] if arguments.deep else [])
    scenarios = _ALL_SCENARIOS if arguments.deep else _ONE_SCENARIO
    rounds = [[name] for name in alone] or [[*ADD_ONS]]
    failed = [", ".join(names) for names in rounds if not _passes_without(names, scenarios)]
    print(f"FAILED without {'; '.join(failed)}" if failed else "The core's scenarios pass.")
    return int(bool(failed))


def _passes_without(names: Collection[str], scenarios: Collection[str]) -> bool:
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

        def passes(*command: str, stdout: int | None = None) -> bool:
            environment = {**os.environ, "PYTHONPATH": scratch}
            ended = subprocess.run(
                [sys.executable, *command], cwd=copy, env=environment, stdout=stdout, check=False
            )
            return ended.returncode == 0

        return passes("-c", _SMOKE_TEST, *names, stdout=subprocess.DEVNULL) and passes(
            "-m", "pytest", f"--basetemp={copy / 'played'}", *scenarios
        )


def _remove_entries(table: Path, names: Collection[str]) -> None:
    """Delete the lines of these add-ons from the ``ADD_ONS`` dictionary in the source file ``table``."""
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
