# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: T201 - a program, which prints
"""List the mutants of quorumseal/rules that the tests of the pure packages do not notice.

This is a search and not a gate, so survivors do not make it fail. Many of them change only the facts of an
error or the value of a limit, or change nothing at all.

The tests first run once, to record which lines each test reaches. Each mutant then runs in a forked process,
against only the tests that reach it. No file is changed. There are two ways to plant a mutant:

* Inside a function, it replaces that function's code. The process is forked from a pytest session that has
  already imported and collected everything, so most of these mutants take a fraction of a second.
* Anywhere else, such as in a table or a limit, it has to be imported, and its process starts pytest afresh.
"""

import argparse
import ast
import inspect
import os
import signal
import sys
import warnings
from collections import Counter, defaultdict
from collections.abc import Callable, Generator, Iterator, Sequence, Set
from contextlib import redirect_stderr, redirect_stdout
from functools import cached_property, partial
from importlib import import_module
from io import StringIO
from itertools import zip_longest
from multiprocessing import RawValue
from pathlib import Path
from types import CodeType
from typing import Any, Final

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
        self._tests_by_line: dict[tuple[Path, int], set[str]] = defaultdict(set)
        self._tests_by_file: dict[str, set[str]] = defaultdict(set)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        def record(code: CodeType, line: int) -> object:
            if code.co_filename.startswith(str(RULES)):
                self._tests_by_line[Path(code.co_filename), line].add(item.nodeid)
            return sys.monitoring.DISABLE  # Each line is reported once, until the next test restarts events.

        self._tests_by_file[item.path.name].add(item.nodeid)
        tool = sys.monitoring.COVERAGE_ID
        sys.monitoring.use_tool_id(tool, "mutate")
        sys.monitoring.register_callback(tool, sys.monitoring.events.LINE, record)
        sys.monitoring.set_events(tool, sys.monitoring.events.LINE)
        sys.monitoring.restart_events()
        try:
            return (yield)
        finally:
            sys.monitoring.free_tool_id(tool)

    def tests_of(self, module: Path, mutant: Mutant | None = None) -> set[str]:
        """Return the tests that reach the lines which a mutant changes, or else all tests of the module."""
        tests: set[str] = set()
        if mutant:
            last_line = mutant.node.end_lineno or mutant.node.lineno
            for line in range(mutant.node.lineno, last_line + 1):
                tests |= self._tests_by_line.get((module, line), set())
        if tests:
            return tests

        # A module's own test can read one of its tables without running any of its lines.
        tests |= self._tests_by_file[f"test_{module.name}"]
        for (path, _), found in self._tests_by_line.items():
            if path == module:
                tests |= found
        return tests


class Target:
    """A module, its mutants, and the results so far."""

    def __init__(self, module: Path) -> None:
        self.module = module
        self.tree = ast.parse(module.read_bytes())
        self.results = Counter[MutantResult]()
        self.at_import: list[Mutant] = []
        self.in_functions: list[tuple[str, Mutant]] = []
        """The other mutants, each with the qualified name of its outermost function."""

        function_of = {node: name for name, body in _list_bodies(self.tree.body) for node in ast.walk(body)}
        for mutant in find_mutants(self.tree):
            if mutant.node in function_of:
                self.in_functions.append((function_of[mutant.node], mutant))
            else:
                self.at_import.append(mutant)

    def report(self, mutant: Mutant, result: MutantResult) -> None:
        self.results[result] += 1
        if result is not MutantResult.KILLED:
            print(f"{result.name.lower()} {self.module.name}:{mutant}", flush=True)


def _list_bodies(statements: Sequence[ast.stmt], prefix: str = "") -> Iterator[tuple[str, ast.stmt]]:
    """Yield each statement of a function or method, with that function's qualified name."""
    for statement in statements:
        if isinstance(statement, ast.ClassDef):
            yield from _list_bodies(statement.body, f"{prefix}{statement.name}.")
        elif isinstance(statement, ast.FunctionDef):
            yield from ((prefix + statement.name, inner) for inner in statement.body)


def _list_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _list_code(constant)


class FunctionSearch:
    """A pytest plugin that tries the mutants inside functions, instead of running the collected tests."""

    def __init__(self, targets: Sequence[Target], recorder: LineRecorder) -> None:
        self._targets = targets
        self._recorder = recorder
        self._running = RawValue("i")
        """The index of the test that a forked process has started last, which it shares with this one."""

    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        for target in self._targets:
            self._search(target, session.items)
        return True

    def _search(self, target: Target, items: Sequence[pytest.Item]) -> None:
        order = sorted(items, key=lambda item: item.path.name != f"test_{target.module.name}")

        # A test that fails in a forked process for another reason would seem to kill every mutant.
        reaching = self._recorder.tests_of(target.module)
        if self._run([item for item in order if item.nodeid in reaching]) is not MutantResult.SURVIVED:
            sys.exit(f"The tests that reach {target.module.name} fail without any mutant.")

        for name, mutant in target.in_functions:
            reaching = self._recorder.tests_of(target.module, mutant)
            tests = [item for item in order if item.nodeid in reaching]
            result = self._run(tests, partial(_replace_code, target, name, mutant))
            target.report(mutant, result)

            # A test that has killed one mutant is the most likely to kill its neighbor.
            if result is MutantResult.KILLED:
                killer = tests[self._running.value]
                order.remove(killer)
                order.insert(0, killer)

    def _run(self, tests: Sequence[pytest.Item], plant: Callable[[], None] = lambda: None) -> MutantResult:
        """Plant a mutant in a forked process, and run the tests there until one fails."""
        if child := os.fork():
            return MutantResult(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))

        result = MutantResult.CRASHED
        try:
            plant()
            result = self._run_until_failure(tests)
        finally:
            os._exit(result)

    def _run_until_failure(self, tests: Sequence[pytest.Item]) -> MutantResult:
        for index, (test, following) in enumerate(zip_longest(tests, tests[1:])):
            self._running.value = index
            signal.setitimer(signal.ITIMER_PROF, MAX_PROCESSOR_SECONDS)
            test.ihook.pytest_runtest_protocol(item=test, nextitem=following)
            if test.session.testsfailed:
                return MutantResult.KILLED
        return MutantResult.SURVIVED

    def pytest_report_teststatus(self) -> tuple[str, str, str]:
        return "", "", ""  # This suppresses the dot that pytest prints for each test.


def _replace_code(target: Target, name: str, mutant: Mutant) -> None:
    """Give the function with this qualified name the code that it has in a mutant of its module."""
    found: Any = import_module(f"quorumseal.rules.{target.module.stem}")
    for part in name.split("."):
        found = vars(found)[part]

    function: Any
    if isinstance(found, property):
        function = found.fget
    elif isinstance(found, cached_property):
        function = found.func
    else:
        function = inspect.unwrap(found)

    compiled = compile(ast.unparse(mutant.plant(target.tree)), target.module, "exec")
    # Python warns if a mutant has removed a generator's only ``yield``.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        [function.__code__] = (code for code in _list_code(compiled) if code.co_qualname == name)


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


def search_at_import(target: Target, recorder: LineRecorder) -> None:
    """Try the mutants outside functions, against every test that reaches the module."""
    run = partial(run_tests, recorder.tests_of(target.module))
    if try_in_child(target.module, target.tree, None, run) is not MutantResult.SURVIVED:
        sys.exit(f"The tests that reach {target.module.name} fail in a forked process without any mutant.")

    for mutant in target.at_import:
        target.report(mutant, try_in_child(target.module, target.tree, mutant, run))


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

    # Importing everything again also empties the caches that the first run has filled.
    targets = [Target(RULES / f"{name}.py") for name in options.modules or names]
    unload_own_packages()
    search = FunctionSearch(targets, recorder)
    if pytest.main([*_PYTEST_OPTIONS, "--tb=no", *TESTS], [search]) != pytest.ExitCode.OK:
        sys.exit("The search inside functions did not finish.")

    unload_own_packages()
    for target in targets:
        if target.at_import:
            search_at_import(target, recorder)

    for target in targets:
        counts = ", ".join(f"{count} {result.name.lower()}" for result, count in target.results.most_common())
        print(f"{target.module.name} has {target.results.total()} mutants: {counts}")


if __name__ == "__main__":
    main()
