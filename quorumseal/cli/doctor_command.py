# SPDX-License-Identifier: Apache-2.0
"""``quorumseal doctor``."""

import os
import sys
from argparse import ArgumentParser
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path
from typing import Final

from quorumseal.cli.diagnostics import DiagnosticResult, DoctorChecks, refused, wrong
from quorumseal.cli.options import HomeOption
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen, plain
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote

ABOUT: Final = """\
Try everything that an agent or a coordinator needs, and say what to do about
each fault. Without an option it examines whichever of the two is here.

It ends with 3 if something is wrong, so it is also the health check of a
running coordinator. Warnings end with 0."""


class _Program(Frozen, kw_only=False):
    name: str
    module: str
    """It has ``examine(directory) -> Iterable[Diagnosis]``."""
    settings_file: str
    variable: str
    default: str

    @property
    def usual_directory(self) -> Path:
        return Path(os.environ.get(self.variable) or os.path.expanduser(self.default))


_AGENT: Final = _Program(
    "agent", "signer_agent.service.doctor_checks", "agent.toml", "QUORUMSEAL_HOME", "~/.quorumseal"
)
_COORDINATOR: Final = _Program(
    "coordinator",
    "coordinator.operator.doctor_checks",
    "coordinator.toml",
    "QUORUMSEAL_DATA_DIR",
    "quorumseal-coordinator",
)


class Options(HomeOption):
    """The options of ``quorumseal doctor``."""

    data_dir: str | None


def add_arguments(parser: ArgumentParser) -> None:
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--home", metavar="DIR", help="examine the agent in this home")
    which.add_argument("--data-dir", metavar="DIR", help="examine the coordinator in this directory")


def run(options: Options) -> int:
    examined = {program.name: _examine(program, directory) for program, directory in _find(options)}
    healthy = all(result.mark is not Severity.CRITICAL for found in examined.values() for result in found)
    if options.json:
        print_json({"healthy": healthy, **{name: plain(found) for name, found in examined.items()}})
    else:
        for name, found in examined.items():
            _draw(name, found)
    return ExitCode.DONE if healthy else ExitCode.REFUSED


def _find(options: Options) -> list[tuple[_Program, Path]]:
    if options.home:
        return [(_AGENT, Path(options.home))]
    if options.data_dir:
        return [(_COORDINATOR, Path(options.data_dir))]
    usual = [(program, program.usual_directory) for program in (_COORDINATOR, _AGENT)]
    if found := [
        (program, directory)
        for program, directory in usual
        if os.path.exists(directory / program.settings_file)
    ]:
        return found
    places = " or in ".join(shell_quote(str(directory)) for _, directory in usual)
    next_step = "Name an agent's home with --home, or a coordinator's directory with --data-dir."
    raise UserFacingError("usage.arguments", f"There is nothing to examine in {places}", next_step)


def _examine(program: _Program, directory: Path) -> list[DiagnosticResult]:
    found: list[DiagnosticResult] = []
    try:
        checks: DoctorChecks = import_module(program.module)
        found.extend(checks.examine(directory))  # keeps what came before an error
    except QuorumsealError as failure:
        found.append(refused(failure))
    except ModuleNotFoundError as error:
        found.append(wrong(f"{error.name} is not installed", f"Install quorumseal[{program.name}]."))
    return found


def _draw(name: str, found: Sequence[DiagnosticResult]) -> None:
    screen = Screen(sys.stdout)
    faults = [result for result in found if result.mark is Severity.CRITICAL]
    warnings = [result for result in found if result.mark is Severity.WARNING]
    if faults:
        screen.say(Severity.CRITICAL, f"The {name} has {count_text(len(faults), 'fault')}")
    elif warnings:
        screen.say(Severity.WARNING, f"The {name} works, with {count_text(len(warnings), 'warning')}")
    else:
        screen.say(Severity.FACT, f"Nothing is wrong with the {name}")
    # The first fault comes last, so that the last line is what to do next.
    for diagnostic_result in (
        *(result for result in found if result not in faults + warnings),
        *warnings,
        *reversed(faults),
    ):
        screen.say(diagnostic_result.mark, diagnostic_result.says, indent=GAP)
        if diagnostic_result.command:
            screen.command(
                f"{GAP}{GAP}{diagnostic_result.next_step.rstrip('.:')}:", diagnostic_result.command
            )
        elif diagnostic_result.next_step:
            screen.add(diagnostic_result.next_step, indent=GAP)
