# SPDX-License-Identifier: Apache-2.0
"""``quorumseal audit query``."""

import sys
from argparse import ArgumentParser
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final

from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen, print_json
from quorumseal_addons.audit.log_source import LogSource, SourceOptions, add_source_options, open_audit
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.pack import SizeOption, add_size_option
from quorumseal_addons.audit.queries.catalog import QUESTIONS, SAMPLE, SIGNED
from quorumseal_addons.audit.queries.keys_report import list_signed
from quorumseal_addons.audit.queries.releases_report import draw_sample
from quorumseal_addons.audit.queries.rows import AuditRow, write_csv
from quorumseal_addons.audit.queries.summary import find_gaps, reach_json
from quorumseal_addons.audit.screens import draw_reach, draw_rows

_TOPICS: Final = {name: topic for name, (topic, _) in QUESTIONS.items()} | {
    "signed": SIGNED,
    "sample": SAMPLE,
}
_WORDS: Final = {"signed": "NAME", "sample": "SEED"}

ABOUT: Final = "Answers one question from the replayed log.\n\n" + "\n".join(
    f"  {name + ' ' + _WORDS.get(name, ''):14}{topic.asks}" for name, topic in _TOPICS.items()
)


class Options(SourceOptions, SizeOption):
    """The options of ``quorumseal audit query``."""

    question: str
    word: str | None
    csv: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("question", choices=_TOPICS, metavar="QUESTION", help="one of those above")
    parser.add_argument("word", nargs="?", metavar="WORD", help="a name or a key's fingerprint; or a seed")
    parser.add_argument("--csv", action="store_true", help="write the answer for a spreadsheet")
    add_size_option(parser)
    add_source_options(parser, as_option=True)


def run(options: Options) -> int:
    question, word, source = options.question, options.word, LogSource.of(options)
    if (word is None) == (question in _WORDS):
        reason = f"audit query {question} " + (
            f"needs a {_WORDS[question]}" if word is None else "takes no more"
        )
        raise UserFacingError("usage.arguments", reason, "See:", command="quorumseal audit query --help")
    if options.csv and options.json:
        raise UserFacingError("usage.arguments", "An answer cannot be both CSV and JSON", "Choose one.")
    topic = _TOPICS[question]
    with open_audit(source, options) as audit:
        rows = _answer(audit, question, word or "", options.size)
        if options.json:
            listed = [row.to_json() for row in rows]
            print_json({"question": question, **reach_json(audit), "count": len(listed), "rows": listed})
        elif options.csv:
            sys.stdout.writelines(write_csv(topic.columns.split(), rows))
            draw_reach(Screen(sys.stderr), audit, at=datetime.now(UTC))
        else:
            _draw(Screen(sys.stdout), list(rows), question, audit, source)
    return ExitCode.CANNOT_TELL if find_gaps(audit) else ExitCode.DONE


def _answer(audit: AuditContext, question: str, word: str, size: int) -> Iterator[AuditRow]:
    if question == "signed":
        return list_signed(audit, word)
    if question == "sample":
        return draw_sample(audit, word, size)
    audit.fetch_texts()
    return QUESTIONS[question][1](audit)


def _draw(
    screen: Screen, rows: list[AuditRow], question: str, audit: AuditContext, source: LogSource
) -> None:
    topic = _TOPICS[question]
    answer = f"{count_text(len(rows), topic.noun, topic.plural)} {audit.period.text}"
    to_explain = sum(row.needs_explaining for row in rows) if topic.heading else 0
    answer += f"; {to_explain:,} to explain" if 0 < to_explain < len(rows) else ""
    uncertain = sum(row.mark is Severity.UNKNOWN for row in rows) if topic.heading else 0
    answer += f"; {uncertain:,} uncertain" if uncertain else ""
    screen.say(Severity.WARNING if to_explain else Severity.UNKNOWN if uncertain else Severity.FACT, answer)
    if rows:
        screen.line()
    draw_rows(screen, rows)
    draw_reach(screen, audit, at=datetime.now(UTC))
    screen.line()
    screen.command("Was any rule bent?", source.command("check"))
