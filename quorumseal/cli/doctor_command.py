# SPDX-License-Identifier: Apache-2.0
"""The ``quorumseal doctor`` command, which diagnoses problems with an agent or a coordinator."""

import os
import sys
from argparse import ArgumentParser
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quorumseal.cli.command_table import load_doctor_checks
from quorumseal.cli.doctor_results import DiagnosticResult, result_from_error
from quorumseal.cli.options import HomeOption, add_home_option
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen, plain
from quorumseal.platforms.support import check_unix
from quorumseal.record.severity import Severity
from quorumseal.system.libraries import AIR_GAPPED_LIBRARIES, ALL_LIBRARIES, check_installed
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Check everything that an agent or a coordinator needs, and explain how to fix
each problem. Without options, doctor checks the agent and the coordinator
that it finds in the default directories.

The exit code is 3 if there is a problem, so you can use this command as a
health check for a running coordinator. Warnings alone give exit code 0."""


class _Program(Frozen, kw_only=False):
    """The agent or the coordinator, and how ``doctor`` finds the directory with its settings and data."""

    name: str
    environment_variable: str
    default: str

    @property
    def default_directory(self) -> Path:
        return Path(os.environ.get(self.environment_variable) or os.path.expanduser(self.default))


_AGENT: Final = _Program("agent", "QUORUMSEAL_HOME", "~/.quorumseal")
_COORDINATOR: Final = _Program("coordinator", "QUORUMSEAL_DATA_DIR", "quorumseal-coordinator")


class Options(HomeOption):
    """The options of ``quorumseal doctor``."""

    data_dir: str | None


def add_arguments(parser: ArgumentParser) -> None:
    target = parser.add_mutually_exclusive_group()
    add_home_option(target)
    target.add_argument("--data-dir", metavar="DIR", help="check the coordinator in this data directory")


def run(options: Options) -> int:
    examined = {program.name: _examine(program, directory) for program, directory in _find_programs(options)}
    severities = {result.severity for results in examined.values() for result in results}
    healthy = Severity.CRITICAL not in severities

    if options.json:
        reports = {name: plain(results) for name, results in examined.items()}
        print_json({"healthy": healthy, **reports})
    else:
        for name, results in examined.items():
            _draw(name, results)

    return ExitCode.DONE if healthy else ExitCode.REFUSED


def _find_programs(options: Options) -> list[tuple[_Program, Path]]:
    if options.home:
        return [(_AGENT, Path(options.home))]
    if options.data_dir:
        return [(_COORDINATOR, Path(options.data_dir))]

    defaults = [(program, program.default_directory) for program in (_COORDINATOR, _AGENT)]
    present = [(program, path) for program, path in defaults if os.path.exists(path / f"{program.name}.toml")]
    if present:
        return present

    places = " or ".join(shell_quote(str(directory)) for _, directory in defaults)
    next_step = "Specify an agent home directory with --home, or a data directory with --data-dir."
    raise UserFacingError("usage.arguments", f"No agent or coordinator was found in {places}", next_step)


def _examine(program: _Program, directory: Path) -> list[DiagnosticResult]:
    results: list[DiagnosticResult] = []
    try:
        if program is _COORDINATOR:
            check_unix("The coordinator")
            check_installed(ALL_LIBRARIES, "The coordinator")
        else:
            check_installed(AIR_GAPPED_LIBRARIES, "The agent")

        checks = load_doctor_checks(program.name)
        results.extend(checks.examine(directory))  # If a check raises, the earlier results are preserved.
    except QuorumsealError as failure:
        results.append(result_from_error(failure))

    return list(dict.fromkeys(results))  # Several checks can fail for one reason, such as a missing key file.


def _draw(name: str, results: Sequence[DiagnosticResult]) -> None:
    problems = [result for result in results if result.severity is Severity.CRITICAL]
    warnings = [result for result in results if result.severity is Severity.WARNING]
    passed = [result for result in results if result not in problems + warnings]

    screen = Screen(sys.stdout)
    if problems:
        screen.say(Severity.CRITICAL, f"The {name} has {count_text(len(problems), 'problem')}.")
    elif warnings:
        screen.say(
            Severity.WARNING, f"The {name} is working, but has {count_text(len(warnings), 'warning')}."
        )
    else:
        screen.say(Severity.FACT, f"No problems were found with the {name}.")

    # The first problem is printed last, so that the output ends with the step that the user should take next.
    for result in (*passed, *warnings, *reversed(problems)):
        screen.say(result.severity, result.message, indent=GAP)
        if result.command:
            screen.command(f"{GAP}{GAP}{result.next_step.rstrip('.:')}:", result.command)
        elif result.next_step:
            screen.add(result.next_step, indent=GAP)
