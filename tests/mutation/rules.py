# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: T201 - a program, which prints
"""List the mutants of quorumseal/rules that the tests of the pure packages do not notice.

This is a search and not a gate, so survivors do not make it fail. Many of them change only the facts of an
error or the value of a limit, or change nothing at all.

The tests first run once, to record which lines each test reaches. Each mutant then runs in a forked process,
against only the tests that reach it. No file is changed. Unlike the kernel's tests, these tests use fixtures,
so pytest runs them.
"""

import argparse
import ast
import signal
import sys
from collections import Counter, defaultdict
from collections.abc import Generator, Iterable, Set
from contextlib import redirect_stderr, redirect_stdout
from functools import partial
from io import StringIO
from pathlib import Path
from types import CodeType
from typing import Final

import pytest

from tests.mutation.mutants import Mutant, find_mutants
from tests.mutation.runner import MAX_PROCESSOR_SECONDS, PROJECT, MutantResult, try_in_child

RULES: Final = PROJECT / "quorumseal" / "rules"
TESTS: Final = ("tests/rules", "tests/replay", "tests/record", "tests/statements")
_PYTEST_OPTIONS: Final = ("--exitfirst", "-m", "not exploration", "-p", "no:cacheprovider")
_OWN_PACKAGES: Final = ("auditor", "conformance", "coordinator", "quorumseal", "signer_agent", "tests")


class LineRecorder:
    """A pytest plugin that records which tests reach each line of the rules."""

    def __init__(self) -> None:
        self.all_tests: set[str] = set()
        self._tests_by_line: dict[tuple[Path, int], set[str]] = defaultdict(set)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        def record(code: CodeType, line: int) -> object:
            if code.co_filename.startswith(str(RULES)):
                self._tests_by_line[Path(code.co_filename), line].add(item.nodeid)
            return sys.monitoring.DISABLE  # Each line is reported once, until the next test restarts events.

        self.all_tests.add(item.nodeid)
        tool = sys.monitoring.COVERAGE_ID
        sys.monitoring.use_tool_id(tool, "mutate")
        sys.monitoring.register_callback(tool, sys.monitoring.events.LINE, record)
        sys.monitoring.set_events(tool, sys.monitoring.events.LINE)
        sys.monitoring.restart_events()
        try:
            return (yield)
        finally:
            sys.monitoring.free_tool_id(tool)

    def tests_of(self, module: Path, mutants: Iterable[Mutant]) -> set[str]:
        """Return the tests that reach the lines which these mutants change."""
        tests: set[str] = set()
        for mutant in mutants:
            last_line = mutant.node.end_lineno or mutant.node.lineno
            for line in range(mutant.node.lineno, last_line + 1):
                tests |= self._tests_by_line[module, line]

        # A line that runs only at import, such as the definition of a limit, can affect any test.
        return tests or self.all_tests


class Selection:
    """A pytest plugin that runs only the given tests, and limits the processor time of each."""

    def __init__(self, tests: Set[str]) -> None:
        self._tests = tests

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [item for item in items if item.nodeid in self._tests]

    def pytest_runtest_setup(self) -> None:
        signal.setitimer(signal.ITIMER_PROF, MAX_PROCESSOR_SECONDS)


def run_tests(tests: Set[str], module: Path) -> MutantResult:
    """Run the tests until one fails."""
    files = {test.partition("::")[0] for test in tests}

    # The module's own tests kill most mutants, and then the other files need not even be imported.
    own_files = files & {f"tests/rules/test_{module.name}"}
    for batch in (own_files, files - own_files):
        if not batch:
            continue

        with redirect_stdout(StringIO()), redirect_stderr(StringIO()):
            exit_code = pytest.main([*_PYTEST_OPTIONS, "--tb=no", *sorted(batch)], [Selection(tests)])
        if exit_code == pytest.ExitCode.TESTS_FAILED:
            return MutantResult.KILLED
        if exit_code != pytest.ExitCode.OK:
            return MutantResult.FAILED_AT_IMPORT
    return MutantResult.SURVIVED


def unload_own_packages() -> None:
    """Make each forked process import our code again, and so its mutant. The libraries stay loaded."""
    for name in list(sys.modules):
        if name.partition(".")[0] in _OWN_PACKAGES:
            del sys.modules[name]


def search(module: Path, recorder: LineRecorder) -> None:
    """Try every mutant of a module, and print those that no test killed."""
    tree = ast.parse(module.read_bytes())
    mutants = list(find_mutants(tree))
    if not mutants:
        return

    # A test that fails in a forked process for another reason would seem to kill every mutant.
    run = partial(run_tests, recorder.tests_of(module, mutants))
    if try_in_child(module, tree, None, run) is not MutantResult.SURVIVED:
        sys.exit(f"The tests that reach {module.name} fail in a forked process without any mutant.")

    results = Counter[MutantResult]()
    for mutant in mutants:
        run = partial(run_tests, recorder.tests_of(module, [mutant]))
        result = try_in_child(module, tree, mutant, run)
        results[result] += 1
        if result is not MutantResult.KILLED:
            print(f"{result.name.lower()} {module.name}:{mutant}", flush=True)

    counts = ", ".join(f"{number} {result.name.lower()}" for result, number in results.most_common())
    print(f"{module.name} has {len(mutants)} mutants: {counts}", flush=True)


def main() -> None:
    names = sorted(path.stem for path in RULES.glob("[!_]*.py"))
    parser = argparse.ArgumentParser(prog="scripts/mutate --rules", description=__doc__)
    parser.add_argument(
        "modules", nargs="*", choices=names, metavar="MODULE", help="such as deadlines; by default all"
    )
    options = parser.parse_args()

    recorder = LineRecorder()
    if pytest.main([*_PYTEST_OPTIONS, *TESTS], [recorder]) != pytest.ExitCode.OK:
        sys.exit("The tests fail without any mutant.")

    unload_own_packages()
    for name in options.modules or names:
        search(RULES / f"{name}.py", recorder)


if __name__ == "__main__":
    main()
