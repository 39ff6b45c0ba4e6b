# SPDX-License-Identifier: Apache-2.0
"""``quorumseal audit check``."""

import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from typing import Final

from quorumseal.errors import ExitCode
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.audit.log_source import (
    AgainstOption,
    LogSource,
    SourceOptions,
    add_against_option,
    add_source_options,
    compare_with,
    open_audit,
)
from quorumseal_addons.audit.log_verification.consistency import judge_forks
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.pack import find_defects, read_manifest
from quorumseal_addons.audit.queries.summary import AuditSummary, find_gaps, summarise, summary_json
from quorumseal_addons.audit.screens import CHANGED_PACK, draw_defects, draw_limits, draw_reach, draw_summary

ABOUT: Final = """\
Was any rule bent?  Replays the whole log, with every signature, and lists what
the coordinator broke and what people lawfully bent.  Of a pack, it also makes
every file again, and compares.

Exit code 0: nothing to explain; 3: something is; 7: the answer is incomplete."""


class Options(SourceOptions, AgainstOption):
    """The options of ``quorumseal audit check``."""


def add_arguments(parser: ArgumentParser) -> None:
    add_source_options(parser, as_option=False)
    add_against_option(parser)


def run(options: Options) -> int:
    source = LogSource.of(options)
    with open_audit(source, options) as audit:
        defects, summary = _check_pack(audit, source.copy) if source.copy and source.is_pack else (None, None)
        agree = compare_with(audit, options.against)
        if summary is None or options.against:
            summary = summarise(audit)
        code = ExitCode.CANNOT_TELL if find_gaps(audit) else ExitCode.DONE
        code = ExitCode.REFUSED if defects or summary.count else code
        if options.json:
            print_json(
                {"done": code is ExitCode.DONE, "pack_defects": defects, **summary_json(summary, audit)}
            )
            return code
        screen = Screen(sys.stdout)
        if defects:
            draw_defects(screen, defects)
        draw_summary(screen, summary, audit, source)
        draw_reach(screen, audit, at=datetime.now(UTC))
    if defects:  # again: the first line has scrolled away, and the exit code is that of any exception
        screen.say(Severity.CRITICAL, CHANGED_PACK)
    elif defects == []:
        screen.say(Severity.PROVED, "Every file of the pack follows from its log")
    if agree:
        others = names_text(map(shell_quote, options.against))
        screen.say(Severity.PROVED, f"Nothing in {others} contradicts this log")
    draw_limits(screen)
    screen.line()
    if audit.forks:
        against = "".join(f" --against {shell_quote(each)}" for each in options.against)
        screen.command("Keep the proof of the fork:", source.command(f"export fork-pack{against}"))
    else:
        screen.command("See all releases:", source.command("query releases"))
    return code


def _check_pack(audit: AuditContext, directory: str) -> tuple[list[str], AuditSummary | None]:
    """A pack is judged by its own period.  Return its summary too, unless another period is asked about."""
    own = AuditContext(audit.replay, read_manifest(directory).period)
    judge_forks(own, audit.replay.forks, "this copy")
    defects, summary = find_defects(own, directory)
    return defects, summary if own.period == audit.period else None
