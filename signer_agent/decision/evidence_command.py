# SPDX-License-Identifier: Apache-2.0
"""``quorumseal evidence``: the files that a requester attached, for reviewers to read and save."""

from argparse import ArgumentParser, Namespace
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from quorumseal.cli.files import write_new_file
from quorumseal.evidence.report import EvidenceFile
from quorumseal.refusal import FileError, Refusal
from quorumseal.rules.statements.statements import Evidence, Request
from quorumseal.terminal import Foreign, Mark, Screen
from quorumseal.terminal.amounts import count_text
from quorumseal.terminal.foreign_text import as_word, visible_name
from quorumseal.terminal.screen import open_screen, print_json
from quorumseal.value import plain
from quorumseal.verifier.outcomes import outcome_of
from signer_agent.decision.ceremony_argument import add_ceremony, find_ceremony, require_same_release
from signer_agent.home.agent import Agent
from signer_agent.home.command_line import add_home, command
from signer_agent.log.command_agent import open_agent
from signer_agent.log.observation import observe_ceremony
from signer_agent.review.evidence_files import fetch_evidence, make_unique
from signer_agent.review.evidence_reports import read_evidence

MAX_SHOWN_CHARS: Final = 200_000
MAX_SHOWN_LINES: Final = 2000
MAX_REPORT_CHARS: Final = 300
_ORDER: Final = (Mark.FAILED, Mark.WARNING, Mark.RECORD)


def add_evidence_arguments(parser: ArgumentParser) -> None:
    add_ceremony(parser)
    either = parser.add_mutually_exclusive_group()
    either.add_argument("--show", metavar="NAME", help="print the text of this file")
    either.add_argument("--save", type=Path, metavar="FOLDER", help="save all files in a new folder")
    add_home(parser)
    parser.epilog = "example:\n  quorumseal evidence widget@1.0 --save evidence"


def run_evidence(arguments: Namespace) -> int:
    """List, print or save the files that a requester attached, such as test reports and scans.

    Each file is compared with the digest that the requester signed.  Its text is the requester's word.
    """
    with open_agent(arguments) as (agent, _):
        seen = observe_ceremony(agent, find_ceremony(agent, arguments.ceremony))
        require_same_release(seen.chain.ceremony, arguments.ceremony)
        request = seen.chain.ceremony.request.statement
        if arguments.show is not None:
            return _show(agent, request, arguments)
        if arguments.save is not None:
            return _save(agent, request, arguments)
        return _list(agent, request, arguments)


def _list(agent: Agent, request: Request, arguments: Namespace) -> int:
    files = [each.file for each in read_evidence(agent, request)]
    if arguments.json:
        print_json({"evidence": plain(files)})
        return 0
    screen, what = open_screen(), f"{request.product} {request.version}"
    if not files:
        screen.answer(Mark.WARNING, f"{request.context.signer} attached no evidence to {what}")
        return 0
    attached = f"attached {count_text(len(files), 'file')} to {what}"
    screen.answer(Mark.RECORD, f"{request.context.signer} {attached}, and reports:")
    draw_reports(screen, files)
    named = command(arguments, "evidence", arguments.ceremony)
    screen.next("Save them, to open them with your own programs", [*named, "--save", "evidence"])
    return 0


def draw_reports(screen: Screen, files: Iterable[EvidenceFile]) -> None:
    """Draw what each file of evidence says, worst first."""
    for file in sorted(files, key=lambda file: _ORDER.index(_find_mark(file))):
        text = file.report.text if file.report else file.problem
        screen.item(_find_mark(file), f"{visible_name(file.name)}:", Foreign(text, MAX_REPORT_CHARS))


def _find_mark(file: EvidenceFile) -> Mark:
    """Return no ✓: a report is its requester's word."""
    if file.report is None:
        return Mark.WARNING
    return Mark.FAILED if file.report.passed is False else Mark.RECORD


def _show(agent: Agent, request: Request, arguments: Namespace) -> int:
    named = [each for each in request.evidence if each.name == arguments.show]
    if not named:
        others = ", ".join(as_word(each.name) for each in request.evidence) or "no evidence"
        raise FileError(
            "usage.arguments",
            f"there is no evidence called {as_word(arguments.show)}",
            hint=f"it has {others}",
        )
    texts = [(each, _read_text(each, fetch_evidence(agent, each))) for each in named]
    if arguments.json:
        print_json({"evidence": [{**each.to_json(), "text": text} for each, text in texts]})
        return 0
    screen = open_screen()
    for each, text in texts:
        screen.line(f"{visible_name(each.name)}, as {request.context.signer} attached it:")
        screen.quote(text, limit=MAX_SHOWN_CHARS, max_lines=MAX_SHOWN_LINES)
    return 0


def _read_text(evidence: Evidence, data: bytes) -> str:
    try:
        return data.decode("utf-8-sig").expandtabs(4)
    except UnicodeDecodeError:
        raise FileError(
            "usage.file", f"{as_word(evidence.name)} is no text", hint="save it with --save FOLDER instead"
        ) from None


def _save(agent: Agent, request: Request, arguments: Namespace) -> int:
    """Save each file, and name those that the coordinator withholds or exchanged."""
    folder: Path = arguments.save
    _make_folder(folder)
    saved, refusals = dict[str, Evidence](), dict[str, Refusal]()
    for each in request.evidence:
        name = make_unique(each.name.rpartition("/")[2], saved)
        try:
            write_new_file(folder / name, fetch_evidence(agent, each))
        except Refusal as refusal:
            refusals[each.name] = refusal
        else:
            saved[name] = each
    if arguments.json:
        files = [{**each.to_json(), "file": str(folder / name)} for name, each in saved.items()]
        refused = [{"name": name, **why.to_json()} for name, why in refusals.items()]
        print_json({"saved": files, "refused": refused})
    else:
        screen = open_screen()
        count = f"{len(saved)} of {len(request.evidence)}"
        screen.answer(Mark.FAILED if refusals else Mark.DONE, f"{count} files are in {as_word(str(folder))}")
        for name, each in saved.items():
            other = "" if name == each.name else f", which is {visible_name(each.name)}"
            screen.item(Mark.DONE, f"{visible_name(name)}{other}")
        for name, why in refusals.items():
            screen.item(Mark.FAILED, f"{visible_name(name)} [{why.code}]:", Foreign(str(why)))
    return max((outcome_of(why.code) for why in refusals.values()), default=0)


def _make_folder(folder: Path) -> None:
    """Make a new folder, where the requester's names can overwrite nothing, and no link leads elsewhere."""
    try:
        folder.mkdir()
    except FileExistsError:
        raise FileError(
            "usage.exists", f"there is something at {folder} already", hint="name a new folder"
        ) from None
    except OSError as error:
        raise FileError("usage.file", f"{folder} cannot be made: {error.strerror}") from None
