# SPDX-License-Identifier: Apache-2.0
"""``quorumseal compare``."""

import re
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.contents.changes_screen import MARKS, NOT_CLEARED, draw_changes
from quorumseal.artifacts.contents.comparer import compare_inventories
from quorumseal.artifacts.contents.reader import read_inventories
from quorumseal.artifacts.contents.source_files import read_source_files
from quorumseal.artifacts.private_copies import PrivateCopies
from quorumseal.refusal import FileError
from quorumseal.terminal import Mark
from quorumseal.terminal.amounts import count_text
from quorumseal.terminal.screen import open_screen, print_json

_NEEDS_EXPLANATION: Final = 12


def add_compare_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "old",
        nargs="?",
        metavar="OLD",
        help="the artifact of the release before; without it, everything counts as new",
    )
    parser.add_argument(
        "new", metavar="NEW", help="the artifact of the new release: a file, or an image as REGISTRY/NAME:TAG"
    )
    parser.add_argument(
        "--source",
        metavar="FOLDER|COMMIT",
        help="say what its git repository lacks: a folder with it, or a commit of the current one",
    )
    parser.epilog = "example:\n  quorumseal compare widget-1.0.tgz widget-1.1.tgz --source v1.1"


def run_compare(arguments: Namespace) -> int:
    """Show what is new in an artifact since the release before, worst first.

    It reads npm, Python, Java and Debian packages, other archives, and container images in a file or a
    registry.  Exit code 12 means that something needs an explanation; 0 does not mean that it is harmless.
    """
    names = [name for name in (arguments.old, arguments.new) if name is not None]
    images = [name for name in names if _is_image(name)]
    if images and (images != names or arguments.source):
        raise FileError(
            "usage.arguments",
            "an image in a registry is compared with another one there, and not with its source",
            hint="save it as a file: skopeo copy docker://IMAGE docker-archive:FILE",
        )
    changes = _compare_images(names) if images else _compare_files(names, arguments.source)
    open_questions = [change for change in changes if change.weight is not Weight.RECORD]
    if arguments.json:
        print_json({"needs_explanation": bool(open_questions), "changes": changes})
    else:
        screen = open_screen()
        screen.answer(*_describe(open_questions, Path(arguments.new).name))
        draw_changes(screen, changes)
        command = ["quorumseal", "compare", *names]
        if images or arguments.source:
            source = ["--source", arguments.source] if arguments.source else []
            screen.next("See every name", [*command, *source, "--json"])
        else:
            about = "Compare it with its source, in a folder with its git repository"
            screen.next(about, [*command, "--source", "."])
    return _NEEDS_EXPLANATION if open_questions else 0


def _is_image(name: str) -> bool:
    """Whether an argument names an image in a registry: no such file, and a tag or digest."""
    return re.search(r"\w[:@]\w[^/]*$", name) is not None and not Path(name).exists()


def _compare_files(names: Sequence[str], source: str | None) -> Sequence[Change]:
    files = read_source_files(source) if source else None
    *before, new = read_inventories(*map(Path, names), with_git_digests=files is not None)
    (changes,) = compare_inventories([(before[0] if before else None, new)], source=files)
    return changes


def _compare_images(names: Sequence[str]) -> Sequence[Change]:
    from quorumseal.artifacts.images.image_changes import ImageReader, find_image_changes, open_image
    from quorumseal.artifacts.images.reference import read_reference

    *before, new = (open_image(read_reference(name)) for name in names)
    with closing(PrivateCopies()) as copies:
        return find_image_changes(before[0] if before else None, new, ImageReader(copies))


def _describe(open_questions: Sequence[Change], name: str) -> tuple[Mark, str]:
    if not open_questions:
        return Mark.UNKNOWN, NOT_CLEARED
    worst = open_questions[0].weight
    count = sum(change.weight is worst for change in open_questions)
    must = "must" if worst is Weight.DANGER else "should"
    return MARKS[worst], f"{count_text(count, 'thing')} in {name} {must} be explained"
