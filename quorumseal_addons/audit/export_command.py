# SPDX-License-Identifier: Apache-2.0
"""``quorumseal audit export``."""

import os
import sys
from argparse import ArgumentParser, ArgumentTypeError
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.addon_api.host import open_host
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.audit.jsonl_export import follow_log, write_entries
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
from quorumseal_addons.audit.log_verification.period import Period
from quorumseal_addons.audit.pack import FORKS, PAGES, SampleSpec, SizeOption, add_size_option, write_pack
from quorumseal_addons.audit.queries.summary import AuditSummary, summary_json, verdict_of
from quorumseal_addons.audit.screens import draw_reach

ABOUT: Final = """\
Writes an audit pack into a new directory: the whole log and, for the period, what
people wrote and found, bundles, records, tables and pages.  Whoever has a
trust file can check it offline.  It may name open holes: share it with care.

With --entries or --follow it writes entries as lines of JSON instead."""


class Options(SourceOptions, AgainstOption, SizeOption):
    """The options of ``quorumseal audit export``."""

    directory: str | None
    sample: str | None
    entries: bool
    follow: bool
    position: int


def add_arguments(parser: ArgumentParser) -> None:
    what = parser.add_argument_group("a pack")
    what.add_argument("directory", nargs="?", metavar="DIRECTORY", help="where to write it")
    what.add_argument("--sample", metavar="SEED", help="add a sample, drawn by this seed")
    lines = parser.add_argument_group("lines of JSON")
    lines.add_argument("--entries", action="store_true", help="write what there is")
    lines.add_argument("--follow", action="store_true", help="and then each new entry, until interrupted")
    lines.add_argument("--position", type=_read_position, default=0, metavar="N", help="begin at this one")
    add_size_option(parser)
    add_against_option(parser)
    add_source_options(parser, as_option=True)


def _read_position(text: str) -> int:
    if not (text.isascii() and text.isdigit() and len(text) < 16):
        raise ArgumentTypeError("write a number, such as 0")
    return int(text)


def run(options: Options) -> int:
    source, wants_lines = LogSource.of(options), options.entries or options.follow
    if wants_lines == (options.directory is not None):
        reason = "audit export writes either a pack or lines of JSON"
        raise UserFacingError(
            "usage.arguments", reason, "Name a new directory, or add --entries or --follow."
        )
    if options.directory is None:
        return _stream(source, options)
    directory = options.directory
    if os.path.lexists(directory):
        raise UserFacingError(
            "usage.file", f"{shell_quote(directory)} exists already", "Name a new directory."
        )
    seed = options.sample
    if seed is not None and not seed.isprintable():
        raise UserFacingError("usage.arguments", "A seed is one line of text", "Write it plainly.")
    with open_audit(source, options) as audit:
        compare_with(audit, options.against)
        # Whoever checks a pack has only the pack, so it says nothing that rests on other files, or on today.
        packed = AuditContext(audit.replay, audit.period, audit.fetch)
        judge_forks(packed, audit.forks.values(), "this copy")
        summary = _write(
            packed, None if seed is None else SampleSpec(seed=seed, size=options.size), directory
        )
        packed.doubts += audit.doubts
        packed.doubts += [
            f"Not in the pack: {violation.says}"
            for violation in audit.breaches
            if violation not in packed.breaches
        ]
        if options.json:
            print_json({"done": True, "directory": directory, **summary_json(summary, packed)})
        else:
            _draw(Screen(sys.stdout), summary, packed, directory, source)
    return ExitCode.DONE


def _stream(source: LogSource, options: Options) -> int:
    if source.period.since or source.period.until or (options.follow and source.copy):
        reason = "Entries go by position and not by time, and a file cannot be followed"
        raise UserFacingError("usage.arguments", reason, "Use --position; or --entries with a file.")
    position: int = options.position
    if options.follow:
        with open_host(options) as host:
            follow_log(host, position)
    elif source.copy is None:
        with open_host(options) as host, host.log() as (state, history):
            _check_position(position, state.size)
            write_entries(host.entries(position), position, history)
    else:
        with open_audit(source, options) as audit:
            _check_position(position, audit.state.size)
            write_entries(audit.store.entries(position, audit.state.size), position, audit.store)
    return ExitCode.DONE


def _check_position(position: int, size: int) -> None:
    """Whoever goes on from beyond the end has seen entries that this log lacks, and must not hear silence."""
    if position > size:
        reason = f"This log ends at position {size - 1}, so it cannot go on at {position}"
        next_step = "Check the number. If you were given later entries, this copy is old or another history."
        raise UserFacingError("usage.arguments", reason, next_step)


def _write(audit: AuditContext, sample: SampleSpec | None, directory: str) -> AuditSummary:
    """The pack appears whole or not at all, and only its owner can read it."""
    try:
        with TemporaryDirectory(prefix=".quorumseal-", dir=Path(directory).absolute().parent) as drafts:
            (draft := Path(drafts, "pack")).mkdir(mode=0o700)
            summary = write_pack(audit, sample, draft)
            draft.rename(directory)
    except OSError as error:
        reason = f"{shell_quote(directory)} cannot be written: {error.strerror}"
        raise UserFacingError(
            "usage.file", reason, "Check that you may write there, and have room."
        ) from None
    return summary


def _draw(
    screen: Screen, summary: AuditSummary, audit: AuditContext, directory: str, source: LogSource
) -> None:
    screen.say(
        Severity.FACT,
        f"Wrote {shell_quote(directory)}: {count_text(summary.releases, 'release')} {audit.period.text}",
    )
    screen.say(*verdict_of(summary, audit))
    if audit.forks:
        screen.say(
            Severity.CRITICAL,
            f"{shell_quote(str(Path(directory, FORKS)))} proves a fork to anybody with a copy of the log",
        )
    draw_reach(screen, audit, at=datetime.now(UTC))
    screen.line()
    if (start := Path(directory, PAGES, "index.html")).exists():
        screen.command("Read it in a browser:", shell_quote(str(start)))
    own = LogSource(copy=directory, trust=source.trust, home=source.home, period=Period())
    screen.command("Check it; others add their own --trust:", own.command("check"))
