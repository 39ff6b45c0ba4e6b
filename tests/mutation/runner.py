# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: T201 - a program, which prints
"""Run tests/kernel against mutants of the kernel, and fail if the tests detect too few of them.

The tests must kill 95% of the mutants that can be imported, or 85% of a sample. No file is changed: each
mutant runs in a forked process, which exits at the first test failure. The tests are called without pytest,
because starting pytest would take longer than testing most mutants.
"""

import argparse
import ast
import os
import random
import signal
import sys
from collections import Counter
from collections.abc import Callable
from enum import IntEnum
from importlib import import_module
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import CodeType
from typing import Final
from unittest.mock import patch

import pytest

from quorumseal.errors import QuorumsealError
from tests.mutation.mutants import Mutant, find_mutants

PROJECT: Final = Path(__file__).parents[2]
SAMPLE = 40
MAX_PROCESSOR_SECONDS = 30
MIN_KILLED = 0.95
MIN_KILLED_OF_SAMPLE = 0.85
"""The required share of killed mutants. A sample has a lower limit, because its result varies by chance."""


class MutantResult(IntEnum):
    """The result of testing one mutant, which is also the exit code of the forked process."""

    SURVIVED = 0
    KILLED = 10
    """A test got a different result than it expected."""
    CRASHED = 11
    """A test raised an unexpected exception. This also kills the mutant, but says less about the test."""
    FAILED_AT_IMPORT = 12
    TIMED_OUT = -signal.SIGPROF


def _parametrized_arguments(test: object) -> list[dict[str, object]]:
    """Return the keyword arguments of each call that pytest would make for the ``parametrize`` markers."""
    calls: list[dict[str, object]] = [{}]
    for marker in getattr(test, "pytestmark", ()):
        if marker.name == "parametrize":
            names, rows = marker.args
            if isinstance(names, str):
                names = [names]
                rows = [[value] for value in rows]
            calls = [call | dict(zip(names, row, strict=True)) for call in calls for row in rows]
    return calls


def run_tests(module: Path) -> MutantResult:
    """Run the kernel's tests until one fails, starting with the tests of the mutated module."""
    files = sorted(PROJECT.glob("tests/kernel/test_*.py"))
    for file in sorted(files, key=lambda path: path.name != f"test_{module.name}"):
        try:
            tests = vars(import_module(f"tests.kernel.{file.stem}"))
        except Exception:
            return MutantResult.FAILED_AT_IMPORT
        for test in (function for name, function in tests.items() if name.startswith("test_")):
            try:
                for arguments in _parametrized_arguments(test):
                    test(**arguments)
            except AssertionError, QuorumsealError, pytest.fail.Exception:
                return MutantResult.KILLED
            except Exception:
                return MutantResult.CRASHED
    return MutantResult.SURVIVED


def try_in_child(
    module: Path, tree: ast.Module, mutant: Mutant | None, run: Callable[[Path], MutantResult] = run_tests
) -> MutantResult:
    """Call ``run`` in a forked process that imports the mutant, or the unchanged module if it is None."""
    if child := os.fork():
        return MutantResult(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    signal.setitimer(signal.ITIMER_PROF, MAX_PROCESSOR_SECONDS)
    code = compile(ast.unparse(mutant.plant(tree) if mutant else tree), module, "exec")
    usual = SourceFileLoader.get_code

    def get_code(loader: SourceFileLoader, name: str) -> CodeType | None:
        return code if Path(loader.path) == module else usual(loader, name)

    with patch.object(SourceFileLoader, "get_code", get_code):
        os._exit(run(module))


def import_all_but_the_kernel() -> None:
    """Import the tests' dependencies once, so that each forked process imports only the kernel and tests."""
    for file in PROJECT.glob("tests/kernel/test_*.py"):
        import_module(f"tests.kernel.{file.stem}")
    for name in [
        module
        for module in sys.modules
        if module.startswith(("quorumseal.kernel", "tests.kernel", "tests.harness", "conformance.generator"))
    ]:
        del sys.modules[name]


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/mutate", description=__doc__)
    parser.add_argument("modules", nargs="*", default=["*"], help="such as tally; by default all")
    parser.add_argument("--deep", action="store_true", help=f"try every mutant, not a sample of {SAMPLE}")
    parser.add_argument("--seed", type=int, default=0, help="of the sample")
    options = parser.parse_args()
    modules = sorted(
        path for name in options.modules for path in PROJECT.glob(f"quorumseal/kernel/{name}.py")
    )
    trees = {module: ast.parse(module.read_bytes()) for module in modules}
    found = [(module, mutant) for module, tree in trees.items() for mutant in find_mutants(tree)]
    if not found:
        parser.error("the kernel has no such module")
    chosen = found if options.deep else random.Random(options.seed).sample(found, min(SAMPLE, len(found)))

    import_all_but_the_kernel()
    if try_in_child(modules[0], trees[modules[0]], None) is not MutantResult.SURVIVED:
        sys.exit("tests/kernel fails without any mutant, or a test there takes a fixture")
    fates = Counter[MutantResult]()
    for module, mutant in chosen:
        fate = try_in_child(module, trees[module], mutant)
        fates[fate] += 1
        if fate not in (MutantResult.KILLED, MutantResult.CRASHED):
            print(f"{fate.name.lower()} {module.name}:{mutant}", flush=True)

    killed = (fates[MutantResult.KILLED] + fates[MutantResult.CRASHED]) / max(
        1, len(chosen) - fates[MutantResult.FAILED_AT_IMPORT]
    )
    print(
        f"{len(chosen)} of {len(found)} mutants:",
        ", ".join(f"{fates[result]} {result.name.lower()}" for result in MutantResult),
    )
    print(f"tests killed {killed:.1%} of those that import")
    return 0 if killed >= (MIN_KILLED if options.deep else MIN_KILLED_OF_SAMPLE) else 1


if __name__ == "__main__":
    sys.exit(main())
